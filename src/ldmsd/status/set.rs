//! The metric sets in the directory of a daemon ([`crate::ldmsd::protocol::directory`]).

use serde::{Deserialize, Deserializer, Serialize};

use super::field::optional_text;
use super::json::{StatusError, parse};
use crate::ldmsd::codec::request::decode_text;

/// The schema of the set that represents a set group. That set has no samples, and an aggregator can look it up only
/// once in its life.
pub const SET_GROUP_SCHEMA: &str = "ldmsd_grp_schema";

/// A metric set of a daemon, its own or one that it collects.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct SetInfo {
    pub name: String,
    pub schema: String,
    /// Whether the set is consistent, which means that no update is in progress.
    pub consistent: bool,
    pub origin: SetOrigin,
    /// The size of the metadata, which is fetched once.
    pub meta_size_bytes: u64,
    /// The size of the values, which are fetched at every update.
    pub data_size_bytes: u64,
    /// A fingerprint of the list of metrics: the first 64 bits of the digest. `None` if the daemon does not report a
    /// digest.
    #[serde(skip)]
    pub metrics: Option<u64>,
    #[serde(skip)]
    pub metric_count: Option<u32>,
    /// The size of the heap (lists and records); 0 if there is none.
    pub heap_size_bytes: u64,
    /// The timestamp of the sample, in microseconds since 1970.
    pub timestamp_us: u64,
    /// How long its last finished sample took, in microseconds.
    #[serde(skip)]
    pub duration_us: u64,
    /// The sampling interval and offset, if the sampler provides them.
    pub update_hint: Option<UpdateHint>,
    #[serde(skip)]
    pub access: SetAccess,
}

/// The owner and the permissions of a metric set.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct SetAccess {
    pub uid: u32,
    pub gid: u32,
    pub mode: u16,
}

impl SetAccess {
    pub(crate) fn is_world_readable(self) -> bool {
        self.mode & 0o004 != 0
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum SetOrigin {
    /// The daemon samples the set.
    Local,
    /// The daemon collects the set from another daemon.
    Remote,
    /// The daemon does not report the origin.
    Unknown,
}

/// The sampling interval and offset of a metric set.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize)]
pub struct UpdateHint {
    pub interval_us: u64,
    /// The offset from a multiple of the interval, in microseconds; `None` if the sampler is not synchronized with the
    /// clock.
    pub offset_us: Option<i64>,
}

impl UpdateHint {
    /// Parses `interval:offset`, both in microseconds. The offset is optional.
    pub fn parse(text: &str) -> Option<UpdateHint> {
        let (interval, offset) = text.split_once(':').unwrap_or((text, ""));
        let interval_us = interval.trim().parse().ok().filter(|interval| *interval > 0)?;
        Some(UpdateHint { interval_us, offset_us: offset.trim().parse().ok() })
    }
}

impl SetInfo {
    /// Parses a directory that arrived as several JSON texts, and returns its sets in the daemon's order.
    ///
    /// # Errors
    /// Fails if a part is not a valid directory.
    pub fn from_directory(parts: &[Vec<u8>]) -> Result<Vec<SetInfo>, StatusError> {
        let mut sets = Vec::new();
        for part in parts {
            let part: Directory = parse(&decode_text(part))?;
            sets.extend(part.directory.into_iter().map(SetInfo::from));
        }
        Ok(sets)
    }
}

/// Returns the first 64 bits of the hexadecimal digest of a schema.
pub(crate) fn short_digest(digest: &str) -> Option<u64> {
    u64::from_str_radix(digest.get(..16)?, 16).ok()
}

#[derive(Deserialize)]
struct Directory {
    directory: Vec<Entry>,
}

/// A set in the JSON format of the directory.
#[derive(Deserialize)]
struct Entry {
    name: String,
    schema: String,
    digest: Option<String>,
    card: Option<u32>,
    flags: String,
    meta_size: u64,
    data_size: u64,
    heap_size: u64,
    timestamp: Timestamp,
    duration: Timestamp,
    /// Some daemons write the ID of the user `nobody` as -1.
    uid: i64,
    gid: i64,
    /// The permissions in the format of `ls -l`.
    perm: String,
    #[serde(deserialize_with = "nullable_list")]
    info: Vec<Info>,
}

#[derive(Deserialize)]
struct Timestamp {
    sec: u64,
    usec: u64,
}

impl Timestamp {
    fn as_micros(&self) -> u64 {
        self.sec.saturating_mul(1_000_000).saturating_add(self.usec)
    }
}

#[derive(Deserialize)]
struct Info {
    key: String,
    #[serde(deserialize_with = "optional_text")]
    value: Option<String>,
}

/// Deserializes a list, treating `null` as empty.
fn nullable_list<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<Info>, D::Error> {
    Ok(Option::deserialize(deserializer)?.unwrap_or_default())
}

impl From<Entry> for SetInfo {
    fn from(entry: Entry) -> SetInfo {
        let hint = entry.info.iter().find(|info| info.key == "updt_hint_us").and_then(|info| info.value.as_deref());
        SetInfo {
            consistent: entry.flags.contains('C'),
            origin: match &entry.flags {
                flags if flags.contains('L') => SetOrigin::Local,
                flags if flags.contains('R') => SetOrigin::Remote,
                _ => SetOrigin::Unknown,
            },
            metrics: entry.digest.as_deref().and_then(short_digest),
            metric_count: entry.card,
            name: entry.name,
            schema: entry.schema,
            meta_size_bytes: entry.meta_size,
            data_size_bytes: entry.data_size,
            heap_size_bytes: entry.heap_size,
            timestamp_us: entry.timestamp.as_micros(),
            duration_us: entry.duration.as_micros(),
            access: SetAccess {
                uid: u32::try_from(entry.uid).unwrap_or(u32::MAX),
                gid: u32::try_from(entry.gid).unwrap_or(u32::MAX),
                mode: entry.perm.bytes().skip(1).fold(0, |mode, letter| mode << 1 | u16::from(letter != b'-')),
            },
            update_hint: hint.and_then(UpdateHint::parse),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hints_are_read_with_and_without_offset() {
        let hint = |interval_us, offset_us| Some(UpdateHint { interval_us, offset_us });
        assert_eq!(UpdateHint::parse("1000000:-20000"), hint(1_000_000, Some(-20_000)));
        assert_eq!(UpdateHint::parse("1000000:"), hint(1_000_000, None));
        assert_eq!(UpdateHint::parse("1000000"), hint(1_000_000, None));
        assert_eq!(UpdateHint::parse("0:0"), None);
        assert_eq!(UpdateHint::parse("often"), None);
    }
}
