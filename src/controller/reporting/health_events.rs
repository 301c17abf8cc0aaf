//! Decides which events about a daemon are reported, so that operators see each problem once.

use std::net::IpAddr;
use std::time::Duration;

use super::restart_loss;
use crate::agent::FailureKind;
use crate::controller::daemon::HealthChange;
use crate::controller::facts::finding::Finding;
use crate::controller::group::GroupPlanner;
use crate::controller::state::ClusterState;
use crate::report::ClusterEvent;
use crate::report::catalog::daemons::{LocalFailure, LocalService};
use crate::report::catalog::events::daemons::{
    AggregatorReachable, AggregatorRestarted, AggregatorUnreachable, PausedAggregatorRestarted, Reconfiguration,
    SamplerRestarted, SamplerReturned, SamplerWentDown,
};
use crate::report::{DownCause, DownReason};
use crate::util::{MonoTime, Name};

/// How long after maestro's start a part of the name service may still be missing, although some daemons can be reached.
const NAME_SERVICE_DELAY: Duration = Duration::from_mins(1);

#[derive(Debug, Default)]
pub(crate) struct HealthEvents {
    /// The faults on maestro's own host that have been reported since a daemon last came up.
    reported_local_faults: Vec<DownReason>,
    has_connected: bool,
    /// A connection to a host name has succeeded.
    has_resolved: bool,
}

impl HealthEvents {
    /// Records a failure, and returns whether to report it. A fault on maestro's own host affects all daemons, so it is
    /// reported only for the first one.
    pub(crate) fn on_down(&mut self, reason: &DownReason, kind: FailureKind) -> bool {
        if !kind.is_local_fault() {
            return true;
        }
        let is_new = !self.reported_local_faults.contains(reason);
        if is_new {
            self.reported_local_faults.push(reason.clone());
        }
        is_new
    }

    /// Returns a finding if a failure to connect is a fault of maestro's own host.
    pub(crate) fn local_failure(&self, reason: &DownReason, kind: FailureKind, now: MonoTime) -> Option<Finding> {
        let is_service_missing = |is_temporary: bool| {
            !self.has_connected || (now < MonoTime::ORIGIN + NAME_SERVICE_DELAY && (is_temporary || !self.has_resolved))
        };
        let service = match reason.cause() {
            _ if kind.is_local_fault() => LocalService::Munge,
            DownCause::ResolveTimeout { .. } if is_service_missing(true) => LocalService::Names,
            // This is the text of `EAI_AGAIN`.
            DownCause::ResolveFailed { error } if is_service_missing(error.contains("Temporary failure")) => {
                LocalService::Names
            }
            _ => return None,
        };
        let reason = reason.clone();
        Some(Finding::new(move |all| LocalFailure { daemons: all.places, service, reason: reason.clone() }))
    }

    /// Forgets the local faults, because a connection has succeeded. `addresses` are those of the daemon's host name.
    pub(crate) fn on_up(&mut self, addresses: &[IpAddr]) {
        self.has_connected = true;
        self.has_resolved |= !addresses.is_empty();
        self.reported_local_faults.clear();
    }
}

/// Returns the events to report about a daemon: the one for a change of its health, and then `others`.
pub(crate) fn to_report(
    state: &ClusterState,
    daemon: &Name,
    change: Option<HealthChange>,
    others: Vec<ClusterEvent>,
) -> Vec<ClusterEvent> {
    let health_event = match change {
        Some(change) if state.is_aggregator(daemon) => aggregator_event(state, daemon.clone(), change),
        Some(change) => Some(sampler_event(state, daemon.clone(), change)),
        None => None,
    };
    let mut events: Vec<ClusterEvent> = health_event.into_iter().chain(others).collect();
    for event in &mut events {
        // A drained sampler is expected to fail.
        if state.is_drained_sampler(daemon) {
            event.is_warning = false;
        }
    }
    events
}

fn sampler_event(state: &ClusterState, sampler: Name, change: HealthChange) -> ClusterEvent {
    match change {
        HealthChange::Down(reason, kind) | HealthChange::Rejecting(reason, kind) => {
            let is_drained = state.is_drained_sampler(&sampler);
            SamplerWentDown { sampler, reason, is_local_fault: kind.is_local_fault(), is_drained }.into()
        }
        HealthChange::Returned => SamplerReturned { sampler }.into(),
        HealthChange::Restarted { outage } => {
            let unsampled_ms = outage.map_or_default(|outage| restart_loss::unsampled_ms(state, &sampler, outage));
            let event = SamplerRestarted { reconfiguration: reconfiguration(state, &sampler), sampler };
            ClusterEvent { unsampled_ms, ..event.into() }
        }
    }
}

/// Returns `None` for a change that the planner of the aggregator's group reports.
fn aggregator_event(state: &ClusterState, aggregator: Name, change: HealthChange) -> Option<ClusterEvent> {
    let is_planned = is_reported_by_planner(state, &aggregator);
    let event = match change {
        HealthChange::Restarted { .. } if is_planned && state.drains.is_paused(&aggregator) => {
            PausedAggregatorRestarted { aggregator }.into()
        }
        HealthChange::Down(..) | HealthChange::Returned | HealthChange::Restarted { .. } if is_planned => return None,
        HealthChange::Down(reason, kind) | HealthChange::Rejecting(reason, kind) => {
            AggregatorUnreachable { aggregator, reason, is_local_fault: kind.is_local_fault() }.into()
        }
        HealthChange::Returned => AggregatorReachable { aggregator }.into(),
        HealthChange::Restarted { .. } => {
            AggregatorRestarted { reconfiguration: reconfiguration(state, &aggregator), aggregator }.into()
        }
    };
    Some(event)
}

fn reconfiguration(state: &ClusterState, daemon: &Name) -> Reconfiguration {
    if state.drains.is_paused(daemon) {
        Reconfiguration::AfterPause
    } else if state.shard.is_suspended {
        Reconfiguration::AfterSuspension
    } else {
        Reconfiguration::Immediate
    }
}

/// Once a group has a plan, its planner reports the health of its aggregators, together with the effect on the
/// producers. Planners do not run while this maestro instance is suspended.
fn is_reported_by_planner(state: &ClusterState, daemon: &Name) -> bool {
    !state.shard.is_suspended && state.planner_of(daemon).is_some_and(GroupPlanner::is_placed)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::model::{Exemption, Exemptions};
    use crate::controller::fakes::{collecting, name};

    #[test]
    fn local_fault_is_reported_once_until_a_connection_succeeds() {
        let reason = DownReason::Unreachable(String::from("libmunge is missing").into());
        let mut events = HealthEvents::default();
        assert!(events.on_down(&reason, FailureKind::LocalFault));
        assert!(!events.on_down(&reason, FailureKind::LocalFault));
        assert!(events.on_down(&reason, FailureKind::Other), "the kind decides, not the text");
        events.on_up(&[]);
        assert!(events.on_down(&reason, FailureKind::LocalFault));
    }

    fn down() -> HealthChange {
        HealthChange::Down(DownReason::Refused(String::from("refused").into()), FailureKind::Other)
    }

    fn reported(state: &ClusterState, daemon: &str, change: HealthChange) -> Option<ClusterEvent> {
        to_report(state, &name(daemon), Some(change), Vec::new()).pop()
    }

    #[test]
    fn health_of_a_planned_aggregator_is_left_to_its_planner() {
        let state = collecting();
        for change in [down(), HealthChange::Returned, HealthChange::Restarted { outage: None }] {
            assert_eq!(reported(&state, "a-1", change), None);
        }
        let rejecting =
            HealthChange::Rejecting(DownReason::Refused(String::from("wrong secret").into()), FailureKind::Rejected);
        assert_eq!(reported(&state, "a-1", rejecting).unwrap().code, AggregatorUnreachable::CODE);
    }

    #[test]
    fn return_of_a_daemon_resolves_the_code_of_its_role() {
        let mut state = collecting();
        state.shard.is_suspended = true;
        for (daemon, code) in [("s-1", "SAMPLER_DOWN"), ("a-1", "AGGREGATOR_DOWN")] {
            let start = reported(&state, daemon, down()).unwrap();
            assert_eq!((start.code.as_str(), start.is_warning, start.is_resolved), (code, true, false));
            for change in [HealthChange::Returned, HealthChange::Restarted { outage: None }] {
                let end = reported(&state, daemon, change).unwrap();
                assert_eq!((end.code.as_str(), end.is_warning, end.is_resolved), (code, false, true));
            }
        }
    }

    #[test]
    fn restart_of_a_paused_daemon_reports_the_pause() {
        let mut state = collecting();
        let paused = ["s-1", "a-1"].map(|daemon| (name(daemon), Exemption::default())).into();
        state.drains.set_commanded(Exemptions { paused, ..Exemptions::default() });
        for (sampler, expected) in [("s-1", Reconfiguration::AfterPause), ("s-2", Reconfiguration::Immediate)] {
            let event = reported(&state, sampler, HealthChange::Restarted { outage: None }).unwrap();
            assert_eq!(event.details.get::<SamplerRestarted>().unwrap().reconfiguration, expected);
        }
        let event = reported(&state, "a-1", HealthChange::Restarted { outage: None }).unwrap();
        assert!(event.details.get::<PausedAggregatorRestarted>().is_some());
    }
}
