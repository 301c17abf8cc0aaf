//! Estimates how long a daemon works on a number of metric sets. [`crate::controller::cluster::set_counts`] estimates
//! that number.

use std::time::Duration;

use crate::ldmsd::timing::{TIME_PER_MATCH, TIME_PER_SET};
use crate::util::time::times;

/// A daemon may get only a quarter of a core, or have larger sets than those that were measured.
const TICK_FACTOR: u32 = 4;
/// The lookup of a set and the deletion of its old copy took up to this many times as long as a fetch, on a busy host.
const MOVE_FACTOR: u32 = 20;

/// Returns the CPU time for fetching these sets once.
pub(crate) fn fetch_work(sets: usize) -> Duration {
    times(TIME_PER_SET, sets)
}

/// Returns the CPU time for this many tests of a set's name against an expression. Long names take longer than those
/// that were measured.
pub(crate) fn match_work(matches: usize) -> Duration {
    times(TIME_PER_MATCH, matches).saturating_mul(TICK_FACTOR)
}

/// Returns how much longer a tick may take with these sets than with a few.
pub(crate) fn tick_work(sets: usize) -> Duration {
    fetch_work(sets).saturating_mul(TICK_FACTOR)
}

/// Returns how much longer a daemon may take to look these sets up, or to delete them, than a few.
pub(crate) fn move_work(sets: usize) -> Duration {
    fetch_work(sets).saturating_mul(MOVE_FACTOR)
}
