//! Watches a configuration file by polling, for running without etcd.

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use tokio::sync::mpsc;
use tokio::task::spawn_blocking;
use tokio::time::{MissedTickBehavior, interval};

use crate::util::input::{self, SizeLimit};

/// How often the file is polled. Each poll reads the whole file, because a configuration is small and modification
/// times are coarse on some file systems.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FileEvent {
    /// The file has changed, and these are its full contents.
    Changed(Vec<u8>),
    /// The file cannot be read, for this reason. Reported once, while polling continues.
    Unreadable(String),
}

/// Watches a file until the receiver is dropped. The first event is the current state of the file. A later change is
/// reported only when two consecutive polls, a second apart, agree, because an editor may still be writing.
///
/// Needs a running tokio runtime.
pub(crate) fn watch_file(path: impl Into<PathBuf>) -> mpsc::Receiver<FileEvent> {
    watch_file_every(POLL_INTERVAL, path.into())
}

fn watch_file_every(period: Duration, path: PathBuf) -> mpsc::Receiver<FileEvent> {
    let (events, receiver) = mpsc::channel(1);
    tokio::spawn(async move {
        let mut debouncer = Debouncer::default();
        let mut ticks = interval(period);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            tokio::select! {
                () = events.closed() => return,
                _ = ticks.tick() => {}
            }
            if let Some(event) = debouncer.on_poll(read_file(&path).await)
                && events.send(event).await.is_err()
            {
                return;
            }
        }
    });
    receiver
}

pub async fn read_file(path: &Path) -> FileEvent {
    let file = path.to_owned();
    let bytes = spawn_blocking(move || input::read_file(&file, SizeLimit::CONFIGURATION)).await;
    match bytes.map_err(io::Error::other).flatten() {
        Ok(bytes) => FileEvent::Changed(bytes),
        Err(error) if error.kind() == std::io::ErrorKind::PermissionDenied => FileEvent::Unreadable(format!(
            "cannot read {}: {error}. Even as root, maestro.service cannot read home directories or the private files \
             of other users",
            path.display()
        )),
        Err(error) => FileEvent::Unreadable(format!("cannot read {}: {error}", path.display())),
    }
}

#[derive(Debug, Default)]
struct Debouncer {
    /// The last event that was sent to the receiver.
    reported: Option<FileEvent>,
    /// The result of the last poll.
    last: Option<FileEvent>,
}

impl Debouncer {
    /// Records the poll result `now`, and returns the event to send, if any.
    fn on_poll(&mut self, now: FileEvent) -> Option<FileEvent> {
        let is_first = self.reported.is_none();
        let is_settled = self.last.as_ref() == Some(&now);
        let is_known = self.reported.as_ref() == Some(&now);
        self.last = Some(now.clone());
        if is_known || !(is_first || is_settled) {
            return None;
        }
        self.reported = Some(now.clone());
        Some(now)
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    /// Returns the event after each poll, or `.` for none. A letter stands for file contents, `-` for a missing file.
    fn reported(polls: &str) -> String {
        let mut state = Debouncer::default();
        let event = |letter| match letter {
            '-' => FileEvent::Unreadable("no such file".to_owned()),
            letter => FileEvent::Changed(String::from(letter).into()),
        };
        let letter = |reported| match reported {
            None => '.',
            Some(FileEvent::Unreadable(_)) => '-',
            Some(FileEvent::Changed(bytes)) => char::from(bytes[0]),
        };
        polls.chars().map(|poll| letter(state.on_poll(event(poll)))).collect()
    }

    #[test]
    fn change_is_reported_once_it_is_stable() {
        for (polls, expected, why) in [
            ("aa", "a.", "the first look is told at once"),
            ("--", "-.", "also where there is no file"),
            ("abccc", "a..c.", "a text that still changes is not whole"),
            ("a-aa", "a...", "a file that is replaced is not missing"),
            ("a--aa", "a.-.a", "a file that comes back is told"),
        ] {
            assert_eq!(reported(polls), expected, "{why}");
        }
    }

    #[tokio::test]
    async fn follows_a_file_on_disk() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("cluster.yaml");
        let mut events = watch_file_every(Duration::from_millis(5), path.clone());
        assert_matches!(events.recv().await, Some(FileEvent::Unreadable(reason)) if reason.contains("cluster.yaml"));
        std::fs::write(&path, "daemons:\n").unwrap();
        assert_eq!(events.recv().await, Some(FileEvent::Changed("daemons:\n".into())));
        std::fs::write(&path, "daemons: []\n").unwrap();
        assert_eq!(events.recv().await, Some(FileEvent::Changed("daemons: []\n".into())));
    }
}
