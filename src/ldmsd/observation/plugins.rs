//! The plugins of a daemon, and the metric sets that it publishes itself.

use std::collections::{BTreeMap, HashMap};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

use litemap::LiteMap;
use serde::Deserialize;
use serde::de::IgnoredAny;

use super::Observation;
use crate::ldmsd::plugin_library::PluginLibrary;
use crate::ldmsd::status::{SET_GROUP_SCHEMA, SetAccess, SetInfo, SetOrigin, UpdateHint};
use crate::util::Name;
use crate::util::shared::ShrinkToFit;

/// A loaded plugin: an entry of `plugn_status`. The daemon does not report whether a sampler is running.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(try_from = "PluginEntry")]
pub struct ObservedPlugin {
    /// The name by which commands address the instance. On 4.4, that is the name of the library.
    pub name: Name,
    /// The library.
    pub plugin: Option<String>,
    /// Whether the plugin has another type than `sampler`, so that it is never started.
    pub is_store: bool,
    /// The metric sets that the plugin publishes, according to `plugn_sets` and the directory.
    pub sets: Vec<ObservedSet>,
    /// Whether `plugn_sets` names any set. The directory omits those that maestro's user may not read.
    pub has_sets: bool,
}

/// A plugin in the JSON format of `plugn_status`.
#[derive(Deserialize)]
struct PluginEntry {
    /// On 4.4, the name that the plugin gives itself, such as `csv` for `store_csv` and `sos` for `store_none`.
    name: Name,
    /// Absent on 4.4.
    plugin: Option<String>,
    /// Present only on 4.4.
    sample_interval_us: Option<IgnoredAny>,
    #[serde(rename = "type")]
    kind: String,
    libpath: Option<String>,
}

impl TryFrom<PluginEntry> for ObservedPlugin {
    type Error = &'static str;

    fn try_from(entry: PluginEntry) -> Result<ObservedPlugin, Self::Error> {
        let (name, plugin) = match (entry.plugin, entry.sample_interval_us.and(entry.libpath)) {
            (Some(plugin), _) => (entry.name, Some(plugin)),
            (None, Some(path)) => {
                let library = path.rsplit('/').next().and_then(|file| file.strip_circumfix("lib", ".so"));
                (library.map_or(entry.name, Name::from), library.map(str::to_owned))
            }
            (None, None) => return Err("missing field `plugin`"),
        };
        let is_store = !entry.kind.starts_with("sampler");
        Ok(ObservedPlugin { name, plugin, is_store, sets: Vec::new(), has_sets: false })
    }
}

/// The metric sets of a sampler: an entry of `plugn_sets`.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct PluginSets {
    /// The name of the instance.
    pub plugin: Name,
    pub sets: Vec<String>,
}

impl ObservedPlugin {
    /// LDMS 4.4 has no instances, so it names a plugin after its library.
    pub(crate) fn library(&self) -> PluginLibrary {
        PluginLibrary::named(self.plugin.as_deref().unwrap_or(&self.name))
    }
}

/// A metric set that a sampler plugin publishes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ObservedSet {
    pub instance: String,
    /// The size of one sample in bytes.
    pub data_size_bytes: u64,
    /// The update hint; `None` until the plugin is started.
    pub hint: Option<UpdateHint>,
}

/// The newest sample in the metric sets of a plugin.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct NewestSample {
    /// A hash of the name of the set. It tells the sets of successive jobs apart before they have a sample.
    pub set_id: u64,
    /// The timestamp of the sample, by the daemon's clock; 0 if the plugin has not sampled yet.
    pub time_us: u64,
    /// The plugin began the sample at `time_us` and has not finished it.
    pub is_unfinished: bool,
    /// How long the last finished sample took.
    pub duration_us: u64,
}

/// A metric set that a daemon publishes, not one that it has collected.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PublishedSet {
    pub schema: String,
    pub meta_size_bytes: u64,
    /// The size of one sample in bytes.
    pub data_size_bytes: u64,
    /// The sampling interval and offset, if the sampler provides them.
    pub hint: Option<UpdateHint>,
    pub has_lists: bool,
    /// A fingerprint of the set's list of metrics; `None` if the daemon does not report one.
    pub metrics: Option<u64>,
    pub metric_count: Option<u32>,
    pub access: SetAccess,
}

impl Observation {
    /// Returns the sets in a directory that the daemon publishes itself.
    pub(crate) fn published_from(directory: &[SetInfo]) -> LiteMap<String, PublishedSet> {
        let own = directory.iter().filter(|set| set.origin != SetOrigin::Remote && set.schema != SET_GROUP_SCHEMA);
        own.map(|set| {
            let published = PublishedSet {
                schema: set.schema.clone(),
                meta_size_bytes: set.meta_size_bytes,
                data_size_bytes: set.data_size_bytes,
                hint: set.update_hint,
                has_lists: set.heap_size_bytes > 0,
                metrics: set.metrics,
                metric_count: set.metric_count,
                access: set.access,
            };
            (set.name.clone(), published)
        })
        .collect::<LiteMap<_, _>>()
        .dense()
    }

    /// Returns the newest sample of each plugin that has metric sets.
    pub(crate) fn newest_from(plugins: &[PluginSets], directory: &[SetInfo]) -> LiteMap<Name, NewestSample> {
        let sets: HashMap<&str, &SetInfo> = directory.iter().map(|set| (&*set.name, set)).collect();
        let newest = |plugin: &PluginSets| {
            let own = plugin.sets.iter().filter_map(|set| sets.get(&**set));
            let set = own.max_by_key(|set| (set.timestamp_us, !set.consistent))?;
            // A set that was never sampled is inconsistent, too.
            let is_unfinished = set.timestamp_us > 0 && !set.consistent;
            Some((
                plugin.plugin.clone(),
                NewestSample {
                    set_id: BuildHasherDefault::<DefaultHasher>::default().hash_one(&set.name),
                    time_us: set.timestamp_us,
                    is_unfinished,
                    duration_us: set.duration_us,
                },
            ))
        };
        plugins.iter().filter_map(newest).collect()
    }

    /// Indexes plugins by name, and attaches the directory entries of their sets.
    pub(crate) fn plugins_from(
        entries: Vec<ObservedPlugin>,
        sets: Vec<PluginSets>,
        directory: Vec<SetInfo>,
    ) -> LiteMap<Name, ObservedPlugin> {
        let mut directory: BTreeMap<String, SetInfo> =
            directory.into_iter().map(|set| (set.name.clone(), set)).collect();
        let mut plugins: LiteMap<Name, ObservedPlugin> =
            entries.into_iter().map(|entry| (entry.name.clone(), entry)).collect();
        for PluginSets { plugin, sets } in sets {
            let Some(plugin) = plugins.get_mut(&plugin) else { continue };
            plugin.has_sets |= !sets.is_empty();
            let known = sets.into_iter().filter_map(|instance| directory.remove(&instance));
            plugin.sets.extend(known.map(|set| ObservedSet {
                instance: set.name,
                data_size_bytes: set.data_size_bytes,
                hint: set.update_hint,
            }));
            plugin.sets = std::mem::take(&mut plugin.sets).dense();
        }
        plugins.dense()
    }
}
