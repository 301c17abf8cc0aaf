//! Tests a single instance while etcd is emptied or restored from a snapshot.

use maestro::config_store::StateKind;
use maestro::simulation::testbed::{Etcd, eventually};

use crate::site::{DEFAULT_PLACEMENT, MISTYPED, Maestro, SLOWER, Site, TIMEOUT, WITH_ETCD, WITHOUT_SECOND, store};

async fn healthy_site() -> (Site, Etcd, Maestro) {
    let site = Site::start().await;
    let etcd = site.start_etcd().await;
    site.load();
    let mut maestro = site.maestro(&WITH_ETCD);
    maestro.until_healthy().await;
    (site, etcd, maestro)
}

async fn until_stored(etcd: &Etcd, kind: StateKind, daemon: &str) {
    eventually(&format!("etcd has {kind:?} for {daemon}"), TIMEOUT, async || {
        let stored = store(etcd).state("cluster").unwrap().read(kind).await.unwrap();
        stored.entries.into_keys().find(|key| key.name == daemon)
    })
    .await;
}

#[tokio::test]
async fn drains_and_pauses_survive_an_emptied_etcd() {
    let (site, mut etcd, mut maestro) = healthy_site().await;
    site.ctrl_ok("--cluster etcd.yaml drain agg-2 --wait");
    site.ctrl_ok("--cluster etcd.yaml pause sampler-1");
    site.until_stable().await;
    for case in ["running", "restarted before the load", "stopped until after the load"] {
        if case == "stopped until after the load" {
            maestro.end("TERM").await;
            etcd.restart_empty().await;
            site.load();
            maestro = site.maestro(&WITH_ETCD);
        } else {
            etcd.restart_empty().await;
            if case == "restarted before the load" {
                maestro.end("TERM").await;
                maestro = site.maestro(&WITH_ETCD);
            }
            maestro.until_condition("CONFIG_UNREADABLE").await;
            site.load();
        }
        until_stored(&etcd, StateKind::Drained, "agg-2").await;
        until_stored(&etcd, StateKind::Paused, "sampler-1").await;
        maestro.until_cleared("CONFIG_UNREADABLE").await;
        maestro.until_condition("DAEMON_PAUSED").await;
        site.until_stable().await;
        assert_eq!(site.reports()["agg-2"].collects, [""; 0], "{case}");
        assert!(!maestro.log().contains("[DAEMON_PAUSED resolved]"), "{case}: {}", maestro.log());
    }

    // The copy in the state directory does not bring back a drain that a command has ended.
    maestro.end("TERM").await;
    site.ctrl_ok("--cluster etcd.yaml undrain agg-2");
    let _maestro = site.maestro(&WITH_ETCD);
    site.until("agg-2 collects again", |reports| !reports["agg-2"].collects.is_empty()).await;
}

#[tokio::test]
async fn restored_snapshot_is_followed_with_a_warning() {
    let (site, mut etcd, maestro) = healthy_site().await;
    site.until_stable().await;
    etcd.save_snapshot();
    site.write("cluster.yaml", &[SLOWER]);
    site.load();
    site.ctrl_ok("--cluster etcd.yaml drain agg-2");
    site.until_sampled_every("meminfo", 2000).await;
    site.until_placed(WITHOUT_SECOND).await;
    assert_eq!(maestro.count_in_log("ETCD_WENT_BACK"), 0);

    etcd.restore_snapshot().await;

    site.until_sampled_every("meminfo", 1000).await;
    site.until_placed(DEFAULT_PLACEMENT).await;
    maestro.until_event("ETCD_WENT_BACK").await;
    assert_eq!(maestro.count_in_log("ETCD_WENT_BACK"), 1, "{}", maestro.log());
}

#[tokio::test]
async fn no_restart_applies_a_large_removal_from_a_snapshot_or_an_emptied_etcd() {
    let site = Site::start().await;
    let mut etcd = site.start_etcd().await;
    site.save_unchecked(&etcd, &MISTYPED).await;
    let mut maestro = site.maestro(&WITH_ETCD);
    maestro.until_healthy().await;
    site.until_stable().await;
    etcd.save_snapshot();
    site.load();
    site.until("all samplers are collected", |reports| reports["top"].ready_sets == 16).await;
    site.until_stable().await;

    for case in ["restored", "restarted again", "emptied"] {
        maestro.end("TERM").await;
        if case == "restored" {
            etcd.restore_snapshot().await;
        } else if case == "emptied" {
            etcd.restart_empty().await;
            site.save_unchecked(&etcd, &MISTYPED).await;
        }
        maestro = site.maestro(&WITH_ETCD);
        maestro.until_condition("CONFIG_HELD_BACK").await;
        site.until_stable().await;
        assert_eq!(site.reports()["top"].ready_sets, 16, "{case}");
    }
}

#[tokio::test]
async fn restore_is_noticed_after_other_writes_have_raised_the_revision() {
    let site = Site::start().await;
    let mut etcd = site.start_etcd().await;
    site.save_unchecked(&etcd, &MISTYPED).await;
    let mut maestro = site.maestro(&WITH_ETCD);
    maestro.until_healthy().await;
    site.until_stable().await;
    etcd.save_snapshot();
    site.load();
    site.until("all samplers are collected", |reports| reports["top"].ready_sets == 16).await;
    site.until_stable().await;
    maestro.end("TERM").await;

    etcd.restore_snapshot().await;
    let mut client = etcd_client::Client::connect([etcd.endpoint()], None).await.unwrap();
    for _ in 0..500 {
        client.put("other", "x", None).await.unwrap();
    }
    let mut maestro = site.maestro(&WITH_ETCD);
    maestro.until_condition("CONFIG_HELD_BACK").await;
    assert_eq!(maestro.count_in_log("ETCD_WENT_BACK"), 1, "{}", maestro.log());
}

#[tokio::test]
async fn reload_moves_to_another_etcd_while_the_old_one_runs() {
    let (site, _old, maestro) = healthy_site().await;
    site.ctrl_ok("--cluster etcd.yaml drain sampler-1");
    let new = site.start_etcd().await;
    site.load();
    maestro.process.signal("HUP");
    maestro.until_event("ETCD_WENT_BACK").await;
    until_stored(&new, StateKind::Drained, "sampler-1").await;

    site.write("cluster.yaml", &[SLOWER]);
    site.load();
    site.until_sampled_every("meminfo", 2000).await;
}
