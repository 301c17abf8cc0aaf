//! Remembers the producers that each aggregator has failed to deliver, and when it may try again ([`super::trials`]).

use std::collections::BTreeMap;
use std::time::Duration;

use super::paths::{self, Passage, blocked_collector};
use crate::controller::group::plan::PlanContext;
use crate::ldmsd::observation::ProducerState;
use crate::util::{MonoTime, Name};

/// The pause between two attempts to give an aggregator its producers back.
const TRIAL_PAUSE: Duration = Duration::from_secs(300);

/// The detour around each aggregator that has one.
#[derive(Debug, Default)]
pub(super) struct Detours(pub(super) BTreeMap<Name, Detour>);

#[derive(Debug, Default)]
pub(super) struct Detour {
    /// The producers that the aggregator has failed to deliver, each with the neighbor that it could not reach.
    pub(super) peers: BTreeMap<Name, Name>,
    pub(super) trial_at: MonoTime,
    /// The downstream level was unable to connect at the last check.
    pub(super) is_isolated: bool,
}

impl Detours {
    /// Records that an aggregator has failed to deliver a producer which another one delivers.
    pub(super) fn add(&mut self, aggregator: &Name, producer: &Name, peer: &Name, now: MonoTime) {
        let detour = self.0.entry(aggregator.clone()).or_default();
        if detour.peers.insert(producer.clone(), peer.clone()).is_none() {
            detour.trial_at = now + TRIAL_PAUSE;
        }
    }

    /// Records a handover to an aggregator that has failed. Returns whether a blocked path explains that.
    pub(super) fn on_failed_handover(&mut self, context: PlanContext<'_>, aggregator: &Name, producer: &Name) -> bool {
        // A producer cannot stop, or start again, while an attempt to connect hangs.
        let found = context.views.observed(aggregator).and_then(|observed| observed.producers.get(producer));
        let is_stopping = found.is_some_and(|found| found.state == ProducerState::Stopping);
        let source = context.daemon_of(producer).filter(|source| {
            is_stopping || paths::judge(context, aggregator, producer, source) == Some(Passage::Blocked)
        });
        let known = self.0.get(aggregator).and_then(|detour| detour.peers.get(producer));
        let Some(peer) = source.or(blocked_collector(context, aggregator)).or(known).cloned() else { return false };
        let detour = self.0.entry(aggregator.clone()).or_default();
        detour.peers.insert(producer.clone(), peer);
        detour.trial_at = context.now.mono + TRIAL_PAUSE;
        true
    }

    /// Ends the pause of an aggregator that may have been repaired.
    pub(super) fn allow_trial(&mut self, aggregator: &Name) {
        if let Some(detour) = self.0.get_mut(aggregator) {
            detour.trial_at = MonoTime::ORIGIN;
        }
    }

    /// Returns the producers whose next trial is not due.
    pub(super) fn pausing(&self, now: MonoTime) -> impl Iterator<Item = &Name> {
        self.0.values().filter(move |detour| now < detour.trial_at).flat_map(|detour| detour.peers.keys())
    }

    pub(super) fn bypasses(&self, aggregator: &Name) -> bool {
        self.0.contains_key(aggregator)
    }

    pub(super) fn has_producer(&self, producer: &Name) -> bool {
        self.0.values().any(|detour| detour.peers.contains_key(producer))
    }
}
