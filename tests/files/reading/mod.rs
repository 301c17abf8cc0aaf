//! Tests the parsing of complete LDMS YAML files in all three dialects. `keys` covers the rules of individual keys.

mod keys;

use std::assert_matches;

use maestro::config::model::{PluginConfig, ProducerKind};
use maestro::config::parse::{Diagnostic, read_cluster_with};
use maestro::util::Name;

use crate::diagnostics::{assert_diagnostic, assert_wording};
use crate::{references, text_of, users_example};

fn names<'n>(names: impl IntoIterator<Item = &'n Name>) -> Vec<&'n str> {
    names.into_iter().map(Name::as_str).collect()
}

#[test]
fn reference_configurations_get_only_justified_warnings() {
    let warned = |path: &str| read_cluster_with(path, &text_of(&format!("tests/fixtures/{path}")), &|_| true).1;
    for case in references() {
        let mut warned = warned(&format!("python-maestro/{case}/input.yaml"));
        // Most configurations sample two schemas but store only one. Ignore that warning.
        warned.retain(|warning| !warning.help.as_ref().is_some_and(|help| help.contains("`schema: loadavg`")));
        assert!(warned.is_empty(), "{case}: {warned:#?}");
    }
    let warned = warned("user-example/ldms.yaml");
    assert_wording("user-example", &warned);
    assert_eq!(warned.len(), 3);
    // The example's `procstat` plugin names its schema `vmstat`.
    assert_diagnostic(&warned[0], "133:17: warning", &["`procstat`", "`vmstat`"]);
    assert_diagnostic(&warned[1], "133:17: warning", &["SOS container"]);
    assert_diagnostic(&warned[2], "142:17: warning", &["`procstat`"]);
}

#[test]
fn user_example_pairs_names_hosts_and_endpoints_in_natural_order() {
    let cluster = users_example();
    assert_eq!(cluster.daemons.len(), 15);
    for number in 1..=10 {
        let daemon = &cluster.daemons[&Name::from(format!("sampler-{number}"))];
        assert_eq!(daemon.host, format!("node-{number}"));
        assert_eq!(daemon.group, "sampler-[1-10]");
        let [control, data] = daemon.endpoints.as_slice() else { panic!("two endpoints: {daemon:?}") };
        assert_eq!((control.name.as_str(), control.port), (format!("node-{number}-10002").as_str(), 10002));
        assert_eq!((data.name.as_str(), data.xprt.as_str()), (format!("node-{number}-10002/rdma").as_str(), "rdma"));
        assert_eq!(daemon.control_endpoint(), Some(control));
        assert_eq!(control.auth.options["conf"], "/opt/ovis/maestro/secret.conf");
    }
}

#[test]
fn omitted_keys_have_sensible_defaults() {
    let yaml = "
daemons:
  - names: node-[1-4]
    hosts: n[1-4]
    environment: { LDMS_COMPONENT_ID: '[11-14]', RACK: r1 }
    endpoints: [ { ports: 411, maestro_comm: true }, { ports: 412, xprt: rdma } ]
  - { names: agg, hosts: a, endpoints: [ { ports: '[411-412]', maestro_comm: true } ] }
aggregators:
  - { daemons: agg, peers: [ { daemons: 'node-[1-4]', updaters: [ { interval: 1s } ] } ] }
";
    let (cluster, diagnostics) = read_cluster_with("cluster.yaml", yaml, &|_| true);
    assert_eq!(diagnostics, []);
    let cluster = cluster.unwrap();
    let endpoints = |daemon: &str| -> Vec<&str> {
        cluster.daemons[&Name::from(daemon)].endpoints.iter().map(|endpoint| endpoint.name.as_str()).collect()
    };
    assert_eq!(endpoints("node-3"), ["n3-411", "n3-412/rdma"]);
    assert_eq!(endpoints("agg"), ["a-411", "a-412"]);
    let environment = &cluster.daemons[&Name::from("node-3")].environment;
    assert_eq!((environment["LDMS_COMPONENT_ID"].as_str(), environment["RACK"].as_str()), ("13", "r1"));
    let producers = &cluster.groups[&Name::from("agg")].producers;
    assert_eq!(names(producers.keys()), ["n1-411", "n2-411", "n3-411", "n4-411"]);
    assert_eq!(producers[&Name::from("n1-411")].reconnect.us(), Some(500_000));
}

#[test]
fn user_example_samplers_advertise_and_are_not_active_producers() {
    let cluster = users_example();
    let first = &cluster.groups[&Name::from("l1-aggs-[11-14]")];
    assert!(first.producers.is_empty());
    assert_eq!(first.updaters[0].name, "updtr_0");
    assert_eq!(first.updaters[0].interval.us(), Some(1_000_000));
    let listener = &first.listeners[&Name::from("listen_0")];
    assert_eq!(listener.reconnect.as_ref().and_then(|interval| interval.us()), Some(20_000_000));
    assert_eq!(listener.endpoints.len(), 10);
    assert_eq!(first.subscriptions[0].stream.as_deref(), Some("kokkos-perf-data"));
    assert_eq!(first.subscriptions[0].rx_rate.as_deref(), Some("-1"));

    let second = &cluster.groups[&Name::from("l2-agg")];
    assert_eq!(names(second.producers.keys()), ["node-11-10101", "node-12-10101", "node-13-10101", "node-14-10101"]);
    let producer = &second.producers[&Name::from("node-12-10101")];
    assert_eq!((producer.daemon.as_str(), producer.kind), ("l1-aggs-12", ProducerKind::Active));
    assert_eq!(names(&producer.updaters), ["updtr_1"]);

    let samplers = &cluster.samplers[&Name::from("sampler-[1-10]")];
    let [advertiser] = samplers.advertisers.as_slice() else { panic!("one advertiser") };
    assert_eq!(advertiser.names, "node-[1-10]-[10002]");
    assert_eq!(advertiser.daemons, samplers.daemons);
    let hosts: Vec<&str> = advertiser.targets.iter().map(|target| target.host.as_str()).collect();
    assert_eq!(hosts, ["node-11", "node-12", "node-13", "node-14"]);
    assert!(advertiser.targets.iter().all(|target| target.port == 10101 && target.auth.plugin == "munge"));
}

#[test]
fn user_example_plugins_are_kept_as_written() {
    let cluster = users_example();
    assert_eq!(names(cluster.plugins.keys()), ["meminfo", "procstat", "store_csv", "store_sos", "vmstat"]);
    let meminfo = &cluster.plugins[&Name::from("meminfo")];
    let [PluginConfig::Attributes(attributes)] = meminfo.config.as_slice() else { panic!("{meminfo:?}") };
    assert_eq!(attributes["perm"], ["0o777"], "not parsed: ldmsd reads it");
    assert_eq!(attributes["instance"], ["${HOSTNAME}/meminfo"]);
    let vmstat = &cluster.plugins[&Name::from("vmstat")];
    assert_matches!(vmstat.config.as_slice(), [PluginConfig::Line(line)] if line.starts_with("schema=vmstat "));
    let stores = &cluster.groups[&Name::from("l2-agg")].stores;
    let plugins: Vec<&str> = stores.values().map(|store| store.plugin.as_str()).collect();
    assert_eq!(names(stores.keys()), ["csv", "sos-meminfo", "sos-procstat", "sos-vmstat"]);
    assert_eq!(plugins, ["store_csv", "store_sos", "store_sos", "store_sos"]);
}

#[test]
fn missing_secret_file_is_a_warning() {
    let path = "tests/fixtures/python-maestro/auth-current/input.yaml";
    let (cluster, diagnostics) = read_cluster_with(path, &text_of(path), &|_| false);
    assert!(cluster.is_some());
    let secret = "`/tmp/maestro-lab-secret/ovis.conf`";
    let warnings: Vec<Diagnostic> =
        diagnostics.into_iter().filter(|warning| warning.message.contains(secret)).collect();
    assert_wording("missing-secret", &warnings);
    assert_eq!(warnings.len(), 2, "once for each place");
    assert_diagnostic(&warnings[0], "9:54: warning", &[secret]);
}

#[test]
fn config_examples_are_valid() {
    for (name, daemons) in [("orion.yaml", 12), ("advertise.yaml", 6), ("small.yaml", 7)] {
        let (cluster, diagnostics) = read_cluster_with(name, &text_of(&format!("config/{name}")), &|_| false);
        assert_eq!(diagnostics, [], "{name}");
        let cluster = cluster.unwrap();
        assert_eq!(cluster.daemons.len(), daemons, "{name}");
        assert!(cluster.daemons.values().all(|daemon| daemon.control_endpoint().is_some()), "{name}");
        assert!(cluster.daemons.values().all(|daemon| daemon.host.starts_with("127.")), "{name}");
    }
    let (config, diagnostics) = maestro::config::parse::etcd_file::read("etcd.yaml", &text_of("config/etcd.yaml"));
    assert_eq!(diagnostics, []);
    assert_eq!(config.unwrap().cluster.as_deref(), Some("orion"));
}

#[test]
fn cluster_of_100_000_daemons_is_read() {
    let text = "daemons:
  - names: &s s-[1-100000]
    hosts: node-[1-50000]
    endpoints:
      - { names: &e 's-[1-100000]-e', ports: '[10001-10002]', maestro_comm: true }
      - { names: &f 's-[1-100000]-f', hosts: 'ib-[1-50000]', ports: '[10003-10004]', xprt: rdma }
  - { names: agg, hosts: agg, endpoints: [ { names: agg-e, ports: 10001, maestro_comm: true } ] }
aggregators:
  - daemons: agg
    peers: [ { endpoints: *e, reconnect: 1s, updaters: [ { interval: 1s } ] }, { endpoints: *f, reconnect: 1s } ]
samplers: [ { daemons: *s, plugins: [ meminfo ] } ]
plugins: { meminfo: { interval: 1s } }
";
    let (cluster, diagnostics) = read_cluster_with("large.yaml", text, &|_| true);
    assert_eq!(diagnostics, []);
    assert_eq!(cluster.unwrap().daemons.len(), 100_001);
}
