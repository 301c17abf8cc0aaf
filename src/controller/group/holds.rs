//! Records why the moves of a group are waiting.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tracing::debug;

use crate::controller::group::plan::{PlanContext, PlanOutcome};
use crate::report::status::Hold;
use crate::util::{MonoTime, Name, NameSet};

/// How often the group is planned while a handover waits for a paused downstream aggregator.
const PAUSE_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// The reason why one move does not advance, and when to check it again at the latest.
#[derive(Debug, Clone, Copy)]
pub(super) struct Wait {
    hold: Hold,
    /// `None` if an event ends the wait, and leads to a plan.
    until: Option<MonoTime>,
}

impl Wait {
    pub(super) fn until(hold: Hold, time: MonoTime) -> Wait {
        Wait { hold, until: Some(time) }
    }

    pub(super) fn open_ended(hold: Hold) -> Wait {
        Wait { hold, until: None }
    }

    pub(super) fn deadline(self) -> Option<MonoTime> {
        self.until
    }

    pub(super) fn for_paused_downstream(now: MonoTime) -> Wait {
        Wait::until(Hold::DownstreamPaused, now + PAUSE_POLL_INTERVAL)
    }
}

/// The holds of one plan.
#[derive(Debug, Default)]
pub(super) struct Holds {
    /// By the aggregator that is to give up the producers.
    by_origin: BTreeMap<Name, BTreeSet<Hold>>,
    paused_downstream: NameSet,
}

impl Holds {
    /// Records that a move from an aggregator waits, and requests the next plan in time.
    pub(super) fn record(&mut self, from: &Name, wait: Wait, context: PlanContext<'_>, outcome: &mut PlanOutcome) {
        outcome.requeue_by(wait.until);
        let is_new = self.by_origin.entry(from.clone()).or_default().insert(wait.hold);
        if is_new && wait.hold == Hold::DownstreamPaused {
            self.paused_downstream.extend(context.paused_downstream(from).iter().cloned());
        }
    }

    /// Logs the reasons that the previous plan did not have.
    pub(super) fn log_changes(&self, previous: &Holds) {
        for (from, holds) in &self.by_origin {
            let is_new = |hold: &&Hold| previous.by_origin.get(from).is_none_or(|earlier| !earlier.contains(hold));
            for hold in holds.iter().filter(is_new) {
                debug!("a handover from {from} waits for {}", hold.describe());
            }
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.by_origin.is_empty()
    }

    /// Returns the most lasting reason for which producers stay on an aggregator.
    pub(super) fn on(&self, aggregator: &Name) -> Option<Hold> {
        self.by_origin.get(aggregator)?.first().copied()
    }

    /// Returns the paused downstream aggregators for which moves wait.
    pub(super) fn awaited_pauses(&self) -> &NameSet {
        &self.paused_downstream
    }

    /// Returns whether a move waits for a tick of a regular or a temporary updater.
    pub(super) fn awaits_tick(&self) -> bool {
        self.by_origin.values().flatten().any(|hold| matches!(hold, Hold::FirstFetch | Hold::Tick))
    }
}
