//! The sampling history of one plugin on one daemon.

use std::time::Duration;

use crate::config::model::Ticks;
use crate::ldmsd::Expectation;
use crate::ldmsd::observation::NewestSample;
use crate::util::time::{MonoTime, WallTime, fraction, micros};

/// A sample is on schedule if it deviates by at most the interval divided by this number.
const JITTER_DIVISOR: u64 = 40;
/// A sample that began within the interval divided by this number after a tick was probably taken by ldmsd's timer.
const TICK_TOLERANCE_DIVISOR: u64 = 10;
/// Sampling times are rounded down to a multiple of this, so that jitter and fast plugins cause no work.
const DURATION_STEP_US: u64 = 10_000;

/// The state of a plugin without new samples, according to the replies to `start`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum RunState {
    #[default]
    Unknown,
    /// Every `start` was refused as busy.
    Running,
    /// At least one `start` was not refused as busy.
    Stopped,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct FirstSample {
    /// By the daemon's clock.
    pub(super) sampled_at: WallTime,
    /// An estimate of `sampled_at` on maestro's clock.
    pub(super) estimated_at: MonoTime,
}

#[derive(Debug, Default)]
pub(super) struct PluginState {
    /// The configured sampling interval.
    pub(super) interval: Duration,
    /// The configured delay of each sample from a multiple of the interval.
    pub(super) offset_us: u64,
    pub(super) has_exclusive_thread: bool,
    /// According to the plugin table.
    pub(super) expectation: Expectation,
    /// A reload would make the plugin forget the running jobs.
    pub(super) has_sets_per_job: bool,
    pub(super) skips_samples: bool,
    /// As in [`NewestSample`], at the last poll.
    pub(super) set_id: Option<u64>,
    /// Whether the newest sample began on a tick of the configured schedule.
    pub(super) is_on_tick: bool,
    /// How long a sample takes. The value changes only when two consecutive samples are both longer or both shorter.
    pub(super) duration_us: u64,
    pub(super) last_duration_us: u64,
    /// The first sample after a restart. A failed sample has a new timestamp too, so only a second one is a
    /// recovery.
    pub(super) first_sample: Option<FirstSample>,
    /// The timestamp of the most recent `first_sample` that no second sample followed, so that it must have failed.
    pub(super) failed_sample_at: Option<WallTime>,
    /// Whether the last poll showed a sample in one of the plugin's metric sets.
    pub(super) has_samples: bool,
    /// The timestamp of the newest sample, by the daemon's clock; `None` if this maestro instance has not seen one.
    pub(super) sampled_at: Option<WallTime>,
    /// An estimate of `sampled_at` on maestro's clock. Lost samples are counted from this time.
    pub(super) estimated_sampled_at: MonoTime,
    /// The poll that first showed the newest sample, or the last start, interval change or reconnection if that is
    /// later.
    pub(super) waiting_since: MonoTime,
    /// The last poll that proved that the plugin had finished a new sample.
    pub(super) finished_at: Option<MonoTime>,
    /// When the plugin resumed sampling after its last interruption.
    pub(super) resumed_at: Option<MonoTime>,
    /// Whether the plugin has been found to have stopped sampling, and has not sampled since.
    pub(super) is_interrupted: bool,
    /// Whether the checkpoint lists the plugin as interrupted, and it has not sampled since.
    pub(super) was_interrupted: bool,
    pub(super) run_state: RunState,
    /// The number of `start` commands since the newest sample.
    pub(super) start_attempts: u32,
    pub(super) reloaded_at: Option<MonoTime>,
}

pub(crate) fn is_on_schedule(ticks: Ticks, sampled_at: WallTime) -> bool {
    ticks.since_last(sampled_at).min(ticks.until_next(sampled_at)) <= fraction(ticks.interval(), JITTER_DIVISOR)
}

impl PluginState {
    pub(super) fn has_sets(&self) -> bool {
        self.set_id.is_some()
    }

    pub(super) fn has_ever_sampled(&self) -> bool {
        self.sampled_at.is_some() || self.was_interrupted
    }

    /// Records which set has the newest sample. A plugin that may be idle owes no sample while it has no set, and a new
    /// set has a full interval for its first one.
    pub(super) fn record_set(&mut self, sample: Option<&NewestSample>, now: MonoTime) {
        let previous = std::mem::replace(&mut self.set_id, sample.map(|sample| sample.set_id));
        if !self.expectation.may_be_idle() {
            return;
        }
        if sample.is_none() {
            (self.is_interrupted, self.was_interrupted, self.run_state) = (false, false, RunState::Unknown);
        }
        if self.set_id != previous && !self.is_interrupted {
            (self.waiting_since, self.estimated_sampled_at) = (now, now);
        }
    }

    /// Returns the schedule of the samples, or `None` without a sample or an interval.
    pub(super) fn ticks(&self) -> Option<Ticks> {
        if self.was_interrupted || self.interval.is_zero() {
            return self.configured_ticks();
        }
        Some(Ticks::through(self.sampled_at?, self.interval))
    }

    /// Returns whether a new sample fits the schedule of the previous one, or `None` if there is no schedule yet.
    pub(super) fn is_on_schedule(&self, sampled_at: WallTime) -> Option<bool> {
        Some(is_on_schedule(self.ticks()?, sampled_at))
    }

    /// Records a sample that was taken between `previous_poll` and `now`.
    pub(super) fn record_new_sample(&mut self, sampled_at: WallTime, previous_poll: MonoTime, now: MonoTime) {
        if self.is_interrupted {
            let first = self.first_sample.take().map(|first| first.estimated_at);
            self.resumed_at = Some(first.unwrap_or_else(|| self.estimate_resumption(previous_poll, now)));
        }
        self.estimated_sampled_at = match self.sampled_at {
            Some(previous) => (self.estimated_sampled_at + (sampled_at - previous)).clamp(previous_poll, now),
            None => now,
        };
        self.sampled_at = Some(sampled_at);
        self.waiting_since = now;
        self.start_attempts = 0;
        self.is_interrupted = false;
        self.was_interrupted = false;
        self.run_state = RunState::Unknown;
    }

    /// Returns whether a finished sample of an interrupted plugin is a recovery. After a start, only the second one is.
    pub(super) fn confirms_recovery(&mut self, sampled_at: WallTime, previous_poll: MonoTime, now: MonoTime) -> bool {
        if self.run_state != RunState::Stopped {
            return true;
        }
        if let Some(first) = self.first_sample {
            return first.sampled_at != sampled_at;
        }
        if self.failed_sample_at != Some(sampled_at) {
            self.first_sample =
                Some(FirstSample { sampled_at, estimated_at: self.estimate_resumption(previous_poll, now) });
            self.waiting_since = now;
        }
        false
    }

    pub(super) fn configured_ticks(&self) -> Option<Ticks> {
        (!self.interval.is_zero()).then(|| Ticks { offset_us: self.offset_us, interval_us: micros(self.interval) })
    }

    /// Records when a new sample began, and how long it took.
    pub(super) fn record_timing(&mut self, sampled_at: WallTime, sample: &NewestSample) {
        // The timestamp of a finished sample is its end.
        let elapsed = if sample.is_unfinished { Duration::ZERO } else { Duration::from_micros(sample.duration_us) };
        let delay = self.configured_ticks().map(|ticks| ticks.since_last(sampled_at - elapsed));
        self.is_on_tick = delay.is_some_and(|delay| delay <= fraction(self.interval, TICK_TOLERANCE_DIVISOR));

        let duration_us = sample.duration_us / DURATION_STEP_US * DURATION_STEP_US;
        let previous_us = std::mem::replace(&mut self.last_duration_us, duration_us);
        self.duration_us = self.duration_us.clamp(duration_us.min(previous_us), duration_us.max(previous_us));
    }

    /// Estimates when an interrupted plugin took its first sample, which `previous_poll` did not yet show.
    pub(super) fn estimate_resumption(&self, previous_poll: MonoTime, now: MonoTime) -> MonoTime {
        let first_sample_after_start = self.waiting_since + self.interval;
        // If that sample was due before the previous poll, something other than maestro's `start` revived the plugin.
        if self.run_state == RunState::Stopped && first_sample_after_start >= previous_poll {
            first_sample_after_start.min(now)
        } else {
            previous_poll.midpoint(now)
        }
    }
}
