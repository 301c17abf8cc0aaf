//! How far the newest configuration has come on its way to the daemons.

use serde::{Deserialize, Serialize};

use crate::util::{NameSet, serde_hostlist};

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rollout {
    /// The oldest etcd revision that is active on an instance. `None` if an instance has its configuration from
    /// elsewhere.
    pub revision: Option<i64>,
    /// The daemons that are up and have yet to get a change, apart from those that reject a command.
    #[serde(with = "serde_hostlist")]
    pub pending: NameSet,
}

impl Rollout {
    /// Adds the part of another instance.
    pub(super) fn add(&mut self, mut other: Rollout) {
        self.revision = self.revision.min(other.revision);
        self.pending.append(&mut other.pending);
    }
}
