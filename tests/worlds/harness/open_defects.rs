//! Lets a test keep its other checks while one of them shows a defect of maestro that is not fixed yet.
//!
//! Each exception names the ignored test in `regressions::open` that shows the defect. Delete the exception when that
//! test passes. No exception applies to new seeds.

use std::cell::RefCell;

use super::judgement::{Failure, Rule};

#[derive(Debug, Clone)]
pub(super) struct Exception {
    /// `None` for all fixed scenarios of the test.
    seed: Option<u64>,
    rule: Rule,
    text: &'static str,
}

thread_local! {
    /// The exceptions of the test that the current thread runs.
    pub(super) static EXCEPTIONS: RefCell<Vec<Exception>> = RefCell::default();
}

/// Lets the worlds of the current test break `rule`, with a message that contains `text`.
pub(crate) fn tolerate(rule: Rule, text: &'static str, _shown_by: fn()) {
    EXCEPTIONS.with_borrow_mut(|exceptions| exceptions.push(Exception { seed: None, rule, text }));
}

/// Lets the world of one fixed seed break `rules`.
pub(crate) fn tolerate_in_seed(seed: u64, rules: &[Rule], _shown_by: fn()) {
    let new = rules.iter().map(|rule| Exception { seed: Some(seed), rule: *rule, text: "" });
    EXCEPTIONS.with_borrow_mut(|exceptions| exceptions.extend(new));
}

/// Gives the current thread those of a test's exceptions that apply to a seed.
pub(super) fn enter_seed(exceptions: &[Exception], seed: u64) {
    EXCEPTIONS.set(exceptions.iter().filter(|each| each.seed.is_none_or(|only| only == seed)).cloned().collect());
}

pub(super) fn is_tolerated(failure: &Failure) -> bool {
    let covers = |exception: &Exception| exception.rule == failure.rule && failure.text.contains(exception.text);
    EXCEPTIONS.with_borrow(|exceptions| exceptions.iter().any(covers))
}
