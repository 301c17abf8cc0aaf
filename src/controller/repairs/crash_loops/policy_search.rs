//! Finds the storage policy that crashes a daemon by running half of the suspects at a time, and keeps it off for a
//! while.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::report::catalog::storage::{SuspectedPolicies, Suspicion, Withholding};
use crate::util::{ExponentialBackoff, MonoTime, Name};

/// Each new attempt of a fatal policy costs a crash.
const RETRY_BACKOFF: ExponentialBackoff =
    ExponentialBackoff { free_retries: 0, initial: Duration::from_mins(1), max: Duration::from_hours(1) };
/// The crash for a derived container costs the rows of all other nodes too, and only an operator can end it.
const NEW_CONTAINER_BACKOFF: ExponentialBackoff =
    ExponentialBackoff { free_retries: 0, initial: Duration::from_mins(15), max: Duration::from_hours(4) };
/// A trial that gets no samples, for example because other aggregators have all producers, proves nothing.
/// After this time, it ends the search.
const MAX_EMPTY_TRIAL: Duration = Duration::from_mins(5);
/// A policy that runs again is cleared after this time without any samples, as on a spare aggregator.
const MAX_UNPROVEN: Duration = RETRY_BACKOFF.max;

#[derive(Debug, Default)]
pub(super) struct PolicySearch {
    /// The suspects that are running.
    on_trial: Vec<Name>,
    trial_since: MonoTime,
    /// The other suspects, the least likely first.
    waiting: Vec<Name>,
    /// The policies that have been withheld, and have not survived a trial since.
    unproven: BTreeMap<Name, Unproven>,
    /// The derived policies that are suspected because ldmsd may lack the right to create their containers.
    pub(super) new_containers: BTreeSet<Name>,
}

#[derive(Debug, Default)]
struct Unproven {
    /// A crash has been traced to this policy. Otherwise it has only waited for its trial.
    was_disabled: bool,
    /// The crashes that were traced to this policy since the last [`PolicySearch::release`].
    crashes: u32,
    withheld_until: MonoTime,
}

impl PolicySearch {
    /// Begins to search among `suspects`. The `is_likely` ones wait, so that the others lose nothing if that is right.
    pub(super) fn begin(&mut self, suspects: Vec<Name>, is_likely: impl Fn(&Name) -> bool, now: MonoTime) {
        let (likely, others): (Vec<Name>, Vec<Name>) = suspects.into_iter().partition(is_likely);
        if likely.is_empty() || others.is_empty() {
            self.narrow_to([others, likely].concat(), now);
        } else {
            (self.on_trial, self.waiting, self.trial_since) = (others, likely, now);
        }
    }

    /// Blames a crash on those of the `untried` policies that are suspected. Returns whether there are any.
    pub(super) fn on_crash(&mut self, untried: &[Name], now: MonoTime) -> bool {
        let retried: Vec<&Name> = untried.iter().filter(|policy| self.is_culprit(policy)).collect();
        if !retried.is_empty() {
            retried.into_iter().for_each(|policy| self.disable(policy.clone(), now));
            return true;
        }
        let failed: Vec<Name> = self.on_trial.iter().filter(|policy| untried.contains(policy)).cloned().collect();
        let is_explained = !failed.is_empty();
        if is_explained {
            self.narrow_to(failed, now);
        }
        is_explained
    }

    /// Clears the policies that have survived until their `trial_end`, and begins the next trial. Returns when to call
    /// this again.
    pub(super) fn advance(&mut self, trial_end: impl Fn(&Name) -> Option<MonoTime>, now: MonoTime) -> Option<MonoTime> {
        for policy in &self.waiting {
            self.unproven.entry(policy.clone()).or_default().withheld_until = now;
        }
        let cleared_at =
            |policy: &Name, entry: &Unproven| trial_end(policy).unwrap_or(entry.withheld_until + MAX_UNPROVEN);
        self.unproven.retain(|policy, entry| now < cleared_at(policy, entry));
        let passes_at = |search: &PolicySearch| search.on_trial.iter().filter_map(&trial_end).max();
        let end_of_trial = |search: &PolicySearch| {
            passes_at(search).or((!search.on_trial.is_empty()).then_some(search.trial_since + MAX_EMPTY_TRIAL))
        };
        if end_of_trial(self).is_some_and(|end| end <= now) {
            let remaining = if passes_at(self).is_some() { std::mem::take(&mut self.waiting) } else { Vec::new() };
            self.try_half(remaining, now);
        }
        let of_unproven = self.unproven.iter().map(|(policy, entry)| {
            if now < entry.withheld_until { entry.withheld_until } else { cleared_at(policy, entry) }
        });
        of_unproven.chain(end_of_trial(self)).min()
    }

    /// Lets all policies run at once, because the operator may have fixed the cause. Only a trial clears them.
    pub(super) fn release(&mut self, now: MonoTime) {
        self.try_half(Vec::new(), now);
        for entry in self.unproven.values_mut() {
            entry.crashes = 0;
            entry.withheld_until = entry.withheld_until.min(now);
        }
    }

    /// Ends the suspicion of the new containers, after a crash that they had no part in. Returns their policies.
    pub(super) fn release_new_containers(&mut self, now: MonoTime) -> Vec<Name> {
        let released = std::mem::take(&mut self.new_containers);
        self.unproven.retain(|policy, _| !released.contains(policy));
        if self.on_trial.iter().chain(&self.waiting).any(|policy| released.contains(policy)) {
            self.try_half(Vec::new(), now);
        }
        released.into_iter().collect()
    }

    /// Returns the state as of the last [`PolicySearch::advance`].
    pub(super) fn suspected(&self, now: MonoTime) -> SuspectedPolicies {
        let suspicion = |policy: &Name, entry: &Unproven| Suspicion {
            withholding: if entry.was_disabled { Withholding::Disabled } else { Withholding::AwaitsTrial },
            has_new_container: self.new_containers.contains(policy),
            is_on_trial: now >= entry.withheld_until && !self.waiting.contains(policy),
        };
        self.unproven.iter().map(|(policy, entry)| (policy.clone(), suspicion(policy, entry))).collect()
    }

    pub(super) fn is_culprit(&self, policy: &Name) -> bool {
        self.unproven.get(policy).is_some_and(|entry| entry.crashes > 0)
    }

    pub(super) fn is_over(&self) -> bool {
        self.on_trial.is_empty() && self.unproven.is_empty()
    }

    fn narrow_to(&mut self, mut suspects: Vec<Name>, now: MonoTime) {
        if suspects.len() == 1
            && let Some(culprit) = suspects.pop()
        {
            self.disable(culprit, now);
        }
        self.try_half(suspects, now);
    }

    fn try_half(&mut self, mut suspects: Vec<Name>, now: MonoTime) {
        self.waiting = suspects.split_off(suspects.len().div_ceil(2));
        (self.on_trial, self.trial_since) = (suspects, now);
    }

    fn disable(&mut self, policy: Name, now: MonoTime) {
        let backoff = if self.new_containers.contains(&policy) { NEW_CONTAINER_BACKOFF } else { RETRY_BACKOFF };
        let culprit = self.unproven.entry(policy).or_default();
        culprit.was_disabled = true;
        culprit.crashes += 1;
        culprit.withheld_until = now + backoff.delay(culprit.crashes);
    }
}
