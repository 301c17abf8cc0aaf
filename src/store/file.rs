//! Follows a configuration file, for running without etcd.

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use tokio::sync::mpsc;
use tokio::task::spawn_blocking;
use tokio::time::{MissedTickBehavior, interval};

use crate::notation::input::{self, SizeLimit};

/// How often the file is looked at. Each look reads it, since a configuration is small, and modification times are
/// coarse on some file systems.
const LOOK_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FileEvent {
    /// The text of the file has changed; this is all of it.
    Changed(String),
    /// The file cannot be read, for this reason. This is reported once, while every further look tries to read it
    /// again.
    Unreadable(String),
}

/// Follows a file until the receiver is dropped. The first event is the present state of the file. A later change is
/// reported once two looks, a second apart, have seen the same: before that, an editor may be in the middle of writing.
///
/// Needs a running tokio runtime.
pub fn watch_file(path: impl Into<PathBuf>) -> mpsc::Receiver<FileEvent> {
    watch_file_every(LOOK_INTERVAL, path.into())
}

fn watch_file_every(period: Duration, path: PathBuf) -> mpsc::Receiver<FileEvent> {
    let (events, receiver) = mpsc::channel(1);
    tokio::spawn(async move {
        let mut looks = Looks::default();
        let mut ticks = interval(period);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            tokio::select! {
                () = events.closed() => return,
                _ = ticks.tick() => {}
            }
            if let Some(event) = looks.news(read_file(&path).await)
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
    let text = spawn_blocking(move || input::read_text(&file, SizeLimit::CONFIGURATION)).await;
    match text.map_err(io::Error::other).flatten() {
        Ok(text) => FileEvent::Changed(text),
        Err(error) => FileEvent::Unreadable(format!("cannot read {}: {error}", path.display())),
    }
}

#[derive(Debug, Default)]
struct Looks {
    /// The last event that the receiver was sent.
    told: Option<FileEvent>,
    /// The outcome of the last look.
    last: Option<FileEvent>,
}

impl Looks {
    /// The event to send after a look that saw `now`, if there is one.
    fn news(&mut self, now: FileEvent) -> Option<FileEvent> {
        let is_first = self.told.is_none();
        let is_settled = self.last.as_ref() == Some(&now);
        let is_known = self.told.as_ref() == Some(&now);
        self.last = Some(now.clone());
        if is_known || !(is_first || is_settled) {
            return None;
        }
        self.told = Some(now.clone());
        Some(now)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The events after each look, `.` for none. A letter is a text, `-` a file that is not there.
    fn told(looks: &str) -> String {
        let mut state = Looks::default();
        let event = |letter| match letter {
            '-' => FileEvent::Unreadable("no such file".to_owned()),
            letter => FileEvent::Changed(String::from(letter)),
        };
        let letter = |told| match told {
            None => '.',
            Some(FileEvent::Unreadable(_)) => '-',
            Some(FileEvent::Changed(text)) => text.chars().next().unwrap(),
        };
        looks.chars().map(|look| letter(state.news(event(look)))).collect()
    }

    #[test]
    fn a_change_is_told_once_it_is_settled() {
        for (looks, expected, why) in [
            ("aa", "a.", "the first look is told at once"),
            ("--", "-.", "also where there is no file"),
            ("abccc", "a..c.", "a text that still changes is not whole"),
            ("a-aa", "a...", "a file that is replaced is not missing"),
            ("a--aa", "a.-.a", "a file that comes back is told"),
        ] {
            assert_eq!(told(looks), expected, "{why}");
        }
    }

    #[tokio::test]
    async fn follows_a_file_on_disk() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("cluster.yaml");
        let mut events = watch_file_every(Duration::from_millis(5), path.clone());
        assert!(matches!(events.recv().await, Some(FileEvent::Unreadable(reason)) if reason.contains("cluster.yaml")));
        std::fs::write(&path, "daemons:\n").unwrap();
        assert_eq!(events.recv().await, Some(FileEvent::Changed("daemons:\n".to_owned())));
        std::fs::write(&path, "daemons: []\n").unwrap();
        assert_eq!(events.recv().await, Some(FileEvent::Changed("daemons: []\n".to_owned())));
    }
}
