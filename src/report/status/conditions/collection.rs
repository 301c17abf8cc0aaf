//! The conditions for producers that are not being collected.

use std::collections::BTreeMap;

use super::samplers::has_many_faults;
use super::timing::is_recent;
use crate::report::catalog::collection::{
    CollectionObstacle, CollectionUnknown, ProducersNotCollected, WaitingForSamples,
};
use crate::report::severity::{age, severity};
use crate::report::status::{Aggregator, DaemonState, Group, Status, Uncollected, UncollectedReason};
use crate::report::{Condition, Impact, Severity};
use crate::util::NameSet;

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
    let mut by_obstacle: BTreeMap<(CollectionObstacle, Severity), Vec<Uncollected>> = BTreeMap::new();
    for entry in group.uncollected.iter().filter(|entry| !is_reported_as_down(&entry.why, group, status)) {
        let producers = group.unexplained(entry);
        if entry.is_first {
            starting.extend(entry.producers.iter().cloned());
        } else if !producers.is_empty() {
            let (severity, _) = severity(impact(entry, group, now_ms), age(entry.since_ms, now_ms));
            by_obstacle
                .entry((obstacle(entry, group, status), severity))
                .or_default()
                .push(Uncollected { producers, ..entry.clone() });
        }
    }
    let mut conditions = Vec::new();
    for ((obstacle, _), entries) in by_obstacle {
        let (impact, age) = (impact(&entries[0], group, now_ms), age(entries[0].since_ms, now_ms));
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
    let is_ordinary_outage = group.blames_samplers(entry) && !entry.has_outside_cause() && !has_many_faults(group);
    if entry.why == UncollectedReason::NotPlanned && is_recent(entry.since_ms, now_ms) && !has_specific_cause {
        Impact::Starting
    } else if is_ordinary_outage || entry.why == UncollectedReason::Unknown {
        Impact::Risk
    } else {
        Impact::Interruption
    }
}
