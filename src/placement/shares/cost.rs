//! Limits the number of a sampler's shares by what they cost their aggregators.
//!
//! A share has an entry for every set of its sampler, and its updater tests each of its expressions against each entry
//! at every tick ([`crate::ldmsd::operations::shares`]).

use std::time::Duration;

use crate::ldmsd::timing::{TIME_PER_ENTRY, TIME_PER_MATCH, TIME_PER_SET};
use crate::util::alternation::MAX_NAMES_PER_ALTERNATION;
use crate::util::time::times;

/// The shares of a sampler may cost this many times as much as fetching its sets.
const MAX_COST_FACTOR: u32 = 2;
/// An aggregator that is filled with shares does not notice this much work at each tick.
const NEGLIGIBLE_COST: Duration = Duration::from_millis(25);

/// Returns the highest number of shares that is worth its cost, for a sampler with `sets` metric sets whose weight fills
/// `filled` aggregators. 1 means that the sampler must stay whole.
pub(super) fn max_shares(sets: usize, filled: f64) -> u16 {
    let is_affordable = |shares: &u16| {
        let negligible = NEGLIGIBLE_COST.mul_f64(filled.min(f64::from(*shares)));
        cost(sets, usize::from(*shares)) <= times(TIME_PER_SET, sets) * MAX_COST_FACTOR + negligible
    };
    (2..=u16::try_from(sets).unwrap_or(u16::MAX)).take_while(is_affordable).last().unwrap_or(1)
}

/// Returns the CPU time that all shares of a sampler together add to each tick, however its sets are divided.
fn cost(sets: usize, shares: usize) -> Duration {
    let expressions = sets / MAX_NAMES_PER_ALTERNATION + shares;
    times(times(TIME_PER_ENTRY, shares) + times(TIME_PER_MATCH, expressions), sets)
}
