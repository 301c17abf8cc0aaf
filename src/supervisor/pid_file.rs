//! The pid file of a daemon. It identifies the daemon's process, and its lock shows that a maestro instance supervises
//! the daemon.

use std::fs::{self, File, OpenOptions, TryLockError};
use std::io::{self, Read, Seek, Write};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{anyhow, bail};

use super::private_file;

/// How long to wait for the lock. A newly forked child inherits open files, with their locks, until it calls `exec`.
const LOCK_TIMEOUT: Duration = Duration::from_secs(1);

/// A pid file that stays locked while this process supervises the daemon, which excludes other maestro instances.
/// Dropping this value removes the file, unless the file still contains a pid.
///
/// maestro writes the file instead of ldmsd: 4.4 writes none in the foreground, and the other versions would replace
/// the locked file.
#[derive(Debug)]
pub(super) struct PidFile {
    path: PathBuf,
    file: File,
    /// The pid that the file holds.
    pid: Option<u32>,
}

impl PidFile {
    /// Opens and locks the file, and reads the pid that an earlier run of maestro has left in it.
    ///
    /// # Errors
    /// Fails if the file cannot be opened, or if another maestro instance supervises the daemon.
    pub(super) fn lock(path: &Path) -> anyhow::Result<PidFile> {
        let failed = |error| anyhow!("cannot write {}: {error}", path.display());
        let start = Instant::now();
        loop {
            // The file must not be truncated before it is locked.
            let mut options = OpenOptions::new();
            let file = private_file::open(path, options.read(true).write(true).create(true).truncate(false));
            let file = file.map_err(failed)?;
            match file.try_lock() {
                // Some file systems do not support locks. Continue without a lock there.
                Ok(()) | Err(TryLockError::Error(_)) => {}
                Err(TryLockError::WouldBlock) if start.elapsed() < LOCK_TIMEOUT => {
                    thread::sleep(Duration::from_millis(10));
                    continue;
                }
                Err(TryLockError::WouldBlock) => {
                    bail!("{} is locked by another maestro or maestro_ctrl process", path.display())
                }
            }
            // The previous owner may have removed the file between the open and the lock.
            let inode = file.metadata().map_err(failed)?.ino();
            if fs::symlink_metadata(path).is_ok_and(|metadata| metadata.ino() == inode) {
                let pid = read_pid(&file);
                return Ok(PidFile { path: path.to_owned(), file, pid });
            }
        }
    }

    /// Returns the pid that an earlier run of maestro left in the file, without locking the file.
    pub(super) fn read(path: &Path) -> Option<u32> {
        read_pid(&private_file::open(path, OpenOptions::new().read(true)).ok()?)
    }

    /// Writes a pid, or empties the file.
    pub(super) fn set(&mut self, pid: Option<u32>) -> io::Result<()> {
        self.pid = pid;
        self.file.set_len(0)?;
        self.file.rewind()?;
        match pid {
            Some(pid) => writeln!(self.file, "{pid}"),
            None => Ok(()),
        }
    }
}

impl Drop for PidFile {
    fn drop(&mut self) {
        if self.pid.is_none() {
            // This fails if the file system is gone, but a leftover empty file is harmless.
            let _ = fs::remove_file(&self.path);
        }
    }
}

fn read_pid(mut file: &File) -> Option<u32> {
    let mut text = String::new();
    // If the content is not text, there is no pid.
    let _ = file.read_to_string(&mut text);
    text.trim().parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pid_file_outlives_its_writer_until_it_is_cleared() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("a.pid");
        let mut file = PidFile::lock(&path).unwrap();
        assert_eq!(file.pid, None);
        file.set(Some(12345)).unwrap();
        file.set(Some(77)).unwrap();
        assert_eq!(fs::read_to_string(&path).unwrap(), "77\n");
        drop(file);
        let mut file = PidFile::lock(&path).unwrap();
        assert_eq!(file.pid, Some(77));
        file.set(None).unwrap();
        drop(file);
        assert!(!path.exists());
    }

    #[test]
    fn lock_inherited_by_a_child_is_waited_for() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("a.pid");
        let inherited = PidFile::lock(&path).unwrap();
        let started = thread::spawn(move || {
            thread::sleep(Duration::from_millis(50));
            drop(inherited);
        });
        PidFile::lock(&path).unwrap();
        started.join().unwrap();
    }

    #[test]
    fn other_users_cannot_lock_the_file() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("a.pid");
        let _file = PidFile::lock(&path).unwrap();
        assert_eq!(fs::metadata(&path).unwrap().mode() & 0o777, 0o600);
    }

    #[test]
    fn invalid_content_yields_no_pid() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("a.pid");
        for text in [&b"-1"[..], b"12 13", b"\xff\xfe", b""] {
            fs::write(&path, text).unwrap();
            assert_eq!(PidFile::lock(&path).unwrap().pid, None, "{text:?}");
        }
    }
}
