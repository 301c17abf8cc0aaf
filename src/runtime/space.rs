//! Tells the operator when etcd refuses all writes, and when it takes them again. Prometheus is told how full it is.

use std::time::Duration;

use tokio::time::{sleep, timeout};

use crate::facts::{Condition, Facts};
use crate::http::Metrics;
use crate::store::EtcdStore;

const FULL: &str = "etcd full";
const CORRUPT: &str = "etcd corrupt";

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
            Some(true) => {
                let doing = "its members have different data: `etcdctl alarm list` names the member. Data flow on, and lost \
                             aggregators are replaced as before";
                facts.begin(CORRUPT, Condition::advisory("etcd is corrupt and refuses all writes").advice(doing));
            }
            Some(false) => facts.end(CORRUPT, "etcd is no longer corrupt"),
            None => {}
        }
        // Some versions of etcd tell it only to administrators, but each refused write tells it, too.
        let is_full = space.map(|space| space.is_full).or_else(|| is_up.then(|| facts.get(FULL).is_some()));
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
        let doing = "lost aggregators are replaced as before, but no maestro that starts now can join others or be seen by \
                     them, and the next one does not know what this one has sent; compact and defragment etcd, then \
                     `etcdctl alarm disarm`";
        facts.begin(FULL, Condition::advisory("etcd has no space left and refuses all writes").advice(doing));
        while store.is_out_of_space().await {
            sleep(LOOK_INTERVAL).await;
        }
        facts.end(FULL, "etcd has space again, and takes what could not be written");
    }
}
