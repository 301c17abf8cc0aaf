//! Tests the web UI of a running maestro in a real browser that stays open.

use super::WALL;
use super::browser::Browser;
use crate::site::Site;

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
