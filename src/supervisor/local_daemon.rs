//! Describes a daemon that is supervised on this host: its command line, its files and its fallback.

use std::path::Path;
use std::{env, fs};

use anyhow::Context;

use super::files::DaemonPaths;
use super::pid_file::PidFile;
use super::process::Process;
use super::{Fallback, Launch, LdmsdProgram};
use crate::config::model::Daemon;
use crate::desired::startup::default_memory_variable;
use crate::util::Name;

/// A daemon to supervise on this host, and its files.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct LocalDaemon {
    pub(super) name: Name,
    pub(super) launch: Launch,
    pub(super) paths: DaemonPaths,
    /// The contents of the daemon's configuration file, or `None` if it starts without one.
    pub(super) conf: Option<String>,
    /// Only a daemon with a configuration file has a fallback.
    pub(super) fallback: Option<Fallback>,
}

impl LocalDaemon {
    /// Describes a daemon that starts from a configuration file with the text `conf`. All its files are in `directory`,
    /// an absolute path: `NAME.conf`, `NAME.log`, `NAME.pid`. `host_name` is the value of `${HOSTNAME}` for the
    /// configuration, if the environment has none.
    pub(crate) fn with_file(
        program: &LdmsdProgram,
        directory: &Path,
        daemon: &Daemon,
        host_name: Option<&str>,
        conf: String,
        fallback: Fallback,
    ) -> LocalDaemon {
        let paths = DaemonPaths::of(directory, &daemon.name);
        let launch = Launch::with_file(program, daemon, &paths.conf, &paths.log);
        LocalDaemon { conf: Some(conf), fallback: Some(fallback), ..LocalDaemon::new(daemon, launch, paths, host_name) }
    }

    /// Describes a daemon that only listens and waits for maestro to configure it; see [`Launch::bare`]. Returns `None`
    /// if the daemon has no control endpoint.
    pub(crate) fn bare(
        program: &LdmsdProgram,
        directory: &Path,
        daemon: &Daemon,
        host_name: Option<&str>,
    ) -> Option<LocalDaemon> {
        let paths = DaemonPaths::of(directory, &daemon.name);
        let launch = Launch::bare(program, daemon, &paths.log)?;
        Some(LocalDaemon::new(daemon, launch, paths, host_name))
    }

    /// Returns the process that an earlier run of maestro started for this daemon, if it is still running.
    pub(super) fn adoptable_process(&self) -> Option<Process> {
        let LocalDaemon { launch, paths, conf, .. } = self;
        let is_unchanged = |conf: &String| fs::read(&paths.conf).is_ok_and(|current| current == conf.as_bytes());
        Process::adopt(PidFile::read(&paths.pid)?, launch, &paths.log, conf.as_ref().is_none_or(is_unchanged))
    }

    /// Locks the daemon's pid file. Blocks for up to a second.
    ///
    /// # Errors
    /// Fails if the file cannot be written, or if another maestro instance supervises the daemon.
    pub(super) fn claim(self) -> anyhow::Result<ClaimedDaemon> {
        let pid_file = PidFile::lock(&self.paths.pid).with_context(|| format!("cannot supervise {}", self.name))?;
        Ok(ClaimedDaemon { daemon: self, pid_file })
    }

    fn new(daemon: &Daemon, mut launch: Launch, paths: DaemonPaths, host_name: Option<&str>) -> LocalDaemon {
        if let Some(host_name) = host_name {
            launch = launch.with_default("HOSTNAME", host_name);
        }
        // The set memory size is passed in the environment. Changing the command line or the configuration file would
        // restart a running daemon.
        if let Some((variable, size)) = default_memory_variable(daemon)
            && env::var_os(variable).is_none()
        {
            launch = launch.with_default(variable, size);
        }
        LocalDaemon { name: daemon.name.clone(), launch, paths, conf: None, fallback: None }
    }
}

/// A daemon that no other process supervises.
#[derive(Debug)]
pub(super) struct ClaimedDaemon {
    pub(super) daemon: LocalDaemon,
    pub(super) pid_file: PidFile,
}
