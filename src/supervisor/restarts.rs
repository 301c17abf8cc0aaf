//! Supervises local daemons: starts each daemon, waits for it to exit, and restarts it with backoff.
//!
//! Two early exits in a row lead to the fallback file. The cause may pass, like a late munged, so the full file gets one
//! more try unless maestro has loaded a plugin. The fallback then stays until the file changes or the service restarts.
//! Only a daemon that delivers nothing without plugins keeps trying the full file.

use std::fs::{self, OpenOptions};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::anyhow;
use futures_util::future::join_all;
use nix::sys::signal::Signal;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use super::failures::Failures;
use super::file_choice::{FileChoice, is_by_operator};
use super::files::{last_lines, rotate_log};
use super::local_daemon::{ClaimedDaemon, LocalDaemon};
use super::pid_file::PidFile;
use super::private_file::{self, replace_private_file};
use super::process::{Process, raise_open_file_limit};
use crate::report::catalog::events::supervision::{
    Exit, FallbackChosen, FullFileRetried, GoodFileNotSaved, LdmsdAdopted, LdmsdRecovered, LdmsdStarted,
    LogRotationFailed, PidFileNotWritten, SigkillIgnored, SigtermIgnored, SupervisionStopping,
};
use crate::report::{ClusterEvent, EventRecorder};
use crate::util::Name;

/// The uptime after which a daemon counts as stable, which resets its failure count.
const STABLE_UPTIME: Duration = Duration::from_secs(10);
/// How long a stable fallback waits for maestro. That outlasts the first backoff of maestro for a daemon that crashes.
const CONFIGURATION_WAIT: Duration = Duration::from_secs(5);
/// How long a fallback waits after the second try of the full file. A device or mount can appear minutes after boot.
const LONG_CONFIGURATION_WAIT: Duration = Duration::from_mins(5);
/// How long a daemon has to exit after SIGTERM, and again after SIGKILL. A daemon that stores metric sets may have a
/// lot of data to flush.
const STOP_TIMEOUT: Duration = Duration::from_secs(10);
/// The size above which a log is rotated.
const MAX_LOG_BYTES: u64 = 100_000_000;

/// How often the log sizes are checked.
const LOG_CHECK_INTERVAL: Duration = Duration::from_mins(1);

/// Starts the daemons and restarts those that exit. `stop_requests` counts the operator's stop requests: the first
/// stops the daemons with SIGTERM, the second kills them immediately. No daemon is left when this function returns.
/// `started` is called after each daemon has been started once. `current` describes a daemon anew before each
/// restart; with `None`, the daemon starts as it last did.
///
/// If maestro is killed or the future is dropped, the daemons keep running. The next run finds them by their pid files,
/// adopts those whose configuration is unchanged, and replaces the others.
///
/// # Errors
/// Fails if a pid file cannot be written, or if another maestro instance supervises one of the daemons. Nothing is
/// started in that case.
pub(crate) async fn supervise(
    daemons: Vec<LocalDaemon>,
    stop_requests: watch::Receiver<u32>,
    recorder: &EventRecorder,
    started: impl FnOnce(),
    current: impl AsyncFn(Name) -> Option<LocalDaemon>,
) -> anyhow::Result<()> {
    let claimed = daemons.into_iter().map(LocalDaemon::claim).collect::<anyhow::Result<_>>()?;
    supervise_claimed(claimed, stop_requests, recorder, started, current).await;
    Ok(())
}

/// Like [`supervise`], for daemons whose pid files are locked already.
pub(super) async fn supervise_claimed(
    claimed: Vec<ClaimedDaemon>,
    stop_requests: watch::Receiver<u32>,
    recorder: &EventRecorder,
    started: impl FnOnce(),
    current: impl AsyncFn(Name) -> Option<LocalDaemon>,
) {
    let (daemons, pid_files): (Vec<_>, Vec<_>) = claimed.into_iter().map(|one| (one.daemon, one.pid_file)).unzip();
    let mut supervisors = Vec::new();
    for (daemon, pid_file) in daemons.iter().zip(pid_files) {
        supervisors.push(Supervisor {
            daemon: daemon.clone(),
            pid_file,
            stop_requests: &stop_requests,
            recorder,
            failures: Failures::default(),
            choice: FileChoice::default(),
            log_start_offset: 0,
        });
    }
    raise_open_file_limit();
    let running = join_all(supervisors.into_iter().map(|mut supervisor| {
        let first = supervisor.adopt().map_or_else(|| supervisor.start(), Ok);
        supervisor.run(first, &current)
    }));
    started();
    let stopping = async {
        stop_requested(&stop_requests, 1).await;
        recorder.emit(SupervisionStopping { daemons: daemons.len() });
    };
    tokio::select! {
        _ = async { tokio::join!(stopping, running) } => {}
        () = rotate_logs(&daemons) => {}
    }
}

/// Waits until the operator has made `count` stop requests.
async fn stop_requested(stop_requests: &watch::Receiver<u32>, count: u32) {
    if stop_requests.clone().wait_for(|requests| *requests >= count).await.is_err() {
        std::future::pending::<()>().await;
    }
}

async fn rotate_logs(daemons: &[LocalDaemon]) {
    loop {
        let logs: Vec<PathBuf> = daemons.iter().map(|daemon| daemon.paths.log.clone()).collect();
        tokio::task::spawn_blocking(move || {
            for log in logs {
                if let Err(error) = rotate_log(&log, MAX_LOG_BYTES) {
                    ClusterEvent::from(LogRotationFailed { path: log, error: error.to_string() }).log();
                }
            }
        });
        sleep(LOG_CHECK_INTERVAL).await;
    }
}

/// Supervises one daemon.
struct Supervisor<'a> {
    daemon: LocalDaemon,
    pid_file: PidFile,
    stop_requests: &'a watch::Receiver<u32>,
    recorder: &'a EventRecorder,
    failures: Failures,
    choice: FileChoice,
    /// The size of the log in bytes when the process was started or adopted.
    log_start_offset: u64,
}

impl Supervisor<'_> {
    async fn run(mut self, mut process: anyhow::Result<Process>, current: &impl AsyncFn(Name) -> Option<LocalDaemon>) {
        let stop_requests = self.stop_requests;
        loop {
            let restart_delay = match process {
                Ok(mut process) => tokio::select! {
                    restart_delay = self.watch(&mut process) => restart_delay,
                    () = stop_requested(stop_requests, 1) => return self.terminate(&mut process).await,
                },
                Err(error) => self.record_failure(Exit::NotStarted(error.to_string()), None),
            };
            if timeout(restart_delay, stop_requested(stop_requests, 1)).await.is_ok() {
                return;
            }
            tokio::select! {
                daemon = current(self.name()) => self.update(daemon),
                () = stop_requested(stop_requests, 1) => return,
            }
            process = self.start();
        }
    }

    fn update(&mut self, current: Option<LocalDaemon>) {
        let Some(current) = current else { return };
        if current.conf != self.daemon.conf {
            self.choice = FileChoice::Full;
        }
        self.daemon = current;
    }

    /// Adopts the daemon's process if an earlier run of maestro started it and it is still running.
    fn adopt(&mut self) -> Option<Process> {
        let process = self.daemon.adoptable_process()?;
        self.log_start_offset = fs::metadata(&self.daemon.paths.log).map_or(0, |metadata| metadata.len());
        self.recorder.emit(LdmsdAdopted { daemon: self.name(), pid: process.pid, is_outdated: process.is_outdated });
        Some(process)
    }

    fn start(&mut self) -> anyhow::Result<Process> {
        let LocalDaemon { launch, paths, conf, .. } = &self.daemon;
        let cannot = |what: &str, path: &Path, error| anyhow!("cannot {what} {}: {error}", path.display());
        if let Some(conf) = self.choice.fallback().or(conf.as_ref()) {
            // The file is written just before the start, so that it always matches what the process has read.
            replace_private_file(&paths.conf, conf).map_err(|error| cannot("write", &paths.conf, error))?;
        }
        let log = private_file::open(&paths.log, OpenOptions::new().append(true).create(true));
        let log = log.map_err(|error| cannot("write", &paths.log, error))?;
        self.log_start_offset = log.metadata().map_or(0, |metadata| metadata.len());
        let process = Process::start(launch, log).map_err(|error| cannot("run", &launch.program, error))?;
        self.write_pid(Some(process.pid));
        // While a daemon fails repeatedly, its starts are not reported.
        if self.failures.count <= 1 {
            self.recorder.emit(LdmsdStarted {
                daemon: self.name(),
                pid: process.pid,
                is_restart: self.failures.count == 1,
            });
        }
        Ok(process)
    }

    /// Waits for a process to exit, or terminates it once it must be replaced. Returns the delay before the next start.
    async fn watch(&mut self, process: &mut Process) -> Duration {
        if !process.is_outdated {
            let since = Instant::now();
            tokio::select! {
                exit = process.wait() => return self.on_exit(&exit, since.elapsed()),
                () = self.follow_uptime() => {}
            }
        }
        self.terminate(process).await;
        process.wait().await;
        Duration::ZERO
    }

    /// Records what the growing uptime of a process proves. Returns only if the full file is to replace the fallback.
    async fn follow_uptime(&mut self) {
        sleep(STABLE_UPTIME).await;
        if std::mem::take(&mut self.failures).count > 1 {
            self.recorder.emit(LdmsdRecovered { daemon: self.name() });
        }
        match (&self.daemon.fallback, &self.choice) {
            (None, _) => {}
            (Some(fallback), FileChoice::Kept(_)) if !fallback.is_useless_alone => {}
            (Some(fallback), FileChoice::Provisional(_) | FileChoice::Kept(_)) => {
                let is_first = matches!(self.choice, FileChoice::Provisional(_));
                sleep(if is_first { CONFIGURATION_WAIT } else { LONG_CONFIGURATION_WAIT }).await;
                if !fallback.is_completed_by_maestro().await {
                    self.choice = FileChoice::Retried;
                    return self.recorder.emit(FullFileRetried { daemon: self.name() });
                }
            }
            (Some(fallback), FileChoice::Full | FileChoice::Suspected | FileChoice::Retried) => {
                // The first samples can take hours, and a file that ldmsd accepts is better than none.
                if !self.daemon.paths.good_conf.exists() {
                    self.save_good_file();
                }
                sleep(fallback.first_samples).await;
                self.save_good_file();
                self.choice = FileChoice::Full;
            }
        }
        std::future::pending::<()>().await;
    }

    fn save_good_file(&self) {
        let LocalDaemon { paths, conf, fallback, .. } = &self.daemon;
        if let Some(fallback) = fallback
            && let Some(conf) = conf
            && let Err(error) = fallback.save(paths, conf)
        {
            let path = paths.good_conf.clone();
            self.recorder.emit(GoodFileNotSaved { daemon: self.name(), path, error: error.to_string() });
        }
    }

    /// Reports an exit, and chooses the file for the next start. Returns the delay before that start.
    fn on_exit(&mut self, exit: &Exit, uptime: Duration) -> Duration {
        let restart_delay = self.record_failure(exit.clone(), Some(uptime));
        let LocalDaemon { name, paths, conf, fallback, .. } = &self.daemon;
        let (Some(fallback), Some(full)) = (fallback, conf) else { return restart_delay };
        if uptime >= STABLE_UPTIME + fallback.first_samples || is_by_operator(exit) {
            return restart_delay;
        }
        let is_last_good_file = fallback.is_last_good_file();
        if self.choice.fallback().is_some() {
            // An old file can fail for a reason of its own, and only the full one may ever work again.
            if is_last_good_file {
                self.choice = FileChoice::Suspected;
            }
            return restart_delay;
        }
        self.choice.on_failure(fallback.conf(paths, full, exit));
        if self.choice.fallback().is_some() {
            // maestro needs several quick restarts to find a policy that crashes the daemon.
            if !is_last_good_file {
                self.failures = Failures::default();
            }
            self.recorder.emit(FallbackChosen {
                daemon: name.clone(),
                exit: exit.clone(),
                is_last_good_file,
                log: paths.log.clone(),
            });
        }
        restart_delay
    }

    /// Records that the process has exited or could not be started. Returns the delay before the next start.
    fn record_failure(&mut self, exit: Exit, uptime: Option<Duration>) -> Duration {
        self.write_pid(None);
        let LocalDaemon { name, paths, .. } = &self.daemon;
        // After a long uptime, the tail of the log does not explain the exit.
        let log_tail = if uptime.is_some_and(|uptime| uptime < STABLE_UPTIME) {
            last_lines(&paths.log, self.log_start_offset)
        } else {
            Vec::new()
        };
        if let Some(event) = self.failures.add(name, exit, uptime, log_tail) {
            self.recorder.emit(event);
        }
        self.failures.restart_delay()
    }

    /// Terminates a process with SIGTERM. Sends SIGKILL after a timeout, or on the operator's second stop request.
    async fn terminate(&mut self, process: &mut Process) {
        process.signal(Signal::SIGTERM);
        tokio::select! {
            _ = process.wait() => {}
            () = stop_requested(self.stop_requests, 2) => {}
            () = sleep(STOP_TIMEOUT) => self.recorder.emit(SigtermIgnored { daemon: self.name(), waited: STOP_TIMEOUT }),
        }
        process.signal(Signal::SIGKILL);
        match timeout(STOP_TIMEOUT, process.wait()).await {
            Ok(_) => self.write_pid(None),
            // The process may be blocked on an unresponsive file server, for example.
            Err(_) => self.recorder.emit(SigkillIgnored { daemon: self.name() }),
        }
    }

    fn name(&self) -> Name {
        self.daemon.name.clone()
    }

    fn write_pid(&mut self, pid: Option<u32>) {
        if let Err(error) = self.pid_file.set(pid) {
            let path = self.daemon.paths.pid.clone();
            self.recorder.emit(PidFileNotWritten { daemon: self.name(), path, error: error.to_string() });
        }
    }
}
