//! The commands of a pipeline: `check --strict` and `diff OLD NEW` without a cluster, and `load --wait` with one.

use crate::sandbox::Sandbox;
use crate::site::{SLOWER, Site, WITH_ETCD};

const LOAD: &str = "load cluster.yaml --cluster etcd.yaml --wait";
const UNKNOWN_PLUGIN: (&str, &str) = ("loadavg: { name: loadavg", "loadavg: { name: nonesuch");

fn site_yaml(names: &str, auth: &str, subscription: &str) -> String {
    format!(
        "daemons:
  - {{ names: &n '{names}', hosts: 'node[1-4]', endpoints: &e [ {{ ports: 411, maestro_comm: true, auth: {auth} }} ] }}
  - {{ names: agg, hosts: agg, endpoints: *e }}
samplers: [ {{ daemons: *n, plugins: [ {{ name: meminfo, interval: 5s }} ] }} ]
aggregators: [ {{ daemons: agg, peers: [ {{ daemons: *n, updaters: [ {{ interval: 5s }} ] }} ], subscribe: [ {subscription} ] }} ]
"
    )
}

#[test]
fn strict_check_passes_what_only_warns_elsewhere() {
    let sandbox = Sandbox::new();
    for (names, auth, finding) in
        [("cn[1-4]", "{ plugin: ovis, conf: /nowhere }", "secret file"), ("cn[1-2],big[1-2]", "munge", "maestro puts")]
    {
        sandbox.write("c.yaml", site_yaml(names, auth, ""));
        sandbox.run("maestro_ctrl check --strict c.yaml").assert(0, &[&format!("note: {finding}")]);
        sandbox.run("maestro_ctrl diff c.yaml c.yaml").assert(0, &[&format!("warning: {finding}")]);
    }
}

#[test]
fn rate_limit_is_only_accepted_where_it_works() {
    let sandbox = Sandbox::new();
    for (subscription, code) in [
        ("{ stream: io, rx_rate: 1k }", 1),
        ("{ stream: io, rx_rate: -1 }", 0),
        ("{ message_tag: io, rx_rate: 1k }", 0),
    ] {
        sandbox.write("c.yaml", site_yaml("cn[1-4]", "munge", subscription));
        let run = sandbox.run("maestro_ctrl check --strict c.yaml");
        assert_eq!((run.code, run.stderr.contains("`rx_rate`")), (Some(code), code == 1), "{run:?}");
    }
}

#[test]
fn two_files_are_compared_without_etcd() {
    let site = Site::without_daemons();
    site.write("old.yaml", &[]);
    site.write("new.yaml", &[SLOWER]);
    let changed = site.ctrl("diff old.yaml new.yaml --exit-code");
    assert!(changed.code == Some(2) && changed.stdout.contains("interval 1s -> 2s"), "{changed:?}");
    assert_eq!(site.ctrl_ok("diff old.yaml old.yaml --exit-code"), "");
    assert_eq!(site.ctrl("diff old.yaml missing.yaml").code, Some(1));
}

#[tokio::test]
async fn wait_without_maestro_fails_at_once_and_the_reason_is_kept() {
    let site = Site::without_daemons();
    site.write("cluster.yaml", &[]);
    let _etcd = site.start_etcd().await;
    let load = site.ctrl(&format!("{LOAD} --reason 4857c275"));
    assert!(load.code == Some(1) && load.stderr.contains("no maestro is running"), "{load:?}");
    assert!(site.ctrl_ok("history --cluster etcd.yaml").contains("reason: 4857c275"));
}

#[tokio::test]
async fn wait_accepts_a_good_change_beside_a_node_that_is_off() {
    let site = Site::start().await;
    let _etcd = site.start_etcd().await;
    site.load();
    let mut maestro = site.maestro(&WITH_ETCD);
    maestro.until_healthy().await;
    site.sim_command("kill", &["sampler-1"]);
    maestro.until_condition("SAMPLER_DOWN").await;

    site.write("cluster.yaml", &[SLOWER]);
    let load = site.ctrl(LOAD);
    assert!(load.code == Some(0) && load.stderr.contains("[SAMPLER_DOWN]"), "{load:?}");

    site.ctrl_ok("pause sampler-2 --cluster etcd.yaml");
    maestro.until("sampler-2 is paused", |status| !status.paused.is_empty()).await;
    site.write("cluster.yaml", &[SLOWER, ("container: all, schema: loadavg", "container: more, schema: loadavg")]);
    site.ctrl_ok(LOAD);
    site.write("cluster.yaml", &[]);
    let load = site.ctrl(&format!("{LOAD} --timeout 25s"));
    assert!(load.code == Some(1) && load.stderr.contains("pause of sampler-2"), "{load:?}");
}

#[tokio::test]
async fn wait_fails_for_a_missing_plugin_and_accepts_the_rollback() {
    let site = Site::start().await;
    let _etcd = site.start_etcd().await;
    site.load();
    let mut maestro = site.maestro(&WITH_ETCD);
    maestro.until_healthy().await;

    site.write("cluster.yaml", &[UNKNOWN_PLUGIN]);
    let load = site.ctrl(LOAD);
    assert!(
        load.code == Some(1) && load.stderr.contains("new problem") && load.stderr.contains("nonesuch"),
        "{load:?}"
    );
    site.ctrl_ok("rollback --wait --cluster etcd.yaml");
}

#[tokio::test]
async fn wait_fails_if_unmanaged_samplers_are_no_longer_reached() {
    // Without names of their own, the producers are renamed with their port.
    let unnamed = [
        (
            "      - names: &sampler-endpoints \"sampler-[1-8]-ep\"\n        ports: 10001\n        xprt: sock\n        maestro_comm: true",
            "      - { ports: 10001, maestro_comm: false }",
        ),
        ("endpoints: *sampler-endpoints", "daemons: *samplers"),
    ];
    let site = Site::start().await;
    let _etcd = site.start_etcd().await;
    site.load();
    let mut maestro = site.maestro(&WITH_ETCD);
    maestro.until_healthy().await;
    site.write("cluster.yaml", &unnamed);
    site.ctrl_ok(&format!("{LOAD} --max-removed 100"));

    site.write("cluster.yaml", &[unnamed[0], unnamed[1], ("ports: 10001", "ports: 10009")]);
    let load = site.ctrl(&format!("{LOAD} --max-removed 100"));
    assert!(load.code == Some(1) && load.stderr.contains("[PRODUCERS_NOT_COLLECTED]"), "{load:?}");
}

#[tokio::test]
async fn wait_accepts_other_metrics_that_bypass_the_container() {
    let site = Site::start().await;
    let _etcd = site.start_etcd().await;
    site.load();
    let mut maestro = site.maestro(&WITH_ETCD);
    maestro.until_healthy().await;

    site.write("cluster.yaml", &[("{ schema: meminfo }", "{ schema: meminfo, metrics: MemFree }")]);
    site.ctrl_ok(LOAD);
    maestro.until_condition("CONTAINER_BYPASSED").await;
}
