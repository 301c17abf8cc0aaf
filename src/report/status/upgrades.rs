//! Which LDMS version each daemon runs, and which daemons wait for a restart.

use serde::{Deserialize, Serialize};

use super::Status;
use crate::report::Condition;
use crate::report::catalog::ldms_versions::{LdmsOutdated, LdmsUntested};
use crate::util::{Name, NameSet, printable, serde_hostlist};

/// The daemons that run one version of LDMS.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct RunningVersion {
    pub version: String,
    #[serde(with = "serde_hostlist")]
    pub daemons: NameSet,
    /// `None` for a supported version.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub caveat: Option<VersionCaveat>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum VersionCaveat {
    Newer,
    Outdated,
    #[serde(other)]
    Untested,
}

impl RunningVersion {
    pub(super) fn condition(&self) -> Option<Condition> {
        let (daemons, version) = (self.daemons.clone(), printable(&self.version).into_owned());
        Some(match self.caveat? {
            VersionCaveat::Outdated => LdmsOutdated { daemons, version }.into(),
            caveat => LdmsUntested { daemons, version, is_newer: caveat == VersionCaveat::Newer }.into(),
        })
    }
}

impl Status {
    pub(super) fn add_versions(&mut self, others: Vec<RunningVersion>) {
        for RunningVersion { version, mut daemons, caveat } in others {
            match self.versions.iter_mut().find(|known| known.version == version) {
                Some(known) => {
                    known.daemons.append(&mut daemons);
                    known.caveat = known.caveat.or(caveat);
                }
                None => self.versions.push(RunningVersion { version, daemons, caveat }),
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
