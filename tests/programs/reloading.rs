//! Checks that maestro watches the cluster configuration file, and reloads etcd.yaml on a signal.

use serde_json::json;

use crate::http::get;
use crate::site::{SLOWER, Site, WITH_ETCD};

#[tokio::test]
async fn file_is_watched_and_invalid_edit_changes_nothing() {
    let (site, mut maestro) = Site::with_maestro().await;
    let counters = site.until_stable().await;
    // Without etcd, `--diff` compares the new file with the active configuration of maestro.
    site.write("new.yaml", &[SLOWER]);
    let diff = site.ctrl_json(&format!("--ldms_config new.yaml --diff --json --address {}", maestro.address));
    assert_eq!(diff["changes"][0]["options"], json!([{ "name": "interval", "old": "1s", "new": "2s" }]));
    site.write("cluster.yaml", &[SLOWER, ("container: all, schema: meminfo", "contanier: all, schema: meminfo")]);
    maestro.until_condition("CONFIG_INVALID").await;
    assert_eq!(site.until_stable().await, counters);
    site.write("cluster.yaml", &[SLOWER]);
    site.until_sampled_every("meminfo", 2000).await;

    // Removing a sampler deletes its producer from all aggregators and redistributes the other producers.
    site.write("cluster.yaml", &[("sampler-[1-8]", "sampler-[1-7]"), ("NETWORK.[1-8]", "NETWORK.[1-7]"), SLOWER]);
    site.until_placed([&[1, 2, 3], &[4, 5], &[6, 7]]).await;
    site.until("nobody knows sampler-8", |reports| reports["agg-1"].producers == 7).await;
}

#[tokio::test]
async fn signal_reloads_etcd_yaml() {
    let site = Site::start().await;
    let mut etcd = site.start_etcd().await;
    site.load();
    let mut maestro = site.maestro(&WITH_ETCD);
    maestro.until_healthy().await;
    site.write_text("etcd.yaml", "members:\n  - host: 127.0.0.1\n    prot: 2379\n");
    maestro.process.signal("HUP");
    // The invalid file leaves the etcd connection unchanged, and is quoted only in the log.
    assert!(maestro.until_event("ETCD_SETTINGS_NOT_RELOADED").await.is_warning);
    assert!(!get(&maestro.address, "/events", "").1.contains("prot"));
    // etcd moves to another address, and the cluster configuration changes.
    let _moved = site.start_etcd().await;
    site.load();
    site.write("cluster.yaml", &[SLOWER]);
    site.load();
    maestro.process.signal("HUP");
    etcd.stop();
    site.until_sampled_every("meminfo", 2000).await;
}
