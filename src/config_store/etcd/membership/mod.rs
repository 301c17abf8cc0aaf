//! Membership of maestro instances in etcd: which instances are alive, and what they publish to each other. In this
//! module, a *member* is a maestro instance, not an etcd server.
//!
//! ```text
//! /maestro/PREFIX/instances/live/HOST:PORT               the live key: exists while the member's lease is valid
//! /maestro/PREFIX/instances/live/alone                   the live key of a standalone instance
//! /maestro/PREFIX/instances/itself/HOST:PORT             the member's own record, on the same lease
//! /maestro/PREFIX/instances/samplers/HOST:PORT/SAMPLER   the member's report on a sampler, on the same lease
//! /maestro/PREFIX/instances/cohorts/HOST:PORT/KEY        its report on daemons that are alike, on the same lease
//! /maestro/PREFIX/instances/findings/HOST:PORT           the problems of its daemons, on the same lease
//! /maestro/PREFIX/instances/plugins/HOST:PORT            how plugins behave on its daemons, on the same lease
//! /maestro/PREFIX/instances/writing/HOST:PORT            keeps the member's writes in order, on the same lease
//! ```
//!
//! When a member dies, its published values expire with its lease. Every write is a transaction that succeeds only
//! while the live key is the one that the writer created. A member whose lease has expired therefore cannot write.

mod follow;
mod instances;
mod keep_alive;
mod own_keys;
mod publish;
mod successor;

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use serde_json::Value;
use tokio::sync::{Notify, mpsc};
use tokio::task::JoinSet;

pub use self::instances::Instance;
pub use self::keep_alive::LiveKey;
use self::own_keys::{ALONE, LocalMember, MemberKey};
use self::publish::Publisher;
use super::lease_clock::LeaseInstant;
use super::session::{Session, Timeouts};
use crate::config_store::etcd_keys::ClusterKeys;
use crate::config_store::{EtcdStore, StoreError};
use crate::util::Name;

/// The capacity of the channel for changes to the values that maestro instances publish in etcd.
const PUBLICATION_QUEUE_LENGTH: usize = 1024;

/// Whether etcd counts this maestro instance as alive.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Presence {
    /// The instance is not registered, or its state is unknown.
    Absent(Absence),
    /// This maestro instance is registered in etcd.
    Present {
        /// The revision at which the instance registered, which orders the members. Each registration has a new one.
        since_revision: i64,
        /// No other instance can have replaced this one before this time. Each heartbeat extends it.
        valid_until: LeaseInstant,
        /// The live maestro instances, including this one.
        live: Vec<LiveMember>,
        /// The error of the last heartbeat, or `None` if it succeeded.
        problem: Option<String>,
    },
}

impl Presence {
    /// Returns whether it is certain that no other instance has replaced this one.
    pub fn is_valid(&self) -> bool {
        matches!(self, Presence::Present { valid_until, .. } if LeaseInstant::now() < *valid_until)
    }
}

/// Why etcd does not count this maestro instance as alive.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Absence {
    /// The first attempt to register has not finished.
    Starting,
    /// A conflicting instance is registered. `address` is where this host can reach its status server.
    Occupied { holder: String, address: Option<String> },
    /// No conflicting instance is registered, but etcd refused the registration for this reason.
    Refused(String),
    /// etcd does not let this instance read who is registered, for this reason.
    Denied(String),
    /// The registration state could not be determined, for this reason.
    Unknown(String),
}

impl fmt::Display for Absence {
    /// Writes the reason, or nothing for `Starting`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Absence::Starting => Ok(()),
            Absence::Occupied { holder, .. } => write!(f, "{holder}; waiting for that instance to exit"),
            Absence::Refused(reason) | Absence::Denied(reason) | Absence::Unknown(reason) => f.write_str(reason),
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LiveMember {
    /// The name of the maestro instance, `HOST:PORT`.
    pub name: Name,
    /// The etcd revision at which the maestro instance registered. Instances are ordered by it.
    pub since_revision: i64,
    /// The address of its status server as `HOST:PORT`, if it has one.
    pub address: Option<String>,
}

/// What a value that a maestro instance publishes in etcd describes.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Topic {
    Itself,
    /// One of the samplers that the maestro instance manages.
    Sampler(Name),
    /// Some daemons of the instance that are alike, under a key that the instance chooses.
    Cohort(String),
    Findings,
    Plugins,
}

/// A change to a value that a maestro instance has published in etcd.
#[derive(Debug, Clone, PartialEq)]
pub struct Publication {
    pub member: Name,
    pub topic: Topic,
    /// The new value, or `None` if it was removed.
    pub value: Option<Value>,
}

/// The membership of this maestro instance. After a drop, its lease expires.
#[derive(Debug)]
pub struct Membership {
    /// The registration, which reports whether this instance and the other members are alive.
    pub live: LiveKey,
    publications: mpsc::Receiver<Publication>,
    publisher: mpsc::UnboundedSender<publish::PublishRequest>,
    /// The follower and publisher tasks, which are aborted on drop.
    _tasks: JoinSet<()>,
}

impl EtcdStore {
    /// Registers this instance as `member` of the cluster `prefix`, and keeps it registered with leases of the duration
    /// `lease`. etcd counts leases in whole seconds, with a minimum of 1.5 election timeouts (two seconds by default).
    ///
    /// Needs a running tokio runtime.
    ///
    /// # Errors
    ///
    /// [`StoreError::InvalidPrefix`]
    pub fn join(&self, prefix: &str, member: &Name, lease: Duration) -> Result<Membership, StoreError> {
        let own = self.own(prefix, member.clone())?;
        let session = || Session::new(&self.etcd, Timeouts::FOR_MEMBERSHIP);
        let (publication_sender, publications) = mpsc::channel(PUBLICATION_QUEUE_LENGTH);
        let (publisher, requests) = mpsc::unbounded_channel();
        let membership_changed = Arc::new(Notify::new());
        let (live, live_leases) = LiveKey::spawn(&self.etcd, own.clone(), lease, Arc::clone(&membership_changed));
        let reconnected = Arc::new(Notify::new());
        let follow = follow::Follower::new(
            session(),
            own.clone(),
            membership_changed,
            Arc::clone(&reconnected),
            publication_sender,
        );
        let publish = Publisher::new(session(), own, live_leases, reconnected, requests);
        let mut tasks = JoinSet::new();
        tasks.spawn(follow.run());
        tasks.spawn(publish.run());
        Ok(Membership { live, publications, publisher, _tasks: tasks })
    }

    /// Registers a standalone instance for the cluster `prefix`, and keeps it registered with leases of the duration
    /// `lease`. The registration waits while any other instance, standalone or not, is registered for the cluster.
    ///
    /// Needs a running tokio runtime.
    ///
    /// # Errors
    ///
    /// [`StoreError::InvalidPrefix`]
    pub fn claim(&self, prefix: &str, lease: Duration) -> Result<LiveKey, StoreError> {
        Ok(LiveKey::spawn(&self.etcd, self.own(prefix, ALONE.into())?, lease, Arc::default()).0)
    }

    fn own(&self, prefix: &str, me: Name) -> Result<LocalMember, StoreError> {
        Ok(LocalMember { keys: ClusterKeys::new(prefix)?, me, address: self.address.clone() })
    }
}

impl Membership {
    /// Waits for the next change to a value that a maestro instance publishes in etcd.
    pub async fn next_publication(&mut self) -> Option<Publication> {
        self.publications.recv().await
    }

    /// Replaces the published value on a topic, or removes it if `value` is `None`. The write happens only while the
    /// registration from `since_revision` lasts. A value that a later call replaces may never be written.
    pub fn publish(&self, since_revision: i64, topic: Topic, value: Option<Value>) {
        // The send cannot fail, because the publisher task lives as long as `self`.
        let _ = self.publisher.send(publish::PublishRequest { since_revision, topic, value });
    }
}
