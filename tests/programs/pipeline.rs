//! The commands of a pipeline: `check --strict` and `diff OLD NEW` without a cluster, and `load --wait` or
//! `load --atomic` with one.

use maestro::simulation::testbed::eventually;

use crate::interrupted_loading::Running;
use crate::sandbox::Sandbox;
use crate::site::{MISTYPED, SLOWER, Site, TIMEOUT, WITH_ETCD};

const LOAD: &str = "load cluster.yaml --cluster etcd.yaml --wait";
const ATOMIC: &str = "load cluster.yaml --cluster etcd.yaml --atomic";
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
    assert!(load.stderr.contains("run `maestro_ctrl rollback 1`"), "{load:?}");
    let retry = site.ctrl(LOAD);
    assert!(retry.code == Some(1) && retry.stderr.contains("nonesuch"), "{retry:?}");
    site.ctrl_ok("rollback 1 --wait --cluster etcd.yaml");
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

#[test]
fn strict_diff_fails_only_for_a_removal_that_a_load_would_refuse() {
    let site = Site::without_daemons();
    site.write("old.yaml", &[]);
    site.write("slower.yaml", &[SLOWER]);
    site.write("small.yaml", &MISTYPED);
    for (arguments, code) in [
        ("small.yaml", 0),
        ("small.yaml --exit-code", 2),
        ("small.yaml --strict", 1),
        ("small.yaml --strict --max-removed 100", 0),
        ("slower.yaml --strict", 0),
    ] {
        assert_eq!(site.ctrl(&format!("diff old.yaml {arguments}")).code, Some(code), "{arguments}");
    }
}

#[test]
fn check_notes_a_level_beyond_the_sizing_rule() {
    let sandbox = Sandbox::new();
    let plugins = "{ name: meminfo, interval: 1s }, { name: vmstat, interval: 1s }";
    for (aggregators, updater, next, needed) in [
        (3, "", "", Some(4)),
        (4, "", "", None),
        (3, ", sets: [ { regex: vmstat, field: schema } ]", "", None),
        (3, ", offset: 100ms", ", offset: 400ms", None),
        (4, ", offset: 100ms", ", offset: 170ms", Some(5)),
        (3, "", ", mode: auto_interval", Some(4)),
    ] {
        let yaml = format!(
            "daemons:
  - {{ names: &n 'cn[1-3000]', hosts: *n, endpoints: &e [ {{ ports: 411, maestro_comm: true, auth: munge }} ] }}
  - {{ names: &a 'agg[1-{aggregators}]', hosts: *a, endpoints: *e }}
  - {{ names: &t 'top[1-4]', hosts: *t, endpoints: *e }}
samplers: [ {{ daemons: *n, plugins: [ {plugins} ] }} ]
aggregators:
  - {{ daemons: *a, peers: [ {{ daemons: *n, updaters: [ {{ interval: 1s{updater} }} ] }} ] }}
  - {{ daemons: *t, peers: [ {{ daemons: *a, updaters: [ {{ interval: 1s{next} }} ] }} ] }}
"
        );
        sandbox.write("c.yaml", yaml);
        let run = sandbox.run("maestro_ctrl check --strict c.yaml");
        // So narrow a gap is also a warning.
        assert_eq!(run.code, Some(i32::from(next.contains("170ms"))), "{run:?}");
        assert_eq!(run.stderr.matches("per second").count(), usize::from(needed.is_some()), "{run:?}");
        assert!(needed.is_none_or(|count| run.stderr.contains(&format!("the group {count} aggregators"))), "{run:?}");
    }
}

#[tokio::test]
async fn atomic_load_changes_nothing_if_it_is_refused() {
    let site = Site::start().await;
    let _etcd = site.start_etcd().await;
    site.load();
    let refused = |edits: &[(&str, &str)], cause: &str| {
        site.write("cluster.yaml", edits);
        let load = site.ctrl(ATOMIC);
        assert!(load.code == Some(1) && load.stderr.contains(cause), "{load:?}");
        assert_eq!(site.ctrl_json("history --json --cluster etcd.yaml").as_array().unwrap().len(), 1);
    };
    let quicker = ("name: loadavg, interval: 1s", "name: loadavg, interval: 500ms");
    refused(&[quicker], "no maestro is running");

    let mut maestro = site.maestro(&WITH_ETCD);
    maestro.until_healthy().await;
    refused(&MISTYPED, "exceeds the limit");
    site.ctrl_ok("pause sampler-2 --cluster etcd.yaml");
    maestro.until("sampler-2 is paused", |status| !status.paused.is_empty()).await;
    refused(&[quicker], "the paused sampler-2");

    site.write("cluster.yaml", &[("container: all, schema: loadavg", "container: more, schema: loadavg")]);
    site.ctrl_ok(ATOMIC);
}

#[tokio::test]
async fn atomic_load_restores_the_previous_configuration_after_a_failure_or_a_timeout() {
    let site = Site::start().await;
    let _etcd = site.start_etcd().await;
    site.load();
    let mut maestro = site.maestro(&WITH_ETCD);
    maestro.until_healthy().await;
    let first = site.ctrl_ok("dump --cluster etcd.yaml");

    site.write("cluster.yaml", &[UNKNOWN_PLUGIN]);
    let load = site.ctrl(ATOMIC);
    assert_eq!(load.code, Some(1), "{load:?}");
    for text in ["nonesuch", "Configuration 1 is restored as 3, and the cluster is as it was", "node-seconds"] {
        assert!(load.stderr.contains(text), "{load:?}");
    }
    let history = site.ctrl_ok("history --cluster etcd.yaml");
    assert!(history.contains("rollback to 1, reason: configuration 2 has failed: the change has brought"), "{history}");

    for (timeout, text) in [("3s", "longer --timeout"), ("20s", "gave up after 20s")] {
        let load = site.ctrl(&format!("{ATOMIC} --timeout {timeout}"));
        assert!(load.code == Some(1) && load.stderr.contains(text), "{load:?}");
    }
    assert_eq!(site.ctrl_ok("dump --cluster etcd.yaml"), first);
}

#[tokio::test]
async fn wait_ends_without_a_rollback_if_it_is_replaced_or_interrupted() {
    let site = Site::start().await;
    let _etcd = site.start_etcd().await;
    site.load();
    let mut maestro = site.maestro(&WITH_ETCD);
    maestro.until_healthy().await;
    let waiting = async |edits: &[(&str, &str)]| {
        site.write("cluster.yaml", edits);
        let load = Running::start(&site, "load cluster.yaml --atomic", None);
        eventually("it is stored", TIMEOUT, async || load.output().contains("saved to etcd").then_some(())).await;
        load
    };

    let mut load = waiting(&[SLOWER]).await;
    site.ctrl_ok("drain sampler-3 --cluster etcd.yaml");
    site.ctrl_ok("load cluster.yaml --cluster etcd.yaml --max-removed 50");
    eventually("it watches", TIMEOUT, async || load.output().contains("Watching").then_some(())).await;
    site.write("cluster.yaml", &[]);
    site.ctrl_ok("load cluster.yaml --cluster etcd.yaml");
    let output = load.ends_with(1).await;
    assert!(output.contains("replaced by configuration 3") && !output.contains("rollback"), "{output}");

    let mut load = waiting(&[SLOWER]).await;
    load.0.signal("INT");
    let output = load.ends_with(1).await;
    assert!(output.contains("Configuration 4 stays loaded") && output.contains("rollback 3`"), "{output}");
}

#[tokio::test]
async fn first_atomic_load_has_nothing_to_restore() {
    let site = Site::start().await;
    let _etcd = site.start_etcd().await;
    let mut maestro = site.maestro(&["--cluster", "etcd.yaml", "--prefix", "cluster"]);
    maestro.until_condition("CONFIG_MISSING").await;
    site.write("cluster.yaml", &[UNKNOWN_PLUGIN]);
    let load = site.ctrl(&format!("{ATOMIC} --address {}", maestro.address));
    assert!(load.code == Some(1) && load.stderr.contains("nothing to restore"), "{load:?}");
}
