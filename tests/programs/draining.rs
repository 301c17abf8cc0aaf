//! Tests draining daemons, ending drains, and pausing.

use std::fs::{self, File};
use std::process::Stdio;

use maestro::cli::operator;
use maestro::report::status::{DaemonState, Verdict};
use maestro::simulation::testbed::{Finished, FreePort, eventually};

use crate::site::{
    AGGREGATORS, DEFAULT_PLACEMENT, Maestro, SLOWER, Site, TIMEOUT, WITH_ETCD, WITH_FILE, WITHOUT_SECOND, has_line_with,
};

#[tokio::test]
async fn drained_aggregator_stays_drained_until_the_operator_ends_it() {
    let site = Site::start().await;
    let _etcd = site.start_etcd().await;
    site.load();
    let mut maestro = site.maestro(&WITH_ETCD);
    let ctrl = |maestro: &Maestro, arguments: &[&str]| -> Finished {
        let done = site.maestro_ctrl(&[&WITH_ETCD[..], &["--address", &maestro.address], arguments].concat());
        assert_eq!(done.code, Some(0), "{done:?}");
        done
    };
    maestro.until_healthy().await;
    ctrl(&maestro, &["drain", "agg-2", "--wait"]);
    assert_eq!(site.reports()["agg-2"].collects, [""; 0], "--wait returned before the handover was complete");

    // The drain survives a restart of the aggregator, a restart of maestro, and a configuration change.
    site.sim_command("restart", &["agg-2"]);
    assert_eq!(maestro.end("TERM").await, Some(0));
    let mut maestro = site.maestro(&WITH_ETCD);
    site.write("cluster.yaml", &[SLOWER]);
    site.load();
    site.until_sampled_every("meminfo", 2000).await;
    site.until("it is up again", |reports| AGGREGATORS.iter().all(|name| reports[*name].producers == 8)).await;
    maestro.until_healthy().await;
    site.until_placed(WITHOUT_SECOND).await;

    let undrained = ctrl(&maestro, &["undrain", "agg-[1-2]", "--wait", "--json"]);
    let done: serde_json::Value = serde_json::from_str(&undrained.stdout).unwrap();
    let names = |name: &str| serde_json::json!({ "count": 1, "names": name });
    assert_eq!(done, serde_json::json!({ "changed": names("agg-2"), "unchanged": names("agg-1") }));
    assert_eq!(site.reports()["agg-2"].collects.len(), 3, "it has its producers back");
    site.until_placed(DEFAULT_PLACEMENT).await;
}

#[tokio::test]
async fn drained_node_raises_no_alert_with_or_without_etcd() {
    for with_etcd in [true, false] {
        let site = Site::start().await;
        let _etcd = site.start_etcd().await;
        site.load();
        let start = || site.maestro(if with_etcd { &WITH_ETCD } else { &WITH_FILE });
        let mut maestro = start();
        let ctrl = |maestro: &Maestro, words: &str| {
            let place: &[&str] = if with_etcd { &WITH_ETCD } else { &[] };
            let words: Vec<&str> = words.split_whitespace().collect();
            site.maestro_ctrl(&[place, &["--address", &maestro.address], &words].concat())
        };
        maestro.until_healthy().await;
        site.sim_command("kill", &["sampler-3"]);
        maestro.until_condition("SAMPLER_DOWN").await;
        let named = ctrl(&maestro, "nodes --down --output name");
        assert_eq!(named.stdout, "sampler-3\n", "{named:?}");
        let drained = ctrl(&maestro, "drain sampler-3 --reason DIMM --for 7d --until-up");
        assert_eq!(drained.code, Some(0), "{drained:?}");
        maestro.until("nobody misses it", |status| status.verdict(0) == Verdict::Ok).await;

        // The drain survives a restart of maestro, and ends when the node is up again.
        assert_eq!(maestro.end("TERM").await, Some(0));
        let mut maestro = start();
        maestro.until("it is out of service", |status| status.drained.len() == 1).await;
        let status_output = ctrl(&maestro, "status");
        assert!(has_line_with(&status_output.stdout, &["sampler-3", "[SAMPLER_DRAINED]"]), "{status_output:?}");
        assert!(has_line_with(&status_output.stdout, &["DIMM", &operator()]), "{status_output:?}");
        site.sim_command("start", &["sampler-3"]);
        maestro.until("it is in service", |status| status.drained.is_empty()).await;
        if with_etcd {
            let history = ctrl(&maestro, "history");
            assert!(has_line_with(&history.stdout, &["sampler-3", "DIMM", " UTC"]), "{history:?}");
        }
    }
}

#[tokio::test]
async fn pause_leaves_daemons_alone_and_expires() {
    let site = Site::start().await;
    let mut maestro = site.maestro(&WITH_FILE);
    maestro.until_healthy().await;
    let address = maestro.address.clone();
    let ctrl = |words: &[&str]| site.maestro_ctrl(&[&["--address", address.as_str()], words].concat());
    assert_eq!(ctrl(&["pause", "--for", "4s"]).code, Some(0));
    maestro.until("it says so", |status| status.verdict(0) == Verdict::Warning && status.paused.len() == 1).await;
    maestro.until("it is over", |status| status.verdict(0) == Verdict::Ok && status.paused.is_empty()).await;
    assert_eq!(ctrl(&["pause", "agg-1", "--reason", "by hand"]).code, Some(0));
    maestro.until("one is paused", |status| status.paused.len() == 1).await;
    let ended = ctrl(&["resume"]);
    assert!(ended.code == Some(0) && ended.stdout.contains("agg-1"), "{ended:?}");
    maestro.until("none is paused", |status| status.paused.is_empty()).await;
}

#[tokio::test]
async fn wait_continues_through_a_restart_of_maestro() {
    let site = Site::start().await;
    let port = FreePort::reserve();
    let address = port.endpoint();
    let arguments = [&WITH_FILE[..], &["--listen", &address]].concat();
    let mut maestro = site.maestro(&arguments);
    maestro.until_healthy().await;
    let selection = format!("--address {address}");
    site.ctrl_ok(&format!("drain agg-2 --wait {selection}"));
    site.sim_command("kill", &["agg-2"]);
    maestro
        .until("agg-2 is down", |status| matches!(status.groups[0].aggregators[1].state, DaemonState::Down { .. }))
        .await;

    let mut undrain = site.ctrl_command(&format!("undrain agg-2 --wait {selection}"));
    let mut undrain =
        undrain.stdout(Stdio::null()).stderr(File::create(site.path("waiting")).unwrap()).spawn().unwrap();
    let until_it_says = async |text: &str| {
        let says = async || fs::read_to_string(site.path("waiting")).unwrap().contains(text).then_some(());
        eventually(text, TIMEOUT, says).await;
    };
    until_it_says("waiting for agg-2").await;
    drop(maestro);
    until_it_says("waiting for maestro, for at most 60 s").await;
    site.sim_command("start", &["agg-2"]);
    let _maestro = site.maestro(&arguments);
    assert!(undrain.wait().unwrap().success());
    assert_eq!(site.reports()["agg-2"].collects.len(), 3);
}

#[test]
fn end_of_a_drain_under_another_option_gets_a_tip() {
    let site = Site::without_daemons();
    for line in ["drain sampler-1 --until 17:00", "drain sampler-1 --until", "pause sampler-1 --until=2h"] {
        let run = site.ctrl(line);
        assert!(run.code == Some(2) && run.stderr.contains("use --for"), "{run:?}");
    }
}
