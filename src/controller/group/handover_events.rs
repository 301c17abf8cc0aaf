//! Reports a return or a rebalancing as one action, although its producers move in several batches. A drain has its own
//! events ([`super::drain_events`]).

use std::collections::BTreeMap;

use super::handover::cause_of;
use super::state::{GroupState, Moves};
use crate::controller::group::plan::{PlanContext, PlanOutcome};
use crate::report::Moving;
use crate::report::catalog::events::balancing::{HandoverCause, MovesFinished, MovesStarted};
use crate::util::{MonoTime, Name};

/// The producers of one action, each with the aggregator that it leaves.
#[derive(Debug)]
pub(super) struct Departures {
    pub(super) since: MonoTime,
    pub(super) origins: BTreeMap<Name, Name>,
}

impl Departures {
    pub(super) fn new(since: MonoTime) -> Departures {
        Departures { since, origins: BTreeMap::new() }
    }

    /// Returns the producers that have another owner by now.
    pub(super) fn moves(&self, state: &GroupState) -> Vec<Moving> {
        let mut moves = Moves::default();
        for (producer, from) in &self.origins {
            if let Some(to) = state.owners().get(producer).filter(|owner| *owner != from) {
                moves.add(from, to, producer);
            }
        }
        moves.into_grouped().collect()
    }
}

#[derive(Debug, Default)]
pub(super) struct HandoverEvents {
    /// The action in progress.
    current: Option<Departures>,
    /// Whether the latest plan has left producers for a later batch.
    has_queued: bool,
}

impl HandoverEvents {
    /// Records the handovers that a plan has `started`, and those that it has `queued` for a later batch. Reports the
    /// start of an action with its first batch.
    pub(super) fn record(
        &mut self,
        started: &[Moving],
        queued: &[Moving],
        state: &GroupState,
        context: PlanContext<'_>,
        outcome: &mut PlanOutcome,
    ) {
        let is_reported = |moving: &&Moving| cause_of(state, context, &moving.from, &moving.to) != HandoverCause::Drain;
        self.has_queued = queued.iter().any(|moving| is_reported(&moving));
        for moving in started.iter().filter(is_reported) {
            let current = self.current.get_or_insert_with(|| {
                let moves: Vec<Moving> = started.iter().chain(queued).filter(is_reported).cloned().collect();
                outcome.events.push(
                    MovesStarted {
                        group: context.name.clone(),
                        paused: context.paused_among(moves.iter().map(|moving| &moving.to)),
                        has_subscriptions: !context.group.subscriptions.is_empty(),
                        moves,
                    }
                    .into(),
                );
                Departures::new(context.now.mono)
            });
            for producer in &moving.producers {
                current.origins.entry(producer.clone()).or_insert_with(|| moving.from.clone());
            }
        }
    }

    /// Reports the end of the action once none of its producers is moving or queued.
    pub(super) fn poll(&mut self, state: &GroupState, context: PlanContext<'_>, outcome: &mut PlanOutcome) {
        let has_queued = self.has_queued;
        let has_ended = |current: &mut Departures| {
            !has_queued && !state.handovers().keys().any(|key| current.origins.contains_key(&key.producer))
        };
        if let Some(ended) = self.current.take_if(has_ended) {
            let duration = context.now.mono - ended.since;
            outcome
                .events
                .push(MovesFinished { group: context.name.clone(), moves: ended.moves(state), duration }.into());
        }
    }
}
