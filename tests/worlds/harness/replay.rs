//! Shrinks failing scenarios, and turns them into files.

use std::panic::AssertUnwindSafe;

use serde::{Deserialize, Serialize};

use super::judgement::{Failure, Judgement, Rule};
use super::scenario_text::to_text;

/// The most worlds that the shrinking of one scenario runs.
const MAX_TRIALS: usize = 300;

/// Everything that happens to a world, as data. Only the latencies are drawn while the world runs.
pub(crate) trait Scenario: Serialize + Deserialize<'static> {
    /// Returns the scenarios that lack one fault, step or setting of this one.
    fn smaller(&self) -> Vec<Self>;
}

/// Returns a copy of `scenario` for each item of one of its lists, without that item.
pub(crate) fn without_each<S: Clone, T>(scenario: &S, list: impl Fn(&mut S) -> &mut Vec<T>) -> Vec<S> {
    let count = list(&mut scenario.clone()).len();
    (0..count).map(|index| changed(scenario, |copy| drop(list(copy).remove(index)))).collect()
}

pub(crate) fn changed<S: Clone>(scenario: &S, change: impl FnOnce(&mut S)) -> S {
    let mut copy = scenario.clone();
    change(&mut copy);
    copy
}

/// Judges a scenario, and takes a panic for a failure.
pub(crate) fn try_judging<S>(scenario: &S, judge: impl Fn(&S) -> Judgement) -> Judgement {
    std::panic::catch_unwind(AssertUnwindSafe(|| judge(scenario))).unwrap_or_else(|panic| {
        let text = panic.downcast_ref::<String>().map(String::as_str).or(panic.downcast_ref().copied());
        let failure = Failure { rule: Rule::Panic, text: text.unwrap_or_default().to_owned() };
        Judgement { failures: vec![failure], ..Judgement::default() }
    })
}

/// Deletes parts of a scenario for as long as it still breaks `rule`.
pub(crate) fn shrink<S: Scenario>(mut scenario: S, rule: Rule, judge: impl Fn(&S) -> Judgement) -> S {
    // After a success, the search continues at the same index, because the earlier deletions have just failed.
    let (mut index, mut failed_in_a_row) = (0, 0);
    for _ in 0..MAX_TRIALS {
        let mut candidates = scenario.smaller();
        if failed_in_a_row >= candidates.len() {
            break;
        }
        index %= candidates.len();
        let candidate = candidates.swap_remove(index);
        if try_judging(&candidate, &judge).breaks(rule) {
            (scenario, failed_in_a_row) = (candidate, 0);
        } else {
            index += 1;
            failed_in_a_row += 1;
        }
    }
    scenario
}

/// Returns the file that replays `scenario` with the function `judge_JUDGE`.
pub(crate) fn as_file(scenario: &impl Scenario, judge: &str) -> String {
    format!("judge: {judge}\n{}", to_text(scenario))
}

/// Returns the judge of a stored scenario, and the text of the scenario itself.
pub(crate) fn split_file(file: &str) -> (&str, &str) {
    let comments: usize = file.split_inclusive('\n').take_while(|line| line.starts_with('#')).map(str::len).sum();
    let parts = file[comments..].trim_start().strip_prefix("judge:").and_then(|rest| rest.split_once('\n'));
    let Some((judge, text)) = parts else { panic!("a scenario must begin with a line such as `judge: timeline`") };
    (judge.trim(), text)
}
