//! Finds and withholds a storage policy that crashes its daemon, so that the other policies keep storing.
//!
//! For example, an empty list in a metric set crashes every ldmsd that stores the set without a decomposition, at the
//! second sample. After a crash soon after policies were started, these policies are started one at a time, and those
//! for sets with lists last. A policy that is the only suspect of its second crash is quarantined until the
//! configuration changes.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::controller::facts::finding::Finding;
use crate::report::catalog::storage::StoragePolicyCrashes;
use crate::util::{MonoTime, Name};

/// A crash within this time after the start of a policy makes the policy a suspect. A few samples are stored meanwhile.
const TRIAL_PERIOD: Duration = Duration::from_secs(6);

/// The storage policies of one daemon that have crashed it, or are suspected of that.
#[derive(Debug, Default)]
pub(super) struct PolicyQuarantine {
    /// When each policy was started in the daemon's current process.
    started_at: BTreeMap<Name, MonoTime>,
    /// The policies that are suspected of a crash, each with the number of consecutive crashes during its trial period.
    crashes: BTreeMap<Name, u32>,
    /// When the daemon went down; `None` while it is up.
    down_since: Option<MonoTime>,
    quarantined: BTreeSet<Name>,
}

impl PolicyQuarantine {
    pub(super) fn on_policy_started(&mut self, policy: Name, now: MonoTime) {
        self.started_at.insert(policy, now);
    }

    /// Records that the daemon's outage has a cause that no quarantine can remove, so that no policy is blamed for it.
    pub(super) fn clear_suspects(&mut self) {
        self.started_at.clear();
        self.crashes.clear();
    }

    pub(super) fn on_daemon_down(&mut self, now: MonoTime) {
        self.down_since.get_or_insert(now);
    }

    /// Records that the same process is responding again, so it has not crashed.
    pub(super) fn on_reconnected(&mut self) {
        self.down_since = None;
    }

    /// Records that the daemon is back as a new process, and blames the policies that were started less than
    /// [`TRIAL_PERIOD`] before it went down.
    pub(super) fn on_restarted(&mut self) {
        let Some(crashed_at) = self.down_since.take() else { return };
        let mut on_trial = Vec::new();
        for (policy, started_at) in std::mem::take(&mut self.started_at) {
            if crashed_at < started_at + TRIAL_PERIOD {
                *self.crashes.entry(policy.clone()).or_default() += 1;
                on_trial.push(policy);
            } else {
                self.crashes.remove(&policy);
            }
        }
        if let [culprit] = &on_trial[..]
            && self.crashes.get(culprit).is_some_and(|crashes| *crashes > 1)
        {
            self.quarantined.insert(culprit.clone());
            self.crashes.clear();
        }
    }

    /// Stops suspecting the policies that have run for [`TRIAL_PERIOD`] without a crash, and returns the policies that
    /// must not run now.
    ///
    /// `policies` are the configured ones. `has_lists` returns whether a policy stores metric sets with lists.
    pub(super) fn select_withheld(
        &mut self,
        policies: &BTreeSet<Name>,
        has_lists: impl Fn(&Name) -> bool,
        now: MonoTime,
    ) -> BTreeSet<Name> {
        self.crashes.retain(|policy, _| self.started_at.get(policy).is_none_or(|start| now < *start + TRIAL_PERIOD));
        let is_untried = |policy: &&Name| self.crashes.contains_key(*policy) && !self.started_at.contains_key(*policy);
        let mut untried: Vec<&Name> = policies.iter().filter(is_untried).collect();
        untried.sort_by_key(|policy| has_lists(policy));

        let without_lists = untried.iter().filter(|policy| !has_lists(policy)).count();
        let is_first_crash = self.crashes.values().all(|crashes| *crashes == 1);
        let is_trial_running = self.next_deadline().is_some();
        let to_start = if is_trial_running {
            0
        } else if is_first_crash && without_lists < untried.len() {
            // Lists are the likely cause, so the policies without lists are tried together.
            without_lists.max(1)
        } else {
            1
        };
        untried.into_iter().skip(to_start).chain(&self.quarantined).cloned().collect()
    }

    /// Returns when the suspected policy that was started last has run for [`TRIAL_PERIOD`], so that the next may
    /// start. `None` if no suspected policy has started.
    pub(super) fn next_deadline(&self) -> Option<MonoTime> {
        let latest_start = self.crashes.keys().filter_map(|policy| self.started_at.get(policy)).max()?;
        Some(*latest_start + TRIAL_PERIOD)
    }

    pub(super) fn findings(&self) -> impl Iterator<Item = Finding> {
        self.quarantined.iter().map(|policy| {
            let policy = policy.clone();
            Finding::new(move |all| StoragePolicyCrashes { aggregators: all.places, policy: policy.clone() })
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Simulates a daemon that crashes 2 s after `culprit` starts. Returns its final policies, and the
    /// number of crashes.
    fn simulate(policies: &[&str], culprit: &str) -> (BTreeSet<Name>, usize) {
        let all: BTreeSet<Name> = policies.iter().map(|policy| Name::from(*policy)).collect();
        let mut quarantine = PolicyQuarantine::default();
        let mut running = BTreeSet::new();
        let mut crash_at = None;
        let mut crashes = 0;
        for now in (0..300_000_000).step_by(500_000).map(MonoTime::from_micros) {
            if crash_at.is_some_and(|time| now >= time) {
                quarantine.on_daemon_down(now);
                quarantine.on_restarted();
                running.clear();
                crash_at = None;
                crashes += 1;
            }
            let withheld = quarantine.select_withheld(&all, |policy| policy.starts_with("list"), now);
            for policy in all.difference(&withheld) {
                if running.insert(policy.clone()) {
                    quarantine.on_policy_started(policy.clone(), now);
                    if **policy == *culprit {
                        crash_at = Some(now + Duration::from_secs(2));
                    }
                }
            }
        }
        (running, crashes)
    }

    #[test]
    fn only_the_crashing_policy_is_quarantined() {
        let all = ["a", "b", "c", "list-1", "list-2"];
        let except =
            |culprit: &str| all.iter().filter(|policy| **policy != culprit).map(|policy| Name::from(*policy)).collect();
        assert_eq!(simulate(&all, "list-1"), (except("list-1"), 2));
        assert_eq!(simulate(&all, "b"), (except("b"), 3));
        assert_eq!(simulate(&["a", "b"], "b"), ([Name::from("a")].into(), 2));
        assert_eq!(simulate(&all, "none").1, 0);
    }

    #[test]
    fn crash_after_the_trial_period_withholds_nothing() {
        let all: BTreeSet<Name> = ["a", "b"].map(Name::from).into();
        let mut quarantine = PolicyQuarantine::default();
        for policy in &all {
            quarantine.on_policy_started(policy.clone(), MonoTime::ORIGIN);
        }
        quarantine.on_daemon_down(MonoTime::ORIGIN + TRIAL_PERIOD);
        quarantine.on_restarted();
        assert_eq!(quarantine.select_withheld(&all, |_| false, MonoTime::ORIGIN), BTreeSet::new());
        assert_eq!(quarantine.next_deadline(), None);
    }
}
