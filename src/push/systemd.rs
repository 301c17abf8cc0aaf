//! Sends readiness, the cluster status and watchdog pings to systemd (`sd_notify`).

use std::sync::Arc;
use std::time::Duration;

use sd_notify::NotifyState;
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep};
use tracing::debug;

use crate::http::Freshness;
use crate::http::merged_status;
use crate::http::{ControlLoop, Overview};

/// How long unassigned producers may delay `READY=1`, so that the state of the cluster cannot block a boot.
const STARTUP_LIMIT: Duration = Duration::from_secs(30);

/// The notification interval until the start is over. `systemctl start` may be delayed by this much.
const STARTUP_INTERVAL: Duration = Duration::from_millis(500);

/// The notification interval after the start, unless the unit's watchdog requires a shorter one.
const INTERVAL: Duration = Duration::from_secs(10);

/// Returns whether systemd expects notifications.
pub(super) fn is_enabled() -> bool {
    std::env::var_os("NOTIFY_SOCKET").is_some()
}

/// Notifies systemd periodically. Never returns.
///
/// For systemd, ready means that the start is over, not that maestro can do its work. `READY=1` therefore does not wait
/// for etcd or for a quorum, unlike `/readyz`.
///
/// If the control loop hangs, no pings are sent, so the unit's watchdog kills the process.
pub(super) async fn run(control_loop: ControlLoop) {
    // A third of the watchdog timeout leaves room for two late responses.
    let interval = sd_notify::watchdog_enabled().map_or(INTERVAL, |deadline| INTERVAL.min(deadline / 3));
    let startup_deadline = Instant::now() + STARTUP_LIMIT;
    let mut is_ready = false;
    loop {
        if let Ok(overview) = control_loop.overview().await {
            is_ready |= !overview.is_starting || Instant::now() >= startup_deadline;
            notify("WATCHDOG=1".to_owned()).await;
            if is_ready {
                // Repeating this notification is harmless.
                notify("READY=1".to_owned()).await;
            }
            notify(format!("STATUS={}", status_line(overview).await)).await;
        }
        sleep(if is_ready { interval } else { STARTUP_INTERVAL }).await;
    }
}

/// Sends one notification. The call blocks until systemd has read earlier ones, so it runs on a blocking thread.
async fn notify(state: String) {
    let result = spawn_blocking(move || sd_notify::notify(&[NotifyState::Custom(&state)])).await;
    if let Ok(Err(error)) = result {
        debug!("cannot notify systemd: {error}");
    }
}

/// Returns the line for `systemctl status`: why this instance is suspended or not ready, or otherwise the status of the
/// whole cluster, merged from all instances.
async fn status_line(overview: Arc<Overview>) -> String {
    let own = overview.status.maestros.iter().find(|maestro| maestro.name == overview.me);
    if let Some(reason) = own.and_then(|own| own.suspended.as_ref()) {
        return format!("suspended: {reason}");
    }
    match &overview.unready {
        Some(reason) => reason.clone(),
        None => merged_status(overview, Freshness::Cached)
            .await
            .map_or_else(|error| error.to_string(), |status| status.assessment.sentence.clone()),
    }
}
