//! Monitors the storage quota of etcd: raises a condition while etcd is full, and exports its size to Prometheus.

use std::time::Duration;

use tokio::time::{sleep, timeout};

use crate::config_store::EtcdStore;
use crate::http::Metrics;
use crate::report::EventRecorder;
use crate::report::catalog::etcd::{EtcdCorrupt, EtcdFull};

/// How often a full etcd is polled for free space.
const FULL_POLL_INTERVAL: Duration = Duration::from_secs(5);

/// How often the database size is queried.
const MEASURE_INTERVAL: Duration = Duration::from_secs(15);

/// Periodically updates the metrics for the availability and size of etcd, and reports corruption. Never returns.
pub(crate) async fn measure_etcd(store: EtcdStore, metrics: Metrics, recorder: EventRecorder) {
    loop {
        let space = store.space().await;
        let is_up = space.is_ok();
        let space = space.ok().flatten();
        match space.map(|space| space.is_corrupt) {
            Some(true) => recorder.raise(EtcdCorrupt {}),
            Some(false) => recorder.clear(EtcdCorrupt::CODE),
            None => {}
        }
        // Some etcd versions report their size only to administrators. A rejected write also reveals a full database.
        let is_full =
            space.map(|space| space.is_full).or_else(|| is_up.then(|| recorder.condition(EtcdFull::CODE).is_some()));
        metrics.set_etcd_state(is_up, space.map(|space| space.size_bytes), is_full);
        sleep(MEASURE_INTERVAL).await;
    }
}

/// Raises a condition from the first rejected write or poll that shows etcd to be full, until it has space again.
pub(super) async fn report_full_etcd(store: EtcdStore, recorder: EventRecorder) {
    loop {
        if timeout(MEASURE_INTERVAL, store.until_out_of_space()).await.is_err() {
            continue;
        }
        recorder.raise(EtcdFull {});
        while store.is_out_of_space().await {
            sleep(FULL_POLL_INTERVAL).await;
        }
        recorder.clear(EtcdFull::CODE);
    }
}
