//! Runs simulated daemons in a separate process with a private directory.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::process::{Command, Output, Stdio};
use std::time::Duration;

use maestro::simulation::testbed::{FreePort, Process, eventually, example};

/// The shared secret for `ovis` authentication.
pub(crate) const SECRET: &str = "correct-horse-battery";

/// A cluster configuration with one daemon that requires authentication.
const CLUSTER: &str = "
daemons:
  - names: d
    hosts: 127.0.0.1
    endpoints: [{ names: d-ep, ports: PORT, maestro_comm: true, xprt: sock, auth: { name: d, AUTH } }]
aggregators: [{ daemons: d, peers: [] }]
";

pub(crate) struct Simulation {
    pub(crate) dir: tempfile::TempDir,
    _process: Process,
    pub(crate) sampler: FreePort,
    pub(crate) aggregator: FreePort,
}

impl Simulation {
    /// Starts a sampler and an aggregator without authentication.
    pub(crate) async fn start(version: &str) -> Simulation {
        let (sampler, aggregator) = (FreePort::reserve(), FreePort::reserve());
        let daemons = [format!("sampler={}", sampler.endpoint()), format!("aggregator={}", aggregator.endpoint())];
        let arguments = ["--version", version, "--daemon", &daemons[0], "--daemon", &daemons[1]];
        Simulation::run(tempfile::tempdir().unwrap(), &arguments, sampler, aggregator).await
    }

    /// Starts only a sampler, with the plugin and options in `auth`. `SECRET` in `auth` stands for the secret file's
    /// path.
    pub(crate) async fn authenticating(version: &str, auth: &str) -> Simulation {
        let (sampler, aggregator, dir) = (FreePort::reserve(), FreePort::reserve(), tempfile::tempdir().unwrap());
        let (secret, yaml) = (dir.path().join("secret"), dir.path().join("cluster.yaml"));
        fs::write(&secret, format!("secretword={SECRET}\n")).unwrap();
        fs::set_permissions(&secret, fs::Permissions::from_mode(0o600)).unwrap();
        let auth = auth.replace("SECRET", secret.to_str().unwrap());
        fs::write(&yaml, CLUSTER.replace("PORT", &sampler.number().to_string()).replace("AUTH", &auth)).unwrap();
        let arguments = ["--version", version, "--ldms_config", yaml.to_str().unwrap()];
        Simulation::run(dir, &arguments, sampler, aggregator).await
    }

    async fn run(dir: tempfile::TempDir, arguments: &[&str], sampler: FreePort, aggregator: FreePort) -> Simulation {
        let mut command = Command::new(example("ldmsd_sim"));
        command.arg("up").arg("--dir").arg(dir.path()).args(arguments).stdout(Stdio::null());
        let process = Process::start(&mut command, "build it with `cargo build --example ldmsd_sim`");
        let ready = dir.path().join("ready");
        eventually("the simulation is ready", Duration::from_secs(20), async || ready.exists().then_some(())).await;
        Simulation { dir, _process: process, sampler, aggregator }
    }

    /// Sends a control command to the simulator.
    pub(crate) fn control(&self, subcommand: &str, arguments: &[&str]) -> Output {
        let mut command = Command::new(example("ldmsd_sim"));
        command.arg(subcommand).arg("--dir").arg(self.dir.path()).args(arguments).output().unwrap()
    }
}
