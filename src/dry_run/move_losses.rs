//! The most samples that a metric set loses when its producer moves, as in the manual's table of expected loss.

use std::time::Duration;

use crate::config::model::Pace;
use crate::ldmsd::timing::{CONNECT_TIME, SETTLING_TIME, TICK_TIME};
use crate::util::time::micros;

/// The time from the stop of a producer until a downstream aggregator can fetch the new copies of its sets.
const HANDOVER_GAP: Duration = SETTLING_TIME.saturating_add(TICK_TIME.saturating_mul(2));
/// The gap in the data after a crash, which includes the time that the new owner needs to connect.
const CRASH_GAP: Duration = CONNECT_TIME.saturating_add(HANDOVER_GAP);
/// The measured gap in the data after a hang that a downstream aggregator confirms.
const HANG_GAP: Duration = Duration::from_millis(4_300);
/// The measured gap in the data after a hang on the last level, which only the probe deadline reveals.
const UNWITNESSED_HANG_GAP: Duration = Duration::from_secs(6);

/// The most lost samples of one metric set, for each cause of a move.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MoveLosses {
    pub handover: u64,
    pub crash: u64,
    pub hang: u64,
    /// The part of each number that only metric sets with `set_array_card` lose.
    pub buffered: u64,
}

impl From<Pace> for MoveLosses {
    fn from(pace: Pace) -> MoveLosses {
        // The newest sample of a gap is still on offer when the gap ends.
        let lost_in = |gap: Duration| micros(gap) / pace.interval_us.max(1);
        // Both owners collect during a handover, so only the downstream levels have a gap. maestro places it between
        // two samples, which is enough if they are a second apart.
        let has_gap = pace.has_downstream && pace.interval() < SETTLING_TIME;
        // A new copy gets the samples from the first place of the buffer on, wherever the newest is.
        let buffered = pace.buffered_samples;
        MoveLosses {
            handover: buffered + if has_gap { lost_in(HANDOVER_GAP) } else { 0 },
            crash: buffered + lost_in(CRASH_GAP),
            hang: buffered + lost_in(if pace.has_downstream { HANG_GAP } else { UNWITNESSED_HANG_GAP }),
            buffered,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn losses_are_those_of_the_manual() {
        let manual = include_str!("../guide/failover.md");
        let lost = |event: &str| -> Vec<u64> {
            let row = manual.lines().find(|line| line.starts_with(&format!("| {event}"))).unwrap();
            row.split('|').filter_map(|cell| cell.split_once('/')?.0.trim().parse().ok()).collect()
        };
        let predicted = |has_downstream, cause: fn(MoveLosses) -> u64| {
            [250, 1_000, 2_000, 5_000, 10_000]
                .map(|ms| cause(Pace { interval_us: ms * 1_000, has_downstream, buffered_samples: 0 }.into()))
        };
        assert_eq!(lost("Drain, return or rebalancing, below"), predicted(true, |losses| losses.handover));
        assert_eq!(lost("Drain, return or rebalancing, on the last"), predicted(false, |losses| losses.handover));
        assert_eq!(lost("Crash"), predicted(true, |losses| losses.crash));
        assert_eq!(lost("Hang, power loss or network loss, below"), predicted(true, |losses| losses.hang));
        assert_eq!(lost("Hang, power loss or network loss, on the last"), predicted(false, |losses| losses.hang));
    }
}
