//! Probes the aggregators on the way to the stores just after each of their ticks.
//!
//! The number of sets does not show how long a slow store needs for a tick. A response after the tick shows that the
//! tick is over, and the routine probes can be a second late for that.

use std::time::Duration;

use crate::controller::state::ClusterState;
use crate::ldmsd::timing::{FETCH_TIME, TICK_TIME};
use crate::util::time::earlier;
use crate::util::{MonoTime, Name, Now, WallTime};

/// The time from a tick to its probe. A prompt aggregator has responded before a tick counts as over.
const PROBE_DELAY: Duration = TICK_TIME.saturating_add(FETCH_TIME);

#[derive(Debug, Default)]
pub(crate) struct TickProbes {
    polled_at: Option<WallTime>,
    next_deadline: Option<MonoTime>,
}

impl TickProbes {
    /// Returns the aggregators to probe now.
    #[must_use]
    pub(crate) fn poll(&mut self, state: &ClusterState, now: Now) -> Vec<Name> {
        let mut due = Vec::new();
        self.next_deadline = None;
        for group in state.planners.keys() {
            let next_probe = |after: WallTime| Some(next_probed_tick(state, group, after - PROBE_DELAY)? + PROBE_DELAY);
            if self.polled_at.and_then(next_probe).is_some_and(|time| time <= now.wall) {
                due.extend(state.members(group).iter().cloned());
            }
            self.next_deadline =
                earlier(self.next_deadline, next_probe(now.wall).map(|time| now.mono + (time - now.wall)));
        }
        self.polled_at = Some(now.wall);
        due
    }

    pub(crate) fn next_deadline(&self) -> Option<MonoTime> {
        self.next_deadline
    }
}

/// Returns a time before the first tick since which an aggregator has not responded; `None` if there is no such tick.
pub(super) fn before_unconfirmed_tick(state: &ClusterState, aggregator: &Name, now: Now) -> Option<WallTime> {
    let heard_at = state.daemons.get(aggregator)?.view().responsiveness.heard_at;
    let confirmed_until = now.wall_at(heard_at) - TICK_TIME;
    let tick = next_probed_tick(state, state.site.relations.group_of(aggregator)?, confirmed_until)?;
    (tick <= now.wall).then_some(confirmed_until)
}

/// Returns the next tick of a group that is probed. No move waits for a tick at short intervals, or for the tick of a
/// first level that does not store.
fn next_probed_tick(state: &ClusterState, group: &Name, after: WallTime) -> Option<WallTime> {
    let is_awaited = state.site.relations.level_of(group) > 1 || !state.group(group)?.stores.is_empty();
    state.schedule.next_slow_tick(group, after).filter(|_| is_awaited)
}
