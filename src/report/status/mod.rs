//! The status of a cluster, for its operators: plain data, which `maestro` serves as JSON and `maestro_ctrl` reads.
//!
//! Each maestro instance fills in its own part. [`Status::join`] merges the parts of several instances.

mod affecting;
mod assessment;
mod causes;
mod conditions;
pub(crate) mod daemon_detail;
pub(crate) mod daemon_summary;
pub(crate) mod exempted;
mod group;
mod hold;
mod join;
mod lacks;
pub(crate) mod nodes;
pub mod notifications;
mod refusal;
pub(crate) mod restarts;
mod rollout;
mod sick_samplers;
mod status_log;
mod subscriptions;
pub mod text;
mod upgrades;

use std::collections::BTreeMap;
use std::fmt;

pub use exempted::Exempted;
pub use group::{AgeBucket, Aggregator, DaemonState, Drained, Group, Newest, Sick, Uncollected, UncollectedReason};
pub use hold::Hold;
pub use join::PeerStatus;
pub use lacks::lacks;
pub use refusal::Refusal;
pub use restarts::Restarts;
pub use rollout::{Evidence, Rollout};
use serde::{Deserialize, Serialize};
pub use status_log::StatusLog;
pub use subscriptions::{Arrivals, Subscribed, SubscriptionKind};
pub use upgrades::{RunningVersion, VersionCaveat};

use crate::report::StatusReason;
use crate::report::catalog::metric_sets::GroupNotManaged;
use crate::report::{Condition, LoggedEvent, Severity};
use crate::util::{Name, NameSet, serde_hostlist};
pub use assessment::Assessment;
pub use conditions::CodeSummary;
pub(crate) use conditions::rejection;
pub use daemon_detail::{DaemonCondition, DaemonDetail, DataPath, daemon_details};
pub use daemon_summary::DaemonSummary;
pub(crate) use nodes::NodeFilter;
pub use nodes::{Node, NodeRun, alike, nodes};

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Status {
    /// The name of the cluster in etcd, or the path of its file.
    pub cluster: String,
    /// The version of the maestro instance that has responded.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub maestro_version: String,
    /// When the status was taken, in milliseconds since the epoch.
    pub at_ms: u64,
    pub maestros: Vec<Maestro>,
    /// Whether this instance is waiting to take over from another one that manages the cluster. A spare knows nothing
    /// about the daemons, so it has no conditions.
    #[serde(skip)]
    pub is_spare: bool,
    /// The active configuration.
    pub configuration: Configuration,
    #[serde(default)]
    pub rollout: Rollout,
    /// The groups of aggregators, those of the lowest level first.
    pub groups: Vec<Group>,
    pub samplers: Samplers,
    /// The LDMS versions of the daemons that are up.
    pub versions: Vec<RunningVersion>,
    /// The daemons that have restarted in the last ten minutes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub restarts: Vec<Restarts>,
    /// The daemons on which a change takes effect only when they restart. Set by [`Status::join`].
    #[serde(with = "serde_hostlist")]
    pub awaiting_restart: NameSet,
    /// The samplers that operators have drained. They also appear in `samplers`, but raise no alerts.
    #[serde(rename = "out_of_service", default, skip_serializing_if = "Vec::is_empty")]
    pub drained: Vec<Exempted>,
    /// The paused daemons, to which maestro sends no changes; `*` stands for all.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub paused: Vec<Exempted>,
    /// The age of each producer's newest sample, by group. Set by [`Status::join`].
    #[serde(skip)]
    pub ages: BTreeMap<Name, Vec<AgeBucket>>,
    pub refusals: Vec<Refusal>,
    /// The conditions that cannot be derived from the other fields, such as the results of periodic checks.
    pub findings: Vec<Condition>,
    pub gaps: Gaps,
    /// The overall health and all current conditions. Set by [`Status::join`].
    pub assessment: Assessment,
    /// The texts for the web UI. Set by [`Status::join`].
    pub words: StatusText,
}

/// Texts of `maestro_ctrl status`, rendered in advance for the web UI.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct StatusText {
    /// The overall result: `OK`, `WARNING` or `CRITICAL`, or `UNKNOWN` from a spare.
    pub verdict: String,
    /// The summary that follows the result.
    pub sentence: String,
    /// The state of each aggregator.
    pub aggregators: BTreeMap<Name, String>,
    pub samplers: String,
    /// The lines about the LDMS versions, pending restarts, lost samples, the maestro instances and the configuration.
    pub service: Vec<String>,
}

/// The status of one maestro instance.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Maestro {
    /// The name in `maestro_members`, or the host name for an instance without peers.
    pub name: Name,
    pub is_alive: bool,
    /// Whether the instance is the leader.
    pub leads: bool,
    /// The reason why the instance is suspended, if it is.
    pub suspended: Option<String>,
    /// The reason why the status query to the instance failed, if it did. The status then lacks the samplers and groups
    /// that only this instance manages.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub silent: Option<String>,
}

/// The status of the active configuration.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Configuration {
    /// When the configuration was applied, in milliseconds since the epoch.
    pub since_ms: u64,
    /// The etcd revision of the configuration.
    pub revision: Option<i64>,
    /// The number of configured daemons.
    pub daemons: usize,
    /// The path of maestro's copy of the active configuration, which `maestro_ctrl diff` reads if there is no etcd.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub copy: Option<String>,
    /// The value of `--max-removed`, in percent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_removed_percent: Option<u8>,
    /// Why a newer configuration is not active, or why the active one may be out of date.
    #[serde(rename = "trouble")]
    pub problem: Option<String>,
    /// The condition that `problem` describes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub condition: Option<Condition>,
    /// Whether there is a newer configuration that is invalid or held back.
    #[serde(skip)]
    pub is_held_back: bool,
}

/// An estimate of the samples lost in the last 24 hours, in incidents that have ended.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Gaps {
    pub incidents: usize,
    pub samples: u64,
    /// The number of `incidents` that lost an unknown number of samples, in addition to `samples`.
    pub uncounted: usize,
    /// How often a CSV store has exited with buffers that a crash would lose. `samples` does not count their rows.
    #[serde(default)]
    pub buffered_exits: usize,
    /// When the latest incident ended, in milliseconds since the epoch.
    pub last_ms: u64,
}

impl Gaps {
    /// Sums the lost samples that these events report.
    pub fn of<'e>(events: impl IntoIterator<Item = &'e LoggedEvent>) -> Gaps {
        events.into_iter().fold(Gaps::default(), |all, event| {
            let mut own = Gaps { buffered_exits: usize::from(event.may_lose_buffers), ..Gaps::default() };
            if event.reports_loss() {
                (own.samples, own.last_ms) =
                    event.gap.as_ref().map_or((0, event.at_ms), |gap| (gap.samples, gap.until_ms));
                (own.incidents, own.uncounted) = (1, usize::from(event.is_loss_unknown));
            }
            all.merged_with(&own)
        })
    }

    pub(crate) fn merged_with(&self, other: &Gaps) -> Gaps {
        Gaps {
            incidents: self.incidents + other.incidents,
            samples: self.samples + other.samples,
            uncounted: self.uncounted + other.uncounted,
            buffered_exits: self.buffered_exits + other.buffered_exits,
            last_ms: self.last_ms.max(other.last_ms),
        }
    }
}

/// The daemons that only sample.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Samplers {
    #[serde(with = "serde_hostlist")]
    pub up: NameSet,
    /// The samplers that maestro has not contacted yet, and those of an instance that has not reported.
    #[serde(with = "serde_hostlist")]
    pub unknown: NameSet,
    /// The samplers that are down, grouped by reason and time.
    pub down: Vec<Down>,
}

/// Daemons that are down for the same reason, since the same time.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Down {
    #[serde(flatten)]
    pub reason: StatusReason,
    /// In milliseconds since the epoch.
    pub since_ms: u64,
    /// Whether the daemons were already down at `since_ms`, so that the real time of failure is unknown.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_older: bool,
    #[serde(with = "serde_hostlist")]
    pub daemons: NameSet,
}

/// The overall result, with the names and exit codes that monitoring systems expect.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Verdict {
    Ok = 0,
    /// A problem needs attention.
    Warning = 1,
    /// Data is being lost, or will be when an aggregator fails.
    Critical = 2,
}

impl fmt::Display for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Verdict::Ok => "OK",
            Verdict::Warning => "WARNING",
            Verdict::Critical => "CRITICAL",
        })
    }
}

impl Status {
    /// Returns the leader, if it is alive and not suspended.
    pub(crate) fn leader(&self) -> Option<&Maestro> {
        self.maestros.iter().find(|maestro| maestro.leads && maestro.is_alive && maestro.suspended.is_none())
    }

    fn is_leaderless(&self) -> bool {
        !self.maestros.is_empty() && self.leader().is_none()
    }

    /// Returns `false` if too few instances are known to be up.
    fn has_quorum(&self) -> bool {
        let up = self.maestros.iter().filter(|maestro| maestro.is_alive).count();
        up == 0 || 2 * up > self.maestros.len()
    }

    /// Returns a sentence that says why no instance leads; `None` if one does.
    pub(crate) fn why_no_leader(&self) -> Option<String> {
        if self.leader().is_some() {
            return None;
        }
        let problem =
            if self.has_quorum() { "no maestro instance leads" } else { "the maestro instances have no quorum" };
        Some(match self.maestros.iter().find_map(|maestro| maestro.suspended.as_ref()) {
            Some(reason) => format!("{problem}: {reason}"),
            None => problem.to_owned(),
        })
    }

    /// Returns the aggregators of all groups.
    pub(crate) fn aggregators(&self) -> impl Iterator<Item = &Aggregator> {
        self.groups.iter().flat_map(|group| &group.aggregators)
    }

    /// Returns the aggregator with this name.
    pub(crate) fn aggregator(&self, name: &Name) -> Option<&Aggregator> {
        self.aggregators().find(|aggregator| aggregator.name == *name)
    }

    /// Returns the condition that says that maestro manages no aggregator of a group.
    pub(crate) fn unmanaged_note(&self, group: &Name) -> Option<&Condition> {
        self.unmanaged_notes().find(|note| note.group.as_ref() == Some(group))
    }

    pub(crate) fn unmanaged_notes(&self) -> impl Iterator<Item = &Condition> {
        self.findings
            .iter()
            .filter(|note| note.code == GroupNotManaged::CODE && note.group.as_deref() == Some(&note.object))
    }

    /// Returns whether a daemon rejects every change from maestro's user.
    fn denies_user(&self, daemon: &Name) -> bool {
        self.refusals.iter().any(|refusal| refusal.denies_user() && refusal.daemons.contains(daemon))
    }

    /// Returns whether the assignment of producers is known for every group.
    pub fn is_settled(&self) -> bool {
        let is_unknown = |entry: &Uncollected| entry.why == UncollectedReason::Unknown;
        !self.groups.iter().any(|group| group.awaits_plan() || group.uncollected.iter().any(is_unknown))
    }

    /// Returns whether all configured producers are being collected.
    pub fn is_complete(&self) -> bool {
        !self.groups.is_empty() && self.groups.iter().all(|group| group.uncollected.is_empty())
    }

    /// Returns the overall result, which the most severe condition that is not harmless determines. In each group, up
    /// to `tolerated_percent` of the producers may be down, unreachable or sick, and so may those that run each plugin.
    pub fn verdict(&self, tolerated_percent: u8) -> Verdict {
        self.with_exemptions_applied().verdict_of_conditions(tolerated_percent)
    }

    fn verdict_of_conditions(&self, tolerated_percent: u8) -> Verdict {
        match conditions::worst(self, tolerated_percent) {
            // Either maestro started while etcd was unreachable, or the configuration has no aggregators.
            None if self.groups.is_empty() && !self.is_spare => Verdict::Warning,
            None => Verdict::Ok,
            Some(Severity::Critical) => Verdict::Critical,
            Some(_) => Verdict::Warning,
        }
    }
}
