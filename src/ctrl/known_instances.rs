//! Remembers where the instances of a cluster listen, so that `maestro_ctrl` finds them while etcd is down.

use std::collections::BTreeMap;
use std::fs;

use crate::cli;
use crate::store::{EtcdOptions, LocalCopies};

const FILE: &str = "instances";

/// The addresses by the members of etcd, and by the name of the cluster there.
type Known = BTreeMap<String, BTreeMap<String, Vec<String>>>;

pub(super) struct KnownInstances {
    /// `None` if this user has no directory for them.
    directory: Option<LocalCopies>,
    etcd: String,
}

impl KnownInstances {
    /// Those of which this etcd has told.
    pub(super) fn by(etcd: &EtcdOptions) -> KnownInstances {
        let directory = cli::state_directory(None).map(LocalCopies::in_directory);
        KnownInstances { directory, etcd: etcd.endpoints.join(",") }
    }

    /// The name of a cluster, and the addresses of its instances. Where none is named, there has to be only one.
    pub(super) fn of(&self, cluster: Option<&str>) -> Option<(String, Vec<String>)> {
        let mut clusters = self.read().remove(&self.etcd)?;
        match cluster {
            Some(cluster) => clusters.remove_entry(cluster),
            None => clusters.pop_first().filter(|_| clusters.is_empty()),
        }
    }

    /// A user who may not write there has to do without.
    pub(super) fn note<'a>(&self, cluster: &str, addresses: impl Iterator<Item = &'a String>) {
        let Some(directory) = &self.directory else { return };
        let before = self.read();
        let mut known = before.clone();
        known.entry(self.etcd.clone()).or_default().insert(cluster.to_owned(), addresses.cloned().collect());
        if known != before {
            let text = serde_json::to_vec(&known).unwrap_or_default();
            let _ = directory.replace(&directory.directory().join(FILE), &text);
        }
    }

    fn read(&self) -> Known {
        let text = self.directory.as_ref().and_then(|copies| fs::read(copies.directory().join(FILE)).ok());
        text.and_then(|text| serde_json::from_slice(&text).ok()).unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_instances_of_another_etcd_or_cluster_are_not_taken_for_those_that_are_meant() {
        let directory = tempfile::tempdir().unwrap();
        let by = |etcd: &str| KnownInstances {
            directory: Some(LocalCopies::in_directory(directory.path().join("state"))),
            etcd: etcd.to_owned(),
        };
        let note = |etcd: &str, cluster: &str, address: &str| by(etcd).note(cluster, [address.to_owned()].iter());
        note("etcd-1:2379", "orion", "node-1:4411");
        note("etcd-1:2379", "orion", "node-2:4411");
        note("etcd-2:2379", "orion", "node-3:4411");
        let found = |cluster: &str, address: &str| Some((cluster.to_owned(), vec![address.to_owned()]));
        assert_eq!(by("etcd-1:2379").of(None), found("orion", "node-2:4411"));
        assert_eq!(by("etcd-2:2379").of(Some("orion")), found("orion", "node-3:4411"));
        assert_eq!(by("etcd-1:2379").of(Some("vega")), None);
        note("etcd-1:2379", "vega", "node-4:4411");
        assert_eq!(by("etcd-1:2379").of(None), None, "there are two");
        assert_eq!(by("etcd-1:2379").of(Some("vega")), found("vega", "node-4:4411"));
    }
}
