//! Counts the samples that an aggregator fetches while one of their storage policies is not running.
//!
//! An alert does not fit, because the cause already has a condition: a rejected command, or a withheld policy.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

use super::comparison::ArrivedSets;
use crate::config::model::{PolicyFilter, Ticks};
use crate::controller::cluster::views::DaemonViews;
use crate::controller::data_health::GapEstimate;
use crate::controller::state::ClusterState;
use crate::report::ClusterEvent;
use crate::report::catalog::events::daemons::SamplesNotStored;
use crate::util::{MonoTime, Name, NameSet, Now};

/// The current interruption on each aggregator.
#[derive(Debug, Default)]
pub(super) struct UnstoredSamples(BTreeMap<Name, Interruption>);

#[derive(Debug, Default)]
struct Interruption {
    policies: NameSet,
    sets: HashMap<Arc<str>, UnstoredSet>,
    /// The loss of the sets that are stored again, or have left the aggregator.
    lost: GapEstimate,
    began_unseen: bool,
}

#[derive(Debug)]
struct UnstoredSet {
    sampler: Name,
    sampled: Ticks,
    fetched: Ticks,
    since: MonoTime,
}

impl UnstoredSamples {
    /// Takes in a survey. Returns an event for each aggregator whose interruption has ended, as of `ended_at`. One from
    /// before `unseen_until` may be older than it seems.
    pub(super) fn update(
        &mut self,
        state: &ClusterState,
        arrived: &BTreeMap<&Name, ArrivedSets>,
        ended_at: MonoTime,
        unseen_until: MonoTime,
        now: Now,
    ) -> Vec<ClusterEvent> {
        let mut current = BTreeMap::new();
        for (group, arrived) in arrived {
            for aggregator in state.members(group) {
                current.extend(Interruption::on(state, aggregator, arrived).map(|found| (aggregator.clone(), found)));
            }
        }
        for interruption in current.values_mut() {
            interruption.began_unseen = interruption.sets.values().any(|set| set.since <= unseen_until);
        }
        let mut events = Vec::new();
        for (aggregator, mut previous) in std::mem::replace(&mut self.0, current) {
            // A failover counts the samples from the moment of the failure.
            let down_since = state.daemons.of(&aggregator).filter(|_| !state.daemons.is_up(&aggregator));
            let ended_at = down_since.and_then(|view| view.since).unwrap_or(ended_at);
            let mut ongoing = self.0.get_mut(&aggregator);
            for (name, set) in previous.sets {
                match ongoing.as_mut().and_then(|ongoing| ongoing.sets.get_mut(&name)) {
                    Some(still) => still.since = set.since,
                    None => set.add_loss(&mut previous.lost, ended_at, now),
                }
            }
            if let Some(ongoing) = ongoing {
                ongoing.policies.extend(previous.policies.iter().cloned());
                (ongoing.lost, ongoing.began_unseen) = (previous.lost, previous.began_unseen);
            } else if let Some(gap) = previous.lost.gap() {
                let event = ClusterEvent::from(SamplesNotStored { aggregator, policies: previous.policies });
                events.push(event.with_loss(Some(gap), previous.began_unseen));
            }
        }
        events
    }

    pub(super) fn is_counting(&self) -> bool {
        !self.0.is_empty()
    }
}

impl Interruption {
    /// Returns `None` unless the aggregator fetches a metric set for a policy that is not running.
    fn on(state: &ClusterState, aggregator: &Name, arrived: &ArrivedSets) -> Option<Interruption> {
        let group_name = state.site.relations.group_of(aggregator)?;
        let (group, view) = (state.group(group_name)?, state.daemons.up(aggregator)?);
        let copies = state.daemons.get(aggregator)?.copies();
        let mut interruption = Interruption::default();
        for (name, &idle_since) in &view.idle_policies {
            let Some(policy) = group.stores.get(name) else { continue };
            let filter = PolicyFilter::new(policy.schema.as_deref(), policy.regex.as_deref(), &policy.producers);
            for (set, copy) in copies.ready_matching(&filter) {
                let Some((arrived, producer)) = arrived.get(set).zip(view.producers.get(&copy.producer)) else {
                    continue;
                };
                let interval = state.sampling_interval(&arrived.sampler, set, &copy.schema);
                let Some(sampled) =
                    interval.filter(|interval| !interval.is_zero()).map(|interval| copy.ticks(interval))
                else {
                    continue;
                };
                interruption.policies.insert(name.clone());
                interruption.sets.entry(Arc::clone(set)).or_insert(UnstoredSet {
                    sampler: arrived.sampler.clone(),
                    sampled,
                    fetched: state.due(group_name, set, copy).map_or(sampled, |due| due.ticks),
                    since: idle_since.max(producer.ready_since),
                });
            }
        }
        (!interruption.sets.is_empty()).then_some(interruption)
    }
}

impl UnstoredSet {
    fn add_loss(&self, lost: &mut GapEstimate, until: MonoTime, now: Now) {
        // The estimate takes the last sample before the end for the first one that is stored again.
        let interval = Duration::from_micros(self.sampled.interval_us.max(self.fetched.interval_us));
        let interruption = now.wall_at(self.since)..now.wall_at(until.max(self.since)) + interval;
        lost.add(&self.sampler, self.sampled, self.fetched, interruption);
    }
}
