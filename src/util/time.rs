//! Points in time on the monotonic clock and on the wall clock, with microsecond resolution.
//!
//! Unlike [`std::time::Instant`], these types can be built from a number, so the state machines also run on virtual
//! time. Arithmetic with a [`Duration`] saturates, and drops fractions of a microsecond.

use std::fmt;
use std::num::NonZeroU64;
use std::ops::{Add, AddAssign, Sub};
use std::time::Duration;

/// Defines a point in time. It stores its microseconds plus one, so that an `Option` of it also takes 8 bytes: maestro
/// keeps several for each metric set.
macro_rules! time_point {
    ($(#[$doc:meta])* $name:ident) => {
        $(#[$doc])*
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
        pub struct $name(NonZeroU64);

        impl $name {
            /// The earliest time of this clock.
            pub const ORIGIN: Self = Self::from_micros(0);

            pub const fn from_micros(micros: u64) -> Self {
                Self(NonZeroU64::MIN.saturating_add(micros))
            }

            pub const fn as_micros(self) -> u64 {
                self.0.get() - 1
            }
        }

        impl Add<Duration> for $name {
            type Output = Self;

            fn add(self, duration: Duration) -> Self {
                Self(self.0.saturating_add(micros(duration)))
            }
        }

        impl AddAssign<Duration> for $name {
            fn add_assign(&mut self, duration: Duration) {
                *self = *self + duration;
            }
        }

        impl Sub<Duration> for $name {
            type Output = Self;

            fn sub(self, duration: Duration) -> Self {
                Self::from_micros(self.as_micros().saturating_sub(micros(duration)))
            }
        }

        impl Sub for $name {
            type Output = Duration;

            /// Returns the time elapsed since `earlier`, or zero if `earlier` is later.
            fn sub(self, earlier: Self) -> Duration {
                Duration::from_micros(self.as_micros().saturating_sub(earlier.as_micros()))
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, "{}({}.{:06})", stringify!($name), self.as_micros() / 1_000_000, self.as_micros() % 1_000_000)
            }
        }
    };
}

time_point! {
    /// A time on a clock that starts with this process and never jumps. All deadlines use this clock.
    MonoTime
}

time_point! {
    /// A time since the Unix epoch. The wall clock can jump, and it differs between hosts.
    WallTime
}

impl Default for MonoTime {
    fn default() -> MonoTime {
        MonoTime::ORIGIN
    }
}

impl MonoTime {
    /// Returns the time halfway between `self` and `other`, rounded down.
    pub(crate) fn midpoint(self, other: MonoTime) -> MonoTime {
        MonoTime(self.0.midpoint(other.0))
    }
}

impl WallTime {
    /// Reads a timestamp in microseconds for which 0 means "none", as in ldmsd's replies and in etcd.
    pub(crate) fn from_timestamp(micros: u64) -> Option<WallTime> {
        (micros > 0).then(|| WallTime::from_micros(micros))
    }

    pub fn from_millis(millis: u64) -> WallTime {
        WallTime::from_micros(millis.saturating_mul(1_000))
    }

    pub(crate) fn as_millis(self) -> u64 {
        self.as_micros() / 1_000
    }

    /// Returns the time since the last multiple of `period`, which must be at least a microsecond.
    pub(crate) fn phase(self, period: Duration) -> Duration {
        Duration::from_micros(self.as_micros() % micros(period))
    }
}

/// One reading of both clocks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Now {
    pub mono: MonoTime,
    /// Samplers and updaters tick by the wall clock.
    pub wall: WallTime,
}

impl Now {
    pub const fn from_micros(mono: u64, wall: u64) -> Now {
        Now { mono: MonoTime::from_micros(mono), wall: WallTime::from_micros(wall) }
    }

    /// Converts a monotonic time to wall-clock time, using the current offset between the two clocks.
    pub(crate) fn wall_at(self, time: MonoTime) -> WallTime {
        if time >= self.mono { self.wall + (time - self.mono) } else { self.wall - (self.mono - time) }
    }
}

/// Converts a duration to whole microseconds, saturating at `u64::MAX`.
pub const fn micros(duration: Duration) -> u64 {
    duration.as_secs().saturating_mul(1_000_000).saturating_add(duration.subsec_micros() as u64)
}

/// Converts a duration to whole milliseconds, saturating at `u64::MAX`.
pub(crate) fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

/// Multiplies a duration by a count, saturating.
pub fn times(duration: Duration, count: usize) -> Duration {
    duration.saturating_mul(u32::try_from(count).unwrap_or(u32::MAX))
}

/// Divides a duration and rounds down to whole microseconds, the resolution of both clocks.
pub(crate) fn fraction(duration: Duration, divisor: u64) -> Duration {
    Duration::from_micros(micros(duration) / divisor)
}

/// Serializes an optional [`WallTime`] as microseconds since the epoch, with 0 for `None`.
pub mod timestamp {
    use serde::{Deserialize, Deserializer, Serializer};

    use super::WallTime;

    pub(crate) fn serialize<S: Serializer>(time: &Option<WallTime>, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_u64(time.map_or(0, WallTime::as_micros))
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<WallTime>, D::Error> {
        u64::deserialize(deserializer).map(WallTime::from_timestamp)
    }
}

/// Returns the earlier of two deadlines. `None` means "no deadline".
pub fn earlier(one: Option<MonoTime>, other: Option<MonoTime>) -> Option<MonoTime> {
    one.into_iter().chain(other).min()
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    #[test]
    fn arithmetic_saturates_at_both_ends() {
        let time = MonoTime::ORIGIN + SECOND;
        assert_eq!(time - 2 * SECOND, MonoTime::ORIGIN);
        assert_eq!(MonoTime::ORIGIN - time, Duration::ZERO);
        assert!(time + Duration::MAX > time);
    }

    #[test]
    fn monotonic_times_before_and_after_now_convert_to_wall_time() {
        let now = Now::from_micros(5_000_000, 100_000_000);
        assert_eq!(now.wall_at(now.mono - SECOND).as_millis(), 99_000);
        assert_eq!(now.wall_at(now.mono + SECOND).as_millis(), 101_000);
    }

    #[test]
    fn optional_time_takes_no_extra_memory() {
        assert_eq!(size_of::<Option<MonoTime>>(), size_of::<u64>());
    }
}
