//! Drains survive other drains, renames, damaged files and values that earlier releases stored.

use std::fs;
use std::time::{Duration, UNIX_EPOCH};

use maestro::config::model::Exemption;
use maestro::config_store::{StateKey, StateKind};
use maestro::report::status::Status;
use maestro::simulation::testbed::eventually;
use serde_json::Value;

use crate::site::{Maestro, Site, TIMEOUT, WITH_ETCD, WITH_FILE, condition, has_line_with, store};

/// The drain of a sampler or an aggregator, as the status shows it.
fn drain_of(status: &Status, name: &str) -> Option<Exemption> {
    let sampler = status.drained.iter().find(|drain| drain.daemons.iter().any(|daemon| **daemon == *name));
    let aggregator = status.groups.iter().flat_map(|group| &group.aggregators).find(|one| *one.name == *name);
    sampler.map(|drain| drain.terms.clone()).or_else(|| Some(aggregator?.drained.clone()?.terms))
}

fn ctrl(site: &Site, maestro: &Maestro, line: &str) -> String {
    site.ctrl_ok(&format!("--address {} {line}", maestro.address))
}

/// Returns the daemons that `undrain` has changed.
fn undrain(site: &Site, maestro: &Maestro, names: &str) -> Value {
    site.ctrl_json(&format!("--address {} undrain {names} --json", maestro.address))["changed"]["names"].take()
}

#[tokio::test]
async fn second_drain_keeps_reason_and_expiry_unless_replaced() {
    let site = Site::without_daemons();
    let mut maestro = site.configured_maestro(&WITH_FILE).await;
    let output = ctrl(&site, &maestro, "drain sampler-2 --reason DIMM --for 7-00:00:00");
    let repair = drain_of(&maestro.status().await.unwrap(), "sampler-2").unwrap();
    assert_eq!(repair.until_ms.unwrap() - repair.since_ms.unwrap(), 7 * 24 * 3_600_000);
    let end = UNIX_EPOCH + Duration::from_millis(repair.until_ms.unwrap());
    assert!(output.contains(&humantime::format_rfc3339_seconds(end).to_string()), "{output}");

    assert!(has_line_with(&ctrl(&site, &maestro, "drain sampler-[1-4] --until-up"), &["sampler-2", "DIMM"]));
    assert_eq!(drain_of(&maestro.status().await.unwrap(), "sampler-2"), Some(repair.clone()));

    assert!(has_line_with(&ctrl(&site, &maestro, "drain sampler-2 --reason CPU"), &["sampler-2", "CPU", "DIMM"]));
    let edited = Exemption { reason: "CPU".into(), ..repair };
    maestro
        .until("only the reason has changed", |status| drain_of(status, "sampler-2").as_ref() == Some(&edited))
        .await;

    let long_pause = ctrl(&site, &maestro, "pause agg-1 --reason firmware --for 7d");
    assert_eq!(ctrl(&site, &maestro, "pause agg-1"), long_pause);
}

#[tokio::test]
async fn repeated_rack_drain_ends_no_lasting_drain() {
    let site = Site::without_daemons();
    let maestro = site.configured_maestro(&WITH_FILE).await;
    ctrl(&site, &maestro, "drain sampler-1");
    ctrl(&site, &maestro, "drain sampler-2 --reason DIMM");
    let lasting = async || {
        let status = maestro.status().await.unwrap();
        ["sampler-1", "sampler-2"].map(|name| drain_of(&status, name).unwrap())
    };
    let before = lasting().await;
    for options in ["--for 1h", "--reason cooling", "--for 1h --reason cooling", "--until-up --for 1h"] {
        for _ in 0..2 {
            ctrl(&site, &maestro, &format!("drain sampler-[1-4] {options}"));
            assert_eq!(lasting().await, before, "{options}");
        }
    }
}

#[tokio::test]
async fn repeated_rack_pause_shortens_no_longer_pause() {
    let site = Site::without_daemons();
    let maestro = site.configured_maestro(&WITH_FILE).await;
    let end = || {
        let stored: Value = serde_json::from_slice(&fs::read(site.state_file("paused")).unwrap()).unwrap();
        stored["sampler-1"]["until_ms"].as_u64().unwrap()
    };
    ctrl(&site, &maestro, "pause sampler-1 --for 7d");
    let before = end();
    for _ in 0..2 {
        ctrl(&site, &maestro, "pause sampler-[1-4] --for 1h --reason cooling");
        assert_eq!(end(), before);
    }
}

#[tokio::test]
async fn drain_follows_daemon_renamed_while_maestro_runs_or_is_stopped() {
    for source in [WITH_FILE, WITH_ETCD] {
        let site = Site::start().await;
        let _etcd = site.start_etcd().await;
        site.load();
        let mut maestro = site.maestro(&source);
        maestro.until_healthy().await;
        ctrl(&site, &maestro, "drain agg-2 --reason NIC --wait");
        let rename = |name: &str| {
            site.write("cluster.yaml", &[("\"agg-[1-3]\"", &format!("\"agg-1,{name},agg-3\""))]);
            site.load();
        };
        let is_drained =
            |name| move |status: &Status| drain_of(status, name).is_some_and(|drain| drain.reason == "NIC");

        rename("agg-2a");
        maestro.until("the drain has the new name", is_drained("agg-2a")).await;
        site.until_stable().await;
        assert_eq!(site.reports()["agg-2"].collects, [""; 0]);

        assert_eq!(maestro.end("TERM").await, Some(0));
        rename("agg-2b");
        let mut maestro = site.maestro(&source);
        maestro.until("the drain has the newest name", is_drained("agg-2b")).await;
        site.until_stable().await;
        assert_eq!(undrain(&site, &maestro, "agg-2b"), "agg-2b");
    }
}

#[tokio::test]
async fn drains_of_removed_daemons_are_reported_and_ended_by_hostlist() {
    let site = Site::without_daemons();
    let maestro = site.configured_maestro(&WITH_FILE).await;
    ctrl(&site, &maestro, "drain sampler-[6-8]");
    site.write("cluster.yaml", &[("sampler-[1-8]", "sampler-[1-6]"), ("NETWORK.[1-8]", "NETWORK.[1-6]")]);
    maestro.until_event_of("DRAIN_ORPHANED", "sampler-[7-8]").await;
    assert_eq!(undrain(&site, &maestro, "sampler-[6-8]"), "sampler-[6-8]");
}

#[tokio::test]
async fn drains_follow_moved_yaml_file_but_not_another_cluster() {
    let site = Site::without_daemons();
    let maestro = site.configured_maestro(&WITH_FILE).await;
    ctrl(&site, &maestro, "drain sampler-1");
    assert_eq!(maestro.end("TERM").await, Some(0));
    site.write("other.yaml", &[("10001", "11001")]);
    site.write("moved.yaml", &[]);
    for (file, is_drained) in [("other.yaml", false), ("moved.yaml", true), ("cluster.yaml", true)] {
        let maestro = site.configured_maestro(&["--ldms_config", file]).await;
        assert_eq!(drain_of(&maestro.status().await.unwrap(), "sampler-1").is_some(), is_drained, "{file}");
        assert_eq!(maestro.end("TERM").await, Some(0));
    }
}

#[tokio::test]
async fn stale_drain_from_earlier_path_is_not_restored() {
    let site = Site::without_daemons();
    let maestro = site.configured_maestro(&WITH_FILE).await;
    assert_eq!(maestro.end("TERM").await, Some(0));
    let stale = site.state_file("json").with_extension("drained");
    site.write("moved.yaml", &[]);
    assert_eq!(site.configured_maestro(&["--ldms_config", "moved.yaml"]).await.end("TERM").await, Some(0));
    // An earlier release left drains behind when the path changed.
    fs::write(stale, r#"{"sampler-1":{}}"#).unwrap();
    let maestro = site.configured_maestro(&["--ldms_config", "moved.yaml"]).await;
    assert_eq!(drain_of(&maestro.status().await.unwrap(), "sampler-1"), None);
}

#[tokio::test]
async fn renumbering_a_drained_daemon_is_reported() {
    let site = Site::without_daemons();
    let maestro = site.configured_maestro(&WITH_FILE).await;
    ctrl(&site, &maestro, "drain sampler-2");
    site.write("cluster.yaml", &[("sampler-[1-8]", "sampler-[0-7]")]);
    maestro.until_event_of("DRAIN_ADDRESS_CHANGED", "sampler-2").await;
}

#[tokio::test]
async fn damaged_drain_file_is_reported_and_kept_and_ends_no_drain() {
    let site = Site::without_daemons();
    let mut maestro = site.configured_maestro(&WITH_FILE).await;
    ctrl(&site, &maestro, "drain sampler-1");
    let file = site.state_file("drained");
    let intact = fs::read(&file).unwrap();
    let assert_damage_is_handled = async |maestro: &mut Maestro, content: &[u8]| {
        let status = maestro
            .until("the damage is reported", |status| condition(status, "STATE_FILE_UNREADABLE").is_some())
            .await;
        assert!(drain_of(&status, "sampler-1").is_some(), "{status:?}");
        let refused = site.ctrl(&format!("--address {} drain sampler-2", maestro.address));
        assert!(refused.code == Some(1) && refused.stderr.contains(file.to_str().unwrap()), "{refused:?}");
        assert_eq!(fs::read(&file).unwrap(), content);
    };

    fs::write(&file, "").unwrap();
    assert_damage_is_handled(&mut maestro, b"").await;

    assert_eq!(maestro.end("TERM").await, Some(0));
    let cut = &intact[..intact.len() - 1];
    fs::write(&file, cut).unwrap();
    let mut maestro = site.configured_maestro(&WITH_FILE).await;
    assert_damage_is_handled(&mut maestro, cut).await;

    fs::write(&file, &intact).unwrap();
    maestro.until_cleared("STATE_FILE_UNREADABLE").await;
    ctrl(&site, &maestro, "drain sampler-2");
}

#[tokio::test]
async fn damaged_checkpoint_is_reported_and_kept() {
    let (site, maestro) = Site::with_maestro().await;
    assert_eq!(maestro.end("TERM").await, Some(0));
    let cut = fs::read(site.state_file("checkpoint")).unwrap()[..20].to_vec();
    fs::write(site.state_file("checkpoint"), &cut).unwrap();
    site.maestro(&WITH_FILE).until_event("CHECKPOINT_UNREADABLE").await;
    assert_eq!(fs::read(site.state_file("damaged")).unwrap(), cut);
}

#[tokio::test]
async fn failed_write_of_configuration_copy_is_retried() {
    let site = Site::without_daemons();
    let mut maestro = site.configured_maestro(&WITH_FILE).await;
    // Not even root can replace a directory with a file.
    let copy = site.state_file("json");
    fs::remove_file(&copy).unwrap();
    fs::create_dir(&copy).unwrap();
    site.write("cluster.yaml", &[("sampler-[1-8]", "sampler-[1-9]"), ("NETWORK.[1-8]", "NETWORK.[1-9]")]);
    maestro.until_condition("CONFIG_COPY_FAILED").await;
    fs::remove_dir(&copy).unwrap();
    maestro.until_cleared("CONFIG_COPY_FAILED").await;
    ctrl(&site, &maestro, "drain sampler-9");
}

#[tokio::test]
async fn stored_times_after_the_year_9999_crash_neither_program() {
    let site = Site::start().await;
    let etcd = site.start_etcd().await;
    site.load();
    let far = u64::MAX;
    let entry = format!(r#"{{"since_ms":{far},"until_ms":{far}}}"#);
    let key = |kind, name: &str| StateKey { kind, name: name.to_owned(), part: None };
    let stored = [
        (key(StateKind::Drained, "agg-1"), Some(entry.clone())),
        (key(StateKind::Drained, "sampler-1"), Some(entry.clone())),
        (key(StateKind::Paused, "sampler-2"), Some(entry.clone())),
        (key(StateKind::Commands, "x"), Some(format!(r#"{{"at_ms":{},"by":"root","what":"drained"}}"#, far - 1))),
    ];
    store(&etcd).state("cluster").unwrap().write(&stored.into(), None).await.unwrap();
    // The sampler must be configured before it is paused.
    let mut maestro = site.maestro(&WITH_FILE);
    maestro.until_healthy().await;
    assert_eq!(maestro.end("TERM").await, Some(0));
    let copy = site.state_file("json");
    fs::write(copy.with_extension("drained"), format!(r#"{{"agg-1":{entry},"sampler-1":{entry}}}"#)).unwrap();
    fs::write(copy.with_extension("paused"), format!(r#"{{"sampler-2":{entry}}}"#)).unwrap();

    for source in [WITH_FILE, WITH_ETCD] {
        let mut maestro = site.maestro(&source);
        maestro.until_healthy().await;
        let status = ctrl(&site, &maestro, "status");
        assert!(status.contains("9999-12-31"), "{status}");
        for command in ["status sampler-1", "nodes --output wide", "events", "undrain agg-1 sampler-1", "resume"] {
            ctrl(&site, &maestro, command);
        }
        let has_ended = async || maestro.status().await.unwrap().drained.is_empty().then_some(());
        eventually("the drain has ended", TIMEOUT, has_ended).await;
        assert_eq!(maestro.end("TERM").await, Some(0));
    }
    assert!(site.ctrl_ok("--cluster etcd.yaml history").contains("9999-12-31"));
}
