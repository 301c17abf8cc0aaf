//! Keeps a storing daemon alive that one of its storage policies kills: it gets all the others.
//!
//! An empty list in a metric set, for example, kills each ldmsd that stores it without a decomposition, at the second
//! sample. When a daemon has died so soon after the start of its policies, these are started one after the other, those
//! for sets with lists last. Who kills it alone, for the second time, is left out until the configuration changes.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::notation::Name;
use crate::notation::time::MonoTime;

/// A policy that was started so long before a daemon died may have killed it. Some samples are stored within this time.
const TRIED: Duration = Duration::from_secs(6);

#[derive(Debug, Default)]
pub(super) struct Suspects {
    /// When each policy was started in this run of the daemon, on the monotonic clock.
    started_at: BTreeMap<Name, MonoTime>,
    /// How often in succession the daemon has died soon after the start of a policy.
    deaths: BTreeMap<Name, u32>,
    lost_at: Option<MonoTime>,
    /// The policies that have killed the daemon.
    pub(super) killers: BTreeSet<Name>,
}

impl Suspects {
    pub(super) fn start(&mut self, policy: Name, now: MonoTime) {
        self.started_at.insert(policy, now);
    }

    pub(super) fn lose(&mut self, now: MonoTime) {
        self.lost_at.get_or_insert(now);
    }

    /// The daemon answers again. If it has not restarted, it has not died.
    pub(super) fn come_up(&mut self, has_restarted: bool) {
        let Some(lost_at) = self.lost_at.take().filter(|_| has_restarted) else { return };
        let mut last = Vec::new();
        for (policy, started_at) in std::mem::take(&mut self.started_at) {
            if lost_at < started_at + TRIED {
                *self.deaths.entry(policy.clone()).or_default() += 1;
                last.push(policy);
            } else {
                self.deaths.remove(&policy);
            }
        }
        if let [only] = &last[..]
            && self.deaths.get(only).is_some_and(|deaths| *deaths > 1)
        {
            self.killers.insert(only.clone());
            self.deaths.clear();
        }
    }

    /// The policies that are not to run now, of all that the daemon should have, and when another may be started.
    /// `has_lists` says whether a policy is for metric sets with lists.
    pub(super) fn withheld(
        &mut self,
        policies: &BTreeSet<Name>,
        has_lists: impl Fn(&Name) -> bool,
        now: MonoTime,
    ) -> (BTreeSet<Name>, Option<MonoTime>) {
        let tried_until = |policy: &Name| self.started_at.get(policy).map(|started_at| *started_at + TRIED);
        self.deaths.retain(|policy, _| tried_until(policy).is_none_or(|until| now < until));
        let waiting =
            policies.iter().filter(|policy| self.deaths.contains_key(*policy) && tried_until(policy).is_none());
        let mut waiting: Vec<(bool, &Name)> = waiting.map(|policy| (has_lists(policy), policy)).collect();
        waiting.sort_unstable();
        let is_first_death = self.deaths.values().all(|deaths| *deaths == 1);
        let at_once = match waiting.iter().filter(|(has_lists, _)| !has_lists).count() {
            several if is_first_death && several < waiting.len() => several.max(1),
            _ => 1,
        };
        let until = self.deaths.keys().filter_map(tried_until).max();
        let next = if until.is_none() { at_once } else { 0 };
        let waiting = waiting.into_iter().skip(next).map(|(_, policy)| policy);
        let withheld: BTreeSet<Name> = waiting.chain(&self.killers).cloned().collect();
        // Those that begin now are told when they have been started.
        (withheld, until)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Lives through starts of a daemon that dies two seconds after one of its policies was started. Returns the policies
    /// that it has at last, and how often it died.
    fn outlived(policies: &[&str], killer: &str) -> (BTreeSet<Name>, usize) {
        let all: BTreeSet<Name> = policies.iter().map(|policy| Name::from(*policy)).collect();
        let (mut suspects, mut running, mut dies, mut deaths) = (Suspects::default(), BTreeSet::new(), None, 0);
        for now in (0..300_000_000).step_by(500_000).map(MonoTime::from_micros) {
            if dies.is_some_and(|dies| now >= dies) {
                suspects.lose(now);
                suspects.come_up(true);
                (running, dies, deaths) = (BTreeSet::new(), None, deaths + 1);
            }
            let (withheld, _) = suspects.withheld(&all, |policy| policy.starts_with("list"), now);
            for policy in all.difference(&withheld) {
                if running.insert(policy.clone()) {
                    suspects.start(policy.clone(), now);
                    dies = if **policy == *killer { Some(now + Duration::from_secs(2)) } else { dies };
                }
            }
        }
        (running, deaths)
    }

    #[test]
    fn a_daemon_gets_all_policies_but_the_one_that_kills_it() {
        let all = ["a", "b", "c", "list-1", "list-2"];
        let but =
            |killer: &str| all.iter().filter(|policy| **policy != killer).map(|policy| Name::from(*policy)).collect();
        assert_eq!(outlived(&all, "list-1"), (but("list-1"), 2));
        assert_eq!(outlived(&all, "b"), (but("b"), 3));
        assert_eq!(outlived(&["a", "b"], "b"), ([Name::from("a")].into(), 2));
        assert_eq!(outlived(&all, "none").1, 0);
    }

    #[test]
    fn a_daemon_that_died_of_something_else_has_all_policies_soon() {
        let all: BTreeSet<Name> = ["a", "b"].map(Name::from).into();
        let mut suspects = Suspects::default();
        all.iter().for_each(|policy| suspects.start(policy.clone(), MonoTime::ORIGIN));
        suspects.lose(MonoTime::ORIGIN + TRIED);
        suspects.come_up(true);
        assert_eq!(
            suspects.withheld(&all, |_| false, MonoTime::ORIGIN),
            (BTreeSet::new(), None),
            "it had worked for a while"
        );
    }
}
