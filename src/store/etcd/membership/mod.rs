//! What several instances of maestro share in etcd: which of them are alive, and what they publish.
//!
//! ```text
//! /maestro/PREFIX/instances/live/HOST:PORT               exists while the member is alive, on its lease
//! /maestro/PREFIX/instances/live/alone                   the same for a maestro that works alone
//! /maestro/PREFIX/instances/itself/HOST:PORT             what the member says of itself, on the same lease
//! /maestro/PREFIX/instances/samplers/HOST:PORT/SAMPLER   what the member says of a sampler, on the same lease
//! /maestro/PREFIX/instances/writing/HOST:PORT            keeps the member's writes in order, on the same lease
//! ```
//!
//! When a member dies, what it has published goes with its lease. Every write is a transaction that holds only while
//! the writer's key under `live` is the one that the writer created. So a member that etcd has given up can write
//! nothing.

mod follow;
mod instances;
mod keeper;
mod own;
mod publish;

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use serde_json::Value;
use tokio::sync::{Notify, mpsc};
use tokio::task::JoinSet;

pub use self::instances::Instance;
pub use self::keeper::LiveKey;
use self::own::{ALONE, Own, Place};
use self::publish::Publisher;
use super::moment::Moment;
use super::session::{Patience, Session};
use crate::notation::Name;
use crate::store::etcd_keys::ClusterKeys;
use crate::store::{EtcdStore, StoreError};

/// The most publications that wait for their reader.
const PUBLICATIONS_WAITING: usize = 1024;

/// Whether etcd counts this instance as alive.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Presence {
    /// etcd does not, or we do not know.
    Absent(Absence),
    /// etcd does.
    Present {
        /// The revision at which we came to life, which is our place in the order of the members. It is a new one each
        /// time.
        since_revision: i64,
        /// Until when no other instance can have taken our place. This is extended again and again.
        valid_until: Moment,
        /// The members that are alive, including us.
        live: Vec<LiveMember>,
        /// Why the last try to extend the validity failed; `None` if it succeeded.
        trouble: Option<String>,
    },
}

impl Presence {
    /// Whether it is certain that no other instance has taken our place yet.
    pub fn is_valid(&self) -> bool {
        matches!(self, Presence::Present { valid_until, .. } if Moment::now() < *valid_until)
    }
}

/// Why etcd does not count this instance as alive.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Absence {
    /// The first try has not ended yet.
    Starting,
    /// Another maestro has the place. The text says which one.
    Occupied(String),
    /// Nobody has the place, but etcd does not let us take it, for this reason.
    Refused(String),
    /// etcd does not say who has the place, for this reason.
    Unknown(String),
}

impl fmt::Display for Absence {
    /// The reason; nothing before the first try.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Absence::Starting => Ok(()),
            Absence::Occupied(other) => write!(f, "{other}; waiting for that instance to exit"),
            Absence::Refused(reason) | Absence::Unknown(reason) => f.write_str(reason),
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LiveMember {
    /// Its name, `HOST:PORT`.
    pub name: Name,
    /// etcd's revision at which it came to life. The members are ordered by it.
    pub since_revision: i64,
    /// Where it can be asked how things are, `HOST:PORT`, if it can.
    pub address: Option<String>,
}

/// A subject that a member publishes something about.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Topic {
    Itself,
    /// One of its samplers.
    Sampler(Name),
}

/// A value that another member has changed.
#[derive(Debug, Clone, PartialEq)]
pub struct Publication {
    pub member: Name,
    pub topic: Topic,
    /// The value; `None` when it is gone.
    pub value: Option<Value>,
}

/// The place of this maestro among the instances. When this is dropped, our lease runs out.
#[derive(Debug)]
pub struct Membership {
    /// Our place, which tells whether we are alive, and which other members are.
    pub live: LiveKey,
    publications: mpsc::Receiver<Publication>,
    publisher: mpsc::UnboundedSender<publish::Order>,
    /// They follow and publish, and end with this.
    _others: JoinSet<()>,
}

impl EtcdStore {
    /// Takes the place of `member` among the instances of maestro that share the cluster `prefix`, and keeps it with
    /// leases of the length `lease`. etcd counts them in whole seconds, and none is
    /// shorter than 1.5 of its election timeouts: two seconds by default.
    ///
    /// Needs a running tokio runtime.
    ///
    /// # Errors
    ///
    /// [`StoreError::InvalidPrefix`]
    pub fn join(&self, prefix: &str, member: &Name, lease: Duration) -> Result<Membership, StoreError> {
        let own = self.own(prefix, member.clone())?;
        let session = || Session::new(&self.etcd, Patience::OF_INSTANCES);
        let (publication_sender, publications) = mpsc::channel(PUBLICATIONS_WAITING);
        let (publisher, orders) = mpsc::unbounded_channel();
        let look = Arc::new(Notify::new());
        let (live, lives) = LiveKey::keep(&self.etcd, own.clone(), lease, Arc::clone(&look));
        let follow = follow::Follower::new(session(), own.clone(), look, publication_sender);
        let publish = Publisher::new(session(), own, lives, orders);
        let mut others = JoinSet::new();
        others.spawn(follow.run());
        others.spawn(publish.run());
        Ok(Membership { live, publications, publisher, _others: others })
    }

    /// Takes the cluster `prefix` for a maestro that works alone, and keeps it with leases of the length `lease`. As long
    /// as another maestro has the cluster, alone or as a member, this one waits.
    ///
    /// Needs a running tokio runtime.
    ///
    /// # Errors
    ///
    /// [`StoreError::InvalidPrefix`]
    pub fn claim(&self, prefix: &str, lease: Duration) -> Result<LiveKey, StoreError> {
        Ok(LiveKey::keep(&self.etcd, self.own(prefix, ALONE.into())?, lease, Arc::default()).0)
    }

    fn own(&self, prefix: &str, me: Name) -> Result<Own, StoreError> {
        Ok(Own { keys: ClusterKeys::new(prefix)?, me, address: self.address.clone() })
    }
}

impl Membership {
    /// Waits for the next publication of another member.
    pub async fn next_publication(&mut self) -> Option<Publication> {
        self.publications.recv().await
    }

    /// Publishes a value in place of the earlier one on a topic, or removes that with `None`. It is written only if we
    /// are still the member that came to life at `since_revision`. A value that a later one replaces may never be
    /// written.
    pub fn publish(&self, since_revision: i64, topic: Topic, value: Option<Value>) {
        // The publisher ends only together with `self`, so this does not fail before.
        let _ = self.publisher.send(publish::Order { since_revision, topic, value });
    }
}
