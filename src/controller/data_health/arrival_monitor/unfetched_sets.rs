//! Counts the samples that an aggregator fails to fetch from a sampler to which it stays connected.
//!
//! The producer is reported as uncollected meanwhile. The sampler's report tells whether there was anything to fetch.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use super::comparison::{ArrivedSets, surveyed_copies};
use crate::controller::cluster::views::DaemonViews;
use crate::controller::data_health::GapEstimate;
use crate::controller::facts::copies::SetCopy;
use crate::controller::state::ClusterState;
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
    /// Whether a plugin that had stopped at that time would have been noticed by now.
    is_confirmed: bool,
}

impl UnfetchedSets {
    /// Takes in a survey. Returns an event for each aggregator that fetches again, as of `recovered_at`. A
    /// stall from before `unseen_until` may be older than it seems.
    pub(super) fn update(
        &mut self,
        state: &ClusterState,
        arrived: &BTreeMap<&Name, ArrivedSets>,
        recovered_at: MonoTime,
        unseen_until: MonoTime,
        now: Now,
    ) -> Vec<ClusterEvent> {
        let mut previous = std::mem::take(&mut self.0);
        let mut events = Vec::new();
        let report_delay = state.report_delay();
        for (&group, arrived) in arrived {
            let intervals = state.schedule.intervals(group);
            let shortest = intervals.first_loss_after();
            // The loss on a stalled aggregator is counted as that of a blocked path.
            let is_stalled = |aggregator: &Name| state.daemons.up(aggregator).is_some_and(|view| view.is_stalled);
            for (aggregator, copies) in surveyed_copies(state, group).into_iter().filter(|(name, _)| !is_stalled(name))
            {
                let has_stalls = previous.keys().any(|(holder, _)| holder == aggregator);
                let is_unchanged =
                    |copy: &SetCopy, interval: Duration| copies.age_at_last_poll(copy.since) > 2 * interval;
                let mut lost = GapEstimate::default();
                let mut began_unseen = false;
                for (set, copy) in
                    copies.all().filter(|(_, copy)| copy.is_ready && (has_stalls || is_unchanged(copy, shortest)))
                {
                    let Some(name) =
                        state.site.cluster.daemon_behind(group, &copy.producer).filter(|_| arrived.contains_key(set))
                    else {
                        continue;
                    };
                    let Some(interval) = interval_while_sampling(state, name, set) else { continue };
                    let Some(due) = intervals.due(Some(&copy.producer), copy.identity(set), Some(interval)) else {
                        continue;
                    };
                    let key = (aggregator.clone(), Arc::clone(set));
                    // After a silent power loss, the old copy stays until the aggregator reconnects to the booted node.
                    let has_stayed_connected = |stall: &Stall| {
                        let view = state.daemons.running(aggregator, &copy.producer);
                        view.is_some_and(|view| {
                            view.readiness_since.max(view.connection_since.unwrap_or_default()) <= stall.since
                        })
                    };
                    match previous.remove(&key).filter(has_stayed_connected) {
                        Some(stall) if stall.since != copy.since && stall.is_confirmed => {
                            let interruption = now.wall_at(stall.since)..now.wall_at(recovered_at);
                            lost.add(name, copy.ticks(interval), due.ticks, interruption);
                            began_unseen |= stall.since <= unseen_until;
                        }
                        // One poll of the sampler finds its last sample, and the next one finds no other.
                        _ if is_unchanged(copy, due.ticks.interval()) => {
                            let noticed_at = copy.since + 2 * (report_delay + due.ticks.interval().max(interval));
                            self.0.insert(key, Stall { since: copy.since, is_confirmed: copy.seen_at > noticed_at });
                        }
                        _ => {}
                    }
                }
                if let Some(gap) = lost.gap() {
                    let event = ClusterEvent::from(SamplesNotFetched { aggregator: aggregator.clone() });
                    events.push(event.with_loss(Some(gap), began_unseen));
                }
            }
        }
        events
    }

    /// Returns whether a set is waiting to be fetched again.
    pub(super) fn has_suspects(&self) -> bool {
        self.0.values().any(|stall| stall.is_confirmed)
    }
}

/// Returns the interval of a metric set, if its sampler is taking samples of it as far as is known.
fn interval_while_sampling(state: &ClusterState, sampler: &Name, set: &str) -> Option<Duration> {
    let set = state.daemons.report(sampler).filter(|report| report.is_up())?.set(set)?;
    let is_sampling = !set.is_overdue && !set.is_too_slow;
    set.interval.filter(|interval| is_sampling && !interval.is_zero())
}
