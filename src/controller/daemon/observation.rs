//! Takes in what the daemon tells of itself, and keeps its view up to date.

use std::collections::BTreeMap;
use std::time::Duration;

use super::{ObserveOutcome, Reconciler};
use crate::agent::Observed;
use crate::controller::update_schedule::interval_of;
use crate::controller::view::{Flow, ProducerView, SetsView};
use crate::desired::Site;
use crate::ldmsd::Observation;
use crate::ldmsd::observation::{ObservedProducer, ProducerState, PublishedSet};
use crate::notation::Name;
use crate::notation::time::{Now, WallTime, micros};
use crate::placement::{Load, Weight};

/// How often the sets of a sampler are taken to be fetched if nothing tells it.
const SECOND: Duration = Duration::from_secs(1);

impl Reconciler {
    pub(super) fn take_in(&mut self, observed: Observed, now: Now) -> ObserveOutcome {
        let counts_more = observed.cfg_cntr.is_some() && observed.cfg_cntr != self.cfg_cntr;
        self.cfg_cntr = observed.cfg_cntr.or(self.cfg_cntr);
        let told: Vec<Name> = match &observed.producers {
            Some(producers) => {
                let gone = self.view.producers.keys().filter(|name| !producers.contains_key(*name));
                gone.chain(producers.keys()).cloned().collect()
            }
            None => observed.some_producers.keys().cloned().collect(),
        };
        let updaters_told = observed.updaters.is_some();
        let samples = observed.newest.as_ref().map(|newest| self.sampling.take_in(newest, now.mono));
        let newest = observed
            .newest
            .as_ref()
            .map(|newest| newest.values().map(|sample| sample.time_us).max().unwrap_or_default());
        let has_other_clock = newest.is_some_and(|newest| self.clock.take_in(WallTime::from_timestamp(newest), now));
        let may_release_changes = samples.is_some() && !self.withheld.is_empty();
        let is_known = !observed.update(&mut self.observed) && !counts_more && !has_other_clock && !may_release_changes;
        let is_awaited = |name: &Name| self.assignment.as_ref().is_some_and(|plan| plan.awaited.contains(name));
        let mut has_changed = told.iter().any(is_awaited);
        let (mut set_count_changed, mut sets_deleted, mut connected) = (false, 0, Vec::new());
        for name in told {
            let before = self.view.producers.get(&name).copied().unwrap_or_default();
            has_changed |= self.look_at(&name, now);
            let after = self.view.producers.get(&name).copied();
            sets_deleted += after.map_or(0, |after| before.ready.saturating_sub(after.ready));
            let after = after.unwrap_or_default();
            set_count_changed |= after.offered != before.offered;
            if after.is_connected && !before.is_connected {
                connected.push(name);
            }
        }
        if updaters_told {
            for (name, found) in &mut self.view.producers {
                let is_idle = is_idle(found, name, &self.observed);
                has_changed |= std::mem::replace(&mut found.is_idle, is_idle) != is_idle;
            }
        }
        ObserveOutcome {
            is_unchanged: is_known,
            needs_replan: has_changed,
            set_count_changed,
            sets_deleted,
            connected,
            samples,
            ..ObserveOutcome::default()
        }
    }

    /// Weighs the metric sets of a sampler, by their size and by how often they are sampled. If that is not known, it
    /// counts how often they are fetched.
    pub(super) fn weigh_sets(&self, site: &Site) -> SetsView {
        let group = site.relations.collected_by(self.name()).first();
        let group = group.and_then(|(group, _)| site.cluster.groups.get(group));
        let intervals = group.into_iter().flat_map(|group| &group.updaters);
        let fetch_interval = intervals.filter_map(interval_of).min().unwrap_or(SECOND);
        let weigh = |(name, set): (&String, &PublishedSet)| {
            let interval = self.plugin_of_set(name).map_or(fetch_interval, |(_, interval)| interval);
            (name.clone(), (set.schema.clone(), Weight::of(set.data_size_bytes, micros(interval))))
        };
        let each: BTreeMap<String, (String, Weight)> = self.observed.published.iter().map(weigh).collect();
        let weight = each.values().map(|(_, weight)| *weight).sum();
        SetsView { load: Load { weight, sets: each.len() }, each }
    }

    /// Brings the view of a producer up to date. Says whether that matters to a plan that does not wait for this
    /// producer. The number of ready sets does not matter to such a plan, unless the group waits for the first ones.
    fn look_at(&mut self, name: &Name, now: Now) -> bool {
        let matters = |found: &&ObservedProducer| found.state.is_started() || found.is_advertised();
        let Some(found) = self.observed.producers.get(name).filter(matters) else {
            return self.view.producers.remove(name).is_some();
        };
        let before = self.view.producers.get(name).copied();
        let ready = found.ready_sets().count();
        let goes_on = before.filter(|before| ready > 0 && ready <= before.ready);
        let is_connected = found.state == ProducerState::Connected;
        let connection_since = match before {
            Some(before) if before.is_connected == is_connected => before.connection_since,
            None if !is_connected => None,
            _ => Some(now.mono),
        };
        let was_unready = before.filter(|before| before.ready == 0);
        // An answer that comes before the answers to changes is older than these changes.
        let is_outdated = self.in_flight.as_ref().is_some_and(|changes| !changes.is_empty());
        let mut view = ProducerView {
            is_started: found.state.is_started(),
            is_connected,
            connection_since,
            is_advertised: found.is_advertised(),
            is_waiting: found.state == ProducerState::Standby,
            is_idle: false,
            offered: found.sets.len(),
            ready,
            unready_since: was_unready.map_or(now.mono, |before| before.unready_since),

            ready_since: goes_on.map_or(now.mono, |before| before.ready_since),
            seen_at: if is_outdated { before.and_then(|before| before.seen_at) } else { Some(now.mono) },
            flow: before.filter(|before| before.is_connected).map_or_else(Flow::default, |before| before.flow),
        };
        view.is_idle = is_idle(&view, name, &self.observed);
        let matters = |view: ProducerView| {
            let is_advertising = view.is_advertised && (view.is_connected || view.is_waiting);
            (view.is_started, view.is_advertised, is_advertising, view.is_idle, self.awaits_sets && view.ready > 0)
        };
        self.view.producers.insert(name.clone(), view);
        before.map(matters) != Some(matters(view))
    }
}

/// Whether a producer is started, but none of its sets is ready and no updater is for it, no matter who made the updater.
/// Updaters take in producers that advertise themselves when they come, and are not asked about that.
fn is_idle(view: &ProducerView, producer: &Name, observed: &Observation) -> bool {
    let is_listed = || observed.updaters.values().any(|updater| updater.producers.contains(producer));
    view.is_started && !view.is_advertised && view.ready == 0 && !is_listed()
}
