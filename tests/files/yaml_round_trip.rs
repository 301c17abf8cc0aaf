//! Checks that a cluster written as YAML parses to the same cluster and the same etcd keys, and that the YAML is
//! idiomatic.

use maestro::config::model::Cluster;
use maestro::config::parse::{self, read_cluster_with};
use maestro::config_store::layout;
use proptest::prelude::*;

use crate::{etcd_layout, generated, read, references, text_of, yaml_keys};

/// Asserts that the cluster round-trips through both YAML and etcd keys.
#[track_caller]
fn assert_round_trips(cluster: &Cluster, name: &str) {
    let (written, keys) = (parse::write(cluster), layout::write(cluster));
    let again = read(name, &written);
    // Compare section by section, which makes a difference easier to find.
    assert_eq!(again.plugins, cluster.plugins, "{name}\n{written}");
    assert_eq!(again.daemons, cluster.daemons, "{name}\n{written}");
    assert_eq!(again.samplers, cluster.samplers, "{name}\n{written}");
    assert_eq!(again.groups, cluster.groups, "{name}\n{written}");
    assert_eq!(layout::write(&again), keys, "{name}\n{written}");
    assert!(layout::read(&keys).as_ref() == Ok(cluster), "{name}\n{keys:#?}");
}

/// The YAML files of the repository that describe a cluster.
fn files() -> Vec<(String, String)> {
    let references = references().into_iter().map(|case| format!("tests/fixtures/python-maestro/{case}/input.yaml"));
    let others = ["tests/fixtures/user-example/ldms.yaml", "config/orion.yaml", "config/advertise.yaml"];
    let paths = references.chain(others.map(str::to_owned));
    paths.map(|path| (path.clone(), text_of(&path))).collect()
}

#[test]
fn every_file_round_trips_with_same_keys() {
    for (name, yaml) in files() {
        assert_round_trips(&read(&name, &yaml), &name);
    }
    assert_round_trips(&read("etcd_layout.yaml", etcd_layout::UNUSUAL), "etcd_layout.yaml");
}

/// Fails if the YAML writer or the etcd layout omits a key.
#[test]
fn each_key_round_trips() {
    for case in yaml_keys::CASES {
        let name = format!("{:?}", case.key);
        assert_round_trips(&read(&name, &case.applied_to(yaml_keys::CLUSTER)), &name);
    }
    // Keys that produce no command have no case, so one of the `UNUSUAL` clusters must use them.
    for (key, _) in yaml_keys::table().iter().filter(|(_, commands)| commands.is_empty()) {
        assert!([UNUSUAL, etcd_layout::UNUSUAL].concat().contains(&format!("{}:", key.1)), "nothing here uses {key:?}");
    }
}

#[test]
fn cluster_from_etcd_reloads_with_same_keys() {
    for (name, yaml) in files() {
        let keys = layout::write(&read(&name, &yaml));
        let from_etcd = layout::read(&keys).unwrap();
        assert_eq!(layout::write(&read(&name, &parse::write(&from_etcd))), keys, "{name}");
    }
}

#[test]
fn equal_updaters_keep_their_durations_as_written() {
    let yaml = "daemons:
- { names: \"node-[1-2]\", hosts: \"node-[1-2]\", endpoints: [ { names: \"node-[1-2]\", ports: 411, maestro_comm: true } ] }
- { names: agg, hosts: agg, endpoints: [ { ports: 412, maestro_comm: true } ] }
aggregators:
- daemons: agg
  peers:
  - { daemons: node-1, updaters: [ { interval: 10s, offset: 200ms } ] }
  - { daemons: node-2, updaters: [ { interval: 10s, offset: 200ms } ] }
";
    let from_etcd = layout::read(&layout::write(&read("alike.yaml", yaml))).unwrap();
    let written = parse::write(&from_etcd);
    assert_eq!(written.matches("interval: 10s\n").count(), 2, "{written}");
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(150))]

    #[test]
    fn arbitrary_file_round_trips_with_same_keys(yaml in generated::yaml()) {
        let (cluster, _) = read_cluster_with("generated.yaml", &yaml, &|_| true);
        prop_assume!(cluster.is_some());
        assert_round_trips(&cluster.unwrap(), "generated.yaml");
    }
}

/// Names and values that YAML would reinterpret unless they are quoted.
const UNUSUAL: &str = r##"
daemons:
  - names: "rack-[1-2]-[01-02]"
    hosts: "a,b"
    environment: { EMPTY: "", WORD: "on", NUMBER: "0777", VERSION: "1.10", NOTHING: "~", TIME: "12:30", N: "- !quoted on" }
    drained: rack-1-02
    weight: 50%
    memory: 1GB
    metric_sets_default_authz: { perm: 0600, uid: 0 }
    endpoints:
      - { names: "r-[1-8]", ports: "[1-2]", maestro_comm: true, hosts: "x-[1-8]", auth: { plugin: ovis, conf: /s } }
      - { names: "q-[1-4]", ports: "[9-12]", xprt: rdma, bind_all: yes, auth: munge }
plugins:
  p: { plugin: meminfo, interval: "${I}", config: [ "a=b 'c'", "a: b", { k: , l: [ x, "no" ], m: "", n: "#x" }, { } ] }
  "yes": { name: "null", config: "!names x" }
"##;

#[test]
fn values_that_yaml_would_reinterpret_are_preserved() {
    let cluster = read("unusual.yaml", UNUSUAL);
    assert_round_trips(&cluster, "unusual.yaml");
    // The quoting must also suit YAML 1.1 parsers.
    let written = parse::write(&cluster);
    for line in ["WORD: \"on\"", "NUMBER: '0777'", "VERSION: '1.10'", "NOTHING: '~'", "TIME: \"12:30\""] {
        assert!(written.contains(line), "{line}\n{written}");
    }
}

/// Variables with per-daemon values. `ODD` cannot be written as a numeric range.
const BY_NODE: &str = r#"
daemons:
  - names: "n-[1-4]"
    hosts: "h-[1-4]"
    environment: { ID: "[1-4]", RACK: "rack-[1-2]", ODD: "x[7],x5,x7,x9", SAME: x }
    endpoints: [ { ports: 411 } ]
"#;

#[test]
fn sequentially_numbered_variables_stay_in_one_entry() {
    let cluster = read("by_node.yaml", BY_NODE);
    assert_round_trips(&cluster, "by_node.yaml");
    let written = parse::write(&cluster);
    for line in ["ID: '[1-4]'", "RACK: rack-[1-2]", "ODD: x[7],x5,x7,x9", "SAME: x"] {
        assert!(written.contains(line), "{line}\n{written}");
    }
}

#[test]
fn output_is_idiomatic_yaml() {
    let orion = text_of("config/orion.yaml");
    let written = parse::write(&read("orion.yaml", &orion));
    let expected = "daemons:
- names: &orion orion-[1-8]
  hosts: 127.10.0.[1-8]
  endpoints:
  - names: &orion-10001 orion-[1-8]-10001
    ports: 10001
    xprt: sock
    maestro_comm: true
  environment:
    LDMS_COMPONENT_ID: '[1-8]'
  default_auth: none
- names: &orion-agg orion-agg-[1-3]
";
    assert!(written.starts_with(expected), "{written}");
    let expected = "
aggregators:
- daemons: *orion-agg
  peers:
  - endpoints: *orion-10001
    reconnect: 500ms
    type: active
    updaters:
    - mode: pull
      interval: 1s
";
    assert!(written.contains(expected), "{written}");
}
