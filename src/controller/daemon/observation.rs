//! Merges what a daemon reports into its observed state, and keeps its view up to date.

use std::collections::{BTreeMap, HashMap};
use std::time::Duration;

use super::bindings::Bindings;
use super::own_sets::has_sets_per_job;
use super::{ObserveOutcome, Reconciler};
use crate::agent::Observed;
use crate::controller::facts::update_schedule::interval_of;
use crate::controller::facts::view::{Flow, ProducerView, SetsView};
use crate::desired::{BoostConfig, IndexedCluster};
use crate::ldmsd::observation::{NewestSample, ObservedProducer, ProducerState, PublishedSet};
use crate::ldmsd::status::CollectedSet;
use crate::ldmsd::{Expectation, Observation};
use crate::placement::{Load, Weight};
use crate::util::sorted_lookup::SortedLookup;
use crate::util::time::micros;
use crate::util::{MonoTime, Name, Now, WallTime};

/// The assumed interval at which a sampler's sets are fetched, if the configuration does not show it.
const DEFAULT_FETCH_INTERVAL: Duration = Duration::from_secs(1);
/// The size of one sample of all job sets of a plugin. Their real size would move producers with each job.
const ASSUMED_JOB_BYTES: u64 = 4_096;
/// How long after an advertisement the updaters are queried. They do not report their expressions, so only the new
/// producer shows whether one is missing. Thousands of nodes may boot together.
const ADVERTISER_BATCH_DELAY: Duration = Duration::from_secs(5);

impl Reconciler {
    /// Merges a full or partial observation into the observed state and the view. Returns what has changed.
    pub(super) fn record_observation(&mut self, mut observed: Observed, now: Now) -> ObserveOutcome {
        let mut outcome = ObserveOutcome::default();
        let collected_samples = observed.samples.take();
        let directory = observed.copies.take();
        let includes_all_producers = observed.producers.is_some();
        let named_producers: Vec<Name> = observed.some_producers.keys().cloned().collect();
        let includes_updaters = observed.updaters.is_some();

        let was_busy_since = self.busy_since;
        self.record_busy(&observed, now);
        let mut has_changed = self.busy_since != was_busy_since;
        has_changed |= self.identity.record_command_count(observed.cfg_cntr);
        if let Some(samples) = &observed.newest {
            let durations = self.sampling.sample_durations();
            outcome.samples = Some(self.sampling.record_poll(samples, now.mono));
            has_changed |= durations != self.sampling.sample_durations();
            let newest = samples.iter().max_by_key(|(_, sample)| sample.time_us);
            let sampled_at = newest.and_then(|(_, sample)| WallTime::from_timestamp(sample.time_us));
            let max_age = newest.and_then(|(plugin, sample)| self.max_sample_age(plugin, sample));
            has_changed |= self.clock.record_poll(sampled_at, max_age, observed.asked_at, now);
            has_changed |= self.clock.record_newest_sample(sampled_at, now);
            // A hung plugin may have recovered, which releases its changes.
            has_changed |= self.gate.hung_plugins.has_hung_plugins();
        }
        has_changed |= observed.update(&mut self.observed);
        outcome.is_unchanged = !has_changed;
        if let Some(directory) = directory {
            self.record_directory(directory);
        }

        if includes_all_producers {
            self.update_all_producers(&mut outcome, now.mono);
        } else {
            named_producers.iter().for_each(|producer| self.update_producer(producer, &mut outcome, now.mono));
            // The probes compare the count of sets with that of the last full poll, and would miss a set that returns.
            if outcome.set_count_changed && self.bindings().is_some_and(Bindings::watches_producers) {
                self.refresh.request_producer_poll(now.mono);
            }
        }
        if includes_updaters {
            let updaters = self.observed.updaters.values();
            let permanent: Vec<_> = updaters.filter(|updater| !updater.name.starts_with(BoostConfig::PREFIX)).collect();
            for (name, view) in &mut self.view.producers {
                let is_idle = is_idle(view, name, &self.observed);
                outcome.needs_replan |= view.is_idle != is_idle;
                view.is_idle = is_idle;
                view.is_left_out =
                    view.is_advertised && permanent.iter().any(|updater| !updater.producers.contains(name));
            }
        } else if outcome.has_new_advertisers {
            self.refresh.request_selection_poll(now.mono + ADVERTISER_BATCH_DELAY);
        }
        if let Some(sets) = collected_samples {
            self.record_collected_samples(&sets, &mut outcome, now);
        }
        outcome
    }

    /// Returns how old the newest sample can be, if the plugin is known to sample at each of its ticks.
    fn max_sample_age(&self, plugin: &Name, sample: &NewestSample) -> Option<Duration> {
        let is_periodic = self.observed.plugins.get(plugin)?.library().expectation() == Expectation::Periodic;
        let duration = Duration::from_micros(sample.duration_us);
        let keeps_up = |interval: &Duration| !sample.is_unfinished && duration < *interval;
        // A change of the interval may still be waiting.
        let hints = self.observed.plugins.get(plugin)?.sets.iter().filter_map(|set| set.hint);
        let interval =
            hints.map(|hint| Duration::from_micros(hint.interval_us)).fold(self.sampling.interval(plugin)?, Ord::max);
        (is_periodic && keeps_up(&interval)).then(|| interval + duration)
    }

    /// Ends the boosts whose metric sets have a sample.
    fn record_collected_samples(&mut self, sets: &[CollectedSet], outcome: &mut ObserveOutcome, now: Now) {
        self.abandoned.record(sets);
        if let Some(bindings) = &mut self.stores.bindings {
            bindings.record_samples(sets);
        }
        for producer in self.boosts.record_samples(sets, now) {
            outcome.has_ended_boosts = true;
            if let Some(view) = self.view.producers.get_mut(&producer) {
                view.boosted_until = Some(now.mono);
            }
        }
    }

    /// Like [`Self::update_producer`] for each producer, but in one pass. An aggregator lists every sampler that
    /// advertises to its group.
    fn update_all_producers(&mut self, outcome: &mut ObserveOutcome, now: MonoTime) {
        let previous = std::mem::take(&mut self.view.producers);
        let mut before = SortedLookup::new(&previous);
        let view_of = |(name, producer): (&Name, _)| {
            Some((name.clone(), self.producer_view(name, producer, before.get(name).copied(), now)?))
        };
        let current: BTreeMap<Name, ProducerView> = self.observed.producers.iter().filter_map(view_of).collect();

        let (mut before, mut after) = (SortedLookup::new(&previous), SortedLookup::new(&current));
        for (name, gone) in previous.iter().filter(|(name, _)| after.get(name).is_none()) {
            self.record_difference(name, Some(*gone), None, outcome);
        }
        for (name, view) in &current {
            self.record_difference(name, before.get(name).copied(), Some(*view), outcome);
        }
        outcome.needs_replan |= self.assignment.as_ref().is_some_and(|assignment| !assignment.awaited.is_empty());
        self.view.producers = current;
    }

    /// Updates the view of a producer from the observed state, and adds the differences to `outcome`.
    fn update_producer(&mut self, name: &Name, outcome: &mut ObserveOutcome, now: MonoTime) {
        let before = self.view.producers.remove(name);
        let after = self.observed.producers.get(name).and_then(|found| self.producer_view(name, found, before, now));
        self.view.producers.extend(after.map(|view| (name.clone(), view)));
        self.record_difference(name, before, after, outcome);
        outcome.needs_replan |= self.assignment.as_ref().is_some_and(|assignment| assignment.awaited.contains(name));
    }

    fn record_difference(
        &mut self,
        name: &Name,
        before: Option<ProducerView>,
        after: Option<ProducerView>,
        outcome: &mut ObserveOutcome,
    ) {
        let planned_state = |view| PlannedState::of(view, self.awaits_sets);
        if before.map(planned_state) != after.map(planned_state) {
            outcome.needs_replan = true;
            if before.iter().chain(&after).any(|view| view.is_advertised) {
                outcome.changed_advertised.push(name.clone());
            }
        }

        outcome.has_new_advertisers |= before.is_none() && after.is_some_and(|after| after.is_advertised);
        let before = before.unwrap_or_default();
        let after = after.unwrap_or_default();
        outcome.set_count_changed |= after.offered != before.offered;
        let has_connected = after.is_connected && !before.is_connected;
        if has_connected || (before.ready > 0 && after.ready == 0) {
            self.returns.expect_sets(name);
        }
        if has_connected {
            outcome.connected.push(name.clone());
        }
    }

    /// Returns the new view of a producer; `None` for a configured one that is stopped. The times at which its states
    /// began carry over from `before`.
    fn producer_view(
        &self,
        name: &Name,
        producer: &ObservedProducer,
        before: Option<ProducerView>,
        now: MonoTime,
    ) -> Option<ProducerView> {
        if !producer.state.is_started() && !producer.is_advertised() {
            return None;
        }
        let ready = producer.ready_sets().count();
        let is_connected = producer.state == ProducerState::Connected;
        let connection_since = match before {
            Some(before) if before.is_connected == is_connected => before.connection_since,
            None if !is_connected => None,
            _ => Some(now),
        };
        let was_connected_for = before.filter(|_| !is_connected).and_then(|before| {
            if before.is_connected {
                before.connection_since.map(|since| now - since)
            } else {
                before.was_connected_for
            }
        });
        let readiness_since = match before {
            Some(before) if (before.ready == 0) == (ready == 0) => before.readiness_since,
            _ => now,
        };
        let ready_since = match before {
            Some(before) if ready > 0 && ready <= before.ready => before.ready_since,
            _ => now,
        };
        let flow = match before {
            // A hung fetch ends with its set, and no probe shows that until another set is ready.
            Some(before) if before.is_connected && ready == 0 => {
                Flow { pending_since: None, stuck_polls: 0, ..before.flow }
            }
            Some(before) if before.is_connected => before.flow,
            _ => Flow::default(),
        };
        // An observation that arrives while changes are in flight predates these changes.
        let is_outdated = self.in_flight.as_ref().is_some_and(|changes| !changes.is_empty());
        let mut view = ProducerView {
            is_started: producer.state.is_started(),
            is_connected,
            connection_since,
            was_connected_for,
            advertising_since: None,
            advertised_until: None,
            is_advertised: producer.is_advertised(),
            is_waiting: producer.state == ProducerState::Standby,
            is_idle: false,
            is_left_out: before.is_some_and(|before| before.is_left_out),
            offered: producer.sets.len(),
            ready,
            readiness_since,
            ready_since,
            seen_at: if is_outdated { before.and_then(|before| before.seen_at) } else { Some(now) },
            boosted_until: before.and_then(|before| before.boosted_until),
            flow,
        };
        if view.is_advertising() {
            view.advertising_since = before.and_then(|before| before.advertising_since).or(Some(now));
        } else if let Some(before) = before {
            view.advertised_until = if before.is_advertising() { Some(now) } else { before.advertised_until };
        }
        // Updaters add an advertised producer when it appears, so only a newer report of them can show that they have not.
        let may_be_idle = !view.is_advertised || before.is_some_and(|before| before.is_idle);
        Some(ProducerView { is_idle: may_be_idle && is_idle(&view, name, &self.observed), ..view })
    }

    /// Weighs a sampler's metric sets by size and sampling interval. The fetch interval stands in for
    /// an unknown interval.
    pub(super) fn weigh_sets(&self, site: &IndexedCluster) -> SetsView {
        let group = site.relations.groups_above(self.name()).find_map(|group| site.cluster.groups.get(group));
        let updaters = group.into_iter().flat_map(|group| &group.updaters);
        let fetch_interval = updaters.filter_map(interval_of).min().unwrap_or(DEFAULT_FETCH_INTERVAL);
        let plugins = self.observed.plugins.iter();
        let plugin_of: HashMap<&str, &Name> =
            plugins.flat_map(|(name, plugin)| plugin.sets.iter().map(move |set| (&*set.instance, name))).collect();
        let weigh = |(name, set): (&str, &PublishedSet)| {
            let plugin = plugin_of.get(name);
            let interval = plugin.and_then(|plugin| self.interval_of_set(plugin, name)).unwrap_or(fetch_interval);
            (name.to_owned(), (set.schema.clone(), Weight::of(set.data_size_bytes, micros(interval))))
        };
        let each: BTreeMap<String, (String, Weight)> = self.lasting_sets().map(weigh).collect();
        let job_plugins = self.observed.plugins.values().filter(|plugin| has_sets_per_job(plugin));
        let of_jobs = job_plugins.map(|_| Weight::of(ASSUMED_JOB_BYTES, micros(fetch_interval)));
        let weight = each.values().map(|(_, weight)| *weight).chain(of_jobs).sum();
        SetsView { load: Load { weight, sets: each.len() }, each }
    }
}

/// The part of a producer's view that affects the plan even if the plan does not await this producer.
#[derive(PartialEq, Eq)]
struct PlannedState {
    is_started: bool,
    is_advertised: bool,
    is_advertising: bool,
    is_idle: bool,
    /// The sets of an advertised producer show which daemon it is.
    has_identifying_sets: bool,
    /// Ready sets matter only while the group is waiting for the first ones.
    has_awaited_sets: bool,
}

impl PlannedState {
    fn of(view: ProducerView, awaits_sets: bool) -> PlannedState {
        PlannedState {
            is_started: view.is_started,
            is_advertised: view.is_advertised,
            is_advertising: view.is_advertising(),
            is_idle: view.is_idle,
            has_identifying_sets: view.is_advertised && view.offered > 0,
            has_awaited_sets: awaits_sets && view.ready > 0,
        }
    }
}

/// Returns whether a producer is started, but has no ready set and is in no updater, whoever created the updater.
fn is_idle(view: &ProducerView, producer: &Name, observed: &Observation) -> bool {
    let is_in_updater = || observed.updaters.values().any(|updater| updater.producers.contains(producer));
    view.is_started && view.ready == 0 && !is_in_updater()
}
