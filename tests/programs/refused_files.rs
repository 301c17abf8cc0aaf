//! Checks that a start judges a configuration as a running maestro does, so that no restart applies a refused change.

use std::fs;

use maestro::config_store::{Tree, layout};

use crate::site::{Counters, MISTYPED, Maestro, Site, WITH_ETCD, WITH_FILE, store};

const WITHOUT_UNIT: (&str, &str) = ("name: meminfo, interval: 1s", "name: meminfo, interval: 60");

/// Returns each kind of file that is not applied, with the code of its condition.
fn refused_files(site: &Site) -> Vec<(&'static str, Vec<u8>)> {
    let edited = |edits: &[(&str, &str)]| site.yaml(edits).into_bytes();
    vec![
        ("CONFIG_INVALID", edited(&[WITHOUT_UNIT])),
        ("CONFIG_INVALID", edited(&[("name: meminfo, interval: 1s", "name: meminfo, interval:5s")])),
        // Without its mistyped key, this file equals the active one.
        ("CONFIG_INVALID", edited(&[("name: loadavg,", "name: loadavg, offset:1ms,")])),
        ("CONFIG_INVALID", edited(&[("plugin: csv", "plugin: cvs")])),
        ("CONFIG_INVALID", "daemons: [".into()),
        ("CONFIG_INVALID", Vec::new()),
        ("CONFIG_INVALID", [b"# caf\xe9\n", &edited(&[])[..]].concat()),
        ("CONFIG_HELD_BACK", site.yaml(&[]).split_once("\naggregators:").unwrap().0.into()),
        ("CONFIG_HELD_BACK", edited(&MISTYPED)),
        ("ADDRESS_CHANGE_PENDING", edited(&[("ports: 10001", "ports: 10009")])),
        ("ADDRESS_CHANGE_PENDING", edited(&[("ports: 10001", "ports: 10001\n        auth: naive")])),
    ]
}

/// Asserts that maestro reports `code` before and after a restart, and that no daemon has received a command.
async fn restart(site: &Site, mut maestro: Maestro, source: &[&str], code: &str, counters: &Counters) -> Maestro {
    maestro.until_condition(code).await;
    maestro.end("TERM").await;
    let mut maestro = site.maestro(source);
    maestro.until_condition(code).await;
    maestro.until("it has a plan", |status| status.groups.iter().all(|group| group.is_placed)).await;
    assert_eq!(site.until_stable().await, *counters, "{code}: {}", maestro.log());
    maestro
}

#[tokio::test]
async fn restart_on_a_refused_file_sends_nothing() {
    let (site, mut maestro) = Site::with_maestro().await;
    let counters = site.until_stable().await;
    for (code, content) in refused_files(&site) {
        fs::write(site.path("cluster.yaml"), content).unwrap();
        maestro = restart(&site, maestro, &WITH_FILE, code, &counters).await;
        site.write("cluster.yaml", &[]);
        maestro.until_cleared(code).await;
    }
    fs::remove_file(site.path("cluster.yaml")).unwrap();
    restart(&site, maestro, &WITH_FILE, "CONFIG_UNREADABLE", &counters).await;
}

#[tokio::test]
async fn restart_on_a_refused_configuration_in_etcd_sends_nothing() {
    let site = Site::start().await;
    let etcd = site.start_etcd().await;
    site.load();
    let good = store(&etcd).load("cluster").await.unwrap().unwrap().tree;
    let mut maestro = site.maestro(&WITH_ETCD);
    maestro.until_healthy().await;
    let counters = site.until_stable().await;
    for (code, content) in refused_files(&site) {
        fs::write(site.path("cluster.yaml"), &content).unwrap();
        let load = site.maestro_ctrl(&[&WITH_ETCD[..], &WITH_FILE].concat());
        assert_eq!(load.code == Some(0), code == "ADDRESS_CHANGE_PENDING", "{load:?}");
        if code == "CONFIG_INVALID" {
            assert_eq!(store(&etcd).load("cluster").await.unwrap().unwrap().tree, good);
            continue;
        }
        // Another program stores what `maestro_ctrl` refuses.
        let cluster = maestro::config::parse::read_cluster("cluster.yaml", str::from_utf8(&content).unwrap()).0;
        store(&etcd).save("cluster", &layout::write(&cluster.unwrap()), |_| {}).await.unwrap();
        maestro = restart(&site, maestro, &WITH_ETCD, code, &counters).await;
        store(&etcd).save("cluster", &good, |_| {}).await.unwrap();
        maestro.until_cleared(code).await;
    }
    let mut invalid = Tree::clone(&good);
    invalid.values_mut().filter(|value| *value == "10101").for_each(|port| *port = "eleven".into());
    store(&etcd).save("cluster", &invalid, |_| {}).await.unwrap();
    restart(&site, maestro, &WITH_ETCD, "CONFIG_INVALID", &counters).await;
}

#[tokio::test]
async fn removal_that_a_start_holds_back_is_confirmed_by_the_command_in_the_message() {
    let (site, maestro) = Site::with_maestro().await;
    maestro.end("TERM").await;
    site.write("cluster.yaml", &MISTYPED);
    let mut maestro = site.maestro(&WITH_FILE);
    let advice = maestro.until_condition("CONFIG_HELD_BACK").await.advice;
    let command = advice.split('`').nth(1).unwrap();
    assert!(site.command("sh").args(["-c", command]).status().unwrap().success(), "{command}");
    site.until_placed([&[1], &[], &[]]).await;
}

#[tokio::test]
async fn both_programs_read_utf_16() {
    let site = Site::without_daemons();
    let text = format!("\u{feff}{}", site.yaml(&[]));
    fs::write(site.path("cluster.yaml"), text.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<_>>()).unwrap();
    site.ctrl_ok("--ldms_config cluster.yaml --check");
    assert_eq!(site.configured_maestro(&WITH_FILE).await.status().await.unwrap().configuration.daemons, 12);
}
