//! A finding is a lasting problem on one daemon or in one group that the operator has to fix.
//!
//! [`crate::controller::reporting::conditions`] merges the findings with the same ID into one condition.

use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::report::catalog::metric_sets::{BlindSpot, NotVerified};
use crate::report::{Condition, ConditionId};
use crate::util::NameSet;

/// After this time, all similar daemons have been checked, so one condition covers them all.
const REPORT_DELAY: Duration = Duration::from_secs(10);

pub(crate) struct Finding {
    pub(crate) id: ConditionId,
    /// The affected updaters or producers, for a problem that can affect many.
    pub(crate) objects: NameSet,
    /// The number of metric sets that are not stored because of the problem.
    pub(crate) unstored_sets: usize,
    /// How long the finding must last before it is reported.
    pub(crate) delay: Duration,
    describe: Box<dyn Fn(FindingTotals) -> Condition + Send + Sync>,
}

/// The sum of all findings with the same ID.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FindingTotals {
    /// The daemons or groups that have the problem.
    pub(crate) places: NameSet,
    pub(crate) objects: NameSet,
    pub(crate) unstored_sets: usize,
}

impl FindingTotals {
    pub(crate) fn add(&mut self, other: &FindingTotals) {
        self.places.extend(other.places.iter().cloned());
        self.objects.extend(other.objects.iter().cloned());
        self.unstored_sets += other.unstored_sets;
    }
}

impl Finding {
    /// Creates a finding from a function that returns the catalog entry for any [`FindingTotals`].
    pub(crate) fn new<C: Into<Condition>>(entry: impl Fn(FindingTotals) -> C + Send + Sync + 'static) -> Finding {
        let describe = Box::new(move |extent| entry(extent).into());
        Finding {
            id: describe(FindingTotals::default()).id(),
            objects: NameSet::default(),
            unstored_sets: 0,
            delay: REPORT_DELAY,
            describe,
        }
    }

    /// Creates the finding that a storage policy or an updater of a group cannot be checked for some samplers.
    pub(crate) fn unverified(subject: String, reason: BlindSpot, samplers: NameSet) -> Finding {
        Finding::new(move |all| NotVerified {
            groups: all.places,
            subject: subject.clone(),
            reason,
            samplers: all.objects,
        })
        .with_objects(samplers)
    }

    pub(crate) fn with_objects(self, objects: NameSet) -> Finding {
        Finding { objects, ..self }
    }

    pub(crate) fn with_unstored_sets(self, unstored_sets: usize) -> Finding {
        Finding { unstored_sets, ..self }
    }

    pub(crate) fn without_delay(self) -> Finding {
        Finding { delay: Duration::ZERO, ..self }
    }

    /// Returns the condition for all findings with this ID. Its other details come from this finding.
    pub(crate) fn condition(&self, extent: FindingTotals) -> Condition {
        (self.describe)(extent)
    }
}

impl fmt::Debug for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Finding").field("id", &self.id).field("objects", &self.objects).finish_non_exhaustive()
    }
}
