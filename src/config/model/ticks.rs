//! The periodic schedules on which samplers sample and updaters fetch.

use std::time::Duration;

use crate::util::time::micros;
use crate::util::{Interval, WallTime};

/// A schedule that ticks at each multiple of the interval on the wall clock, plus the offset.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Ticks {
    /// The delay of each tick after a multiple of the interval. Always less than the interval.
    pub offset_us: u64,
    /// The time between two ticks. Never zero.
    pub interval_us: u64,
}

impl Ticks {
    /// Returns the schedule for a configured interval and offset. A missing offset counts as zero. Returns `None` if
    /// the interval is missing or not positive, or if only the daemon knows one of the values.
    pub fn of(interval: Option<&Interval>, offset: Option<&Interval>) -> Option<Ticks> {
        let interval_us = interval?.us().filter(|us| *us > 0)?;
        let offset_us = match offset {
            Some(offset) => offset.us()?.rem_euclid(interval_us),
            None => 0,
        };
        Some(Ticks { offset_us: u64::try_from(offset_us).ok()?, interval_us: u64::try_from(interval_us).ok()? })
    }

    /// Returns the schedule with this interval that has a tick at `time`. The interval must not be zero.
    pub(crate) fn through(time: WallTime, interval: Duration) -> Ticks {
        Ticks { offset_us: micros(time.phase(interval)), interval_us: micros(interval) }
    }

    pub fn interval(self) -> Duration {
        Duration::from_micros(self.interval_us)
    }

    /// Returns the time from the latest tick until `time`; zero if `time` is a tick.
    pub(crate) fn since_last(self, time: WallTime) -> Duration {
        Duration::from_micros(self.since_us(time.as_micros()))
    }

    /// Returns the time from `time` until the next tick; a whole interval if `time` is a tick.
    pub(crate) fn until_next(self, time: WallTime) -> Duration {
        self.interval() - self.since_last(time)
    }

    /// Returns the first tick after `time`.
    pub(crate) fn next_after(self, time: WallTime) -> WallTime {
        time + self.until_next(time)
    }

    /// Returns the microseconds from the latest tick until `wall_us`, which counts from the Unix epoch.
    pub(super) fn since_us(self, wall_us: u64) -> u64 {
        (wall_us + self.interval_us - self.offset_us) % self.interval_us
    }
}
