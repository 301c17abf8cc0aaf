//! Parses the statistics that show the progress of a storage policy: the responses to `store_time_stats` and
//! `strgp_pi_stats`.

use std::collections::BTreeMap;

use serde::Deserialize;

use super::field::counter;

/// A commit that takes less time than this has dropped its sample, because writing a row takes longer.
const MIN_WRITE_TIME_US: f64 = 2.0;
const MIN_COMMITS_TO_DETECT_DROPS: u64 = 4;

/// The sample counts of a storage policy.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(from = "PolicyEntry")]
pub struct PolicyStats {
    /// The number of stored samples of all metric sets together.
    pub samples: u64,
    /// The statistics of each metric set that the policy stores; `None` for LDMS 4.4, which does not report them.
    pub sets: Option<BTreeMap<String, StoredSet>>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct StoredSet {
    /// The number of samples that have reached the store plugin.
    pub samples: u64,
    /// Whether a decomposition has processed samples of the set.
    pub is_decomposed: bool,
    /// Whether the store plugin appears to drop the samples of the set.
    pub is_dropped: bool,
}

/// The response to `strgp_pi_stats` for a Kafka store: the latest statistics of librdkafka. It lacks these fields
/// during the first 10 s.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
pub struct SenderStats {
    /// When the statistics were generated, in seconds since 1970.
    #[serde(rename = "time")]
    pub time_s: u64,
    #[serde(rename = "txmsgs")]
    pub sent_rows: u64,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct PolicyEntry {
    #[serde(deserialize_with = "counter")]
    cnt: u64,
    sets: Option<BTreeMap<String, SetEntry>>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct SetEntry {
    stage_stats: Stages,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Stages {
    decomp: StageTimes,
    commit: StageTimes,
}

/// How many times a stage ran, and its shortest duration in microseconds.
#[derive(Default, Deserialize)]
#[serde(default)]
struct StageTimes {
    #[serde(deserialize_with = "counter")]
    count: u64,
    min: f64,
}

impl From<SetEntry> for StoredSet {
    fn from(SetEntry { stage_stats: Stages { decomp, commit } }: SetEntry) -> StoredSet {
        StoredSet {
            samples: commit.count,
            is_decomposed: decomp.count > 0,
            is_dropped: commit.count >= MIN_COMMITS_TO_DETECT_DROPS && commit.min < MIN_WRITE_TIME_US,
        }
    }
}

impl From<PolicyEntry> for PolicyStats {
    fn from(PolicyEntry { cnt, sets }: PolicyEntry) -> PolicyStats {
        let sets = sets.map(|sets| sets.into_iter().map(|(name, set)| (name, set.into())).collect::<BTreeMap<_, _>>());
        let of_sets = sets.iter().flat_map(BTreeMap::values).map(|set: &StoredSet| set.samples).sum::<u64>();
        PolicyStats { samples: cnt.max(of_sets), sets }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(json: &str) -> PolicyStats {
        serde_json::from_str(json).unwrap()
    }

    #[test]
    fn counts_keep_growing_when_ldmsd_prints_them_as_negative() {
        for json in [r#"{"cnt":N}"#, r#"{"sets":{"a":{"stage_stats":{"commit":{"count":N}}}}}"#] {
            let samples = |printed: &str| read(&json.replace('N', printed)).samples;
            assert_eq!(samples("-2147483648"), samples("2147483647") + 1);
        }
    }

    #[test]
    fn formats_of_4_4_and_later_versions_are_parsed() {
        let all = read(r#"{"min":0.1,"max":2.5,"avg":1.0,"cnt":12}"#);
        assert_eq!(all, PolicyStats { samples: 12, sets: None });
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
