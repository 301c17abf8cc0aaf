//! The status of a cluster, for its operators: plain data, which `maestro` serves as JSON and `maestro_ctrl` reads.
//!
//! An instance fills in what it knows. [`Status::join`] puts together what several instances know.

mod conditions;
pub(crate) mod exempted;
mod findings;
mod first_line;
mod group;
mod join;
pub(crate) mod nodes;
pub mod notifications;
pub(crate) mod one_daemon;
mod refusal;
pub mod text;

use std::collections::BTreeMap;
use std::fmt;

pub use exempted::Exempted;
pub use group::{Aged, Aggregator, DaemonState, Drained, Group, Newest, Uncollected, Why};
pub use join::Answer;
pub use refusal::Refusal;
use serde::{Deserialize, Serialize};

use crate::facts::{Condition, LoggedEvent, Tone};
use crate::notation::{Name, NameSet, counted};
pub use conditions::CodeSummary;
pub(crate) use conditions::loses_rows;
pub use first_line::Assessment;
pub use nodes::{Alike, Node, Only, alike, nodes};
pub use one_daemon::{DaemonCondition, Story, Way, stories};

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Status {
    /// The name of the cluster in etcd, or the path of its file.
    pub cluster: String,
    /// When this was so, in milliseconds since the epoch.
    pub at_ms: u64,
    pub maestros: Vec<Maestro>,
    /// The configuration that is in force.
    pub configuration: Configuration,
    /// The groups of aggregators, those of the lowest level first.
    pub groups: Vec<Group>,
    pub samplers: Samplers,
    /// The samplers that operators have taken out of service. They are counted above like all others, and missed by nobody.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub out_of_service: Vec<Exempted>,
    /// The daemons that nothing is sent to; `*` for all.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub paused: Vec<Exempted>,
    /// How old the newest samples of the producers are, by the groups. Only [`Status::join`] fills it in.
    #[serde(skip)]
    pub ages: BTreeMap<Name, Vec<Aged>>,
    pub refusals: Vec<Refusal>,
    /// The facts about what works otherwise than it seems.
    #[serde(default, with = "findings")]
    pub findings: Vec<Condition>,
    #[serde(default)]
    pub gaps: Gaps,
    /// How all of this is to be judged. Only [`Status::join`] fills it in.
    #[serde(default)]
    pub assessment: Assessment,
    /// For the page. Only [`Status::join`] fills it in.
    #[serde(default)]
    pub words: Words,
}

/// The sentences of `maestro_ctrl status`.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Words {
    /// The word for all: `OK`, `WARNING` or `CRITICAL`.
    #[serde(default)]
    pub verdict: String,
    /// The state of each aggregator.
    pub aggregators: BTreeMap<Name, String>,
    pub samplers: String,
    /// The instances of maestro, and the configuration.
    pub service: Vec<String>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Maestro {
    /// Its name among the `maestro_members`; its host, for one that works alone.
    pub name: Name,
    pub is_alive: bool,
    /// Whether it decides for the cluster.
    pub leads: bool,
    /// Why it does nothing at present, if so.
    pub suspended: Option<String>,
    /// Why it cannot be asked, if so: then the samplers and groups that only this instance has are missing in the
    /// status.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub silent: Option<String>,
}

/// The configuration in force.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Configuration {
    /// When it was taken, in milliseconds since the epoch.
    pub since_ms: u64,
    /// Its revision in etcd.
    pub revision: Option<i64>,
    /// How many daemons it has.
    pub daemons: usize,
    /// The file on maestro's host that holds it, for `maestro_ctrl --diff`, where etcd does not.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub copy: Option<String>,
    /// Why a newer configuration is not in force, or why the present one may be out of date.
    pub trouble: Option<String>,
    /// The condition that `trouble` describes. Releases without codes do not send it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub condition: Option<Condition>,
    /// Whether there is a newer configuration that is not in force.
    #[serde(skip)]
    pub is_held_back: bool,
}

/// The samples lost within a day, in incidents that are over: an estimate.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Gaps {
    pub incidents: usize,
    pub samples: u64,
    /// When the last one ended, in milliseconds since the epoch.
    pub last_ms: u64,
}

impl Gaps {
    /// All that these events tell of.
    pub fn of<'e>(events: impl IntoIterator<Item = &'e LoggedEvent>) -> Gaps {
        let gaps = events.into_iter().filter_map(|event| event.gap.as_ref());
        gaps.fold(Gaps::default(), |all, gap| {
            all.and(&Gaps { incidents: 1, samples: gap.samples, last_ms: gap.until_ms })
        })
    }

    fn and(&self, other: &Gaps) -> Gaps {
        Gaps {
            incidents: self.incidents + other.incidents,
            samples: self.samples + other.samples,
            last_ms: self.last_ms.max(other.last_ms),
        }
    }
}

/// The daemons that only sample.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Samplers {
    #[serde(with = "counted")]
    pub up: NameSet,
    /// Those that maestro has not heard of yet.
    #[serde(with = "counted")]
    pub unknown: NameSet,
    /// Those that are down, by the reason.
    pub down: Vec<Down>,
}

/// Daemons that are down for the same reason, since the same time.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Down {
    pub reason: String,
    /// In milliseconds since the epoch.
    pub since_ms: u64,
    /// It was so before that, and nobody knows since when.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_older: bool,
    #[serde(with = "counted")]
    pub daemons: NameSet,
}

/// How things are, with the words and the exit statuses that monitoring systems expect.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Verdict {
    /// All is well.
    Ok = 0,
    /// Something wants attention.
    Warning = 1,
    /// Data are being lost, or will be when an aggregator fails.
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
    /// The instance that acts for the cluster.
    pub fn leader(&self) -> Option<&Maestro> {
        self.maestros.iter().find(|maestro| maestro.leads && maestro.is_alive && maestro.suspended.is_none())
    }

    /// The aggregators of all groups.
    pub(crate) fn aggregators(&self) -> impl Iterator<Item = &Aggregator> {
        self.groups.iter().flat_map(|group| &group.aggregators)
    }

    /// The daemon of this name as an aggregator, if it is one.
    pub(crate) fn aggregator(&self, name: &Name) -> Option<&Aggregator> {
        self.aggregators().find(|aggregator| aggregator.name == *name)
    }

    /// Whether it is known of each group who collects what.
    pub fn is_settled(&self) -> bool {
        let is_unknown = |these: &Uncollected| these.why == Why::Unknown;
        !self.groups.iter().any(|group| group.awaits_plan() || group.uncollected.iter().any(is_unknown))
    }

    /// Whether everything is collected that the configuration asks for.
    pub fn is_complete(&self) -> bool {
        self.is_complete_but(0)
    }

    /// How the cluster is: as its worst matter, apart from those that are harmless. Of each group, so many percent of the
    /// producers may be missing because their daemons are down or out of reach.
    pub fn verdict(&self, tolerated_percent: u8) -> Verdict {
        self.in_service().verdict_of_all(tolerated_percent)
    }

    fn verdict_of_all(&self, tolerated_percent: u8) -> Verdict {
        if self.groups.is_empty() {
            // While etcd is away, a maestro that starts knows nothing. The daemons go on. Or nobody is to collect.
            let has_reason = self.configuration.trouble.is_some() || self.configuration.daemons > 0;
            return if has_reason { Verdict::Warning } else { Verdict::Critical };
        }
        match conditions::worst(self, tolerated_percent > 0 && self.is_complete_but(tolerated_percent)) {
            None => Verdict::Ok,
            Some(Tone::Alarm) => Verdict::Critical,
            Some(_) => Verdict::Warning,
        }
    }

    fn is_complete_but(&self, tolerated_percent: u8) -> bool {
        let is_tolerable = |group: &Group| {
            group.uncollected.iter().all(|these| these.why.is_out_of_reach())
                && 100 * group.missing(|_| true) <= usize::from(tolerated_percent) * group.producers
        };
        !self.groups.is_empty() && self.groups.iter().all(is_tolerable)
    }
}
