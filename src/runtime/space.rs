//! Tells the operator when etcd refuses all writes, and when it takes them again. Prometheus is told how full it is.

use std::time::Duration;

use tokio::time::{sleep, timeout};

use crate::facts::Facts;
use crate::facts::catalog::etcd::{EtcdCorrupt, EtcdFull};
use crate::http::Metrics;
use crate::store::EtcdStore;

/// How often etcd is asked whether it has space again.
const LOOK_INTERVAL: Duration = Duration::from_secs(5);

/// How often etcd is asked how full it is.
const MEASURE_INTERVAL: Duration = Duration::from_secs(15);

/// Keeps noting for Prometheus whether etcd answers, and how full it is.
pub async fn measure_etcd(store: EtcdStore, metrics: Metrics, facts: Facts) {
    loop {
        let space = store.space().await;
        let is_up = space.is_ok();
        let space = space.ok().flatten();
        match space.map(|space| space.is_corrupt) {
            Some(true) => facts.raise(EtcdCorrupt {}),
            Some(false) => facts.clear(EtcdCorrupt::CODE),
            None => {}
        }
        // Some versions of etcd tell it only to administrators, but each refused write tells it, too.
        let is_full =
            space.map(|space| space.is_full).or_else(|| is_up.then(|| facts.condition(EtcdFull::CODE).is_some()));
        metrics.see_etcd(is_up, space.map(|space| space.size_bytes), is_full);
        sleep(MEASURE_INTERVAL).await;
    }
}

/// States each lack of space: from the first write that etcd refuses, or as soon as a look finds it.
pub(super) async fn tell_of_space(store: EtcdStore, facts: Facts) {
    loop {
        if timeout(MEASURE_INTERVAL, store.until_out_of_space()).await.is_err() {
            continue;
        }
        facts.raise(EtcdFull {});
        while store.is_out_of_space().await {
            sleep(LOOK_INTERVAL).await;
        }
        facts.clear(EtcdFull::CODE);
    }
}
