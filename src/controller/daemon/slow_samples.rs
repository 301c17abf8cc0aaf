//! Finds sampler plugins that are still sampling when their aggregator fetches. ldmsd discards such a fetch.

use std::time::Duration;

use super::Reconciler;
use crate::config::model::{Coverage, Updater, UpdaterMode};
use crate::controller::facts::finding::Finding;
use crate::desired::IndexedCluster;
use crate::report::catalog::plugins::PluginTooSlow;
use crate::util::Name;

/// The last fetch of a sample, which comes before the sample is finished.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct EarlyFetch {
    /// The time since the start of the sample.
    delay: Duration,
    is_auto: bool,
}

impl Reconciler {
    pub(super) fn slow_plugins(&self, site: &IndexedCluster) -> impl Iterator<Item = Finding> {
        self.observed.plugins.iter().filter_map(move |(plugin, observed)| {
            let duration = self.sampling.sample_duration(plugin)?;
            let fetches = observed.sets.iter().filter_map(|set| self.early_fetch(site, plugin, &set.instance));
            let fetches: Vec<EarlyFetch> = fetches.collect();
            let EarlyFetch { delay: fetch_delay, is_auto } = *fetches.iter().max()?;
            let delayed = self.sampling.plugins_sharing_thread(plugin).cloned().collect();
            let plugin = plugin.clone();
            let finding = Finding::new(move |all| PluginTooSlow {
                plugin: plugin.clone(),
                samplers: all.places,
                lost_sets: all.unstored_sets,
                duration,
                fetch_delay,
                is_auto,
                delayed: all.objects,
            });
            Some(finding.with_objects(delayed).with_unstored_sets(fetches.len()))
        })
    }

    /// Returns the fetch of a set by a group that never finds its sample finished.
    pub(super) fn early_fetch(&self, site: &IndexedCluster, plugin: &Name, set: &str) -> Option<EarlyFetch> {
        let duration = self.sampling.sample_duration(plugin)?;
        let samples = self.sampling.configured_ticks(plugin)?;
        let schema = &self.observed.published.get(set)?.schema;
        // An updater without any delay is reported as an offset conflict.
        let is_too_soon = |delay: Option<Duration>| delay.is_some_and(|delay| !delay.is_zero() && delay < duration);
        site.relations.groups_above(self.name()).find_map(|name| {
            let group = site.cluster.groups.get(name)?;
            let hint_delay = site.hint_delays.get(name).copied().unwrap_or_default();
            let delay_of = |updater: &Updater| updater.fetch_delay(samples, hint_delay);
            // Compiling the expressions is expensive, and most plugins are in time for every updater.
            if !group.updaters.iter().any(|updater| is_too_soon(delay_of(updater))) {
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
            let early = |updater: &Updater| {
                let delay = delay_of(updater).filter(|delay| is_too_soon(Some(*delay)))?;
                Some(EarlyFetch { delay, is_auto: updater.mode == UpdaterMode::Auto })
            };
            group.updaters.iter().filter(fetches).map(early).collect::<Option<Vec<_>>>()?.into_iter().max()
        })
    }
}
