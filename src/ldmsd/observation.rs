//! The observed state of one ldmsd, reduced to what the controller needs for its decisions.
//!
//! The state is parsed from status replies ([`crate::ldmsd::protocol::status_replies`]). Permission bits, plugin
//! configurations and subscriptions are missing, because daemons do not report them.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::sync::Arc;

use litemap::LiteMap;
use serde::{Deserialize, Deserializer};

use super::status::field::{flag, is_running, number, number_or_zero, optional_text};
use super::status::{SET_GROUP_SCHEMA, SetInfo, SetOrigin};
pub use super::status::{SetAccess, SetState, UpdateHint};
use super::{LdmsVersion, Numbering};
use crate::ldmsd::plugin_library::PluginLibrary;
use crate::util::shared::ShrinkToFit;
use crate::util::{Name, UpdaterMode};

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Observation {
    /// The line of LDMS releases to which the daemon belongs.
    pub ldms: LdmsVersion,
    /// The version that the daemon reports; empty for LDMS 4.4.
    pub version: String,
    /// All producers, including those that advertised themselves.
    pub producers: BTreeMap<Name, ObservedProducer>,
    pub listeners: BTreeMap<Name, ObservedListener>,
    pub updaters: BTreeMap<Name, ObservedUpdater>,
    pub policies: BTreeMap<Name, ObservedPolicy>,
    /// The loaded plugins, by instance name.
    pub plugins: LiteMap<Name, ObservedPlugin>,
    /// The metric sets that the daemon itself publishes, by name. Known only for daemons that sample.
    pub published: LiteMap<String, PublishedSet>,
    /// The startup settings. Known only for daemons whose configuration specifies any of them.
    pub at_start: StartupSettings,
}

/// The settings that were fixed when a daemon started, as far as the daemon reports them.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct StartupSettings {
    /// The memory for metric sets.
    pub memory_kb: Option<i64>,
    pub worker_threads: Option<usize>,
    pub storage_threads: Option<usize>,
}

/// A producer of a daemon: an entry of `prdcr_status`. Advertisers are listed as producers too.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct ObservedProducer {
    pub name: Name,
    /// The host as it was given to `prdcr_add`.
    #[serde(default)]
    pub host: String,
    /// 65535 for a passive producer.
    #[serde(default, deserialize_with = "number_or_zero")]
    pub port: u16,
    #[serde(rename = "transport", default)]
    pub xprt: String,
    /// The authentication domain, `DEFAULT` where none was given; 4.4 does not report it.
    #[serde(default, deserialize_with = "optional_text")]
    pub auth: Option<String>,
    /// The number of connections of the rail; 4.4 does not report it.
    #[serde(default, deserialize_with = "number")]
    pub rail: Option<u32>,
    /// The receive quota as the daemon writes it (`-1`, `1MB`); 4.4 does not report it.
    #[serde(default, deserialize_with = "optional_text")]
    pub quota: Option<String>,
    /// The receive rate limit, written like the quota; 4.4 does not report it.
    #[serde(default, deserialize_with = "optional_text")]
    pub rx_rate: Option<String>,
    #[serde(default, deserialize_with = "number")]
    pub reconnect_us: Option<u64>,
    /// `active`, `passive`, `bridge`, `advertiser`, `advertised, passive`, `advertised, active`, `local`; 4.4 has
    /// `advertised`.
    #[serde(rename = "type", default)]
    pub kind: String,
    #[serde(default)]
    pub state: ProducerState,
    /// The sets of set groups are left out.
    #[serde(default, deserialize_with = "without_set_groups")]
    pub sets: Vec<ObservedProducerSet>,
}

fn without_set_groups<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<ObservedProducerSet>, D::Error> {
    let mut sets = Vec::<ObservedProducerSet>::deserialize(deserializer)?;
    sets.retain(|set| *set.schema != *SET_GROUP_SCHEMA);
    Ok(sets)
}

impl ObservedProducer {
    /// Returns whether a producer listener created this producer for a daemon that advertised itself.
    pub fn is_advertised(&self) -> bool {
        self.kind.starts_with("advertised")
    }

    /// Returns whether the producer is connected, has at least one set, and all its sets are ready to be updated.
    pub fn is_ready(&self) -> bool {
        self.state == ProducerState::Connected
            && !self.sets.is_empty()
            && self.sets.iter().all(|set| set.state.is_ready())
    }

    /// Returns the names of the sets that are ready to be updated. Some sets never become ready: sets that no updater
    /// covers, and sets whose name the daemon already has from another producer.
    pub fn ready_sets(&self) -> impl Iterator<Item = &str> {
        let connected = self.state == ProducerState::Connected;
        self.sets.iter().filter(move |set| connected && set.state.is_ready()).map(|set| set.instance.as_str())
    }

    /// Returns whether a lookup or an update of one of the producer's sets is outstanding.
    pub(crate) fn is_fetching(&self) -> bool {
        self.sets.iter().any(|set| matches!(set.state, SetState::LookingUp | SetState::Updating))
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct ObservedProducerSet {
    #[serde(rename = "inst_name")]
    pub instance: String,
    /// The schema name, which thousands of sets share. It may be empty until the set has been looked up.
    #[serde(rename = "schema_name", default, deserialize_with = "shared")]
    pub schema: Arc<str>,
    #[serde(default)]
    pub state: SetState,
}

fn shared<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Arc<str>, D::Error> {
    String::deserialize(deserializer).map(Arc::from)
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash, Deserialize)]
#[serde(from = "String")]
pub enum ProducerState {
    Stopped,
    Stopping,
    /// Started but not connected; the daemon keeps retrying. Unknown states map to this variant, so that they count as
    /// started but not as collecting.
    #[default]
    Disconnected,
    Connecting,
    Connected,
    /// An advertised producer that is connected and waits to be started.
    Standby,
}

impl From<String> for ProducerState {
    fn from(word: String) -> ProducerState {
        match word.to_ascii_uppercase().as_str() {
            "STOPPED" => ProducerState::Stopped,
            "STOPPING" => ProducerState::Stopping,
            "CONNECTING" => ProducerState::Connecting,
            "CONNECTED" => ProducerState::Connected,
            "STANDBY" => ProducerState::Standby,
            _ => ProducerState::Disconnected,
        }
    }
}

impl ProducerState {
    /// Returns whether the producer has been started and not stopped since.
    pub fn is_started(self) -> bool {
        matches!(self, ProducerState::Disconnected | ProducerState::Connecting | ProducerState::Connected)
    }
}

/// A listener for producers that advertise themselves: an entry of `prdcr_listen_status`.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct ObservedListener {
    pub name: Name,
    /// Whether producers may advertise themselves.
    #[serde(rename = "state", default, deserialize_with = "is_running")]
    pub running: bool,
    /// A regular expression that matches the advertisers' host names.
    #[serde(default, deserialize_with = "optional_text")]
    pub regex: Option<String>,
    /// A CIDR block of the advertisers' addresses.
    #[serde(rename = "IP range", default, deserialize_with = "optional_text")]
    pub ip: Option<String>,
}

/// An updater of a daemon: an entry of `updtr_status`.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(from = "UpdaterEntry")]
pub struct ObservedUpdater {
    pub name: Name,
    pub interval_us: i64,
    /// `None` for an updater that is not synchronized with the clock. An unspecified offset is reported as zero.
    pub offset_us: Option<i64>,
    pub mode: UpdaterMode,
    pub running: bool,
    pub producers: BTreeSet<Name>,
    /// The match list from `updtr_match_list`: pairs of a selector (`inst`, `schema`) and a regular expression.
    pub matches: Vec<(String, String)>,
}

/// An updater in the JSON format of `updtr_status`.
#[derive(Deserialize)]
struct UpdaterEntry {
    name: Name,
    #[serde(rename = "interval", default, deserialize_with = "number_or_zero")]
    interval_us: i64,
    #[serde(rename = "offset", default, deserialize_with = "number")]
    offset_us: Option<i64>,
    #[serde(default, deserialize_with = "flag")]
    sync: bool,
    #[serde(default)]
    mode: String,
    #[serde(default, deserialize_with = "flag")]
    auto: bool,
    #[serde(rename = "state", default, deserialize_with = "is_running")]
    running: bool,
    #[serde(default)]
    producers: Vec<ProducerName>,
}

#[derive(Deserialize)]
struct ProducerName {
    name: Name,
}

impl From<UpdaterEntry> for ObservedUpdater {
    fn from(entry: UpdaterEntry) -> ObservedUpdater {
        let mode = match entry.mode.to_ascii_lowercase().as_str() {
            "push on change" => UpdaterMode::OnChange,
            "push on request" => UpdaterMode::Push,
            _ if entry.auto => UpdaterMode::Auto,
            _ => UpdaterMode::Pull,
        };
        ObservedUpdater {
            name: entry.name,
            interval_us: entry.interval_us,
            offset_us: if entry.sync { entry.offset_us } else { None },
            mode,
            running: entry.running,
            producers: entry.producers.into_iter().map(|producer| producer.name).collect(),
            matches: Vec::new(),
        }
    }
}

/// The sets that an updater covers: an entry of `updtr_match_list`.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct UpdaterMatches {
    pub name: Name,
    /// If the list is empty, the updater covers all sets of its producers.
    #[serde(rename = "match", default)]
    pub matches: Vec<UpdaterMatch>,
}

#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct UpdaterMatch {
    pub regex: String,
    /// `inst` or `schema`.
    #[serde(default)]
    pub selector: String,
}

/// A storage policy of a daemon: an entry of `strgp_status`.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct ObservedPolicy {
    pub name: Name,
    /// The name of the store plugin, not of its instance.
    #[serde(default)]
    pub plugin: String,
    #[serde(default, deserialize_with = "optional_text")]
    pub container: Option<String>,
    #[serde(default, deserialize_with = "optional_text")]
    pub schema: Option<String>,
    /// A regular expression that selects the schemas to store, instead of a single schema.
    #[serde(default, deserialize_with = "optional_text")]
    pub regex: Option<String>,
    /// The path of the decomposition configuration.
    #[serde(rename = "decomp", default, deserialize_with = "optional_text")]
    pub decomposition: Option<String>,
    /// The flush interval of the store; 0 if none was specified, `None` if it could not be parsed.
    #[serde(rename = "flush", default, deserialize_with = "seconds_as_micros")]
    pub flush_us: Option<i64>,
    #[serde(rename = "state", default, deserialize_with = "is_running")]
    pub running: bool,
    /// Regular expressions of producer names. One that was added twice is listed twice.
    #[serde(default)]
    pub producers: Vec<String>,
    /// The metrics that the policy was given. Without any, and without a decomposition, those of its first metric set.
    #[serde(default)]
    pub metrics: Vec<String>,
}

fn seconds_as_micros<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<i64>, D::Error> {
    let seconds: Option<f64> = number(deserializer)?;
    let us = seconds.map(|seconds| (seconds * 1e6).round() as i64);
    Ok(us)
}

/// A loaded plugin: an entry of `plugn_status`. The daemon does not report whether a sampler is running.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(from = "PluginEntry")]
pub struct ObservedPlugin {
    /// The name by which commands address the instance. On 4.4, that is the name of the library.
    pub name: Name,
    /// The library.
    pub plugin: Option<String>,
    /// Whether the plugin has another type than `sampler`, so that it is never started.
    pub is_store: bool,
    /// The metric sets that the plugin publishes, according to `plugn_sets` and the directory.
    pub sets: Vec<ObservedSet>,
}

/// A plugin in the JSON format of `plugn_status`.
#[derive(Deserialize)]
struct PluginEntry {
    /// On 4.4, the name that the plugin gives itself, such as `csv` for `store_csv` and `sos` for `store_none`.
    name: Name,
    /// Absent on 4.4.
    #[serde(default, deserialize_with = "optional_text")]
    plugin: Option<String>,
    #[serde(rename = "type", default, deserialize_with = "optional_text")]
    kind: Option<String>,
    #[serde(default)]
    libpath: String,
}

impl From<PluginEntry> for ObservedPlugin {
    fn from(PluginEntry { name, plugin, kind, libpath }: PluginEntry) -> ObservedPlugin {
        let file = libpath.rsplit('/').next().and_then(|file| file.strip_prefix("lib")?.strip_suffix(".so"));
        let (name, plugin) = match (plugin, file) {
            (None, Some(library)) => (Name::from(library), Some(library.to_owned())),
            (plugin, _) => (name, plugin),
        };
        ObservedPlugin {
            name,
            plugin,
            is_store: kind.is_some_and(|kind| !kind.starts_with("sampler")),
            sets: Vec::new(),
        }
    }
}

/// The metric sets of a sampler: an entry of `plugn_sets`.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct PluginSets {
    /// The name of the instance.
    pub plugin: Name,
    #[serde(default)]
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
    /// Returns the metric sets that the started producers offer, each with its producer.
    pub(crate) fn offered_sets(&self) -> impl Iterator<Item = (&Name, &ObservedProducerSet)> {
        let started = self.producers.iter().filter(|(_, producer)| producer.state.is_started());
        started.flat_map(|(name, producer)| producer.sets.iter().map(move |set| (name, set)))
    }

    /// Returns the LDMS version of a daemon that uses this numbering.
    pub fn ldms_version(&self, numbering: Numbering) -> LdmsVersion {
        if self.ldms.numbering() == numbering { self.ldms } else { numbering.into() }
    }

    /// Returns whether the daemon has `msg_stats`, and survives it after a subscriber has left
    /// ([`super::operations::deadly`]). A build that does not know its version may be too old.
    pub(crate) fn survives_message_statistics(&self) -> bool {
        const FIRST_CORRECTED: [u32; 4] = [4, 5, 1, 164];
        let numbers = self.version.split(['.', '-']).map_while(|number| number.parse::<u32>().ok());
        self.ldms == LdmsVersion::Main && numbers.ge(FIRST_CORRECTED)
    }

    /// Returns whether the daemon stores, and can crash if a metric set is deleted during its fetch.
    pub(crate) fn is_fragile_store(&self) -> bool {
        self.ldms.deletion_can_crash_store() && !self.policies.is_empty()
    }

    /// Returns whether `start` never waits for a hung plugin, and restarts a failed plugin without a preceding `stop`
    /// ([`crate::ldmsd::operations::blocking`]). That is true of the 4.5 releases.
    pub(crate) fn start_is_safe(&self) -> bool {
        // 4.4 reports no version. Builds from a source archive report UNKNOWN, so the version alone is not enough. The
        // development branch, which calls itself 4.5.1.N, changed `start` some weeks before it got `strgp_pi_stats`.
        !self.version.is_empty() && !self.ldms.start_can_block() && !self.version.starts_with("4.5.1.")
    }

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

    /// Indexes producers by name, and interns the schema names of their sets.
    pub fn producers_from(mut entries: Vec<ObservedProducer>) -> BTreeMap<Name, ObservedProducer> {
        let mut schemas: HashSet<Arc<str>> = HashSet::new();
        for set in entries.iter_mut().flat_map(|entry| &mut entry.sets) {
            match schemas.get(&set.schema) {
                Some(known) => set.schema = Arc::clone(known),
                None => drop(schemas.insert(Arc::clone(&set.schema))),
            }
        }
        let dense = |entry: ObservedProducer| ObservedProducer { sets: entry.sets.dense(), ..entry };
        entries.into_iter().map(|entry| (entry.name.clone(), dense(entry))).collect()
    }

    pub(crate) fn listeners_from(entries: Vec<ObservedListener>) -> BTreeMap<Name, ObservedListener> {
        entries.into_iter().map(|entry| (entry.name.clone(), entry)).collect()
    }

    /// Indexes updaters by name, and attaches their match lists.
    pub fn updaters_from(
        entries: Vec<ObservedUpdater>,
        matches: Vec<UpdaterMatches>,
    ) -> BTreeMap<Name, ObservedUpdater> {
        let mut updaters: BTreeMap<Name, ObservedUpdater> =
            entries.into_iter().map(|entry| (entry.name.clone(), entry)).collect();
        for UpdaterMatches { name, matches } in matches {
            if let Some(updater) = updaters.get_mut(&name) {
                updater.matches = matches.into_iter().map(|entry| (entry.selector, entry.regex)).collect();
            }
        }
        updaters
    }

    pub(crate) fn policies_from(entries: Vec<ObservedPolicy>) -> BTreeMap<Name, ObservedPolicy> {
        entries.into_iter().map(|entry| (entry.name.clone(), entry)).collect()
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn start_is_safe_on_4_5_releases_even_without_a_version_number() {
        for (version, ldms, is_safe) in [
            ("4.5.1", LdmsVersion::V45, true),
            ("4.5.3.2-348a8", LdmsVersion::V45, true),
            ("UNKNOWN", LdmsVersion::V45, true),
            ("UNKNOWN", LdmsVersion::Main, false),
            ("4.5.1.150-1a2b3", LdmsVersion::V45, false),
            ("", LdmsVersion::V44, false),
        ] {
            let observed = Observation { version: version.to_owned(), ldms, ..Observation::default() };
            assert_eq!(observed.start_is_safe(), is_safe, "{version} {ldms:?}");
        }
    }
}
