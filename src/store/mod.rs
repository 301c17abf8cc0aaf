//! Keeps the configuration of a cluster: in etcd, or in a plain file for running without etcd.
//!
//! The store carries a configuration as a [`Tree`] of keys and texts, and decides nothing about it: only [`layout`]
//! knows what the keys mean. [`EtcdStore`] saves, loads and watches trees; [`watch_file`] follows a file. Beside the
//! configurations, [`StateStore`] keeps what maestro has to remember, and an [`Edition`] tells of each load.
//! [`LocalCopies`] are for the time when etcd is away.

mod edition;
mod error;
mod etcd;
mod etcd_keys;
mod exemption_file;
mod exemptions;
mod file;
mod folded;
pub mod layout;
mod local_copies;
pub mod tree;

use std::sync::Arc;

pub use edition::{Draft, Edition, Origin};
pub use error::StoreError;
pub use etcd::{
    Absence, Cause, EtcdOptions, EtcdStore, FencingToken, Instance, LiveKey, LiveMember, Login, Lost, Membership,
    Moment, Objection, Presence, Progress, Publication, SaveReport, SaveTerms, Space, State, StateChanges, StateStore,
    TlsFiles, Topic, WatchEvent, machine_id, process_id,
};
pub use exemption_file::{ExemptionFile, ExemptionLock, UnreadableFile};
pub use exemptions::{ExemptionChanges, read_exemptions, write_exemptions};
pub use file::{FileEvent, read_file, watch_file};
pub use local_copies::{LocalCopies, digest, read_copy};
pub use tree::{Change, Difference, Tree};

pub use etcd_keys::{StateKey, StateKind};

/// A whole configuration as one save left it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Snapshot {
    /// The configuration; shared, because it is large.
    pub tree: Arc<Tree>,
    /// etcd's revision at which the save was completed. Each save has a different one.
    pub revision: i64,
}
