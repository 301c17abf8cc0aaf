//! Tells systemd that maestro is ready, how the cluster is, and that the control loop answers. Without systemd, nothing.

use std::sync::Arc;
use std::time::Duration;

use sd_notify::NotifyState;
use tokio::task::spawn_blocking;
use tokio::time::sleep;
use tracing::debug;

use super::other_instances::joined;
use super::question::{ControlLoop, Overview};

/// The pause until systemd is told again while maestro is not ready. `systemctl start` may return this much late.
const PAUSE_AT_START: Duration = Duration::from_millis(500);

/// The pause afterwards, unless the watchdog of the unit wants to hear more often.
const PAUSE: Duration = Duration::from_secs(10);

/// Whether systemd wants to be told.
pub(super) fn listens() -> bool {
    std::env::var_os("NOTIFY_SOCKET").is_some()
}

/// Tells systemd for ever. A control loop that hangs answers nothing, so that the watchdog of the unit ends the program.
pub(super) async fn tell(control_loop: ControlLoop) {
    // A third of the time leaves room for two answers that come late.
    let watched = sd_notify::watchdog_enabled().map_or(PAUSE, |deadline| PAUSE.min(deadline / 3));
    let mut is_ready = false;
    loop {
        if let Ok(overview) = control_loop.overview().await {
            is_ready |= overview.unready.is_none();
            say("WATCHDOG=1".to_owned()).await;
            if is_ready {
                // It may be said again and again.
                say("READY=1".to_owned()).await;
            }
            say(format!("STATUS={}", sentence(overview).await)).await;
        }
        sleep(if is_ready { watched } else { PAUSE_AT_START }).await;
    }
}

/// Sending waits until systemd has read what was sent before. Nothing else of maestro may wait with it.
async fn say(news: String) {
    let told = spawn_blocking(move || sd_notify::notify(&[NotifyState::Custom(&news)])).await;
    if let Ok(Err(error)) = told {
        debug!("cannot notify systemd: {error}");
    }
}

/// The line that `systemctl status` shows: why this instance does nothing, if so, else how the cluster is, as all instances
/// know it.
async fn sentence(overview: Arc<Overview>) -> String {
    let own = overview.status.maestros.iter().find(|maestro| maestro.name == overview.me);
    if let Some(reason) = own.and_then(|own| own.suspended.as_ref()) {
        return format!("suspended: {reason}");
    }
    match &overview.unready {
        Some(reason) => reason.clone(),
        None => {
            joined(overview).await.map_or_else(|error| error.to_string(), |status| status.assessment.sentence.clone())
        }
    }
}
