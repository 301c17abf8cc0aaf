//! Which LDMS version each daemon runs, and which daemons wait for a restart.

use serde::{Deserialize, Serialize};

use super::Status;
use crate::util::{Name, NameSet, serde_hostlist};

/// The daemons that run one version of LDMS.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct RunningVersion {
    pub version: String,
    #[serde(with = "serde_hostlist")]
    pub daemons: NameSet,
}

impl Status {
    pub(super) fn add_versions(&mut self, others: Vec<RunningVersion>) {
        for RunningVersion { version, mut daemons } in others {
            match self.versions.iter_mut().find(|known| known.version == version) {
                Some(known) => known.daemons.append(&mut daemons),
                None => self.versions.push(RunningVersion { version, daemons }),
            }
        }
        self.versions.sort_by(|one, other| one.version.cmp(&other.version));
    }

    pub(super) fn version_of(&self, daemon: &Name) -> Option<&str> {
        Some(&self.versions.iter().find(|one| one.daemons.contains(daemon))?.version)
    }

    pub(crate) fn daemons_awaiting_restart(&self) -> NameSet {
        let pending = self.findings.iter().filter(|each| each.needs_restart);
        let refused = self.refusals.iter().filter(|each| each.needs_restart);
        pending
            .flat_map(|condition| &condition.names)
            .chain(refused.flat_map(|refusal| &refusal.daemons))
            .cloned()
            .collect()
    }
}
