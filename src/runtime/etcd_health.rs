//! Polls etcd: raises a condition while it is full or corrupt, and exports its availability and size to Prometheus.

use std::time::Duration;

use tokio::time::{sleep, timeout};

use crate::config_store::EtcdStore;
use crate::http::Metrics;
use crate::report::EventRecorder;
use crate::report::catalog::etcd::{EtcdCorrupt, EtcdFull};

/// How often a full etcd is polled for free space.
const FULL_POLL_INTERVAL: Duration = Duration::from_secs(5);

const POLL_INTERVAL: Duration = Duration::from_secs(15);

/// Never returns.
pub(crate) async fn watch_etcd_health(store: EtcdStore, metrics: Metrics, recorder: EventRecorder) {
    loop {
        let space = store.space().await;
        let is_up = space.is_ok();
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
            sleep(FULL_POLL_INTERVAL).await;
        } else {
            recorder.clear(EtcdFull::CODE);
            let _elapsed = timeout(POLL_INTERVAL, store.until_write_is_refused()).await;
        }
    }
}
