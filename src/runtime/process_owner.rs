//! Tells the maestro service from a maestro that an ordinary user has started.

use std::{fmt, fs};

use nix::unistd::{Uid, User, geteuid};

/// The user that the packages create, and the name of their systemd unit.
const SERVICE_NAME: &str = "maestro";

/// The user of a process.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ProcessOwner {
    pub(super) user: Uid,
    /// Whether only an administrator can have started the process: it runs as root or as the user `maestro`, or in a
    /// system unit whose name begins with `maestro`.
    pub(crate) is_service: bool,
}

impl ProcessOwner {
    pub(crate) fn own() -> ProcessOwner {
        ProcessOwner::new(geteuid(), Some(nix::unistd::getpid().as_raw()))
    }

    /// Returns `None` if the process has exited.
    pub(crate) fn of(pid: i32) -> Option<ProcessOwner> {
        // The owner of `/proc/PID` is root for any process that has turned off core dumps.
        let status = fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
        let real_user = status.lines().find_map(|line| line.strip_prefix("Uid:"))?.split_whitespace().next()?;
        Some(ProcessOwner::new(Uid::from_raw(real_user.parse().ok()?), Some(pid)))
    }

    pub(super) fn new(user: Uid, pid: Option<i32>) -> ProcessOwner {
        let cgroups = || fs::read_to_string(format!("/proc/{}/cgroup", pid?)).ok();
        let is_service = user.is_root()
            || cgroups().is_some_and(|cgroups| is_in_service_unit(&cgroups))
            || name_of(user).as_deref() == Some(SERVICE_NAME);
        ProcessOwner { user, is_service }
    }

    /// Returns whether this owner is the service, and `other` is another, ordinary user.
    pub(crate) fn outranks(self, other: ProcessOwner) -> bool {
        self.is_service && !other.is_service && self.user != other.user
    }
}

impl fmt::Display for ProcessOwner {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "user {}", name_of(self.user).unwrap_or_else(|| self.user.to_string()))
    }
}

fn name_of(user: Uid) -> Option<String> {
    Some(User::from_uid(user).ok()??.name)
}

fn is_in_service_unit(cgroups: &str) -> bool {
    let mut paths = cgroups.lines().filter_map(|line| line.splitn(3, ':').nth(2)?.strip_prefix("/system.slice/"));
    // The instances of a template `NAME@.service` are in `system-NAME.slice`.
    paths.any(|path| path.trim_start_matches("system-").starts_with(SERVICE_NAME))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_system_unit_of_maestro_is_the_service() {
        assert!(is_in_service_unit("0::/system.slice/maestro.service\n"));
        assert!(is_in_service_unit("1:name=systemd:/system.slice/system-maestro.slice/maestro@a.service\n"));
        assert!(!is_in_service_unit("0::/system.slice/cron.service\n"));
        assert!(!is_in_service_unit("0::/user.slice/user@1000.service/system.slice/maestro.service\n"));
    }
}
