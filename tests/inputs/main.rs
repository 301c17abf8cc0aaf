//! How the programs and the shipped scripts handle unusual input. These tests run the real binaries and shells.

#![expect(clippy::unwrap_used, reason = "what fails in a test fails the test")]

#[path = "../golden/compare.rs"]
#[expect(unreachable_pub, reason = "it belongs to several test programs")]
mod compare;
mod completion;
mod data_loss;
mod import;
mod lint;
mod notifiers;
mod sizes;
mod warnings;
mod yaml_parser;

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};

use tempfile::TempDir;

/// A valid cluster configuration without warnings.
const CLUSTER: &str = "\
daemons:
  - names: &nodes node-[1-4]
    hosts: host-[1-4]
    endpoints: [ { ports: 411, maestro_comm: true } ]
    environment:
      RACK: r1
  - { names: agg, hosts: agg, endpoints: [ { ports: 412, maestro_comm: true } ] }
aggregators:
  - { daemons: agg, peers: [ { daemons: *nodes, updaters: [ { interval: 1s } ] } ] }
samplers:
  - { daemons: *nodes, plugins: [ meminfo ] }
plugins:
  meminfo: { interval: 1s }
  csv: { plugin: store_csv, config: { path: /data } }
stores:
  memory: { daemons: agg, plugin: csv, container: site, schema: meminfo }
";

/// A temporary working directory.
struct Sandbox(TempDir);

struct Outcome {
    code: Option<i32>,
    stdout: String,
    stderr: String,
}

impl Sandbox {
    fn new() -> Sandbox {
        Sandbox(tempfile::tempdir().unwrap())
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn write(&self, name: &str, content: impl AsRef<[u8]>) {
        fs::create_dir_all(self.path(name).parent().unwrap()).unwrap();
        fs::write(self.path(name), content).unwrap();
    }

    /// Writes a shell script into a directory that is first in `PATH`.
    fn stub(&self, name: &str, script: &str) {
        let name = format!("bin/{name}");
        self.write(&name, format!("#!/bin/sh\n{script}\n"));
        fs::set_permissions(self.path(&name), fs::Permissions::from_mode(0o755)).unwrap();
    }

    /// Runs a bash command with both programs in `PATH`, and with `$REPOSITORY` set.
    fn run(&self, command: &str) -> Outcome {
        let programs = Path::new(env!("CARGO_BIN_EXE_maestro_ctrl")).parent().unwrap();
        let path = format!("{}:{}:{}", self.path("bin").display(), programs.display(), std::env::var("PATH").unwrap());
        let Output { status, stdout, stderr } = Command::new("bash")
            .args(["-c", command])
            .current_dir(self.0.path())
            .env("PATH", path)
            .env("REPOSITORY", env!("CARGO_MANIFEST_DIR"))
            .env("XDG_STATE_HOME", self.path("state"))
            .env_remove("MAESTRO_ADDRESS")
            .stdin(Stdio::null())
            .output()
            .unwrap();
        let text = |bytes| String::from_utf8(bytes).unwrap();
        Outcome { code: status.code(), stdout: text(stdout), stderr: text(stderr) }
    }

    /// Like [`Sandbox::run`], with limits on memory and processor time. These do not depend on the load of the machine.
    fn run_bounded(&self, megabytes: usize, command: &str) -> Outcome {
        self.run(&format!("ulimit -v {} -t 30; {command}", megabytes * 1024))
    }

    fn check(&self, yaml: &str) -> Outcome {
        self.write("c.yaml", yaml);
        self.run("maestro_ctrl --ldms_config c.yaml --check")
    }
}

impl Outcome {
    /// Asserts the exit status, and that standard error contains each text.
    #[track_caller]
    fn assert(&self, code: i32, texts: &[&str]) {
        let Outcome { stdout, stderr, .. } = self;
        assert_eq!(self.code, Some(code), "expected {texts:?}\n{stdout:.2000}\n{stderr:.2000}");
        for text in texts {
            assert!(stderr.contains(text), "no {text:?} in:\n{stderr:.2000}");
        }
    }
}

#[track_caller]
fn assert_no_control_characters(text: &str) {
    assert!(!text.contains(|character: char| character.is_control() && character != '\n'), "{text:?}");
}
