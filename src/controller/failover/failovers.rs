//! Holds one record for each failover, from the failure of an aggregator until its samples arrive again.
//!
//! If some producers take much longer than the rest, the others continue in a record of their own. An aggregator that
//! fails again while the samples of its first failover are on their way gets a second record.

use crate::controller::failover::last_delivery::LastDelivery;
use crate::controller::failover::takeover_arrival::Arrival;
use crate::controller::group::plan::CompletedTakeover;
use crate::controller::state::ClusterState;
use crate::report::ClusterEvent;
use crate::util::{MonoTime, Name, Now};

#[derive(Debug, Default)]
pub(crate) struct Failovers(Vec<Failover>);

#[derive(Debug)]
struct Failover {
    failed: Name,
    /// `None` if this maestro instance has not seen what the aggregator was collecting.
    before: Option<LastDelivery>,
    phase: Phase,
}

#[derive(Debug)]
enum Phase {
    /// The planner of the group looks for new owners that collect the producers.
    Reassigning,
    Arriving(Box<Arrival>),
}

impl Failovers {
    /// Records the failure of an aggregator. It replaces an earlier one whose producers are still being reassigned.
    pub(crate) fn begin(&mut self, failed: &Name, before: LastDelivery) {
        self.0.retain(|failover| !failover.is_reassigning(failed));
        self.0.push(Failover { failed: failed.clone(), before: Some(before), phase: Phase::Reassigning });
    }

    /// Begins to wait for the samples of the producers that have been taken over.
    pub(crate) fn on_taken_over(
        &mut self,
        state: &ClusterState,
        group: &Name,
        takeover: CompletedTakeover,
        now: MonoTime,
    ) {
        let failed = takeover.aggregator.clone();
        let reassigning = self.0.iter().find(|failover| failover.is_reassigning(&failed));
        let before = reassigning.and_then(|failover| failover.before.clone());
        if takeover.is_complete {
            self.0.retain(|failover| !failover.is_reassigning(&failed));
        }
        let arrival = Arrival::new(state, group, takeover, before.as_ref(), now);
        self.0.push(Failover { failed, before, phase: Phase::Arriving(Box::new(arrival)) });
    }

    /// Ends the failovers whose samples have arrived or are overdue, and returns their events.
    #[must_use]
    pub(crate) fn poll(&mut self, state: &ClusterState, now: Now) -> Vec<ClusterEvent> {
        let has_ended =
            |failover: &mut Failover| failover.arrival_mut().is_some_and(|arrival| arrival.poll(state, now.mono));
        let event = |Failover { before, phase, .. }| match phase {
            Phase::Arriving(arrival) => Some(arrival.into_event(state, before.as_ref(), now)),
            Phase::Reassigning => None,
        };
        self.0.extract_if(.., has_ended).filter_map(event).collect()
    }

    /// Ends the failovers in which no producer has turned out to need a new owner.
    pub(crate) fn end_without_takeover(&mut self, state: &ClusterState) {
        self.0.retain(|failover| failover.arrival().is_some() || !is_reassigned(state, &failover.failed));
    }

    /// Returns whether the failure of an aggregator needs no further action from any maestro instance.
    pub(crate) fn is_over(&self, state: &ClusterState, failed: &Name) -> bool {
        state.planner_of(failed).is_some_and(|planner| planner.has_settled_failure_of(failed))
            && self.0.iter().all(|failover| failover.failed != *failed || failover.arrival().is_none())
    }

    /// Returns the metric sets that the next probe of an aggregator must query.
    pub(crate) fn sets_to_probe(&self, state: &ClusterState, aggregator: &Name) -> Vec<String> {
        if self.0.is_empty() || !state.is_aggregator(aggregator) {
            return Vec::new();
        }
        self.arrivals().flat_map(|arrival| arrival.sets_missing_on(state, aggregator)).cloned().collect()
    }

    /// Returns the metric sets whose arrival on the last level a failover is waiting for.
    pub(crate) fn awaited_sets(&self) -> impl Iterator<Item = &str> {
        self.arrivals().flat_map(Arrival::awaited_sets)
    }

    /// Records that an aggregator has listed the `queried` sets or, if that is `None`, all its sets.
    pub(crate) fn on_sets_listed(
        &mut self,
        state: &ClusterState,
        aggregator: &Name,
        queried: Option<&[String]>,
        now: MonoTime,
    ) {
        for arrival in self.0.iter_mut().filter_map(Failover::arrival_mut) {
            arrival.on_sets_listed(state, aggregator, queried, now);
        }
    }

    pub(crate) fn retain(&mut self, state: &ClusterState) {
        self.0.retain(|failover| match &failover.phase {
            Phase::Reassigning => state.planner_of(&failover.failed).is_some(),
            Phase::Arriving(arrival) => arrival.is_followed_here(state),
        });
    }

    pub(crate) fn reset(&mut self) {
        self.0.clear();
    }

    fn arrivals(&self) -> impl Iterator<Item = &Arrival> {
        self.0.iter().filter_map(Failover::arrival)
    }
}

impl Failover {
    fn is_reassigning(&self, failed: &Name) -> bool {
        self.failed == *failed && matches!(self.phase, Phase::Reassigning)
    }

    fn arrival(&self) -> Option<&Arrival> {
        if let Phase::Arriving(arrival) = &self.phase { Some(arrival) } else { None }
    }

    fn arrival_mut(&mut self) -> Option<&mut Arrival> {
        if let Phase::Arriving(arrival) = &mut self.phase { Some(arrival) } else { None }
    }
}

fn is_reassigned(state: &ClusterState, failed: &Name) -> bool {
    state.planner_of(failed).is_some_and(|planner| planner.has_handled_failure_of(failed))
}
