//! Tests an etcd that is unreachable or has lost the cluster configuration, as after a power failure: during maestro's
//! startup and during operator queries.

use etcd_client::DeleteOptions;
use maestro::simulation::testbed::{FreePort, eventually};

use crate::http::get;
use crate::site::{
    DEFAULT_PLACEMENT, MISTYPED, REACTION_TIME, SLOWER, Site, TIMEOUT, WITH_ETCD, WITH_FILE, WITHOUT_SECOND,
    has_line_with, list,
};

#[tokio::test]
async fn maestro_uses_cached_copy_until_etcd_has_the_configuration() {
    let site = Site::start().await;
    let mut etcd = site.start_etcd().await;
    let arguments = [&WITH_ETCD[..], &["--prefix", "cluster"]].concat();
    site.load();
    let mut maestro = site.maestro(&arguments);
    maestro.until_healthy().await;
    // Lose etcd itself, then all keys of the cluster, then the key that marks the configuration as complete.
    for lost in ["", "/cluster/", "/cluster/last_updated"] {
        assert_eq!(maestro.end("TERM").await, Some(0));
        if lost.is_empty() {
            etcd.stop();
        } else {
            let all = DeleteOptions::new().with_prefix();
            etcd.client().await.delete(lost, Some(all)).await.unwrap();
        }
        site.sim_command("kill", &["agg-2"]);
        maestro = site.maestro(&arguments);
        site.until_placed(WITHOUT_SECOND).await;
        site.sim_command("start", &["agg-2"]);
        site.until_placed(DEFAULT_PLACEMENT).await;

        if lost.is_empty() {
            etcd.restart().await;
        }
        site.write("cluster.yaml", &[SLOWER]);
        site.load();
        site.until_sampled_every("meminfo", 2000).await;
        site.write("cluster.yaml", &[]);
        site.load();
        site.until_sampled_every("meminfo", 1000).await;
    }
}

/// maestro writes nothing while the cluster is healthy, so it cannot rely on a failed write.
#[tokio::test]
async fn full_etcd_is_reported_before_maestro_has_to_write() {
    let site = Site::start().await;
    let etcd = site.start_etcd().await;
    site.load();
    let mut maestro = site.maestro(&[&WITH_ETCD[..], &["--prefix", "cluster"]].concat());
    maestro.until_healthy().await;
    tokio::time::sleep(REACTION_TIME).await;
    etcd.set_out_of_space(true).await;
    maestro.until_condition("ETCD_FULL").await;
    etcd.set_out_of_space(false).await;
    maestro.until_cleared("ETCD_FULL").await;
}

#[tokio::test]
async fn stale_copy_yields_to_newer_configuration_of_another_maestro() {
    let site = Site::start().await;
    let mut etcd = site.start_etcd().await;
    site.load();
    let start = |copies| site.maestro(&[&WITH_ETCD[..], &["--state-dir", copies]].concat());
    let mut here = start("here");
    here.until_healthy().await;
    assert_eq!(here.end("TERM").await, Some(0));
    site.write("cluster.yaml", &MISTYPED);
    let load = [&WITH_ETCD[..], &WITH_FILE, &["--max-removed", "100"]].concat();
    assert_eq!(site.maestro_ctrl(&load).code, Some(0));
    let there = start("there");
    site.until_placed([&[1], &[], &[]]).await;
    assert_eq!(there.end("TERM").await, Some(0));

    etcd.stop();
    let _here = start("here");
    site.until_placed(DEFAULT_PLACEMENT).await;
    etcd.restart().await;
    site.until_placed([&[1], &[], &[]]).await;
}

#[tokio::test]
async fn maestro_waits_for_etcd_without_cached_copy_or_as_a_member() {
    let site = Site::start().await;
    let mut etcd = site.start_etcd().await;
    site.load();
    let mut maestro = site.maestro(&WITH_ETCD);
    maestro.until_healthy().await;
    assert_eq!(maestro.end("TERM").await, Some(0));
    let counters = site.until_stable().await;
    etcd.stop();
    let member = FreePort::reserve();
    let instances = format!("maestro_members: [ {} ]\n", list(&[member.endpoint()]));
    site.write_etcd_yaml("members.yaml", &[etcd.endpoint()], &instances);
    for arguments in [
        &["--cluster", "etcd.yaml", "--state-dir", "nowhere"][..],
        &["--cluster", "members.yaml", "--member", &member.endpoint()],
    ] {
        let mut maestro = site.maestro(arguments);
        let status = maestro.until("it waits", |status| status.configuration.problem.is_some()).await;
        assert!(status.configuration.problem.is_some_and(|problem| problem.contains(&etcd.endpoint())));
        maestro.until_event("ETCD_UNREACHABLE").await;
        assert!(get(&maestro.address, "/livez", "").0.starts_with("HTTP/1.0 200 "));
        assert!(get(&maestro.address, "/readyz", "").0.starts_with("HTTP/1.0 503 "));
        assert_eq!(maestro.end("TERM").await, Some(0), "maestro exits cleanly while waiting");
    }
    assert_eq!(site.counters().await, counters);
}

#[tokio::test]
async fn maestro_ctrl_discovers_maestro_through_etcd_and_during_outage() {
    let site = Site::start().await;
    let mut etcd = site.start_etcd().await;
    site.load();
    let mut maestro = site.maestro(&WITH_ETCD);
    maestro.until_healthy().await;
    let status = || site.maestro_ctrl(&["status", "--cluster", "etcd.yaml"]);
    eventually("all is well", TIMEOUT, async || (status().code == Some(0)).then_some(())).await;
    etcd.stop();
    let finished =
        eventually("all is still well", TIMEOUT, async || Some(status()).filter(|it| it.code == Some(0))).await;
    assert!(finished.stdout.starts_with("OK: All 8 producers are collected\n"), "{finished:?}");
    let last_line = finished.stdout.lines().last().unwrap();
    assert!(has_line_with(last_line, &[&etcd.endpoint(), &maestro.address]), "{finished:?}");
}
