//! How far a storage policy has stored.

use std::collections::BTreeMap;

use serde::Deserialize;

/// A store that drops samples needs no longer for one. To write a row takes longer.
const DROPPED_WITHIN_US: f64 = 2.0;
const DROPPED_AT_LEAST: u64 = 4;

/// What a storage policy has made of the samples that it was given.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(from = "Told")]
pub struct Stored {
    /// The samples that it has stored, all metric sets together.
    pub samples: u64,
    /// The same for each metric set that it takes samples of; `None` on the line 4.4, which does not tell it.
    pub sets: Option<BTreeMap<String, StoredSet>>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct StoredSet {
    /// The samples that have reached the store plugin.
    pub samples: u64,
    /// A decomposition has looked at samples of it.
    pub is_decomposed: bool,
    /// The store plugin seems to drop them.
    pub is_dropped: bool,
}

/// The response to `strgp_pi_stats` for a Kafka store: the latest statistics of librdkafka. It lacks these fields
/// during the first 10 s.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
pub struct SenderStats {
    /// When the statistics were made, in seconds since 1970.
    #[serde(rename = "time")]
    pub time_s: u64,
    #[serde(rename = "txmsgs")]
    pub sent_rows: u64,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Told {
    cnt: u64,
    sets: Option<BTreeMap<String, Set>>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Set {
    stage_stats: Stages,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Stages {
    decomp: Times,
    commit: Times,
}

/// How often a stage was passed, and how many microseconds that took at least.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Times {
    count: u64,
    min: f64,
}

impl From<Set> for StoredSet {
    fn from(Set { stage_stats: Stages { decomp, commit } }: Set) -> StoredSet {
        StoredSet {
            samples: commit.count,
            is_decomposed: decomp.count > 0,
            is_dropped: commit.count >= DROPPED_AT_LEAST && commit.min < DROPPED_WITHIN_US,
        }
    }
}

impl From<Told> for Stored {
    fn from(Told { cnt, sets }: Told) -> Stored {
        let sets = sets.map(|sets| sets.into_iter().map(|(name, set)| (name, set.into())).collect::<BTreeMap<_, _>>());
        let of_sets = sets.iter().flat_map(BTreeMap::values).map(|set: &StoredSet| set.samples).sum::<u64>();
        Stored { samples: cnt.max(of_sets), sets }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(json: &str) -> Stored {
        serde_json::from_str(json).unwrap()
    }

    #[test]
    fn both_lines_are_understood() {
        let all = read(r#"{"min":0.1,"max":2.5,"avg":1.0,"cnt":12}"#);
        assert_eq!(all, Stored { samples: 12, sets: None });
        let set = |decomposed: u64, stored: u64, min: f64| {
            let commit = format!(r#"{{"count":{stored},"min":{min}}}"#);
            format!(r#"{{"producer":"n","stage_stats":{{"decomp":{{"count":{decomposed}}},"commit":{commit}}}}}"#)
        };
        let text = format!(r#"{{"producers":{{}},"sets":{{"a":{},"b":{}}}}}"#, set(0, 30, 12.5), set(9, 0, 0.0));
        let sets = read(&text).sets.unwrap();
        assert_eq!(sets["a"], StoredSet { samples: 30, ..StoredSet::default() });
        assert_eq!(sets["b"], StoredSet { is_decomposed: true, ..StoredSet::default() });
        let dropped = read(&format!(r#"{{"sets":{{"a":{}}}}}"#, set(0, 30, 1.1))).sets.unwrap();
        assert!(dropped["a"].is_dropped);
    }
}
