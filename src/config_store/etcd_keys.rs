//! Defines the etcd keys of a cluster.
//!
//! The configuration is under `/PREFIX/`, in the layout of the Python maestro. maestro's internal keys are under
//! `/maestro/PREFIX/`, so that programs that read or replace a configuration do not touch them.
//!
//! A cluster may itself be named `maestro`. Its configuration then shares a prefix with the internal keys of all
//! clusters, and the first two segments below `/maestro/` distinguish them: `daemons/node-1` is configuration, and
//! `daemons/events` is an internal key of a cluster named `daemons`.

use serde::{Deserialize, Serialize};

use super::StoreError;
use crate::util::encoding::{escape, unescape};

/// The category of an entry in the state that maestro keeps for itself. Its etcd key is under `/maestro/PREFIX/KIND/`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum StateKind {
    /// The checkpoint record of each daemon: the settings that the daemon does not report.
    Daemons,
    /// The producers that maestro may have added to the aggregators of a group.
    Producers,
    /// Which configuration is active.
    Configuration,
    /// The daemons that operators have drained.
    Drained,
    /// The daemons to which maestro must not send commands.
    Paused,
    /// The commands that operators have typed to drain and pause daemons.
    Commands,
    /// The events that each maestro instance has recorded.
    EventLog,
    /// The notifications that were sent through `--notify`.
    Told,
    /// The pages of the record of gaps.
    Gaps,
}

impl StateKind {
    pub(crate) const ALL: [StateKind; 9] = [
        StateKind::Daemons,
        StateKind::Producers,
        StateKind::Configuration,
        StateKind::Drained,
        StateKind::Paused,
        StateKind::Commands,
        StateKind::EventLog,
        StateKind::Told,
        StateKind::Gaps,
    ];

    /// Returns the etcd key segment for this category of state.
    pub(crate) fn word(self) -> &'static str {
        match self {
            StateKind::Daemons => "daemons",
            StateKind::Producers => "producers",
            StateKind::Configuration => "configuration",
            StateKind::Drained => "drained",
            StateKind::Paused => "paused",
            StateKind::Commands => "commands",
            StateKind::EventLog => "events",
            StateKind::Told => "told",
            StateKind::Gaps => "gaps",
        }
    }
}

/// The key of a state entry: `/maestro/PREFIX/KIND/NAME`, or `…/NAME/PART`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct StateKey {
    pub kind: StateKind,
    /// The daemon or group that the entry describes. A slash in the name is escaped in the key.
    pub name: String,
    /// The part number, if the entry is so large that it is split.
    pub part: Option<u16>,
}

/// The first segment of all internal keys.
const INTERNAL_ROOT: &str = "maestro";

/// The segments of a cluster's internal keys other than state and membership keys.
const OTHER_INTERNAL_SEGMENTS: [&str; 5] = ["save-lock", "unfinished-save", "max-removed", "editions", "yaml"];
const INSTANCES_SEGMENT: &str = "instances";

/// The first segments of configuration keys.
const CONFIGURATION_SECTIONS: [&str; 9] = [
    "advertisers",
    "aggregators",
    "daemons",
    "plugins",
    "prdcr_listeners",
    "producers",
    "samplers",
    "stores",
    "updaters",
];

/// Returns the segments of all of a cluster's internal keys except the membership keys.
fn internal_segments() -> impl Iterator<Item = &'static str> {
    StateKind::ALL.into_iter().map(StateKind::word).chain(OTHER_INTERNAL_SEGMENTS)
}

/// The only key under the cluster's prefix that is not configuration. It is written last, and marks a save as complete.
const LAST_UPDATED: &str = "last_updated";

#[derive(Debug, Clone)]
pub(super) struct ClusterKeys {
    prefix: String,
    /// `/PREFIX/`. The trailing slash keeps `orion` from matching the keys of `orion2`.
    root: String,
}

impl ClusterKeys {
    /// # Errors
    ///
    /// [`StoreError::InvalidPrefix`] if the name is not a valid key segment.
    pub(super) fn new(prefix: &str) -> Result<ClusterKeys, StoreError> {
        let reason = if prefix.is_empty() {
            "a prefix must not be empty"
        } else if prefix.contains('/') {
            "a prefix must not contain a slash"
        } else {
            return Ok(ClusterKeys { prefix: prefix.to_owned(), root: format!("/{prefix}/") });
        };
        Err(StoreError::InvalidPrefix { prefix: prefix.to_owned(), reason })
    }

    pub(super) fn prefix(&self) -> String {
        self.prefix.clone()
    }

    /// Returns the prefix of all configuration keys.
    pub(super) fn root(&self) -> &str {
        &self.root
    }

    /// Returns the key range that contains only the configuration, or `None` for a cluster named `maestro`.
    pub(super) fn configuration_range(&self) -> Option<(String, String)> {
        (self.prefix != INTERNAL_ROOT).then(|| (self.root.clone(), prefix_end(&self.root)))
    }

    /// Strips the root from a configuration key. Returns `None` for any other key.
    pub(super) fn relative_key<'k>(&self, key: &'k [u8]) -> Option<&'k [u8]> {
        let relative = key.strip_prefix(self.root.as_bytes())?;
        let mut segments =
            relative.split(|byte| *byte == b'/').map(|segment| str::from_utf8(segment).unwrap_or_default());
        let (section, name) = (segments.next().unwrap_or_default(), segments.next().unwrap_or_default());
        let is_internal = || name == INSTANCES_SEGMENT || internal_segments().any(|word| word == name);
        let is_configuration =
            self.prefix != INTERNAL_ROOT || (CONFIGURATION_SECTIONS.contains(&section) && !is_internal());
        is_configuration.then_some(relative)
    }

    /// The key that is written when a save is complete.
    pub(super) fn last_updated_key(&self) -> String {
        format!("{}{LAST_UPDATED}", self.root)
    }

    /// Returns the internal etcd key `/maestro/PREFIX/REST`, where `REST` is `rest`.
    fn internal_key(&self, rest: &str) -> String {
        format!("/{INTERNAL_ROOT}/{}/{rest}", self.prefix)
    }

    /// This key exists, bound to a lease, while a save is running.
    pub(super) fn save_lock_key(&self) -> String {
        self.internal_key("save-lock")
    }

    /// This key exists from the first change of a save to its completion. It stays if the save dies in between.
    pub(super) fn unfinished_save_key(&self) -> String {
        self.internal_key("unfinished-save")
    }

    /// This key holds the percentage that may be removed by the configuration saved at the same revision as the key.
    pub(super) fn max_removed_key(&self) -> String {
        self.internal_key("max-removed")
    }

    /// Returns the prefix of all etcd keys of one [`StateKind`].
    pub(super) fn state_root(&self, kind: StateKind) -> String {
        self.internal_key(kind.word()) + "/"
    }

    pub(super) fn state_etcd_key(&self, key: &StateKey) -> String {
        let part = key.part.map_or_default(|part| format!("/{part:03}"));
        format!("{}{}{part}", self.state_root(key.kind), escape(&key.name))
    }

    /// Parses a state key. Returns `None` unless the key is exactly as maestro would have written it.
    pub(super) fn parse_state_key(&self, kind: StateKind, key: &[u8]) -> Option<StateKey> {
        let rest = std::str::from_utf8(key).ok()?.strip_prefix(&self.state_root(kind))?;
        let (name, part) = match rest.split_once('/') {
            Some((name, part)) => (name, Some(part.parse().ok()?)),
            None => (rest, None),
        };
        let entry = StateKey { kind, name: unescape(name).into_owned(), part };
        (self.state_etcd_key(&entry).as_bytes() == key).then_some(entry)
    }

    /// Returns the prefix of the etcd keys of all editions (saved configuration versions).
    pub(super) fn editions_root(&self) -> String {
        self.internal_key("editions/")
    }

    /// Returns the etcd key of an edition (saved configuration version). Zero padding makes the keys sort by number.
    pub(super) fn edition_key(&self, number: u32) -> String {
        format!("{}{number:08}", self.editions_root())
    }

    /// Returns the prefix of the YAML files of all editions (saved configuration versions).
    pub(super) fn yaml_files_root(&self) -> String {
        self.internal_key("yaml/")
    }

    /// This key states that this release reads the current YAML file as the configuration that the keys hold. It sorts
    /// after the files, so that a save of any release deletes it.
    pub(super) fn yaml_verified_key(&self) -> String {
        format!("{}verified/{}", self.yaml_files_root(), env!("CARGO_PKG_VERSION"))
    }

    /// Returns the etcd key prefix of the parts of the YAML file of one saved configuration version.
    pub(super) fn yaml_parts_root(&self, edition: u32) -> String {
        format!("{}{edition:08}/", self.yaml_files_root())
    }

    /// Returns the half-open ranges of all internal keys except the membership keys.
    pub(super) fn deletable_ranges(&self) -> impl Iterator<Item = (String, String)> {
        internal_segments().map(|word| (self.internal_key(word), prefix_end(&self.internal_key(word))))
    }

    /// Returns the prefix of all membership keys.
    pub(super) fn instances_root(&self) -> String {
        self.internal_key(INSTANCES_SEGMENT) + "/"
    }

    /// Returns the prefix of the etcd keys that mark maestro instances as alive.
    pub(super) fn live_keys_root(&self) -> String {
        self.internal_key("instances/live/")
    }

    pub(super) fn absolute_key(&self, relative: &str) -> String {
        format!("{}{relative}", self.root)
    }

    /// Checks that an entry of a tree can be stored under the cluster and be read back as it was.
    ///
    /// # Errors
    ///
    /// [`StoreError::InvalidKey`]
    pub(super) fn check(&self, relative: &str) -> Result<(), StoreError> {
        let key = self.absolute_key(relative);
        if relative.is_empty() || relative == LAST_UPDATED || self.relative_key(key.as_bytes()).is_none() {
            return Err(StoreError::InvalidKey { key });
        }
        Ok(())
    }
}

/// Returns the exclusive end of the range of keys with the prefix `root`, which ends with a slash. In ASCII, `0`
/// follows `/`.
pub(super) fn prefix_end(root: &str) -> String {
    format!("{}0", root.trim_suffix('/'))
}

/// Returns the first segment of an etcd key, which is the cluster name. Returns `None` if the key does not begin with a
/// name between slashes.
pub(super) fn first_segment(key: &[u8]) -> Option<&str> {
    let rest = key.strip_prefix(b"/")?;
    let end = rest.iter().position(|&byte| byte == b'/')?;
    std::str::from_utf8(rest.get(..end)?).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn state_keys_round_trip() {
        let keys = ClusterKeys::new("orion").unwrap();
        let entries = [("agg-1", None), ("a/b%2F", None), ("agg-[1-3]", Some(7)), ("x/001", Some(1))];
        for (name, part) in entries {
            let entry = StateKey { kind: StateKind::Producers, name: name.to_owned(), part };
            let key = keys.state_etcd_key(&entry);
            assert_eq!(keys.parse_state_key(StateKind::Producers, key.as_bytes()), Some(entry), "{key}");
            assert_eq!(keys.parse_state_key(StateKind::Daemons, key.as_bytes()), None, "{key}");
        }
        let slash = StateKey { kind: StateKind::Daemons, name: "a/b".to_owned(), part: None };
        assert_eq!(keys.state_etcd_key(&slash), "/maestro/orion/daemons/a%2Fb");
        for key in ["/maestro/orion/daemons/a/b", "/maestro/orion/daemons/a/7", "/maestro/orion2/daemons/a", "\u{fe}"] {
            assert_eq!(keys.parse_state_key(StateKind::Daemons, key.as_bytes()), None, "{key}");
        }
    }

    #[test]
    fn cluster_named_maestro_excludes_internal_keys() {
        let keys = ClusterKeys::new("maestro").unwrap();
        let relative =
            |key: &str| keys.relative_key(key.as_bytes()).map(|rest| String::from_utf8_lossy(rest).into_owned());
        assert_eq!(relative("/maestro/daemons/node-1/host").as_deref(), Some("daemons/node-1/host"));
        for cluster in ["orion", "daemons", "plugins", "maestro"] {
            let keys = ClusterKeys::new(cluster).unwrap();
            let daemon = StateKey { kind: StateKind::Daemons, name: "node-1".into(), part: None };
            for key in
                [keys.save_lock_key(), keys.yaml_parts_root(7), keys.live_keys_root(), keys.state_etcd_key(&daemon)]
            {
                assert_eq!(relative(&key), None, "{key}");
            }
        }
        assert!(keys.check("daemons/node-1/host").is_ok() && keys.check("daemons/events/host").is_err());
    }

    #[test]
    fn first_segment_is_the_cluster_name() {
        assert_eq!(first_segment(b"/orion/daemons/a"), Some("orion"));
        assert_eq!(first_segment(b"/orion/"), Some("orion"));
        for key in ["/orion", "orion/daemons", "", "/"] {
            assert_eq!(first_segment(key.as_bytes()), None, "{key}");
        }
        assert_eq!(first_segment(b"/\xff/a"), None);
    }
}
