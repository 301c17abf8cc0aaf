//! Tests the web UI (served at `/`) in a real browser with a range of cluster statuses.

mod browser;
mod cluster;
mod large_cluster;
mod running;
mod same_story;
mod stalls;
mod timeline;

use std::time::Duration;

use browser::Browser;
use maestro::http::{ConfigSource, HttpServer, Overview};
use maestro::report::EventRecorder;
use maestro::report::status::{DaemonState, Drained, Gaps, Status, Uncollected, UncollectedReason};
use maestro::simulation::testbed::{FreePort, eventually};

use cluster::{cluster, down, exempted, names, samplers_down};

/// The size of a wall display in an operations room, in pixels.
const WALL: (u32, u32) = (1920, 1080);

/// Starts maestro's HTTP server, and opens the web UI in a browser.
async fn open() -> (HttpServer, FreePort, Browser) {
    let free = FreePort::reserve();
    let port =
        HttpServer::open(Some(free.endpoint()), &[], ConfigSource::File { copy: None }, EventRecorder::default());
    eventually("maestro listens", Duration::from_secs(40), async || {
        tokio::net::TcpStream::connect(free.endpoint()).await.ok()
    })
    .await;
    let page = Browser::open(&format!("http://{}/", free.endpoint()), WALL.0, WALL.1).await;
    (port, free, page)
}

fn overview_of(status: Status) -> Overview {
    let me = status.maestros[0].name.clone();
    Overview {
        me,
        status,
        cluster: Default::default(),
        unready: None,
        is_starting: false,
        others: Vec::new(),
        working_address: None,
        gaps_of_absent: Gaps::default(),
    }
}

#[tokio::test]
#[ignore = "needs Chromium; `tests/run.sh --all` runs it"]
async fn open_page_shows_failures_and_maestro_actions() {
    let (mut port, _free, mut page) = open().await;
    let mut status = cluster(8, 3);
    let checks = async {
        page.until("h1", "All 8 producers are collected").await;
        assert_eq!(page.text("#matters").await, "", "all is well");
        page.until("#levels li:nth-child(3)", "agg-3 2").await;
        let zone =
            page.value("/ \\d\\d:\\d\\d:\\d\\d\\s[A-Z]/.test(document.getElementById('subtitle').innerText)").await;
        assert_eq!(zone, true, "{}", page.text("#subtitle").await);
        page.value("document.querySelector('#levels li:nth-child(3) a').focus()").await;
    };
    port.serve_while(|| overview_of(status.clone()), checks).await;

    let group = &mut status.groups[0];
    group.aggregators[1].state = down("connection lost");
    let producers = std::mem::take(&mut group.aggregators[1].producers);
    group.uncollected = vec![Uncollected {
        why: UncollectedReason::NotConnected,
        since_ms: status.at_ms,
        producers,
        ..Uncollected::default()
    }];
    let checks = async {
        page.until("h1", "3 of 8 producers are not collected").await;
        page.until("#matters [data-code=AGGREGATOR_DOWN] .names", "agg-2").await;
        assert_eq!(page.text("#matters [data-code=AGGREGATOR_DOWN] .code").await, "AGGREGATOR_DOWN");
        page.until("#levels li:nth-child(2)", "agg-2 down").await;
        let focused = page.value("document.activeElement.querySelector('b').innerText").await;
        assert_eq!(focused, "agg-3", "the focus stays");
    };
    port.serve_while(|| overview_of(status.clone()), checks).await;

    status.groups[0].uncollected.clear();
    let checks = async {
        // The same wording as in `maestro_ctrl status`.
        page.until("body[data-tone=well] h1", "OK: All 8 producers are collected, 1 aggregator is down").await;
        page.until("#matters [data-code=AGGREGATOR_DOWN][data-tone=warning] .names", "agg-2").await;
        assert_eq!(page.count("#matters li").await, 1);
    };
    port.serve_while(|| overview_of(status.clone()), checks).await;

    drop(port);
    page.until("body.old[data-tone=alarm] h1", "CRITICAL").await;
    assert_ne!(page.text("#subtitle").await, "", "the page says how old the status is");
    page.until("#levels", "agg-1").await;
}

#[tokio::test]
#[ignore = "needs Chromium; `tests/run.sh --all` runs it"]
async fn cluster_without_a_store_is_red() {
    let (mut port, _free, mut page) = open().await;
    let mut status = cluster(8, 1);
    status.groups.truncate(1);
    status.groups[0].stores = names("csv", 1..=1);
    status.groups[0].aggregators[0].state = down("connection lost");
    let checks = async {
        page.until("body[data-tone=alarm] h1", "nothing is stored: agg-1 is down").await;
        page.until("#levels li[data-tone=alarm]", "agg-1 down").await;
    };
    port.serve_while(|| overview_of(status.clone()), checks).await;
}

#[tokio::test]
#[ignore = "needs Chromium; `tests/run.sh --all` runs it"]
async fn drain_is_shown_from_its_first_hand_over_to_its_end() {
    let (mut port, _free, mut page) = open().await;
    let mut status = cluster(8, 3);
    for (left, severity) in [(2, "moving"), (0, "drained")] {
        status.groups[0].aggregators[0].drained = Some(Drained { left, ..Drained::default() });
        let names = format!("#matters [data-code=AGGREGATOR_DRAINED][data-tone={severity}] .names");
        port.serve_while(|| overview_of(status.clone()), page.until(&names, "agg-1")).await;
        assert_eq!(page.text(&format!("#levels [data-tone={severity}] b")).await, "agg-1");
    }
    port.serve_while(|| overview_of(status.clone()), page.until("h1", "All 8 producers are collected")).await;
}

#[tokio::test]
#[ignore = "needs Chromium; `tests/run.sh --all` runs it"]
async fn paused_aggregator_is_marked_on_its_tile() {
    let (mut port, _free, mut page) = open().await;
    let mut status = cluster(8, 3);
    status.paused = vec![exempted("agg-2", status.at_ms)];
    port.serve_while(|| overview_of(status.clone()), page.until_visible("#levels [data-key=agg-2] .paused")).await;
    assert_eq!(page.count("#levels .paused").await, 1);
}

#[tokio::test]
#[ignore = "needs Chromium; `tests/run.sh --all` runs it"]
async fn text_from_daemons_is_never_interpreted_as_html() {
    let (mut port, _free, mut page) = open().await;
    let mut status = cluster(8, 3);
    status.groups[0].aggregators[1].state = down("<b id=foreign>no</b>");
    status.cluster = "<b id=foreign>orion</b>".to_owned();
    port.serve_while(|| overview_of(status.clone()), page.until("#matters", "<b id=foreign>no</b>")).await;
    assert!(page.value("document.getElementById('foreign')").await.is_null());
}

#[tokio::test]
#[ignore = "needs Chromium; `tests/run.sh --all` runs it"]
async fn three_thousand_nodes_fit_the_width_and_two_screen_heights() {
    let (mut port, _free, mut page) = open().await;
    let mut status = cluster(3000, 64);
    // Names that cannot be folded to a short list.
    status.samplers.down.push(samplers_down(names("sampler", (1..=3000).step_by(2))));
    status.groups[0].aggregators[1].state = DaemonState::Returning { in_s: 3 };
    port.serve_while(|| overview_of(status.clone()), page.until("#levels", "agg-64")).await;
    let mut size = async |edge| page.value(&format!("document.documentElement.scroll{edge}")).await.as_u64().unwrap();
    let (width, height) = (size("Width").await, size("Height").await);
    assert!(width <= u64::from(WALL.0), "the page is {width} pixels wide");
    assert!(height < 2 * u64::from(WALL.1), "the page is {height} pixels high");
}

#[tokio::test]
#[ignore = "needs Chromium; `tests/run.sh --all` runs it"]
async fn long_names_of_aggregators_are_shown_whole() {
    let (mut port, _free, mut page) = open().await;
    let mut status = cluster(8, 3);
    for aggregator in &mut status.groups[0].aggregators {
        aggregator.name = format!("stampede-ldms-first-level-{}", aggregator.name).into();
    }
    port.serve_while(|| overview_of(status.clone()), page.until("#levels", "first-level-agg-3")).await;
    let cut =
        "[...document.querySelectorAll('#levels b')].filter((name) => name.scrollWidth > name.clientWidth).length";
    assert_eq!(page.value(cut).await, 0);
}

#[tokio::test]
#[ignore = "needs Chromium; `tests/run.sh --all` runs it"]
async fn click_reaches_an_element_that_a_refresh_moves() {
    let (mut port, _free, mut page) = open().await;
    let checks = async {
        page.until_visible("#events").await;
        page.value("onmousedown = () => { document.body.style.paddingTop = '300px'; }").await;
        page.click("#glance a[href='#?all']").await;
        assert_eq!(page.value("location.hash").await, "#?all");
    };
    let configuration = std::sync::Arc::new(cluster::configuration(8, 2));
    port.serve_while(|| Overview { cluster: configuration.clone(), ..overview_of(cluster(8, 2)) }, checks).await;
}
