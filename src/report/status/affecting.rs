//! Finds the conditions that affect one daemon. `status NAME`, `nodes` and the web UI judge a daemon by them.

use super::Status;
use crate::config::model::{Cluster, Passage, Relations, StoragePolicy, schema_matcher};
use crate::desired::Subject;
use crate::report::catalog::meaning::Affects;
use crate::report::way::{Problem, Way};
use crate::report::{Condition, Severity};
use crate::util::{HasVariable, Name, NameSet};

impl Condition {
    pub(super) fn concerns(&self, daemon: &Name) -> bool {
        self.lists(daemon) || self.aggregator.as_ref() == Some(daemon)
    }

    /// Like [`Condition::concerns`], but not for a group that receives nothing of the daemon, unless that is the problem.
    pub(super) fn affects(&self, daemon: &Name, passage: &Passage<'_>) -> bool {
        self.concerns(daemon)
            && (self.code.meaning().affects == Affects::Unrouted
                || self.group.as_ref().is_none_or(|group| passage.has(group)))
    }

    fn lists(&self, daemon: &Name) -> bool {
        self.names.contains(daemon) || self.cases.iter().any(|(_, names)| names.contains(daemon))
    }

    /// Returns whether data of the daemons that the condition concerns is missing.
    pub(super) fn stops_data(&self) -> bool {
        !self.is_harmless && (self.severity == Severity::Critical || self.lost.is_some() || !self.policies.is_empty())
    }

    /// Returns whether a condition of an aggregator holds up the samples of others now. `broken_in` has the groups that
    /// do not collect them.
    fn holds_up_samples(&self, cluster: &Cluster, broken_in: &NameSet) -> bool {
        match self.code.meaning().affects {
            Affects::Producers => self.group.as_ref().is_some_and(|group| broken_in.contains(group)),
            Affects::CarriedAtTimes => {
                let mut samplers = cluster.plugins.values().filter(|plugin| plugin.makes_sets() && !plugin.stores());
                self.stops_data()
                    && samplers.all(|plugin| Subject::Plugin(plugin.instance.clone()).to_string() != self.object)
            }
            _ => true,
        }
    }
}

/// Returns whether a storage policy may select a metric set that a daemon samples or collects.
pub(super) fn may_store(cluster: &Cluster, relations: &Relations, policy: &StoragePolicy, daemon: &Name) -> bool {
    let mut plugins = relations.plugins_of(cluster, daemon).filter(|plugin| !plugin.stores()).peekable();
    let has_variable = policy.schema.iter().chain(&policy.regex).any(|text| text.has_variable());
    let matches = schema_matcher(policy);
    relations.group_of(daemon).is_some()
        || has_variable
        || plugins.peek().is_none()
        || plugins.any(|plugin| plugin.schema().is_none_or(&matches))
}

/// Returns the conditions that keep the samples of a daemon from a store once `aggregator` has them.
pub(super) fn on_the_way<'s>(
    cluster: &Cluster,
    relations: &Relations,
    status: &'s Status,
    (daemon, passage): (&Name, &Passage<'_>),
    aggregator: &Name,
) -> Vec<&'s Condition> {
    let (way, broken_in) = way_from(cluster, relations, status, passage, aggregator);
    let is_obstacle = |condition: &&Condition| {
        let Condition { code, object, policies, .. } = condition;
        let all =
            way.groups.iter().filter_map(|group| cluster.groups.get(group)).flat_map(|group| group.stores.values());
        let mut affected = all.filter(|policy| policies.contains(&policy.name));
        let daemons = if condition.names.is_empty() { &condition.daemons() } else { &condition.names };
        way.is_obstructed_by(Problem { code, daemons, object })
            && condition.holds_up_samples(cluster, &broken_in)
            && (policies.is_empty() || affected.any(|policy| may_store(cluster, relations, policy, daemon)))
    };
    status.assessment.conditions.iter().filter(is_obstacle).collect()
}

/// Returns the conditions beyond the unmanaged groups that collect a daemon. Any member may have its samples, so only
/// those count that are on the way of each.
pub(super) fn beyond_unmanaged<'s>(
    cluster: &Cluster,
    relations: &Relations,
    status: &'s Status,
    (daemon, passage): (&Name, &Passage<'_>),
) -> Vec<&'s Condition> {
    let common = |group: &Name| {
        let members = cluster.groups.get(group)?.aggregators.iter();
        members.map(|member| on_the_way(cluster, relations, status, (daemon, passage), member)).reduce(
            |mut all, own| {
                all.retain(|condition| own.iter().any(|other| other.id() == condition.id()));
                all
            },
        )
    };
    relations
        .groups_above(daemon)
        .filter(|group| passage.has(group) && status.unmanaged_note(group).is_some())
        .filter_map(common)
        .flatten()
        .collect()
}

/// Returns the current way from an aggregator to the stores, and the groups in which it ends early.
fn way_from(
    cluster: &Cluster,
    relations: &Relations,
    status: &Status,
    passage: &Passage<'_>,
    aggregator: &Name,
) -> (Way, NameSet) {
    let (mut way, mut broken_in) = (Way::default(), NameSet::default());
    let mut next = vec![aggregator];
    while let Some(daemon) = next.pop() {
        if !way.aggregators.insert(daemon.clone()) {
            continue;
        }
        way.groups.extend(relations.group_of(daemon).cloned());
        for (name, producer) in relations.collected_by(daemon).iter().filter(|(group, _)| passage.has(group)) {
            match status.groups.iter().find(|group| group.name == *name) {
                Some(group) if group.uncollected(producer).is_some() => {
                    broken_in.insert(name.clone());
                    way.aggregators.extend(group.aggregators.iter().map(|member| member.name.clone()));
                }
                Some(group) => next.extend(group.owner_of(producer).map(|owner| &owner.name)),
                None => next.extend(only_member(cluster, name)),
            }
        }
    }
    (way, broken_in)
}

/// Returns the aggregator that has all producers of a group, with or without a plan.
pub(super) fn only_member<'c>(cluster: &'c Cluster, group: &Name) -> Option<&'c Name> {
    let members = &cluster.groups.get(group)?.aggregators;
    members.first().filter(|_| members.len() == 1)
}
