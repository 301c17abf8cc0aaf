//! Checks that stopping and restarting maestro does not affect the daemons.

use std::net::TcpListener;

use maestro::simulation::testbed::{FreePort, eventually};

use crate::site::{AGGREGATORS, DEFAULT_PLACEMENT, Maestro, Site, TIMEOUT, WITH_ETCD, WITH_FILE, WITHOUT_SECOND};

/// Restarts maestro with the same configuration, and then with one that has changed while no maestro ran.
async fn restart(with: [&str; 2]) {
    let site = Site::start().await;
    let _etcd = site.start_etcd().await;
    site.load();
    let mut maestro = site.maestro(&with);
    maestro.until_healthy().await;
    let counters = site.until_stable().await;
    for signal in ["TERM", "INT"] {
        assert_eq!(maestro.end(signal).await, Some(0), "SIG{signal}");
        maestro = site.maestro(&with);
        maestro.until_healthy().await;
        assert_eq!(site.until_stable().await, counters, "after SIG{signal}");
    }

    assert_eq!(maestro.end("TERM").await, Some(0));
    let changes = [
        ("sampler-[1-8]", "sampler-[1-7]"),
        ("NETWORK.[1-8]", "NETWORK.[1-7]"),
        ("plugins: [ meminfo, loadavg ]", "plugins: [ meminfo ]"),
    ];
    site.write("cluster.yaml", &changes);
    site.load();
    let _maestro = site.maestro(&with);
    site.until("nobody knows sampler-8, and samplers have one set", |reports| {
        AGGREGATORS.iter().all(|aggregator| reports[*aggregator].producers == 7)
            && (1..=7).all(|sampler| reports[&format!("sampler-{sampler}")].own_sets == 1)
    })
    .await;
}

#[tokio::test]
async fn restart_with_file_touches_no_daemon_and_applies_pending_changes() {
    restart(WITH_FILE).await;
}

#[tokio::test]
async fn restart_with_etcd_touches_no_daemon_and_applies_pending_changes() {
    restart(WITH_ETCD).await;
}

#[tokio::test]
async fn restart_with_unusable_file_uses_the_last_good_configuration() {
    let (site, mut maestro) = Site::with_maestro().await;
    for code in ["CONFIG_INVALID", "CONFIG_UNREADABLE"] {
        assert_eq!(maestro.end("TERM").await, Some(0));
        site.write_text("cluster.yaml", "daemons: [");
        if code == "CONFIG_UNREADABLE" {
            std::fs::remove_file(site.path("cluster.yaml")).unwrap();
        }
        site.sim_command("kill", &["agg-2"]);
        maestro = site.maestro(&WITH_FILE);
        maestro.until_condition(code).await;
        site.until_placed(WITHOUT_SECOND).await;
        assert_eq!(site.ctrl("--ldms_config cluster.yaml --check").code, Some(1));

        site.write("cluster.yaml", &[]);
        maestro.until_cleared(code).await;
        site.sim_command("start", &["agg-2"]);
        site.until_placed(DEFAULT_PLACEMENT).await;
    }

    site.write_text("other.yaml", "daemons: [");
    let other = site.command(env!("CARGO_BIN_EXE_maestro")).args(["--ldms_config", "other.yaml"]).output().unwrap();
    assert_eq!(other.status.code(), Some(1), "the copy belongs to another file");
}

#[tokio::test]
async fn down_since_time_survives_restart() {
    for source in [WITH_FILE, WITH_ETCD] {
        let site = Site::start().await;
        let _etcd = site.start_etcd().await;
        site.load();
        let down_since = async |maestro: &mut Maestro| {
            let sampler = maestro.until_condition("SAMPLER_DOWN").await;
            let aggregator = maestro.until_condition("AGGREGATOR_DOWN").await;
            [sampler.since_ms.unwrap(), aggregator.since_ms.unwrap()]
        };
        let mut maestro = site.maestro(&source);
        maestro.until_healthy().await;
        site.sim_command("kill", &["sampler-3", "agg-2"]);
        let before = down_since(&mut maestro).await;
        site.until_stable().await;
        assert_eq!(maestro.end("TERM").await, Some(0));

        let after = down_since(&mut site.maestro(&source)).await;
        // Converting between clocks is not exact. Waiting for stable counters has taken at least 1.5 s.
        let is_same = before.iter().zip(after).all(|(before, after)| before.abs_diff(after) < 500);
        assert!(is_same, "{source:?}: {before:?} became {after:?}");
    }
}

#[tokio::test]
async fn maestro_runs_without_port_and_state_directory_and_warns_once() {
    let site = Site::start().await;
    site.write_text("state", "no directory");
    let port = FreePort::reserve();
    let taken = TcpListener::bind(port.endpoint()).unwrap();
    let maestro = site.maestro(&[&WITH_FILE[..], &["--listen", &port.endpoint()]].concat());
    site.until_placed(DEFAULT_PLACEMENT).await;
    drop(taken);
    maestro.until_event("LISTEN_FAILED").await;
    assert_eq!(maestro.count_in_log("CHECKPOINT_WRITE_FAILED"), 1, "{}", maestro.log());
}

#[tokio::test]
async fn maestro_stops_immediately_even_while_daemons_hang() {
    let site = Site::start().await;
    site.sim_command("pause", &["agg-1", "sampler-[1-4]"]);
    // A busy machine delays some exits. A wait for the connection timeout of 15 s would delay all.
    eventually("maestro exits promptly", TIMEOUT, async || {
        let mut maestro = site.maestro(&WITH_FILE);
        maestro.until("it is at work", |status| !status.groups.is_empty()).await;
        let begin = std::time::Instant::now();
        assert_eq!(maestro.end("TERM").await, Some(0));
        (begin.elapsed().as_secs() < 5).then_some(())
    })
    .await;
}
