//! Errors of the configuration store, with messages for operators.

use std::path::PathBuf;

use super::etcd::Cause;

#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum StoreError {
    #[error("no etcd member is configured. Specify at least one host and port")]
    NoMember,

    #[error("cannot use {}: {cause}", path.display())]
    TlsFile { path: PathBuf, cause: Cause },

    #[error("etcd at {members} is unreachable: {cause}")]
    Unreachable {
        /// The endpoints of all etcd members, separated by commas.
        members: String,
        cause: Cause,
    },

    #[error("etcd at {member} denied access: {cause}")]
    Denied { member: String, cause: Cause },

    /// The request failed in a way that retrying on another etcd member cannot fix.
    #[error("etcd at {member} returned an error: {cause}")]
    Failed { member: String, cause: Cause },

    #[error(
        "etcd at {member} is out of space: all writes are rejected. Compact and defragment its database as \
         `maestro_ctrl explain ETCD_FULL` shows, then run `etcdctl alarm disarm`"
    )]
    NoSpace { member: String },

    #[error(
        "etcd at {member} has corrupt data: all writes are rejected. Run `etcdctl alarm list` to find the corrupt \
         member"
    )]
    Corrupt { member: String },

    #[error("{prefix:?} is not a valid etcd prefix: {reason}")]
    InvalidPrefix { prefix: String, reason: &'static str },

    #[error("{key:?} is not a valid configuration key")]
    InvalidKey { key: String },

    #[error("etcd key {key} or its value is not valid UTF-8")]
    NotText {
        /// The key, with invalid UTF-8 replaced.
        key: String,
    },

    #[error(
        "the configuration of {prefix} in etcd is incomplete, because a load did not finish. Load the configuration \
         again with maestro_ctrl"
    )]
    HalfSaved { prefix: String },

    #[error(
        "another maestro_ctrl ({owner}) is writing the configuration of {prefix}. Wait for that command to finish, \
         then try again"
    )]
    AnotherSave {
        prefix: String,
        /// The process that holds the save lock, as it described itself in the lock.
        owner: String,
    },

    #[error(
        "the etcd lock on {prefix} expired before the configuration was completely written. Check that etcd is \
         responding quickly, then try again"
    )]
    LockLost { prefix: String },

    #[error("the configuration of `{prefix}` was not changed: {reason}")]
    Objected { prefix: String, reason: String },

    #[error(
        "the load of {prefix} was interrupted. A running maestro keeps its current configuration. Run the command \
         again to finish the load"
    )]
    Interrupted { prefix: String },

    /// A program that ignores the save lock completed a save during this save.
    #[error(
        "another program wrote the configuration of {prefix} at the same time, so etcd may hold a mix of both \
         versions. Make sure that the other program has exited, then try again"
    )]
    Overtaken { prefix: String },

    #[error("the state of {prefix} was not saved to etcd, because another maestro instance has taken over")]
    Superseded { prefix: String },
}

impl StoreError {
    /// Returns the message for a running maestro, which adds a hint to reload after editing etcd.yaml.
    pub(crate) fn message_with_reload_hint(&self) -> String {
        match self {
            StoreError::Denied { .. } => format!("{self} (if you edit etcd.yaml, run `systemctl reload maestro`)"),
            _ => self.to_string(),
        }
    }
}
