//! Remembers what maestro had created on aggregators that have left the configuration.
//!
//! Such an aggregator keeps running. If it is added again, everything that has left the configuration in the meantime
//! must be removed from it, or it would keep collecting.

use std::collections::BTreeSet;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::Checkpoint;
use crate::config::model::Cluster;
use crate::desired::{DaemonRecord, IndexedCluster};
use crate::util::{Name, NameSet, WallTime};

/// How long an aggregator is remembered after it has left.
const RETENTION: Duration = Duration::from_secs(30 * 24 * 3_600);
/// The longest hostlist of producers that is remembered. etcd limits a request to 1.5 MiB.
const MAX_HOSTLIST_BYTES: usize = 512 << 10;

/// The part of a checkpoint entry that only a removed aggregator has.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Departure {
    /// In milliseconds since the epoch.
    pub at_ms: u64,
    /// The producers that the aggregator may have.
    pub producers: NameSet,
}

impl Checkpoint {
    /// Replaces the record of an aggregator that has left the configuration by just the list of objects that maestro
    /// created on it. `previous` is the configuration that still had it.
    pub(super) fn record_departure(
        &mut self,
        name: &Name,
        record: DaemonRecord,
        previous: &IndexedCluster,
        now: WallTime,
    ) {
        let listed = record.groups.iter().flat_map(|group| self.parts(group)).flat_map(|part| part.names.iter());
        let configured = previous.group_of(name).into_iter().flat_map(|group| group.producers.keys());
        let earlier = self.departures.get(name).into_iter().flat_map(|departure| departure.producers.iter());
        let mut producers: NameSet = listed.chain(configured).chain(earlier).cloned().collect();
        if producers.folded().len() > MAX_HOSTLIST_BYTES {
            producers = NameSet::default();
        }
        self.departures.insert(name.clone(), Departure { at_ms: now.as_millis(), producers });
        // Another cluster may use the daemon meanwhile, so what it was sent is forgotten.
        let inventory = DaemonRecord { address: record.address, has: record.has, ..DaemonRecord::default() };
        self.daemons.insert(name.clone(), inventory);
        self.write_daemon(name);
    }

    /// Forgets the aggregators that left long ago, and those whose name now stands for another daemon.
    pub(super) fn expire_departures(&mut self, cluster: &Cluster, now: WallTime) {
        let oldest_ms = (now - RETENTION).as_millis();
        let is_obsolete = |name: &Name, departure: &mut Departure| match cluster.daemons.get(name) {
            Some(daemon) => daemon.control_address().as_ref() != self.daemons.get(name).map(|record| &record.address),
            None => departure.at_ms < oldest_ms,
        };
        let obsolete: BTreeSet<Name> = self.departures.extract_if(.., is_obsolete).map(|(name, _)| name).collect();
        for name in obsolete {
            self.daemons.remove(&name);
            self.delete_daemon(name);
        }
    }
}
