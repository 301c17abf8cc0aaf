//! The metric sets in the directory of a daemon ([`crate::ldmsd::protocol::directory`]).

use serde::{Deserialize, Deserializer, Serialize};

use super::field::given;
use super::json::{StatusError, parse};
use crate::ldmsd::codec::request::text_of;

/// A metric set of a daemon, its own or one that it collects.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct SetInfo {
    pub name: String,
    pub schema: String,
    /// Whether no update is under way.
    pub consistent: bool,
    pub origin: SetOrigin,
    /// The size of its description, fetched once.
    pub meta_size_bytes: u64,
    /// The size of its values, fetched at every update.
    pub data_size_bytes: u64,
    /// Stands for its list of metrics: the beginning of the digest. `None` where the daemon does not tell it.
    #[serde(skip)]
    pub metrics: Option<u64>,
    /// The size of its heap (lists and records); 0 where there is none.
    pub heap_size_bytes: u64,
    /// When it was sampled, in microseconds since 1970.
    pub timestamp_us: u64,
    /// How long its last finished sample took, in microseconds.
    #[serde(skip)]
    pub duration_us: u64,
    /// How often it is sampled, where the sampler says so.
    pub update_hint: Option<UpdateHint>,
    #[serde(skip)]
    pub access: SetAccess,
}

/// The owner and the permissions of a metric set.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct SetAccess {
    pub uid: u32,
    pub gid: u32,
    pub mode: u16,
}

impl SetAccess {
    pub fn is_world_readable(self) -> bool {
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
    /// The daemon does not say.
    Unknown,
}

/// How often a metric set is sampled.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize)]
pub struct UpdateHint {
    pub interval_us: u64,
    /// The offset from the full multiple of the interval, in microseconds; `None` where the sampler is not tied to the
    /// clock.
    pub offset_us: Option<i64>,
}

impl UpdateHint {
    /// Reads `interval:offset`, both in microseconds. The offset may be missing.
    pub fn parse(text: &str) -> Option<UpdateHint> {
        let (interval, offset) = text.split_once(':').unwrap_or((text, ""));
        let interval_us = interval.trim().parse().ok().filter(|interval| *interval > 0)?;
        Some(UpdateHint { interval_us, offset_us: offset.trim().parse().ok() })
    }
}

impl SetInfo {
    /// The sets of a directory that came in several JSON texts, in the order of the daemon.
    ///
    /// # Errors
    /// A text is no directory.
    pub fn from_directory(parts: &[Vec<u8>]) -> Result<Vec<SetInfo>, StatusError> {
        let mut sets = Vec::new();
        for part in parts {
            let part: Directory = parse(&text_of(part))?;
            sets.extend(part.directory.into_iter().map(SetInfo::from));
        }
        Ok(sets)
    }
}

#[derive(Deserialize)]
struct Directory {
    #[serde(default)]
    directory: Vec<Entry>,
}

/// A set as the daemon writes it.
#[derive(Deserialize)]
struct Entry {
    name: String,
    #[serde(default)]
    schema: String,
    #[serde(default)]
    digest: String,
    #[serde(default)]
    flags: String,
    #[serde(default)]
    meta_size: u64,
    #[serde(default)]
    data_size: u64,
    #[serde(default)]
    heap_size: u64,
    #[serde(default)]
    timestamp: Timestamp,
    #[serde(default)]
    duration: Timestamp,
    /// Some daemons write the ID of nobody as -1.
    #[serde(default)]
    uid: i64,
    #[serde(default)]
    gid: i64,
    /// As `ls -l` shows it.
    #[serde(default)]
    perm: String,
    #[serde(default, deserialize_with = "list_or_nothing")]
    info: Vec<Info>,
}

#[derive(Deserialize, Default)]
#[serde(default)]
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
    #[serde(default, deserialize_with = "given")]
    value: Option<String>,
}

/// `null` stands for an empty list.
fn list_or_nothing<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<Info>, D::Error> {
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
            metrics: entry.digest.get(..16).and_then(|begins| u64::from_str_radix(begins, 16).ok()),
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

    #[test]
    fn a_set_that_tells_little_is_still_a_set() {
        let sets =
            SetInfo::from_directory(&[br#"{"directory":[{"name":"a"}]}"#.to_vec(), br#"{"directory":[]}"#.to_vec()]);
        let sets = sets.unwrap();
        assert_eq!((sets.len(), sets[0].name.as_str(), sets[0].origin), (1, "a", SetOrigin::Unknown));
        assert_eq!(sets[0].update_hint, None);
    }
}
