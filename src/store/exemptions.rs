//! How what operators say of daemons is written: in etcd a key for each daemon, without etcd a file of the state directory.

use std::collections::BTreeMap;
use std::time::UNIX_EPOCH;

use serde_json::Value;

use super::etcd::{State, StateChanges};
use super::etcd_keys::{StateKey, StateKind};
use crate::cluster::Exemption;
use crate::notation::Name;
use crate::notation::words::LATEST_MS;

/// What operators say of daemons from now on; `None` ends what they have said.
pub type ExemptionChanges = BTreeMap<Name, Option<Exemption>>;

pub fn read_exemptions(state: &State) -> BTreeMap<Name, Exemption> {
    state.entries.iter().map(|(key, text)| (Name::from(key.name.as_str()), understood(text))).collect()
}

/// The changes in etcd; of a `kind`, drained or paused.
pub fn write_exemptions(kind: StateKind, changes: &ExemptionChanges) -> StateChanges {
    let key = |daemon: &Name| StateKey { kind, name: daemon.to_string(), part: None };
    let text = |exemption: &Exemption| serde_json::to_string(exemption).unwrap_or_default();
    changes.iter().map(|(daemon, exemption)| (key(daemon), exemption.as_ref().map(text))).collect()
}

/// An earlier release, or somebody by hand, has written only the time of the beginning, or nothing.
pub(super) fn understood(text: &str) -> Exemption {
    bounded(serde_json::from_str(text).unwrap_or_else(|_| {
        let since = humantime::parse_rfc3339(text).ok().and_then(|since| since.duration_since(UNIX_EPOCH).ok());
        let since_ms = since.and_then(|since| u64::try_from(since.as_millis()).ok());
        Exemption { since_ms, ..Exemption::default() }
    }))
}

/// The same of a file.
pub(super) fn understood_in_file(value: Value) -> Exemption {
    let since_ms = value.as_u64();
    bounded(serde_json::from_value(value).unwrap_or_else(|_| Exemption { since_ms, ..Exemption::default() }))
}

/// Limits the times to those that can be printed. Earlier releases stored any end that `--for` gave them.
fn bounded(exemption: Exemption) -> Exemption {
    let bound = |time_ms: Option<u64>| time_ms.map(|time_ms| time_ms.min(LATEST_MS));
    Exemption { since_ms: bound(exemption.since_ms), until_ms: bound(exemption.until_ms), ..exemption }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_earlier_releases_have_written_holds() {
        let since = |since_ms| Exemption { since_ms, ..Exemption::default() };
        assert_eq!(understood("1970-01-01T00:00:07Z"), since(Some(7_000)));
        assert_eq!(understood(""), since(None));
        assert_eq!([Value::from(7), Value::Null].map(understood_in_file), [since(Some(7)), since(None)]);
        let whole = Exemption { until_ms: Some(9), by: "anna".into(), reason: "DIMM".into(), ..since(Some(7)) };
        let changes = write_exemptions(StateKind::Drained, &BTreeMap::from([("n06".into(), Some(whole.clone()))]));
        assert_eq!(understood(changes.values().next().unwrap().as_ref().unwrap()), whole);
    }
}
