//! Learns from all samplers of this maestro instance how each plugin behaves: whether it samples periodically or only
//! on events, and which schemas exist.

use std::collections::BTreeMap;

use crate::ldmsd::Observation;
use crate::util::Name;

/// The number of samples that are needed to classify a plugin as periodic or event-driven.
pub(super) const MIN_SAMPLES_TO_CLASSIFY: u32 = 4;
/// A periodic plugin takes at least this many samples for each sample that is off schedule.
const MIN_SAMPLES_PER_OUTLIER: u32 = 4;
/// A plugin's counts are halved when their sum exceeds this limit, so that older samples weigh less.
const MAX_COUNTED_SAMPLES: u32 = 200;

/// Statistics on plugins and schemas, over all samplers of this maestro instance.
#[derive(Debug, Default)]
pub(crate) struct PluginStats {
    counts_by_plugin: BTreeMap<Name, SampleCounts>,
    has_lists_by_schema: BTreeMap<String, bool>,
}

#[derive(Debug, Clone, Copy, Default)]
struct SampleCounts {
    on_schedule: u32,
    off_schedule: u32,
}

impl SampleCounts {
    fn total(self) -> u32 {
        self.on_schedule + self.off_schedule
    }
}

/// A sample that a poll has shown for the first time.
#[derive(Debug)]
pub(crate) struct NewSample {
    pub plugin: Name,
    /// Whether the sample fits the schedule of the previous one.
    pub is_on_schedule: bool,
}

impl PluginStats {
    /// Records the new samples of one daemon, and the schemas of the sets that it publishes.
    pub(crate) fn record_poll(&mut self, samples: &[NewSample], observed: &Observation) {
        for sample in samples {
            self.record_sample(sample.plugin.clone(), sample.is_on_schedule);
        }
        for set in observed.published.values() {
            self.record_schema(&set.schema, set.has_lists);
        }
    }

    /// Returns whether the metric sets of a schema are known to contain lists.
    pub(crate) fn has_lists(&self, schema: &str) -> bool {
        self.has_lists_by_schema.get(schema).is_some_and(|has_lists| *has_lists)
    }

    /// Returns all schemas that have ever been recorded.
    pub(crate) fn schemas(&self) -> impl Iterator<Item = &str> {
        self.has_lists_by_schema.keys().map(String::as_str)
    }

    pub(crate) fn record_schema(&mut self, schema: &str, has_lists: bool) {
        // Checking first avoids an allocation for a schema that is already known.
        if self.has_lists_by_schema.get(schema) != Some(&has_lists) {
            self.has_lists_by_schema.insert(schema.to_owned(), has_lists);
        }
    }

    pub(crate) fn record_sample(&mut self, plugin: Name, is_on_schedule: bool) {
        let counts = self.counts_by_plugin.entry(plugin).or_default();
        if is_on_schedule {
            counts.on_schedule += 1;
        } else {
            counts.off_schedule += 1;
        }
        if counts.total() > MAX_COUNTED_SAMPLES {
            counts.on_schedule /= 2;
            counts.off_schedule /= 2;
        }
    }

    /// Returns whether a plugin has sampled on any daemon.
    pub(crate) fn has_sampled(&self, plugin: &Name) -> bool {
        self.counts_by_plugin.contains_key(plugin)
    }

    /// Returns whether a plugin is known to sample only when an event occurs.
    pub(crate) fn is_event_driven(&self, plugin: &Name) -> bool {
        self.counts(plugin).total() >= MIN_SAMPLES_TO_CLASSIFY && !self.is_periodic(plugin)
    }

    /// Returns whether a plugin is known to sample at its configured interval.
    pub(super) fn is_periodic(&self, plugin: &Name) -> bool {
        let counts = self.counts(plugin);
        counts.on_schedule >= MIN_SAMPLES_TO_CLASSIFY && counts.total() >= MIN_SAMPLES_PER_OUTLIER * counts.off_schedule
    }

    fn counts(&self, plugin: &Name) -> SampleCounts {
        self.counts_by_plugin.get(plugin).copied().unwrap_or_default()
    }
}
