//! Keeps the deletion of a temporary updater away from its stop, and out of the way of other changes.
//!
//! `updtr_stop` does not wait for a timer that ldmsd has picked but not yet begun. If `updtr_del` frees the updater
//! meanwhile, the timer thread crashes or hangs ([`crate::ldmsd::operations::deadly`]).
//!
//! A daemon executes one order at a time, so an order for a deletion alone can delay the next step of a move. On a slow
//! daemon, the deletion therefore waits longer, unless it can join another change.

use std::collections::BTreeMap;
use std::time::Duration;

use super::wait::{Reason, Span, Wait};
use crate::desired::{Change, Subject, boosts_in};
use crate::ldmsd::Observation;
use crate::util::{MonoTime, Name};

/// Far longer than a busy host preempts a thread.
const MIN_PAUSE: Duration = Duration::from_secs(1);
const MAX_PAUSE: Duration = Duration::from_secs(30);
/// A deletion alone waits this many times as long as the stop has taken.
const PAUSE_PER_ORDER_TIME: u32 = 10;

#[derive(Debug, Default)]
pub(super) struct StoppedBoosts(BTreeMap<Name, Phase>);

#[derive(Debug, Clone, Copy)]
enum Phase {
    Running { seen_at: MonoTime },
    Stopped { since: MonoTime, order_time: Duration },
}

impl StoppedBoosts {
    pub(super) fn review(&mut self, observed: &Observation, now: MonoTime) {
        let phases = boosts_in(observed).map(|boost| {
            let phase = match self.0.get(&boost.name) {
                _ if boost.running => Phase::Running { seen_at: now },
                Some(Phase::Running { seen_at }) => Phase::Stopped { since: now, order_time: now - *seen_at },
                Some(stopped) => *stopped,
                None => Phase::Stopped { since: now, order_time: Duration::ZERO },
            };
            (boost.name.clone(), phase)
        });
        self.0 = phases.collect();
    }

    /// `may_hurry` says whether a deletion would delay nothing.
    pub(super) fn wait_of(&self, change: &Change, may_hurry: bool, now: MonoTime) -> Option<Wait> {
        let Subject::Boost(name) = &change.subject else { return None };
        let Phase::Stopped { since, order_time } = *self.0.get(name)? else { return None };
        let pause = if may_hurry { MIN_PAUSE } else { (order_time * PAUSE_PER_ORDER_TIME).clamp(MIN_PAUSE, MAX_PAUSE) };
        (change.only_deletes_boost() && now < since + pause)
            .then(|| Wait::new(Reason::LastTimer, Span::Indefinite, since + pause))
    }
}
