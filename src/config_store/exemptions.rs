//! Serializes exemptions (drains and pauses). In etcd, each daemon has a key. Without etcd, they are in a file in the
//! state directory.

use std::collections::BTreeMap;
use std::time::UNIX_EPOCH;

use serde_json::Value;

use super::etcd::{State, StateChanges};
use super::etcd_keys::{StateKey, StateKind};
use crate::config::model::Exemption;
use crate::util::Name;
use crate::util::words::MAX_RFC3339_TIME_MS;

/// The new exemption (drain or pause) of each daemon. `None` removes the exemption.
pub(crate) type ExemptionChanges = BTreeMap<Name, Option<Exemption>>;

pub(crate) fn read_exemptions(state: &State) -> BTreeMap<Name, Exemption> {
    state.entries.iter().map(|(key, text)| (Name::from(key.name.as_str()), parse_exemption(text))).collect()
}

/// Converts drain or pause changes into etcd writes. `kind` is [`StateKind::Drained`] or [`StateKind::Paused`].
pub(crate) fn write_exemptions(kind: StateKind, changes: &ExemptionChanges) -> StateChanges {
    let key = |daemon: &Name| StateKey { kind, name: daemon.to_string(), part: None };
    let text = |exemption: &Exemption| serde_json::to_string(exemption).unwrap_or_default();
    changes.iter().map(|(daemon, exemption)| (key(daemon), exemption.as_ref().map(text))).collect()
}

/// Parses a drain or pause from etcd. Values from earlier releases or manual edits may be only a start time, or empty.
pub(super) fn parse_exemption(text: &str) -> Exemption {
    clamp_times(serde_json::from_str(text).unwrap_or_else(|_| {
        let since = humantime::parse_rfc3339(text).ok().and_then(|since| since.duration_since(UNIX_EPOCH).ok());
        let since_ms = since.and_then(|since| u64::try_from(since.as_millis()).ok());
        Exemption { since_ms, ..Exemption::default() }
    }))
}

/// Parses a drain or pause from a file. Entries from earlier releases may be only a start time, or null.
pub(super) fn parse_file_exemption(value: Value) -> Exemption {
    let since_ms = value.as_u64();
    clamp_times(serde_json::from_value(value).unwrap_or_else(|_| Exemption { since_ms, ..Exemption::default() }))
}

/// Clamps the times to the printable range. Earlier releases stored any end time that `--for` specified.
fn clamp_times(exemption: Exemption) -> Exemption {
    let bound = |time_ms: Option<u64>| time_ms.map(|time_ms| time_ms.min(MAX_RFC3339_TIME_MS));
    Exemption { since_ms: bound(exemption.since_ms), until_ms: bound(exemption.until_ms), ..exemption }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn formats_of_earlier_releases_are_accepted() {
        let since = |since_ms| Exemption { since_ms, ..Exemption::default() };
        assert_eq!(parse_exemption("1970-01-01T00:00:07Z"), since(Some(7_000)));
        assert_eq!(parse_exemption(""), since(None));
        assert_eq!([Value::from(7), Value::Null].map(parse_file_exemption), [since(Some(7)), since(None)]);
        let whole = Exemption { until_ms: Some(9), by: "anna".into(), reason: "DIMM".into(), ..since(Some(7)) };
        let changes = write_exemptions(StateKind::Drained, &BTreeMap::from([("n06".into(), Some(whole.clone()))]));
        assert_eq!(parse_exemption(changes.values().next().unwrap().as_ref().unwrap()), whole);
    }
}
