//! The web UI with 5,000 nodes, of which 100 were drained by separate commands.

use std::sync::Arc;

use maestro::http::Overview;
use maestro::report::catalog::metric_sets::SetMemoryFull;
use maestro::report::status::{Uncollected, UncollectedReason};
use maestro::report::{Condition, DerivedContainer, Severity};
use tokio::sync::Mutex;

use super::browser::Browser;
use super::cluster::{cluster, configuration, exempted, names, samplers_down};
use super::{open, overview_of};

const NODES: usize = 5_000;
const AGGREGATORS: usize = 10;
const DRAINS: &str = "#matters > ul > [data-code=SAMPLER_DRAINED]";
const ROWS: &str = "#nodes tbody a";

/// Runs `check` on the page. Every 50th sampler is drained, `sampler-[9-11]` are down, `sampler-21` is late, and
/// `sampler-22` is paused.
async fn with_large_cluster(check: impl AsyncFnOnce(&mut Browser)) {
    // An open page works at each refresh, so on few cores these tests take less CPU time in turns.
    static TURN: Mutex<()> = Mutex::const_new(());
    let _turn = TURN.lock().await;
    let mut status = cluster(NODES, AGGREGATORS);
    let since_ms = status.at_ms - 600_000;
    status.drained = (1..=100).map(|n: u64| exempted(&format!("sampler-{}", n * 50), since_ms + n)).collect();
    status.paused = vec![exempted("sampler-22", since_ms)];
    status.samplers.up = names("sampler", (1..=NODES).filter(|n| !(9..=11).contains(n)));
    status.samplers.down = vec![samplers_down(names("sampler", 9..=11))];
    let producers = names("sampler", 21..=21);
    status.groups[0].uncollected =
        vec![Uncollected { why: UncollectedReason::Stale, since_ms, producers, ..Uncollected::default() }];
    let configuration = Arc::new(configuration(NODES, AGGREGATORS));

    let (mut port, _free, mut page) = open().await;
    let overview = || Overview { cluster: Arc::clone(&configuration), ..overview_of(status.clone()) };
    let checks = async {
        page.until_visible("#events").await;
        check(&mut page).await;
    };
    port.serve_while(overview, checks).await;
}

async fn open_table(page: &mut Browser) {
    page.click("#glance a[href='#?all']").await;
    page.until_visible(ROWS).await;
}

/// Clicks a filter, and returns the names in the table.
async fn filter(page: &mut Browser, list: &str) -> Vec<String> {
    let link = format!(".filters [href='#?{list}']");
    page.click(&link).await;
    page.until_visible(&format!("{link}[aria-current=true]")).await;
    page.texts(ROWS).await
}

/// Clicks a column header, checks that only this header has `aria-sort`, and returns the names in the table.
async fn sort(page: &mut Browser, column: &str, direction: &str) -> Vec<String> {
    page.click(&format!("th[data-column={column}] button")).await;
    page.until_visible(&format!("th[data-column={column}][aria-sort={direction}]")).await;
    assert_eq!(page.count("[aria-sort]").await, 1);
    page.texts(ROWS).await
}

#[tokio::test]
#[ignore = "needs Chromium; `tests/run.sh --all` runs it"]
async fn conditions_with_one_code_fold_into_a_line_that_expands() {
    with_large_cluster(async |page| {
        assert_eq!(page.count(DRAINS).await, 1);
        assert_eq!(page.count(&format!("{DRAINS} li")).await, 0);
        assert!(page.text(&format!("{DRAINS} .count")).await.starts_with("100 "));
        assert_eq!(page.text("#matters [data-code=SAMPLER_DOWN] .message > :first-child").await, "sampler-[9-11]");
        let grid_is_in_view = "document.getElementById('glance').offsetTop < innerHeight";
        assert_eq!(page.value(grid_is_in_view).await, true);

        page.click(&format!("{DRAINS} summary")).await;
        page.until_visible(&format!("{DRAINS} li")).await;
        let drained: Vec<String> = (1..=100).map(|n| format!("sampler-{}", n * 50)).collect();
        assert_eq!(page.texts(&format!("{DRAINS} li .names")).await, drained);
    })
    .await;
}

#[tokio::test]
#[ignore = "needs Chromium; `tests/run.sh --all` runs it"]
async fn legend_counts_the_squares_and_a_square_selects_one_node() {
    with_large_cluster(async |page| {
        for (severity, count) in [("well", 4_896), ("alarm", 3), ("warning", 1), ("drained", 100), ("unknown", 0)] {
            assert_eq!(page.count(&format!(".squares [data-tone={severity}]")).await, count, "{severity}");
            let shown = page.text(&format!(".legend [data-tone={severity}] b")).await;
            assert_eq!(shown.replace(',', ""), count.to_string(), "{severity}");
        }

        page.click(".squares [data-name=sampler-10]").await;
        page.until_visible(".squares .selected[data-name=sampler-10]").await;
        assert_eq!(page.count(".squares .selected").await, 1);
        assert_eq!(page.texts("#found .way li:first-child").await, ["sampler-10"]);
    })
    .await;
}

#[tokio::test]
#[ignore = "needs Chromium; `tests/run.sh --all` runs it"]
async fn node_table_sorts_by_column_and_reaches_the_last_row() {
    with_large_cluster(async |page| {
        open_table(page).await;
        assert_eq!(page.texts(ROWS).await[8..10], ["sampler-9", "sampler-10"]);
        page.click("#nodes .next").await;
        page.until(ROWS, "sampler-101").await;
        let last_page = "{ const pages = document.querySelector('#nodes select'); \
                         pages.selectedIndex = pages.length - 1; pages.dispatchEvent(new Event('change')); }";
        page.value(last_page).await;
        assert_eq!(page.texts(ROWS).await.last().unwrap(), "sampler-5000");

        assert_eq!(sort(page, "name", "descending").await[..2], ["sampler-5000", "sampler-4999"]);
        let most_severe = ["sampler-9", "sampler-10", "sampler-11", "sampler-21", "sampler-50"];
        assert_eq!(sort(page, "state", "ascending").await[..5], most_severe);
        sort(page, "aggregator", "ascending").await;
        assert_eq!(sort(page, "aggregator", "descending").await[0], "sampler-4501");
    })
    .await;
}

#[tokio::test]
#[ignore = "needs Chromium; `tests/run.sh --all` runs it"]
async fn node_table_filters_by_state_and_by_name() {
    with_large_cluster(async |page| {
        open_table(page).await;
        assert_eq!(filter(page, "down").await, ["sampler-9", "sampler-10", "sampler-11"]);
        assert_eq!(filter(page, "late").await, ["sampler-21"]);
        assert_eq!(filter(page, "paused").await, ["sampler-22"]);
        assert_eq!(filter(page, "drained").await.len(), 100);
        assert_eq!(page.count("#nodes tr[data-tone=drained]").await, 100);

        page.click("#nodes input").await;
        page.type_text("-49", "Enter").await;
        assert_eq!(page.texts(ROWS).await, ["sampler-4900", "sampler-4950"]);
        page.value("document.activeElement.select()").await;
        page.type_text("sampler-[99-100,4999]", "Enter").await;
        assert_eq!(page.texts(ROWS).await, ["sampler-100"]);
        assert_eq!(filter(page, "all").await, ["sampler-99", "sampler-100", "sampler-4999"]);
    })
    .await;
}

#[tokio::test]
#[ignore = "needs Chromium; `tests/run.sh --all` runs it"]
async fn node_table_fits_a_phone_without_breaking_names() {
    with_large_cluster(async |page| {
        page.resize(390, 844).await;
        open_table(page).await;
        filter(page, "drained").await;
        assert_eq!(page.count("#nodes th button").await, 5);
        let fits = "document.documentElement.scrollWidth <= document.documentElement.clientWidth";
        assert_eq!(page.value(fits).await, true);
        let broken = "[...document.querySelectorAll('#nodes td > :is(a, span)')] \
                      .filter((word) => word.getClientRects().length > 1).length";
        assert_eq!(page.value(broken).await, 0);
    })
    .await;
}

#[tokio::test]
#[ignore = "needs Chromium; `tests/run.sh --all` runs it"]
async fn node_table_keeps_its_page_but_the_legend_drops_its_filter() {
    with_large_cluster(async |page| {
        open_table(page).await;
        page.click("#nodes .next").await;
        page.click("#nodes [href='#sampler-101']").await;
        page.until("#found h2", "sampler-101").await;
        page.value("history.back()").await;
        page.until_visible(ROWS).await;
        assert_eq!(page.texts(ROWS).await[0], "sampler-101");

        page.click("#nodes input").await;
        page.type_text("-49", "Enter").await;
        page.click(".legend [data-tone=alarm] a").await;
        page.until(ROWS, "sampler-9").await;
    })
    .await;
}

#[tokio::test]
#[ignore = "needs Chromium; `tests/run.sh --all` runs it"]
async fn storing_group_shows_its_derived_containers() {
    let mut status = cluster(NODES, AGGREGATORS);
    status.groups[1].aggregators[0].containers = vec![DerivedContainer {
        policy: "memory".into(),
        schema: "meminfo".to_owned(),
        container: "site-17a7c04".to_owned(),
        packs_arrays: false,
        plugin: None,
        configured_plugin: None,
        nodes: names("sampler", 1..=2),
    }];
    let (mut port, _free, mut page) = open().await;
    let check = page.until("#levels .containers p", "top stores meminfo of sampler-[1-2] in container site-17a7c04");
    port.serve_while(|| overview_of(status.clone()), check).await;
}

#[tokio::test]
#[ignore = "needs Chromium; `tests/run.sh --all` runs it"]
async fn search_for_a_rack_begins_with_its_summary_and_its_bad_nodes() {
    with_large_cluster(async |page| {
        page.value("location.hash = 'sampler-[1-64]'").await;
        page.until("#found .summary", "CRITICAL: 4 of 64 daemons are down or not collected: sampler-[9-11],sampler-21")
            .await;
        let first = page.texts("#found .way li:first-child").await;
        assert_eq!(
            (&first[..4], first.len()),
            (&["sampler-9", "sampler-10", "sampler-11", "sampler-21"].map(String::from)[..], 20)
        );
        assert_eq!(page.count(".squares .selected").await, 64);
        page.value("location.hash = 'pler-1'").await;
        page.until("#found h2", "The first 20 matches").await;
    })
    .await;
}

#[tokio::test]
#[ignore = "needs Chromium; `tests/run.sh --all` runs it"]
async fn node_table_filters_by_aggregator_in_the_link_and_returns_the_focus_to_its_row() {
    with_large_cluster(async |page| {
        page.resize(320, 640).await;
        open_table(page).await;
        page.click("#nodes input").await;
        page.type_text("agg-1", "Enter").await;
        page.until("#nodes .total", "of 500 nodes").await;
        assert_eq!(page.value("location.search").await, "?filter=agg-1");
        assert_eq!(
            page.value(
                "(({ scrollWidth, clientWidth }) => scrollWidth <= clientWidth)(document.querySelector('.rows'))"
            )
            .await,
            true
        );

        page.click("#nodes [href='#sampler-60']").await;
        page.until("#found h2", "sampler-60").await;
        page.value("history.back()").await;
        page.until("#nodes a:focus", "sampler-60").await;
        page.press("Escape").await;
        page.until_visible("#name:focus").await;
        assert_eq!(page.count("#nodes").await, 0);
    })
    .await;
}

#[tokio::test]
#[ignore = "needs Chromium; `tests/run.sh --all` runs it"]
async fn aggregator_that_loses_the_data_of_a_node_is_marked_and_named_first() {
    let mut status = cluster(8, 2);
    status.findings = vec![Condition {
        code: SetMemoryFull::CODE,
        severity: Severity::Critical,
        what: "top has run out of memory for metric sets".to_owned(),
        names: names("sampler", 3..=3),
        aggregator: Some("top".into()),
        lost: Some(1),
        ..Condition::default()
    }];
    let configuration = Arc::new(configuration(8, 2));
    let (mut port, _free, mut page) = open().await;
    let checks = async {
        page.until("#levels [data-key=top][data-tone=warning]", "loses data").await;
        assert_eq!(page.text("#matters [data-code=SET_MEMORY_FULL] .names").await, "top");
        page.value("location.hash = 'sampler-3'").await;
        page.until("#found .way .broken", "top").await;
    };
    port.serve_while(|| Overview { cluster: Arc::clone(&configuration), ..overview_of(status.clone()) }, checks).await;
}
