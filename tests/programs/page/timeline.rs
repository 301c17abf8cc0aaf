//! The timeline of a week with an outage, a drain, and a time in which maestro was stopped.

use std::fs;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use serde_json::json;

use super::WALL;
use super::browser::Browser;
use crate::site::{Maestro, Site, WITH_FILE};

const HOUR_MS: u64 = 3_600_000;
const FIRST_ROW: &str = "#timeline .lanes > li:first-child";

/// Opens the page, and delays each of its requests for a path that matches an expression.
async fn open_with_delay(maestro: &Maestro, paths: &str, delay: Duration) -> Browser {
    let source = format!(
        "const send = fetch; fetch = async (path, options) => {{ \
           if (/{paths}/.test(path)) await new Promise((resolve) => setTimeout(resolve, {})); \
           return send(path, options); \
         }}",
        delay.as_millis()
    );
    let mut page = Browser::open("about:blank", WALL.0, WALL.1).await;
    page.request("Page.enable", json!({})).await;
    page.request("Page.addScriptToEvaluateOnNewDocument", json!({ "source": source })).await;
    page.go_to(&format!("http://{}/", maestro.address)).await;
    page
}

/// Starts a maestro whose record has the last six days.
async fn with_a_record() -> (Site, Maestro) {
    let site = Site::start().await;
    let mut maestro = site.maestro(&WITH_FILE);
    maestro.until_healthy().await;
    let now_ms = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_millis() as u64;
    let ago = |hours: u64| now_ms - hours * HOUR_MS;
    let gap = |from: u64, until: u64, nodes: &str, drain: Option<&str>| {
        let (from_ms, until_ms) = (ago(from), ago(until));
        json!({ "gap": {
            "from_ms": from_ms, "until_ms": until_ms, "extent": "no_data", "code": "SAMPLER_DOWN", "drain": drain, "nodes": nodes
        } })
    };
    let observed = |from: u64, until: u64| json!({ "observed": { "from_ms": ago(from), "until_ms": ago(until), "look_ms": 5_000 } });
    let directory = site.state_file("json").with_extension("gaps");
    fs::create_dir_all(&directory).unwrap();
    for (hours, entry) in [
        (144, observed(144, 30)),
        (100, gap(110, 100, "sampler-[1-4]", None)),
        (60, gap(70, 60, "sampler-8", Some("<b id=foreign>DIMM</b>"))),
        (1, observed(20, 0)),
    ] {
        fs::write(directory.join(format!("{}-1-1-0", ago(hours))), format!("{entry}\n")).unwrap();
    }
    (site, maestro)
}

#[tokio::test]
#[ignore = "needs Chromium; `tests/run.sh --all` runs it"]
async fn timeline_has_the_figures_of_the_report_and_a_gap_leads_to_its_nodes() {
    let (site, maestro) = with_a_record().await;
    let mut page = Browser::open(&format!("http://{}/", maestro.address), WALL.0, WALL.1).await;
    page.click("#timeline [data-period=week]").await;
    page.until("#timeline .largest", "No data: sampler down sampler-[1-4]").await;
    let largest = page.text("#timeline .largest").await;
    for text in ["40 node-hours", "Drained: <b id=foreign>DIMM</b> sampler-8", "its record is lost all nodes"] {
        assert!(largest.contains(text), "{largest}");
    }
    assert!(page.text("#timeline .remarks").await.starts_with("The record begins at"));
    let report = site.ctrl_ok(&format!("report --address {}", maestro.address));
    let cells =
        Vec::from_iter(report.lines().find(|line| line.starts_with("sampler-[1-8]")).unwrap().split_whitespace());
    let figures = format!("{} no data, {} drained, {} not observed {} without", cells[2], cells[4], cells[5], cells[1]);
    let caption = page.text(&format!("{FIRST_ROW} .caption")).await;
    assert!(caption.contains(&figures), "{caption} {report}");

    page.click(&format!("{FIRST_ROW} .bars [aria-disabled=false]")).await;
    page.until(&format!("{FIRST_ROW} .detail"), "for 10 h").await;
    page.click(&format!("{FIRST_ROW} .detail a")).await;
    page.until("#timeline .lanes > li:nth-child(4) h3", "sampler-4").await;

    let link = page.value("location.href").await;
    let mut other = Browser::open(link.as_str().unwrap(), WALL.0, WALL.1).await;
    other.until("#timeline .lanes > li:nth-child(4) .caption", "6.94% no data").await;
    page.value("history.back()").await;
    page.until(&format!("{FIRST_ROW} h3"), "sampler-[1-8]").await;
}

#[tokio::test]
#[ignore = "needs Chromium; `tests/run.sh --all` runs it"]
async fn timeline_works_on_a_phone_and_with_the_keyboard() {
    let (_site, maestro) = with_a_record().await;
    let mut page = Browser::open(&format!("http://{}/?period=week", maestro.address), WALL.0, WALL.1).await;
    page.resize(320, 640).await;
    page.click("#timeline input").await;
    page.type_text("nobody", "Enter").await;
    page.until("#timeline .trouble", "nobody").await;
    page.value("document.activeElement.select()").await;
    page.type_text("sampler-8 sampler-[1, 2]", "Enter").await;
    page.until("#timeline .lanes > li:nth-child(2) h3", "sampler-[1, 2]").await;

    page.press("Tab").await;
    page.press("Enter").await;
    let detail = format!("{FIRST_ROW} .detail");
    page.until(&detail, "DIMM").await;
    for _ in 0..6 {
        page.press("ArrowRight").await;
    }
    page.until(&detail, "no maestro was leading").await;
    assert_eq!(page.value("document.documentElement.scrollWidth <= document.documentElement.clientWidth").await, true);
    let patterns = "new Set([...document.querySelectorAll('#timeline .legend i')].slice(1) \
                    .map((mark) => getComputedStyle(mark).backgroundImage.replace(/rgba?\\(.*?\\)/g, ''))).size";
    assert_eq!(page.value(patterns).await, 4, "each kind of gap differs by more than its color");
    page.press("Escape").await;
    assert_eq!(page.count(&detail).await, 0);
}

#[tokio::test]
#[ignore = "needs Chromium; `tests/run.sh --all` runs it"]
async fn nodes_appear_although_the_timeline_is_never_answered() {
    let (_site, maestro) = Site::with_maestro().await;
    let mut page = open_with_delay(&maestro, "timeline", Duration::from_hours(1)).await;
    page.until_visible(".squares [data-name=sampler-1]").await;
    assert_eq!(page.count(FIRST_ROW).await, 0);
}

#[tokio::test]
#[ignore = "needs Chromium; `tests/run.sh --all` runs it"]
async fn timeline_and_nodes_appear_although_each_answer_takes_ten_seconds() {
    let (_site, maestro) = Site::with_maestro().await;
    let mut page = open_with_delay(&maestro, "timeline|nodes", Duration::from_secs(10)).await;
    page.until_visible(FIRST_ROW).await;
    page.until_visible(".squares [data-name=sampler-1]").await;
}
