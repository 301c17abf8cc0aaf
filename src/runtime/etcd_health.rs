//! Polls etcd: raises a condition while it is full, corrupt or denying access, and exports its availability and size to
//! Prometheus.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use tokio::time::{sleep, timeout};

use crate::config_store::{EtcdStore, StoreError};
use crate::http::Metrics;
use crate::report::EventRecorder;
use crate::report::catalog::etcd::{EtcdCorrupt, EtcdFull, EtcdUnreachable, Fallback};

/// How often an etcd is polled that is full, or denies access.
const FAULT_POLL_INTERVAL: Duration = Duration::from_secs(5);

const POLL_INTERVAL: Duration = Duration::from_secs(15);

/// Never returns. `prefix` is set once the configuration is watched. Until then, its reader reports any denial.
pub(crate) async fn watch_etcd_health(
    store: EtcdStore,
    prefix: Arc<OnceLock<String>>,
    metrics: Metrics,
    recorder: EventRecorder,
) {
    let mut is_denied = false;
    loop {
        let space = store.space().await;
        // An open watch outlives a changed password or a revoked role. All other outages are left to the watch.
        if let (Some(prefix), Ok(_) | Err(StoreError::Denied { .. })) = (prefix.get(), &space) {
            match store.check_access(prefix).await {
                Err(error @ StoreError::Denied { .. }) => {
                    is_denied = true;
                    let reason = error.message_with_reload_hint();
                    recorder.raise(EtcdUnreachable { reason, fallback: Fallback::LastRead });
                }
                Ok(()) if is_denied => {
                    is_denied = false;
                    recorder.clear(EtcdUnreachable::CODE);
                }
                _ => {}
            }
        }
        let is_up = space.is_ok() && !is_denied;
        let space = space.ok().flatten();
        match space.map(|space| space.is_corrupt) {
            Some(true) => recorder.raise(EtcdCorrupt {}),
            Some(false) => recorder.clear(EtcdCorrupt::CODE),
            None => {}
        }
        let is_full = match space {
            Some(space) => space.is_full,
            // Some etcd versions report their state only to administrators.
            None => is_up && store.is_out_of_space().await,
        };
        metrics.set_etcd_state(is_up, space.map(|space| space.size_bytes), is_up.then_some(is_full));
        if is_full {
            recorder.raise(EtcdFull {});
        } else {
            recorder.clear(EtcdFull::CODE);
        }
        if is_full || is_denied {
            sleep(FAULT_POLL_INTERVAL).await;
        } else {
            let _elapsed = timeout(POLL_INTERVAL, store.until_write_is_refused()).await;
        }
    }
}
