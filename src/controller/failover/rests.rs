//! Decides how long a store rests without producers after it was too slow, or wrote almost nothing.
//!
//! An idle store shows neither fault, so only a trial with producers shows that it has recovered.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::util::{ExponentialBackoff, MonoTime, Name};

/// Each failed trial loses or doubles rows.
pub(super) const REST: ExponentialBackoff =
    ExponentialBackoff { free_retries: 0, initial: Duration::from_mins(10), max: Duration::from_hours(4) };
/// A store that keeps up for this long has recovered.
const TRIAL: Duration = Duration::from_mins(30);

#[derive(Debug, Default)]
pub(super) struct Rests(BTreeMap<Name, Rest>);

#[derive(Debug, Default)]
struct Rest {
    /// Zero for a store whose first trial is running.
    count: u32,
    until: MonoTime,
    is_end_requested: bool,
}

impl Rests {
    /// Lets a store keep its producers unless it skips fetches.
    pub(super) fn begin_trial(&mut self, store: &Name, now: MonoTime) {
        let rest = self.0.entry(store.clone()).or_default();
        rest.until = rest.until.max(now);
    }

    pub(super) fn begin_rest(&mut self, store: &Name, now: MonoTime) {
        let rest = self.0.entry(store.clone()).or_default();
        if now >= rest.until {
            rest.count += 1;
            rest.is_end_requested = false;
            rest.until = now + REST.delay(rest.count);
        }
    }

    /// Begins the next trial as soon as the skipped fetches of the last one no longer count. The backoff continues.
    pub(super) fn end_rest(&mut self, store: &Name, now: MonoTime) {
        if let Some(rest) = self.0.get_mut(store) {
            rest.is_end_requested = now < rest.until;
        }
    }

    /// Returns the members of a group that rest. `able` are those that could store, if they were fast enough.
    pub(super) fn resting<'n>(
        &mut self,
        members: &'n [Name],
        able: &[&Name],
        skipping: &BTreeSet<&Name>,
        now: MonoTime,
    ) -> Vec<&'n Name> {
        self.0.retain(|_, rest| now < rest.until + TRIAL);
        for (_, rest) in self.0.iter_mut().filter(|(store, rest)| rest.is_end_requested && !skipping.contains(store)) {
            rest.until = rest.until.min(now);
        }
        let has_rested = |store: &Name| self.0.get(store).is_some_and(|rest| rest.count > 0);
        let is_any_replaced = members.iter().any(has_rested);
        let has_prompt_member = able.iter().any(|store| !skipping.contains(store));
        let is_suspect =
            |store: &Name| has_rested(store) || (self.0.contains_key(store) && has_prompt_member && !is_any_replaced);
        if able.iter().any(|store| skipping.contains(store) && !is_suspect(store)) {
            // A substitute falls behind too, so sharing the work loses less.
            self.0.retain(|store, _| !members.contains(store));
        }
        for store in able.iter().filter(|store| skipping.contains(*store)) {
            if self.0.contains_key(*store) {
                self.begin_rest(store, now);
            }
        }
        let is_resting = |store: &Name| self.0.get(store).is_some_and(|rest| now < rest.until);
        let has_substitute = able.iter().any(|store| !is_resting(store));
        members.iter().filter(|store| has_substitute && is_resting(store)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controller::fakes::{at, name};

    #[test]
    fn failed_trial_doubles_the_rest_and_a_slow_substitute_ends_it() {
        let members = ["top-1", "top-2"].map(name);
        let [slow, substitute] = members.each_ref();
        let mut stores = Rests::default();
        stores.begin_rest(slow, at(0).mono);
        let steps = [(599, None), (600, None), (700, Some(slow)), (1_800, None), (1_810, Some(substitute))];
        let rests = steps.map(|(second, skipping)| {
            stores.resting(&members, &[slow, substitute], &BTreeSet::from_iter(skipping), at(second).mono) == [slow]
        });
        assert_eq!(rests, [true, false, true, true, false]);
    }

    #[test]
    fn ended_rest_still_counts_for_the_backoff() {
        let members = ["top-1", "top-2"].map(name);
        let [slow, substitute] = members.each_ref();
        let mut stores = Rests::default();
        stores.begin_rest(slow, at(0).mono);
        stores.end_rest(slow, at(60).mono);
        let rests = [(60, Some(slow)), (70, None), (100, Some(slow)), (1_299, None), (1_300, None)].map(
            |(second, skipping)| {
                stores.resting(&members, &[slow, substitute], &BTreeSet::from_iter(skipping), at(second).mono) == [slow]
            },
        );
        assert_eq!(rests, [true, false, true, true, false]);
    }

    #[test]
    fn stores_that_are_both_on_trial_do_not_take_turns() {
        let members = ["top-1", "top-2"].map(name);
        let [slow, substitute] = members.each_ref();
        let mut stores = Rests::default();
        stores.begin_trial(slow, at(0).mono);
        stores.begin_trial(substitute, at(0).mono);
        let steps = [(10, None), (20, Some(slow)), (100, Some(substitute)), (650, None)];
        let resting = steps.map(|(second, skipping)| {
            stores.resting(&members, &[slow, substitute], &BTreeSet::from_iter(skipping), at(second).mono).len()
        });
        assert_eq!(resting, [0, 1, 0, 0]);
    }

    #[test]
    fn store_that_skips_with_the_work_of_its_whole_group_does_not_fail_its_first_trial() {
        let members = ["top-1", "top-2"].map(name);
        let [store, partner] = members.each_ref();
        let mut stores = Rests::default();
        stores.begin_trial(store, at(0).mono);
        let skipping = BTreeSet::from([store]);
        assert!(stores.resting(&members, &[store], &skipping, at(10).mono).is_empty());
        assert!(stores.resting(&members, &[store, partner], &skipping, at(20).mono).is_empty());
    }
}
