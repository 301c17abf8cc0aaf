//! Tests the parsing rules of individual keys.

use std::collections::BTreeMap;

use maestro::config::model::{Cluster, PluginConfig, ProducerKind, UpdaterMode};
use maestro::config::parse::read_cluster_with;
use maestro::config_store::layout;
use maestro::util::Name;

use super::names;
use crate::read;

/// Parses a cluster of `sampler-[1-4]` and `agg-[1-2]`, with `sections` appended.
#[track_caller]
fn read_small(sections: &str) -> Cluster {
    read("small.yaml", &format!("{SMALL}{sections}"))
}

const SMALL: &str = "
daemons:
  - names: sampler-[1-4]
    hosts: node-[1-2]
    endpoints:
      - { names: 'sampler-[1-4]-ep[1-2]', ports: '[10001-10004]', maestro_comm: true }
    environment: { A: 1, EMPTY: }
    metric_sets_default_authz: { uid: 0, perm: rw-r--r-- }
    memory: 2GB
  - names: agg-[1-2]
    hosts: node-9
    endpoints:
      - { names: 'agg-[1-2]-ep', ports: '[1-2]', hosts: 'node-9-[1-2]' }
";

#[test]
fn hosts_and_endpoints_are_distributed_over_daemons_in_blocks() {
    let cluster = read_small("");
    let hosts: Vec<&str> = cluster.daemons.values().map(|daemon| daemon.host.as_str()).collect();
    assert_eq!(hosts, ["node-9", "node-9", "node-1", "node-1", "node-2", "node-2"]);
    let third = &cluster.daemons[&Name::from("sampler-3")];
    let endpoints: Vec<(&str, u16)> =
        third.endpoints.iter().map(|endpoint| (endpoint.name.as_str(), endpoint.port)).collect();
    assert_eq!(endpoints, [("sampler-3-ep1", 10001), ("sampler-3-ep2", 10002)]);
    let second = &cluster.daemons[&Name::from("agg-2")];
    assert_eq!(second.host_of(&second.endpoints[0]), "node-9-2");
    assert_eq!(second.control_endpoint(), None);
}

#[test]
fn daemons_accept_any_ldmsd_option() {
    let cluster = read_small("");
    let daemon = &cluster.daemons[&Name::from("sampler-1")];
    assert_eq!(daemon.options["memory"], "2GB");
    assert_eq!(daemon.options["metric_sets_default_authz"], "perm=0644 uid=0");
    assert_eq!(daemon.environment.iter().map(|(k, v)| format!("{k}={v}")).collect::<Vec<_>>(), ["A=1"]);
}

#[test]
fn updaters_accept_several_notations() {
    let cluster = read_small(
        "
aggregators:
  - daemons: 'agg-[1,2]'
    peers:
      endpoints: 'sampler-[1-2,4]-ep1,sampler-3-ep1'
      reconnect: 2s
      updaters:
        - { interval: 1s, mode: auto_interval, producers: [ a.*, { regex: b.* } ] }
        - { interval: 1s, push: onchange, sets: { regex: mem, field: schema } }
        - { interval: 1s, push: true, offset: -10ms, perm: rw-r-----, producers: c.* }
        - { interval: \"${I}\", sets: [ x.* ] }
",
    );
    let group = &cluster.groups[&Name::from("agg-[1,2]")];
    assert_eq!(group.producers.len(), 4);
    assert_eq!(names(&group.aggregators), ["agg-1", "agg-2"]);
    let modes: Vec<UpdaterMode> = group.updaters.iter().map(|updater| updater.mode).collect();
    assert_eq!(modes, [UpdaterMode::Auto, UpdaterMode::OnChange, UpdaterMode::Push, UpdaterMode::Pull]);
    let producers: Vec<&[String]> = group.updaters.iter().map(|updater| updater.producers.as_slice()).collect();
    assert_eq!(
        producers,
        [["a.*", "b.*"].map(String::from).as_slice(), &[".*".into()], &["c.*".into()], &[".*".into()]]
    );
    assert_eq!(group.updaters[2].perm.map(|perm| perm.to_string()).as_deref(), Some("0640"));
    assert_eq!(group.updaters[2].offset.as_ref().and_then(|offset| offset.us()), Some(-10_000));
    assert_eq!(group.updaters[3].interval.to_string(), "${I}");
}

#[test]
fn inline_plugins_with_same_name_get_distinct_keys() {
    let cluster = read_small(
        "
samplers:
  - daemons: sampler-[3-4]
    plugins: [ { name: meminfo, interval: 2s } ]
  - daemons: sampler-[1-2]
    plugins: [ { name: meminfo, interval: 1s }, { name: meminfo, interval: 5s, config: schema=slow } ]
  - daemons: agg-1
    plugins: [ { name: meminfo, interval: 1000ms } ]
",
    );
    let plugins: Vec<(&str, &str, &str)> = cluster
        .plugins
        .iter()
        .map(|(key, plugin)| (key.as_str(), plugin.instance.as_str(), plugin.interval.as_ref().unwrap().as_written()))
        .collect();
    // Keys are assigned in order of group name, not file order: agg-1, sampler-[1-2], sampler-[3-4].
    assert_eq!(
        plugins,
        [("meminfo", "meminfo", "1000ms"), ("meminfo@2", "meminfo@2", "5s"), ("meminfo@3", "meminfo", "2s")]
    );
    let of = |group: &str| names(&cluster.samplers[&Name::from(group)].plugins);
    assert_eq!(of("agg-1"), ["meminfo"]);
    assert_eq!(of("sampler-[1-2]"), ["meminfo", "meminfo@2"]);
    assert_eq!(of("sampler-[3-4]"), ["meminfo@3"]);
}

#[test]
fn advertising_endpoints_are_polled_only_by_non_listening_groups() {
    let sections = "
aggregators:
  - daemons: agg-[1-2]
    LISTEN
    peers:
      - { endpoints: 'sampler-[1-4]-ep1', reconnect: 1s }
samplers:
  - daemons: sampler-[1-4]
    plugins: [ { name: meminfo, interval: 1s } ]
    advertise: { names: 'sampler-[1-2]', hosts: 'node-9-[1-2]', port: 1, reconnect: 1s }
";
    let group = Name::from("agg-[1-2]");
    let not_listening = read_small(&sections.replace("LISTEN", ""));
    assert_eq!(not_listening.groups[&group].producers.len(), 4);
    let listening = read_small(&sections.replace("LISTEN", "prdcr_listen: [ { name: l } ]"));
    assert_eq!(names(listening.groups[&group].producers.keys()), ["sampler-3-ep1", "sampler-4-ep1"]);
    // The same applies if `prdcr_listen` is in a separate entry for the group.
    let twice = sections
        .replace("LISTEN", "")
        .replace("samplers:\n", "  - { daemons: 'agg-[1-2]', prdcr_listen: { name: l } }\nsamplers:\n");
    assert_eq!(names(read_small(&twice).groups[&group].producers.keys()), ["sampler-3-ep1", "sampler-4-ep1"]);
    let expecting = read_small(&sections.replace("LISTEN", "prdcr_listen: [ { names: sampler-3-ep1 } ]"));
    assert_eq!(names(expecting.groups[&group].producers.keys()), ["sampler-4-ep1"]);
}

#[test]
fn peers_can_declare_advertising_endpoints() {
    let cluster = read_small(
        "
aggregators:
  - daemons: agg-[1-2]
    peers:
      - { endpoints: 'sampler-[1-4]-ep1', reconnect: 1s, type: advertised, updaters: [ { interval: 1s } ] }
      - { endpoints: 'sampler-1-ep2', reconnect: 1s, type: bridge }
  - daemons: agg-[1-2]
    prdcr_listen: { name: l, type: active, advertiser_xprt: sock, advertiser_port: 1, reconnect: 1s, auth: { name: x } }
",
    );
    let group = &cluster.groups[&Name::from("agg-[1-2]")];
    assert_eq!(names(group.producers.keys()), ["sampler-1-ep2"]);
    assert_eq!(group.producers[&Name::from("sampler-1-ep2")].kind, ProducerKind::Bridge);
    assert_eq!(group.updaters.len(), 1);
    let listener = &group.listeners[&Name::from("l")];
    assert_eq!(names(&listener.endpoints), ["sampler-1-ep1", "sampler-2-ep1", "sampler-3-ep1", "sampler-4-ep1"]);
    assert_eq!(listener.advertiser_auth.as_deref(), Some("x"));
    // The Python maestro stores advertised endpoints under `producers`.
    let mut tree = layout::write(&cluster);
    tree.insert("producers/agg-[1-2]/sampler-9-ep1/type".into(), "advertised".into());
    let read = layout::read(&tree).unwrap();
    let group = &read.groups[&Name::from("agg-[1-2]")];
    assert_eq!(group.producers.len(), 1);
    assert!(group.listeners[&Name::from("l")].endpoints.contains(&Name::from("sampler-9-ep1")));
}

#[test]
fn aggregators_may_advertise_themselves() {
    let cluster = read_small(
        "
aggregators:
  - daemons: agg-1
    advertise: { to: agg-2-ep, reconnect: 2s }
  - daemons: agg-2
    prdcr_listen: { name: l }
    peers: { endpoints: agg-1-ep, reconnect: 1s }
",
    );
    let [advertiser] = cluster.samplers[&Name::from("agg-1")].advertisers.as_slice() else { panic!("one advertiser") };
    assert_eq!((names(&advertiser.daemons), advertiser.targets[0].host.as_str()), (vec!["agg-1"], "node-9-2"));
    assert!(cluster.groups[&Name::from("agg-2")].producers.is_empty(), "agg-1 advertises itself");
    let tree = layout::write(&cluster);
    assert_eq!(tree["advertisers/agg-1/ad_list/000000"], "agg-1");
    assert!(!tree.keys().any(|key| key.starts_with("samplers/")), "the Python maestro must see no samplers");
    assert_eq!(layout::read(&tree), Ok(cluster));
}

#[test]
fn environment_is_a_mapping_or_a_list() {
    let expected = BTreeMap::from([("A", "1"), ("B", "x=y")].map(|(name, value)| (name.to_owned(), value.to_owned())));
    for environment in ["{ A: 1, B: x=y }", "[ A=1, B=x=y ]", "[ { A: 1 }, B=x=y ]"] {
        let text = SMALL.replace("{ A: 1, EMPTY: }", environment);
        let (cluster, diagnostics) = read_cluster_with("small.yaml", &text, &|_| true);
        assert_eq!(diagnostics, [], "{environment}");
        assert_eq!(cluster.unwrap().daemons[&Name::from("sampler-1")].environment, expected, "{environment}");
    }
}

#[test]
fn attributes_of_plugins_are_values_lists_and_keywords() {
    let cluster = read_small(
        "
plugins:
  p: { config: [ { keyword: , empty: '', list: [ 1, 2 ], perm: rw-r--r--, one: 0777 } ] }
",
    );
    let [PluginConfig::Attributes(attributes)] = cluster.plugins[&Name::from("p")].config.as_slice() else { panic!() };
    let values = |key: &str| attributes[key].iter().map(String::as_str).collect::<Vec<_>>();
    assert_eq!(values("keyword"), [""; 0]);
    assert_eq!(values("empty"), [""]);
    assert_eq!(values("list"), ["1", "2"]);
    assert_eq!(values("perm"), ["0644"], "plugins read octal only");
    assert_eq!(values("one"), ["0777"]);
    assert_eq!(layout::read(&layout::write(&cluster)), Ok(cluster));
}

#[test]
fn group_members_are_in_natural_order() {
    let cluster = read_small(
        "
aggregators: [ { daemons: 'agg-[2,1]' } ]
samplers: [ { daemons: [ 'sampler-[3-4]', sampler-1 ] } ]
",
    );
    assert_eq!(names(&cluster.groups[&Name::from("agg-[2,1]")].aggregators), ["agg-1", "agg-2"]);
    let samplers = &cluster.samplers[&Name::from("sampler-[3-4],sampler-1")];
    assert_eq!(names(&samplers.daemons), ["sampler-1", "sampler-3", "sampler-4"]);
}
