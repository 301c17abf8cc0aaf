//! Judges a loaded configuration by comparing the status with the one from before the load.

use std::collections::BTreeMap;

use crate::config::model::Cluster;
use crate::report::catalog::meaning::Alarm;
use crate::report::status::{Group, Status, Uncollected};
use crate::report::{Condition, ConditionId, Severity};
use crate::util::{Name, NameSet};

/// The conditions and the reachability of the daemons in one status, by daemon name.
#[derive(Debug, Default)]
pub(super) struct Snapshot {
    /// The daemons that each condition affects.
    conditions: BTreeMap<ConditionId, NameSet>,
    /// The daemons that maestro or an aggregator reaches.
    reached: NameSet,
    /// The samplers that seem to be off.
    off: NameSet,
    /// The daemons whose samples do not arrive, or of which that is unknown.
    missing: NameSet,
}

impl Snapshot {
    pub(super) fn of(status: &Status, cluster: &Cluster) -> Snapshot {
        let cluster = status.cluster_in_effect(cluster);
        let daemon = |group: &Group, name: &Name| cluster.daemon_behind(&group.name, name).unwrap_or(name).clone();
        let mut snapshot = Snapshot {
            reached: status.samplers.up.clone(),
            missing: status.samplers.unknown.clone(),
            ..Snapshot::default()
        };
        for condition in &status.assessment.conditions {
            snapshot.conditions.entry(condition.id()).or_default().append(&mut condition.daemons());
        }
        let mut unreachable = NameSet::default();
        for group in &status.groups {
            for Uncollected { why, cause, producers, .. } in &group.uncollected {
                let daemons = producers.iter().map(|producer| daemon(group, producer));
                snapshot.missing.extend(daemons.clone());
                unreachable.extend(daemons.filter(|_| why.is_out_of_reach() && cause.is_empty() && group.level == 1));
            }
            let assigned = group.aggregators.iter().flat_map(|aggregator| &aggregator.producers);
            let daemons = assigned.map(|producer| daemon(group, producer));
            snapshot.reached.extend(daemons.filter(|name| !snapshot.missing.contains(name)));
        }
        // Only an aggregator can tell that a sampler is off which maestro does not manage.
        snapshot.off = unreachable.iter().filter(|name| !cluster.is_managed(name)).cloned().collect();
        let down = status.samplers.down.iter().filter(|down| !down.reason.has_other_auth);
        snapshot.off.extend(down.flat_map(|down| &down.daemons).cloned());
        snapshot
    }
}

/// A configuration that has replaced another.
pub(super) struct LoadedChange<'a> {
    pub(super) cluster: &'a Cluster,
    /// The etcd revision at which `cluster` was stored.
    pub(super) revision: i64,
    /// The state under the previous configuration.
    pub(super) before: Snapshot,
    /// Returns whether the change has anything for a daemon.
    pub(super) concerns: &'a dyn Fn(&Name) -> bool,
}

/// The state of a loaded configuration.
#[derive(Debug, Default)]
pub(super) struct Progress<'s> {
    /// The progress message for the step that is still awaited, if any.
    pub(super) awaited: Option<String>,
    /// The problems that the change has brought.
    pub(super) problems: Vec<&'s Condition>,
    /// The other conditions that need attention.
    pub(super) tolerated: Vec<&'s Condition>,
}

impl<'s> Progress<'s> {
    pub(super) fn of(status: &'s Status, change: &LoadedChange<'_>) -> Progress<'s> {
        let (before, now) = (&change.before, Snapshot::of(status, change.cluster));
        let needs_attention = |condition: &&Condition| condition.is_warning() || condition.needs_restart;
        let conditions = status.assessment.conditions.iter().filter(needs_attention);
        let (problems, tolerated) = conditions.partition(|condition| is_new_problem(condition, before, &now));
        Progress { awaited: awaited(status, change, &now), problems, tolerated }
    }
}

fn is_new_problem(condition: &Condition, before: &Snapshot, now: &Snapshot) -> bool {
    let alarm = condition.code.meaning().alarm;
    if condition.is_harmless || condition.needs_restart || alarm == Alarm::Lossless {
        return false;
    }
    let earlier = before.conditions.get(&condition.id());
    let daemons = condition.daemons();
    // Among thousands of nodes, some go down at any time. If many do, the change is the likely cause.
    let is_merely_off = |name: &Name| {
        now.off.contains(name) && (condition.severity != Severity::Critical || !before.reached.contains(name))
    };
    let is_excused = |name: &Name| {
        earlier.is_some_and(|earlier| earlier.contains(name))
            || (alarm == Alarm::Absence && (is_merely_off(name) || before.missing.contains(name)))
    };
    if daemons.is_empty() { earlier.is_none() } else { !daemons.iter().all(is_excused) }
}

fn awaited(status: &Status, change: &LoadedChange<'_>, now: &Snapshot) -> Option<String> {
    let LoadedChange { revision, before, concerns, .. } = change;
    if status.rollout.revision < Some(*revision) {
        let cause = status.configuration.problem.as_ref().map_or_default(|problem| format!(": {problem}"));
        return Some(format!("waiting for maestro to take the configuration{cause}"));
    }
    let (paused, pending): (Vec<&Name>, Vec<&Name>) =
        status.rollout.pending.iter().partition(|name| status.pause_of(name).is_some());
    let paused: NameSet = paused.into_iter().filter(|name| concerns(name)).cloned().collect();
    if !paused.is_empty() {
        return Some(format!("waiting for the pause of {} to end. Run `maestro_ctrl resume`", paused.excerpt()));
    }
    if !pending.is_empty() {
        let pending: NameSet = pending.into_iter().cloned().collect();
        return Some(format!("waiting for maestro to configure {}", pending.excerpt()));
    }
    let is_expected = |name: &&Name| !now.off.contains(*name) && !before.missing.contains(*name);
    let expected: NameSet = now.missing.iter().filter(is_expected).cloned().collect();
    if !expected.is_empty() {
        return Some(format!("waiting for the samples of {}", expected.excerpt()));
    }
    let unsettled = status.groups.iter().find(|group| group.awaits_plan() || !group.moving.is_empty());
    unsettled.map(|group| format!("waiting for producers to move in group {}", group.name))
}
