//! Starts a `maestro` for a site, and waits for its status, its conditions and its events.

use std::fs::File;
use std::path::PathBuf;
use std::process::Command;
use std::time::{Duration, Instant};

use maestro::http::{self, QueryError};
use maestro::report::status::{Status, Verdict};
use maestro::report::{Condition, LoggedEvent};
use maestro::simulation::testbed::{FreePort, Process, TIMEOUT, eventually};

use super::{POLL_INTERVAL, Site};

pub(crate) const MEMBER_LEASE: Duration = Duration::from_secs(15);

/// Returns the options with which maestro takes no stall of the host for a failure, and returns producers promptly.
/// Leaves out those that a test has among its own `arguments`.
pub(crate) fn patient_timing(arguments: &[&str]) -> Vec<String> {
    let lease = format!("{}s", MEMBER_LEASE.as_secs());
    let options =
        [["--probe-deadline", "30s"], ["--timeout", "60"], ["--member-lease", &lease], ["--return-delay", "500ms"]];
    options.into_iter().filter(|[option, _]| !arguments.contains(option)).flatten().map(str::to_owned).collect()
}

impl Site {
    /// Starts `maestro`, and waits until it has its configuration.
    pub(crate) async fn configured_maestro(&self, arguments: &[&str]) -> Maestro {
        let mut maestro = self.maestro(arguments);
        maestro.until("it has its configuration", |status| status.configuration.daemons > 0).await;
        maestro
    }

    /// Starts `maestro` with [`patient_timing`].
    pub(crate) fn maestro(&self, arguments: &[&str]) -> Maestro {
        self.spawn_maestro(self.command(env!("CARGO_BIN_EXE_maestro")), arguments)
    }

    /// Starts `maestro` from a shell, after a setup command such as `ulimit` or `mount`.
    pub(crate) fn maestro_with_setup(&self, mut shell: Command, change: &str, arguments: &[&str]) -> Maestro {
        shell.args(["-c", &format!("{change} && exec \"$0\" \"$@\""), env!("CARGO_BIN_EXE_maestro")]);
        self.spawn_maestro(shell, arguments)
    }

    pub(crate) fn spawn_maestro(&self, mut command: Command, arguments: &[&str]) -> Maestro {
        command.args(patient_timing(arguments));
        self.spawn_with_default_timing(command, arguments)
    }

    pub(crate) fn spawn_with_default_timing(&self, mut command: Command, arguments: &[&str]) -> Maestro {
        // Each process gets its own log file, even if the previous process has exited.
        let log = (1..).map(|n| self.path(&format!("maestro-{n}.log"))).find(|path| !path.exists()).unwrap();
        let file = File::create(&log).unwrap();
        command.args(arguments);
        // `--member` sets the listen address too.
        let address_option = arguments.iter().position(|argument| ["--member", "--listen"].contains(argument));
        let port = FreePort::reserve();
        let address = address_option.map_or_else(|| port.endpoint(), |option| arguments[option + 1].to_owned());
        if address_option.is_none() {
            command.args(["--listen", &address]);
        }
        command.stdout(file.try_clone().unwrap()).stderr(file);
        Maestro { process: Process::start(&mut command, "cargo builds it for this test"), log, address, _port: port }
    }
}

/// A running `maestro`.
pub(crate) struct Maestro {
    pub(crate) process: Process,
    log: PathBuf,
    /// The address at which it listens.
    pub(crate) address: String,
    _port: FreePort,
}

impl Maestro {
    /// Returns the standard output and standard error so far.
    pub(crate) fn log(&self) -> String {
        std::fs::read_to_string(&self.log).unwrap()
    }

    /// Returns the number of log lines with this code, excluding resolutions.
    pub(crate) fn count_in_log(&self, code: &str) -> usize {
        self.log().matches(&format!(" [{code}]\n")).count()
    }

    pub(crate) async fn status(&self) -> Result<Status, QueryError> {
        http::get_json(&self.address, "/status", None, TIMEOUT).await
    }

    /// Polls the status until it satisfies `wanted`. Panics if maestro exits or the wait times out.
    pub(crate) async fn until(&mut self, what: &str, wanted: impl Fn(&Status) -> bool) -> Status {
        let deadline = Instant::now() + TIMEOUT;
        loop {
            let status = self.status().await;
            if let Some(status) = status.as_ref().ok().filter(|status| wanted(status)) {
                return status.clone();
            }
            let waits = self.process.is_running() && Instant::now() < deadline;
            assert!(waits, "gave up waiting until {what}; status: {status:#?}; log:\n{}", self.log());
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// Waits until the status is OK, all producers are assigned, and no handover is in progress.
    pub(crate) async fn until_healthy(&mut self) -> Status {
        let is_healthy = |status: &Status| {
            let is_settled = status.groups.iter().all(|group| group.is_placed && group.moving.is_empty());
            is_settled && status.verdict(0) == Verdict::Ok && status.configuration.problem.is_none()
        };
        self.until("all is well", is_healthy).await
    }

    /// Waits until the status has a condition with this code, and returns the condition.
    pub(crate) async fn until_condition(&mut self, code: &str) -> Condition {
        let status = self.until(code, |status| condition(status, code).is_some()).await;
        condition(&status, code).unwrap().clone()
    }

    /// Waits until the status has no condition with this code.
    pub(crate) async fn until_cleared(&mut self, code: &str) {
        self.until(&format!("{code} has cleared"), |status| condition(status, code).is_none()).await;
    }

    /// Waits for an event with this code that is not a resolution, and returns the event.
    pub(crate) async fn until_event(&self, code: &str) -> LoggedEvent {
        self.until_event_matching(code, |event| !event.is_resolved).await
    }

    /// Waits for an event with this code about one daemon that is not a resolution, and returns the event.
    pub(crate) async fn until_event_of(&self, code: &str, daemon: &str) -> LoggedEvent {
        self.until_event_matching(code, |event| !event.is_resolved && event.daemons.folded() == daemon).await
    }

    /// Waits for the event that resolves the problem with this code.
    pub(crate) async fn until_resolved(&self, code: &str) {
        self.until_event_matching(code, |event| event.is_resolved).await;
    }

    async fn until_event_matching(&self, code: &str, wanted: impl Fn(&LoggedEvent) -> bool) -> LoggedEvent {
        let deadline = Instant::now() + TIMEOUT;
        loop {
            let events: Vec<LoggedEvent> =
                http::get_json(&self.address, "/events", None, TIMEOUT).await.unwrap_or_default();
            if let Some(event) = events.into_iter().find(|event| event.code.as_str() == code && wanted(event)) {
                return event;
            }
            assert!(Instant::now() < deadline, "no matching {code} event; the log has\n{}", self.log());
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// Waits until this instance reports that it is waiting for another instance to exit.
    pub(crate) async fn until_waiting(&self) {
        let waits = async || {
            tokio::net::TcpStream::connect(&self.address).await.ok()?;
            crate::http::get(&self.address, "/status", "maestro-relayed: yes\r\n")
                .1
                .contains("is a spare")
                .then_some(())
        };
        eventually("it waits for the end of another maestro", TIMEOUT, waits).await;
    }

    /// Sends a signal, waits for maestro to exit, and returns the exit code.
    pub(crate) async fn end(mut self, signal: &str) -> Option<i32> {
        self.process.signal(signal);
        self.process.exit_code_within(TIMEOUT).await
    }
}

/// Returns the most severe current condition with this code.
pub(crate) fn condition<'s>(status: &'s Status, code: &str) -> Option<&'s Condition> {
    status.assessment.conditions.iter().find(|condition| condition.code.as_str() == code)
}
