//! Learns from all samplers where each plugin samples, and whether a site's own plugin does so periodically.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::ldmsd::Expectation;
use crate::util::Name;

/// The number of samples that are needed to classify a plugin as periodic or event-driven.
pub(super) const MIN_SAMPLES_TO_CLASSIFY: u32 = 4;
/// A periodic plugin takes at least this many samples for each sample that is off schedule.
const MIN_SAMPLES_PER_OUTLIER: u32 = 4;
/// A plugin's counts are halved when their sum exceeds this limit, so that older samples weigh less.
const MAX_COUNTED_SAMPLES: u32 = 200;

/// When a plugin samples. A plugin that has never sampled has no behavior.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum PluginBehavior {
    /// Too few samples have been seen.
    Unclassified,
    Periodic,
    EventDriven,
}

/// Statistics on plugins and schemas.
#[derive(Debug, Default)]
pub(crate) struct PluginStats {
    /// The samples on the daemons of this maestro instance.
    counts_by_plugin: BTreeMap<Name, SampleCounts>,
    /// Whether a behavior that follows from these counts has changed since it was last published.
    has_changed: bool,
    /// The classification of each plugin by other instances. It applies until this instance has seen enough samples.
    learned: BTreeMap<Name, PluginBehavior>,
    with_sets: BTreeSet<Name>,
    /// Those of `with_sets` whose current options a daemon has accepted.
    accepted: BTreeSet<Name>,
    schemas_with_lists: BTreeSet<String>,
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

    fn behavior(self) -> PluginBehavior {
        if self.on_schedule >= MIN_SAMPLES_TO_CLASSIFY && self.total() >= MIN_SAMPLES_PER_OUTLIER * self.off_schedule {
            PluginBehavior::Periodic
        } else if self.total() >= MIN_SAMPLES_TO_CLASSIFY {
            PluginBehavior::EventDriven
        } else {
            PluginBehavior::Unclassified
        }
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
    /// Takes in what another maestro instance has found.
    pub(crate) fn learn(&mut self, behaviors: BTreeMap<Name, PluginBehavior>) {
        for (plugin, behavior) in behaviors {
            let known = self.learned.entry(plugin).or_insert(behavior);
            if behavior != PluginBehavior::Unclassified {
                *known = behavior;
            }
        }
    }

    /// Returns the behaviors that this maestro instance has found, if they have changed since the last call.
    pub(crate) fn take_changed(&mut self) -> Option<BTreeMap<Name, PluginBehavior>> {
        let behaviors = self.counts_by_plugin.iter().map(|(plugin, counts)| (plugin.clone(), counts.behavior()));
        std::mem::take(&mut self.has_changed).then(|| behaviors.collect())
    }

    pub(crate) fn republish(&mut self) {
        self.has_changed = !self.counts_by_plugin.is_empty();
    }

    /// Returns whether the metric sets of a schema are known to contain lists.
    pub(crate) fn has_lists(&self, schema: &str) -> bool {
        self.schemas_with_lists.contains(schema)
    }

    pub(crate) fn record_schema(&mut self, schema: &str, has_lists: bool) {
        if !has_lists {
            self.schemas_with_lists.remove(schema);
        } else if !self.has_lists(schema) {
            self.schemas_with_lists.insert(schema.to_owned());
        }
    }

    pub(crate) fn record_sample(&mut self, plugin: Name, is_on_schedule: bool) {
        let counts = self.counts_by_plugin.entry(plugin).or_default();
        let before = (counts.total() > 0).then(|| counts.behavior());
        if is_on_schedule {
            counts.on_schedule += 1;
        } else {
            counts.off_schedule += 1;
        }
        if counts.total() > MAX_COUNTED_SAMPLES {
            counts.on_schedule /= 2;
            counts.off_schedule /= 2;
        }
        self.has_changed |= before != Some(counts.behavior());
    }

    /// Replaces the plugins that have a metric set on a daemon that is up. Each comes with whether it has earlier
    /// options there.
    pub(crate) fn set_plugins_with_sets(&mut self, plugins: impl IntoIterator<Item = (Name, bool)>) {
        (self.with_sets, self.accepted) = Default::default();
        for (plugin, has_earlier_options) in plugins {
            self.accepted.extend((!has_earlier_options).then(|| plugin.clone()));
            self.with_sets.insert(plugin);
        }
    }

    pub(crate) fn is_accepted_somewhere(&self, plugin: &Name) -> bool {
        self.accepted.contains(plugin)
    }

    /// Returns whether a plugin has sampled, and still has a metric set on some daemon.
    pub(crate) fn samples_somewhere(&self, plugin: &Name) -> bool {
        self.with_sets.contains(plugin) && self.behavior(plugin).is_some()
    }

    /// Returns what to expect of a plugin. The statistics decide only what the plugin table, `listed`, leaves open.
    pub(crate) fn expectation(&self, plugin: &Name, listed: Expectation) -> Expectation {
        if listed != Expectation::Unknown {
            return listed;
        }
        match self.behavior(plugin) {
            Some(PluginBehavior::Periodic) => Expectation::Periodic,
            Some(PluginBehavior::EventDriven) => Expectation::OnEvent,
            Some(PluginBehavior::Unclassified) | None => Expectation::Unknown,
        }
    }

    fn behavior(&self, plugin: &Name) -> Option<PluginBehavior> {
        let own = self.counts_by_plugin.get(plugin).map(|counts| counts.behavior());
        own.filter(|own| *own != PluginBehavior::Unclassified).or(self.learned.get(plugin).copied()).or(own)
    }
}
