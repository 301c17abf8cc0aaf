//! Finds the members whose data network seems to work, so that a blocked producer is worth trying there.

use std::collections::BTreeSet;
use std::time::Duration;

use super::blockage::CONFIRMATION;
use super::blockages::Blockages;
use super::paths::{self, MAX_RETRY_PAUSE, Passage};
use crate::controller::group::plan::PlanContext;
use crate::controller::group::state::GroupState;
use crate::placement::{Candidate, Readiness};
use crate::util::{MonoTime, Name};

/// Connections return unevenly after a common outage, so a younger one does not show that its aggregator is better off.
const RECOVERY_SPREAD: Duration = Duration::from_secs(45);
/// The aggregators respond to one survey within this time.
const SURVEY_SPREAD: Duration = Duration::from_secs(1);

/// Evidence that a member has a working data network.
pub(super) struct Witness<'c> {
    pub(super) candidate: &'c Candidate,
    /// Since when the member has been connected on both sides.
    connected_at: MonoTime,
    /// The member has fetched a new sample after this time; `None` if it has nothing to fetch.
    fetched_after: Option<MonoTime>,
    /// The member delivers producers that no search has brought to it.
    has_own: bool,
    /// The member gets no samples either. It may share the outage, or its own nodes may be off.
    is_doubtful: bool,
}

impl Blockages {
    /// Returns the members that could take a producer, and whose downstream connections show no fault.
    pub(super) fn witnesses<'c>(
        &self,
        state: &GroupState,
        context: PlanContext<'_>,
        candidates: &'c [Candidate],
    ) -> Vec<Witness<'c>> {
        let unmoved = self.current.values().filter(|blockage| blockage.failed.is_empty());
        let mut cut_off: BTreeSet<&Name> = unmoved.map(|blockage| blockage.sender()).collect();
        cut_off.retain(|member| paths::delivering(context, member).next().is_none());
        let is_common_outage =
            cut_off.len() > 1 && context.up().all(|(name, _)| paths::delivering(context, name).next().is_none());
        let has_moved = |producer: &Name| {
            state.failed.detours.has_producer(producer)
                || self.current.get(producer).is_some_and(|each| !each.failed.is_empty() || each.scouting.is_visiting())
        };
        let witness = |candidate: &'c Candidate| {
            let outlet = paths::outlet(context, &candidate.name);
            let own = || paths::delivering(context, &candidate.name).filter(|(producer, _)| !has_moved(producer));
            let upstream_at = own().map(|(_, view)| paths::connected_at(view)).min();
            let is_ready = Readiness { is_drained: false, ..candidate.readiness() } == Readiness::default();
            (is_ready && outlet.is_none_or(|outlet| outlet.passage == Passage::Open)).then(|| Witness {
                candidate,
                connected_at: upstream_at
                    .max(outlet.and_then(|outlet| outlet.view).map(paths::connected_at))
                    .unwrap_or_default(),
                fetched_after: own().filter_map(|(_, view)| view.flow.fetched_after).max(),
                has_own: upstream_at.is_some(),
                is_doubtful: cut_off.contains(&candidate.name) || (outlet.is_none() && is_common_outage),
            })
        };
        candidates.iter().filter_map(witness).collect()
    }
}

impl Witness<'_> {
    pub(super) fn has_worked_since(&self, since: MonoTime, now: MonoTime) -> bool {
        !self.is_doubtful && self.shows_no_outage_since(since, now)
    }

    /// Returns whether the member's own producers show that an outage from that time on is not a common one.
    pub(super) fn has_delivered_since(&self, since: MonoTime, now: MonoTime) -> bool {
        self.has_own && self.connected_at <= since + CONFIRMATION && self.has_worked_since(since, now)
    }

    /// Like [`Self::has_worked_since`], but the doubt expires once a short common outage would be over.
    pub(super) fn may_work_since(&self, since: MonoTime, now: MonoTime) -> bool {
        (!self.is_doubtful || now >= since + MAX_RETRY_PAUSE + RECOVERY_SPREAD)
            && self.shows_no_outage_since(since, now)
    }

    fn shows_no_outage_since(&self, since: MonoTime, now: MonoTime) -> bool {
        (self.connected_at <= since + CONFIRMATION || now >= self.connected_at + RECOVERY_SPREAD)
            && self.fetched_after.is_none_or(|time| time + SURVEY_SPREAD >= since)
    }
}
