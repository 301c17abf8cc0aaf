//! Restarts the producers of an aggregator whose connections are dead, or were made before a service was enabled.
//!
//! A subscription takes effect when the connection is made, and only if the stream or message service is enabled by
//! then ([`crate::ldmsd::operations::subscriptions`]). A restarted daemon has no services until maestro enables them,
//! and its aggregators may connect before that. No daemon reports that such a subscription has no effect, and repeating
//! it does not help: only a new connection does. The message tags of the previous connection are lost, and are
//! subscribed to again.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::config::model::MessagingService;
use crate::desired::{Assignment, LastApplied, is_enabled};
use crate::ldmsd::Observation;
use crate::ldmsd::observation::{ObservedProducer, ProducerState};
use crate::util::{MonoTime, Name};

/// The producers of one aggregator that need a new connection, or may need one.
#[derive(Debug, Default)]
pub(super) struct Reconnections {
    pending: BTreeMap<Name, Stage>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stage {
    /// The stream or message services were enabled at `since`. The next poll shows whether the producer is already
    /// connected.
    Checking { since: MonoTime },
    /// The producer is being stopped. The assignment then starts it again. If it `lacks_sets`, a ready one shows that
    /// the connection works after all.
    Stopping { lacks_sets: bool },
    /// Like `Stopping`, for a storage policy that needs a new lookup ([`super::bindings`]).
    StoppingForLookup,
}

impl Stage {
    fn is_stopping(self) -> bool {
        !matches!(self, Stage::Checking { .. })
    }

    /// Returns the next stage, or `None` if nothing is left to do. `found` is `None` if the producer does not exist.
    fn next(self, found: Option<&ObservedProducer>, is_assigned: bool, polled_since: MonoTime) -> Option<Stage> {
        match self {
            Stage::Checking { since } if polled_since < since => Some(self),
            _ if !is_assigned => None,
            Stage::Checking { .. } => match found?.state {
                ProducerState::Connected => Some(Stage::Stopping { lacks_sets: false }),
                // This connection attempt may have begun before the services were enabled.
                ProducerState::Connecting => Some(self),
                _ => None,
            },
            Stage::Stopping { lacks_sets: true } if found?.ready_sets().next().is_some() => None,
            Stage::Stopping { .. } | Stage::StoppingForLookup => {
                let state = found?.state;
                (state.is_started() || state == ProducerState::Stopping).then_some(self)
            }
        }
    }
}

impl Reconnections {
    /// Restarts a producer if it turns out to be connected, because its stream or message services were enabled only at
    /// `since`.
    pub(super) fn restart_if_connected(&mut self, producer: Name, since: MonoTime) {
        // A restart that is under way makes a new connection anyway.
        let stage = if self.is_restarting(&producer) {
            Stage::Stopping { lacks_sets: false }
        } else {
            Stage::Checking { since }
        };
        self.pending.insert(producer, stage);
    }

    /// Restarts a producer whose connection is dead, or whose next attempt to connect is too far off.
    pub(super) fn request_restart(&mut self, producer: Name, observed: &Observation) {
        let has_other_reason =
            self.pending.get(&producer).is_some_and(|stage| *stage != Stage::Stopping { lacks_sets: true });
        let lacks_sets =
            !has_other_reason && observed.producers.get(&producer).is_some_and(|found| found.sets.is_empty());
        self.pending.insert(producer, Stage::Stopping { lacks_sets });
    }

    pub(super) fn restart_for_lookup(&mut self, producer: Name) {
        self.pending
            .entry(producer)
            .and_modify(|stage| *stage = Stage::Stopping { lacks_sets: false })
            .or_insert(Stage::StoppingForLookup);
    }

    /// Withdraws the restarts for lookups that are no longer needed, unless the stop has begun. Returns whether there
    /// were any.
    pub(super) fn retain_lookups(&mut self, is_needed: impl Fn(&Name) -> bool, observed: &Observation) -> bool {
        let count = self.pending.len();
        let is_connected = |name: &Name| observed.producers.get(name).is_some_and(|found| found.state.is_started());
        self.pending.retain(|name, stage| *stage != Stage::StoppingForLookup || is_needed(name) || !is_connected(name));
        self.pending.len() < count
    }

    pub(super) fn is_restarting(&self, producer: &Name) -> bool {
        self.pending.get(producer).is_some_and(|stage| stage.is_stopping())
    }

    /// Returns the producers whose state must be polled.
    pub(super) fn producers(&self) -> impl Iterator<Item = &Name> {
        self.pending.keys()
    }

    pub(super) fn retain(&mut self, is_configured: impl Fn(&Name) -> bool) {
        self.pending.retain(|producer, _| is_configured(producer));
    }

    /// Returns the assignment with the producers that are being restarted marked as stopped.
    pub(super) fn apply_to(&self, assignment: &Arc<Assignment>) -> Arc<Assignment> {
        let stopping = self.pending.iter().filter(|(_, stage)| stage.is_stopping());
        let stopping: BTreeSet<&Name> = stopping.map(|(producer, _)| producer).collect();
        if stopping.is_empty() {
            return Arc::clone(assignment);
        }
        let mut adjusted = Assignment::clone(assignment);
        adjusted.restarting = adjusted.started.extract_if(.., |producer| stopping.contains(producer)).collect();
        adjusted.kept.retain(|producer| !stopping.contains(producer));
        adjusted.stopped.extend(stopping.into_iter().cloned());
        Arc::new(adjusted)
    }

    /// Advances each producer by its observed state, which is no older than `polled_since`. Returns whether a producer
    /// has finished stopping, and so has lost its subscriptions.
    pub(super) fn advance(&mut self, observed: &Observation, assignment: &Assignment, polled_since: MonoTime) -> bool {
        let mut has_stopped = false;
        self.pending.retain(|name, stage| {
            let Some(next) = stage.next(observed.producers.get(name), assignment.started.contains(name), polled_since)
            else {
                has_stopped |= stage.is_stopping();
                return false;
            };
            *stage = next;
            true
        });
        has_stopped
    }
}

/// Returns whether a wanted stream or message service may still be disabled. Either the daemon is unconfigured, or its
/// process was never sent a service that was added to the configuration while no maestro was running.
pub(super) fn lacks_services(
    observed: &Observation,
    last_applied: &LastApplied,
    wanted: &BTreeSet<MessagingService>,
) -> bool {
    let is_unconfigured = observed.plugins.is_empty() && observed.producers.is_empty() && observed.updaters.is_empty();
    let was_never_sent = |service: &MessagingService| !is_enabled(*service, last_applied);
    is_unconfigured || (!last_applied.is_empty() && wanted.iter().any(was_never_sent))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controller::fakes::{at, name, producer};

    fn observation(is_connected: bool) -> Observation {
        Observation { producers: [(name("s-1"), producer(is_connected, 0, 0))].into(), ..Observation::default() }
    }

    fn assignment() -> Arc<Assignment> {
        Arc::new(Assignment { started: [name("s-1")].into(), ..Assignment::default() })
    }

    #[test]
    fn producer_that_connected_too_early_is_stopped_and_started_again() {
        let assignment = assignment();
        let mut reconnections = Reconnections::default();
        reconnections.restart_if_connected(name("s-1"), at(10).mono);

        assert!(!reconnections.advance(&observation(true), &assignment, at(9).mono));
        assert!(reconnections.apply_to(&assignment).stopped.is_empty(), "an older poll proves nothing");

        assert!(!reconnections.advance(&observation(true), &assignment, at(11).mono));
        assert!(reconnections.apply_to(&assignment).stopped.contains(&name("s-1")));

        assert!(reconnections.advance(&observation(false), &assignment, at(12).mono));
        assert!(reconnections.apply_to(&assignment).started.contains(&name("s-1")));
    }

    #[test]
    fn producer_without_a_connection_is_not_restarted() {
        let mut reconnections = Reconnections::default();
        reconnections.restart_if_connected(name("s-1"), at(10).mono);
        assert!(!reconnections.advance(&observation(false), &assignment(), at(11).mono));
        assert_eq!(reconnections.producers().count(), 0);
    }
}
