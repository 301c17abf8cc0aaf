//! Logs the starts and ends of the conditions that only the joined status shows.

use std::time::Duration;

use tokio::time::sleep;

use crate::http::ControlLoop;
use crate::http::Freshness;
use crate::http::merged_status;
use crate::report::EventRecorder;
use crate::report::status::StatusLog;
use crate::util::time::times;

const MIN_INTERVAL: Duration = Duration::from_secs(5);
/// The cost of a status grows with the cluster.
const INTERVAL_PER_DAEMON: Duration = Duration::from_millis(3);

/// Never returns.
pub(super) async fn run(control_loop: ControlLoop, recorder: EventRecorder) {
    let mut log = StatusLog::default();
    let mut interval = MIN_INTERVAL;
    loop {
        sleep(interval).await;
        let Ok(overview) = control_loop.overview().await else { continue };
        interval = times(INTERVAL_PER_DAEMON, overview.cluster.daemons.len()).max(MIN_INTERVAL);
        let is_follower = overview.status.leader().is_some_and(|leader| leader.name != overview.me);
        let status =
            if is_follower { Ok(Default::default()) } else { merged_status(overview, Freshness::Cached).await };
        for event in status.iter().flat_map(|status| log.update(status)) {
            recorder.emit(event);
        }
    }
}
