//! Decides which events about a daemon are reported, so that operators see each problem once.

use super::group::GroupPlanner;
use super::state::ClusterState;
use crate::agent::{DownReason, FailureKind};
use crate::facts::ClusterEvent;
use crate::notation::Name;

#[derive(Debug, Default)]
pub(super) struct HealthEvents {
    /// The faults on maestro's own host that have been reported since a daemon last came up.
    reported_local_faults: Vec<DownReason>,
}

impl HealthEvents {
    /// Records a failure, and returns whether to report it. A fault on maestro's own host affects all daemons, so it is
    /// reported only for the first one.
    pub(super) fn on_down(&mut self, reason: &DownReason, kind: FailureKind) -> bool {
        if !kind.is_local_fault() {
            return true;
        }
        let is_new = !self.reported_local_faults.contains(reason);
        if is_new {
            self.reported_local_faults.push(reason.clone());
        }
        is_new
    }

    /// Forgets the local faults, because a connection has succeeded.
    pub(super) fn on_up(&mut self) {
        self.reported_local_faults.clear();
    }
}

/// Returns the events to report about a daemon. `health_event` says that the daemon has come up or gone down.
pub(super) fn to_report(
    state: &ClusterState,
    daemon: &Name,
    health_event: Option<ClusterEvent>,
    others: Vec<ClusterEvent>,
) -> Vec<ClusterEvent> {
    let mut events = others;
    if let Some(event) = health_event
        && !is_reported_by_planner(state, daemon)
    {
        events.insert(0, event);
    }
    for event in &mut events {
        event.daemons = [daemon.clone()].into_iter().collect();
        // A drained sampler is expected to fail.
        if state.is_drained_sampler(daemon) {
            event.is_warning = false;
        }
    }
    events
}

/// Once a group has a plan, its planner reports the health of its aggregators, together with the effect on the
/// producers. Planners do not run while this instance is suspended.
fn is_reported_by_planner(state: &ClusterState, daemon: &Name) -> bool {
    !state.shard.is_suspended && state.planner_of(daemon).is_some_and(GroupPlanner::is_placed)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controller::fakes::{collecting, name};

    #[test]
    fn local_fault_is_reported_once_until_a_connection_succeeds() {
        let reason = DownReason::Unreachable("libmunge is missing".into());
        let mut events = HealthEvents::default();
        assert!(events.on_down(&reason, FailureKind::LocalFault));
        assert!(!events.on_down(&reason, FailureKind::LocalFault));
        assert!(events.on_down(&reason, FailureKind::Other), "the kind decides, not the text");
        events.on_up();
        assert!(events.on_down(&reason, FailureKind::LocalFault));
    }

    #[test]
    fn health_of_a_planned_aggregator_is_left_to_its_planner() {
        let state = collecting();
        let reported = |daemon| to_report(&state, &name(daemon), Some(ClusterEvent::warning("down")), Vec::new()).len();
        assert_eq!(reported("a-1"), 0);
        assert_eq!(reported("s-1"), 1);
    }
}
