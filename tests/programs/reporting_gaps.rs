//! `report` and its record, which outlives maestro with etcd and without.

use std::fs;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use maestro::http::get_json;
use maestro::report::completeness::Completeness;
use maestro::simulation::testbed::{TIMEOUT, eventually};
use tokio::task::JoinSet;

use crate::site::{Site, WITH_ETCD, WITH_FILE};

fn report(site: &Site, arguments: &[&str]) -> Completeness {
    let output =
        site.maestro_ctrl(&[&["report", "--json", "--since", "1h", "sampler-1", "sampler-2"], arguments].concat());
    assert_eq!(output.code, Some(0), "{output:?}");
    serde_json::from_str(&output.stdout).unwrap()
}

#[tokio::test]
async fn gap_is_reported_for_its_node_and_survives_a_restart() {
    let site = Site::start().await;
    let _etcd = site.start_etcd().await;
    site.load();
    for source in [WITH_FILE, WITH_ETCD] {
        let mut maestro = site.maestro(&source);
        maestro.until_healthy().await;
        site.sim_command("kill", &["sampler-1"]);
        let has_gap = async || {
            Some(report(&site, &["--address", &maestro.address])).filter(|all| all.hostlists[0].no_data_ms > 4_000)
        };
        let before = eventually("the gap is reported", TIMEOUT, has_gap).await;
        assert_eq!((before.worst[0].name.as_str(), before.worst[0].code.as_str()), ("sampler-1", "SAMPLER_DOWN"));
        assert!(
            before.hostlists[1].no_known_gap_ms > 0 && before.hostlists[1].not_observed_ms > 3_000_000,
            "{before:?}"
        );
        assert_eq!(maestro.end("TERM").await, Some(0));

        site.sim_command("start", &["sampler-1"]);
        let mut maestro = site.maestro(&source);
        maestro.until_healthy().await;
        assert!(
            report(&site, &["--address", &maestro.address]).hostlists[0].no_data_ms >= before.hostlists[0].no_data_ms
        );
        for wrong in [&["sampler-99"][..], &["--since", "1h", "--until", "2h"]] {
            assert_eq!(site.maestro_ctrl(&[&["report", "--address", &maestro.address], wrong].concat()).code, Some(1));
        }
        let earlier = site.ctrl_ok(&format!("report --json --until 10d --address {}", maestro.address));
        let earlier: Completeness = serde_json::from_str(&earlier).unwrap();
        assert_eq!(earlier.until_ms - earlier.from_ms, 7 * 86_400_000);
        assert_eq!(maestro.end("TERM").await, Some(0));
    }
    assert!(report(&site, &["--cluster", "etcd.yaml"]).hostlists[0].no_data_ms > 4_000, "etcd answers without maestro");
}

#[tokio::test]
async fn foreign_files_and_a_damaged_byte_leave_the_record_whole() {
    let site = Site::start().await;
    let mut maestro = site.maestro(&WITH_FILE);
    maestro.until_healthy().await;
    let from_ms = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_millis() as u64 - 600_000;
    let until_ms = from_ms + 60_000;
    let gap = format!(r#""from_ms":{from_ms},"until_ms":{until_ms},"extent":"partial","code":"SAMPLES_MISSED""#);
    let page = [format!(r#"{{"gap":{{{gap},"nodes":"sampler-1"}}}}"#).as_bytes(), b"\n\xff"].concat();
    let directory = site.state_file("json").with_extension("gaps");
    fs::create_dir_all(&directory).unwrap();
    for (name, bytes) in [(format!("{from_ms}-1-1-0").as_str(), &page[..]), (".nfs0001", b""), ("README", b"")] {
        fs::write(directory.join(name), bytes).unwrap();
    }
    let report = report(&site, &["--address", &maestro.address]);
    assert_eq!(report.record_from_ms, Some(from_ms));
    assert!(report.hostlists[0].partial_ms >= 60_000, "{report:?}");
}

#[tokio::test]
async fn waiting_requests_share_the_timeout_of_a_hung_etcd() {
    let site = Site::start().await;
    let etcd = site.start_etcd().await;
    site.load();
    let mut maestro = site.maestro(&WITH_ETCD);
    maestro.until_healthy().await;
    etcd.signal("STOP");
    let (start, mut pending) = (Instant::now(), JoinSet::new());
    for since_s in 1..=20 {
        let (address, path) = (maestro.address.clone(), format!("/report?since_s={since_s}"));
        pending.spawn(async move { get_json::<Completeness>(&address, &path, None, TIMEOUT).await });
    }
    assert!(pending.join_all().await.iter().all(Result::is_err));
    // One after the other, they would take 2 s each.
    assert!(start.elapsed() < Duration::from_secs(20), "{:?}", start.elapsed());
    etcd.signal("CONT");
    let answer = async || get_json::<Completeness>(&maestro.address, "/report", None, TIMEOUT).await.ok();
    eventually("the failure is forgotten", TIMEOUT, answer).await;
}
