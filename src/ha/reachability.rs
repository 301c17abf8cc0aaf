//! Detects that this instance is isolated from its daemons.
//!
//! If the network fails between an instance and all of its daemons, the daemons appear dead, but other instances may
//! still reach them. An instance that reaches none of its aggregators therefore hands over all of its daemons, provided
//! that another instance is not isolated. An instance without aggregators uses its samplers instead.

use std::collections::BTreeSet;

use crate::agent::{Report, Silence};
use crate::util::Name;

/// The minimum number of unreachable daemons from which a maestro instance concludes that it is isolated. A single
/// daemon that is down says nothing about the network.
const MIN_ISOLATION_INDICATORS: usize = 2;

/// Which daemons this instance can reach.
#[derive(Debug, Default)]
pub(super) struct Reachability {
    /// The daemons that indicate isolation: the aggregators of this instance, or its samplers if it has none.
    indicators: BTreeSet<Name>,
    unreachable: BTreeSet<Name>,
    /// The daemons in `indicators` when all of them became unreachable. This instance is isolated until it reaches one.
    lost: BTreeSet<Name>,
}

impl Reachability {
    /// Sets the daemons of this instance, and the subset that indicates isolation.
    pub(super) fn set_daemons(&mut self, daemons: &BTreeSet<Name>, indicators: BTreeSet<Name>) {
        self.unreachable.retain(|daemon| daemons.contains(daemon));
        self.indicators = indicators;
    }

    /// Records whether a daemon is reachable, from its agent's report.
    pub(super) fn on_report(&mut self, daemon: &Name, event: &Report) {
        match event {
            Report::Up { .. } | Report::Silence(Silence::Recovered) => {
                self.unreachable.remove(daemon);
                if self.lost.contains(daemon) {
                    self.end_isolation();
                }
            }
            Report::Down { .. } | Report::Silence(Silence::Overdue(_)) => {
                self.unreachable.insert(daemon.clone());
                let is_lost = |daemon: &Name| self.unreachable.contains(daemon);
                if !self.is_isolated()
                    && self.indicators.len() >= MIN_ISOLATION_INDICATORS
                    && self.indicators.iter().all(is_lost)
                {
                    self.lost = self.indicators.clone();
                }
            }
            _ => {}
        }
    }

    /// Returns whether all daemons in `indicators` were unreachable and none has been reached since.
    pub(super) fn is_isolated(&self) -> bool {
        !self.lost.is_empty()
    }

    /// Returns the daemons of which at least one must be reached to end the isolation.
    pub(super) fn lost(&self) -> &BTreeSet<Name> {
        &self.lost
    }

    /// Ends the isolation, because one of the daemons whose loss caused it has been reached.
    pub(super) fn end_isolation(&mut self) {
        self.lost.clear();
    }

    /// Forgets the daemons in `lost` that are no longer configured, because they can never be reached again.
    pub(super) fn retain_configured(&mut self, exists: impl Fn(&Name) -> bool) {
        self.lost.retain(|daemon| exists(daemon));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::agent::DownReason;
    use crate::ldmsd::Numbering;

    fn names<const N: usize>(names: [&str; N]) -> BTreeSet<Name> {
        names.map(Name::from).into()
    }

    fn down(reachability: &mut Reachability, daemon: &str) {
        reachability.on_report(&daemon.into(), &Report::down(DownReason::Silent("test".into())));
    }

    fn up(reachability: &mut Reachability, daemon: &str) {
        let event = Report::Up {
            session: 1,
            pid: None,
            addresses: Vec::new(),
            numbering: Numbering::V45,
            observed: Box::default(),
        };
        reachability.on_report(&daemon.into(), &event);
    }

    #[test]
    fn instance_is_isolated_until_it_reaches_an_aggregator() {
        let mut reachability = Reachability::default();
        reachability.set_daemons(&names(["a-1", "a-2", "s-1"]), names(["a-1", "a-2"]));
        up(&mut reachability, "s-1");
        down(&mut reachability, "a-1");
        assert!(!reachability.is_isolated());
        down(&mut reachability, "a-2");
        assert!(reachability.is_isolated());
        // Other instances have the aggregators now, and samplers say nothing about aggregators.
        reachability.set_daemons(&names(["s-1", "s-2"]), names(["s-1", "s-2"]));
        up(&mut reachability, "s-2");
        assert!(reachability.is_isolated());
        up(&mut reachability, "a-2");
        assert!(!reachability.is_isolated());
    }

    #[test]
    fn single_unreachable_daemon_is_not_isolation() {
        let mut reachability = Reachability::default();
        reachability.set_daemons(&names(["a-1"]), names(["a-1"]));
        down(&mut reachability, "a-1");
        assert!(!reachability.is_isolated());
        assert_eq!(reachability.unreachable.len(), 1);
    }
}
