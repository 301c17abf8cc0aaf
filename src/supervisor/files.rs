//! Names the files of a supervised daemon, rotates its log, and reads the tail of the log.

use std::fs::{self, OpenOptions};
use std::io::{self, Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};

use super::private_file;
use crate::util::Name;
use crate::util::secrets::{hide, is_secret};

/// The number of bytes that are read from the end of a log.
const TAIL_BYTES: u64 = 8192;
/// The number of log lines that are shown. Each is truncated to [`MAX_LINE_CHARACTERS`].
const TAIL_LINES: usize = 5;
const MAX_LINE_CHARACTERS: usize = 300;

/// The paths of a daemon's files.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct DaemonPaths {
    pub(super) conf: PathBuf,
    /// The last file with which an unmanaged daemon ran, and the one before.
    pub(super) good_conf: PathBuf,
    pub(super) older_conf: PathBuf,
    pub(super) log: PathBuf,
    pub(super) pid: PathBuf,
}

impl DaemonPaths {
    pub(super) fn of(directory: &Path, daemon: &Name) -> DaemonPaths {
        let stem = daemon.file_stem();
        let path = |extension: &str| directory.join(format!("{stem}.{extension}"));
        DaemonPaths {
            conf: path("conf"),
            good_conf: path("conf.good"),
            older_conf: path("conf.good.1"),
            log: path("log"),
            pid: path("pid"),
        }
    }
}

/// Rotates a log that is larger than `max_bytes` to `NAME.log.1`. The daemon keeps the file open, so the log is copied
/// and then truncated. Anything that the daemon writes between those two steps is lost.
///
/// # Errors
/// Fails if the log cannot be copied. The log is then left unchanged.
pub(super) fn rotate_log(log: &Path, max_bytes: u64) -> io::Result<()> {
    if fs::metadata(log).map_or(0, |metadata| metadata.len()) <= max_bytes {
        return Ok(());
    }
    let mut current = private_file::open(log, OpenOptions::new().read(true).write(true))?;
    let rotated = log.with_extension("log.1");
    let mut copy = private_file::open(&rotated, OpenOptions::new().write(true).create(true).truncate(true))?;
    io::copy(&mut current, &mut copy)?;
    current.set_len(0)
}

/// Returns the last lines of a log, ignoring everything before byte `start`. Control characters are replaced, so that
/// they cannot reach a terminal.
pub(super) fn last_lines(path: &Path, start: u64) -> Vec<String> {
    let text = read_tail(path, start).unwrap_or_default();
    let mut lines: Vec<String> = text
        .lines()
        .rev()
        .filter(|line| !line.trim().is_empty())
        .take(TAIL_LINES)
        .map(|line| {
            let visible = |character: char| if character.is_control() { ' ' } else { character };
            // ldmsd quotes the line of its file that it rejects.
            hide(line.trim(), is_secret).chars().take(MAX_LINE_CHARACTERS).map(visible).collect()
        })
        .collect();
    lines.reverse();
    lines
}

fn read_tail(path: &Path, start: u64) -> io::Result<String> {
    let mut file = fs::File::open(path)?;
    let length = file.metadata()?.len();
    // A log that has shrunk was truncated in the meantime.
    let start = if start > length { 0 } else { start };
    let from = start.max(length.saturating_sub(TAIL_BYTES));
    file.seek(SeekFrom::Start(from))?;
    let mut bytes = Vec::new();
    file.take(TAIL_BYTES).read_to_end(&mut bytes)?;
    let text = String::from_utf8_lossy(&bytes);
    Ok(match (from > start, text.split_once('\n')) {
        // The first line is incomplete.
        (true, Some((_, whole))) => whole.to_owned(),
        _ => text.into_owned(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_daemon_has_files_of_its_own() {
        let conf = |name: &str| DaemonPaths::of(Path::new("/d"), &name.into()).conf;
        assert_eq!(conf("node-1"), Path::new("/d/node-1.conf"));
        assert_eq!(conf("node-1/rdma"), Path::new("/d/node-1%2Frdma.conf"));
        assert_ne!(conf("a/b"), conf("a%2Fb"));
        assert_eq!(conf("..").parent(), Some(Path::new("/d")));
    }

    #[test]
    fn long_log_is_rotated_and_its_copy_is_kept() {
        use std::io::Write as _;
        let directory = tempfile::tempdir().unwrap();
        let log = directory.path().join("agg-1.log");
        let mut daemon = OpenOptions::new().append(true).create(true).open(&log).unwrap();
        for (line, kept) in
            [("first\n", None), ("second\n", Some("first\nsecond\n")), ("third\n", Some("first\nsecond\n"))]
        {
            daemon.write_all(line.as_bytes()).unwrap();
            rotate_log(&log, 10).unwrap();
            assert_eq!(fs::read_to_string(directory.path().join("agg-1.log.1")).ok().as_deref(), kept);
        }
        assert_eq!(fs::read_to_string(&log).unwrap(), "third\n");
    }

    #[test]
    fn last_lines_exclude_earlier_runs() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("a.log");
        assert!(last_lines(&path, 0).is_empty());
        fs::write(&path, "of an earlier run\nfirst\n\n second\x1b[31m\n").unwrap();
        assert_eq!(last_lines(&path, 18), ["first", "second [31m"]);
        assert_eq!(last_lines(&path, 1000).len(), 3, "it was emptied meanwhile");
        let many: String = (0..1000).map(|line| format!("line {line} {}\n", "x".repeat(500))).collect();
        fs::write(&path, many).unwrap();
        let lines = last_lines(&path, 0);
        assert_eq!((lines.len(), lines[4].chars().count()), (5, 300));
        assert!(lines[0].starts_with("line 995 ") && lines[4].starts_with("line 999 "), "{lines:?}");
    }
}
