//! The clock by which leases are reckoned.

use std::ops::Add;
use std::time::Duration;

use nix::time::{ClockId, clock_gettime};

/// A clock that goes on while this machine sleeps, because etcd's goes on as well. The clock of [`std::time::Instant`]
/// stands still meanwhile on Linux: after waking, a lease that has long ended would look valid.
#[cfg(target_os = "linux")]
const CLOCK: ClockId = ClockId::CLOCK_BOOTTIME;
#[cfg(not(target_os = "linux"))]
const CLOCK: ClockId = ClockId::CLOCK_MONOTONIC;

/// A moment in the life of a lease.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Moment(Duration);

impl Moment {
    pub fn now() -> Moment {
        // A system without this clock would have no valid lease.
        Moment(clock_gettime(CLOCK).map_or(Duration::MAX, Duration::from))
    }

    /// How long it is from now until this moment; zero if it has passed.
    pub fn from_now(self) -> Duration {
        self.0.saturating_sub(Moment::now().0)
    }
}

impl Add<Duration> for Moment {
    type Output = Moment;

    fn add(self, duration: Duration) -> Moment {
        Moment(self.0.saturating_add(duration))
    }
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    /// A machine cannot be sent to sleep for a test. But a time namespace can set the clock that goes on ahead of the
    /// one that stands still, as a sleep does.
    #[test]
    #[ignore = "needs time namespaces; tests/run.sh runs it where the system allows them"]
    fn the_time_that_a_machine_has_slept_counts() {
        const SLEPT: Duration = Duration::from_secs(1_000_000);
        if std::env::var_os("HAS_SLEPT").is_some() {
            println!("woken at {}", Moment::now().0.as_secs());
            return;
        }
        let name = std::thread::current().name().unwrap_or_default().to_owned();
        let woken = Command::new("unshare")
            .args(["--user", "--time", "--boottime", &SLEPT.as_secs().to_string()])
            .arg(std::env::current_exe().unwrap())
            .args(["--exact", &name, "--nocapture", "--ignored"])
            .env("HAS_SLEPT", "yes")
            .output()
            .unwrap();
        let output = String::from_utf8_lossy(&woken.stdout);
        let Some((_, woken_at)) = output.split_once("woken at ") else {
            panic!("this system allows no time namespaces: {woken:?}");
        };
        let woken_at: u64 = woken_at.split_whitespace().next().unwrap().parse().unwrap();
        assert!(woken_at >= SLEPT.as_secs(), "{woken_at}");
    }
}
