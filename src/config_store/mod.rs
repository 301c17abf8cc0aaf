//! Stores the configuration of a cluster in etcd, or reads it from a plain file. Unrelated to LDMS storage plugins.
//!
//! The store treats a configuration as an opaque [`Tree`] of keys and values. Only [`layout`] knows what the keys mean.
//! [`EtcdStore`] saves, loads and watches trees, and [`watch_file`] watches a file. [`StateStore`] persists maestro's
//! own state, and an [`Edition`] records each load. [`LocalCopies`] caches configurations for etcd outages.

mod edition;
mod error;
mod etcd;
mod etcd_keys;
mod exemption_file;
mod exemptions;
mod file;
mod gap_cache;
mod gap_record;
pub mod layout;
mod local_copies;
mod packed;
pub mod tree;

use std::sync::Arc;

pub use edition::{Edition, EditionDraft, Origin};
pub use error::StoreError;
pub use etcd::{
    Absence, Cause, EtcdOptions, EtcdStore, ExemptionKeys, FencingToken, Instance, LeaseInstant, LiveKey, LiveMember,
    Login, Lost, Membership, Presence, Progress, Publication, SaveOptions, SaveReport, Space, State, StateChanges,
    StateStore, TlsFiles, Topic, WatchEvent,
};
pub(crate) use etcd::{machine_id, process_id};
pub(crate) use exemption_file::{ExemptionFile, UnreadableFile};
pub(crate) use exemptions::{ExemptionChanges, read_exemptions, write_exemptions};
pub(crate) use file::watch_file;
pub use file::{FileEvent, read_file};
pub(crate) use gap_record::{GapRecord, GapStore};
pub use local_copies::digest;
pub(crate) use local_copies::{LocalCopies, read_copy};
pub(crate) use tree::Difference;
pub use tree::{Change, Tree};

pub use etcd_keys::{StateKey, StateKind};

/// A complete configuration as of one save.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Snapshot {
    /// The configuration; shared, because it is large.
    pub tree: Arc<Tree>,
    /// etcd's revision at which the save was completed. Each save has a different one.
    pub revision: i64,
}
