//! Starts daemon processes, adopts those of an earlier run of maestro, signals them, and waits for them to exit.
//! Adoption relies on `/proc`.

use std::ffi::OsStr;
use std::fs::File;
use std::os::unix::process::ExitStatusExt;
use std::path::Path;
use std::process::Stdio;
use std::sync::Mutex;
use std::time::Duration;
use std::{fs, io};

use nix::sys::prctl;
use nix::sys::resource::{Resource, getrlimit, setrlimit};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use tokio::process::{Child, Command};

use tokio::time::sleep;

use super::Launch;
use super::launch::FOREGROUND_OPTION;
use crate::report::ClusterEvent;
use crate::report::catalog::events::supervision::{Exit, SignalFailed};

/// How often an adopted process, which is not a child, is polled for its exit.
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// The open file limit for ldmsd. An aggregator needs one descriptor per producer, and a few more for its stores.
const OPEN_FILE_LIMIT: u64 = 100_000;

/// Raises the open file limit that new child processes inherit, as far as this process is permitted to.
pub(super) fn raise_open_file_limit() {
    let Ok((soft, hard)) = getrlimit(Resource::RLIMIT_NOFILE) else { return };
    let limit = soft.max(OPEN_FILE_LIMIT);
    // Only root may exceed the hard limit.
    if setrlimit(Resource::RLIMIT_NOFILE, limit, hard.max(limit)).is_err() {
        let _ = setrlimit(Resource::RLIMIT_NOFILE, hard, hard);
    }
}

pub(super) struct Process {
    pub(super) pid: u32,
    kind: Kind,
    /// The process was started by an earlier run of maestro, with a different configuration or command line.
    pub(super) is_outdated: bool,
}

enum Kind {
    Child(Box<Child>),
    /// A process that an earlier run of maestro started, with its command line.
    Adopted(Vec<u8>),
}

impl Process {
    /// Starts a process with `log` for its output.
    pub(super) fn start(launch: &Launch, log: File) -> io::Result<Process> {
        let mut command = Command::new(&launch.program);
        command.args(&launch.arguments).envs(&launch.environment);
        // This captures errors of the dynamic loader, and messages that ldmsd prints before it opens its log.
        command.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log);
        // The daemon gets its own process group, so that Ctrl-C in a terminal reaches only maestro, which then stops
        // the daemons.
        command.process_group(0);
        let child = with_huge_pages(|| command.spawn())?;
        let pid = child.id().ok_or_else(|| io::Error::other("the process exited immediately"))?;
        Ok(Process { pid, kind: Kind::Child(Box::new(child)), is_outdated: false })
    }

    /// Adopts the process `pid` from an earlier run's pid file. Returns `None` unless its command line names `log`,
    /// which identifies it as this daemon. The process is outdated unless it has the command line of `launch` and
    /// `is_conf_unchanged` is true.
    pub(super) fn adopt(pid: u32, launch: &Launch, log: &Path, is_conf_unchanged: bool) -> Option<Process> {
        let line = command_line(pid)?;
        // maestro 0.2 passed `-F` to every version of ldmsd. That difference is no reason for a restart.
        let conditions = |word: &&[u8]| *word != FOREGROUND_OPTION.as_bytes();
        let words = line.trim_suffix(b"\0").split(|byte| *byte == 0);
        let words: Vec<&[u8]> = words.filter(conditions).collect();
        let program = std::iter::once(launch.program.as_os_str());
        let expected = program.chain(launch.arguments.iter().map(AsRef::as_ref));
        let expected: Vec<&[u8]> = expected.map(OsStr::as_encoded_bytes).filter(conditions).collect();
        // If the program is a script, the name of its interpreter comes first.
        let is_outdated = !(is_conf_unchanged && words.ends_with(&expected));
        let writes_to_the_log = words.windows(2).any(|words| words == [b"-l", log.as_os_str().as_encoded_bytes()]);
        writes_to_the_log.then_some(Process { pid, kind: Kind::Adopted(line), is_outdated })
    }

    /// Waits until the process exits.
    pub(super) async fn wait(&mut self) -> Exit {
        if let Kind::Child(child) = &mut self.kind
            && let Ok(status) = child.wait().await
        {
            return status.signal().map_or_else(|| Exit::Status(status.code().unwrap_or_default()), Exit::Signal);
        }
        while self.is_running() {
            sleep(POLL_INTERVAL).await;
        }
        Exit::Unknown
    }

    /// Sends a signal, unless the process has exited: its pid may have been reused.
    pub(super) fn signal(&self, signal: Signal) {
        if self.is_running()
            && let Err(error) = kill(Pid::from_raw(self.pid.cast_signed()), signal)
        {
            ClusterEvent::from(SignalFailed { pid: self.pid, signal, error: error.to_string() }).log();
        }
    }

    fn is_running(&self) -> bool {
        match &self.kind {
            Kind::Child(child) => child.id().is_some(),
            Kind::Adopted(known) => command_line(self.pid).as_ref() == Some(known),
        }
    }
}

/// Returns the arguments of a process, each terminated by a NUL. Returns `None` if the process does not exist or is a
/// zombie.
fn command_line(pid: u32) -> Option<Vec<u8>> {
    fs::read(format!("/proc/{pid}/cmdline")).ok().filter(|line| !line.is_empty())
}

/// Allows transparent huge pages during `spawn`. mimalloc turns them off for this process, and a child inherits that.
fn with_huge_pages<T>(spawn: impl FnOnce() -> T) -> T {
    static SETTING: Mutex<()> = Mutex::new(());
    let _exclusive = SETTING.lock();
    let was_disabled = prctl::get_thp_disable().unwrap_or(false);
    // A sandbox may refuse the call. It has then refused mimalloc's too.
    _ = prctl::set_thp_disable(false);
    let child = spawn();
    _ = prctl::set_thp_disable(was_disabled);
    child
}
