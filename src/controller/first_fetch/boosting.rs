//! Decides which aggregators need a boost after producers have moved.
//!
//! It is needed on every aggregator that the metric sets now reach by a new path: the new owner, and each level
//! downstream of it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::served_ticks::has_second_path;
use crate::config::model::{AggregatorGroup, SetIdentity};
use crate::controller::cluster::downstream;
use crate::controller::cluster::downstream::{Edges, Hop, Owners, collectors};
use crate::controller::cluster::views::DaemonViews;
use crate::controller::daemon::{BoostSources, Boosts};
use crate::controller::facts::boost_request::{BoostKind, BoostRequest, SchemasBySet};
use crate::controller::facts::contact::Health;
use crate::controller::facts::update_schedule::MAX_FAST_INTERVAL;
use crate::controller::facts::view::{CollectionState, ProducerView};
use crate::controller::group::plan::MovePhase;
use crate::controller::state::{ClusterState, Connection};
use crate::report::Moving;
use crate::util::{MonoTime, Name, WallTime};

/// Returns the boosts for one move of producers, ordered from upstream to downstream.
pub(crate) fn for_move(
    state: &ClusterState,
    phase: MovePhase,
    moving: &Moving,
    served_until: Option<WallTime>,
) -> Vec<BoostRequest> {
    let Some(group) = state.site.group_of(&moving.to) else { return Vec::new() };
    let producers =
        moving.producers.iter().filter(|producer| !has_nothing_to_move(state, group, &moving.from, producer));
    let moving = &Moving { from: moving.from.clone(), to: moving.to.clone(), producers: producers.cloned().collect() };
    let mut requests = Vec::new();
    if moving.producers.is_empty() {
        return requests;
    }
    // A share (part of a split sampler) that stays on the aggregator of its whole producer can be fetched only once the
    // whole producer has stopped.
    if matches!(phase, MovePhase::Lost | MovePhase::Starting) || moving.from == moving.to {
        requests.push(for_new_owner(state, group, phase, moving, served_until));
    } else {
        requests.extend(for_trailing_sets(state, moving, served_until));
    }
    if phase != MovePhase::Starting {
        requests.extend(for_downstream(state, &moving.to, &Arc::new(moved_sets(state, group, moving)), served_until));
    }
    requests
}

/// Returns the boosts for the aggregators that reconnect to a daemon after a deliberate
/// disconnection.
pub(crate) fn for_reconnect(state: &ClusterState, daemon: &Name, served_until: Option<WallTime>) -> Vec<BoostRequest> {
    let mut requests = Vec::new();
    for (group, producer) in state.site.relations.collected_by(daemon) {
        if let Some(owner) = state.owner_of(group, producer) {
            let producers = [producer.clone()].into_iter().collect();
            requests.extend(for_move(
                state,
                MovePhase::Lost,
                &Moving { from: owner.clone(), to: owner.clone(), producers },
                served_until,
            ));
        }
    }
    requests
}

/// Returns the boosts that the failovers in progress could not request, because `placed` had
/// no plan and their paths to the stores ended there.
pub(crate) fn for_first_plan(state: &ClusterState, placed: &Name) -> Vec<BoostRequest> {
    let failing_over = state.planners.iter().filter(|(_, planner)| planner.is_failing_over());
    let new_owners = failing_over.flat_map(|(group, _)| state.members(group)).filter(|member| state.has_work(member));
    let paths = new_owners.map(|owner| for_downstream(state, owner, &Arc::default(), None));
    let is_in_placed = |request: &BoostRequest| state.members(placed).contains(&request.aggregator);
    paths.flat_map(|path| path.into_iter().skip_while(|request| !is_in_placed(request))).collect()
}

/// Returns the boosts for an aggregator whose tick has come too late for the next level ([`super::late_ticks`]).
pub(crate) fn for_late_tick(state: &ClusterState, aggregator: &Name) -> Vec<BoostRequest> {
    for_downstream(state, aggregator, &Arc::default(), None)
}

/// Like [`for_late_tick`], once the aggregator is known to have the samples. The next level then need not wait for them.
/// A short boost matters, because a crash under it stores a sample twice, and a handover waits for its end.
pub(crate) fn for_finished_late_tick(state: &ClusterState, aggregator: &Name) -> Vec<BoostRequest> {
    let mut requests = for_late_tick(state, aggregator);
    for (collector, producer) in collectors(&state.site, aggregator) {
        for request in &mut requests {
            if request.aggregator == *collector && request.producers.contains(producer) {
                request.kind = BoostKind::Refetch;
            }
        }
    }
    requests
}

/// Each response of such an aggregator ends a silence, so the boosts for its silences would never cease.
pub(super) fn is_always_slow(state: &ClusterState, aggregator: &Name, now: MonoTime) -> bool {
    let Some(view) = state.daemons.up(aggregator) else { return false };
    let probe_interval = state.settings.agents.probe_interval;
    view.contact.silence().is_some_and(|silence| view.responsiveness.is_usual(silence, probe_interval, now))
}

/// Returns the boosts that test the connections to an unresponsive aggregator.
///
/// Only a fetch that hangs shows that the aggregator has failed. A slow updater may not fetch for a long time, and one
/// that gets its samples pushed never does. The boosts fetch just the sets that are probed.
pub(crate) fn for_suspect(state: &ClusterState, suspect: &Name, now: MonoTime) -> Vec<BoostRequest> {
    let mut requests = Vec::new();
    if is_always_slow(state, suspect, now) {
        return requests;
    }
    for (aggregator, producer) in collectors(&state.site, suspect) {
        let Some(reconciler) = state.daemons.get(aggregator) else { continue };
        let Some(view) = state.daemons.running(aggregator, producer) else { continue };
        let Some(group) = state.site.relations.group_of(aggregator) else { continue };
        if matches!(view.state(), CollectionState::Fresh | CollectionState::Late) {
            let watched = reconciler.watched_sets(producer);
            let mut sets = observed_sets(state, aggregator, [producer].into_iter());
            sets.retain(|set, _| watched.contains(set));
            let is_slow = |(name, schema): (&String, &String)| {
                let due = state.schedule.intervals(group).due(Some(producer), SetIdentity { name, schema }, None);
                due.and_then(|due| due.within) > Some(MAX_FAST_INTERVAL)
            };
            let is_pushed = state.group(group).is_some_and(AggregatorGroup::has_push_updater);
            if sets.is_empty() || !(is_pushed || sets.iter().all(is_slow)) {
                continue;
            }
            requests.push(BoostRequest {
                aggregator: aggregator.clone(),
                producers: [producer.clone()].into(),
                sets: Arc::new(sets),
                kind: BoostKind::Probe,
                served_until: None,
            });
        }
    }
    requests
}

/// Returns the boosts for the sets that `aggregator` releases by stopping `producer`, if that
/// producer is one of the `replaced` aggregators. The new owners' copies can be looked up only now, and the failover's
/// boosts may be over.
pub(crate) fn for_released_sets(
    state: &ClusterState,
    replaced: &BTreeSet<Name>,
    aggregator: &Name,
    producer: &Name,
) -> Vec<BoostRequest> {
    let Some(config) = state.site.group_of(aggregator).and_then(|group| group.producers.get(producer)) else {
        return Vec::new();
    };
    if !replaced.contains(&config.daemon) || !state.schedule.is_fetched_slowly(&state.site.relations, &config.daemon) {
        return Vec::new();
    }
    // The last report of the replaced aggregator shows which new owner has each set.
    let (Some(failed), Some(planner)) = (state.daemons.get(&config.daemon), state.planner_of(&config.daemon)) else {
        return Vec::new();
    };
    let mut moves: BTreeMap<&Name, SchemasBySet> = BTreeMap::new();
    let mut unplaced = observed_sets(state, aggregator, [producer].into_iter());
    for (moved, owner) in planner.owners().iter().filter(|(moved, _)| failed.observed().producers.contains_key(*moved))
    {
        let sets = observed_sets(state, &config.daemon, [moved].into_iter()).into_keys();
        moves.entry(owner).or_default().extend(sets.filter_map(|set| unplaced.remove_entry(&set)));
    }
    let members = state.site.group_of(&config.daemon).into_iter().flat_map(|group| &group.aggregators);
    let mut requests = Vec::new();
    for owner in members.filter(|member| state.has_work(member) && !replaced.contains(*member)) {
        let mut sets = moves.remove(owner).unwrap_or_default();
        sets.extend(unplaced.clone());
        if !sets.is_empty() {
            requests.extend(for_downstream(state, owner, &Arc::new(sets), failed.view().served_until));
        }
    }
    requests
}

/// Returns what an aggregator's reconciler must know about the producers of its boosts.
pub(crate) fn sources_of(state: &ClusterState, aggregator: &Name, now: MonoTime) -> BoostSources {
    let producers = state.daemons.boosts(aggregator).map_or_default(Boosts::producers);
    let is_busy = |producer: &&Name| {
        let upstream = state.producer_of(&Connection::new(aggregator, producer)).map(|producer| &producer.daemon);
        upstream
            .and_then(|upstream| state.aggregator(upstream))
            .filter(|daemon| daemon.is_up())
            .is_some_and(|daemon| daemon.view().is_silent() || daemon.boosts().is_fetching_new_copies(now))
    };
    let busy = producers.iter().copied().filter(is_busy).cloned().collect();
    let has_partner = state.site.group_of(aggregator).is_some_and(|group| group.aggregators.len() > 1);
    let is_overlapping = |producer: &&Name| {
        let source = state.producer_of(&Connection::new(aggregator, producer)).map(|producer| &producer.daemon);
        has_partner && source.is_some_and(|source| state.is_aggregator(source) && has_second_path(state, source))
    };
    let overlapping = producers.iter().copied().filter(is_overlapping).cloned().collect();
    let uncounted = state.set_counts().unknown(aggregator, producers.iter().copied());
    BoostSources { sets: state.set_counts().of(aggregator, producers), uncounted, busy, overlapping }
}

fn for_new_owner(
    state: &ClusterState,
    group: &AggregatorGroup,
    phase: MovePhase,
    moving: &Moving,
    served_until: Option<WallTime>,
) -> BoostRequest {
    let Moving { from, to, producers } = moving;
    let is_whole = |producer| sets_of_share(group, producer).is_none();
    let is_new = phase == MovePhase::Starting
        && from == to
        && producers.iter().any(is_whole)
        && observed_sets(state, from, producers.iter()).is_empty();
    let kind = if is_new {
        BoostKind::Start
    } else if phase == MovePhase::Starting && from != to {
        BoostKind::Overlap { doubles_messages: !group.subscriptions.is_empty() }
    } else {
        BoostKind::Move
    };
    let producers = producers.iter().cloned().collect();
    BoostRequest { aggregator: to.clone(), producers, sets: Arc::default(), kind, served_until }
}

/// Returns the new owner's boost for the sets that a handover has not waited for. It needs none if it has had a boost
/// for all sets, or still has one.
fn for_trailing_sets(state: &ClusterState, moving: &Moving, served_until: Option<WallTime>) -> Option<BoostRequest> {
    let Moving { from, to, producers } = moving;
    let intervals = state.schedule.intervals(state.site.relations.group_of(to)?);
    let (mut trailing, mut sets) = (BTreeSet::new(), SchemasBySet::new());
    let is_boosted = |producer: &Name| {
        let has_been =
            state.daemons.running(to, producer).is_some_and(|view| view.boosted_until > view.connection_since);
        has_been || state.daemons.boosts(to).is_some_and(|boosts| boosts.start_for(producer).is_some())
    };
    for producer in producers.iter().filter(|producer| intervals.has_trailing() && !is_boosted(producer)) {
        let offered = [from, to].into_iter().flat_map(|owner| observed_sets(state, owner, [producer].into_iter()));
        let on_owner = state.daemons.observed(to).and_then(|observed| observed.producers.get(producer));
        let ready: BTreeSet<&str> = on_owner.into_iter().flat_map(|found| found.ready_sets()).collect();
        let is_trailing = |(name, schema): &(String, String)| {
            let set = SetIdentity { name, schema };
            intervals.is_trailing(producer, set, true)
                || (intervals.follows_unknown_hint(producer, set) && !ready.contains(name.as_str()))
        };
        for (name, schema) in offered.filter(is_trailing) {
            trailing.insert(producer.clone());
            sets.insert(name, schema);
        }
    }
    (!sets.is_empty()).then(|| BoostRequest {
        aggregator: to.clone(),
        producers: trailing,
        sets: Arc::new(sets),
        kind: BoostKind::Move,
        served_until,
    })
}

/// Returns a boost of `sets` for each aggregator on the path from `aggregator` to the stores.
fn for_downstream(
    state: &ClusterState,
    aggregator: &Name,
    sets: &Arc<SchemasBySet>,
    served_until: Option<WallTime>,
) -> Vec<BoostRequest> {
    let request = |Hop { aggregator, producer, .. }| BoostRequest {
        aggregator: aggregator.clone(),
        producers: [producer.clone()].into(),
        sets: Arc::clone(sets),
        kind: if sets.is_empty() { BoostKind::UnknownSets } else { BoostKind::Move },
        served_until,
    };
    downstream::walk(&state.site, aggregator, Edges::Planned(state), |_| true).into_iter().map(request).collect()
}

/// Returns whether the daemon behind a producer is down, and has left no sets on `aggregator`. A boost could not name
/// its sets, and would run until it times out. The daemon's return has boosts of its own.
fn has_nothing_to_move(state: &ClusterState, group: &AggregatorGroup, aggregator: &Name, producer: &Name) -> bool {
    let Some(source) = group.producers.get(producer).map(|producer| &producer.daemon) else { return false };
    let is_down = match state.daemons.contact(source).health() {
        Health::Down => true,
        Health::Up => false,
        // Only the aggregator knows a daemon that maestro does not manage.
        Health::Unknown => {
            let is_lost = |view: &ProducerView| !view.is_connected && view.connection_since.is_some();
            state.daemons.running(aggregator, producer).is_some_and(is_lost)
        }
    };
    is_down && !has_reported_sets(state, aggregator, producer)
}

fn has_reported_sets(state: &ClusterState, aggregator: &Name, producer: &Name) -> bool {
    let found = state.daemons.observed(aggregator).and_then(|observed| observed.producers.get(producer));
    found.is_some_and(|found| !found.sets.is_empty())
}

/// Returns the metric sets that move: those that the previous owner has reported, and those of the moving shares of
/// split samplers. Returns none, which stands for all, if the previous owner has reported none of some producer. It may
/// have failed before it could connect.
fn moved_sets(state: &ClusterState, group: &AggregatorGroup, moving: &Moving) -> SchemasBySet {
    let whole = moving.producers.iter().filter(|producer| sets_of_share(group, producer).is_none());
    if whole.clone().any(|producer| !has_reported_sets(state, &moving.from, producer)) {
        return SchemasBySet::new();
    }
    let mut sets = observed_sets(state, &moving.from, whole);
    for share in moving.producers.iter().filter_map(|producer| sets_of_share(group, producer)) {
        sets.extend(SchemasBySet::clone(share));
    }
    sets
}

fn observed_sets<'a>(
    state: &ClusterState,
    aggregator: &Name,
    producers: impl Iterator<Item = &'a Name>,
) -> SchemasBySet {
    let Some(observed) = state.daemons.observed(aggregator) else { return SchemasBySet::new() };
    let sets = producers.filter_map(|producer| observed.producers.get(producer)).flat_map(|producer| &producer.sets);
    sets.map(|set| (set.instance.clone(), set.schema.to_string())).collect()
}

/// Returns the sets of a producer that is a share of a split sampler; `None` for a whole producer.
fn sets_of_share<'a>(group: &'a AggregatorGroup, producer: &Name) -> Option<&'a Arc<SchemasBySet>> {
    Some(&group.producers.get(producer)?.share.as_ref()?.sets)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controller::fakes::{collecting, name};

    #[test]
    fn boosts_follow_the_phase_of_a_move() {
        let state = collecting();
        let moving = Moving { from: name("a-1"), to: name("a-2"), producers: [name("s-1-ep")].into_iter().collect() };
        let boosted = |phase| -> Vec<Name> {
            for_move(&state, phase, &moving, None).into_iter().map(|boost| boost.aggregator).collect()
        };
        assert_eq!(boosted(MovePhase::Starting), [name("a-2")]);
        assert_eq!(boosted(MovePhase::TakenOver), [name("top")]);
        assert_eq!(boosted(MovePhase::Lost), [name("a-2"), name("top")]);
    }
}
