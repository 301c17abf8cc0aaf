//! Lists the running maestro instances of a cluster, for a client such as `maestro_ctrl`.

use super::keep_alive::read;
use crate::config_store::etcd::holder::Holder;
use crate::config_store::etcd_keys::ClusterKeys;
use crate::config_store::{EtcdStore, StoreError};
use crate::util::Name;

/// A running maestro instance.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Instance {
    pub host: Name,
    /// Whether the instance runs on this machine.
    pub is_here: bool,
    /// The address of its status server as `HOST:PORT`, or `None` if it does not listen.
    pub address: Option<String>,
    /// The [`process_id`](crate::config_store::process_id) of the instance.
    pub process_id: String,
}

impl EtcdStore {
    /// Returns the maestro instances that are registered for the cluster `prefix`.
    ///
    /// # Errors
    ///
    /// [`StoreError::InvalidPrefix`], and connection errors.
    pub async fn instances(&self, prefix: &str) -> Result<Vec<Instance>, StoreError> {
        let root = ClusterKeys::new(prefix)?.live_keys_root();
        let found = self.session().call(|client| read(client, root.clone())).await?;
        let holders = found.kvs().iter().filter_map(|entry| Holder::read(entry.value()));
        let instances = holders.map(|holder| Instance {
            host: holder.host.as_str().into(),
            is_here: holder.is_here(),
            address: holder.address(&holder.host),
            process_id: holder.id(),
        });
        Ok(instances.collect())
    }
}
