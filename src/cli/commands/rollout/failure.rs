//! Why a wait has failed, and what a later one must not excuse.

use std::fmt;

use itertools::Itertools;
use serde::{Deserialize, Serialize};

use super::snapshot::Snapshot;
use crate::report::ConditionId;
use crate::util::{NameSet, printable};

#[derive(Debug)]
pub struct Failure {
    /// A clause in lower case.
    pub(super) outcome: String,
    /// The details, one on each line.
    pub(super) causes: Vec<String>,
    pub(super) blame: Blame,
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:\n{}", self.outcome, self.causes())
    }
}

impl Failure {
    pub(super) fn causes(&self) -> String {
        self.causes.iter().map(|cause| printable(cause)).join("\n")
    }

    /// Returns the failure on one line.
    pub(super) fn summary(&self) -> String {
        [&self.outcome].into_iter().chain(self.causes.first()).join(": ")
    }
}

/// The faults for which a wait has failed a configuration.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Blame {
    pub(super) conditions: Vec<(ConditionId, NameSet)>,
    /// The daemons that have not survived, or whose samples were still awaited.
    pub(super) daemons: NameSet,
    /// The daemons that had to survive.
    pub(super) exposed: NameSet,
}

impl Blame {
    pub(super) fn ids(&self) -> Vec<ConditionId> {
        self.conditions.iter().map(|(id, _)| id.clone()).collect()
    }

    /// Withdraws the excuses for some of these conditions.
    pub(super) fn remove_conditions_from(&self, before: &mut Snapshot, is_selected: impl Fn(&ConditionId) -> bool) {
        for (id, daemons) in self.conditions.iter().filter(|(id, _)| is_selected(id)) {
            if let Some(mut excused) = before.conditions.remove(id).filter(|_| !daemons.is_empty()) {
                excused.retain(|name| !daemons.contains(name));
                before.conditions.insert(id.clone(), excused);
            }
            before.missing.retain(|name| !daemons.contains(name));
        }
    }

    /// Withdraws the excuses for these daemons, as if they had been up and collected.
    pub(super) fn remove_daemons_from(&self, before: &mut Snapshot) {
        for name in &self.daemons {
            before.down.remove(name);
            before.missing.remove(name);
            before.up.insert(name.clone());
        }
    }
}
