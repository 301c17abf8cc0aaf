//! Names the aggregators for which the moves of a group wait without a time limit.

use std::collections::BTreeMap;

use super::handover_progress::handover_timeout;
use super::plan::PlanContext;
use super::state::GroupState;
use crate::controller::cluster::downstream::collectors;
use crate::controller::facts::view::CollectionState;
use crate::util::{Name, NameSet};

pub(super) fn of(state: &GroupState, context: PlanContext<'_>) -> NameSet {
    let (views, now, timeout) = (context.views, context.now.mono, handover_timeout(context));
    let is_out_of_reach = |name: &&Name| views.is_up(name) && !views.contact(name).answers();
    let mut blockers: Vec<&Name> = Vec::new();

    if !state.holds.is_empty() {
        let downstream = context.site.groups_downstream_of(&context.group.aggregators).into_iter();
        for group in downstream.filter_map(|name| context.site.cluster.groups.get(name)) {
            let is_all_down = !group.aggregators.iter().any(|member| views.is_up(member));
            blockers.extend(group.aggregators.iter().filter(|member| is_all_down || is_out_of_reach(member)));
        }
    }
    for (key, handover) in state.handovers() {
        blockers.extend(Some(&key.from).filter(is_out_of_reach));
        // Only the handover of a split sampler outlasts its timeout for a new owner.
        for (successor, owner) in state.successors(context.group, &key.producer) {
            let is_ready = views.running(owner, successor).is_some_and(|view| view.ready > 0 || *owner == key.from);
            if now >= handover.timed_since + timeout && !is_ready {
                blockers.push(owner);
            }
        }
    }
    let partners = || context.up().map(|(name, _)| name).filter(|name| !context.drains.is_drained(name));
    let mut waiting_homes = BTreeMap::new();
    for (producer, owner) in state.owners() {
        // An advertiser can leave a drained member only for one to which it is connected.
        let is_reached = |member: &Name| context.can_connect(member, producer);
        if context.drains.is_drained(owner) && is_reached(owner) && !partners().any(is_reached) {
            blockers.extend(partners());
        }
        let home = state.homes.get(producer).filter(|home| *home != owner && !context.drains.is_drained(home));
        if let Some((home, view)) = home.and_then(|home| Some((home, views.up(home)?))) {
            waiting_homes.insert(home, view.since.unwrap_or_default());
            blockers.extend(Some(owner).filter(|owner| is_out_of_reach(owner) || context.drains.is_paused(owner)));
        }
    }
    let is_unconnected = |(collector, producer): &(&Name, &Name)| {
        views.is_starting(collector, producer)
            || views.running(collector, producer).is_some_and(|view| view.state() == CollectionState::Connecting)
    };
    for (home, _) in waiting_homes
        .into_iter()
        .filter(|(home, up_since)| now >= *up_since + timeout && !state.failed.detours.bypasses(home))
    {
        blockers.extend(collectors(context.site, home).filter(is_unconnected).map(|(collector, _)| collector));
    }
    blockers.into_iter().cloned().collect()
}
