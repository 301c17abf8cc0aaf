//! Runs a real ldmsd on the loopback address, with only the configuration that a test provides.

use std::env;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use super::{FreePort, Process};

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
        let mut command = Command::new(program);
        command.args(["-F", "-m", "64m", "-x", &format!("sock:{}:127.0.0.1", port.number())]).args(arguments);
        command.arg("-l").arg(dir.path().join("log")).arg("-r").arg(dir.path().join("pid"));
        command.envs(environment(program)).current_dir(dir.path()).stdout(Stdio::null()).stderr(Stdio::null());
        let process = Process::start(&mut command, "MAESTRO_TEST_LDMSD has to name an ldmsd");
        RealDaemon { port, process, dir }
    }

    /// Returns the release of an ldmsd, such as `4.5.3`. LDMS 4.4 reports its release only on the command line.
    pub fn release(program: &Path) -> String {
        let output = Command::new(program).arg("-V").envs(environment(program)).output().expect("an ldmsd");
        let text = String::from_utf8_lossy(&output.stdout);
        text.lines().find_map(|line| line.strip_prefix("LDMSD Version: ")).expect("the output of -V").to_owned()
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
