//! Decides whether the daemons that a change concerns survive it.

use std::collections::{BTreeMap, HashSet};
use std::time::Duration;

use super::snapshot::Snapshot;
use crate::report::severity::age;
use crate::report::status::Status;
use crate::util::{Name, NameSet};

/// Among thousands of nodes, some reboot at any time. A change may lose one in this many.
const TOLERATED_ONE_IN: usize = 10;
/// A load that changes nothing may lose one daemon in this many. A rack that goes down is no fault of the file.
const TOLERATED_WITHOUT_CHANGE: usize = 2;
/// One earlier restart says nothing about a daemon: it may have been upgraded, or have booted.
const RESTARTS_OF_UNSTABLE: u32 = 2;
/// A daemon that has only lost its connection is back within this time.
const EXIT_TIME: Duration = Duration::from_secs(3);
/// A problem that lasts this long is not just a step of the change. It exceeds the usual `reconnect` of 20 s.
pub(super) const PROBLEM_TIME: Duration = Duration::from_secs(30);

#[derive(Debug)]
pub(super) struct Casualties {
    /// The daemons that must survive, without those that were down or unstable before.
    exposed: NameSet,
    tolerated_one_in: usize,
    /// The daemons that have been up. One that never was is no casualty.
    seen_up: NameSet,
    /// The daemons that kept restarting before the change, for reasons of their own.
    unstable: NameSet,
    /// The daemons that may crash once more with the previous configuration, until they have the new one.
    recovering: NameSet,
    counts: BTreeMap<Name, u32>,
    restarted: NameSet,
    /// Since when too many daemons have exited, in milliseconds since the epoch.
    exited_since_ms: Option<u64>,
    /// Since when too many daemons have been down for any reason, in milliseconds since the epoch.
    down_since_ms: Option<u64>,
}

/// More daemons than a change may lose.
#[derive(Debug)]
pub(super) struct Toll {
    pub(super) daemons: NameSet,
    /// How many samplers, or aggregators, are exposed.
    pub(super) among: usize,
    /// Waiting longer cannot change the result.
    pub(super) is_final: bool,
}

impl Casualties {
    /// `blamed` are the daemons that the last failed load has brought down. Their restarts were not their own fault.
    pub(super) fn new(exposed: &NameSet, before: &Snapshot, blamed: &NameSet, is_of_change: bool) -> Casualties {
        let restarting = before.restarts.iter().filter(|(_, count)| **count >= RESTARTS_OF_UNSTABLE);
        let restarting: NameSet = restarting.map(|(name, _)| name.clone()).collect();
        // Such restarts are no fault of single nodes, and excusing them would leave little to judge.
        let is_common = 2 * exposed.intersection(&restarting).count() > exposed.len();
        let unstable: NameSet = restarting.difference(blamed).filter(|_| !is_common).cloned().collect();
        let is_excused = |name: &Name| unstable.contains(name) || before.down.contains(name);
        Casualties {
            exposed: exposed.iter().filter(|name| !is_excused(name)).cloned().collect(),
            tolerated_one_in: if is_of_change { TOLERATED_ONE_IN } else { TOLERATED_WITHOUT_CHANGE },
            seen_up: before.up.clone(),
            recovering: restarting.union(blamed).cloned().collect(),
            unstable,
            counts: before.restarts.clone(),
            restarted: NameSet::default(),
            exited_since_ms: None,
            down_since_ms: None,
        }
    }

    /// Returns whether a daemon keeps restarting, so that waiting for it might never end.
    pub(super) fn is_unstable(&self, daemon: &Name) -> bool {
        self.unstable.contains(daemon)
    }

    pub(super) fn was_up(&self, daemon: &Name) -> bool {
        self.seen_up.contains(daemon)
    }

    /// Returns whether the survival of a daemon is being judged.
    pub(super) fn covers(&self, daemon: &Name, drained: &HashSet<&Name>) -> bool {
        self.exposed.contains(daemon) && self.seen_up.contains(daemon) && !drained.contains(daemon)
    }

    /// Returns whether too many daemons have been down for [`PROBLEM_TIME`].
    pub(super) fn have_stayed_down(&self, now_ms: u64) -> bool {
        self.down_since_ms.is_some_and(|since_ms| age(since_ms, now_ms) >= PROBLEM_TIME)
    }

    pub(super) fn forget_restarts(&mut self) {
        self.restarted.clear();
    }

    /// `is_taken` says whether all instances have the new configuration.
    pub(super) fn update(&mut self, status: &Status, now: &Snapshot, is_taken: bool) -> Option<Toll> {
        self.counts.retain(|name, _| now.restarts.contains_key(name) || !now.up.contains(name));
        for (name, count) in &now.restarts {
            let has_restarted = *count > self.counts.insert(name.clone(), *count).unwrap_or(0);
            if has_restarted && !self.recovering.remove(name) {
                self.restarted.insert(name.clone());
            }
        }
        self.recovering.retain(|name| !is_taken || !now.up.contains(name) || status.rollout.pending.contains(name));
        self.seen_up.extend(now.up.iter().cloned());

        let [restarted, exited, down] =
            [&NameSet::default(), &now.exited, &now.down].map(|others| self.toll_with(others, status));
        self.exited_since_ms = exited.and(self.exited_since_ms.or(Some(status.at_ms)));
        self.down_since_ms = down.as_ref().and(self.down_since_ms.or(Some(status.at_ms)));
        let have_exited = self.exited_since_ms.is_some_and(|since_ms| age(since_ms, status.at_ms) >= EXIT_TIME);
        Some(Toll { is_final: restarted.is_some() || have_exited || self.have_stayed_down(status.at_ms), ..down? })
    }

    /// Counts the daemons that have restarted, and `others`. Aggregators count apart, because they are few.
    fn toll_with(&self, others: &NameSet, status: &Status) -> Option<Toll> {
        let aggregators: NameSet = status.aggregators().map(|aggregator| aggregator.name.clone()).collect();
        let drained = drained_daemons(status);
        [true, false].into_iter().find_map(|of_aggregators| {
            let counts = |name: &&Name| aggregators.contains(*name) == of_aggregators && self.covers(name, &drained);
            let daemons: NameSet = self.restarted.union(others).filter(counts).cloned().collect();
            let among = if daemons.is_empty() { 0 } else { self.exposed.iter().filter(counts).count() };
            (daemons.len() * self.tolerated_one_in > among).then_some(Toll { daemons, among, is_final: false })
        })
    }
}

/// Returns the samplers and aggregators that an operator has drained.
pub(super) fn drained_daemons(status: &Status) -> HashSet<&Name> {
    let aggregators = status.aggregators().filter(|it| it.drained.as_ref().is_some_and(|drain| !drain.is_unable));
    status.drains().into_keys().chain(aggregators.map(|it| &it.name)).collect()
}
