//! Tests the web UI of a running maestro in a real browser that stays open.

use super::WALL;
use super::browser::Browser;
use crate::site::{Site, WITH_ETCD};

#[tokio::test]
#[ignore = "needs Chromium; `tests/run.sh --all` runs it"]
async fn page_shows_killed_aggregator_until_failback_and_finds_samplers() {
    let (site, maestro) = Site::with_maestro().await;
    let mut page = Browser::open(&format!("http://{}/", maestro.address), WALL.0, WALL.1).await;
    page.until("h1", "All 8 producers are collected").await;
    page.press("Tab").await;
    page.type_text("sampler-5", "Enter").await;
    page.until("#found .way", "sampler-5 agg-2 top").await;
    page.until("#found .way li:last-child", "load, memory").await;
    site.sim_command("kill", &["agg-2"]);
    page.until("#matters [data-code=AGGREGATOR_DOWN] .names", "agg-2").await;
    page.until("h1", "All 8 producers are collected, 1 aggregator is down").await;
    page.until("#events", "AGGREGATOR_DOWN").await;
    page.until("#events", "agg-2").await;
    site.sim_command("start", &["agg-2"]);
    page.until("#levels", "agg-2 3").await;
    page.until("body[data-tone=well] h1", "All 8 producers are collected").await;

    // A dead node is marked in the node grid and listed by the filter for down nodes.
    site.sim_command("kill", &["sampler-3"]);
    page.until_visible("#glance [data-name=sampler-3][data-tone=alarm]").await;
    page.click(".legend [data-tone=alarm] a").await;
    page.until_visible("#nodes tbody tr").await;
    assert_eq!(page.texts("#nodes tbody a").await, ["sampler-3"]);
}

#[tokio::test]
#[ignore = "needs Chromium; `tests/run.sh --all` runs it"]
async fn cards_and_events_have_the_details_of_the_command_line() {
    let (site, mut maestro) = Site::with_maestro().await;
    site.sim_command("kill", &["sampler-3", "sampler-4", "agg-3"]);
    let mut page = Browser::open(&format!("http://{}/#sampler-4", maestro.address), WALL.0, 300).await;
    page.until("#matters [data-code=SAMPLER_DOWN]", "The address of sampler-3 is").await;
    page.until("#found .about", "The address is").await;
    assert!(page.text("#found .about").await.contains(".4:"), "the node has its own address");
    page.until("#events", "SAMPLER_DOWN").await;
    assert!(!page.text("#events").await.contains("address of sampler-3"));
    assert_eq!(page.value("document.activeElement.id").await, "found-title");
    assert_eq!(page.value("scrollY > 0").await, true);

    page.value("location.hash = 'sampler-[8-9]'").await;
    page.until("#found h3", "sampler-8 on").await;
    page.until("#found h2", "sampler-9").await;
    page.value("location.hash = 'GG-3'").await;
    page.until("#found h3", "agg-3 on").await;
    page.until("#events", "agg-3 \u{2192} agg-").await;
    assert!(!page.text("main").await.contains('`'));

    let address = maestro.address.clone();
    let ctrl = |arguments: &[&str]| site.maestro_ctrl(&[&["--address", &address], arguments].concat());
    ctrl(&["drain", "--force", "agg-3"]);
    page.until("#levels [data-key=agg-3]", "drained, down").await;
    page.value("location.hash = ''").await;
    // Similar events are merged, so more than twelve need several kinds.
    for (command, paused, drained) in [("pause", 1, 0), ("resume", 0, 0), ("drain", 0, 1), ("undrain", 0, 0)] {
        ctrl(&[command, "sampler-1"]);
        maestro.until(command, |status| (status.paused.len(), status.drained.len()) == (paused, drained)).await;
    }
    ctrl(&["undrain", "agg-3"]);
    page.click("#all-events").await;
    page.until_visible("#events tbody tr:nth-child(13)").await;
}

#[tokio::test]
#[ignore = "needs Chromium; `tests/run.sh --all` runs it"]
async fn page_of_a_spare_shows_the_status_and_the_timeline_of_the_working_instance() {
    let site = Site::start().await;
    let _etcd = site.start_etcd().await;
    site.load();
    let mut working = site.maestro(&WITH_ETCD);
    working.until_healthy().await;
    let spare = site.maestro(&WITH_ETCD);
    spare.until_waiting().await;
    site.sim_command("kill", &["sampler-3"]);
    let mut page = Browser::open(&format!("http://{}/?period=hour", spare.address), WALL.0, WALL.1).await;
    page.until("#matters [data-code=SAMPLER_DOWN]", "sampler-3").await;
    page.until("#timeline .largest", "No data: sampler down sampler-3").await;
}

#[tokio::test]
#[ignore = "needs Chromium; `tests/run.sh --all` runs it"]
async fn node_behind_a_dead_aggregator_says_that_failover_is_paused() {
    let (site, mut maestro) = Site::with_maestro().await;
    site.ctrl_ok(&format!("pause --address {}", maestro.address));
    maestro.until("all are paused", |status| !status.paused.is_empty()).await;
    site.sim_command("kill", &["agg-2"]);
    let mut page = Browser::open(&format!("http://{}/#sampler-5", maestro.address), WALL.0, WALL.1).await;
    page.until("#found .way .broken", "agg-2 is down, and failover is paused").await;
    page.until("#matters [data-code=AGGREGATOR_DOWN]", "cannot fail over. Check the host and restart").await;
}
