//! Keeps daemons running, each by a task of its own: it starts the daemon, waits for its end, and starts it again.

use std::env;
use std::fs::{self, OpenOptions};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context, anyhow};
use futures_util::future::join_all;
use nix::sys::signal::Signal;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use super::Launch;
use super::failures::Failures;
use super::files::{Paths, last_lines, shorten_log};
use super::pid_file::PidFile;
use super::private_file::{self, replace_private};
use super::process::{Process, allow_open_files};
use crate::cluster::Daemon;
use crate::desired::startup::enough_memory;
use crate::facts::catalog::events::supervision::{
    Exit, LdmsdAdopted, LdmsdRecovered, LdmsdStarted, LogRotationFailed, PidFileNotWritten, SigkillIgnored,
    SigtermIgnored, SupervisionStopping,
};
use crate::facts::{ClusterEvent, Facts};
use crate::notation::Name;

/// A daemon that has run for this long is well: if it fails later, its failures are counted from one again.
const WELL_AFTER: Duration = Duration::from_secs(10);
/// How long a daemon has to end after SIGTERM, and again after SIGKILL. A daemon that stores metric sets may have much
/// to write.
const STOP_PATIENCE: Duration = Duration::from_secs(10);
/// A log that has become longer is begun anew.
const LONGEST_LOG_BYTES: u64 = 100_000_000;

/// How often the lengths of the logs are looked at.
const LOOK_AT_LOGS: Duration = Duration::from_secs(60);

/// A daemon to be kept running on this machine, and its files.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LocalDaemon {
    name: Name,
    launch: Launch,
    paths: Paths,
    /// The text of its configuration file, if it starts with one.
    conf: Option<String>,
}

impl LocalDaemon {
    /// A daemon that is configured by a file with the text `conf`. All its files are in `directory`, an absolute path:
    /// `NAME.conf`, `NAME.log`, `NAME.pid`. `host_name` is the value of `${HOSTNAME}` for the configuration, if the
    /// environment has none.
    pub fn with_file(
        program: &Path,
        directory: &Path,
        daemon: &Daemon,
        host_name: Option<&str>,
        conf: String,
    ) -> LocalDaemon {
        let paths = Paths::of(directory, &daemon.name);
        let launch = Launch::with_file(program, daemon, &paths.conf, &paths.log);
        LocalDaemon::new(daemon, launch, paths, host_name, Some(conf))
    }

    /// A daemon that only listens, for maestro to configure it: [`Launch::bare`]. `None` if the daemon has no endpoint
    /// for maestro.
    pub fn bare(program: &Path, directory: &Path, daemon: &Daemon, host_name: Option<&str>) -> Option<LocalDaemon> {
        let paths = Paths::of(directory, &daemon.name);
        let launch = Launch::bare(program, daemon, &paths.log)?;
        Some(LocalDaemon::new(daemon, launch, paths, host_name, None))
    }

    /// The process of this daemon that an earlier run has started, if it still runs.
    pub(super) fn earlier_process(&self) -> Option<Process> {
        let LocalDaemon { launch, paths, conf, .. } = self;
        let is_there = |conf: &String| fs::read(&paths.conf).is_ok_and(|present| present == conf.as_bytes());
        Process::adopt(PidFile::read(&paths.pid)?, launch, &paths.log, conf.as_ref().is_none_or(is_there))
    }

    fn new(
        daemon: &Daemon,
        mut launch: Launch,
        paths: Paths,
        host_name: Option<&str>,
        conf: Option<String>,
    ) -> LocalDaemon {
        if let Some(host_name) = host_name {
            launch = launch.with_default("HOSTNAME", host_name);
        }
        // Neither the command line nor the file says it: a daemon that runs already would be restarted for that.
        if let Some((variable, size)) = enough_memory(daemon)
            && env::var_os(variable).is_none()
        {
            launch = launch.with_default(variable, size);
        }
        LocalDaemon { name: daemon.name.clone(), launch, paths, conf }
    }
}

/// Keeps daemons running: starts them, and restarts those that end, until `stops` has counted one. Then it stops
/// them; at two it kills them at once. No daemon is left when this returns. `started` is called when each of
/// them has been started once.
///
/// If maestro itself is killed, or the future is dropped, the daemons go on. The next run finds them by their pid
/// files: it keeps those whose configuration is still right, and replaces the others.
///
/// # Errors
/// The files cannot be written, or another maestro keeps one of the daemons. Nothing is started then.
pub async fn keep(
    daemons: Vec<LocalDaemon>,
    stops: watch::Receiver<u32>,
    facts: &Facts,
    started: impl FnOnce(),
) -> anyhow::Result<()> {
    let mut keepers = Vec::new();
    for daemon in &daemons {
        let pid_file = PidFile::take(&daemon.paths.pid).with_context(|| format!("cannot supervise {}", daemon.name))?;
        keepers.push(Keeper { daemon, pid_file, stops: &stops, facts, failures: Failures::default(), log_start: 0 });
    }
    allow_open_files();
    let running = join_all(keepers.into_iter().map(|mut keeper| {
        let first = keeper.adopt().map_or_else(|| keeper.start(), Ok);
        keeper.run(first)
    }));
    started();
    let stopping = async {
        stopped(&stops, 1).await;
        facts.emit(SupervisionStopping { daemons: daemons.len() });
    };
    tokio::select! {
        _ = async { tokio::join!(stopping, running) } => {}
        () = shorten_logs(&daemons) => {}
    }
    Ok(())
}

/// Resolves when the operator has asked so many times to stop.
async fn stopped(stops: &watch::Receiver<u32>, times: u32) {
    if stops.clone().wait_for(|asked| *asked >= times).await.is_err() {
        std::future::pending::<()>().await;
    }
}

async fn shorten_logs(daemons: &[LocalDaemon]) {
    loop {
        let logs: Vec<PathBuf> = daemons.iter().map(|daemon| daemon.paths.log.clone()).collect();
        tokio::task::spawn_blocking(move || {
            for log in logs {
                if let Err(error) = shorten_log(&log, LONGEST_LOG_BYTES) {
                    ClusterEvent::from(LogRotationFailed { path: log, error: error.to_string() }).log();
                }
            }
        });
        sleep(LOOK_AT_LOGS).await;
    }
}

/// Keeps one daemon running.
struct Keeper<'a> {
    daemon: &'a LocalDaemon,
    pid_file: PidFile,
    stops: &'a watch::Receiver<u32>,
    facts: &'a Facts,
    failures: Failures,
    /// The length of the log in bytes before the process was there.
    log_start: u64,
}

impl Keeper<'_> {
    async fn run(mut self, mut process: anyhow::Result<Process>) {
        let stops = self.stops;
        loop {
            let pause = match process {
                Ok(mut process) => tokio::select! {
                    pause = self.watch(&mut process) => pause,
                    () = stopped(stops, 1) => return self.end(&mut process).await,
                },
                Err(error) => self.fail(Exit::NotStarted(error.to_string()), None),
            };
            if timeout(pause, stopped(stops, 1)).await.is_ok() {
                return;
            }
            process = self.start();
        }
    }

    /// Takes over the process of an earlier run, if there is one.
    fn adopt(&mut self) -> Option<Process> {
        let process = self.daemon.earlier_process()?;
        self.log_start = fs::metadata(&self.daemon.paths.log).map_or(0, |metadata| metadata.len());
        self.facts.emit(LdmsdAdopted { daemon: self.name(), pid: process.pid, is_outdated: process.is_outdated });
        Some(process)
    }

    fn start(&mut self) -> anyhow::Result<Process> {
        let LocalDaemon { launch, paths, conf, .. } = self.daemon;
        let cannot = |what: &str, path: &Path, error| anyhow!("cannot {what} {}: {error}", path.display());
        if let Some(conf) = conf {
            // The file is written just before the start, so that it is always what the process has read.
            replace_private(&paths.conf, conf).map_err(|error| cannot("write", &paths.conf, error))?;
        }
        let log = private_file::open(&paths.log, OpenOptions::new().append(true).create(true));
        let log = log.map_err(|error| cannot("write", &paths.log, error))?;
        self.log_start = log.metadata().map_or(0, |metadata| metadata.len());
        let process = Process::start(launch, log).map_err(|error| cannot("run", &launch.program, error))?;
        self.write_pid(Some(process.pid));
        // While a daemon fails repeatedly, its starts are not reported.
        if self.failures.count <= 1 {
            self.facts.emit(LdmsdStarted {
                daemon: self.name(),
                pid: process.pid,
                is_restart: self.failures.count == 1,
            });
        }
        Ok(process)
    }

    /// Waits for the end of a process, which an outdated one is told to make. Returns the pause until the next start.
    async fn watch(&mut self, process: &mut Process) -> Duration {
        if process.is_outdated {
            self.end(process).await;
            process.ending().await;
            return Duration::ZERO;
        }
        let since = Instant::now();
        if timeout(WELL_AFTER, process.ending()).await.is_err() && std::mem::take(&mut self.failures).count > 1 {
            self.facts.emit(LdmsdRecovered { daemon: self.name() });
        }
        let ending = process.ending().await;
        self.fail(ending, Some(since.elapsed()))
    }

    /// Takes note that there is no process any more. Returns the pause until the next start.
    fn fail(&mut self, ending: Exit, ran: Option<Duration>) -> Duration {
        let LocalDaemon { name, paths, .. } = self.daemon;
        self.write_pid(None);
        // The log of a daemon that was well for long says nothing of its end.
        let last_words = ran.filter(|ran| *ran < WELL_AFTER).map(|_| last_lines(&paths.log, self.log_start));
        if let Some(fact) = self.failures.add(name, ending, ran, last_words.unwrap_or_default()) {
            self.facts.emit(fact);
        }
        self.failures.pause()
    }

    /// Ends a process, by force if it takes long or the operator asks a second time.
    async fn end(&mut self, process: &mut Process) {
        process.send(Signal::SIGTERM);
        tokio::select! {
            _ = process.ending() => {}
            () = stopped(self.stops, 2) => {}
            () = sleep(STOP_PATIENCE) => self.facts.emit(SigtermIgnored { daemon: self.name(), waited: STOP_PATIENCE }),
        }
        process.send(Signal::SIGKILL);
        match timeout(STOP_PATIENCE, process.ending()).await {
            Ok(_) => self.write_pid(None),
            // For example on a file server that does not answer.
            Err(_) => self.facts.emit(SigkillIgnored { daemon: self.name() }),
        }
    }

    fn name(&self) -> Name {
        self.daemon.name.clone()
    }

    fn write_pid(&mut self, pid: Option<u32>) {
        if let Err(error) = self.pid_file.set(pid) {
            let path = self.daemon.paths.pid.clone();
            self.facts.emit(PidFileNotWritten { daemon: self.name(), path, error: error.to_string() });
        }
    }
}
