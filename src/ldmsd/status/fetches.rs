//! The response to `update_time_stats` ([`crate::ldmsd::protocol::status_replies`]).

use std::fmt;
use std::marker::PhantomData;

use serde::de::{DeserializeOwned, MapAccess, Visitor};
use serde::{Deserialize, Deserializer};

use super::StatusError;
use super::field::counter;
use crate::ldmsd::{Numbering, Response};
use crate::util::Name;

/// How the fetches of one metric set have ended since its lookup. All updaters of the set share these counters.
/// LDMS 4.4 has only the first.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
pub struct FetchCounts {
    #[serde(rename = "cnt", deserialize_with = "counter")]
    pub completed: u32,
    /// The fetches that were not made, because the previous one was outstanding.
    #[serde(rename = "skipped_cnt", deserialize_with = "counter")]
    pub skipped: u32,
    /// The completed fetches that found no new sample.
    #[serde(rename = "oversampled_cnt", deserialize_with = "counter")]
    pub oversampled: u32,
}

impl FetchCounts {
    /// Returns the increase of each counter; `None` if they have been reset.
    pub(crate) fn since(self, earlier: FetchCounts) -> Option<FetchCounts> {
        Some(FetchCounts {
            completed: self.completed.checked_sub(earlier.completed)?,
            skipped: self.skipped.checked_sub(earlier.skipped)?,
            oversampled: self.oversampled.checked_sub(earlier.oversampled)?,
        })
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CountedSet {
    pub updater: Name,
    pub producer: Name,
    pub instance: String,
    pub counts: FetchCounts,
}

/// Lists a metric set once for each updater and expression that selects it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct FetchStats(pub Vec<CountedSet>);

/// The counter of a metric set on LDMS 4.4.
#[derive(Deserialize)]
struct CompletedFetches {
    #[serde(deserialize_with = "counter")]
    cnt: u32,
}

impl From<CompletedFetches> for FetchCounts {
    fn from(CompletedFetches { cnt }: CompletedFetches) -> FetchCounts {
        FetchCounts { completed: cnt, ..FetchCounts::default() }
    }
}

impl FetchStats {
    /// # Errors
    /// The response lacks a counter that its version has.
    pub fn read(response: &Response, numbering: Numbering) -> Result<FetchStats, StatusError> {
        match numbering {
            Numbering::V44 => FetchStats::with_counts::<CompletedFetches>(response),
            Numbering::V45 => FetchStats::with_counts::<FetchCounts>(response),
        }
    }

    fn with_counts<C: DeserializeOwned + Into<FetchCounts>>(response: &Response) -> Result<FetchStats, StatusError> {
        let mut all = Vec::new();
        for (updater, producers) in response.json::<Entries<Entries<Entries<C>>>>()?.0 {
            let updater = Name::from(updater);
            for (producer, sets) in producers.0 {
                let producer = Name::from(producer);
                all.extend(sets.0.into_iter().map(|(instance, counts)| CountedSet {
                    updater: updater.clone(),
                    producer: producer.clone(),
                    instance,
                    counts: counts.into(),
                }));
            }
        }
        Ok(FetchStats(all))
    }
}

/// A JSON object whose keys may repeat.
struct Entries<T>(Vec<(String, T)>);

impl<'de, T: Deserialize<'de>> Deserialize<'de> for Entries<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Entries<T>, D::Error> {
        deserializer.deserialize_map(EntriesVisitor(PhantomData))
    }
}

struct EntriesVisitor<T>(PhantomData<T>);

impl<'de, T: Deserialize<'de>> Visitor<'de> for EntriesVisitor<T> {
    type Value = Entries<T>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Entries<T>, A::Error> {
        std::iter::from_fn(|| map.next_entry().transpose()).collect::<Result<_, _>>().map(Entries)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ldmsd::codec::WireAttribute;
    use crate::ldmsd::status::parse;

    #[test]
    fn counts_keep_growing_when_ldmsd_prints_them_as_negative() {
        let counts = |n: i32| {
            parse::<FetchCounts>(&format!(r#"{{"cnt":{n},"skipped_cnt":{n},"oversampled_cnt":{n}}}"#)).unwrap()
        };
        assert_eq!(counts(i32::MIN).since(counts(i32::MAX)), Some(counts(1)));
    }

    #[test]
    fn producer_that_is_listed_for_each_expression_keeps_all_its_sets() {
        let counts = r#"{"min":1.0,"max":2.0,"avg":1.5,"cnt":7,"skipped_cnt":2,"oversampled_cnt":1}"#;
        let text = format!(r#"{{"u":{{"n1":{{"n1/a":{counts}}},"n1":{{"n1/b":{counts}}}}},"idle":{{}}}}"#);
        let response = Response { msg_no: 1, code: 0, attributes: vec![WireAttribute::json(&text)] };
        let FetchStats(sets) = FetchStats::read(&response, Numbering::V45).unwrap();
        assert_eq!(Vec::from_iter(sets.iter().map(|set| &*set.instance)), ["n1/a", "n1/b"]);
        assert_eq!(sets[1].counts, FetchCounts { completed: 7, skipped: 2, oversampled: 1 });
    }
}
