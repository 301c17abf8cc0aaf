//! Keeps the event log of a cluster without etcd in the state directory, as one line of JSON for each event.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::{fs, io};

use tokio::task::spawn_blocking;

use crate::config_store::LocalCopies;
use crate::report::{EventRecorder, LoggedEvent};

pub(super) struct EventFile {
    copies: LocalCopies,
    path: PathBuf,
    /// The line of each event, by its number in the recorder.
    lines: BTreeMap<u16, String>,
    is_written: bool,
}

impl EventFile {
    /// Gives `recorder` the events of earlier runs. Damaged lines are skipped.
    pub(super) fn open(copies: LocalCopies, cluster: &str, recorder: &EventRecorder) -> EventFile {
        let path = copies.events_path(cluster);
        let text = fs::read(&path).unwrap_or_default();
        let parsed = text.split(|byte| *byte == b'\n').filter_map(|line| serde_json::from_slice(line).ok());
        let events: BTreeMap<u16, LoggedEvent> = parsed.collect();
        let lines = events.iter().map(|(number, event)| (*number, line(*number, event))).collect();
        recorder.load_events(events);
        EventFile { copies, path, lines, is_written: true }
    }

    pub(super) async fn write_changes(&mut self, recorder: &EventRecorder) -> io::Result<()> {
        for (number, event) in recorder.take_unwritten() {
            self.lines.insert(number, line(number, &event));
            self.is_written = false;
        }
        if !self.is_written {
            let text: String = self.lines.values().map(String::as_str).collect();
            let (copies, path) = (self.copies.clone(), self.path.clone());
            spawn_blocking(move || copies.replace(&path, text.as_bytes())).await??;
            self.is_written = true;
        }
        Ok(())
    }
}

fn line(number: u16, event: &LoggedEvent) -> String {
    serde_json::to_string(&(number, event)).unwrap_or_default() + "\n"
}
