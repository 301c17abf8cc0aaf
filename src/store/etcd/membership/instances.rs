//! Finds the instances of a cluster, for a program that is none of them.

use super::keeper::read;
use crate::notation::Name;
use crate::store::etcd::holder::Holder;
use crate::store::etcd_keys::ClusterKeys;
use crate::store::{EtcdStore, StoreError};

/// An instance of maestro that is alive.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Instance {
    pub host: Name,
    /// Whether that is this machine.
    pub is_here: bool,
    /// Where it can be asked, `HOST:PORT`; `None` if it does not listen.
    pub address: Option<String>,
    /// The [`process_id`](crate::store::process_id) of the instance.
    pub process_id: String,
}

impl EtcdStore {
    /// The instances of maestro that keep the cluster `prefix`, and where each can be asked.
    ///
    /// # Errors
    ///
    /// [`StoreError::InvalidPrefix`], and those of a connection.
    pub async fn instances(&self, prefix: &str) -> Result<Vec<Instance>, StoreError> {
        let root = ClusterKeys::new(prefix)?.live();
        let found = self.session().call(|client| read(client, root.clone())).await?;
        let holders = found.kvs().iter().filter_map(|entry| Holder::read(entry.value()));
        let told = holders.map(|holder| Instance {
            host: holder.host.as_str().into(),
            is_here: holder.is_here(),
            address: holder.address(&holder.host),
            process_id: holder.id(),
        });
        Ok(told.collect())
    }
}
