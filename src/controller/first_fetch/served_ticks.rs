//! Finds the time up to which the stores have *served* all ticks for the sets of an aggregator: they have stored the
//! sample of each tick. The first tick after that time is the missed tick of a move.
//!
//! Each answer errs on the early side, or is `None`. The sets are then fetched too early, which stores a sample twice.
//! A late answer would lose a sample.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use super::tick_probes;
use crate::controller::cluster::downstream;
use crate::controller::cluster::downstream::Edges;
use crate::controller::cluster::views::DaemonViews;
use crate::controller::facts::copies::SetCopy;
use crate::controller::facts::update_schedule::{tick_duration, until_deletion_is_safe};
use crate::controller::facts::view::{DaemonView, offered_sets};
use crate::controller::group::plan::{Disconnection, MovePhase};
use crate::controller::state::{ClusterState, Connection};
use crate::util::{MonoTime, Name, Now, WallTime};

/// Returns the answer for an aggregator that has just failed, and has been unresponsive since `since`.
pub(crate) fn at_failure(state: &ClusterState, aggregator: &Name, since: MonoTime, now: Now) -> Option<WallTime> {
    let path = settled_path(state, aggregator, now)?;
    let sets = path.iter().filter_map(|daemon| state.daemons.observed(daemon)).map(offered_sets).max()?;
    // The failure may have interrupted a tick.
    let unconfirmed = path.iter().filter_map(|daemon| tick_probes::before_unconfirmed_tick(state, daemon, now));
    let served_until = unconfirmed.fold(now.wall - tick_duration(sets), WallTime::min);
    if since < now.mono { Some(served_until.min(before_hang(state, aggregator, now)?)) } else { Some(served_until) }
}

/// Returns the answer for the sets that move away from an aggregator.
pub(crate) fn at_move(
    state: &ClusterState,
    disconnections: &BTreeMap<Name, Disconnection>,
    phase: MovePhase,
    from: &Name,
    now: Now,
) -> Option<WallTime> {
    match phase {
        MovePhase::Lost => state.daemons.of(from)?.served_until,
        MovePhase::TakenOver => match Disconnection::downstream_of(disconnections, from) {
            Some(disconnection) => at_disconnection(state, from, disconnection.since, now),
            None => Some(at_stop(state, from, now.mono, now)),
        },
        MovePhase::Starting | MovePhase::Released => None,
    }
}

/// Returns the time up to which all ticks are served, if maestro stops the aggregator's producers at `stopped_at`.
fn at_stop(state: &ClusterState, aggregator: &Name, stopped_at: MonoTime, now: Now) -> WallTime {
    let ticks = state.schedule.ticks_affecting(&state.site.relations, aggregator);
    let told_at = now.wall_at(stopped_at);
    let served_until = told_at + until_deletion_is_safe(told_at, &ticks, 0);
    // A silent aggregator downstream may not have finished any tick since its last response.
    let hops = downstream::walk(&state.site, aggregator, Edges::Planned(state), |hop| hop.ascends(&state.site));
    let silent = hops.iter().filter(|hop| state.daemons.of(hop.aggregator).is_some_and(DaemonView::is_silent));
    let unconfirmed = silent.filter_map(|hop| tick_probes::before_unconfirmed_tick(state, hop.aggregator, now));
    unconfirmed.fold(served_until, WallTime::min)
}

/// Returns the answer for the end of a disconnection that began at `since`. Sets that have a second path must not wait
/// for a tick, which would look them up on both ([`crate::ldmsd::operations::moving`]).
pub(crate) fn at_reconnection(state: &ClusterState, daemon: &Name, since: MonoTime, now: Now) -> Option<WallTime> {
    at_disconnection(state, daemon, since, now).filter(|_| !has_second_path(state, daemon))
}

/// Returns the answer for the sets behind a connection that restarts now. Only a boost for all of them shows that they
/// owe a sample. One for some sets resumes afterwards, and fetches these.
pub(crate) fn at_restart(state: &ClusterState, connection: &Connection, now: Now) -> Option<WallTime> {
    let source = &state.producer_of(connection)?.daemon;
    let boosted_at = state.daemons.boosts(&connection.aggregator)?.start_for_all_sets(&connection.producer);
    let is_settled = boosted_at.is_none_or(|time| now.mono < time) && !has_second_path(state, source);
    is_settled.then(|| at_stop(state, source, now.mono, now))
}

pub(super) fn has_second_path(state: &ClusterState, daemon: &Name) -> bool {
    let own = state.site.relations.group_of(daemon);
    let feeds_daemon = |group: &Name| {
        own.is_some_and(|own| own == group || state.site.groups_downstream_of(state.members(group)).contains(own))
    };
    state.planners.iter().any(|(group, planner)| planner.has_overlap() && feeds_daemon(group))
}

/// Returns the answer for an aggregator from which the downstream level was told at `since` to disconnect.
fn at_disconnection(state: &ClusterState, aggregator: &Name, since: MonoTime, now: Now) -> Option<WallTime> {
    let downstream = state.downstream_connections(aggregator);
    let is_settled = downstream.iter().all(|connection| settled_path(state, &connection.aggregator, now).is_some());
    is_settled.then(|| at_stop(state, aggregator, since, now))
}

/// Returns an aggregator and all aggregators downstream of it; `None` if one of them is down, or still owes a store
/// the sample of an earlier move.
fn settled_path<'a>(state: &'a ClusterState, aggregator: &'a Name, now: Now) -> Option<Vec<&'a Name>> {
    let hops = downstream::walk(&state.site, aggregator, Edges::Planned(state), |hop| hop.ascends(&state.site));
    let path: Vec<&Name> = hops.iter().map(|hop| hop.aggregator).chain([aggregator]).collect();
    let is_settled = |name: &&Name| {
        state.aggregator(name).is_some_and(|daemon| daemon.is_up() && !daemon.boosts().has_overdue_copies(now.mono))
    };
    path.iter().all(is_settled).then_some(path)
}

/// Returns the time just before the first tick that a hung aggregator may have left unserved. The stale copies
/// downstream show when they last received a sample.
fn before_hang(state: &ClusterState, aggregator: &Name, now: Now) -> Option<WallTime> {
    let mut missed_ticks = Vec::new();
    for Connection { aggregator: downstream, producer } in state.connections_to(aggregator) {
        let group = state.site.relations.group_of(&downstream)?;
        let updaters = state.group(group)?.updaters.iter();
        let ticks: Vec<_> = updaters.filter_map(|updater| state.schedule.exact(group).fetch_ticks(updater)).collect();
        let next_tick = |time: WallTime| ticks.iter().map(|ticks| ticks.next_after(time)).min();
        // The sampler's clock may be wrong, so the polls before and after a fetch date it. Only the first sample of a
        // copy has no earlier poll.
        let fetched_at = |(set, copy): (&Arc<str>, &SetCopy)| {
            let fetched_after = copy.fetched_after.map(|time| now.wall_at(time)).or(copy.sampled_at)?;
            Some(state.due(group, set, copy)?.ticks.next_after(fetched_after).min(now.wall_at(copy.since)))
        };
        // The older sample of a slower set is no sign of an earlier hang.
        let copies = state.daemons.get(&downstream)?.copies();
        let timing = |(set, copy): (&Arc<str>, &SetCopy)| state.timing(group, set, copy);
        let fastest = copies.watched(&producer).filter_map(timing).min();
        let watched = copies.watched(&producer).filter(|watched| timing(*watched) <= fastest);
        missed_ticks.extend(watched.map(|watched| next_tick(fetched_at(watched)?)));
    }
    Some(missed_ticks.into_iter().min().flatten()? - Duration::from_micros(1))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controller::facts::boost_request::{BoostKind, BoostRequest};
    use crate::controller::fakes::{at, collecting, name};

    #[test]
    fn tick_that_a_crash_may_have_interrupted_is_not_served() {
        let tick = at(10);
        let crash = Now::from_micros(10_020_000, 10_020_000);
        assert!(at_failure(&collecting(), &name("a-1"), crash.mono, crash).unwrap() < tick.wall);
    }

    #[test]
    fn no_tick_is_known_to_be_served_while_an_earlier_move_owes_a_sample() {
        let mut state = collecting();
        let request = BoostRequest {
            aggregator: name("top"),
            producers: [name("a-1-ep")].into(),
            sets: Default::default(),
            kind: BoostKind::Move,
            served_until: None,
        };
        state.daemons.get_mut(&name("top")).unwrap().boost(&state.site, &state.schedule, &request, at(9));
        assert_eq!(at_failure(&state, &name("a-1"), at(10).mono, at(10)), None);
    }
}
