//! A temporary directory in which a test runs programs.

use std::ffi::OsStr;
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::process::{Command, Output};

use tempfile::TempDir;

#[derive(Debug)]
pub struct Workspace(TempDir);

impl Workspace {
    pub fn create() -> Workspace {
        Workspace(tempfile::tempdir().unwrap())
    }

    pub fn path(&self, file: &str) -> PathBuf {
        self.0.path().join(file)
    }

    pub fn write(&self, file: &str, content: impl AsRef<[u8]>) {
        fs::create_dir_all(self.path(file).parent().unwrap()).unwrap();
        fs::write(self.path(file), content).unwrap();
    }

    pub fn write_executable(&self, file: &str, content: &str) {
        self.write(file, content);
        fs::set_permissions(self.path(file), fs::Permissions::from_mode(0o755)).unwrap();
    }

    /// Returns a command that runs in the directory, keeps its state there, and ignores the user's own maestro settings.
    pub fn command(&self, program: impl AsRef<OsStr>) -> Command {
        let mut command = Command::new(program);
        command.current_dir(self.0.path());
        command.env_remove("STATE_DIRECTORY").env("XDG_STATE_HOME", self.path("state"));
        command.env_remove("MAESTRO_ADDRESS").env_remove("MAESTRO_CLUSTER").env_remove("MAESTRO_PREFIX");
        command
    }
}

/// The exit code and output of a process that has exited.
#[derive(Debug)]
pub struct Finished {
    pub code: Option<i32>,
    pub stdout: String,
    pub stderr: String,
}

impl From<Output> for Finished {
    fn from(output: Output) -> Finished {
        let text = |bytes| String::from_utf8(bytes).unwrap();
        Finished { code: output.status.code(), stdout: text(output.stdout), stderr: text(output.stderr) }
    }
}

impl Finished {
    /// Asserts the exit status, and that standard error contains each text.
    #[track_caller]
    pub fn assert(&self, code: i32, texts: &[&str]) {
        let Finished { stdout, stderr, .. } = self;
        assert_eq!(self.code, Some(code), "expected {texts:?}\n{stdout:.2000}\n{stderr:.2000}");
        for text in texts {
            assert!(stderr.contains(text), "no {text:?} in:\n{stderr:.2000}");
        }
    }
}
