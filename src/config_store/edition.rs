//! The history of a cluster configuration. An *edition* is one saved version: when it was loaded, by whom, from which
//! file, and what it changed. Editions let operators look up a change and roll it back.

use serde::{Deserialize, Serialize};

use crate::config::model::Cluster;

/// The maximum number of editions (saved configuration versions) that are kept per cluster.
const MAX_EDITIONS: usize = 20;

/// The maximum total size of the YAML files of all editions (saved configuration versions).
const MAX_TOTAL_BYTES: usize = 16 << 20;

/// The number of saved configuration versions that are kept regardless of size, so that a rollback is always possible.
const MIN_EDITIONS: usize = 2;

/// One saved version of a configuration.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Edition {
    /// Increases with each load that changes the configuration.
    #[serde(skip)]
    pub number: u32,
    /// Whether this is the current configuration in etcd. A running maestro may not have applied it.
    #[serde(skip)]
    pub is_present: bool,
    #[serde(flatten)]
    pub origin: Origin,
    /// The effects on the daemons, one on each line.
    pub summary: String,
    /// The number of etcd keys whose value changed.
    pub changed: usize,
    pub added: usize,
    pub removed: usize,
    /// The size of the YAML file, or 0 if unknown.
    pub yaml_bytes: usize,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Origin {
    /// The time of the load, in milliseconds since the epoch.
    pub at_ms: u64,
    /// The user who ran the load, as `USER@HOST`. `None` if the loading program does not record the user.
    pub by: Option<String>,
    /// The path of the YAML file, if it is known.
    pub file: Option<String>,
    /// For a rollback, the number of the edition that was restored.
    pub back_to: Option<u32>,
    /// The operator's reason for the load.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
}

/// The [`Edition`] (saved configuration version) that a load creates, before it has a number.
#[derive(Clone)]
pub struct EditionDraft<'a> {
    pub origin: Origin,
    /// The text of the YAML file.
    pub yaml: &'a str,
    pub cluster: &'a Cluster,
    pub is_maestro_running: bool,
    /// Describes the change from one configuration to another, given `is_maestro_running`.
    pub summarize: fn(Cluster, Cluster, bool) -> String,
}

/// Returns the number of the oldest [`Edition`] to keep. `editions` must be sorted newest first.
pub(super) fn oldest_number_to_keep<'e>(editions: impl IntoIterator<Item = &'e Edition>) -> u32 {
    let mut bytes = 0;
    let is_kept = |(index, edition): &(usize, &Edition)| {
        bytes += edition.yaml_bytes;
        *index < MIN_EDITIONS || (*index < MAX_EDITIONS && bytes <= MAX_TOTAL_BYTES)
    };
    editions.into_iter().enumerate().take_while(is_kept).last().map_or(0, |(_, edition)| edition.number)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retention_is_limited_by_count_and_size() {
        let oldest = |yaml_bytes: &dyn Fn(u32) -> usize| {
            let edition = |number| Edition { number, yaml_bytes: yaml_bytes(number), ..Edition::default() };
            oldest_number_to_keep(&(1..=30).rev().map(edition).collect::<Vec<_>>())
        };
        assert_eq!(oldest(&|_| 1_000), 11);
        assert_eq!(oldest(&|_| MAX_TOTAL_BYTES / 4), 27);
        assert_eq!(oldest(&|_| MAX_TOTAL_BYTES), 29);
        assert_eq!(oldest(&|number| if number == 20 { MAX_TOTAL_BYTES } else { 1 }), 21);
        assert_eq!(oldest_number_to_keep(&[]), 0);
    }
}
