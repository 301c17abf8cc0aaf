//! Identifies the process that holds an etcd key. The identity is stored as the value of the key, and is read from
//! `/proc`.

use std::fmt;
use std::fs;

use nix::errno::Errno;
use nix::sys::signal::kill;
use nix::unistd::Pid;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use crate::util::address::host_name;
use crate::util::address::{host_and_port, ip};
use crate::util::encoding::hex;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Holder {
    process: i32,
    pub(super) host: String,
    /// The boot ID of the machine.
    boot: String,
    /// The PID namespace. Each container on a machine has its own PIDs.
    process_namespace: String,
    /// The start time of the process in clock ticks since boot, which detects PID reuse.
    started_ticks: u64,
    /// The address of the status server as `HOST:PORT`, if the process has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) address: Option<String>,
}

/// An opaque value that is equal for all processes of this machine until it reboots, also across containers.
pub(crate) fn machine_id() -> String {
    short_digest(&Holder::this().boot)
}

/// An opaque value that identifies this process on any machine, and matches its [`Instance`](super::Instance).
pub(crate) fn process_id() -> String {
    Holder::this().id()
}

fn short_digest(text: &str) -> String {
    hex(&Sha256::digest(text)[..8])
}

impl Holder {
    pub(super) fn id(&self) -> String {
        short_digest(&format!("{} {} {} {}", self.boot, self.process_namespace, self.process, self.started_ticks))
    }

    pub(super) fn this() -> Holder {
        let read = |path| fs::read_to_string(path).map_or_default(|text| text.trim().to_owned());
        let process = std::process::id().cast_signed();
        Holder {
            process,
            host: host_name().unwrap_or_default(),
            boot: read("/proc/sys/kernel/random/boot_id"),
            process_namespace: fs::read_link("/proc/self/ns/pid").map_or_default(|link| link.display().to_string()),
            started_ticks: started_ticks(process).unwrap_or_default(),
            address: None,
        }
    }

    /// Returns whether the process that holds the etcd key runs on this machine, and so shares its loopback addresses.
    pub(super) fn is_here(&self) -> bool {
        let here = Holder::this();
        self.host == here.host && self.boot == here.boot
    }

    /// Returns the address at which others reach the status server. A wildcard address is replaced by `host`.
    pub(super) fn address(&self, host: &str) -> Option<String> {
        let (listens, port) = host_and_port(self.address.as_deref()?)?;
        let is_everywhere = ip(listens).is_some_and(|ip| ip.is_unspecified());
        Some(format!("{}:{port}", if is_everywhere { host } else { listens }))
    }

    /// Parses the value of an etcd key. Returns `None` if another program wrote the value in a different format.
    pub(super) fn read(value: &[u8]) -> Option<Holder> {
        serde_json::from_slice(value).ok()
    }

    /// Returns a description, for operators, of the process that holds an etcd key, given the value of that key.
    pub(super) fn describe(value: &[u8]) -> String {
        Holder::read(value).map_or_else(|| String::from_utf8_lossy(value).into_owned(), |holder| holder.to_string())
    }

    /// Returns the value to store in a key that this process holds.
    pub(super) fn to_json(&self) -> String {
        serde_json::to_string(self).unwrap_or_else(|_| self.to_string())
    }

    /// Returns the properties that two processes must share to see each other's PIDs.
    fn machine(&self) -> [&str; 3] {
        [&self.host, &self.boot, &self.process_namespace]
    }

    /// Returns whether the process has certainly exited. Always `false` for a process on another machine.
    pub(super) fn is_gone(&self) -> bool {
        let here = Holder::this();
        if here.machine().contains(&"") || self.machine() != here.machine() {
            return false;
        }
        // `/proc` may hide the processes of other users, but `kill` still reveals whether the PID exists.
        kill(Pid::from_raw(self.process), None) == Err(Errno::ESRCH)
            || started_ticks(self.process).is_some_and(|started| started != self.started_ticks)
    }
}

impl fmt::Display for Holder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.host.is_empty() {
            write!(f, "process {}", self.process)
        } else {
            write!(f, "process {} on {}", self.process, self.host)
        }
    }
}

/// Returns the start time of a process in clock ticks, 0 for a zombie, or `None` if `/proc` does not provide it.
fn started_ticks(process: i32) -> Option<u64> {
    let status = fs::read_to_string(format!("/proc/{process}/stat")).ok()?;
    // The second field is the program name in parentheses, which may contain any character.
    let (_, fields) = status.rsplit_once(") ")?;
    let mut fields = fields.split(' ');
    match fields.next()? {
        "Z" | "X" => Some(0),
        _ => fields.nth(18)?.parse().ok(),
    }
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    #[test]
    fn local_process_is_gone_after_exit() {
        let this = Holder::this();
        assert!(!this.is_gone());
        assert!(Holder { started_ticks: this.started_ticks + 1, ..this.clone() }.is_gone());
        let mut child = Command::new("true").spawn().unwrap();
        child.wait().unwrap();
        let exited = Holder { process: child.id().cast_signed(), ..this };
        assert!(exited.is_gone());
        // The state of a process on another machine, from an earlier boot or in another container is unknown.
        for elsewhere in [
            Holder { host: "elsewhere".into(), ..exited.clone() },
            Holder { boot: "before".into(), ..exited.clone() },
            Holder { process_namespace: "pid:[1]".into(), ..exited },
        ] {
            assert!(!elsewhere.is_gone(), "{elsewhere:?}");
        }
    }

    #[test]
    fn key_value_describes_its_holder() {
        let this = Holder::this();
        assert_eq!(Holder::read(this.to_json().as_bytes()), Some(this.clone()));
        assert_eq!(Holder::describe(this.to_json().as_bytes()), this.to_string());
        assert_eq!(Holder::describe(b"process 4711 on node-1"), "process 4711 on node-1");
    }
}
