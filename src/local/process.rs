//! The processes of daemons: starts them, recognises those of an earlier run, signals them, and waits for their end.

use std::ffi::OsStr;
use std::fs::File;
use std::os::unix::process::ExitStatusExt;
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;
use std::{fs, io};

use nix::sys::resource::{Resource, getrlimit, setrlimit};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use tokio::process::{Child, Command};

use tokio::time::sleep;

use super::Launch;
use crate::facts::ClusterEvent;
use crate::facts::catalog::events::supervision::{Exit, SignalFailed};

/// How often we check whether a process that is not our child has ended.
const LOOK_INTERVAL: Duration = Duration::from_millis(250);

/// How many files an ldmsd may have open. An aggregator needs one for each producer, and some more to store.
const OPEN_FILES: u64 = 100_000;

/// Lets the processes that are started from now on have many open files, as far as this process may.
pub(super) fn allow_open_files() {
    let Ok((soft, hard)) = getrlimit(Resource::RLIMIT_NOFILE) else { return };
    let wanted = soft.max(OPEN_FILES);
    // Only root may go beyond the hard limit.
    if setrlimit(Resource::RLIMIT_NOFILE, wanted, hard.max(wanted)).is_err() {
        let _ = setrlimit(Resource::RLIMIT_NOFILE, hard, hard);
    }
}

pub(super) struct Process {
    pub(super) pid: u32,
    kind: Kind,
    /// An earlier run has left it, with another configuration or command line.
    pub(super) is_outdated: bool,
}

enum Kind {
    Child(Box<Child>),
    /// A process of an earlier run, with its command line.
    Adopted(Vec<u8>),
}

impl Process {
    /// Starts a process with `log` for its output.
    pub(super) fn start(launch: &Launch, log: File) -> io::Result<Process> {
        let mut command = Command::new(&launch.program);
        command.args(&launch.arguments).envs(&launch.environment);
        // This catches the messages of the loader, and those of ldmsd before it has opened its log.
        command.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log);
        // The daemon gets a process group of its own, so that Ctrl-C in a terminal reaches only us. We then stop the
        // daemons.
        command.process_group(0);
        let child = command.spawn()?;
        let pid = child.id().ok_or_else(|| io::Error::other("the process exited immediately"))?;
        Ok(Process { pid, kind: Kind::Child(Box::new(child)), is_outdated: false })
    }

    /// The process that a pid file of an earlier run names, if it is the daemon: it is if it writes to the daemon's log. It
    /// is current if it was started with the same command line, and its configuration file `reads_the_same`.
    pub(super) fn adopt(pid: u32, launch: &Launch, log: &Path, reads_the_same: bool) -> Option<Process> {
        let line = command_line(pid)?;
        let words: Vec<&[u8]> = line.strip_suffix(b"\0").unwrap_or(&line).split(|byte| *byte == 0).collect();
        let program = std::iter::once(launch.program.as_os_str());
        let wanted = program.chain(launch.arguments.iter().map(AsRef::as_ref));
        let wanted: Vec<&[u8]> = wanted.map(OsStr::as_encoded_bytes).collect();
        // If the program is a script, the name of its interpreter comes first.
        let is_outdated = !(reads_the_same && words.ends_with(&wanted));
        let writes_to_the_log = words.windows(2).any(|words| words == [b"-l", log.as_os_str().as_encoded_bytes()]);
        writes_to_the_log.then_some(Process { pid, kind: Kind::Adopted(line), is_outdated })
    }

    /// Waits until the process exits.
    pub(super) async fn ending(&mut self) -> Exit {
        if let Kind::Child(child) = &mut self.kind
            && let Ok(status) = child.wait().await
        {
            return status.signal().map_or_else(|| Exit::Status(status.code().unwrap_or_default()), Exit::Signal);
        }
        while self.runs() {
            sleep(LOOK_INTERVAL).await;
        }
        Exit::Unknown
    }

    /// Sends a signal, unless the process has ended: the system may have given its pid to another one.
    pub(super) fn send(&self, signal: Signal) {
        if self.runs()
            && let Err(error) = kill(Pid::from_raw(self.pid.cast_signed()), signal)
        {
            ClusterEvent::from(SignalFailed { pid: self.pid, signal, error: error.to_string() }).log();
        }
    }

    fn runs(&self) -> bool {
        match &self.kind {
            Kind::Child(child) => child.id().is_some(),
            Kind::Adopted(known) => command_line(self.pid).as_ref() == Some(known),
        }
    }
}

/// The words of a process's command line, each with a NUL after it; `None` if there is no such process, or it is a
/// zombie.
fn command_line(pid: u32) -> Option<Vec<u8>> {
    fs::read(format!("/proc/{pid}/cmdline")).ok().filter(|line| !line.is_empty())
}
