//! The rules by which a world is judged, and their three classes.

use std::collections::BTreeMap;
use std::fmt;
use std::ops::AddAssign;

use super::ldmsd_defects::LdmsdDefect;
use super::promised_cost::LimitCount;
use super::totals::Totals;

/// The most failures of one rule that a judgement prints.
const MAX_SHOWN: usize = 3;

/// The kinds of harm, the worst first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Class {
    /// maestro damages something or exceeds its own bounds, under any faults.
    Safety,
    /// Something is still wrong after the faults have healed, or after one more failover.
    Recovery,
    /// The manual's conditions hold, and its promise does not.
    PromisedCost,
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
    /// A temporary updater is deleted or started again within a second of its stop, which can crash ldmsd.
    HazardousDeletion,
    /// A container gets rows with different columns.
    MixedLayouts,
    /// A command is repeated without backoff.
    RepeatedCommand,
    MemoryGrows,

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
    /// A gap outlasts its causes by more than a minute and three intervals.
    LostBeyondCeiling,

    /// maestro starts beside a healthy cluster, and moves a producer, or costs or doubles a row.
    HarmfulStart,
    LostBeyondTable,
    LostWithoutCause,
    DoubledBeyondTable,
    DoubledWithoutCause,
    LateFailover,
    MissedAlarm,
    FalseAlarm,
    WrongEstimate,
    WrongPreview,
    /// `--wait` ends with the wrong exit status, or keeps waiting without naming the cause.
    WrongCommandResult,
    /// A working producer is stopped at rest, or for one event on prompt daemons.
    NeedlessStop,
    /// maestro changes a daemon that has started from its generated file.
    NeedlessCommand,
    RepeatedReport,
    /// maestro gives a daemon far more than its regular work.
    Overload,
}

impl Rule {
    pub(crate) fn class(self) -> Class {
        use Rule::*;
        match self {
            Panic | DaemonCrashed | ForeignObjectChanged | UnauthorizedCommand | HazardousLookup
            | HazardousDeletion | MixedLayouts | RepeatedCommand | MemoryGrows => Class::Safety,
            RowsStayMissing | RowsStayDoubled | WrongState | StatusStaysWrong | UpdaterLacksProducer | NoRest
            | RestartChanges | LostBeyondCeiling => Class::Recovery,
            HarmfulStart | LostBeyondTable | LostWithoutCause | DoubledBeyondTable | DoubledWithoutCause
            | LateFailover | MissedAlarm | FalseAlarm | WrongEstimate | WrongPreview | WrongCommandResult
            | NeedlessStop | NeedlessCommand | RepeatedReport | Overload => Class::PromisedCost,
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
        self.totals += other.totals;
        self.loss_limits.failures += other.loss_limits.failures;
        self.loss_limits.limited += other.loss_limits.limited;
        for (defect, count) in other.ldmsd_defects {
            *self.ldmsd_defects.entry(defect).or_default() += count;
        }
    }
}
