//! Tracks the metric sets that a daemon collects or samples, and finds the plugins that do not sample.

use std::collections::{BTreeMap, BTreeSet};

use super::Reconciler;
use crate::agent::Collected;
use crate::config::model::Ticks;
use crate::controller::facts::copies::{ProducerProgress, SetCopies};
use crate::controller::facts::view::{CollectionState, Flow, ProducerView};
use crate::controller::sampling::{OverduePlugin, PluginStats, SamplingFault, SamplingTracker};
use crate::desired::{Subject, write_meter};
use crate::report::status::{Refusal, Subscribed};
use crate::util::{MonoTime, Name, Now, WallTime};

/// A plugin that should be sampling and is not.
#[derive(Debug)]
pub(crate) struct PluginFault {
    pub(crate) plugin: Name,
    pub(crate) fault: SamplingFault,
    /// The names of the plugin's metric sets.
    pub(crate) sets: Vec<String>,
    /// The schedule on which the plugin should have sampled, if it is known.
    pub(crate) schedule: Option<Ticks>,
    pub(crate) since: MonoTime,
    /// The daemon's reply, if it rejects the plugin.
    pub(crate) rejection: Option<Name>,
}

impl Reconciler {
    pub(crate) fn copies(&self) -> &SetCopies {
        &self.copies
    }

    pub(crate) fn take_copies(&mut self) -> SetCopies {
        std::mem::take(&mut self.copies)
    }

    pub(crate) fn sampling(&self) -> &SamplingTracker {
        &self.sampling
    }

    /// Returns the metric sets to query for a quick check of a producer.
    pub(crate) fn watched_sets(&self, producer: &Name) -> Vec<String> {
        let watched: Vec<String> = self.copies.watched(producer).map(|(set, _)| set.to_string()).collect();
        if !watched.is_empty() {
            return watched;
        }
        let sets = self.observed.producers.get(producer).into_iter().flat_map(|observed| &observed.sets);
        sets.filter(|set| set.state.is_ready()).take(1).map(|set| set.instance.clone()).collect()
    }

    /// Records the metric sets that the daemon has listed. Returns when each producer last delivered a new sample.
    pub(crate) fn record_collected(&mut self, collected: Collected, now: Now) -> BTreeMap<Name, ProducerProgress> {
        let stored = collected.stored.clone();
        let is_complete = collected.queried_sets.is_none();
        let progress = self.copies.record(collected, now.mono);
        self.view.set_memory = self.copies.memory;
        // The routine probes compare only counts, so they miss a ready set that an unready one has replaced.
        let mut views = self.view.producers.iter();
        if is_complete && views.any(|(producer, view)| view.ready > 0 && !progress.contains_key(producer)) {
            self.refresh.request_producer_poll(now.mono);
        }
        if let Some(stored) = stored {
            let bindings = self.stores.bindings.as_ref();
            let is_meant_for = |policy: &Name, set: &str| bindings.is_none_or(|own| own.is_meant_for(policy, set));
            self.copies.record_stored(&self.observed.policies, &stored, is_meant_for);
        }
        progress
    }

    pub(crate) fn set_subscriptions(&mut self, surveyed: Vec<Subscribed>) {
        self.view.subscriptions = surveyed;
    }

    /// Returns whether that has changed.
    pub(crate) fn set_stalled(&mut self, is_stalled: bool) -> bool {
        std::mem::replace(&mut self.view.is_stalled, is_stalled) != is_stalled
    }

    /// Records which responses of a survey were too large or unreadable. Returns whether that has changed.
    pub(crate) fn record_readability(&mut self, survey: &Collected) -> bool {
        let mut unreadable = self.copies.unreadable.clone();
        for (verb, result) in &survey.readings {
            match result {
                Ok(()) => unreadable.remove(verb),
                Err(cause) => unreadable.insert(*verb, cause.problem.clone()),
            };
        }
        let has_changed = self.copies.is_too_large != survey.is_too_large || self.copies.unreadable != unreadable;
        if has_changed {
            self.copies = SetCopies::default();
            (self.copies.is_too_large, self.copies.unreadable) = (survey.is_too_large, unreadable);
        }
        has_changed
    }

    /// Returns whether maestro has started a regular updater on the daemon since then.
    pub(crate) fn has_started_updater_since(&self, time: WallTime) -> bool {
        self.boosts.regular_started_at() >= Some(time)
    }

    /// Returns whether a one-off query is waiting for the next reconciliation.
    pub(crate) fn needs_producer_poll(&self) -> bool {
        self.refresh.is_producer_poll_pending()
    }

    pub(crate) fn has_room_for_waiting_meter(&self) -> bool {
        self.stores.meter_awaits_room && write_meter::has_room(self.view.set_memory, &self.observed)
    }

    /// Sets the [`Flow`] (whether new samples arrive) of some producers. Returns whether one of them has entered or
    /// left a stuck state.
    pub(crate) fn update_flows(&mut self, flows: Vec<(Name, Flow)>) -> bool {
        let mut has_changed = false;
        for (producer, flow) in flows {
            let Some(view) = self.view.producers.get_mut(&producer) else { continue };
            let before = stuck_state(view);
            view.flow = flow;
            has_changed |= stuck_state(view) != before;
        }
        has_changed
    }

    /// Forgets whether samples arrive from a producer whose daemon is up again. Only later polls can show whether its
    /// connection is dead.
    pub(crate) fn reset_flow(&mut self, producer: &Name) {
        self.copies.reset_pending_fetches(producer);
        if let Some(view) = self.view.producers.get_mut(producer) {
            view.flow = Flow::default();
        }
    }

    /// Returns the commands that a daemon has refused, if it is up and the refusals were reported. Omits plugins that
    /// have nothing to sample on its host.
    pub(crate) fn refusals(&self, plugin_stats: &PluginStats) -> impl Iterator<Item = (&Subject, &Refusal)> {
        let absent = self.faults(plugin_stats).into_iter().filter(|plugin| plugin.fault == SamplingFault::Absent);
        let absent: Vec<Subject> = absent.map(|fault| Subject::Plugin(fault.plugin)).collect();
        self.gate.retries.refusals().filter(move |(subject, _)| self.is_up() && !absent.contains(subject))
    }

    /// Returns the plugins that should be sampling and are not.
    pub(crate) fn faults(&self, plugin_stats: &PluginStats) -> Vec<PluginFault> {
        if !self.is_up() {
            return Vec::new();
        }
        let refused = self.refused_plugins();
        let mut faults = Vec::new();
        for overdue in self.sampling.faults(plugin_stats, &refused) {
            let OverduePlugin { name: plugin, fault, schedule, last_sample_at: since } = overdue;
            let (refusal, found) = (self.refusal_of(plugin), self.observed.plugins.get(plugin));
            // The refusal is the cause, and must not be taken for a device that the node lacks.
            let is_cause = |refusal: &Refusal| found.is_none() || !refusal.may_mean_missing_device();
            if fault == SamplingFault::Absent && refusal.is_some_and(is_cause) {
                continue;
            }
            let rejection = refusal.map(|refusal| refusal.answer.to_string().into());
            let sets = found.into_iter().flat_map(|observed| &observed.sets);
            let sets = sets.map(|set| set.instance.clone()).collect();
            faults.push(PluginFault { plugin: plugin.clone(), fault, sets, schedule, since, rejection });
        }
        faults
    }

    /// Returns whether a plugin has stopped sampling, so that the daemon needs reconciling to restart it.
    pub(crate) fn has_interrupted_plugin(&self, plugin_stats: &PluginStats) -> bool {
        self.faults(plugin_stats).iter().any(|plugin| plugin.fault.is_interruption())
    }

    fn refusal_of(&self, plugin: &Name) -> Option<&Refusal> {
        let subject = Subject::Plugin(plugin.clone());
        self.gate.retries.refusals().find(|(refused, _)| **refused == subject).map(|(_, refusal)| refusal)
    }

    pub(crate) fn refused_plugins(&self) -> BTreeSet<Name> {
        let plugins = self.gate.retries.refusals().filter_map(|(subject, _)| match subject {
            Subject::Plugin(plugin) => Some(plugin.clone()),
            _ => None,
        });
        plugins.collect()
    }
}

/// Returns the state of a producer, if it is stuck.
/// Includes whether the connection of an advertiser is dead, because that decides where it can be placed.
fn stuck_state(producer: &ProducerView) -> Option<(CollectionState, bool)> {
    let state = producer.state();
    matches!(state, CollectionState::Stuck { .. }).then_some((state, producer.is_advertised && producer.is_dead()))
}
