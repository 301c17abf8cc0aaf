//! A private munged for tests, with its own key and socket. It is independent of the host's munged.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::time::Duration;

use super::{Process, eventually};

/// Where packages and source builds install munged. The `PATH` of an ordinary user lacks the `sbin` directories.
const PROGRAM_PATHS: [&str; 3] = ["/usr/sbin/munged", "/usr/bin/munged", "/usr/local/sbin/munged"];

/// A running munged. Dropping it stops the process.
pub struct Munged {
    _process: Process,
    dir: tempfile::TempDir,
}

impl Munged {
    /// Starts a munged with a random key, and waits until it listens.
    ///
    /// # Panics
    ///
    /// Panics if munged is not installed.
    pub async fn start() -> Munged {
        let program = PROGRAM_PATHS
            .iter()
            .find(|path| fs::metadata(path).is_ok())
            .expect("this test needs munged (Debian: apt-get install munge)");
        let dir = tempfile::tempdir().expect("a directory for munged");
        // munged requires its socket to be accessible to all users.
        fs::set_permissions(dir.path(), Permissions::from_mode(0o755)).expect("permissions for munged");
        let file = |name: &str| dir.path().join(name);
        let key: Vec<u8> = std::iter::repeat_with(rand::random).take(128).collect();
        fs::write(file("key"), key).expect("a key for munged");
        fs::set_permissions(file("key"), Permissions::from_mode(0o600)).expect("permissions for the key");
        let mut command = Command::new(program);
        command.args(["--foreground", "--force"]);
        for (option, name) in
            [("socket", "socket"), ("key-file", "key"), ("pid-file", "pid"), ("seed-file", "seed"), ("log-file", "log")]
        {
            command.arg(format!("--{option}={}", file(name).display()));
        }
        command.stdout(Stdio::null()).stderr(Stdio::null());
        let process = Process::start(&mut command, "install the package munge");
        let munged = Munged { _process: process, dir };
        let connectable = || std::os::unix::net::UnixStream::connect(munged.socket()).ok();
        eventually("munged listens", Duration::from_secs(20), async || connectable()).await;
        munged
    }

    pub fn socket(&self) -> PathBuf {
        self.dir.path().join("socket")
    }
}
