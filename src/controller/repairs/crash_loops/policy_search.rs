//! Finds the storage policy that crashes a daemon by running half of the suspects at a time, and keeps it off for a
//! while.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::report::catalog::storage::{WithheldPolicies, Withholding};
use crate::util::{ExponentialBackoff, MonoTime, Name};

/// Each new attempt of a fatal policy costs a crash.
const RETRY_BACKOFF: ExponentialBackoff =
    ExponentialBackoff { free_retries: 0, initial: Duration::from_secs(60), max: Duration::from_secs(3_600) };
/// A trial that gets no samples, for example because other aggregators have all producers, proves nothing.
/// After this time, it ends the search.
const MAX_EMPTY_TRIAL: Duration = Duration::from_secs(300);

#[derive(Debug, Default)]
pub(super) struct PolicySearch {
    /// The suspects that are running.
    on_trial: Vec<Name>,
    trial_since: MonoTime,
    /// The other suspects, the least likely first.
    waiting: Vec<Name>,
    culprits: BTreeMap<Name, Culprit>,
}

#[derive(Debug, Default)]
struct Culprit {
    crashes: u32,
    /// Afterwards the policy runs again, and stays a culprit until it has survived its first samples.
    disabled_until: MonoTime,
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
        self.culprits.retain(|policy, _| trial_end(policy).is_none_or(|end| now < end));
        let passes_at = |search: &PolicySearch| search.on_trial.iter().filter_map(&trial_end).max();
        let end_of_trial = |search: &PolicySearch| {
            passes_at(search).or((!search.on_trial.is_empty()).then_some(search.trial_since + MAX_EMPTY_TRIAL))
        };
        if end_of_trial(self).is_some_and(|end| end <= now) {
            let remaining = if passes_at(self).is_some() { std::mem::take(&mut self.waiting) } else { Vec::new() };
            self.try_half(remaining, now);
        }
        let of_culprits = self.culprits.iter().filter_map(|(policy, culprit)| {
            if now < culprit.disabled_until { Some(culprit.disabled_until) } else { trial_end(policy) }
        });
        of_culprits.chain(end_of_trial(self)).min()
    }

    pub(super) fn withheld(&self, now: MonoTime) -> WithheldPolicies {
        let disabled = self.culprits.iter().filter(|(_, culprit)| now < culprit.disabled_until);
        let waiting = self.waiting.iter().map(|policy| (policy.clone(), Withholding::AwaitsTrial));
        waiting.chain(disabled.map(|(policy, _)| (policy.clone(), Withholding::Disabled))).collect()
    }

    pub(super) fn is_culprit(&self, policy: &Name) -> bool {
        self.culprits.contains_key(policy)
    }

    pub(super) fn is_over(&self) -> bool {
        self.on_trial.is_empty() && self.culprits.is_empty()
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
        let culprit = self.culprits.entry(policy).or_default();
        culprit.crashes += 1;
        culprit.disabled_until = now + RETRY_BACKOFF.delay(culprit.crashes);
    }
}
