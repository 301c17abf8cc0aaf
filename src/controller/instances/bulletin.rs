//! The messages that maestro instances exchange through etcd. A bulletin is published only when its content changes.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::controller::facts::finding::FindingTotals;
use crate::controller::facts::sampler_report::{Profile, SamplerReport};
use crate::controller::facts::view::SourceView;
use crate::controller::sampling::PluginBehavior;
use crate::report::ConditionId;
use crate::util::{Name, NameSet};

/// A value of `None` withdraws an earlier bulletin.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub enum Bulletin {
    /// The state of a daemon on which commands to other daemons depend. It is published without delay, and only if
    /// another instance needs it.
    Source { daemon: Name, source: Option<SourceView> },
    /// The reports of some daemons. `key` is unique within the instance.
    Cohort { key: String, cohort: Option<Cohort> },
    /// The extent of each problem on the instance's own daemons.
    Findings(Option<Findings>),
    /// How each plugin behaves on the instance's own daemons.
    Plugins(Option<BTreeMap<Name, PluginBehavior>>),
}

pub(crate) type Findings = Vec<(ConditionId, FindingTotals)>;

/// Daemons that have the same [`Profile`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cohort {
    pub(crate) daemons: NameSet,
    /// The start of each daemon's set names, unless that is the name of the daemon.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) stems: BTreeMap<Name, Name>,
    pub(crate) profile: Profile,
}

impl Cohort {
    pub(crate) fn is_up(&self) -> bool {
        self.profile.down.is_none()
    }

    pub(crate) fn into_reports(self) -> Vec<(Name, SamplerReport)> {
        let profile = Arc::new(self.profile);
        let report = |daemon: &Name| SamplerReport {
            stem: self.stems.get(daemon).unwrap_or(daemon).clone(),
            profile: Arc::clone(&profile),
        };
        self.daemons.iter().map(|daemon| (daemon.clone(), report(daemon))).collect()
    }
}
