//! Stores cluster configurations in etcd.
//!
//! All etcd members are equivalent: a request goes to one member, and also to the next if the first does not respond. A
//! save writes only the changed keys, and `last_updated` last. A load reads at the revision of `last_updated`. A reader
//! therefore sees a complete configuration or none, even during a save or after a save was aborted.

mod account;
mod certificates;
mod changes;
mod connection;
mod editions;
mod errors;
mod exemption_keys;
mod fault;
mod holder;
mod lease_clock;
mod lock;
mod members;
mod membership;
mod mirror;
mod options;
mod pages;
mod read;
mod save;
mod session;
mod state;
mod timeline;
mod tls_requirements;
mod transactions;
mod watch;
mod writer;

use std::path::PathBuf;
use std::sync::Arc;
use std::time::SystemTime;

use etcd_client::{Client, StatusResponse, Txn, TxnOp};
pub use exemption_keys::ExemptionKeys;
pub(crate) use holder::{machine_id, process_id};
pub use lease_clock::LeaseInstant;
pub use lock::Progress;
pub use membership::{Absence, Instance, LiveKey, LiveMember, Membership, Presence, Publication, Topic};
pub use mirror::Lost;
pub use options::{EtcdOptions, Login, TlsFiles};
pub use save::{SaveOptions, SaveReport};
pub use state::{FencingToken, State, StateChanges, StateStore};
use tokio::sync::Notify;
pub use watch::WatchEvent;

use super::etcd_keys::ClusterKeys;
use super::{Edition, Snapshot, StoreError};
use crate::util::printable::shell_quoted;
pub use errors::Cause;
use errors::{ErrorClass, classify};
use members::{Etcd, Members};
use session::{Session, Timeouts};
use timeline::Timeline;

/// The configurations of clusters in etcd. Cheap to clone.
#[derive(Debug, Clone)]
pub struct EtcdStore {
    etcd: Arc<Etcd>,
    /// The address of this process's status server, if it has one.
    address: Option<String>,
    /// The session that all operations share. Without it, each operation has its own.
    shared: Option<Session>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Space {
    /// The size of the etcd database.
    pub size_bytes: u64,
    /// Whether etcd refuses all writes for lack of space.
    pub is_full: bool,
    /// Whether etcd refuses all writes because its members have different data.
    pub is_corrupt: bool,
}

impl EtcdStore {
    /// Creates a store. Reads the TLS files, but does not connect, so an unreachable etcd is detected only by the first
    /// operation.
    ///
    /// # Errors
    ///
    /// [`StoreError::NoMember`]; [`StoreError::TlsFile`] if a certificate or key is unusable.
    pub fn new(options: &EtcdOptions) -> Result<EtcdStore, StoreError> {
        let etcd = Etcd {
            members: tokio::sync::watch::Sender::new(Members::new(options)?),
            out_of_space: Notify::new(),
            timeline: Timeline::default(),
        };
        Ok(EtcdStore { etcd: Arc::new(etcd), address: None, shared: None })
    }

    /// Like [`EtcdStore::new`], for a short-lived command: all operations share one connection.
    ///
    /// # Errors
    ///
    /// The errors of [`EtcdStore::new`].
    pub fn for_command(options: &EtcdOptions) -> Result<EtcdStore, StoreError> {
        let store = EtcdStore::new(options)?;
        Ok(EtcdStore { shared: Some(Session::new(&store.etcd, Timeouts::FOR_COMMANDS)), ..store })
    }

    /// Returns a copy of the store that publishes `address` (`HOST:PORT`) as this instance's status server in
    /// [`EtcdStore::join`] and [`EtcdStore::claim`].
    pub(crate) fn listening_at(&self, address: Option<String>) -> EtcdStore {
        EtcdStore { address, ..self.clone() }
    }

    /// Returns the `HOST:PORT` of each etcd member.
    pub fn endpoints(&self) -> Vec<String> {
        self.etcd.members().endpoints.clone()
    }

    /// Returns the options with which `maestro_ctrl` selects this etcd and the cluster `prefix`, each after a space.
    pub(crate) fn selector(&self, prefix: Option<&str>) -> String {
        let file = self.etcd.members().file.as_ref().map(|file| format!(" --cluster {}", shell_quoted(file.display())));
        file.into_iter().chain(prefix.map(|prefix| format!(" --prefix {}", shell_quoted(prefix)))).collect()
    }

    /// Replaces the connection options for all later requests of this store and its clones. A watch moves if its member
    /// is no longer listed. On error, the previous options stay active.
    ///
    /// # Errors
    ///
    /// The errors of [`EtcdStore::new`].
    pub fn reconfigure(&self, options: &EtcdOptions) -> Result<(), StoreError> {
        self.etcd.members.send_replace(Members::new(options)?);
        Ok(())
    }

    /// Loads the configuration of the cluster `prefix` as of its last completed save. Returns `None` if etcd has no
    /// keys for it.
    ///
    /// # Errors
    ///
    /// [`StoreError::HalfSaved`] if only the remains of an incomplete save are left; [`StoreError::InvalidPrefix`],
    /// [`StoreError::NotText`]; and connection errors.
    pub async fn load(&self, prefix: &str) -> Result<Option<Snapshot>, StoreError> {
        read::load(&self.session(), &ClusterKeys::new(prefix)?).await
    }

    /// Returns the retained editions (saved configuration versions) of the cluster `prefix`, newest first. If the
    /// cluster exists, one of them is marked as current.
    ///
    /// # Errors
    ///
    /// [`StoreError::InvalidPrefix`], and connection errors.
    pub async fn editions(&self, prefix: &str) -> Result<Vec<Edition>, StoreError> {
        editions::read(&self.session(), &ClusterKeys::new(prefix)?).await
    }

    /// Waits until etcd has refused a write for lack of space.
    pub(crate) async fn until_write_is_refused(&self) {
        self.etcd.out_of_space.notified().await;
    }

    /// Returns whether etcd refuses all writes for lack of space, which lasts until an operator disarms the alarm.
    /// Returns `false` if no member responds.
    pub async fn is_out_of_space(&self) -> bool {
        match self.space().await {
            Ok(Some(space)) => space.is_full,
            // Without permission for `Status`, probe with a write. The lease expires automatically.
            Ok(None) => {
                let write =
                    self.session().call(|mut client: Client| async move { client.lease_grant(1, None).await }).await;
                matches!(write, Err(StoreError::NoSpace { .. }))
            }
            Err(_) => false,
        }
    }

    /// Returns the database size and alarms of etcd, or `None` if etcd reports them only to administrators.
    ///
    /// # Errors
    ///
    /// Connection errors.
    pub async fn space(&self) -> Result<Option<Space>, StoreError> {
        let query = |mut client: Client| async move {
            match client.status().await {
                Err(error) if classify(&error) == ErrorClass::Denied => Ok(None),
                status => status.map(Some),
            }
        };
        let has_alarm = |status: &StatusResponse, alarm| status.errors().iter().any(|error| error.contains(alarm));
        let space = |status: StatusResponse| Space {
            size_bytes: u64::try_from(status.db_size()).unwrap_or_default(),
            is_full: has_alarm(&status, "NOSPACE"),
            is_corrupt: has_alarm(&status, "CORRUPT"),
        };
        Ok(self.session().call(query).await?.map(space))
    }

    /// Reads one key under each of the two roots of the cluster `prefix`.
    ///
    /// # Errors
    ///
    /// [`StoreError::Denied`], [`StoreError::InvalidPrefix`], and connection errors.
    pub(crate) async fn check_access(&self, prefix: &str) -> Result<(), StoreError> {
        let keys = ClusterKeys::new(prefix)?;
        let reads = [keys.last_updated_key(), keys.live_keys_root()].map(|key| TxnOp::get(key, None));
        self.session().transact(&Txn::new().and_then(reads)).await.map(drop)
    }

    /// Reads the TLS files, and returns those whose certificates expire soon, with the time of the expiry.
    pub(crate) async fn expiring_certificates(&self) -> Vec<(PathBuf, SystemTime)> {
        match &self.etcd.members().certificates {
            Some(certificates) => certificates.expiring().await,
            None => Vec::new(),
        }
    }

    pub(crate) fn timeline(&self) -> &Timeline {
        &self.etcd.timeline
    }

    fn session(&self) -> Session {
        self.shared.clone().unwrap_or_else(|| Session::new(&self.etcd, Timeouts::DEFAULT))
    }
}
