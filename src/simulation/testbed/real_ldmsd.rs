//! Runs a real ldmsd on the loopback address, with only the configuration that a test provides.

use std::env;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use super::{FreePort, Process, eventually};
use crate::ldmsd::auth::{Auth, AuthMethod};
use crate::ldmsd::{self, Build, Client, ConnectOptions, LdmsVersion, Numbering, Verb};

/// A daemon that does not respond within this time counts as hung.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

/// A daemon of the installation that `MAESTRO_TEST_LDMSD` names.
pub struct RealDaemon {
    port: FreePort,
    process: Process,
    dir: tempfile::TempDir,
}

/// Returns the path of the ldmsd to test against. Tests that call this function are marked `#[ignore]`.
///
/// # Panics
///
/// Panics if `MAESTRO_TEST_LDMSD` is not set.
pub fn real_ldmsd() -> PathBuf {
    env::var_os("MAESTRO_TEST_LDMSD")
        .expect("this test needs an ldmsd: set MAESTRO_TEST_LDMSD to its path, such as /opt/ovis/sbin/ldmsd")
        .into()
}

impl RealDaemon {
    /// Starts a daemon with `arguments` added to the standard ones. Does not wait until it is ready.
    pub fn start(program: &Path, arguments: &[&str]) -> RealDaemon {
        let port = FreePort::reserve();
        let dir = tempfile::tempdir().expect("a directory for the daemon");
        let mut command = RealDaemon::command(program, port.number(), dir.path());
        command.args(arguments);
        let process = Process::start(&mut command, "MAESTRO_TEST_LDMSD has to name an ldmsd");
        RealDaemon { port, process, dir }
    }

    /// Returns the command for a daemon that listens on a loopback port, and keeps its files in `dir`.
    pub fn command(program: &Path, port: u16, dir: &Path) -> Command {
        let mut command = Command::new(program);
        command.args(["-F", "-x", &format!("sock:{port}:127.0.0.1")]);
        command.arg("-l").arg(dir.join("log")).arg("-r").arg(dir.join("pid"));
        // Unlike a first `-m`, the variable yields to the caller's `-m`.
        command.env("LDMSD_MEM_SZ", "64m");
        command.envs(environment(program)).current_dir(dir).stdout(Stdio::null()).stderr(Stdio::null());
        command
    }

    /// Waits until a daemon without authentication accepts commands. The client also sends those that crash it.
    pub async fn connect(&self) -> Client {
        let auth = Auth { domain: "none".into(), method: AuthMethod::None };
        let options = ConnectOptions::new("127.0.0.1", self.port(), auth);
        let options = ConnectOptions { allow_hazards: true, request_timeout: REQUEST_TIMEOUT, ..options };
        eventually("the daemon accepts commands", 3 * REQUEST_TIMEOUT, async || {
            let mut client = Client::connect(options.clone()).await.ok()?;
            client.request(ldmsd::Command::new(Verb::CfgCntr)).await.ok()?.is_ok().then_some(client)
        })
        .await
    }

    /// Starts a daemon to find out which build an ldmsd is.
    pub async fn build(program: &Path) -> Build {
        let daemon = RealDaemon::start(program, &[]);
        let mut client = daemon.connect().await;
        if client.numbering() == Numbering::V44 {
            return Build::V44;
        }
        let responses = client.request_all(Build::queries().into(), REQUEST_TIMEOUT).await.expect("responses");
        Build::identify(&responses[0], &responses[1]).expect("a daemon that is not busy")
    }

    pub async fn version(program: &Path) -> LdmsVersion {
        RealDaemon::build(program).await.line
    }

    /// Returns the release of an ldmsd, such as `4.5.3`. LDMS 4.4 reports its release only on the command line.
    pub fn release(program: &Path) -> String {
        let output = Command::new(program).arg("-V").envs(environment(program)).output().expect("an ldmsd");
        let text = String::from_utf8_lossy(&output.stdout);
        text.lines().find_map(|line| line.strip_prefix("LDMSD Version: ")).expect("the output of -V").to_owned()
    }

    /// Returns the command for another program of the installation, such as `ldms_ls`.
    pub fn tool(ldmsd: &Path, name: &str) -> Command {
        let mut command = Command::new(ldmsd.with_file_name(name));
        command.envs(environment(ldmsd));
        command
    }

    pub fn pid(&self) -> u32 {
        self.process.id()
    }

    pub fn port(&self) -> u16 {
        self.port.number()
    }

    /// Returns a temporary directory that is removed when the daemon is dropped.
    pub fn dir(&self) -> &Path {
        self.dir.path()
    }

    pub fn is_running(&mut self) -> bool {
        self.process.is_running()
    }

    /// Sends a signal, such as `STOP`, to the daemon.
    pub fn signal(&self, name: &str) {
        self.process.signal(name);
    }

    pub fn log(&self) -> String {
        std::fs::read_to_string(self.dir.path().join("log")).unwrap_or_default()
    }
}

/// Returns the library path variables for an installation outside the system directories, except those already set.
fn environment(program: &Path) -> Vec<(&'static str, PathBuf)> {
    let Some(prefix) = program.parent().and_then(Path::parent) else { return Vec::new() };
    let libraries = ["lib64", "lib"].map(|name| prefix.join(name));
    let Some(libraries) = libraries.into_iter().find(|path| path.join("ovis-ldms").exists()) else { return Vec::new() };
    let plugins = libraries.join("ovis-ldms");
    [
        ("LD_LIBRARY_PATH", libraries.clone()),
        ("LDMS_AUTH_LIBPATH", libraries),
        ("ZAP_LIBPATH", plugins.clone()),
        ("LDMSD_PLUGIN_LIBPATH", plugins),
    ]
    .into_iter()
    .filter(|(name, _)| env::var_os(name).is_none())
    .collect()
}
