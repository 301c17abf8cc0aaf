//! Finds the daemons whose advertisement an aggregator has rejected.
//!
//! An aggregator that still has its previous connection to a daemon, even a dead one, rejects the new connection, and
//! the daemon never repeats its advertisement ([`crate::ldmsd::operations::advertising`]). Soon the aggregator has no
//! connection at all, while the daemon believes that it has one. If both keep reporting that, the daemon's advertiser
//! is restarted.

use std::collections::BTreeSet;

use super::state::ClusterState;
use super::view::DaemonViews;
use crate::util::{Name, NameSet};

/// Returns the daemons that have advertised themselves to an aggregator, and to which it has no connection now.
pub(super) fn disconnected_advertisers_of(state: &ClusterState, aggregator: &Name) -> NameSet {
    match (state.planner_of(aggregator), state.daemons.up(aggregator)) {
        (Some(planner), Some(view)) => planner.disconnected_advertisers(view),
        _ => NameSet::default(),
    }
}

/// Returns the daemons of this maestro instance that an aggregator now reports as disconnected advertisers, except
/// those in `before`, its previous report.
pub(super) fn newly_disconnected<'a>(
    state: &'a ClusterState,
    aggregator: &Name,
    before: &'a NameSet,
) -> impl Iterator<Item = &'a Name> + use<'a> {
    let view = state.daemons.of(aggregator).into_iter();
    view.flat_map(|view| view.source.disconnected_advertisers.difference(before))
        .filter(|daemon| state.daemons.manages(daemon))
}

/// Returns the aggregators to which a daemon has advertised itself, and which have no connection to it.
pub(super) fn aggregators_not_connected_to(state: &ClusterState, daemon: &Name) -> BTreeSet<Name> {
    let aggregators = state.site.relations.advertises_to(daemon).flat_map(|group| state.members(group));
    aggregators
        .filter(|aggregator| {
            state.daemons.of(aggregator).is_some_and(|view| view.source.disconnected_advertisers.contains(daemon))
        })
        .cloned()
        .collect()
}
