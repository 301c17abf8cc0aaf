//! Parses the statistics that show the progress of a storage policy: the responses to `store_time_stats` and
//! `strgp_pi_stats`.

use std::collections::BTreeMap;

use serde::Deserialize;

use super::StatusError;
use super::field::counter;
use crate::ldmsd::{Numbering, Response};
use crate::util::Name;

/// A commit that takes less time than this has dropped its sample, because writing a row takes longer.
const MIN_WRITE_TIME_US: f64 = 2.0;
const MIN_COMMITS_TO_DETECT_DROPS: u64 = 4;

/// The sample counts of a storage policy.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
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

/// A storage policy of LDMS 4.4.
#[derive(Deserialize)]
struct PolicyTotal {
    #[serde(deserialize_with = "counter")]
    cnt: u64,
}

/// The response of the development branch. It omits the policies that have no metric sets.
#[derive(Deserialize)]
struct Policies {
    strgp: BTreeMap<Name, PolicyEntry>,
}

#[derive(Deserialize)]
struct PolicyEntry {
    sets: BTreeMap<String, SetEntry>,
}

#[derive(Deserialize)]
struct SetEntry {
    stage_stats: Stages,
}

#[derive(Deserialize)]
struct Stages {
    decomp: StageTimes,
    commit: StageTimes,
}

/// How many times a stage ran, and its shortest duration in microseconds.
#[derive(Deserialize)]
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
    fn from(PolicyEntry { sets }: PolicyEntry) -> PolicyStats {
        let sets: BTreeMap<String, StoredSet> = sets.into_iter().map(|(name, set)| (name, set.into())).collect();
        PolicyStats { samples: sets.values().map(|set| set.samples).sum(), sets: Some(sets) }
    }
}

impl PolicyStats {
    /// Parses the response to `store_time_stats`, by storage policy.
    ///
    /// # Errors
    /// The response does not have the shape of its version.
    pub fn read(response: &Response, numbering: Numbering) -> Result<BTreeMap<Name, PolicyStats>, StatusError> {
        Ok(match numbering {
            Numbering::V44 => {
                let totals = response.json::<BTreeMap<Name, PolicyTotal>>()?.into_iter();
                totals.map(|(name, total)| (name, PolicyStats { samples: total.cnt, sets: None })).collect()
            }
            Numbering::V45 => {
                response.json::<Policies>()?.strgp.into_iter().map(|(name, policy)| (name, policy.into())).collect()
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ldmsd::codec::WireAttribute;

    fn read(policy: &str, numbering: Numbering) -> PolicyStats {
        let policies = format!(r#"{{"p":{policy}}}"#);
        let json = if numbering == Numbering::V44 { policies } else { format!(r#"{{"strgp":{policies}}}"#) };
        let response = Response { msg_no: 1, code: 0, attributes: vec![WireAttribute::json(&json)] };
        PolicyStats::read(&response, numbering).unwrap().pop_first().unwrap().1
    }

    fn set(decomposed: u64, stored: &str, min: f64) -> String {
        let commit = format!(r#"{{"count":{stored},"min":{min}}}"#);
        format!(r#"{{"producer":"n","stage_stats":{{"decomp":{{"count":{decomposed},"min":0.0}},"commit":{commit}}}}}"#)
    }

    #[test]
    fn counts_keep_growing_when_ldmsd_prints_them_as_negative() {
        let by_set = format!(r#"{{"sets":{{"a":{}}}}}"#, set(0, "N", 3.0));
        for (json, numbering) in [(r#"{"cnt":N}"#, Numbering::V44), (&by_set, Numbering::V45)] {
            let samples = |printed: &str| read(&json.replace('N', printed), numbering).samples;
            assert_eq!(samples("-2147483648"), samples("2147483647") + 1);
        }
    }

    #[test]
    fn formats_of_4_4_and_the_development_branch_are_parsed() {
        let all = read(r#"{"min":0.1,"max":2.5,"avg":1.0,"cnt":12}"#, Numbering::V44);
        assert_eq!(all, PolicyStats { samples: 12, sets: None });
        let text = format!(r#"{{"producers":{{}},"sets":{{"a":{},"b":{}}}}}"#, set(0, "30", 12.5), set(9, "0", 0.0));
        let sets = read(&text, Numbering::V45).sets.unwrap();
        assert_eq!(sets["a"], StoredSet { samples: 30, ..StoredSet::default() });
        assert_eq!(sets["b"], StoredSet { is_decomposed: true, ..StoredSet::default() });
        let dropped = read(&format!(r#"{{"sets":{{"a":{}}}}}"#, set(0, "30", 1.1)), Numbering::V45).sets.unwrap();
        assert!(dropped["a"].is_dropped);
    }
}
