//! Runs shell commands that use the programs or the shipped scripts, without a cluster.

use std::path::{Path, PathBuf};
use std::process::Stdio;

use maestro::simulation::testbed::{Finished, Workspace};

/// A temporary working directory.
pub(crate) struct Sandbox(Workspace);

impl Sandbox {
    pub(crate) fn new() -> Sandbox {
        Sandbox(Workspace::create())
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.0.path(name)
    }

    pub(crate) fn write(&self, name: &str, content: impl AsRef<[u8]>) {
        self.0.write(name, content);
    }

    /// Writes a shell script into a directory that is first in `PATH`.
    pub(crate) fn stub(&self, name: &str, script: &str) {
        self.0.write_executable(&format!("bin/{name}"), &format!("#!/bin/sh\n{script}\n"));
    }

    /// Runs a bash command with both programs in `PATH`, and with `$REPOSITORY` set.
    pub(crate) fn run(&self, command: &str) -> Finished {
        let programs = Path::new(env!("CARGO_BIN_EXE_maestro_ctrl")).parent().unwrap();
        let path = format!("{}:{}:{}", self.path("bin").display(), programs.display(), std::env::var("PATH").unwrap());
        let mut shell = self.0.command("bash");
        shell.args(["-c", command]).env("PATH", path).env("REPOSITORY", env!("CARGO_MANIFEST_DIR"));
        shell.stdin(Stdio::null()).output().unwrap().into()
    }

    /// Like [`Sandbox::run`], with limits on memory and processor time. The time is generous, because a debug build
    /// needs half a minute for the densest inputs on a busy machine.
    pub(crate) fn run_bounded(&self, megabytes: usize, command: &str) -> Finished {
        self.run(&format!("ulimit -v {} -t 120; {command}", megabytes * 1024))
    }

    pub(crate) fn check(&self, yaml: &str) -> Finished {
        self.write("c.yaml", yaml);
        self.run("maestro_ctrl --ldms_config c.yaml --check")
    }
}

#[track_caller]
pub(crate) fn assert_no_control_characters(text: &str) {
    assert!(!text.contains(|character: char| character.is_control() && character != '\n'), "{text:?}");
}
