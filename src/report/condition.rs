//! A condition: a problem or state that lasts until it clears.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::code::Code;
use super::details::Details;
use super::event::{ClusterEvent, join_sentences};
use super::severity::{Impact, Severity, age, severity};
use super::template::{MessageTemplate, TOGETHER_MS, clock};
use crate::util::{Name, NameSet, serde_hostlist};

/// The affected daemons, grouped by the time at which the condition began for them. The time is in milliseconds since
/// the epoch, and 0 if it is unknown.
pub type Cases = Vec<(u64, NameSet)>;

/// A current condition, as built from an entry of the [`catalog`](super::catalog). Its JSON is a public interface.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Condition {
    pub code: Code,
    /// [`ConditionId::key`], for scripts.
    pub key: String,
    #[serde(rename = "tone")]
    pub severity: Severity,
    /// The object and the problem, without a final period.
    pub what: String,
    /// In milliseconds since the epoch; `None` if unknown.
    pub since_ms: Option<u64>,
    /// The cause, the effect and the action, as complete sentences.
    #[serde(rename = "doing")]
    pub advice: String,
    /// The affected daemons or producers. Empty if `what` names the only one.
    #[serde(with = "serde_hostlist")]
    pub names: NameSet,
    /// The affected group of aggregators, if there is exactly one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub group: Option<Name>,
    /// The aggregator on which metric sets of `names` go missing.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub aggregator: Option<Name>,
    /// Distinguishes independent conditions with the same code: a plugin, a storage policy or a path, for example.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub object: String,
    /// The message for the end of the condition.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub resolution: String,
    /// The number of metric sets that are lost; 0 if only some samples are lost, and `None` if nothing is lost.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub lost: Option<usize>,
    /// For the fault of a plugin, the number of undrained daemons that run it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub among: Option<usize>,
    /// The storage policies that do not store the metric sets.
    #[serde(skip_serializing_if = "serde_hostlist::is_empty", with = "serde_hostlist")]
    pub policies: NameSet,
    /// Whether samples get wrong timestamps.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_misdated: bool,
    /// Whether the overall result of `maestro_ctrl status` stays `OK` despite this condition.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_harmless: bool,
    /// Whether only a restart of the daemons in `names` applies a change.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub needs_restart: bool,
    /// The affected daemons by start time. Empty if the condition has one start time for all its daemons.
    #[serde(skip)]
    pub cases: Cases,
    /// The sentence of `advice` with the address of one affected daemon.
    #[serde(skip)]
    pub address: Option<String>,
    /// Describes the condition for any subset of its daemons; `None` if the text is fixed.
    #[serde(skip)]
    pub phrase: Option<Box<MessageTemplate>>,
    #[serde(skip)]
    pub details: Details,
}

/// Identifies a condition while its daemons and its text change.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ConditionId {
    pub code: Code,
    pub object: String,
}

impl ConditionId {
    pub fn new(code: Code, object: impl Into<String>) -> ConditionId {
        ConditionId { code, object: object.into() }
    }
}

/// Identifies a condition that can exist only once.
impl From<Code> for ConditionId {
    fn from(code: Code) -> ConditionId {
        ConditionId::new(code, "")
    }
}

impl Condition {
    pub fn id(&self) -> ConditionId {
        ConditionId::new(self.code.clone(), &*self.object)
    }

    /// Returns whether the condition is a warning or critical.
    pub fn is_warning(&self) -> bool {
        self.severity <= Severity::Warning
    }

    /// Returns all affected daemons, including one that only `what` names.
    pub fn daemons(&self) -> NameSet {
        self.names.iter().chain(self.cases.iter().flat_map(|(_, names)| names)).cloned().collect()
    }

    /// Returns the whole message on one line.
    pub fn line(&self) -> String {
        join_sentences(&self.what, &self.advice)
    }

    /// Returns the event for the start of the condition.
    pub fn started(&self) -> ClusterEvent {
        ClusterEvent {
            code: self.code.clone(),
            is_warning: self.is_warning(),
            is_critical: self.severity == Severity::Critical,
            what: self.what.clone(),
            advice: self.advice.clone(),
            daemons: self.daemons(),
            group: self.group.clone(),
            object: self.object.clone(),
            details: self.details.clone(),
            ..ClusterEvent::default()
        }
    }

    /// Returns the event for daemons that a current condition has begun to affect.
    pub(super) fn spread_to(&self, daemons: NameSet) -> ClusterEvent {
        let what = format!("now also affecting {}: {}", daemons.excerpt(), self.what);
        ClusterEvent { what, daemons, details: Details::default(), ..self.started() }
    }

    /// Returns the event for daemons that have left a condition which continues for others.
    pub(super) fn withdrawn_from(&self, daemons: NameSet) -> ClusterEvent {
        let what = format!("no longer reported for {}: {}", daemons.excerpt(), self.what);
        ClusterEvent { what, daemons, details: Details::default(), ..self.resolved() }
    }

    /// Returns the event for an end that need not be a recovery: the daemon may be down, or the diagnosis has changed.
    pub fn withdrawn(&self) -> ClusterEvent {
        ClusterEvent { what: format!("no longer reported: {}", self.what), ..self.resolved() }
    }

    /// Returns the event for the end of the condition.
    pub fn resolved(&self) -> ClusterEvent {
        let what = self.resolution.clone();
        let (is_warning, is_critical) = (false, false);
        ClusterEvent { is_warning, is_critical, is_resolved: true, what, advice: String::new(), ..self.started() }
    }
}

/// The builder that catalog entries use.
impl Condition {
    /// Creates a condition that has just begun, or whose severity does not depend on its age.
    pub(super) fn new(impact: Impact, what: impl Into<String>) -> Condition {
        Condition::lasting(impact, Duration::ZERO, what)
    }

    pub(super) fn lasting(impact: Impact, age: Duration, what: impl Into<String>) -> Condition {
        Condition { what: what.into(), ..Condition::default() }.rated(impact, age)
    }

    /// Sets the severity, and whether the condition affects the overall result.
    pub(super) fn rated(self, impact: Impact, age: Duration) -> Condition {
        let (severity, affects_result) = severity(impact, age);
        Condition { severity, is_harmless: !affects_result, ..self }
    }

    /// Creates a critical condition that loses this number of metric sets, or some samples if the number is 0.
    pub(super) fn critical(lost_sets: usize, what: impl Into<String>) -> Condition {
        Condition { lost: Some(lost_sets), ..Condition::new(Impact::Loss, what) }
    }

    /// Creates a warning that makes the overall result `WARNING`.
    pub(super) fn warning(what: impl Into<String>) -> Condition {
        Condition::new(Impact::Risk, what)
    }

    /// Creates a warning that leaves the overall result `OK`.
    pub(super) fn advisory(what: impl Into<String>) -> Condition {
        Condition::new(Impact::Advisory, what)
    }

    /// Creates a condition that began at different times for different daemons. The oldest case gives its age.
    pub(super) fn per_daemon(impact: Impact, phrase: MessageTemplate, cases: &Cases, now_ms: u64) -> Condition {
        let mut names: NameSet = cases.iter().flat_map(|(_, names)| names).cloned().collect();
        let first_ms = cases.iter().map(|(since_ms, _)| *since_ms).min().unwrap_or_default();
        let last_ms = cases.iter().map(|(since_ms, _)| *since_ms).max().unwrap_or_default();
        let mut what = phrase.begun(&names);
        let mut since_ms = None;
        if first_ms > 0 {
            let first = clock(first_ms, now_ms);
            let last = clock(last_ms, now_ms);
            if last_ms - first_ms < TOGETHER_MS {
                since_ms = Some(first_ms);
            } else if first == last {
                what += &format!(" (since {first} UTC)");
            } else {
                what += &format!(" (the first since {first}, the latest since {last} UTC)");
            }
        }
        if phrase.names_single_daemon(&names) {
            names.clear();
        }
        let rated = Condition::lasting(impact, age(first_ms, now_ms), what);
        Condition { since_ms, names, cases: cases.clone(), phrase: Some(phrase.into()), ..rated }
    }

    pub(super) fn advice(self, advice: impl Into<String>) -> Condition {
        Condition { advice: advice.into(), ..self }
    }

    pub(super) fn resolution(self, resolution: impl Into<String>) -> Condition {
        Condition { resolution: resolution.into(), ..self }
    }

    pub(super) fn object(self, object: impl ToString) -> Condition {
        Condition { object: object.to_string(), ..self }
    }

    pub(super) fn affecting(self, daemons: &NameSet) -> Condition {
        Condition { names: daemons.clone(), ..self }
    }

    pub(super) fn in_group(self, group: &Name) -> Condition {
        Condition { group: Some(group.clone()), ..self }
    }

    pub(super) fn on_aggregator(self, aggregator: &Name) -> Condition {
        Condition { aggregator: Some(aggregator.clone()), ..self }
    }

    /// Marks a warning as losing some samples.
    pub(super) fn until_restart(self) -> Condition {
        Condition { needs_restart: true, ..self }
    }

    pub(super) fn losing_samples(self) -> Condition {
        Condition { lost: Some(0), ..self }
    }

    pub(super) fn declared(self, code: Code, details: Details) -> Condition {
        let key = ConditionId::new(code.clone(), &*self.object).key();
        Condition { code, key, details, ..self }
    }
}
