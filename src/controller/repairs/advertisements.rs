//! Tells the daemons that advertise themselves what their aggregators report, whichever maestro instance manages each.
//!
//! An aggregator that still has its previous connection to a daemon, even a dead one, rejects the new connection, and
//! the daemon never repeats its advertisement ([`crate::ldmsd::operations::advertising`]). Soon the aggregator has no
//! connection at all, while the daemon believes that it has one. If both keep reporting that, the daemon's advertiser
//! is restarted.

use std::collections::BTreeSet;

use crate::config::model::Producer;
use crate::controller::cluster::views::DaemonViews;
use crate::controller::facts::view::Reception;
use crate::controller::group::disconnected_advertisers;
use crate::controller::state::ClusterState;
use crate::util::{Name, NameSet, Now};

/// Returns the current reception of an aggregator of this maestro instance. `partly_connected` comes from the planner
/// of its group. An aggregator that `has_timed_out` may have got connections since its last report.
pub(crate) fn reception_of(
    state: &ClusterState,
    aggregator: &Name,
    partly_connected: &[&Producer],
    has_timed_out: bool,
    now: Now,
) -> Reception {
    let group = state.site.group_of(aggregator).filter(|group| !group.listeners.is_empty());
    let Some((group, view)) = group.zip(state.daemons.up(aggregator)) else { return Reception::default() };
    let members = group.aggregators.iter().filter_map(|member| state.site.cluster.daemons.get(member));
    let endpoints = members
        .flat_map(|member| member.endpoints.iter().map(|each| format!("{}:{}", member.host_of(each), each.port)));
    let partly_connected = if has_timed_out { &[] } else { partly_connected };
    Reception {
        disconnected_advertisers: disconnected_advertisers(&state.site, partly_connected, aggregator, view, now),
        is_lagging: state.is_overloaded,
        group_endpoints: endpoints.collect(),
        listens_as_v44: Some(view.is_v44),
    }
}

/// Returns the daemons of this maestro instance that are affected by what an aggregator has published since `before`.
pub(crate) fn affected_daemons<'a>(state: &'a ClusterState, aggregator: &Name, before: &'a Reception) -> Vec<&'a Name> {
    let Some(source) = state.daemons.of(aggregator).map(|view| &view.source) else { return Vec::new() };
    let mut affected: Vec<&Name> =
        source.disconnected_advertisers.difference(&before.disconnected_advertisers).collect();
    let has_lost_members =
        !source.group_endpoints.is_empty() && !before.group_endpoints.is_subset(&source.group_endpoints);
    if has_lost_members && let Some(group) = state.site.relations.group_of(aggregator) {
        affected.extend(state.site.relations.daemons_advertising_to(group));
    }
    affected.retain(|daemon| state.daemons.manages(daemon));
    affected
}

/// Returns the endpoints of the removed aggregators that may still be collecting a daemon. Stopping its advertisers to
/// them would close their connections before the handover.
pub(crate) fn endpoints_of_leaving_aggregators(state: &ClusterState, daemon: &Name) -> BTreeSet<String> {
    if state.daemons.get(daemon).is_none_or(|daemon| daemon.to_prune().advertisers.is_empty()) {
        return BTreeSet::new();
    }
    let is_leaving = |endpoint: &&String| {
        let address = endpoint.rsplit_once(':').and_then(|(host, port)| Some((host, port.parse().ok()?)));
        let aggregator = address.and_then(|(host, port)| state.site.relations.aggregator_at(host, port));
        aggregator.is_none_or(|aggregator| state.drains.removed().any(|removed| removed == aggregator))
    };
    let views = state.site.advertised_to(daemon).filter_map(|aggregator| state.daemons.up(aggregator));
    views.flat_map(|view| &view.source.group_endpoints).filter(is_leaving).cloned().collect()
}

/// Returns the aggregators that cannot accept a daemon's advertisement, because only one of the two runs LDMS 4.4.
pub(crate) fn incompatible_aggregators(state: &ClusterState, daemon: &Name) -> NameSet {
    let Some(view) = state.daemons.up(daemon) else { return NameSet::default() };
    let differs = |aggregator: &&Name| {
        state.daemons.up(aggregator).is_some_and(|other| other.source.listens_as_v44 == Some(!view.is_v44))
    };
    state.site.advertised_to(daemon).filter(differs).cloned().collect()
}

/// Returns the aggregators to which a daemon has advertised itself, and which could have a connection to it
/// but have none.
pub(crate) fn aggregators_not_connected_to(state: &ClusterState, daemon: &Name) -> BTreeSet<Name> {
    let aggregators = state.site.relations.advertises_to(daemon).flat_map(|group| state.members(group));
    let incompatible = incompatible_aggregators(state, daemon);
    aggregators
        .filter(|aggregator| !incompatible.contains(*aggregator))
        .filter(|aggregator| {
            state.daemons.of(aggregator).is_some_and(|view| view.source.disconnected_advertisers.contains(daemon))
        })
        .cloned()
        .collect()
}

/// Returns whether a daemon's advertisers would be judged by late reports, of this instance or of its aggregators'.
pub(crate) fn is_lagging(state: &ClusterState, daemon: &Name) -> bool {
    let mut aggregators = state.site.advertised_to(daemon).filter_map(|aggregator| state.daemons.of(aggregator));
    state.is_overloaded || aggregators.any(|view| view.source.is_lagging)
}
