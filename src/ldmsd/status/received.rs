//! The responses to `stream_status` and `msg_stats` ([`crate::ldmsd::protocol::status_replies`]).

use std::collections::BTreeMap;

use serde::{Deserialize, Deserializer};

use super::field::{counter, number};
use crate::util::WallTime;

/// The entry of `stream_status` that sums up the streams.
const ALL_STREAMS: &str = "_OVERALL_";

/// The counters of one stream or message tag since the daemon's start.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Received {
    pub count: u64,
    /// When the last message arrived, by the daemon's clock.
    pub last: Option<WallTime>,
}

/// The response to `stream_status`, by stream.
#[derive(Debug, Default)]
pub struct StreamStats(pub BTreeMap<String, Received>);

/// The response to `msg_stats`, by message tag.
#[derive(Debug, Default)]
pub struct MessageStats(pub BTreeMap<String, Received>);

#[derive(Deserialize)]
struct StreamEntry {
    recv: StreamCounters,
}

#[derive(Deserialize)]
#[serde(untagged, deny_unknown_fields)]
enum StreamCounters {
    Counted(Counted),
    /// A stream without messages has no counters.
    Quiet {},
}

#[derive(Deserialize)]
struct Counted {
    #[serde(deserialize_with = "counter")]
    count: u64,
    #[serde(deserialize_with = "number")]
    last_ts: Option<f64>,
}

#[derive(Deserialize)]
struct MessageEntry {
    #[serde(alias = "msg_tag")]
    name: String,
    rx: MessageCounters,
}

#[derive(Deserialize)]
struct MessageCounters {
    count: u64,
    last_ts: f64,
}

impl Received {
    fn new(count: u64, last_s: Option<f64>) -> Received {
        let last = last_s.filter(|_| count > 0).map(|seconds| WallTime::from_millis((seconds * 1000.0) as u64));
        Received { count, last }
    }
}

impl<'de> Deserialize<'de> for StreamStats {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<StreamStats, D::Error> {
        let mut entries = BTreeMap::<String, StreamEntry>::deserialize(deserializer)?;
        entries.remove(ALL_STREAMS);
        let received = |(name, StreamEntry { recv })| match recv {
            StreamCounters::Counted(Counted { count, last_ts }) => (name, Received::new(count, last_ts)),
            StreamCounters::Quiet {} => (name, Received::default()),
        };
        Ok(StreamStats(entries.into_iter().map(received).collect()))
    }
}

impl<'de> Deserialize<'de> for MessageStats {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<MessageStats, D::Error> {
        let received = |MessageEntry { name, rx }| (name, Received::new(rx.count, Some(rx.last_ts)));
        Ok(MessageStats(Vec::deserialize(deserializer)?.into_iter().map(received).collect()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ldmsd::status::parse;

    fn received(count: u64, last_ms: u64) -> Received {
        Received { count, last: Some(WallTime::from_millis(last_ms)) }
    }

    #[test]
    fn streams_count_what_was_received_also_beyond_31_bits() {
        let text = r#"{"quiet":{"pub":{},"recv":{},"publishers":{}},
            "io":{"pub":{"last_ts":90,"count":1},"recv":{"last_ts":100,"count":-2147483647},"publishers":{"p":{}}},
            "_OVERALL_":{"pub":{},"recv":{"last_ts":100,"count":5}}}"#;
        let expected = [("io".to_owned(), received((1 << 31) + 1, 100_000)), ("quiet".to_owned(), Received::default())];
        assert_eq!(parse::<StreamStats>(text).unwrap().0, expected.into());
    }

    #[test]
    fn message_tags_are_read_under_the_key_of_each_version() {
        for key in ["name", "msg_tag"] {
            let text = format!(
                r#"[{{"{key}":"quiet","rx":{{"count": 0,"first_ts": 9223372036854775807.999999999,"last_ts": 0.000000000}}}},
                {{"{key}":"io","rx":{{"count": 20,"last_ts": 100.250000000}},"clients":[{{"drops":{{"count": 20}}}}]}}]"#
            );
            let expected = [("io".to_owned(), received(20, 100_250)), ("quiet".to_owned(), Received::default())];
            assert_eq!(parse::<MessageStats>(&text).unwrap().0, expected.into());
        }
    }
}
