//! A finding is a lasting problem on one daemon or in one group that the operator has to fix.
//!
//! [`super::conditions`] merges findings of the same kind into one condition.

use crate::cluster::Collision;
use crate::desired::Subject;
use crate::notation::{Name, NameSet};

#[derive(Debug)]
pub(super) struct Finding {
    pub(super) kind: FindingKind,
    /// The affected updaters or producers, for a kind that can affect many.
    pub(super) objects: NameSet,
    /// The cause, and what the operator should do.
    pub(super) advice: String,
    pub(super) loss: Loss,
}

impl Finding {
    /// Creates a finding that loses no data.
    pub(super) fn new(kind: FindingKind, advice: impl Into<String>) -> Finding {
        Finding { kind, objects: NameSet::default(), advice: advice.into(), loss: Loss::Nothing }
    }
}

/// Identifies a finding, independently of where it occurs and of its wording.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum FindingKind {
    /// Another writer keeps reverting maestro's changes.
    ConflictingWriter,
    /// Unmanaged updaters fetch the same metric sets as maestro's.
    DuplicateUpdaters,
    /// Unmanaged producers collect from the same daemons as maestro's.
    DuplicateProducers,
    SetsRenamedOnRestart,
    /// The daemon accepts the commands for an object, but the object does not change.
    IneffectiveCommands(Subject),
    /// A storage policy crashes the daemon, and is quarantined.
    CrashingPolicy(Name),
    /// A plugin hangs, so maestro does not change it.
    PluginChangesWithheld(Name),
    /// Deleting metric sets would deadlock the daemon, and another instance manages some of its collectors.
    DeletionsWithheld,
    /// A startup option differs from the configuration.
    OptionNeedsRestart {
        option: String,
        value: String,
    },
    ClockAhead,
    ClockBehind,
    /// An updater ticks at the same instant as its upstream sources.
    SimultaneousTicks,
    /// A storage policy matches no metric set.
    UnmatchedPolicy(Name),
    /// An updater matches no metric set.
    UnmatchedUpdater(Name),
}

impl FindingKind {
    /// Describes the problem for operators. `places` lists the affected daemons or groups.
    pub(super) fn describe(&self, places: &str) -> String {
        match self {
            Self::ConflictingWriter => format!("somebody else undoes again and again what maestro does to {places}"),
            Self::DuplicateUpdaters => format!("updaters on {places} fetch what maestro's updaters fetch, too"),
            Self::DuplicateProducers => {
                format!("producers on {places} collect from the same daemons as maestro's producers")
            }
            Self::SetsRenamedOnRestart => {
                format!("the metric sets of {places} will get other names when the daemons restart")
            }
            Self::IneffectiveCommands(subject) => {
                format!("commands for {subject} are accepted and have no effect on {places}")
            }
            Self::CrashingPolicy(policy) => {
                format!("storage policy {policy} kills the ldmsd of {places}, and is left out there")
            }
            Self::PluginChangesWithheld(plugin) => format!("changes to plugin {plugin} are withheld on {places}"),
            Self::DeletionsWithheld => format!("plugins go on as they were configured before on {places}"),
            Self::OptionNeedsRestart { option, value } => {
                format!("the option `{option}: {value}` is not in force on {places}")
            }
            Self::ClockAhead => format!("the clock of {places} is ahead"),
            Self::ClockBehind => format!("the clock of {places} is behind"),
            Self::SimultaneousTicks => format!("an updater of {places} {}", Collision::SIMULTANEOUS),
            Self::UnmatchedPolicy(policy) => format!("storage policy {policy} of {places} stores nothing"),
            Self::UnmatchedUpdater(updater) => format!("updater {updater} of {places} fetches nothing"),
        }
    }
}

/// The effect of a finding on the data.
#[derive(Debug)]
pub(super) enum Loss {
    Nothing,
    /// Some samples are lost, repeatedly.
    Samples,
    /// No samples are lost, but their timestamps are wrong.
    Time,
    /// A storage policy does not store this number of metric sets at the place of the finding.
    NotStored {
        policy: Name,
        sets: usize,
    },
}
