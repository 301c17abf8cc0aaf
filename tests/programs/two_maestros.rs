//! Tests two standalone maestro instances on the same cluster, with etcd and with a file.

use maestro::simulation::testbed::{Proxy, eventually};

use crate::http::get;
use crate::site::{
    DEFAULT_PLACEMENT, MEMBER_LEASE, REACTION_TIME, Site, TIMEOUT, WITH_ETCD, WITH_FILE, WITHOUT_SECOND, store,
};

#[tokio::test]
async fn second_maestro_waits_for_first_to_exit_not_for_its_lease() {
    let site = Site::start().await;
    let etcd = site.start_etcd().await;
    site.load();
    // The lease is longer than any timeout in this test.
    let arguments = [&WITH_ETCD[..], &["--member-lease", "1m"]].concat();
    let mut first = site.maestro(&arguments);
    first.until_healthy().await;
    let mut second = site.maestro(&arguments);
    second.until_waiting().await;
    let finished = site.maestro_ctrl(&["status", "--address", &second.address]);
    assert!(finished.code == Some(0) && finished.stdout.starts_with("OK: All 8 producers"), "{finished:?}");
    assert_eq!(site.maestro_ctrl(&["status", "--json", "--address", &second.address]).code, Some(0));
    let counters = site.until_stable().await;
    let address = Some(first.address.clone());
    assert_eq!(first.end("TERM").await, Some(0));
    let left = store(&etcd).instances("cluster").await.unwrap();
    assert!(left.iter().all(|instance| instance.address != address), "{left:?}");
    second.until_healthy().await;
    assert_eq!(site.until_stable().await, counters);

    // After a crash, a new instance on the same host detects that the previous instance is dead.
    drop(second);
    site.maestro(&arguments).until_healthy().await;
}

#[tokio::test]
async fn second_maestro_on_same_file_waits_for_first_to_exit() {
    let (site, first) = Site::with_maestro().await;
    let mut second = site.maestro(&["--ldms_config", "./cluster.yaml"]);
    second.until_waiting().await;
    let counters = site.until_stable().await;
    drop(first);
    second.until_healthy().await;
    assert_eq!(site.until_stable().await, counters);
}

#[tokio::test]
async fn maestro_continues_without_etcd_until_another_takes_over() {
    let site = Site::start().await;
    let etcd = site.start_etcd().await;
    site.load();
    let mut proxy = Proxy::to(etcd.endpoint()).await;
    site.write_etcd_yaml("by-proxy.yaml", &[proxy.endpoint()], "");
    let mut first = site.maestro(&["--cluster", "by-proxy.yaml"]);
    first.until_healthy().await;
    proxy.cut().await;
    // Wait until the lease has expired.
    tokio::time::sleep(MEMBER_LEASE + REACTION_TIME).await;
    site.sim_command("kill", &["agg-2"]);
    site.until_placed(WITHOUT_SECOND).await;

    let mut second = site.maestro(&WITH_ETCD);
    second.until("it has taken over", |status| status.groups.iter().all(|group| group.is_placed)).await;
    proxy.restore().await;
    first.until_waiting().await;
    site.sim_command("start", &["agg-2"]);
    site.until_placed(DEFAULT_PLACEMENT).await;
    assert_eq!(second.end("TERM").await, Some(0));
    first.until_healthy().await;
}

#[tokio::test]
async fn maestro_runs_and_reports_why_it_cannot_write_to_etcd() {
    let site = Site::start().await;
    let etcd = site.start_etcd().await;
    site.load();
    etcd.set_out_of_space(true).await;
    let maestro = site.maestro(&WITH_ETCD);
    maestro.until_event("ETCD_FULL").await;
    site.until_placed(DEFAULT_PLACEMENT).await;
    etcd.set_out_of_space(false).await;
    maestro.until_resolved("INSTANCE_NOT_REGISTERED").await;
}

#[tokio::test]
async fn spare_gives_the_state_of_the_cluster() {
    let site = Site::start().await;
    let _etcd = site.start_etcd().await;
    site.load();
    let mut working = site.maestro(&WITH_ETCD);
    working.until_healthy().await;
    let mut spare = site.maestro(&WITH_ETCD);
    spare.until_waiting().await;
    site.sim_command("kill", &["top"]);
    spare.until("nothing is stored", |status| status.words.verdict == "CRITICAL").await;
    assert_eq!(site.maestro_ctrl(&["status", "--address", &spare.address]).code, Some(2));
    assert!(get(&spare.address, "/metrics", "").1.contains("\nmaestro_result 2.0\n"));
    assert_eq!(get(&spare.address, "/readyz", "").1, "maestro is ready\n");
}

#[tokio::test]
async fn spare_that_cannot_reach_the_working_instance_says_unknown() {
    let (site, working) = Site::with_maestro().await;
    let spare = site.maestro(&WITH_FILE);
    spare.until_waiting().await;
    working.process.signal("STOP");
    // The threads of a process do not all stop at once.
    let is_unknown = async || get(&spare.address, "/", "").1.starts_with("UNKNOWN: ").then_some(());
    eventually("the spare says UNKNOWN", TIMEOUT, is_unknown).await;
    assert_eq!(site.maestro_ctrl(&["status", "--address", &spare.address]).code, Some(3));
}
