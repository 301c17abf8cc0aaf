//! Finds aggregators that cannot store while another aggregator of their group can.
//!
//! An aggregator cannot store if its disk is full, if it rejects what a storage policy needs, or if a policy is not
//! running or refuses the current metrics. A store that is too slow, or writes almost nothing, counts as well.
//! Such an aggregator is drained ([`crate::controller::facts::drains`]), and gets its producers back automatically.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::rests::{REST, Rests};
use crate::config::model::AggregatorGroup;
use crate::controller::cluster::views::DaemonViews;
use crate::controller::data_health::arrival_monitor::Writing;
use crate::controller::facts::drains::{DrainCause, StoreFailure};
use crate::controller::facts::refusing_policies::REFUSAL_GRACE;
use crate::controller::facts::view::DaemonView;
use crate::controller::state::ClusterState;
use crate::util::{MonoTime, Name, NameSet, Now, WallTime};

/// The minimum time between two checks.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);

#[derive(Debug, Default)]
pub(crate) struct StoreFailover {
    last_check_at: MonoTime,
    slow_stores: Rests,
    unwriting_stores: Rests,
}

impl StoreFailover {
    /// Records that a daemon has failed by its silence. A slow store does that, and its stop can still be in time by
    /// chance.
    pub(crate) fn on_silent_failure(&mut self, state: &ClusterState, daemon: &Name, now: MonoTime) {
        let Some(group) = state.site.group_of(daemon).filter(|group| !group.stores.is_empty()) else { return };
        let is_up = |member: &Name| state.daemons.up(member).is_some();
        let has_partner = group.aggregators.iter().any(|member| member != daemon && is_up(member));
        if is_up(daemon) && has_partner {
            self.slow_stores.begin_trial(daemon, now);
        }
    }

    /// Records that a store is too slow to be stopped between two ticks. An operator's drain keeps its own end.
    pub(crate) fn on_overdue_stop(&mut self, state: &ClusterState, store: &Name, now: MonoTime) {
        if !state.drains.is_drained(store) {
            self.slow_stores.begin_rest(store, now);
            self.last_check_at = MonoTime::ORIGIN;
        }
    }

    /// Ends the rest of a store. It stays drained if it has another fault.
    pub(crate) fn on_undrained(&mut self, state: &ClusterState, store: &Name, now: MonoTime) {
        if state.drains.cannot_store(store) {
            self.slow_stores.end_rest(store, now);
            self.unwriting_stores.end_rest(store, now);
            self.last_check_at = MonoTime::ORIGIN;
        }
    }

    /// Returns all aggregators that should be drained, or `None` if no check is due. `skipping` are the aggregators
    /// that skip fetches.
    #[must_use]
    pub(crate) fn poll<'n>(
        &mut self,
        state: &ClusterState,
        skipping: impl Iterator<Item = &'n Name>,
        writing_of: impl Fn(&Name) -> Option<Writing>,
        now: Now,
    ) -> Option<BTreeMap<Name, StoreFailure>> {
        if now.mono < self.last_check_at + CHECK_INTERVAL {
            return None;
        }
        self.last_check_at = now.mono;

        let skipping: BTreeSet<&Name> = skipping.collect();
        let mut to_drain = BTreeMap::new();
        for group in state.planners.keys().filter_map(|name| state.group(name)) {
            if group.stores.is_empty() || group.aggregators.len() < 2 {
                continue;
            }
            let up = group.aggregators.iter().filter_map(|name| Some((name, state.daemons.up(name)?)));
            let members: BTreeMap<&Name, FailedPolicies> = up
                .map(|(name, view)| {
                    (name, FailedPolicies::of(view, self.broken_policies(state, group, name, now), now.mono))
                })
                .collect();
            for (name, own) in &members {
                let failure = members.values().filter_map(|other| own.failure_beside(other)).max();
                to_drain.extend(failure.map(|failure| ((*name).clone(), failure)));
            }
            let is_able = |name: &&Name| {
                !to_drain.contains_key(*name)
                    && state.drains.of(name).is_none_or(|drain| drain.cause == DrainCause::StoreFailure)
            };
            let mut able: Vec<&Name> = members.into_keys().filter(is_able).collect();
            for store in able.iter().filter(|store| has_writing_substitute(store, &able, &writing_of, now.mono)) {
                self.unwriting_stores.begin_rest(store, now.mono);
            }
            for store in self.unwriting_stores.resting(&group.aggregators, &able, &BTreeSet::new(), now.mono) {
                to_drain.entry(store.clone()).or_insert(StoreFailure::WritesNothing);
                able.retain(|other| *other != store);
            }
            for store in self.slow_stores.resting(&group.aggregators, &able, &skipping, now.mono) {
                to_drain.entry(store.clone()).or_insert(StoreFailure::TooSlow);
            }
        }
        Some(to_drain)
    }

    /// Returns the storage policies for which an aggregator stores nothing, whatever the metrics.
    fn broken_policies(&self, state: &ClusterState, group: &AggregatorGroup, aggregator: &Name, now: Now) -> NameSet {
        if state.full_disks.contains(aggregator) {
            return group.stores.keys().cloned().collect();
        }
        let idle = state.daemons.up(aggregator).into_iter().flat_map(|view| &view.idle_policies);
        let mut broken: NameSet =
            idle.filter(|(_, since)| now.mono >= **since + REFUSAL_GRACE).map(|(policy, _)| policy.clone()).collect();
        for refusal in state.refusals_of(aggregator) {
            if now.wall >= WallTime::from_millis(refusal.since_ms) + REFUSAL_GRACE {
                broken.extend(refusal.policies.iter().cloned());
            }
        }
        broken
    }
}

/// Returns whether a store writes almost nothing, and another has had no such fault in the same time. Members that share
/// a full disk thus keep their producers.
fn has_writing_substitute(
    store: &Name,
    able: &[&Name],
    writing_of: impl Fn(&Name) -> Option<Writing>,
    now: MonoTime,
) -> bool {
    let Some(Writing::Fails { since: window_start }) = writing_of(store) else { return false };
    able.iter().any(|other| match writing_of(other) {
        None => true,
        Some(Writing::NoFaultSince(time)) => time <= window_start,
        Some(Writing::Fails { .. }) => false,
        Some(Writing::Untried { since }) => now >= since + REST.max,
    })
}

/// The storage policies for which an aggregator stores nothing.
struct FailedPolicies {
    broken: NameSet,
    /// The policies that have refused sets which the aggregator held.
    refusing: NameSet,
    /// Includes the policies that would refuse the sets of the other members.
    all: NameSet,
}

impl FailedPolicies {
    fn of(view: &DaemonView, broken: NameSet, now: MonoTime) -> FailedPolicies {
        FailedPolicies {
            refusing: view.refusing_policies.proven(now).cloned().collect(),
            all: broken.iter().chain(view.refusing_policies.names()).cloned().collect(),
            broken,
        }
    }

    /// Returns why the member with the `other` failures should have this aggregator's producers.
    ///
    /// That member must fail in strictly fewer policies, so a group is never drained completely.
    fn failure_beside(&self, other: &FailedPolicies) -> Option<StoreFailure> {
        if !other.all.is_subset(&self.all) {
            None
        } else if !self.broken.is_subset(&other.all) {
            Some(StoreFailure::Broken)
        } else if !self.refusing.is_subset(&other.all) {
            Some(StoreFailure::RefusesMetrics)
        } else {
            None
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::config::model::StoragePolicy;
    use crate::controller::fakes::{at, bring_down, collecting, name};
    use crate::report::DownReason;

    #[test]
    fn aggregator_with_a_full_disk_is_drained_unless_all_disks_are_full() {
        let mut state = collecting();
        let group = Arc::make_mut(&mut state.site.cluster).groups.get_mut(&name("a-[1-2]")).unwrap();
        group.stores.insert(name("meminfo"), StoragePolicy::default());
        let mut failover = StoreFailover::default();

        state.full_disks = [name("a-1")].into_iter().collect();
        assert_eq!(
            failover.poll(&state, [].iter(), |_| None, at(10)),
            Some([(name("a-1"), StoreFailure::Broken)].into())
        );
        state.full_disks = [name("a-1"), name("a-2")].into_iter().collect();
        assert_eq!(failover.poll(&state, [].iter(), |_| None, at(14)), None, "no check is due");
        assert_eq!(failover.poll(&state, [].iter(), |_| None, at(15)), Some(BTreeMap::new()));

        state.full_disks = [name("a-1")].into_iter().collect();
        bring_down(&mut state, "a-2", DownReason::Silent(String::from("test").into()), 16);
        assert_eq!(
            failover.poll(&state, [].iter(), |_| None, at(20)),
            Some(BTreeMap::new()),
            "an aggregator that is down cannot store either"
        );
    }

    #[test]
    fn one_aggregator_of_a_group_always_keeps_its_producers() {
        let drained = |failures: [&[&str]; 2]| -> Vec<&str> {
            let policies = failures.map(|policies| policies.iter().map(|policy| name(policy)).collect());
            let [t1, t2] = policies.map(|broken| FailedPolicies::of(&DaemonView::default(), broken, at(0).mono));
            t1.failure_beside(&t2).map(|_| "t1").into_iter().chain(t2.failure_beside(&t1).map(|_| "t2")).collect()
        };
        assert_eq!(drained([&[], &["a"]]), ["t2"]);
        assert_eq!(drained([&["a", "b"], &["a"]]), ["t1"]);
        assert_eq!(drained([&["a"], &["b"]]), [""; 0], "each stores what the other one refuses");
        assert_eq!(drained([&["a"], &["a"]]), [""; 0]);
    }
}
