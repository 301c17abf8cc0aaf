//! Chooses producers for the routine probes of a large aggregator, whose surveys are too rare to show a hung fetch in time.

use std::time::Duration;

use crate::controller::facts::view::CollectionState;
use crate::controller::state::ClusterState;
use crate::util::Name;

/// With fewer sets on all aggregators together, a survey comes at least every [`ROUND`].
const MIN_SETS: usize = 10_000;
/// The time in which each producer should be probed, at one probe per second.
const ROUND: Duration = Duration::from_secs(20);
/// An aggregator scans all its producers for each set in a probe. This many take it about a millisecond.
const MAX_SCANNED: usize = 5_000;

/// Returns the delivering producers that have gone longest without a poll.
pub(crate) fn producers_to_probe(state: &ClusterState, aggregator: &Name) -> Vec<Name> {
    let Some(daemon) = state.daemons.get(aggregator) else { return Vec::new() };
    let members = state.planners.keys().flat_map(|group| state.members(group));
    if members.filter_map(|name| state.daemons.get(name)).map(|each| each.copies().sets.len()).sum::<usize>() < MIN_SETS
    {
        return Vec::new();
    }
    let producers = &daemon.view().producers;
    let count = producers.len().div_ceil(ROUND.as_secs() as usize).min(MAX_SCANNED.div_ceil(producers.len().max(1)));
    let fresh = producers.iter().filter(|(_, view)| view.state() == CollectionState::Fresh);
    let mut polled: Vec<_> = fresh.filter_map(|(name, view)| Some((view.flow.polled_at?, name))).collect();
    if count < polled.len() {
        polled.select_nth_unstable(count);
    }
    polled.into_iter().take(count).map(|(_, name)| name.clone()).collect()
}
