//! `report` and its record, which outlives maestro with etcd and without.

use maestro::report::completeness::Completeness;
use maestro::simulation::testbed::{TIMEOUT, eventually};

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
