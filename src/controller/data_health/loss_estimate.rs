//! Estimates how many samples are lost while no aggregator fetches a metric set.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use crate::config::model::Ticks;
use crate::report::{Gap, SamplerGap};
use crate::util::Name;
use crate::util::time::{WallTime, micros};

/// Returns the time up to which samples had passed through all `levels` at the time `at`. `levels` has the fetch
/// schedule of each level, from upstream to downstream.
pub(crate) fn newest_arrived(levels: &[Ticks], at: WallTime) -> WallTime {
    let mut fetched_at = at;
    for level in levels.iter().rev() {
        // If two levels fetch at the same instant, the downstream level gets the sample only at its next tick.
        let just_before = fetched_at - Duration::from_micros(1);
        fetched_at = just_before - level.since_last(just_before);
    }
    fetched_at
}

/// Returns the time that the lost samples of one set stand for, in milliseconds since the epoch. The parameters are those
/// of [`GapEstimate::add`].
pub(crate) fn lost_period(sampled: Ticks, fetched: Ticks, interruption: Range<WallTime>) -> Range<u64> {
    let mut estimate = GapEstimate::default();
    estimate.add(&Name::from(""), sampled, fetched, interruption);
    estimate.each.into_values().next().map_or_default(|gap| gap.from_ms..gap.until_ms)
}

/// Adds up the lost samples of several metric sets.
#[derive(Debug, Default)]
pub(crate) struct GapEstimate {
    lost_samples: u64,
    /// From the last sample before the earliest loss to the first sample after the latest loss.
    period: Option<Range<WallTime>>,
    each: BTreeMap<Name, SamplerGap>,
}

impl GapEstimate {
    /// Adds the loss of one metric set, given its sampling and fetch schedules. `interruption` lasts from the newest
    /// sample that had arrived to the first fetch afterwards. Only samples that would have been fetched count as lost.
    pub(crate) fn add(&mut self, sampler: &Name, sampled: Ticks, fetched: Ticks, interruption: Range<WallTime>) {
        let slower = if fetched.interval_us > sampled.interval_us { fetched } else { sampled };
        let last_before = interruption.start - slower.since_last(interruption.start);
        let first_after = interruption.end - slower.since_last(interruption.end);
        let lost_samples = (micros(first_after - last_before) / slower.interval_us).saturating_sub(1);
        if lost_samples == 0 {
            return;
        }
        self.period = Some(match &self.period {
            Some(period) => period.start.min(last_before)..period.end.max(first_after),
            None => last_before..first_after,
        });
        self.lost_samples += lost_samples;
        let half = slower.interval() / 2;
        let (from_ms, until_ms) = ((last_before + half).as_millis(), (first_after - half).as_millis());
        let own = self.each.entry(sampler.clone()).or_insert(SamplerGap { from_ms, until_ms, sets: 0 });
        *own =
            SamplerGap { from_ms: own.from_ms.min(from_ms), until_ms: own.until_ms.max(until_ms), sets: own.sets + 1 };
    }

    /// Returns the total, or `None` if no sample was lost.
    pub(crate) fn gap(self) -> Option<Gap> {
        let period = self.period?;
        Some(Gap {
            samples: self.lost_samples,
            from_ms: period.start.as_millis(),
            until_ms: period.end.as_millis(),
            samplers: self.each.keys().cloned().collect(),
            each: self.each,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the number of samples lost in an outage. All times are in seconds, and the updater's offset is 0.2 s.
    fn lost_samples(sampling_interval_s: u64, fetch_interval_s: u64, outage_s: Range<f64>) -> u64 {
        let at = |seconds: f64| WallTime::ORIGIN + Duration::from_secs_f64(seconds);
        let sampled = Ticks { offset_us: 0, interval_us: sampling_interval_s * 1_000_000 };
        let fetched = Ticks { offset_us: 200_000, interval_us: fetch_interval_s * 1_000_000 };
        let mut estimate = GapEstimate::default();
        let interruption = newest_arrived(&[fetched], at(outage_s.start))..at(outage_s.end);
        estimate.add(&"node-1".into(), sampled, fetched, interruption);
        estimate.gap().map_or(0, |gap| gap.samples)
    }

    #[test]
    fn samples_are_lost_if_they_are_overwritten_before_the_next_fetch() {
        assert_eq!(lost_samples(1, 1, 100.5..102.5), 1, "101 is lost, 102 is fetched late");
        assert_eq!(lost_samples(1, 1, 100.1..102.5), 2, "100 was not fetched yet");
        assert_eq!(lost_samples(1, 1, 100.5..101.5), 0);
        assert_eq!(lost_samples(60, 1, 100.5..110.5), 0);
        assert_eq!(lost_samples(1, 10, 101.0..135.0), 2, "of the fetches at 110, 120 and 130, the last one comes late");
    }
}
