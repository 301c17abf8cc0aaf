//! What can go wrong with the store, in words for an operator.

use std::path::PathBuf;

use super::etcd::Cause;

#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum StoreError {
    #[error("no etcd member is given: name at least one host and port")]
    NoMember,

    #[error("cannot use {}: {cause}", path.display())]
    TlsFile { path: PathBuf, cause: Cause },

    #[error("etcd at {members} does not answer: {cause}")]
    Unreachable {
        /// All members, separated by commas.
        members: String,
        cause: Cause,
    },

    #[error("etcd at {member} refuses access: {cause}")]
    Denied { member: String, cause: Cause },

    /// etcd cannot do what it was asked, and the other members could not either.
    #[error("etcd at {member} reports an error: {cause}")]
    Failed { member: String, cause: Cause },

    #[error("etcd at {member} has no space left: compact and defragment it, then `etcdctl alarm disarm`")]
    NoSpace { member: String },

    #[error("etcd at {member} refuses all writes, because its data are corrupt: `etcdctl alarm list` names the member")]
    Corrupt { member: String },

    #[error("{prefix:?} cannot be the name of a cluster in etcd: {reason}")]
    InvalidPrefix { prefix: String, reason: &'static str },

    #[error("{key:?} cannot be a key of a configuration")]
    InvalidKey { key: String },

    #[error("the key {key} in etcd or its value is not UTF-8 text")]
    NotText {
        /// The key, with what is not text replaced.
        key: String,
    },

    #[error("the configuration of {prefix} in etcd is only half saved: save it again with maestro_ctrl")]
    HalfSaved { prefix: String },

    #[error("another maestro_ctrl is saving {prefix} ({owner}): wait until it has finished, then save again")]
    AnotherSave {
        prefix: String,
        /// The other program, as it describes itself.
        owner: String,
    },

    #[error("etcd was too slow: the lock on {prefix} expired before the save was complete; save again")]
    LockLost { prefix: String },

    #[error("{prefix}: nothing was written: {reason}")]
    Objected { prefix: String, reason: String },

    #[error("interrupted: for its readers, nothing has changed in {prefix}; load again to go on")]
    Interrupted { prefix: String },

    /// A program that does not know of the save lock completed a save in the middle of this one.
    #[error(
        "{prefix} was saved by another program at the same time; nothing is complete: make sure that only one of them \
         runs, then save again"
    )]
    Overtaken { prefix: String },

    #[error("nothing was written to etcd for {prefix}: another maestro has taken over")]
    Superseded { prefix: String },
}

impl StoreError {
    /// The error in the words of a maestro that runs: it reads etcd.yaml again when it is told to.
    pub(super) fn while_running(&self) -> String {
        match self {
            StoreError::Denied { .. } => format!("{self}; after a change of etcd.yaml, `systemctl reload maestro`"),
            _ => self.to_string(),
        }
    }
}
