//! Finds aggregators that cannot store while another aggregator of their group can.
//!
//! An aggregator cannot store if its disk is full, if it rejects what a storage policy needs, or if a policy is not
//! running or refuses the current metrics.
//! Such an aggregator is drained ([`crate::controller::facts::drains`]), and gets its producers back automatically.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::config::model::AggregatorGroup;
use crate::controller::cluster::views::DaemonViews;
use crate::controller::facts::view::DaemonView;
use crate::controller::state::ClusterState;
use crate::util::{MonoTime, Name, NameSet, Now, WallTime};

/// How long an aggregator must have been without a storage policy before its producers are taken away.
const REFUSAL_GRACE: Duration = Duration::from_secs(60);
/// The minimum time between two checks.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);

#[derive(Debug, Default)]
pub(in crate::controller) struct StoreFailover {
    last_check_at: MonoTime,
    full_disks: NameSet,
}

impl StoreFailover {
    /// Replaces the set of aggregators whose disks are full.
    pub(in crate::controller) fn on_full_disks(&mut self, aggregators: NameSet) {
        self.full_disks = aggregators;
    }

    pub(in crate::controller) fn retain(&mut self, state: &ClusterState) {
        self.full_disks.retain(|aggregator| state.is_aggregator(aggregator));
    }

    /// Returns all aggregators that should be drained, or `None` if no check is due.
    #[must_use]
    pub(in crate::controller) fn poll(&mut self, state: &ClusterState, now: Now) -> Option<BTreeSet<Name>> {
        if now.mono < self.last_check_at + CHECK_INTERVAL {
            return None;
        }
        self.last_check_at = now.mono;

        let mut to_drain = BTreeSet::new();
        for group in state.planners.keys().filter_map(|name| state.group(name)) {
            if group.stores.is_empty() || group.aggregators.len() < 2 {
                continue;
            }
            let failures = group
                .aggregators
                .iter()
                .filter(|aggregator| state.daemons.is_up(aggregator))
                .map(|aggregator| (aggregator, self.failed_policies(state, group, aggregator, now)))
                .collect();
            to_drain.extend(strictly_worse_aggregators(&failures).cloned());
        }
        Some(to_drain)
    }

    /// Returns the storage policies for which an aggregator stores nothing.
    fn failed_policies(&self, state: &ClusterState, group: &AggregatorGroup, aggregator: &Name, now: Now) -> NameSet {
        if self.full_disks.contains(aggregator) {
            return group.stores.keys().cloned().collect();
        }
        let failing = state.daemons.up(aggregator).into_iter().flat_map(DaemonView::failing_policies);
        let mut failed: NameSet = failing
            .filter(|(_, since)| now.mono >= **since + REFUSAL_GRACE)
            .map(|(policy, _)| policy.clone())
            .collect();
        for refusal in state.refusals_of(aggregator) {
            if now.wall >= WallTime::from_millis(refusal.since_ms) + REFUSAL_GRACE {
                failed.extend(refusal.policies.iter().cloned());
            }
        }
        failed
    }
}

/// Returns the aggregators whose failed policies are a strict superset of those of another aggregator.
///
/// At least one aggregator is never returned, so a group is never drained completely.
fn strictly_worse_aggregators<'n>(failures: &BTreeMap<&'n Name, NameSet>) -> impl Iterator<Item = &'n Name> {
    let is_worse = |own: &NameSet| failures.values().any(|other| other.len() < own.len() && other.is_subset(own));
    failures.iter().filter(move |(_, own)| is_worse(own)).map(|(name, _)| *name)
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

        failover.on_full_disks([name("a-1")].into_iter().collect());
        assert_eq!(failover.poll(&state, at(10)), Some([name("a-1")].into()));
        failover.on_full_disks([name("a-1"), name("a-2")].into_iter().collect());
        assert_eq!(failover.poll(&state, at(14)), None, "no check is due");
        assert_eq!(failover.poll(&state, at(15)), Some(BTreeSet::new()));

        failover.on_full_disks([name("a-1")].into_iter().collect());
        bring_down(&mut state, "a-2", DownReason::Silent(String::from("test").into()), 16);
        assert_eq!(
            failover.poll(&state, at(20)),
            Some(BTreeSet::new()),
            "an aggregator that is down cannot store either"
        );
    }

    #[test]
    fn one_aggregator_of_a_group_always_keeps_its_producers() {
        let drained = |failures: [&[&str]; 2]| -> Vec<String> {
            let names = ["t1", "t2"].map(Name::from);
            let policies = failures.map(|policies| policies.iter().map(|policy| name(policy)).collect());
            strictly_worse_aggregators(&names.iter().zip(policies).collect()).map(ToString::to_string).collect()
        };
        assert_eq!(drained([&[], &["a"]]), ["t2"]);
        assert_eq!(drained([&["a", "b"], &["a"]]), ["t1"]);
        assert_eq!(drained([&["a"], &["b"]]), [""; 0], "each stores what the other one refuses");
        assert_eq!(drained([&["a"], &["a"]]), [""; 0]);
    }
}
