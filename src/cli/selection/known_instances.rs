//! Caches the addresses of a cluster's maestro instances in a file, so that `maestro_ctrl` finds them while etcd is
//! down.

use std::collections::BTreeMap;
use std::fs;

use crate::cli;
use crate::config_store::{EtcdOptions, LocalCopies};

const CACHE_FILE_NAME: &str = "instances";

/// The content of the cache file: maestro addresses, keyed by the etcd endpoints and then by the cluster name.
type CachedAddresses = BTreeMap<String, BTreeMap<String, Vec<String>>>;

pub(crate) struct KnownInstances {
    /// `None` if this user has no state directory.
    directory: Option<LocalCopies>,
    etcd: String,
}

impl KnownInstances {
    /// Returns the cache for the clusters in this etcd.
    pub(crate) fn for_etcd(etcd: &EtcdOptions) -> KnownInstances {
        let directory = cli::state_directory(None).map(LocalCopies::in_directory);
        KnownInstances { directory, etcd: etcd.endpoints.join(",") }
    }

    /// Returns the name of a cluster and the addresses of its instances. If `cluster` is `None`, the cache must contain
    /// exactly one cluster.
    pub(crate) fn get(&self, cluster: Option<&str>) -> Option<(String, Vec<String>)> {
        let mut clusters = self.read().remove(&self.etcd)?;
        match cluster {
            Some(cluster) => clusters.remove_entry(cluster),
            None if clusters.len() == 1 => clusters.pop_first(),
            None => None,
        }
    }

    /// Stores the addresses of a cluster's maestro instances. Write errors are ignored, because the cache is optional.
    pub(crate) fn record<'a>(&self, cluster: &str, addresses: impl Iterator<Item = &'a String>) {
        let Some(directory) = &self.directory else { return };
        let before = self.read();
        let mut known = before.clone();
        known.entry(self.etcd.clone()).or_default().insert(cluster.to_owned(), addresses.cloned().collect());
        if known != before {
            let text = serde_json::to_vec(&known).unwrap_or_default();
            let _ = directory.replace(&directory.directory().join(CACHE_FILE_NAME), &text);
        }
    }

    fn read(&self) -> CachedAddresses {
        let text = self.directory.as_ref().and_then(|copies| fs::read(copies.directory().join(CACHE_FILE_NAME)).ok());
        text.and_then(|text| serde_json::from_slice(&text).ok()).unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_are_cached_per_etcd_and_cluster() {
        let directory = tempfile::tempdir().unwrap();
        let for_etcd = |etcd: &str| KnownInstances {
            directory: Some(LocalCopies::in_directory(directory.path().join("state"))),
            etcd: etcd.to_owned(),
        };
        let record =
            |etcd: &str, cluster: &str, address: &str| for_etcd(etcd).record(cluster, [address.to_owned()].iter());
        record("etcd-1:2379", "orion", "node-1:4411");
        record("etcd-1:2379", "orion", "node-2:4411");
        record("etcd-2:2379", "orion", "node-3:4411");
        let found = |cluster: &str, address: &str| Some((cluster.to_owned(), vec![address.to_owned()]));
        assert_eq!(for_etcd("etcd-1:2379").get(None), found("orion", "node-2:4411"));
        assert_eq!(for_etcd("etcd-2:2379").get(Some("orion")), found("orion", "node-3:4411"));
        assert_eq!(for_etcd("etcd-1:2379").get(Some("vega")), None);
        record("etcd-1:2379", "vega", "node-4:4411");
        assert_eq!(for_etcd("etcd-1:2379").get(None), None, "there are two");
        assert_eq!(for_etcd("etcd-1:2379").get(Some("vega")), found("vega", "node-4:4411"));
    }
}
