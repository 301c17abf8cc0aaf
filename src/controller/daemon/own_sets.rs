//! Builds the report on a daemon's own metric sets, which the checks of other daemons read.

use std::collections::{BTreeMap, HashSet};
use std::time::Duration;

use super::Reconciler;
use crate::controller::facts::sampler_report::{SamplerReport, SetReport};
use crate::controller::sampling::PluginStats;
use crate::desired::IndexedCluster;
use crate::ldmsd::PluginProperty;
use crate::ldmsd::observation::{ObservedPlugin, PublishedSet};
use crate::util::Name;

impl Reconciler {
    /// Returns the daemon's current report; `None` while it is unknown whether the daemon is up.
    pub(crate) fn report(
        &self,
        site: &IndexedCluster,
        plugin_stats: &PluginStats,
        previous: Option<&SamplerReport>,
    ) -> Option<SamplerReport> {
        if !self.is_up() {
            return Some(SamplerReport::down(self.name(), self.view.source.down.clone()?, previous));
        }
        let mut sets: BTreeMap<&str, SetReport> =
            self.lasting_sets().map(|(name, set)| (name, describe(set))).collect();
        let mut job_sets = BTreeMap::new();
        let faults = self.faults(plugin_stats);
        for (plugin, observed) in &self.observed.plugins {
            let library = observed.library();
            let follows_timer = self.sampling.follows_timer(plugin, library, plugin_stats);
            let is_overdue = faults.iter().any(|fault| fault.plugin == *plugin);
            for name in observed.sets.iter().map(|set| set.instance.as_str()) {
                let set = if !library.has(PluginProperty::HasSetsPerJob) {
                    sets.entry(name).or_default()
                } else if follows_timer && let Some(published) = self.observed.published.get(name) {
                    job_sets.entry(published.schema.clone()).or_insert_with(|| describe(published))
                } else {
                    continue;
                };
                set.plugin = Some(plugin.clone());
                set.interval = self.interval_of_set(plugin, name).filter(|_| follows_timer);
                set.is_too_slow = self.early_fetch(site, plugin, name).is_some();
                set.is_overdue = is_overdue;
                set.has_earlier_options = self.outdated_plugins.contains(plugin);
            }
        }
        Some(SamplerReport::new(self.name(), sets).with_job_sets(job_sets, previous))
    }

    /// Returns the daemon's own metric sets, except those that come and go with jobs.
    pub(super) fn lasting_sets(&self) -> impl Iterator<Item = (&str, &PublishedSet)> {
        let plugins = || self.observed.plugins.values();
        // A job can start between two queries, so a set without a plugin counts as a job's.
        let lasting: Option<HashSet<&String>> = plugins().any(has_sets_per_job).then(|| {
            plugins()
                .filter(|plugin| !has_sets_per_job(plugin))
                .flat_map(|plugin| &plugin.sets)
                .map(|set| &set.instance)
                .collect()
        });
        let published = self.observed.published.iter();
        published
            .filter(move |(name, _)| lasting.as_ref().is_none_or(|lasting| lasting.contains(name)))
            .map(|(name, set)| (name.as_str(), set))
    }

    /// Returns the sampling interval of a plugin's metric set: from the set's hint, or else as the plugin was started.
    pub(super) fn interval_of_set(&self, plugin: &Name, set: &str) -> Option<Duration> {
        match self.observed.published.get(set).and_then(|published| published.hint) {
            Some(hint) => Some(Duration::from_micros(hint.interval_us)),
            None => self.sampling.interval(plugin),
        }
    }
}

pub(super) fn has_sets_per_job(plugin: &ObservedPlugin) -> bool {
    plugin.library().has(PluginProperty::HasSetsPerJob)
}

fn describe(set: &PublishedSet) -> SetReport {
    SetReport {
        schema: set.schema.clone(),
        metrics: set.metrics,
        metric_count: set.metric_count,
        row_bytes: (!set.has_lists).then_some(set.data_size_bytes),
        size_bytes: set.meta_size_bytes + set.data_size_bytes,
        access: Some(set.access),
        has_lists: set.has_lists,
        ..SetReport::default()
    }
}
