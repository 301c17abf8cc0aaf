//! Keeps all aggregators disconnected from a daemon while it, or one upstream of it, deletes metric sets. Some handovers
//! need that ([`crate::ldmsd::operations::moving`]).

use std::collections::BTreeMap;
use std::time::Duration;

use crate::controller::cluster::downstream::collectors;
use crate::controller::cluster::views::DaemonViews;
use crate::controller::daemon::ObserveOutcome;
use crate::controller::facts::view::CollectionState;
use crate::controller::group::plan::{Deletion, Disconnection};
use crate::controller::state::ClusterState;
use crate::desired::Change;
use crate::ldmsd::observation::ProducerState;
use crate::util::{MonoTime, Name};

/// The time limit for the aggregators to disconnect. A slow one needs several attempts to stop a producer between two
/// ticks, and a deletion without it can lose its sets permanently.
const DISCONNECT_TIMEOUT: Duration = Duration::from_mins(1);
/// The time limit for the daemons to apply their changes.
const DELETION_TIMEOUT: Duration = Duration::from_secs(5);

/// The daemons from which all aggregators must currently stay disconnected.
#[derive(Debug, Default)]
pub(crate) struct Disconnections(BTreeMap<Name, Disconnection>);

/// A step in the disconnection of a daemon, to which the planners and reconcilers must react.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Transition {
    /// The downstream aggregators must disconnect from this daemon.
    Started(Name),
    /// All connections to `daemon` have closed, so the `waiting` daemons may delete their sets.
    Disconnected { daemon: Name, waiting: Vec<Name> },
    /// The downstream aggregators, which were told at `since` to disconnect from `daemon`, may reconnect.
    Ended { daemon: Name, since: MonoTime },
}

impl Disconnections {
    pub(crate) fn all(&self) -> &BTreeMap<Name, Disconnection> {
        &self.0
    }

    pub(crate) fn on_changes_sent(&mut self, daemon: &Name, changes: &[Change]) {
        if !changes.iter().any(Change::deletes_sets) {
            return;
        }
        // Also a stop whose sets have vanished meanwhile ends the wait of a disconnection.
        for Disconnection { waiting, is_complete, .. } in self.0.values_mut() {
            if let Some(deletion) = waiting.get_mut(daemon).filter(|it| *is_complete || **it == Deletion::Withheld) {
                *deletion = Deletion::Sent;
            }
        }
    }

    /// Keeps all aggregators disconnected from `daemon` until the `waiting` daemon has applied its changes.
    #[must_use]
    pub(crate) fn disconnect(
        &mut self,
        daemon: &Name,
        waiting: Option<(&Name, Deletion)>,
        now: MonoTime,
    ) -> Transition {
        let disconnection = self.0.entry(daemon.clone()).or_insert_with(|| Disconnection {
            since: now,
            until: now + DISCONNECT_TIMEOUT,
            is_complete: false,
            waiting: BTreeMap::new(),
        });
        if let Some((waiting, deletion)) = waiting {
            disconnection.waiting.insert(waiting.clone(), deletion);
        }
        Transition::Started(daemon.clone())
    }

    /// Ends the wait for a daemon that has applied its deletions.
    pub(crate) fn on_observed(&mut self, daemon: &Name, outcome: &ObserveOutcome) {
        if outcome.order_completed {
            let has_sent =
                |disconnection: &&mut Disconnection| disconnection.waiting.get(daemon) == Some(&Deletion::Sent);
            for disconnection in self.0.values_mut().filter(has_sent) {
                if outcome.has_skipped_deletions {
                    disconnection.waiting.insert(daemon.clone(), Deletion::Withheld);
                } else {
                    disconnection.waiting.remove(daemon);
                }
            }
        }
    }

    /// Advances the disconnections.
    #[must_use]
    pub(crate) fn poll(&mut self, state: &ClusterState, now: MonoTime) -> Vec<Transition> {
        let mut transitions = Vec::new();
        self.0.retain(|daemon, disconnection| {
            if !disconnection.is_complete && (is_disconnected(state, daemon) || now >= disconnection.until) {
                disconnection.is_complete = true;
                disconnection.until = now + DELETION_TIMEOUT;
                let waiting = disconnection.waiting.keys().cloned().collect();
                transitions.push(Transition::Disconnected { daemon: daemon.clone(), waiting });
            }
            let has_ended =
                disconnection.is_complete && (disconnection.waiting.is_empty() || now >= disconnection.until);
            if has_ended {
                transitions.push(Transition::Ended { daemon: daemon.clone(), since: disconnection.since });
            }
            !has_ended
        });
        transitions
    }

    pub(crate) fn retain(&mut self, state: &ClusterState) {
        self.0.retain(|daemon, _| state.site.cluster.daemons.contains_key(daemon));
    }

    pub(crate) fn next_deadline(&self) -> Option<MonoTime> {
        self.0.values().map(|disconnection| disconnection.until).min()
    }
}

/// Returns whether no aggregator that this maestro instance can change fetches from a daemon.
fn is_disconnected(state: &ClusterState, daemon: &Name) -> bool {
    collectors(&state.site, daemon).all(|(aggregator, producer)| {
        let observed = state.daemons.observed(aggregator).and_then(|observed| observed.producers.get(producer));
        let running = state.daemons.running(aggregator, producer);
        !state.daemons.is_up(aggregator)
            || state.drains.is_paused(aggregator)
            || running.is_some_and(|running| running.state() == CollectionState::StandsBy)
            || observed.is_none_or(|observed| matches!(observed.state, ProducerState::Stopped | ProducerState::Standby))
    })
}
