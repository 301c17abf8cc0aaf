//! Detects that this instance is isolated from its daemons.
//!
//! If the network fails between an instance and all of its daemons, the daemons appear dead, but other instances may
//! still reach them. An instance that reaches none of its aggregators therefore hands over all of its daemons, provided
//! that another instance is not isolated. An instance without aggregators uses its samplers instead.
//!
//! A refused connection shows that the network works, and a drained daemon is expected to be off, so neither counts.
//! Hosts without power look like a broken network. Operators are therefore told only once another instance has reached
//! one of the daemons.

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
    /// The daemons in `lost` on which no other instance has reported yet.
    unverified: BTreeSet<Name>,
    /// Whether another instance has reached a daemon in `lost` at its first attempt.
    is_confirmed: bool,
    drained: BTreeSet<Name>,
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
            Report::Down { reason, .. } | Report::Silence(Silence::Overdue(reason)) if reason.may_be_alive() => {
                self.on_unreachable(daemon);
            }
            Report::Up { .. }
            | Report::Unreadable { .. }
            | Report::Down { .. }
            | Report::Silence(Silence::Recovered) => {
                self.unreachable.remove(daemon);
                if self.lost.contains(daemon) {
                    self.end_isolation();
                }
            }
            _ => {}
        }
    }

    fn on_unreachable(&mut self, daemon: &Name) {
        self.unreachable.insert(daemon.clone());
        let mut in_service = self.indicators.iter().filter(|daemon| !self.drained.contains(*daemon));
        if !self.is_isolated()
            && self.indicators.iter().all(|daemon| self.unreachable.contains(daemon))
            && in_service.nth(MIN_ISOLATION_INDICATORS - 1).is_some()
        {
            self.lost = self.indicators.clone();
            self.unverified = self.indicators.clone();
        }
    }

    pub(super) fn set_drained(&mut self, drained: BTreeSet<Name>) {
        self.drained = drained;
    }

    /// Records that another instance has found some daemons up, or down.
    pub(super) fn on_peer_report(&mut self, daemons: &BTreeSet<Name>, are_up: bool) {
        let count = self.unverified.len();
        self.unverified.retain(|daemon| !daemons.contains(daemon));
        self.is_confirmed |= are_up && self.unverified.len() < count;
    }

    /// Returns whether this instance is isolated, and another one has shown that its network is the cause.
    pub(super) fn is_confirmed(&self) -> bool {
        self.is_isolated() && self.is_confirmed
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
        self.unverified.clear();
        self.is_confirmed = false;
    }

    /// Forgets the daemons in `lost` that are no longer configured, because they can never be reached again.
    pub(super) fn retain_configured(&mut self, exists: impl Fn(&Name) -> bool) {
        self.lost.retain(|daemon| exists(daemon));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ldmsd::Numbering;
    use crate::report::DownReason;

    fn names<const N: usize>(names: [&str; N]) -> BTreeSet<Name> {
        names.map(Name::from).into()
    }

    fn down(reachability: &mut Reachability, daemon: &str) {
        reachability.on_report(&daemon.into(), &Report::down(DownReason::Silent(String::from("test").into())));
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

    #[test]
    fn drained_aggregators_that_are_switched_off_isolate_no_instance() {
        let mut reachability = Reachability::default();
        reachability.set_daemons(&names(["a", "b"]), names(["a", "b"]));
        reachability.set_drained(names(["a", "b"]));
        down(&mut reachability, "a");
        down(&mut reachability, "b");
        assert!(!reachability.is_isolated());
    }
}
