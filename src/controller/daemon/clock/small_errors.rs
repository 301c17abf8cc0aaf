//! Notices a clock error that is too small for [`super::HostClock`], but large enough to lose samples.
//!
//! Each poll gives a period in which the newest sample must have been taken. A small error puts a timestamp outside that
//! period only if the poll happens to come close to the sample, so the evidence accumulates over many polls.

use std::ops::Range;
use std::time::Duration;

use crate::controller::facts::finding::Finding;
use crate::ldmsd::timing::CLOCK_TOLERANCE;
use crate::report::catalog::daemons::ClockInexact;
use crate::util::{Name, WallTime};

/// A sample can also be late, or missing.
const MIN_PROOFS: u32 = 3;
/// An error is forgotten when this many more proofs should have been seen by now.
const MAX_MISSED_PROOFS: f64 = 14.0;
/// The least chance of a proof that a poll is assumed to have, so that every error expires.
const MIN_CHANCE: f64 = 0.04;

#[derive(Debug, Default)]
pub(super) struct SmallError {
    is_ahead: bool,
    /// The largest error that a poll has shown.
    largest: Duration,
    /// The largest error that two polls have shown.
    size: Duration,
    proofs: u32,
    missed_proofs: f64,
}

impl SmallError {
    /// Takes in a sample that was taken `during` a period. Returns whether the finding has appeared or gone.
    pub(super) fn record(&mut self, timestamp: WallTime, during: Range<WallTime>) -> bool {
        let was_reported = self.proofs >= MIN_PROOFS;
        let (ahead, behind) = (timestamp - during.end, during.start - timestamp);
        let (size, is_ahead) = (ahead.max(behind), ahead > behind);
        if size > CLOCK_TOLERANCE {
            if is_ahead != self.is_ahead {
                *self = SmallError::default();
            }
            *self = SmallError {
                is_ahead,
                largest: size.max(self.largest),
                size: size.min(self.largest).max(self.size),
                proofs: self.proofs.saturating_add(1),
                missed_proofs: 0.0,
            };
        } else if self.proofs > 0 {
            let chance = self.largest.saturating_sub(CLOCK_TOLERANCE).div_duration_f64(during.end - during.start);
            self.missed_proofs += chance.clamp(MIN_CHANCE, 1.0);
            if self.missed_proofs >= MAX_MISSED_PROOFS {
                *self = SmallError::default();
            }
        }
        was_reported != (self.proofs >= MIN_PROOFS)
    }

    pub(super) fn finding(&self, daemon: &Name) -> Option<Finding> {
        let (example, is_ahead, error) = (daemon.clone(), self.is_ahead, self.size);
        let describe = move |daemons| ClockInexact { daemons, example: example.clone(), is_ahead, error };
        (self.proofs >= MIN_PROOFS).then(|| Finding::new(move |all| describe(all.places)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Polls a plugin that samples every second by a clock with this error. Returns whether an error is then reported.
    fn poll(clock: &mut SmallError, error_ms: i64, polls: u64) -> bool {
        let at = |ms: u64| WallTime::from_micros(ms * 1_000);
        for now_ms in (1..=polls).map(|number| 10_000 + number * 5_037) {
            let newest_ms = now_ms.saturating_add_signed(error_ms) / 1_000 * 1_000;
            clock.record(at(newest_ms), at(now_ms - 1_000)..at(now_ms));
        }
        clock.finding(&"node-1".into()).is_some()
    }

    #[test]
    fn error_is_reported_above_the_tolerance_until_it_is_corrected() {
        let reported =
            [-400, -150, -90, 0, 90, 150, 400].map(|error_ms| poll(&mut SmallError::default(), error_ms, 150));
        assert_eq!(reported, [true, true, false, false, false, true, true]);

        let mut clock = SmallError::default();
        assert!(poll(&mut clock, 400, 30));
        assert!(!poll(&mut clock, 0, 70));
    }
}
