//! The rules by which a world is judged, and their four classes.

use std::collections::BTreeMap;
use std::fmt;
use std::ops::AddAssign;

use serde::{Deserialize, Serialize};

use super::excuses::LimitCount;
use super::ldmsd_defects::LdmsdDefect;

/// The most failures of one rule that a judgement prints.
const MAX_SHOWN: usize = 3;

/// The kinds of harm, the worst first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Class {
    /// maestro damages something, under any faults.
    Safety,
    /// Something is still wrong after the faults have healed, or after one more failover.
    Recovery,
    /// The manual's conditions hold, and its promise does not.
    PromisedCost,
    /// The manual promises nothing, and the cost exceeds a ceiling.
    Efficiency,
}

/// The ways in which a world can fail, the worst first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Rule {
    /// maestro or the harness has panicked, so the other rules could not be evaluated.
    Panic,
    DaemonCrashed,
    ForeignObjectChanged,
    /// An instance sends a command without the lease, the quorum or the shard that permits it.
    UnauthorizedCommand,
    HazardousLookup,

    RowsStayMissing,
    RowsStayDoubled,
    /// A daemon differs from its configuration, or a producer is not where it belongs.
    WrongState,
    StatusStaysWrong,
    /// An updater lacks an advertised producer, whose samples the next failover can lose.
    UpdaterLacksProducer,
    /// Commands or events do not cease.
    NoRest,
    /// A restart of maestro changes a converged cluster.
    RestartChanges,

    /// maestro starts beside a healthy cluster, and moves a producer, or costs or doubles a row.
    HarmfulStart,
    LostBeyondTable,
    LostWithoutCause,
    DoubledBeyondTable,
    LateFailover,
    MissedAlarm,
    FalseAlarm,
    WrongEstimate,
    WrongPreview,

    LostBeyondCeiling,
    DoubledBeyondCeiling,
    NeedlessStop,
    NeedlessCommand,
    RepeatedCommand,
    RepeatedReport,
    MemoryGrows,
}

impl Rule {
    pub(crate) fn class(self) -> Class {
        use Rule::*;
        match self {
            Panic | DaemonCrashed | ForeignObjectChanged | UnauthorizedCommand | HazardousLookup => Class::Safety,
            RowsStayMissing | RowsStayDoubled | WrongState | StatusStaysWrong | UpdaterLacksProducer | NoRest
            | RestartChanges => Class::Recovery,
            HarmfulStart | LostBeyondTable | LostWithoutCause | DoubledBeyondTable | LateFailover | MissedAlarm
            | FalseAlarm | WrongEstimate | WrongPreview => Class::PromisedCost,
            LostBeyondCeiling | DoubledBeyondCeiling | NeedlessStop | NeedlessCommand | RepeatedCommand
            | RepeatedReport | MemoryGrows => Class::Efficiency,
        }
    }
}

#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Failure {
    pub(crate) rule: Rule,
    pub(crate) text: String,
}

/// `tests/long_run.py` groups failures by the bracketed part.
impl fmt::Display for Failure {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "[{:?}: {:?}] {}", self.rule.class(), self.rule, self.text)
    }
}

impl fmt::Debug for Failure {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, formatter)
    }
}

/// What worlds have cost, whether or not a fault excuses it.
#[derive(Debug, Default, Clone, Copy, Serialize, Deserialize)]
pub(crate) struct Totals {
    pub(crate) lost: u64,
    pub(crate) doubled: u64,
    pub(crate) commands: u64,
}

impl Totals {
    pub(crate) fn exceeds(self, other: Totals) -> bool {
        self.lost > other.lost || self.doubled > other.doubled || self.commands > other.commands
    }
}

/// The result of one world, or the sum of several.
#[derive(Debug, Default)]
#[must_use]
pub(crate) struct Judgement {
    pub(crate) failures: Vec<Failure>,
    pub(crate) totals: Totals,
    pub(crate) loss_limits: LimitCount,
    /// How often each defect of ldmsd has occurred and was accepted.
    pub(crate) ldmsd_defects: BTreeMap<LdmsdDefect, usize>,
}

impl Judgement {
    pub(crate) fn worst(&self) -> Option<Rule> {
        self.failures.iter().map(|failure| failure.rule).min()
    }

    pub(crate) fn breaks(&self, rule: Rule) -> bool {
        self.failures.iter().any(|failure| failure.rule == rule)
    }

    /// Returns the first failures of each rule, the worst rule first.
    pub(crate) fn lines(&self) -> Vec<String> {
        let mut by_rule: BTreeMap<Rule, Vec<&Failure>> = BTreeMap::new();
        for failure in &self.failures {
            by_rule.entry(failure.rule).or_default().push(failure);
        }
        let mut lines = Vec::new();
        for failures in by_rule.values() {
            lines.extend(failures.iter().take(MAX_SHOWN).map(ToString::to_string));
            if failures.len() > MAX_SHOWN {
                lines.push(format!("    and {} more", failures.len() - MAX_SHOWN));
            }
        }
        lines
    }

    #[track_caller]
    pub(crate) fn assert_passes(&self) {
        assert!(self.failures.is_empty(), "the world fails:\n{}", self.lines().join("\n"));
    }
}

impl AddAssign for Judgement {
    fn add_assign(&mut self, other: Judgement) {
        self.failures.extend(other.failures);
        self.totals.lost += other.totals.lost;
        self.totals.doubled += other.totals.doubled;
        self.totals.commands += other.totals.commands;
        self.loss_limits.failures += other.loss_limits.failures;
        self.loss_limits.limited += other.loss_limits.limited;
        for (defect, count) in other.ldmsd_defects {
            *self.ldmsd_defects.entry(defect).or_default() += count;
        }
    }
}
