//! Chooses the interval of a daemon's boosts. Together, they keep the daemon busy for at most half of the time.
//!
//! An updater that ticks faster than its sets can be fetched gains nothing, and starves the daemon's other work.

use std::time::Duration;

use crate::controller::facts::workload::{fetch_work, match_work};
use crate::ldmsd::timing::{FETCH_TIME, SETTLING_TIME};
use crate::util::alternation::MAX_NAMES_PER_ALTERNATION;

/// Every interval is an integer fraction or a multiple of this time, so that a tick falls just after the one-second
/// delay between the lookup of a set and its first update.
pub(super) const JUST_MORE_THAN_A_SECOND: Duration = SETTLING_TIME.saturating_add(FETCH_TIME);
/// The possible numbers of ticks in [`JUST_MORE_THAN_A_SECOND`]. They are few, because a new interval needs a new
/// updater.
const TICK_RATES: [u32; 4] = [10, 5, 2, 1];

/// Returns the CPU time for one tick of a boost. Its producers offer `offered` sets, and its match list names `named`
/// of them. 0 means that all sets are fetched.
pub(super) fn work_per_tick(named: usize, offered: usize) -> Duration {
    let fetched = if named == 0 { offered } else { named };
    let matches = named.div_ceil(MAX_NAMES_PER_ALTERNATION).saturating_mul(offered);
    fetch_work(fetched).saturating_add(match_work(matches))
}

/// Returns the shortest interval at which a daemon may be given this work.
pub(super) fn interval_for(work_per_tick: Duration) -> Duration {
    let at_least = work_per_tick.saturating_mul(2);
    let multiple = || {
        let count = at_least.as_micros().div_ceil(JUST_MORE_THAN_A_SECOND.as_micros());
        JUST_MORE_THAN_A_SECOND.saturating_mul(u32::try_from(count).unwrap_or(u32::MAX))
    };
    let mut fractions = TICK_RATES.into_iter().map(|rate| JUST_MORE_THAN_A_SECOND / rate);
    fractions.find(|interval| *interval >= at_least).unwrap_or_else(multiple)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn interval_ms(named: usize, offered: usize) -> u128 {
        interval_for(work_per_tick(named, offered)).as_millis()
    }

    #[test]
    fn more_sets_are_fetched_less_often() {
        let intervals = [0, 5_000, 10_000, 50_000, 1_000_000].map(|offered| interval_ms(0, offered));
        assert_eq!(intervals, [105, 105, 210, 1_050, 21_000]);
    }

    #[test]
    fn matching_names_against_many_sets_lengthens_the_interval() {
        let cases = [(500, 20_000), (500, 100_000), (5_000, 10_000), (20_000, 20_000)];
        assert_eq!(cases.map(|(named, offered)| interval_ms(named, offered)), [105, 525, 525, 4_200]);
    }
}
