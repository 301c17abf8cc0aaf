//! The web UI beside a maestro that accepts connections, but stands still.

use std::time::Duration;

use tokio::time::{Instant, sleep_until};

use super::WALL;
use super::browser::Browser;
use crate::site::Site;

#[tokio::test]
#[ignore = "needs Chromium; `tests/run.sh --all` runs it"]
async fn old_data_is_marked_within_10_s_and_replaced_within_5_s() {
    let (site, maestro) = Site::with_maestro().await;
    site.sim_command("kill", &["agg-2"]);
    let mut page = Browser::open(&format!("http://{}/#sampler-1", maestro.address), WALL.0, WALL.1).await;
    page.until("#matters", "AGGREGATOR_DOWN").await;
    page.until("#found h2", "sampler-1 on").await;

    maestro.process.signal("STOP");
    let stopped = Instant::now();
    sleep_until(stopped + Duration::from_secs(10)).await;
    assert!(page.text("body.old h1").await.contains("maestro is not responding"));
    sleep_until(stopped + Duration::from_secs(22)).await;
    assert!(page.text("#matters").await.contains("AGGREGATOR_DOWN"), "the last conditions stay");
    assert!(page.text("#found h2").await.contains("sampler-1 on"));
    page.resize(390, 500).await;
    page.value("location.hash = 'sampler-2'").await;
    page.until("#waiting", "sampler-2").await;
    assert_eq!(page.count("#found").await, 0);
    let is_in_view = "(({ top, height }) => height > 0 && top >= 0 && top < innerHeight) \
                      (document.getElementById('old-details').getBoundingClientRect())";
    assert_eq!(page.value(is_in_view).await, true);

    maestro.process.signal("CONT");
    sleep_until(Instant::now() + Duration::from_secs(5)).await;
    assert_eq!(page.count("body.old").await, 0);
    site.sim_command("kill", &["top"]);
    let killed = Instant::now();
    page.until("h1", "nothing is stored").await;
    assert!(killed.elapsed() < Duration::from_secs(15), "{:?}", killed.elapsed());
}
