//! The updaters of a daemon.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Deserializer};

use super::Observation;
use crate::ldmsd::status::field::{flag, is_running, number, one_of, required_number};
use crate::util::{Name, UpdaterMode};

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
    #[serde(rename = "interval", deserialize_with = "required_number")]
    interval_us: i64,
    #[serde(rename = "offset", deserialize_with = "number")]
    offset_us: Option<i64>,
    #[serde(deserialize_with = "flag")]
    sync: bool,
    #[serde(deserialize_with = "mode")]
    mode: UpdaterMode,
    #[serde(deserialize_with = "flag")]
    auto: bool,
    #[serde(rename = "state", deserialize_with = "is_running")]
    running: bool,
    producers: Vec<ProducerName>,
}

#[derive(Deserialize)]
struct ProducerName {
    name: Name,
}

fn mode<'de, D: Deserializer<'de>>(deserializer: D) -> Result<UpdaterMode, D::Error> {
    use UpdaterMode::{OnChange, Pull, Push};
    one_of(deserializer, &[("Pull", Pull), ("Push on Change", OnChange), ("Push on Request", Push)])
}

impl From<UpdaterEntry> for ObservedUpdater {
    fn from(entry: UpdaterEntry) -> ObservedUpdater {
        let mode = if entry.auto && entry.mode == UpdaterMode::Pull { UpdaterMode::Auto } else { entry.mode };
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
    #[serde(rename = "match")]
    pub matches: Vec<UpdaterMatch>,
}

#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct UpdaterMatch {
    pub regex: String,
    /// `inst` or `schema`.
    pub selector: String,
}

impl Observation {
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
}
