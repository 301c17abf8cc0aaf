//! Finds out whether this instance can reach its daemons at all.
//!
//! If the network fails between an instance and all of its daemons, the daemons look dead but are not, and other
//! instances may well reach them. So an instance that reaches none of its aggregators gives up all of its daemons, as
//! long as another instance reaches some daemons. For an instance without aggregators, its samplers count instead.

use std::collections::BTreeSet;

use crate::agent::{Report, Silence};
use crate::notation::Name;

/// A single daemon that is down says nothing about the network.
const FEWEST_DAEMONS: usize = 2;

/// Which daemons this instance can reach.
#[derive(Debug, Default)]
pub(super) struct Reachability {
    /// The daemons that count: the aggregators of this instance, or its samplers if it has no aggregators.
    telling: BTreeSet<Name>,
    unreachable: BTreeSet<Name>,
    /// The daemons that counted when none of them could be reached. Until one can be reached, this instance is blind.
    given_up: BTreeSet<Name>,
}

impl Reachability {
    /// From now on this instance has `daemons`, and those in `telling` count.
    pub(super) fn have(&mut self, daemons: &BTreeSet<Name>, telling: BTreeSet<Name>) {
        self.unreachable.retain(|daemon| daemons.contains(daemon));
        self.telling = telling;
    }

    /// Takes note of a daemon that was reached or was not.
    pub(super) fn note(&mut self, daemon: &Name, event: &Report) {
        match event {
            Report::Up { .. } | Report::Silence(Silence::Recovered) => {
                self.unreachable.remove(daemon);
                if self.given_up.contains(daemon) {
                    self.reach();
                }
            }
            Report::Down { .. } | Report::Silence(Silence::Overdue(_)) => {
                self.unreachable.insert(daemon.clone());
                let is_lost = |daemon: &Name| self.unreachable.contains(daemon);
                if !self.is_blind() && self.telling.len() >= FEWEST_DAEMONS && self.telling.iter().all(is_lost) {
                    self.given_up = self.telling.clone();
                }
            }
            _ => {}
        }
    }

    /// Whether none of the daemons that count could be reached, and none has been reached since.
    pub(super) fn is_blind(&self) -> bool {
        !self.given_up.is_empty()
    }

    /// The daemons of which at least one has to be reached before this instance is no longer blind.
    pub(super) fn given_up(&self) -> &BTreeSet<Name> {
        &self.given_up
    }

    /// Takes note that one of the daemons that were given up has been reached.
    pub(super) fn reach(&mut self) {
        self.given_up.clear();
    }

    /// The configuration has changed: daemons that it no longer has cannot be reached again.
    pub(super) fn keep(&mut self, exists: impl Fn(&Name) -> bool) {
        self.given_up.retain(|daemon| exists(daemon));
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
        reachability.note(&daemon.into(), &Report::down(DownReason::Silent("test".into())));
    }

    fn up(reachability: &mut Reachability, daemon: &str) {
        let event = Report::Up {
            session: 1,
            pid: None,
            addresses: Vec::new(),
            numbering: Numbering::V45,
            observed: Box::default(),
        };
        reachability.note(&daemon.into(), &event);
    }

    #[test]
    fn an_instance_that_reaches_no_aggregator_is_blind_until_it_reaches_one() {
        let mut reachability = Reachability::default();
        reachability.have(&names(["a-1", "a-2", "s-1"]), names(["a-1", "a-2"]));
        up(&mut reachability, "s-1");
        down(&mut reachability, "a-1");
        assert!(!reachability.is_blind());
        down(&mut reachability, "a-2");
        assert!(reachability.is_blind());
        // Other instances have the aggregators now, and samplers say nothing about aggregators.
        reachability.have(&names(["s-1", "s-2"]), names(["s-1", "s-2"]));
        up(&mut reachability, "s-2");
        assert!(reachability.is_blind());
        up(&mut reachability, "a-2");
        assert!(!reachability.is_blind());
    }

    #[test]
    fn one_daemon_may_just_be_down() {
        let mut reachability = Reachability::default();
        reachability.have(&names(["a-1"]), names(["a-1"]));
        down(&mut reachability, "a-1");
        assert!(!reachability.is_blind());
        assert_eq!(reachability.unreachable.len(), 1);
    }
}
