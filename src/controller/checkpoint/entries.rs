//! The entries of the checkpoint, as they are read from and written to etcd or the state directory.

use std::collections::BTreeMap;
use std::ops::Deref;

use serde::{Deserialize, Serialize};

use super::blocked_paths::BlockedPaths;
use super::departures::Departure;
use crate::config::model::AdvertisedDaemons;
use crate::controller::facts::view::Outage;
use crate::desired::DaemonRecord;
use crate::util::{MonoTime, Name, NameSet};

/// The whole checkpoint, or a part of it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct CheckpointEntries {
    pub daemons: BTreeMap<Name, DaemonEntry>,
    /// The producers of each group, by group name and part number.
    pub producers: BTreeMap<(Name, u16), HomeAssignment>,
    /// The notifications that have been sent, in the form of [`crate::report::EventRecorder::notification_state`].
    pub told: Option<String>,
}

/// The record of a daemon, and its current outage. Releases that know no outages read the entry as a plain record.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DaemonEntry {
    /// Empty if the daemon has never been configured.
    #[serde(flatten)]
    pub record: DaemonRecord,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub down: Option<Outage>,
    /// The aggregator has failed or restarted, and no maestro instance has reported the end of its failover. Older
    /// releases ignore this field.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub failover_open: bool,
    /// Set for an aggregator that has left the configuration. Older releases ignore this field, report the
    /// removal again, and delete the entry.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub left: Option<Departure>,
    /// Set for an aggregator that responds, but fails to deliver. Older releases ignore this field.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub blocked: Option<BlockedPaths>,
}

impl Deref for DaemonEntry {
    type Target = DaemonRecord;

    fn deref(&self) -> &DaemonRecord {
        &self.record
    }
}

/// Producers that have the same preferred aggregator.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "StoredAssignment")]
pub struct HomeAssignment {
    /// The preferred aggregator; `None` for producers that have been removed from the configuration.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub home: Option<Name>,
    pub names: NameSet,
    /// The daemons behind those `names` that are advertised producers. Older releases ignore this field.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub daemons: AdvertisedDaemons,
}

#[derive(Deserialize)]
#[serde(untagged)]
enum StoredAssignment {
    Current {
        home: Option<Name>,
        names: NameSet,
        #[serde(default)]
        daemons: AdvertisedDaemons,
    },
    /// Earlier releases wrote only the names.
    Legacy(NameSet),
}

impl From<StoredAssignment> for HomeAssignment {
    fn from(stored: StoredAssignment) -> HomeAssignment {
        match stored {
            StoredAssignment::Current { home, names, daemons } => HomeAssignment { home, names, daemons },
            StoredAssignment::Legacy(names) => HomeAssignment { names, ..HomeAssignment::default() },
        }
    }
}

/// A request to the writer of the checkpoint.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CheckpointWrite {
    /// Replaces the entry of a daemon. `None` deletes it.
    Daemon { daemon: Name, record: Option<Box<DaemonEntry>> },
    /// Replaces one part of a group's list of producers. `None` deletes it.
    Producers { group: Name, part: u16, producers: Option<HomeAssignment> },
    /// Asks for an [`Event::RecordSaved`](crate::controller::Event::RecordSaved) once the earlier changes are stored.
    /// Commands are waiting for that.
    Confirm { daemon: Name, requested_at: MonoTime },
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn daemon_entry_is_compatible_with_the_records_of_earlier_releases() {
        let stored = [
            include_str!("../../../tests/fixtures/checkpoints/8abc112.json"),
            include_str!("../../../tests/fixtures/checkpoints/d606c81.json"),
        ];
        for text in stored {
            let values: BTreeMap<String, serde_json::Value> = serde_json::from_str(text).unwrap();
            for (_, value) in values.iter().filter(|(key, _)| key.starts_with("daemons/")) {
                let record: DaemonRecord = serde_json::from_str(&value.to_string()).unwrap();
                let mut entry: DaemonEntry = serde_json::from_str(&value.to_string()).unwrap();
                assert_eq!(entry, DaemonEntry { record: record.clone(), ..DaemonEntry::default() });

                entry.down = Some(Outage { since_ms: 7, is_older: true });
                let written = serde_json::to_string(&entry).unwrap();
                assert_eq!(serde_json::from_str::<DaemonEntry>(&written).unwrap(), entry);
                assert_eq!(serde_json::from_str::<DaemonRecord>(&written).unwrap(), record);
            }
        }
    }

    #[test]
    fn list_from_an_earlier_release_is_read_without_a_home() {
        let legacy: HomeAssignment = serde_json::from_str(r#"["node-1", ["node-", "7", "9", ""]]"#).unwrap();
        assert_eq!(legacy.home, None);
        assert_eq!(legacy.names.len(), 4);
        let current = HomeAssignment {
            home: Some("a-1".into()),
            names: [Name::from("node-1:411")].into_iter().collect(),
            daemons: [("node-1:411".into(), "node-1".into())].into(),
        };
        assert_eq!(serde_json::from_str::<HomeAssignment>(&serde_json::to_string(&current).unwrap()).unwrap(), current);
    }
}
