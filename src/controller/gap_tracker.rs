//! Estimates how many samples were lost until something was over: until others collect what a lost aggregator had, or
//! until missing metric sets arrive.

use std::cell::LazyCell;
use std::collections::HashMap;
use std::iter::successors;
use std::time::Duration;

use super::Controller;
use super::plan::CompletedTakeover;
use super::update_schedule::ticks;
use crate::arrival::{GapEstimate, newest_arrived};
use crate::cluster::{AggregatorGroup, Ticks};
use crate::facts::Gap;
use crate::notation::Name;
use crate::notation::time::{MonoTime, Now, WallTime};

/// A daemon does not update a metric set during the first second after the set is ready
/// ([`crate::ldmsd::operations::ticks`]), and maestro sees some 0.2 s late that it is. The levels above look it up
/// meanwhile.
const FIRST_FETCH_AFTER: Duration = Duration::from_millis(900);
/// Samplers that sample at the same time do so within this time.
const AT_THE_SAME_TIME: Duration = Duration::from_millis(50);

impl Controller {
    /// An aggregator has fetched nothing since some time, on the monotonic clock.
    pub(super) fn note_interruption(&mut self, aggregator: &Name, since: MonoTime, now: Now) {
        let copies = self.daemons.own.get_mut(aggregator).map(|own| std::mem::take(&mut own.copies));
        if let Some(copies) = copies.filter(|copies| copies.polled_at.is_some()) {
            let arrived = match self.newest_sample_above(aggregator).filter(|_| since < now.mono) {
                Some(seen_at) => seen_at + AT_THE_SAME_TIME,
                None => newest_arrived(&self.levels_from(aggregator), now.wall_at(since)),
            };
            self.arrivals.interrupted.insert(aggregator.clone(), (arrived, copies));
        }
    }

    /// When the newest sample was taken that the level above has of an aggregator, which it is asked for all the time
    /// while the aggregator is silent.
    fn newest_sample_above(&self, aggregator: &Name) -> Option<WallTime> {
        let newest = |(above, producer): (Name, Name)| {
            self.daemons
                .own
                .get(&above)?
                .copies
                .watched(&producer)
                .map(|(_, copy)| copy.sampled_at.unwrap_or(WallTime::ORIGIN))
                .max()
        };
        self.collectors_of(aggregator).into_iter().filter_map(newest).max()
    }

    /// When the group of an aggregator fetches, and those above it, the lowest first.
    fn levels_from(&self, aggregator: &Name) -> Vec<Ticks> {
        let groups = &self.site.cluster.groups;
        let levels = successors(self.site.group_of(aggregator), |group| {
            groups.get(group.aggregators.iter().flat_map(|one| self.site.relations.groups_above(one)).next()?)
        });
        levels.take(groups.len()).filter_map(slowest).collect()
    }

    /// The samples lost until others had taken over; `None` if none were lost, or nobody knows.
    pub(super) fn gap_of(&mut self, group: &Name, taken: &CompletedTakeover, now: Now) -> Option<Gap> {
        let (from, copies) = self.arrivals.interrupted.remove(&taken.aggregator)?;
        let group = self.site.cluster.groups.get(group)?;
        let fetched = slowest(group)?;
        let mut estimate = GapEstimate::default();
        // An aggregator does not tell who samples what it offers.
        let samplers = LazyCell::new(|| self.samplers_of_sets());
        for (producer, ready_at) in &taken.ready_at {
            let Some(daemon) = group.producers.get(producer).map(|producer| &producer.daemon) else { continue };
            let below = self.daemons.own.get(daemon).filter(|_| self.site.relations.group_of(daemon).is_some());
            // The aggregator below may have taken over some sets just before.
            let sets = below.map_or(&copies, |below| &below.copies).all();
            let sets = sets.filter(|(_, copy)| below.is_some() || copy.producer == *producer);
            for (set, copy) in sets.filter(|(_, copy)| copy.is_ready && copy.sampled_at.is_some()) {
                let sampler = if below.is_some() { samplers.get(&**set).copied() } else { Some(daemon) };
                let interval = sampler.and_then(|sampler| self.sampling_interval(sampler, set, &copy.schema));
                let Some((sampler, interval)) = sampler.zip(interval).filter(|(_, interval)| !interval.is_zero())
                else {
                    continue;
                };
                let until = now.wall_at(*ready_at + FIRST_FETCH_AFTER);
                estimate.add(sampler, copy.ticks(interval), fetched, from..until);
            }
        }
        estimate.gap()
    }

    /// The daemons that sample the metric sets which the lowest aggregators have.
    fn samplers_of_sets(&self) -> HashMap<&str, &Name> {
        let mut samplers = HashMap::new();
        for (aggregator, own) in &self.daemons.own {
            let Some(group) = self.site.group_of(aggregator) else { continue };
            for (set, copy) in own.copies.all() {
                let producer = group.producers.get(&copy.producer);
                let sampler = producer.filter(|producer| self.site.relations.group_of(&producer.daemon).is_none());
                samplers.extend(sampler.map(|producer| (&**set, &producer.daemon)));
            }
        }
        samplers
    }
}

/// When the slowest updater of a group fetches.
pub(super) fn slowest(group: &AggregatorGroup) -> Option<Ticks> {
    group.updaters.iter().filter_map(ticks).max_by_key(|ticks| ticks.interval_us)
}
