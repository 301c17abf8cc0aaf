//! Checks a group once its metric sets have been arriving for a while: whether its storage policies and updaters match
//! any of them, and whether its updaters lose samples by ticking at the wrong moment.
//!
//! `config::parse::warnings` reports such errors in a file by its own rules. It has to guess which metric sets will
//! exist, and is silent where it cannot. Here the sets are known, each with its producer.

mod unmatched;

use std::collections::BTreeSet;
use std::time::Duration;

use super::finding::Finding;
use super::group::GroupPlanner;
use super::scheduler::DelayQueue;
use super::state::ClusterState;
use super::view::DaemonViews;
use crate::config::model::Collision;
use crate::ldmsd::Observation;
use crate::report::catalog::metric_sets::UpdaterOffsetConflict;
use crate::report::catalog::storage::RowsUnidentified;
use crate::util::{MonoTime, Name};

/// The time from the arrival of a group's metric sets until its audit. Plugins that have just been loaded may create
/// more.
const AUDIT_DELAY: Duration = Duration::from_secs(10);
/// The time between audits of a group that has findings, or in which many producers deliver nothing.
const AUDIT_RETRY_INTERVAL: Duration = Duration::from_secs(20);
/// Policies and updaters are checked only if at most this percentage of the producers delivers no metric sets.
const MAX_MISSING_PERCENT: usize = 10;

#[derive(Debug, Default)]
pub(super) struct GroupAudit {
    queue: DelayQueue,
    /// The updaters whose configured offsets are too close to the upstream level's ticks.
    collisions: Vec<Collision>,
}

#[derive(Debug)]
pub(super) struct AuditResult {
    pub(super) group: Name,
    pub(super) findings: Vec<Finding>,
    /// If `false`, only some checks were possible, and earlier findings of the group still stand.
    pub(super) is_complete: bool,
    /// The findings were already true during [`AUDIT_DELAY`], so that time counts towards their age.
    pub(super) since: MonoTime,
}

impl GroupAudit {
    /// Schedules an audit of every group for a new configuration.
    pub(super) fn on_configured(&mut self, state: &ClusterState, collisions: Vec<Collision>, now: MonoTime) {
        self.collisions = collisions;
        for group in state.planners.keys() {
            self.queue.schedule(group, now + AUDIT_DELAY, "the configuration has changed");
        }
    }

    pub(super) fn on_sets_arrived(&mut self, group: &Name, now: MonoTime) {
        self.queue.schedule(group, now + AUDIT_DELAY, "its metric sets have arrived");
    }

    /// Audits the groups that are due.
    #[must_use]
    pub(super) fn poll(&mut self, state: &ClusterState, now: MonoTime) -> Vec<AuditResult> {
        let mut results = Vec::new();
        while let Some((group, _)) = self.queue.pop_due(now) {
            results.extend(self.audit(state, group, now));
        }
        results
    }

    pub(super) fn retain(&mut self, state: &ClusterState) {
        self.queue.retain(|group| state.planners.contains_key(group));
    }

    pub(super) fn next_deadline(&self) -> Option<MonoTime> {
        self.queue.next_deadline()
    }

    fn audit(&mut self, state: &ClusterState, name: Name, now: MonoTime) -> Option<AuditResult> {
        let planner = state.planners.get(&name)?;
        let group = state.group(&name)?;
        // `on_sets_arrived` schedules the group again.
        if !planner.is_reported_balanced() {
            return None;
        }
        let mut findings = Vec::new();
        if self.collisions.iter().any(|collision| collision.group == name && collision.after_us == 0) {
            findings.push(Finding::new(|all| UpdaterOffsetConflict { groups: all.places }));
        }

        // A decomposition may add the producer name, and only the aggregator can read its file.
        for policy in group.stores.values().filter(|policy| policy.decomposition.is_none()) {
            let samplers =
                state.site.cluster.samplers_with_ambiguous_component_id(&state.site.relations, &name, policy);
            if !samplers.is_empty() {
                let finding = Finding::new(|all| RowsUnidentified { groups: all.places, samplers: all.objects });
                findings.push(finding.with_objects(samplers));
            }
        }
        let is_complete = most_producers_deliver(state, planner);
        let mut needs_retry = !is_complete;
        if is_complete {
            let up = group.aggregators.iter().filter(|aggregator| state.daemons.is_up(aggregator));
            let observed: Vec<&Observation> = up.filter_map(|aggregator| state.daemons.observed(aggregator)).collect();
            let unmatched = unmatched::find(group, &observed, all_schemas(state));
            needs_retry = !unmatched.is_empty();
            findings.extend(unmatched);
        }
        if needs_retry {
            self.queue.schedule(&name, now + AUDIT_RETRY_INTERVAL, "the last audit was not clean");
        }
        Some(AuditResult { group: name, findings, is_complete, since: now - AUDIT_DELAY })
    }
}

fn most_producers_deliver(state: &ClusterState, planner: &GroupPlanner) -> bool {
    let delivers = |producer, owner| state.daemons.running(owner, producer).is_some_and(|view| view.state().has_sets());
    let missing = planner.owners().iter().filter(|(producer, owner)| !delivers(producer, owner)).count();
    100 * missing <= MAX_MISSING_PERCENT * planner.owners().len()
}

/// Returns every schema seen so far, or `None` if a plugin has not created a set anywhere and so may create any schema.
fn all_schemas(state: &ClusterState) -> Option<BTreeSet<&str>> {
    let mut without_sets = state.daemons.reports().profiles().flat_map(|profile| &profile.plugins_without_sets);
    if without_sets.any(|plugin| !state.plugin_stats.samples_somewhere(plugin)) {
        return None;
    }
    Some(state.plugin_stats.schemas().collect())
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::config::model::StoragePolicy;
    use crate::controller::fakes::{at, balanced, name};
    use crate::report::ConditionId;
    use crate::report::catalog::storage::StoragePolicyMatchesNothing;

    #[test]
    fn policy_for_a_missing_schema_is_found_after_the_delay_and_checked_again() {
        let mut state = balanced();
        let group = name("a-[1-2]");
        let policy = StoragePolicy { name: name("load"), schema: Some("loadavg".into()), ..StoragePolicy::default() };
        Arc::make_mut(&mut state.site.cluster).groups.get_mut(&group).unwrap().stores.insert(name("load"), policy);
        let mut audit = GroupAudit::default();
        audit.on_sets_arrived(&group, at(100).mono);
        assert!(audit.poll(&state, at(109).mono).is_empty());

        let [result] = audit.poll(&state, at(110).mono).try_into().unwrap();
        let ids: Vec<ConditionId> = result.findings.into_iter().map(|finding| finding.id).collect();
        assert_eq!(ids, [ConditionId::new(StoragePolicyMatchesNothing::CODE, "load")]);
        assert_eq!(audit.next_deadline(), Some(at(130).mono));
    }
}
