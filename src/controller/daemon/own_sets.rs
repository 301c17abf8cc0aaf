//! Builds the report on a daemon's own metric sets, which the checks of other daemons read.

use std::collections::BTreeMap;
use std::time::Duration;

use super::Reconciler;
use crate::controller::data_health::PluginStats;
use crate::controller::sampler_report::{SamplerReport, SetReport};
use crate::desired::IndexedCluster;
use crate::ldmsd::PluginLibrary;
use crate::ldmsd::observation::{ObservedPlugin, PublishedSet};
use crate::util::Name;

impl Reconciler {
    /// Returns the daemon's current report; `None` while it is unknown whether the daemon is up.
    pub(in crate::controller) fn report(
        &self,
        site: &IndexedCluster,
        plugin_stats: &PluginStats,
        previous: Option<&SamplerReport>,
    ) -> Option<SamplerReport> {
        if !self.is_up() {
            return Some(SamplerReport::down(self.name(), self.view.source.down.clone()?, previous));
        }
        let published = self.observed.published.iter();
        let mut sets: BTreeMap<&str, SetReport> = published.map(|(name, set)| (name.as_str(), describe(set))).collect();
        let faults = self.faults(plugin_stats);
        for (plugin, observed) in &self.observed.plugins {
            for name in observed.sets.iter().map(|set| set.instance.as_str()) {
                let set = sets.entry(name).or_default();
                set.plugin = Some(plugin.clone());
                set.interval = self.interval_of_set(plugin, name);
                set.is_too_slow = self.missed_fetch_delay(site, plugin, name).is_some();
                set.is_overdue = faults.iter().any(|fault| fault.plugin == *plugin);
            }
        }
        let lacks_sets = |plugin: &&ObservedPlugin| {
            plugin.sets.is_empty() && !PluginLibrary::named(plugin.plugin.as_deref().unwrap_or_default()).stores()
        };
        let without_sets = self.observed.plugins.values().filter(lacks_sets).map(|plugin| plugin.name.clone());
        Some(SamplerReport::new(self.name(), sets, without_sets.collect()))
    }

    /// Returns the sampling interval of a plugin's metric set: from the set's hint, or else as the plugin was started.
    pub(super) fn interval_of_set(&self, plugin: &Name, set: &str) -> Option<Duration> {
        match self.observed.published.get(set).and_then(|published| published.hint) {
            Some(hint) => Some(Duration::from_micros(hint.interval_us)),
            None => self.sampling.interval(plugin),
        }
    }
}

fn describe(set: &PublishedSet) -> SetReport {
    SetReport {
        schema: set.schema.clone(),
        metrics: set.metrics,
        size_bytes: set.meta_size_bytes + set.data_size_bytes,
        access: Some(set.access),
        has_lists: set.has_lists,
        ..SetReport::default()
    }
}
