//! Finds sampler plugins that are still sampling when their aggregator fetches. ldmsd discards such a fetch.

use std::time::Duration;

use super::Reconciler;
use crate::config::model::{Coverage, Updater};
use crate::controller::facts::finding::Finding;
use crate::desired::IndexedCluster;
use crate::report::catalog::plugins::PluginTooSlow;
use crate::util::Name;

impl Reconciler {
    pub(super) fn slow_plugins(&self, site: &IndexedCluster) -> impl Iterator<Item = Finding> {
        self.observed.plugins.iter().filter_map(move |(plugin, observed)| {
            let duration = self.sampling.sample_duration(plugin)?;
            let delays = observed.sets.iter().filter_map(|set| self.missed_fetch_delay(site, plugin, &set.instance));
            let delays: Vec<Duration> = delays.collect();
            let fetch_delay = *delays.iter().max()?;
            let delayed = self.sampling.plugins_sharing_thread(plugin).cloned().collect();
            let plugin = plugin.clone();
            let finding = Finding::new(move |all| PluginTooSlow {
                plugin: plugin.clone(),
                samplers: all.places,
                lost_sets: all.unstored_sets,
                duration,
                fetch_delay,
                delayed: all.objects,
            });
            Some(finding.with_objects(delayed).with_unstored_sets(delays.len()))
        })
    }

    /// Returns how long after the start of a sample a group fetches a set, if the sample is not finished by then.
    pub(super) fn missed_fetch_delay(&self, site: &IndexedCluster, plugin: &Name, set: &str) -> Option<Duration> {
        let duration = self.sampling.sample_duration(plugin)?;
        let samples = self.sampling.configured_ticks(plugin)?;
        let schema = &self.observed.published.get(set)?.schema;
        // An updater without any delay is reported as an offset conflict.
        let is_too_soon = |delay: Option<Duration>| delay.is_some_and(|delay| !delay.is_zero() && delay < duration);
        site.relations.groups_above(self.name()).find_map(|name| {
            let group = site.cluster.groups.get(name)?;
            // Compiling the expressions is expensive, and most plugins are in time for every updater.
            if !group.updaters.iter().any(|updater| is_too_soon(updater.fetch_delay(samples))) {
                return None;
            }
            let producers = site.relations.collected_by(self.name()).iter().filter(|(by, _)| by == name);
            let producers: Vec<&Name> = producers.map(|(_, producer)| producer).collect();
            let fetches = |updater: &&Updater| {
                Coverage::of(updater).is_some_and(|coverage| {
                    let has_producer = producers.is_empty() || producers.iter().any(|producer| coverage.has(producer));
                    has_producer && coverage.may_fetch(set, schema)
                })
            };
            let delays: Vec<_> = group.updaters.iter().filter(fetches).map(|each| each.fetch_delay(samples)).collect();
            delays.iter().copied().all(is_too_soon).then(|| delays.into_iter().flatten().max())?
        })
    }
}
