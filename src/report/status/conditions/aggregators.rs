//! The conditions for aggregators that are down, returning or drained, and for handovers between them.

use std::collections::BTreeSet;

use super::collection::is_lost;
use crate::placement::Readiness;
use crate::report::StatusReason;
use crate::report::catalog::collection::HandoverInProgress;
use crate::report::catalog::daemons::{
    AggregatorAwaitsDownstream, AggregatorCannotStore, AggregatorDown, AggregatorDrained, AggregatorKeepsRestarting,
    AggregatorReturning, Failover, HandoversAwaitResume, HandoversBlocked, SlowStoreDrained, SpareAggregatorPaused,
    StopsAwaitResume, StopsOverdue, StoredTwice, UnwritingStoreDrained,
};
use crate::report::catalog::metric_sets::SlowStore;
use crate::report::status::exempted::terms_as_sentences;
use crate::report::status::{Aggregator, DaemonState, Group, Status, Uncollected, UncollectedReason};
use crate::report::{Cases, Condition, Moving};
use crate::util::{Name, NameSet};

/// The aggregators of a group by their state. A drained aggregator counts as drained even if it is down, unless
/// producers are left without any aggregator.
#[derive(Default)]
struct Members<'s> {
    up: Vec<&'s Aggregator>,
    down: Vec<&'s Aggregator>,
    /// The distinct reasons why aggregators are down.
    reasons: BTreeSet<&'s StatusReason>,
    returning: Vec<&'s Aggregator>,
    /// The time until the last of the returning aggregators gets its producers.
    return_delay_s: u64,
    too_slow: Vec<&'s Aggregator>,
    wrote_nothing: Vec<&'s Aggregator>,
    unable_to_store: Vec<&'s Aggregator>,
    drained: Vec<&'s Aggregator>,
}

impl<'s> Members<'s> {
    fn of(group: &'s Group) -> Members<'s> {
        let mut members = Members::default();
        let is_stranded = group.count_uncollected(|entry| entry.why == UncollectedReason::NoAggregator) > 0;
        for aggregator in &group.aggregators {
            let drain = aggregator.drained.as_ref().filter(|_| !(is_stranded && aggregator.is_down()));
            match (drain, &aggregator.state) {
                (Some(drain), _) if drain.is_too_slow => members.too_slow.push(aggregator),
                (Some(drain), _) if drain.wrote_nothing => members.wrote_nothing.push(aggregator),
                (Some(drain), _) if drain.is_unable => members.unable_to_store.push(aggregator),
                (Some(_), _) => members.drained.push(aggregator),
                (None, DaemonState::Down { reason }) => {
                    members.down.push(aggregator);
                    members.reasons.insert(reason);
                }
                (None, DaemonState::Returning { in_s }) => {
                    members.returning.push(aggregator);
                    members.return_delay_s = members.return_delay_s.max(*in_s);
                }
                (None, DaemonState::Up) => members.up.push(aggregator),
                (None, DaemonState::Unknown) => {}
            }
        }
        members
    }
}

pub(super) fn conditions(group: &Group, status: &Status) -> Vec<Condition> {
    let members = Members::of(group);
    let now_ms = status.at_ms;
    let mut conditions = Vec::new();
    if !members.down.is_empty() {
        conditions.push(down_condition(group, &members, status));
    }
    conditions.extend(restarting_condition(group, &members, status));
    if !members.returning.is_empty() {
        let aggregators = names_by_start_time(&members.returning);
        let remaining_s = members.return_delay_s;
        conditions.push(AggregatorReturning { group: group.name.clone(), aggregators, remaining_s, now_ms }.into());
    }
    // A disconnected aggregator that has producers is reported by the downstream group.
    let is_waiting = |one: &&Aggregator| one.producers.is_empty() && group.disconnected.contains(&one.name);
    let waiting: Vec<&Aggregator> = members.up.iter().copied().filter(is_waiting).collect();
    if !waiting.is_empty() {
        let aggregators = names_by_start_time(&waiting);
        conditions.push(AggregatorAwaitsDownstream { group: group.name.clone(), aggregators, now_ms }.into());
    }
    if !members.too_slow.is_empty() {
        let aggregators = names_by_start_time(&members.too_slow);
        conditions.push(SlowStoreDrained { group: group.name.clone(), aggregators, now_ms }.into());
    }
    if !members.wrote_nothing.is_empty() {
        let aggregators = names_by_start_time(&members.wrote_nothing);
        conditions.push(UnwritingStoreDrained { group: group.name.clone(), aggregators, now_ms }.into());
    }
    if !members.unable_to_store.is_empty() {
        let aggregators = names_by_start_time(&members.unable_to_store);
        conditions.push(AggregatorCannotStore { group: group.name.clone(), aggregators, now_ms }.into());
    }
    if !members.drained.is_empty() {
        conditions.push(drained_condition(group, &members.drained, now_ms));
    }
    conditions.extend(spare_paused(group, status));
    conditions.extend(leftovers_on_paused(group, status));
    let is_unexplained =
        |name: &&Name| status.pause_of(name).is_none() && members.down.iter().all(|down| down.name != **name);
    let unstopped: NameSet = group.unstopped.iter().filter(is_unexplained).cloned().collect();
    if !unstopped.is_empty() {
        conditions.push(StopsOverdue { group: group.name.clone(), aggregators: unstopped }.into());
    }
    let is_counted = |name: &Name| {
        status.findings.iter().any(|found| found.code == SlowStore::CODE && found.object == name.as_str())
    };
    for aggregator in group.slow_stores.iter().filter(is_unexplained).filter(|name| !is_counted(name)) {
        conditions.push(SlowStore { group: group.name.clone(), aggregator: aggregator.clone() }.into());
    }
    if !group.blocked_by.is_empty() {
        conditions.push(HandoversBlocked { group: group.name.clone(), aggregators: group.blocked_by.clone() }.into());
    }
    if !group.awaited_pauses.is_empty() {
        conditions
            .push(HandoversAwaitResume { group: group.name.clone(), paused: group.awaited_pauses.clone() }.into());
    }
    conditions
}

fn restarting_condition(group: &Group, members: &Members<'_>, status: &Status) -> Option<Condition> {
    let (aggregators, restarts) = status.restarting(|name| group.aggregators.iter().any(|one| one.name == *name))?;
    let is_steady = |one: &&Aggregator| aggregators.iter().all(|(_, names)| !names.contains(&one.name));
    Some(Condition::from(AggregatorKeepsRestarting {
        group: group.name.clone(),
        has_substitute: members.up.iter().any(is_steady),
        aggregators,
        restarts,
        stores: !group.stores.is_empty(),
        now_ms: status.at_ms,
    }))
}

/// Counts the aggregators that can take over producers. A group survives a failure if it has two.
fn count_spares(group: &Group, status: &Status) -> usize {
    let known = group.aggregators.iter().filter(|one| one.state != DaemonState::Unknown);
    known.filter(|one| status.readiness(group, one).is_spare()).count()
}

/// Returns a condition if a group would survive a failure only without its pauses.
fn spare_paused(group: &Group, status: &Status) -> Option<Condition> {
    let is_paused_spare = |one: &&Aggregator| {
        let readiness = status.readiness(group, one);
        readiness.is_paused && Readiness { is_paused: false, ..readiness }.is_spare()
    };
    let paused: NameSet = group.aggregators.iter().filter(is_paused_spare).map(|one| one.name.clone()).collect();
    let spares = count_spares(group, status);
    (spares < 2 && spares + paused.len() >= 2)
        .then(|| SpareAggregatorPaused { group: group.name.clone(), paused }.into())
}

/// Returns whether a move cannot end, because its old aggregator is paused.
fn is_from_paused(moving: &Moving, group: &Group, status: &Status) -> bool {
    group.aggregators.iter().any(|one| one.name == moving.from && status.readiness(group, one).is_paused)
}

/// Returns a condition if paused aggregators still run producers that have moved.
fn leftovers_on_paused(group: &Group, status: &Status) -> Option<Condition> {
    let moves = || group.moving.iter().filter(|moving| is_from_paused(moving, group, status));
    let paused: NameSet = moves().map(|moving| moving.from.clone()).collect();
    let producers = moves().flat_map(|moving| &moving.producers).cloned().collect();
    let name = group.name.clone();
    if paused.is_empty() {
        None
    } else if group.stores.is_empty() || group.collected_twice.is_empty() {
        Some(StopsAwaitResume { group: name, paused, producers }.into())
    } else {
        Some(StoredTwice { group: name, paused, producers: group.collected_twice.clone() }.into())
    }
}

fn names_by_start_time(aggregators: &[&Aggregator]) -> Cases {
    let since_ms = |one: &Aggregator| one.drained.as_ref().map_or(one.since_ms, |drain| drain.terms.since_ms);
    aggregators.iter().map(|aggregator| case(aggregator, since_ms(aggregator))).collect()
}

fn case(aggregator: &Aggregator, since_ms: Option<u64>) -> (u64, NameSet) {
    (since_ms.unwrap_or_default(), NameSet::from_iter([aggregator.name.clone()]))
}

fn down_condition(group: &Group, members: &Members<'_>, status: &Status) -> Condition {
    let now_ms = status.at_ms;
    let uncollected = group.count_uncollected(|entry| entry.why == UncollectedReason::NoAggregator);
    let is_last_store = !group.stores.is_empty() && !lost_stores(status).is_empty();
    let failover = if uncollected > 0 {
        Failover::Impossible { uncollected, is_only_aggregator: group.aggregators.len() == 1 }
    } else {
        failover_state(group, members, status)
    };
    Condition::from(AggregatorDown {
        group: group.name.clone(),
        aggregators: members.down.iter().map(|down| case(down, down.since_ms)).collect(),
        reasons: members.reasons.iter().copied().cloned().collect(),
        failover,
        is_last_store,
        unstopped: members
            .down
            .iter()
            .map(|down| &down.name)
            .filter(|name| group.unstopped.contains(name))
            .cloned()
            .collect(),
        may_be_storing: !group.stores.is_empty() && members.down.iter().any(|down| down.may_be_busy()),
        stores: !group.stores.is_empty(),
        has_spare: count_spares(group, status) > 1,
        now_ms,
    })
}

/// Returns the state of the failover in a group that still has an aggregator that is not down.
fn failover_state(group: &Group, members: &Members<'_>, status: &Status) -> Failover {
    if members.down.iter().any(|down| !down.producers.is_empty()) {
        if status.is_leaderless() {
            return Failover::NoLeader { has_quorum: status.has_quorum() };
        }
        let is_available = |one: &Aggregator| status.readiness(group, one).is_available();
        let is_stranded = group.count_uncollected(|entry| entry.why == UncollectedReason::NotPlanned) > 0;
        if is_stranded && status.is_paused() {
            return Failover::Paused;
        }
        let is_rest_paused = is_stranded && !group.aggregators.iter().any(is_available);
        return if is_rest_paused { Failover::RestPaused } else { Failover::Withheld };
    }
    let last = match members.up[..] {
        [] => return Failover::NoActiveAggregator,
        [last] => Some(last.name.clone()),
        _ => None,
    };
    let is_waiting = |entry: &Uncollected| {
        is_lost(entry, status.at_ms) && !matches!(entry.why, UncollectedReason::DaemonDown { .. })
    };
    if !group.uncollected.iter().any(is_waiting) {
        Failover::Complete { last }
    } else if status.is_paused() {
        Failover::Paused
    } else {
        Failover::InProgress { last }
    }
}

fn drained_condition(group: &Group, aggregators: &[&Aggregator], now_ms: u64) -> Condition {
    let drains = || aggregators.iter().filter_map(|aggregator| aggregator.drained.as_ref());
    let by_command = drains().filter(|drain| !drain.terms.by.is_empty());
    let mut terms: BTreeSet<String> =
        by_command.map(|drain| terms_as_sentences("Drained", &drain.terms, now_ms)).collect();
    if drains().any(|drain| drain.is_configured) {
        terms.insert("Drained by the configuration.".to_owned());
    }
    Condition::from(AggregatorDrained {
        group: group.name.clone(),
        aggregators: names_by_start_time(aggregators),
        remaining: drains().map(|drain| drain.left).sum(),
        terms: terms.into_iter().collect(),
        now_ms,
    })
}

/// Returns the storing aggregators if all of them are down, and nothing otherwise.
pub(crate) fn lost_stores(status: &Status) -> NameSet {
    let storing = status.groups.iter().filter(|group| !group.stores.is_empty()).flat_map(|group| &group.aggregators);
    if !storing.clone().all(Aggregator::is_down) {
        return NameSet::default();
    }
    storing.map(|aggregator| aggregator.name.clone()).collect()
}

/// Returns the condition for the planned moves in a group. Moves off a drained or paused aggregator have their own.
pub(super) fn handovers(group: &Group, status: &Status) -> Option<Condition> {
    let is_drained = |name: &Name| group.aggregators.iter().any(|one| one.name == *name && one.drained.is_some());
    let moves: Vec<_> = group
        .moving
        .iter()
        .filter(|moving| !is_drained(&moving.from) && !is_from_paused(moving, group, status))
        .collect();
    let route = match moves[..] {
        [] => return None,
        [only] => Some((only.from.clone(), only.to.clone())),
        _ => None,
    };
    let producers = moves.iter().flat_map(|moving| &moving.producers).cloned().collect();
    Some(HandoverInProgress { group: group.name.clone(), producers, route }.into())
}
