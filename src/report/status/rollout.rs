//! How far the newest configuration has come on its way to the daemons, and what shows that they work.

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
    /// `None` if an instance has no configuration, or is of release 0.11.0. Of several entries for a daemon, the
    /// earliest counts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub evidence: Option<Vec<Evidence>>,
}

/// Daemons that have been seen to work, apart from what their conditions say.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Evidence {
    /// After this time, each periodic metric set of a sampler has brought a new sample to every level, and an
    /// aggregator has been surveyed twice. In milliseconds since the epoch; 0 while a check is unfinished.
    pub after_ms: u64,
    #[serde(with = "serde_hostlist")]
    pub daemons: NameSet,
}

impl Rollout {
    /// Adds the part of another instance, whose clock is ahead by `ahead_ms`.
    pub(super) fn add(&mut self, mut other: Rollout, ahead_ms: i64) {
        self.revision = self.revision.min(other.revision);
        self.pending.append(&mut other.pending);
        let by_own_clock = |Evidence { after_ms, daemons }| Evidence {
            after_ms: if after_ms == 0 { 0 } else { after_ms.saturating_sub_signed(ahead_ms) },
            daemons,
        };
        let both = self.evidence.take().zip(other.evidence);
        self.evidence = both.map(|(own, other)| own.into_iter().chain(other.into_iter().map(by_own_clock)).collect());
    }
}
