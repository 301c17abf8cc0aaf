//! Logs the starts and ends of the conditions that only the joined status shows, and adds what the status
//! and the events say about missing data to the record of gaps.

use std::borrow::Cow;
use std::cell::LazyCell;
use std::sync::Arc;
use std::time::Duration;

use tokio::task::spawn_blocking;
use tokio::time::sleep;

use crate::config::model::{Cluster, Relations};
use crate::config_store::GapRecord;
use crate::http::ControlLoop;
use crate::http::Freshness;
use crate::http::merged_status;
use crate::report::EventRecorder;
use crate::report::completeness::Look;
use crate::report::status::{Status, StatusLog};
use crate::util::time::{millis, times};

const MIN_INTERVAL: Duration = Duration::from_secs(5);
/// The cost of a status grows with the cluster.
const INTERVAL_PER_DAEMON: Duration = Duration::from_millis(3);

/// Never returns.
pub(super) async fn run(control_loop: ControlLoop, recorder: EventRecorder, record: Arc<GapRecord>) {
    let mut log = StatusLog::default();
    let mut interval = MIN_INTERVAL;
    loop {
        sleep(interval).await;
        let Ok(overview) = control_loop.overview().await else { continue };
        interval = times(INTERVAL_PER_DAEMON, overview.cluster.daemons.len()).max(MIN_INTERVAL);
        let is_follower = overview.status.leader().is_some_and(|leader| leader.name != overview.me);
        let leads = !is_follower && overview.status.leader().is_some() && !overview.status.is_spare;
        let cluster = Arc::clone(&overview.cluster);
        record.journal().set_drains(&overview.status.drained);
        let status = if is_follower { Ok(Arc::default()) } else { merged_status(overview, Freshness::Cached).await };
        let Ok(status) = status else { continue };
        for event in log.update(&status) {
            recorder.emit(event);
        }
        let (record, recorder) = (Arc::clone(&record), recorder.clone());
        // With 30,000 daemons, a look is slow.
        let _ = spawn_blocking(move || update_record(&record, &recorder, &cluster, leads.then_some(&status), interval))
            .await;
    }
}

/// Only the leader has a `status`.
fn update_record(
    record: &GapRecord,
    recorder: &EventRecorder,
    cluster: &Cluster,
    status: Option<&Status>,
    interval: Duration,
) {
    let cluster = status.map_or(Cow::Borrowed(cluster), |status| status.cluster_in_effect(cluster));
    let relations = LazyCell::new(|| Relations::of(&cluster));
    let look = status
        .filter(|_| !cluster.daemons.is_empty())
        .map(|status| Look::at(status, &cluster, &relations, millis(interval)));
    let mut journal = record.journal();
    match look {
        Some(look) => journal.look(look),
        None => journal.look_away(),
    }
    let losses = recorder.take_losses();
    if !losses.is_empty() {
        journal.add_losses(&losses, &cluster, &relations);
    }
}
