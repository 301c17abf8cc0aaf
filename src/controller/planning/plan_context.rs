//! Gathers the input of a group's planner, including what the planner must know about the neighboring levels.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::controller::checkpoint::Checkpoint;
use crate::controller::facts::update_schedule::move_timeout;
use crate::controller::group::GroupPlanner;
use crate::controller::group::plan::{Disconnection, PlanContext};
use crate::controller::planning::set_weights::is_balanced_by_sets;
use crate::controller::state::ClusterState;
use crate::util::{MonoTime, Name, Now};

/// The longest time for which the handovers of one level delay those of the next, at short intervals.
const MAX_HANDOVER_BLOCK: Duration = Duration::from_mins(1);

/// What planners read from other components. The fields are described at [`PlanContext`].
#[derive(Clone, Copy)]
pub(crate) struct PlanInputs<'a> {
    pub(crate) replaced: &'a BTreeSet<Name>,
    pub(crate) checkpoint: &'a Checkpoint,
    pub(crate) disconnections: &'a BTreeMap<Name, Disconnection>,
    pub(crate) producer_limits: &'a BTreeMap<Name, u32>,
}

/// Returns the input of a group's planner, or `None` if the group does not exist.
pub(crate) fn for_group<'a>(
    state: &'a ClusterState,
    inputs: PlanInputs<'a>,
    name: &'a Name,
    now: Now,
) -> Option<PlanContext<'a>> {
    let group = state.group(name)?;
    Some(PlanContext {
        name,
        group,
        site: &state.site,
        schedule: &state.schedule,
        views: &state.daemons,
        drains: &state.drains,
        settings: &state.settings,
        replaced: inputs.replaced,
        checkpoint: inputs.checkpoint,
        disconnections: inputs.disconnections,
        producer_limits: inputs.producer_limits,
        is_upstream_ready: is_upstream_ready(state, name),
        is_weighed: is_balanced_by_sets(state, name),
        handovers_blocked_until: handovers_blocked_until(state, name, now.mono),
        is_overloaded: state.is_overloaded,
        caught_up_at: state.caught_up_at,
        now,
    })
}

/// Returns the groups that collect from a group, and those from which it collects.
pub(crate) fn neighbors(state: &ClusterState, group: &Name) -> BTreeSet<Name> {
    state.downstream_groups(group).chain(state.upstream_groups(group)).cloned().collect()
}

/// Returns the groups whose plans depend on a daemon's [`SourceView`](crate::controller::SourceView): those that wait for its
/// services, and those that weigh its sets.
pub(crate) fn groups_depending_on<'a>(
    state: &'a ClusterState,
    daemon: &Name,
) -> impl Iterator<Item = &'a Name> + use<'a> {
    state.site.relations.groups_above(daemon).filter(|name| {
        state.group(name).is_some_and(|group| !group.subscriptions.is_empty() || is_balanced_by_sets(state, name))
    })
}

fn is_upstream_ready(state: &ClusterState, group: &Name) -> bool {
    let upstream = state.upstream_groups(group).filter(|upstream| *upstream != group);
    upstream.filter_map(|upstream| state.planners.get(upstream)).all(GroupPlanner::is_reported_balanced)
}

/// Neighboring levels hand over one after the other. An aggregator that gives up producers while it is being handed
/// over itself can leave copies downstream that are never fetched again.
fn handovers_blocked_until(state: &ClusterState, group: &Name, now: MonoTime) -> Option<MonoTime> {
    let until_of = |neighbor: &Name| {
        let since = state.planners.get(neighbor)?.oldest_handover_start()?;
        Some(since + move_timeout(state.schedule.handover_interval(neighbor), MAX_HANDOVER_BLOCK))
    };
    let until = neighbors(state, group).iter().filter_map(until_of).max()?;
    (now < until).then_some(until)
}
