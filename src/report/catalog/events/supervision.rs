//! Events about the ldmsds that `maestro --start-aggregators` or `maestro_ctrl local` starts.

use std::collections::BTreeMap;
use std::fmt;
use std::path::PathBuf;
use std::time::Duration;

use nix::sys::signal::Signal;

use crate::report::ClusterEvent;
use crate::report::catalog::declare::events;
use crate::report::catalog::wording::{list, plural};
use crate::util::words::pluralize;
use crate::util::{Name, NameSet};

/// A process that exits sooner than this is said to exit "immediately".
const IMMEDIATELY: Duration = Duration::from_millis(100);

/// Why a daemon has no process.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Exit {
    Status(i32),
    Signal(i32),
    /// The status is unknown, because an earlier run started the process.
    Unknown,
    /// The process could not be started, because of this error.
    NotStarted(String),
}

impl fmt::Display for Exit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Exit::Status(status) => write!(f, "exited with status {status}"),
            Exit::Signal(number) => match Signal::try_from(*number) {
                Ok(signal) => write!(f, "was killed by {signal}"),
                Err(_) => write!(f, "was killed by signal {number}"),
            },
            Exit::Unknown => f.write_str("exited"),
            Exit::NotStarted(error) => write!(f, "failed to start: {error}"),
        }
    }
}

/// Formats a time in tenths of a second below 10 s, in seconds below 2 minutes, and otherwise in minutes.
fn format_rounded_duration(time: Duration) -> String {
    match time.as_secs() {
        0..10 => format!("{:.1} s", time.as_secs_f64()).replace(".0 s", " s"),
        10..120 => format!("{} s", time.as_secs()),
        seconds => humantime::format_duration(Duration::from_secs(seconds - seconds % 60)).to_string(),
    }
}

events! {
    /// `maestro_ctrl local` has found the daemons of its host, and is about to start them.
    SUPERVISION_STARTED = SupervisionStarted { local: usize, all: usize, directory: PathBuf } => {
        let all = pluralize(*all, "daemon");
        let directory = directory.display();
        ClusterEvent::info(format!("this host has {local} of the cluster's {all}; their logs are in {directory}"))
    }

    /// `maestro --start-aggregators` has found no aggregator to start in its first configuration.
    SUPERVISION_IDLE = NothingToSupervise { host: String } => {
        ClusterEvent::info(format!("there is no aggregator to start on this host, {host}"))
    }

    /// `maestro_ctrl local` has received a signal to stop.
    SUPERVISION_STOPPING = SupervisionStopping { daemons: usize } => {
        ClusterEvent::info(format!("stopping {}", pluralize(*daemons, "daemon")))
    }

    /// `maestro_ctrl local` has stopped its daemons, and exits.
    SUPERVISION_STOPPED = SupervisionStopped {} => {
        ClusterEvent::info("all daemons on this host have stopped")
    }

    /// An ldmsd has been started for the first time, or after its first failure in a row.
    LDMSD_STARTED = LdmsdStarted { daemon: Name, pid: u32, is_restart: bool } => {
        let verb = if *is_restart { "restarted" } else { "started" };
        ClusterEvent::info(format!("{verb} {daemon} (pid {pid})")).of([daemon])
    }

    /// The ldmsd of an earlier run is still running. It is restarted if its command line or configuration has changed.
    LDMSD_ALREADY_RUNNING = LdmsdAdopted { daemon: Name, pid: u32, is_outdated: bool } => {
        let event = if *is_outdated {
            ClusterEvent::info(format!("{daemon} is already running with a different configuration (pid {pid})"))
                .advice("Restarting the daemon.")
        } else {
            ClusterEvent::info(format!("{daemon} is already running with the current configuration (pid {pid})"))
                .advice("Keeping the process.")
        };
        event.of([daemon])
    }

    /// A local aggregator has no endpoint through which maestro could configure it.
    LDMSD_NOT_STARTED = LdmsdWithoutEndpoint { daemon: Name } => {
        ClusterEvent::warning(format!("cannot start {daemon}, because it has no endpoint with `maestro_comm`"))
            .advice("Set `maestro_comm` on one of its endpoints, or start the daemon manually.")
            .of([daemon])
    }

    /// A supervised ldmsd has exited or could not be started. The event occurs for the first and the third failure in a
    /// row, and whenever the daemon fails in a different way.
    LDMSD_EXITED = LdmsdExited {
        daemon: Name,
        exit: Exit,
        /// How long the process ran, if there was one.
        uptime: Option<Duration>,
        /// The number of failures in a row.
        failures: u32,
        /// Whether the daemon has failed so often that it is unlikely to recover by itself.
        is_persistent: bool,
        restart_delay: Duration,
        log_tail: Vec<String>,
    } => {
        let uptime = match uptime {
            Some(time) if *time < IMMEDIATELY => " immediately after starting".to_owned(),
            Some(time) => format!(" after {}", format_rounded_duration(*time)),
            None => String::new(),
        };
        let action = if *is_persistent {
            format!("The daemon has failed {failures} times in a row. Retrying with backoff until you fix the cause.")
        } else {
            format!("Restarting in {}.", format_rounded_duration(*restart_delay))
        };
        let tail = if log_tail.is_empty() { "" } else { " The daemon's log ends with:" };
        ClusterEvent { quoted: log_tail.clone(), ..ClusterEvent::warning(format!("{daemon} {exit}{uptime}")) }
            .advice(format!("{action}{tail}"))
            .of([daemon])
    }

    /// A supervised ldmsd has stayed up for 10 seconds after more than one failure in a row.
    LDMSD_EXITED = LdmsdRecovered { daemon: Name } => {
        ClusterEvent::resolved(format!("{daemon} has recovered and is staying up")).of([daemon])
    }

    /// An ldmsd keeps exiting soon after it starts with its full configuration file, and gets another file.
    LDMSD_FALLBACK = FallbackChosen { daemon: Name, exit: Exit, is_last_good_file: bool, log: PathBuf } => {
        let action = if *is_last_good_file {
            "Starting it with the last file with which it ran, until you correct the cause and restart this service."
        } else {
            "Starting it without its plugins and storage policies, which maestro then adds."
        };
        ClusterEvent::warning(format!("{daemon} keeps failing with its full configuration file (it {exit})"))
            .advice(format!("{action} Look for the cause in {}.", log.display()))
            .of([daemon])
    }

    /// An ldmsd stays up with its fallback, and maestro has not configured it.
    LDMSD_FALLBACK = FullFileRetried { daemon: Name } => {
        ClusterEvent::info(format!("restarting {daemon} to try its full configuration file once more")).of([daemon])
    }

    /// A supervised ldmsd has not exited in time after SIGTERM.
    LDMSD_STOP_FAILED = SigtermIgnored { daemon: Name, waited: Duration } => {
        ClusterEvent::warning(format!("{daemon} has not exited within {} of SIGTERM", format_rounded_duration(*waited)))
            .advice("Sending SIGKILL.")
            .of([daemon])
    }

    /// A supervised ldmsd has not exited within 10 seconds of SIGKILL.
    LDMSD_STOP_FAILED = SigkillIgnored { daemon: Name } => {
        ClusterEvent::warning(format!("{daemon} has not exited after SIGKILL"))
            .advice("The process is stuck in the kernel. Check for a disk or file server that is not responding.")
            .of([daemon])
    }

    /// The operating system has refused to deliver a signal to a supervised ldmsd.
    LDMSD_STOP_FAILED = SignalFailed { pid: u32, signal: Signal, error: String } => {
        ClusterEvent::warning(format!("cannot send {signal} to process {pid}: {error}"))
    }

    /// The log of a supervised ldmsd exceeds 100 MB, and cannot be rotated.
    LDMSD_FILE_ERROR = LogRotationFailed { path: PathBuf, error: String } => {
        ClusterEvent::warning(format!("cannot rotate {}: {error}", path.display())).advice("The log keeps growing.")
    }

    /// The PID file of a supervised ldmsd cannot be written.
    LDMSD_FILE_ERROR = PidFileNotWritten { daemon: Name, path: PathBuf, error: String } => {
        ClusterEvent::warning(format!("cannot write {}: {error}", path.display()))
            .advice(format!("After a restart, maestro may not recognize the process of {daemon}."))
            .of([daemon])
    }

    /// The file with which an unmanaged ldmsd runs cannot be saved as its fallback.
    LDMSD_FILE_ERROR = GoodFileNotSaved { daemon: Name, path: PathBuf, error: String } => {
        ClusterEvent::warning(format!("cannot write {}: {error}", path.display()))
            .advice(format!("If a later configuration fails, {daemon} cannot return to the current one."))
            .of([daemon])
    }

    /// The configuration sets `LD_PRELOAD` or `LD_AUDIT` for local daemons, which are started without these variables.
    LDMSD_VARIABLE_IGNORED = VariablesIgnored { daemons_by_variable: BTreeMap<&'static str, NameSet> } => {
        let each: Vec<String> =
            daemons_by_variable.iter().map(|(variable, daemons)| format!("{variable} for {}", list(daemons))).collect();
        let variable = plural(each.len(), "the variable", "the variables");
        ClusterEvent::warning(format!("ignoring {} in the configuration", each.join(" and ")))
            .advice(format!(
                "Such a variable loads arbitrary code into ldmsd. If you need {variable}, export {} before you start \
                 this program.",
                plural(each.len(), "it", "them")
            ))
            .of(daemons_by_variable.values().flatten())
    }
}
