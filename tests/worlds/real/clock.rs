//! Maps the wall clock to the clock of a world, and measures how late the machine wakes a thread.

use std::fmt;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use maestro::simulation::now_us;
use serde::{Deserialize, Serialize};

use crate::harness::world::{MS_US, SECOND_US, World};

const WAKE_EVERY_US: u64 = 20 * MS_US;

#[derive(Clone, Copy)]
pub(crate) struct Clock {
    /// The time of the world, less that of the wall clock.
    ahead_us: i64,
}

/// The longest scheduling delay. Near the gap between two levels, it loses samples without any fault.
#[derive(Default, Clone, Copy, Serialize, Deserialize)]
pub(crate) struct Delay {
    us: u64,
    at_s: f64,
}

impl Clock {
    /// Waits until the wall clock has the phase of `start_us` in each interval, so that every fault keeps its distance
    /// from the ticks.
    pub(crate) fn start(start_us: u64, intervals_us: impl Iterator<Item = u64>) -> Clock {
        let common_multiple = |one: u64, other| (1..=other).map(|n| n * one).find(|us| us % other == 0).unwrap();
        let period_us = intervals_us.fold(SECOND_US, common_multiple);
        let phase_us = start_us % period_us;
        let wall_us = (now_us() - phase_us).next_multiple_of(period_us) + phase_us;
        let clock = Clock { ahead_us: start_us.cast_signed() - wall_us.cast_signed() };
        clock.sleep_until(start_us);
        clock
    }

    pub(crate) fn world_us(self, wall_us: u64) -> u64 {
        wall_us.saturating_add_signed(self.ahead_us)
    }

    pub(crate) fn now_us(self) -> u64 {
        self.world_us(now_us())
    }

    pub(crate) fn sleep_until(self, world_us: u64) {
        std::thread::sleep(Duration::from_micros(world_us.saturating_sub(self.now_us())));
    }

    /// Keeps the result current until it is dropped.
    pub(crate) fn watch_delay(self) -> Arc<Mutex<Delay>> {
        let longest = Arc::new(Mutex::new(Delay::default()));
        let shared = Arc::downgrade(&longest);
        std::thread::spawn(move || {
            while let Some(longest) = shared.upgrade() {
                let due_us = self.now_us() + WAKE_EVERY_US;
                self.sleep_until(due_us);
                let (us, mut longest) = (self.now_us().saturating_sub(due_us), longest.lock().unwrap());
                if us > longest.us {
                    *longest = Delay { us, at_s: World::seconds_at(due_us) };
                }
            }
        });
        longest
    }
}

impl fmt::Display for Delay {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "longest scheduling delay {} ms, at {:.0} s", self.us / MS_US, self.at_s)
    }
}
