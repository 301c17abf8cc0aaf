//! How many samples are lost while nobody fetches a metric set: an estimate.

use std::ops::Range;
use std::time::Duration;

use crate::cluster::Ticks;
use crate::facts::Gap;
use crate::notation::time::{WallTime, micros};
use crate::notation::{Name, NameSet};

/// When the newest sample was taken that had arrived at a moment, if each level fetches at its ticks, the lowest first.
pub fn newest_arrived(levels: &[Ticks], at: WallTime) -> WallTime {
    levels.iter().rev().fold(at, |at, level| {
        // A sample that the level below fetches at the same instant is fetched here at the next tick.
        let before = at - Duration::from_micros(1);
        before - level.since_last(before)
    })
}

/// Adds up what is lost of several metric sets.
#[derive(Debug, Default)]
pub struct GapEstimate {
    samples: u64,
    bounds: Option<(WallTime, WallTime)>,
    samplers: NameSet,
}

impl GapEstimate {
    /// No samples of a metric set of this sampler arrived for a while, by the wall clock: from when the last one was taken
    /// that had arrived, to the first fetch afterwards. Only as many as its updaters fetch can be lost.
    pub fn add(&mut self, sampler: &Name, sampled: Ticks, fetched: Ticks, interruption: Range<WallTime>) {
        let slower = if fetched.interval_us > sampled.interval_us { fetched } else { sampled };
        let newest = |at: WallTime| at - slower.since_last(at);
        let (last_at, first) = (newest(interruption.start), newest(interruption.end));
        let samples = (micros(first - last_at) / slower.interval_us).saturating_sub(1);
        if samples > 0 {
            let (from, until) = self.bounds.unwrap_or((last_at, first));
            self.bounds = Some((from.min(last_at), until.max(first)));
            self.samples += samples;
            self.samplers.insert(sampler.clone());
        }
    }

    /// `None` if nothing is lost.
    pub fn gap(self) -> Option<Gap> {
        let (from, until) = self.bounds?;
        Some(Gap {
            samples: self.samples,
            from_ms: from.as_millis(),
            until_ms: until.as_millis(),
            samplers: self.samplers,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The samples that are lost from `from_s` to `until_s`, with intervals in seconds; updaters fetch 0.2 s late.
    fn lost(sampled_every_s: u64, fetched_every_s: u64, [from_s, until_s]: [f64; 2]) -> u64 {
        let at = |seconds: f64| WallTime::ORIGIN + Duration::from_secs_f64(seconds);
        let sampled = Ticks { offset_us: 0, interval_us: sampled_every_s * 1_000_000 };
        let fetched = Ticks { offset_us: 200_000, interval_us: fetched_every_s * 1_000_000 };
        let mut estimate = GapEstimate::default();
        let interruption = newest_arrived(&[fetched], at(from_s))..at(until_s);
        estimate.add(&"node-1".into(), sampled, fetched, interruption);
        estimate.gap().map_or(0, |gap| gap.samples)
    }

    #[test]
    fn samples_are_lost_that_nobody_fetched_in_time() {
        assert_eq!(lost(1, 1, [100.5, 102.5]), 1, "101 is lost, 102 is fetched late");
        assert_eq!(lost(1, 1, [100.1, 102.5]), 2, "100 was not fetched yet");
        assert_eq!(lost(1, 1, [100.5, 101.5]), 0);
        assert_eq!(lost(60, 1, [100.5, 110.5]), 0);
        assert_eq!(lost(1, 10, [101.0, 135.0]), 2, "of the fetches at 110, 120 and 130, the last one comes late");
    }
}
