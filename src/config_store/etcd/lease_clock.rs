//! The clock that measures the validity of leases.

use std::ops::Add;
use std::time::Duration;

use nix::time::{ClockId, clock_gettime};

/// A clock that keeps running while this machine is suspended, as etcd's clock does. On Linux, [`std::time::Instant`]
/// stops during a suspend, so an expired lease would look valid after the resume.
#[cfg(target_os = "linux")]
const CLOCK: ClockId = ClockId::CLOCK_BOOTTIME;
#[cfg(not(target_os = "linux"))]
const CLOCK: ClockId = ClockId::CLOCK_MONOTONIC;

/// A point in time on the lease clock.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct LeaseInstant(Duration);

impl LeaseInstant {
    pub fn now() -> LeaseInstant {
        // On a system without this clock, no lease is ever valid.
        LeaseInstant(clock_gettime(CLOCK).map_or(Duration::MAX, Duration::from))
    }

    /// Returns the time remaining until this instant, or zero if it has passed.
    pub(crate) fn time_remaining(self) -> Duration {
        self.0.saturating_sub(LeaseInstant::now().0)
    }
}

impl Add<Duration> for LeaseInstant {
    type Output = LeaseInstant;

    fn add(self, duration: Duration) -> LeaseInstant {
        LeaseInstant(self.0.saturating_add(duration))
    }
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    /// A test cannot suspend the machine. Instead, a time namespace advances the boot clock relative to the monotonic
    /// clock, as a suspend does.
    #[test]
    #[ignore = "needs time namespaces; tests/run.sh runs it where the system allows them"]
    fn clock_includes_suspended_time() {
        const SLEPT: Duration = Duration::from_secs(1_000_000);
        if std::env::var_os("HAS_SLEPT").is_some() {
            println!("woken at {}", LeaseInstant::now().0.as_secs());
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
