//! The process that holds a key in etcd, as the value of the key tells others.

use std::fmt;
use std::fs;

use nix::errno::Errno;
use nix::sys::signal::kill;
use nix::unistd::Pid;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use crate::notation::address::{host_and_port, ip};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Holder {
    process: i32,
    pub(super) host: String,
    /// Which start of the machine the process belongs to.
    boot: String,
    /// The containers of a machine have numbers of their own for their processes.
    process_namespace: String,
    /// When the process started, in the ticks of its machine. A later process may have the same number.
    started_ticks: u64,
    /// Where it can be asked how things are, `HOST:PORT`, if it can.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) address: Option<String>,
}

/// An opaque value that is equal for all processes of this machine until it reboots, also across containers.
pub fn machine_id() -> String {
    short_digest(&Holder::this().boot)
}

/// An opaque value that identifies this process on any machine, and matches its [`Instance`](super::Instance).
pub fn process_id() -> String {
    Holder::this().id()
}

fn short_digest(text: &str) -> String {
    Sha256::digest(text).iter().take(8).map(|byte| format!("{byte:02x}")).collect()
}

impl Holder {
    pub(super) fn id(&self) -> String {
        short_digest(&format!("{} {} {} {}", self.boot, self.process_namespace, self.process, self.started_ticks))
    }

    pub(super) fn this() -> Holder {
        let read = |path| fs::read_to_string(path).map(|text| text.trim().to_owned()).unwrap_or_default();
        let process = std::process::id().cast_signed();
        Holder {
            process,
            host: read("/proc/sys/kernel/hostname"),
            boot: read("/proc/sys/kernel/random/boot_id"),
            process_namespace: fs::read_link("/proc/self/ns/pid")
                .map(|link| link.display().to_string())
                .unwrap_or_default(),
            started_ticks: started_ticks(process).unwrap_or_default(),
            address: None,
        }
    }

    /// Whether its machine is this one, so that both have the same loopback addresses.
    pub(super) fn is_here(&self) -> bool {
        let here = Holder::this();
        self.host == here.host && self.boot == here.boot
    }

    /// Where it can be asked how things are, as others see it: a process that listens everywhere is asked at `host`.
    pub(super) fn address(&self, host: &str) -> Option<String> {
        let (listens, port) = host_and_port(self.address.as_deref()?)?;
        let is_everywhere = ip(listens).is_some_and(|ip| ip.is_unspecified());
        Some(format!("{}:{port}", if is_everywhere { host } else { listens }))
    }

    /// The process that a key names; `None` if the key's value is a text of another program.
    pub(super) fn read(value: &[u8]) -> Option<Holder> {
        serde_json::from_slice(value).ok()
    }

    /// How the value of a key describes its holder to an operator.
    pub(super) fn describe(value: &[u8]) -> String {
        Holder::read(value).map_or_else(|| String::from_utf8_lossy(value).into_owned(), |holder| holder.to_string())
    }

    /// The value of a key that this process holds.
    pub(super) fn written(&self) -> String {
        serde_json::to_string(self).unwrap_or_else(|_| self.to_string())
    }

    /// The properties that have to be the same for two processes to see each other.
    fn machine(&self) -> [&str; 3] {
        [&self.host, &self.boot, &self.process_namespace]
    }

    /// Whether it is certain that the process has ended. Nothing is certain of the processes of other machines.
    pub(super) fn is_gone(&self) -> bool {
        let here = Holder::this();
        if here.machine().contains(&"") || self.machine() != here.machine() {
            return false;
        }
        // The files of a process may be hidden from other users, but its number is not.
        kill(Pid::from_raw(self.process), None) == Err(Errno::ESRCH)
            || started_ticks(self.process).is_some_and(|started| started != self.started_ticks)
    }
}

impl fmt::Display for Holder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.host.is_empty() {
            true => write!(f, "process {}", self.process),
            false => write!(f, "process {} on {}", self.process, self.host),
        }
    }
}

/// When a process started; 0 if it has ended and its parent has not noticed yet. `None` if the system does not tell.
fn started_ticks(process: i32) -> Option<u64> {
    let status = fs::read_to_string(format!("/proc/{process}/stat")).ok()?;
    // The name of the program comes second, in brackets, and may hold anything.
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
    fn a_process_of_this_machine_is_gone_when_it_has_ended() {
        let this = Holder::this();
        assert!(!this.is_gone());
        assert!(Holder { started_ticks: this.started_ticks + 1, ..this.clone() }.is_gone());
        let mut child = Command::new("true").spawn().unwrap();
        child.wait().unwrap();
        let ended = Holder { process: child.id().cast_signed(), ..this };
        assert!(ended.is_gone());
        // Of other machines, of an earlier start of this one and of other containers it is not known.
        for elsewhere in [
            Holder { host: "elsewhere".into(), ..ended.clone() },
            Holder { boot: "before".into(), ..ended.clone() },
            Holder { process_namespace: "pid:[1]".into(), ..ended },
        ] {
            assert!(!elsewhere.is_gone(), "{elsewhere:?}");
        }
    }

    #[test]
    fn the_value_of_a_key_describes_its_holder() {
        let this = Holder::this();
        assert_eq!(Holder::read(this.written().as_bytes()), Some(this.clone()));
        assert_eq!(Holder::describe(this.written().as_bytes()), this.to_string());
        assert_eq!(Holder::describe(b"process 4711 on node-1"), "process 4711 on node-1");
    }
}
