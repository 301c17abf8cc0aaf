//! Counts the samples that an aggregator fails to fetch from a sampler to which it stays connected.
//!
//! The producer is reported as uncollected meanwhile. Only the sampler can tell whether there was anything to fetch, so
//! this is possible for the samplers that this maestro instance manages.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use super::comparison::surveyed_copies;
use crate::controller::data_health::{GapEstimate, SetCopy};
use crate::controller::state::ClusterState;
use crate::controller::update_schedule::slowest_ticks;
use crate::report::ClusterEvent;
use crate::report::catalog::events::daemons::SamplesNotFetched;
use crate::util::{MonoTime, Name, Now};

/// The sets that have new samples only on their sampler, by aggregator and set name.
#[derive(Debug, Default)]
pub(super) struct UnfetchedSets(BTreeMap<(Name, Arc<str>), Stall>);

#[derive(Debug)]
struct Stall {
    /// Since when the aggregator's copy has been unchanged.
    since: MonoTime,
    /// When the sampler was first seen to have a newer sample.
    behind_since: MonoTime,
    /// Whether the aggregator has since had the time to fetch that sample.
    is_confirmed: bool,
}

impl UnfetchedSets {
    /// Takes in a survey. Returns an event for each aggregator that fetches again, as of `recovered_at`.
    pub(super) fn update(&mut self, state: &ClusterState, recovered_at: MonoTime, now: Now) -> Vec<ClusterEvent> {
        let mut previous = std::mem::take(&mut self.0);
        let mut events = Vec::new();
        for group in state.planners.keys() {
            let Some(fetch_ticks) = state.group(group).and_then(slowest_ticks) else { continue };
            let fetch_interval = Duration::from_micros(fetch_ticks.interval_us);
            for (aggregator, copies) in surveyed_copies(state, group) {
                let has_stalls = previous.keys().any(|(holder, _)| holder == aggregator);
                let is_unchanged = |copy: &SetCopy| copies.age_at_last_poll(copy.since) > 2 * fetch_interval;
                let mut lost = GapEstimate::default();
                for (set, copy) in copies.all().filter(|(_, copy)| copy.is_ready && (has_stalls || is_unchanged(copy)))
                {
                    let Some(name) = state.site.cluster.daemon_behind(group, &copy.producer) else { continue };
                    let Some(sampler) = state.daemons.get(name) else { continue };
                    let Some((plugin, interval)) = sampler.plugin_of_set(set) else { continue };
                    let key = (aggregator.clone(), Arc::clone(set));
                    match previous.remove(&key) {
                        Some(stall) if stall.since == copy.since => {
                            let is_confirmed = copy.seen_at > stall.behind_since + 2 * fetch_interval.max(interval);
                            self.0.insert(key, Stall { is_confirmed, ..stall });
                        }
                        Some(stall) if stall.is_confirmed && !interval.is_zero() => {
                            let interruption = now.wall_at(stall.since)..now.wall_at(recovered_at);
                            lost.add(name, copy.ticks(interval), fetch_ticks, interruption);
                        }
                        _ if is_unchanged(copy)
                            && sampler.sampling().has_sampled_since(plugin, copy.since + 2 * interval) =>
                        {
                            self.0
                                .insert(key, Stall { since: copy.since, behind_since: now.mono, is_confirmed: false });
                        }
                        _ => {}
                    }
                }
                if let Some(gap) = lost.gap() {
                    events
                        .push(ClusterEvent::from(SamplesNotFetched { aggregator: aggregator.clone() }).with(Some(gap)));
                }
            }
        }
        events
    }

    /// Returns whether a set is waiting to be fetched again.
    pub(super) fn has_suspects(&self) -> bool {
        !self.0.is_empty()
    }
}
