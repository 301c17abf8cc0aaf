//! Keeps the checkpoint of a cluster without etcd in the state directory.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::task::spawn_blocking;

use super::CheckpointWriter;
use super::checkpoint_writer::{Receipt, WriteQueue, parse_entries};
use super::event_file::EventFile;
use super::event_log_writer::take_notification_entry;
use crate::config_store::{LocalCopies, StateKey, StateKind, layout};
use crate::controller::CheckpointEntries;
use crate::desired::DaemonRecord;
use crate::report::EventRecorder;
use crate::report::catalog::events::configuration::CheckpointDamaged;
use crate::report::catalog::host::CheckpointWriteFailed;

/// The shortest batching delay per entry in the file. Each write replaces the whole file, at about 400 bytes per
/// daemon, so this limits writes to 2 MB/s.
const BATCH_DELAY_PER_ENTRY: Duration = Duration::from_micros(200);

/// Reads the checkpoint of the previous run from the state directory, and starts a writer for it.
pub(super) fn open(
    copies: Option<LocalCopies>,
    cluster: String,
    recorder: EventRecorder,
) -> (CheckpointEntries, CheckpointWriter) {
    let Some(copies) = copies else { return (CheckpointEntries::default(), CheckpointWriter::none()) };
    let events = EventFile::open(copies.clone(), &cluster, &recorder);
    report_damage(&copies, &cluster, &recorder);
    let mut written = copies.read_checkpoint(&cluster);
    if !copies.has_checkpoint(&cluster) {
        written = first_checkpoint(&copies, &cluster);
    }
    let entries = parse_entries(&mut written);
    (entries, CheckpointWriter::spawn(|queue| write_behind(copies, cluster, written, events, queue, recorder)))
}

/// Creates the checkpoint for an early state directory, which has only a copy of the configuration. Returns
/// its entries, which are empty for a new state directory.
fn first_checkpoint(copies: &LocalCopies, cluster: &str) -> BTreeMap<StateKey, String> {
    let previous = copies.read(cluster).and_then(|tree| layout::read(&tree).ok()).unwrap_or_default();
    let entries = DaemonRecord::keeping_set_names(&previous).into_iter().filter_map(|(daemon, record)| {
        let key = StateKey { kind: StateKind::Daemons, name: daemon.to_string(), part: None };
        Some((key, serde_json::to_string(&record).ok()?))
    });
    let entries: BTreeMap<StateKey, String> = entries.collect();
    if !entries.is_empty() {
        // The copy is about to be replaced. If this write fails, the checkpoint writer retries and reports the error.
        let _ = copies.write_checkpoint(cluster, &entries);
    }
    entries
}

fn report_damage(copies: &LocalCopies, cluster: &str, recorder: &EventRecorder) {
    let Some(backup) = copies.preserve_damaged_checkpoint(cluster).transpose() else { return };
    let backup = backup.map_err(|error| error.to_string());
    recorder.emit(CheckpointDamaged { directory: copies.directory().to_owned(), backup });
}

async fn write_behind(
    copies: LocalCopies,
    cluster: String,
    written: BTreeMap<StateKey, String>,
    mut events: EventFile,
    queue: Arc<WriteQueue>,
    recorder: EventRecorder,
) {
    let mut entries = Arc::new(written);
    let mut is_closing = false;
    let mut is_written = true;
    while !is_closing {
        let min_delay = BATCH_DELAY_PER_ENTRY * u32::try_from(entries.len()).unwrap_or(u32::MAX);
        tokio::select! {
            () = queue.closing.notified() => is_closing = true,
            () = async {
                tokio::select! { () = queue.added.notified() => {}, () = recorder.changed() => {} }
                queue.batch(min_delay).await;
            } => {}
        }
        // The write of the checkpoint reports a directory that is full or read-only.
        is_written &= events.write_changes(&recorder).await.is_ok();
        let current = Arc::make_mut(&mut entries);
        let notification_entry = take_notification_entry(&recorder);
        if is_written && notification_entry.is_none() && queue.is_empty() && !is_closing {
            continue;
        }
        let (changes, receipts) = queue.take();
        for (key, text) in changes.into_iter().chain(notification_entry) {
            match text {
                Some(text) => drop(current.insert(key, text)),
                None => drop(current.remove(&key)),
            }
        }
        let to = copies.clone();
        let name = cluster.clone();
        let entries = Arc::clone(&entries);
        let writing = spawn_blocking(move || to.write_checkpoint(&name, &entries));
        let Ok(outcome) = writing.await else { return };
        is_written = outcome.is_ok();
        if is_written {
            receipts.for_each(Receipt::send);
            recorder.mark_notification_state_written();
        } else {
            // Retry even if no further entry is added.
            queue.added.notify_one();
        }
        match outcome {
            Ok(()) => recorder.clear(CheckpointWriteFailed::CODE),
            Err(error) => {
                let directory = Some(copies.directory().to_owned());
                recorder.raise(CheckpointWriteFailed { directory, error: error.to_string() });
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::parse::parse_valid;
    use crate::controller::DaemonEntry;

    #[tokio::test]
    async fn state_directory_with_only_a_copy_keeps_the_set_names_of_its_samplers() {
        let directory = tempfile::tempdir().unwrap();
        let copies = LocalCopies::in_directory(directory.path().to_owned());
        let write_copy = |names: &str| {
            let yaml = format!(
                "daemons: [ {{ names: &n '{names}', hosts: *n, endpoints: [ {{ ports: 411, maestro_comm: true }} ] }} ]
samplers: [ {{ daemons: *n, plugins: [ mem, vmstat ] }} ]
plugins: {{ mem: {{ name: meminfo, interval: 1s }}, vmstat: {{ interval: 1s }} }}"
            );
            copies.write("site", &layout::write(&parse_valid(&yaml))).unwrap();
        };
        let kept_at_start = || -> Vec<String> {
            let (entries, _) = open(Some(copies.clone()), "site".into(), EventRecorder::default());
            let describe = |entry: DaemonEntry| format!("{} {:?}", entry.address, entry.kept_set_names);
            entries.daemons.into_values().map(describe).collect()
        };
        write_copy("n1");
        assert_eq!(kept_at_start(), [r#"n1:411 Some({"mem"})"#]);
        write_copy("n[1-2]");
        assert_eq!(kept_at_start(), [r#"n1:411 Some({"mem"})"#], "a sampler that is added later is not affected");
    }
}
