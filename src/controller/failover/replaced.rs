//! Tracks the unresponsive aggregators whose producers have been taken over.
//!
//! The downstream aggregator keeps its stale copies of such an aggregator's metric sets, and rejects the new owner's,
//! until it disconnects ([`crate::ldmsd::operations::silence`]). It reconnects when the aggregator responds again and
//! has stopped its leftover producers. The list follows from the state of the daemons, so it is the same after a
//! restart.

use std::collections::BTreeSet;

use crate::controller::facts::contact::Contact;
use crate::controller::group::GroupPlanner;
use crate::controller::state::ClusterState;
use crate::util::Name;

#[derive(Debug, Default)]
pub(crate) struct ReplacedAggregators {
    names: BTreeSet<Name>,
}

impl ReplacedAggregators {
    pub(crate) fn names(&self) -> &BTreeSet<Name> {
        &self.names
    }

    pub(crate) fn retain(&mut self, state: &ClusterState) {
        self.names.retain(|name| state.planner_of(name).is_some());
    }

    /// Updates the list for a group that has just been planned. Returns the aggregators that were added or removed,
    /// whose downstream groups need a new plan.
    #[must_use]
    pub(crate) fn on_planned(&mut self, state: &ClusterState, group: &Name) -> Vec<Name> {
        let Some(planner) = state.planners.get(group) else { return Vec::new() };
        let mut changed = Vec::new();
        for aggregator in state.members(group) {
            let has_changed = if self.is_replaced(state, planner, aggregator) {
                self.names.insert(aggregator.clone())
            } else {
                self.names.remove(aggregator)
            };
            if has_changed {
                changed.push(aggregator.clone());
            }
        }
        changed
    }

    fn is_replaced(&self, state: &ClusterState, planner: &GroupPlanner, aggregator: &Name) -> bool {
        let Some(daemon) = state.daemons.get(aggregator) else { return false };
        match daemon.view().contact {
            // After a hang, the aggregator keeps collecting its previous producers until maestro stops them.
            Contact::Responding | Contact::Silent(_) => {
                self.names.contains(aggregator) && planner.has_leftovers(aggregator)
            }
            // A crash closes the downstream connection too, so no stale copies remain.
            Contact::Gone => false,
            Contact::Hung(_) | Contact::Unknown => !planner.has_work(aggregator),
            Contact::Unreadable => self.names.contains(aggregator),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controller::fakes::{bring_down, collecting, name, plan};
    use crate::report::DownReason;

    fn replaced_after(reason: DownReason) -> Vec<Name> {
        let mut state = collecting();
        bring_down(&mut state, "a-1", reason, 10);
        plan(&mut state, "a-[1-2]", 10);
        ReplacedAggregators::default().on_planned(&state, &name("a-[1-2]"))
    }

    #[test]
    fn hung_aggregator_is_replaced_but_a_crashed_one_is_not() {
        assert_eq!(replaced_after(DownReason::Silent(String::from("timeout").into())), [name("a-1")]);
        assert!(replaced_after(DownReason::ConnectionLost(String::from("closed").into())).is_empty());
    }
}
