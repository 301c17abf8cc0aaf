//! Decides whether a blockage has lost samples that no other report counts.

use std::time::Duration;

use super::blockage::{Blockage, Phase, probation};
use super::paths::MAX_RETRY_PAUSE;
use crate::controller::facts::view::DaemonView;
use crate::controller::group::plan::{Interruption, PlanContext};
use crate::controller::group::state::GroupState;

/// A shorter blockage is an ordinary restart or failover, whose loss is counted there.
const MIN_REPORTED_TIME: Duration = Duration::from_secs(10);

impl Blockage {
    /// Returns `None` unless samples are known to have been lost, and pass again. If the producer `is_covered`, they
    /// pass through its previous owner.
    pub(super) fn into_interruption(
        self,
        is_covered: bool,
        state: &GroupState,
        context: PlanContext<'_>,
    ) -> Option<Interruption> {
        let ready_at = match self.phase {
            Phase::Probation { since } => since,
            Phase::Undecided | Phase::Blocked { .. } => is_covered.then_some(context.now.mono)?,
        };
        if self.last_blocked_at < self.since + MIN_REPORTED_TIME {
            return None;
        }
        let is_aggregator = context.site.group_of(&self.peer).is_some();
        let is_counted_upstream = is_aggregator && context.daemon_of(&self.producer) == Some(&self.peer);
        let was_running = match context.views.up(&self.peer) {
            Some(peer) => is_aggregator || !self.is_part_of_outage(peer),
            None => state.failed.detours.has_producer(&self.producer),
        };
        ((self.is_serious() || self.is_pushed) && was_running && !is_counted_upstream).then_some(Interruption {
            producer: self.producer,
            delivered_until: self.delivered_until,
            ready_at,
            due_at: self.last_blocked_at + probation(context),
        })
    }

    /// Returns whether the blockage has only lasted while TCP recovered from an outage of the sampler, which has its own
    /// report.
    fn is_part_of_outage(&self, peer: &DaemonView) -> bool {
        peer.since.is_some_and(|back_at| {
            self.failed.is_empty()
                && self.delivered_until.is_none_or(|time| time <= back_at)
                && self.since < back_at + MIN_REPORTED_TIME
                && self.last_blocked_at < self.since + MAX_RETRY_PAUSE
        })
    }
}
