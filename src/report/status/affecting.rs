//! Finds the conditions that affect one daemon. `status NAME`, `nodes` and the web UI judge a daemon by them.

use super::Status;
use crate::config::model::{Cluster, Relations};
use crate::report::catalog::collection::ProducersNotCollected;
use crate::report::catalog::daemons::AggregatorDown;
use crate::report::{Condition, Severity};
use crate::util::Name;

impl Condition {
    pub(super) fn concerns(&self, daemon: &Name) -> bool {
        self.lists(daemon) || self.aggregator.as_ref() == Some(daemon)
    }

    fn lists(&self, daemon: &Name) -> bool {
        self.names.contains(daemon) || self.cases.iter().any(|(_, names)| names.contains(daemon))
    }

    /// Returns whether data of the daemons that the condition concerns is missing.
    pub(super) fn stops_data(&self) -> bool {
        !self.is_harmless && (self.severity == Severity::Critical || self.lost.is_some() || !self.policies.is_empty())
    }

    /// Returns whether a condition on the way to the stores applies to the metric sets of a daemon.
    pub(super) fn covers_sets_of(&self, cluster: &Cluster, relations: &Relations, daemon: &Name) -> bool {
        let policies = cluster.groups.values().flat_map(|group| group.stores.values());
        let mut schemas =
            policies.filter(|policy| self.policies.contains(&policy.name)).map(|policy| policy.schema.as_deref());
        let may_have = |schema: &str| {
            let mut plugins = relations.plugins_of(cluster, daemon).filter(|plugin| !plugin.stores()).peekable();
            plugins.peek().is_none() || plugins.any(|plugin| plugin.schema().is_none_or(|own| own == schema))
        };
        self.policies.is_empty() || schemas.any(|schema| schema.is_none_or(may_have))
    }
}

/// Returns the conditions that keep the data which an aggregator collects from a store, and that name no sampler.
pub(super) fn on_the_way_from<'s>(relations: &Relations, status: &'s Status, aggregator: &Name) -> Vec<&'s Condition> {
    let mut path = vec![aggregator];
    let mut broken_in = Vec::new();
    let mut next = 0;
    while let Some(&daemon) = path.get(next) {
        next += 1;
        for (name, producer) in relations.collected_by(daemon) {
            let Some(group) = status.groups.iter().find(|group| group.name == *name) else { continue };
            if group.uncollected(producer).is_some() {
                broken_in.push(name);
            } else if let Some(owner) = group.owner_of(producer).filter(|owner| !path.contains(&&owner.name)) {
                path.push(&owner.name);
            }
        }
    }
    let is_on_the_way = |condition: &&Condition| {
        if [AggregatorDown::CODE, ProducersNotCollected::CODE].contains(&condition.code) {
            condition.group.as_ref().is_some_and(|group| broken_in.contains(&group))
        } else {
            // With `group`, the names are those of samplers, which can be aggregators too.
            !condition.policies.is_empty()
                && condition.group.is_none()
                && path.iter().any(|daemon| condition.lists(daemon))
        }
    };
    status.assessment.conditions.iter().filter(is_on_the_way).collect()
}
