//! Decides when the record of gaps is stored, and when its old pages are deleted.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::{sleep, timeout};
use tracing::debug;

use crate::config_store::GapRecord;
use crate::report::now_ms;

/// Without news, the pages are stored this often. A crash of maestro leaves that much time unobserved.
const QUIET_MINUTES: usize = 5;
/// etcd keeps each version of a page until it is compacted, so large pages are stored less often.
const BYTES_PER_MINUTE: usize = 16 << 10;
const MINUTES_PER_HOUR: usize = 60;

/// Never returns.
pub(super) async fn run(record: Arc<GapRecord>) {
    let mut unsaved_minutes = 0;
    for minute in (0..MINUTES_PER_HOUR).cycle() {
        sleep(Duration::from_mins(1)).await;
        unsaved_minutes += 1;
        record.forget_idle_pages();
        let (has_news, is_leader) = {
            let journal = record.journal();
            (journal.has_news(), journal.is_observing())
        };
        // This comes first, because it may make room for the new pages.
        if is_leader && minute == 0 {
            log_failure(record.delete_expired(now_ms()).await);
        }
        let bytes: usize = record.journal().pages().values().map(String::len).sum();
        let is_due = has_news || (is_leader && unsaved_minutes >= QUIET_MINUTES);
        if is_due && unsaved_minutes >= (bytes / BYTES_PER_MINUTE).min(MINUTES_PER_HOUR) {
            unsaved_minutes = 0;
            log_failure(record.save().await);
        }
    }
}

/// Stores the record when maestro exits, unless that takes more than a second.
pub(super) async fn finish(record: &GapRecord) {
    log_failure(timeout(Duration::from_secs(1), record.save()).await.unwrap_or_else(|elapsed| Err(elapsed.into())));
}

/// An outage of etcd and an unwritable state directory have conditions of their own.
fn log_failure(outcome: anyhow::Result<()>) {
    if let Err(error) = outcome {
        debug!("cannot update the record of gaps: {error:#}");
    }
}
