//! Keeps configurations in etcd.
//!
//! All members of the etcd cluster are equal: the store asks one of them, and the next one as well when that does not
//! answer. A configuration is saved by difference, with `last_updated` last, and read as it was when `last_updated` was
//! written. So a reader sees a whole configuration or none, even while a save is running or after a save died half way.

mod certificates;
mod changes;
mod connection;
mod editions;
mod errors;

mod holder;
mod lock;
mod members;
mod membership;
mod mirror;
mod moment;
mod options;
mod pages;
mod read;
mod save;
mod session;
mod state;
mod watch;
mod writer;

use std::sync::Arc;

use etcd_client::{Client, StatusResponse};
pub use holder::{machine_id, process_id};
pub use lock::Progress;
pub use membership::{Absence, Instance, LiveKey, LiveMember, Membership, Presence, Publication, Topic};
pub use mirror::Lost;
pub use moment::Moment;
pub use options::{EtcdOptions, Login, TlsFiles};
pub use save::{Objection, SaveReport, SaveTerms};
pub use state::{FencingToken, State, StateChanges, StateStore};
use tokio::sync::Notify;
pub use watch::WatchEvent;

use super::etcd_keys::ClusterKeys;
use super::{Edition, Snapshot, StoreError};
pub use errors::Cause;
use errors::{Meaning, meaning};
use members::{Etcd, Members};
use session::{Patience, Session};

/// The configurations of clusters in etcd. Cheap to clone.
#[derive(Debug, Clone)]
pub struct EtcdStore {
    etcd: Arc<Etcd>,
    /// Where the process that uses this store listens, if it is a maestro that does.
    address: Option<String>,
    /// The connections that all operations share. Without them, each operation connects on its own.
    shared: Option<Session>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Space {
    /// The size of its database.
    pub size_bytes: u64,
    /// Whether it refuses all writes for lack of space.
    pub is_full: bool,
    /// Whether it refuses them because its members have different data.
    pub is_corrupt: bool,
}

impl EtcdStore {
    /// Prepares access to etcd. Reads the TLS files, but does not connect: only the operations show whether etcd
    /// answers.
    ///
    /// # Errors
    ///
    /// [`StoreError::NoMember`]; [`StoreError::TlsFile`] if a certificate or key cannot be read.
    pub fn new(options: &EtcdOptions) -> Result<EtcdStore, StoreError> {
        let etcd =
            Etcd { members: tokio::sync::watch::Sender::new(Members::new(options)?), out_of_space: Notify::new() };
        Ok(EtcdStore { etcd: Arc::new(etcd), address: None, shared: None })
    }

    /// Like [`EtcdStore::new`], for a short-lived command: all operations share one connection.
    ///
    /// # Errors
    ///
    /// Those of [`EtcdStore::new`].
    pub fn for_command(options: &EtcdOptions) -> Result<EtcdStore, StoreError> {
        let store = EtcdStore::new(options)?;
        Ok(EtcdStore { shared: Some(Session::new(&store.etcd, Patience::OF_COMMANDS)), ..store })
    }

    /// The same store for a maestro that can be asked at `address`, `HOST:PORT`. It tells others so when it takes a place
    /// with [`EtcdStore::join`] or [`EtcdStore::claim`].
    pub fn listening_at(&self, address: Option<String>) -> EtcdStore {
        EtcdStore { address, ..self.clone() }
    }

    /// `HOST:PORT` of each member.
    pub fn endpoints(&self) -> Vec<String> {
        self.etcd.members().endpoints.clone()
    }

    /// Reaches etcd with other options from now on. They hold for every later request of this store and its clones;
    /// watches go on. If there is an error, the former options stay in force.
    ///
    /// # Errors
    ///
    /// Those of [`EtcdStore::new`].
    pub fn reconfigure(&self, options: &EtcdOptions) -> Result<(), StoreError> {
        self.etcd.members.send_replace(Members::new(options)?);
        Ok(())
    }

    /// The configuration of the cluster `prefix` as its last completed save left it; `None` if etcd has nothing of it.
    ///
    /// # Errors
    ///
    /// [`StoreError::HalfSaved`] if only the remains of an incomplete save are left; [`StoreError::InvalidPrefix`],
    /// [`StoreError::NotText`]; and those of a connection.
    pub async fn load(&self, prefix: &str) -> Result<Option<Snapshot>, StoreError> {
        read::load(&self.session(), &ClusterKeys::new(prefix)?).await
    }

    /// The last editions of the configuration of the cluster `prefix`, the newest first. One is the present one if the
    /// cluster is there.
    ///
    /// # Errors
    ///
    /// [`StoreError::InvalidPrefix`], and those of a connection.
    pub async fn editions(&self, prefix: &str) -> Result<Vec<Edition>, StoreError> {
        editions::read(&self.session(), &ClusterKeys::new(prefix)?).await
    }

    /// Waits until etcd has refused a write for lack of space.
    pub async fn until_out_of_space(&self) {
        while !self.is_out_of_space().await {
            self.etcd.out_of_space.notified().await;
        }
    }

    /// Whether etcd refuses all writes for lack of space. It does so from the moment when its space ran out until an
    /// operator has lifted its alarm. If no member answers, nothing is known, and the result is `false`.
    pub async fn is_out_of_space(&self) -> bool {
        match self.space().await {
            Ok(Some(space)) => space.is_full,
            // A user without the rights for `Status` learns it from a refused write. This lease ends by itself.
            Ok(None) => {
                let write =
                    self.session().call(|mut client: Client| async move { client.lease_grant(1, None).await }).await;
                matches!(write, Err(StoreError::NoSpace { .. }))
            }
            Err(_) => false,
        }
    }

    /// How much space etcd has; `None` if it tells that only to administrators.
    ///
    /// # Errors
    ///
    /// Those of a connection.
    pub async fn space(&self) -> Result<Option<Space>, StoreError> {
        let ask = |mut client: Client| async move {
            match client.status().await {
                Err(error) if meaning(&error) == Meaning::Denied => Ok(None),
                status => status.map(Some),
            }
        };
        let has_alarm = |status: &StatusResponse, alarm| status.errors().iter().any(|error| error.contains(alarm));
        let space = |status: StatusResponse| Space {
            size_bytes: u64::try_from(status.db_size()).unwrap_or_default(),
            is_full: has_alarm(&status, "NOSPACE"),
            is_corrupt: has_alarm(&status, "CORRUPT"),
        };
        Ok(self.session().call(ask).await?.map(space))
    }

    fn session(&self) -> Session {
        self.shared.clone().unwrap_or_else(|| Session::new(&self.etcd, Patience::USUAL))
    }
}
