//! A temporary directory in which a test runs programs.

use std::ffi::OsStr;
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::process::{Command, Output};

use tempfile::TempDir;

/// The variables with which a user's environment would change what a program does or prints.
const USER_SETTINGS: [&str; 8] = [
    "STATE_DIRECTORY",
    "MAESTRO_ADDRESS",
    "MAESTRO_CLUSTER",
    "MAESTRO_PREFIX",
    "NOTIFY_SOCKET",
    "CLICOLOR_FORCE",
    "COLUMNS",
    "LANGUAGE",
];

#[derive(Debug)]
pub struct Workspace(TempDir);

impl Workspace {
    pub fn create() -> Workspace {
        Workspace(tempfile::tempdir().unwrap())
    }

    pub fn path(&self, file: &str) -> PathBuf {
        self.0.path().join(file)
    }

    /// Writes a file with the mode 644, whatever the umask is.
    pub fn write(&self, file: &str, content: impl AsRef<[u8]>) {
        fs::create_dir_all(self.path(file).parent().unwrap()).unwrap();
        fs::write(self.path(file), content).unwrap();
        fs::set_permissions(self.path(file), fs::Permissions::from_mode(0o644)).unwrap();
    }

    pub fn write_executable(&self, file: &str, content: &str) {
        self.write(file, content);
        fs::set_permissions(self.path(file), fs::Permissions::from_mode(0o755)).unwrap();
    }

    /// Returns a command that runs in the directory, keeps its state there, and ignores the user's own settings.
    pub fn command(&self, program: impl AsRef<OsStr>) -> Command {
        let mut command = Command::new(program);
        command.current_dir(self.0.path());
        for variable in USER_SETTINGS {
            command.env_remove(variable);
        }
        command.env("XDG_STATE_HOME", self.path("state")).env("LC_ALL", "C.UTF-8").env("no_proxy", "*");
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
