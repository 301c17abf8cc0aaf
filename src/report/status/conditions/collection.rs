//! The conditions for producers that are not being collected, and for samplers that are down.

use std::collections::BTreeMap;

use super::timing::is_recent;
use crate::report::StatusReason;
use crate::report::catalog::collection::{
    CollectionObstacle, CollectionUnknown, ProducersNotCollected, WaitingForSamples,
};
use crate::report::catalog::daemons::SamplerDown;
use crate::report::severity::{age, severity};
use crate::report::status::{Aggregator, DaemonState, Group, Status, Uncollected, UncollectedReason};
use crate::report::{Cases, Condition, Impact, Severity};
use crate::util::NameSet;

/// Daemons that are down are critical above this percentage of a group's producers. Among thousands of nodes, a few are
/// always down. `config/alerts.yaml` uses the same threshold.
const CRITICAL_PERCENT: usize = 10;

/// Returns whether producers are known not to be collected. While maestro starts, that is still unknown.
pub(crate) fn is_lost(entry: &Uncollected, now_ms: u64) -> bool {
    match entry.why {
        _ if entry.is_first => false,
        UncollectedReason::Unknown | UncollectedReason::AggregatorSilent => false,
        UncollectedReason::NotPlanned => !entry.cause.is_empty() || !is_recent(entry.since_ms, now_ms),
        _ => true,
    }
}

/// Returns one condition for each reason why producers of a group are not being collected.
pub(super) fn uncollected(group: &Group, status: &Status) -> Vec<Condition> {
    let now_ms = status.at_ms;
    let mut starting = NameSet::default();
    let mut by_obstacle: BTreeMap<(CollectionObstacle, Severity), Vec<&Uncollected>> = BTreeMap::new();
    for entry in group.uncollected.iter().filter(|entry| !is_reported_as_down(&entry.why, group, status)) {
        if entry.is_first {
            starting.extend(entry.producers.iter().cloned());
        } else {
            let (severity, _) = severity(impact(entry, group, now_ms), age(entry.since_ms, now_ms));
            by_obstacle.entry((obstacle(entry, group, status), severity)).or_default().push(entry);
        }
    }
    let mut conditions = Vec::new();
    for ((obstacle, _), entries) in by_obstacle {
        let (impact, age) = (impact(entries[0], group, now_ms), age(entries[0].since_ms, now_ms));
        let group = group.name.clone();
        conditions.push(if entries.iter().any(|entry| is_lost(entry, now_ms)) {
            let producers = entries.iter().map(|entry| (entry.since_ms, entry.producers.clone())).collect();
            ProducersNotCollected { group, producers, obstacle, impact, now_ms }.into()
        } else {
            let producers = entries.iter().flat_map(|entry| &entry.producers).cloned().collect();
            CollectionUnknown { group, producers, obstacle, impact, age }.into()
        });
    }
    if !starting.is_empty() {
        conditions.push(WaitingForSamples { group: group.name.clone(), producers: starting }.into());
    }
    conditions
}

/// Returns whether the cause is a daemon that has a condition of its own for being down.
fn is_reported_as_down(why: &UncollectedReason, group: &Group, status: &Status) -> bool {
    match why {
        UncollectedReason::NoAggregator => group.aggregators.iter().any(Aggregator::is_down),
        UncollectedReason::DaemonDown { reason } if group.level == 1 => {
            status.samplers.down.iter().any(|down| down.reason == *reason)
        }
        UncollectedReason::DaemonDown { reason } => {
            let down = DaemonState::Down { reason: reason.clone() };
            status.aggregators().any(|aggregator| aggregator.state == down)
        }
        _ => false,
    }
}

fn obstacle(entry: &Uncollected, group: &Group, status: &Status) -> CollectionObstacle {
    let is_denied = match &entry.aggregator {
        Some(owner) => status.denies_user(owner),
        None => group.aggregators.iter().all(|aggregator| status.denies_user(&aggregator.name)),
    };
    if matches!(entry.why, UncollectedReason::NotConnected | UncollectedReason::NotPlanned) && is_denied {
        return CollectionObstacle::UserDenied;
    }
    if let Some(obstacle) = entry.obstacle() {
        return obstacle;
    }
    let is_recent = is_recent(entry.since_ms, status.at_ms);
    match &entry.why {
        UncollectedReason::NotPlanned if is_recent => CollectionObstacle::Discovering,
        UncollectedReason::NotConnected | UncollectedReason::NoSets | UncollectedReason::NotReady if is_recent => {
            CollectionObstacle::Connecting
        }
        UncollectedReason::NotPlanned => CollectionObstacle::NotAssigned,
        UncollectedReason::Unknown => CollectionObstacle::Unmanaged,
        UncollectedReason::NoAggregator => {
            CollectionObstacle::NoAggregator { is_only_aggregator: group.aggregators.len() == 1 }
        }
        UncollectedReason::AggregatorSilent => CollectionObstacle::AggregatorUnresponsive,
        UncollectedReason::DaemonDown { reason } => CollectionObstacle::DaemonDown { reason: reason.clone() },
        UncollectedReason::NotConnected => CollectionObstacle::NotConnected,
        UncollectedReason::NotReady => CollectionObstacle::NotReady,
        UncollectedReason::NoSets => CollectionObstacle::NoSets,
        UncollectedReason::Stale => CollectionObstacle::Stale,
    }
}

fn impact(entry: &Uncollected, group: &Group, now_ms: u64) -> Impact {
    let has_specific_cause = !entry.cause.is_empty();
    let is_ordinary_outage = entry.why.is_out_of_reach() && !has_specific_cause && !are_many_down(group);
    if entry.why == UncollectedReason::NotPlanned && is_recent(entry.since_ms, now_ms) && !has_specific_cause {
        Impact::Starting
    } else if is_ordinary_outage || entry.why == UncollectedReason::Unknown {
        Impact::Risk
    } else {
        Impact::Interruption
    }
}

/// Returns whether too many producers of a group are missing because their daemons are down or unreachable.
fn are_many_down(group: &Group) -> bool {
    100 * group.count_uncollected(|entry| entry.why.is_out_of_reach()) > CRITICAL_PERCENT * group.producers
}

/// Returns one condition for each reason why samplers are down.
pub(super) fn samplers_down(status: &Status) -> impl Iterator<Item = Condition> {
    let now_ms = status.at_ms;
    let mut by_reason: BTreeMap<&StatusReason, Cases> = BTreeMap::new();
    for down in &status.samplers.down {
        let since_ms = if down.is_older { 0 } else { down.since_ms };
        by_reason.entry(&down.reason).or_default().push((since_ms, down.daemons.clone()));
    }
    by_reason.into_iter().map(move |(reason, samplers)| {
        let why = UncollectedReason::DaemonDown { reason: reason.clone() };
        let is_affected = |group: &Group| group.level == 1 && group.uncollected.iter().any(|entry| entry.why == why);
        let is_widespread = status.groups.iter().any(|group| is_affected(group) && are_many_down(group));
        SamplerDown { samplers, reason: reason.clone(), is_widespread, now_ms }.into()
    })
}
