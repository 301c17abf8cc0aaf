//! The pid file of a daemon: it names the daemon's process, and its lock shows that we keep the daemon.

use std::fs::{self, File, OpenOptions, TryLockError};
use std::io::{self, Read, Seek, Write};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{anyhow, bail};

use super::private_file;

/// A process that was started just now has our files, with their locks, until it runs its own program.
const INHERITED_FOR: Duration = Duration::from_secs(1);

/// A pid file that is locked as long as we keep the daemon, so that no other maestro keeps it too. Dropping this value
/// removes the file, unless the file still names a process.
///
/// ldmsd is not asked to write the file: 4.4 writes none while it is in the foreground, and the other versions would
/// replace the locked file.
#[derive(Debug)]
pub(super) struct PidFile {
    path: PathBuf,
    file: File,
    /// The pid that the file holds.
    pid: Option<u32>,
}

impl PidFile {
    /// Opens and locks the file, and reads the pid that an earlier run has left in it.
    ///
    /// # Errors
    /// The file cannot be opened, or another maestro keeps the daemon.
    pub(super) fn take(path: &Path) -> anyhow::Result<PidFile> {
        let failed = |error| anyhow!("cannot write {}: {error}", path.display());
        let begun = Instant::now();
        loop {
            // Nothing is truncated before the lock is ours.
            let mut options = OpenOptions::new();
            let file = private_file::open(path, options.read(true).write(true).create(true).truncate(false));
            let file = file.map_err(failed)?;
            match file.try_lock() {
                // Some file systems have no locks; there we go on without one.
                Ok(()) | Err(TryLockError::Error(_)) => {}
                Err(TryLockError::WouldBlock) if begun.elapsed() < INHERITED_FOR => {
                    thread::sleep(Duration::from_millis(10));
                    continue;
                }
                Err(TryLockError::WouldBlock) => {
                    bail!("{} is locked by another maestro or maestro_ctrl process", path.display())
                }
            }
            // The maestro that had the file before may have removed it after we opened it and before we locked it.
            let inode = file.metadata().map_err(failed)?.ino();
            if fs::symlink_metadata(path).is_ok_and(|metadata| metadata.ino() == inode) {
                let pid = pid_in(&file);
                return Ok(PidFile { path: path.to_owned(), file, pid });
            }
        }
    }

    /// The process that the file of an earlier run names.
    pub(super) fn read(path: &Path) -> Option<u32> {
        pid_in(&private_file::open(path, OpenOptions::new().read(true)).ok()?)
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
            // This may fail, if the file system is gone; an empty file misleads nobody.
            let _ = fs::remove_file(&self.path);
        }
    }
}

fn pid_in(mut file: &File) -> Option<u32> {
    let mut text = String::new();
    // If the content is not text, there is no pid.
    let _ = file.read_to_string(&mut text);
    text.trim().parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pid_outlives_the_one_who_wrote_it_until_the_process_is_gone() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("a.pid");
        let mut file = PidFile::take(&path).unwrap();
        assert_eq!(file.pid, None);
        file.set(Some(12345)).unwrap();
        file.set(Some(77)).unwrap();
        assert_eq!(fs::read_to_string(&path).unwrap(), "77\n");
        drop(file);
        let mut file = PidFile::take(&path).unwrap();
        assert_eq!(file.pid, Some(77));
        file.set(None).unwrap();
        drop(file);
        assert!(!path.exists());
    }

    #[test]
    fn a_lock_that_a_process_has_until_it_runs_its_own_program_is_waited_for() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("a.pid");
        let inherited = PidFile::take(&path).unwrap();
        let started = thread::spawn(move || {
            thread::sleep(Duration::from_millis(50));
            drop(inherited);
        });
        PidFile::take(&path).unwrap();
        started.join().unwrap();
    }

    #[test]
    fn nobody_else_can_lock_the_file() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("a.pid");
        let _file = PidFile::take(&path).unwrap();
        assert_eq!(fs::metadata(&path).unwrap().mode() & 0o777, 0o600);
    }

    #[test]
    fn what_is_no_pid_is_none() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("a.pid");
        for text in [&b"-1"[..], b"12 13", b"\xff\xfe", b""] {
            fs::write(&path, text).unwrap();
            assert_eq!(PidFile::take(&path).unwrap().pid, None, "{text:?}");
        }
    }
}
