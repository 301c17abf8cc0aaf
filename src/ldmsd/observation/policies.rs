//! The storage policies of a daemon.

use std::collections::BTreeMap;

use serde::{Deserialize, Deserializer};

use super::Observation;
use crate::ldmsd::status::field::{is_running, number, optional_text};
use crate::util::Name;

/// A storage policy of a daemon: an entry of `strgp_status`.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct ObservedPolicy {
    pub name: Name,
    /// The name of the store plugin, not of its instance.
    pub plugin: String,
    #[serde(deserialize_with = "optional_text")]
    pub container: Option<String>,
    #[serde(deserialize_with = "optional_text")]
    pub schema: Option<String>,
    /// A regular expression that selects the schemas to store, instead of a single schema.
    #[serde(deserialize_with = "optional_text")]
    pub regex: Option<String>,
    /// The path of the decomposition configuration.
    #[serde(rename = "decomp", deserialize_with = "optional_text")]
    pub decomposition: Option<String>,
    /// The flush interval of the store; 0 if none was specified, `None` if it could not be parsed.
    #[serde(rename = "flush", deserialize_with = "seconds_as_micros")]
    pub flush_us: Option<i64>,
    #[serde(rename = "state", deserialize_with = "is_running")]
    pub running: bool,
    /// Regular expressions of producer names. One that was added twice is listed twice.
    pub producers: Vec<String>,
    /// The metrics that the policy was given. Without any, and without a decomposition, those of its first metric set.
    pub metrics: Vec<String>,
}

fn seconds_as_micros<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<i64>, D::Error> {
    let seconds: Option<f64> = number(deserializer)?;
    let us = seconds.map(|seconds| (seconds * 1e6).round() as i64);
    Ok(us)
}

impl Observation {
    pub(crate) fn policies_from(entries: Vec<ObservedPolicy>) -> BTreeMap<Name, ObservedPolicy> {
        entries.into_iter().map(|entry| (entry.name.clone(), entry)).collect()
    }
}
