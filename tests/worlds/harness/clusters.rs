//! The simulated cluster configurations: the fixtures, and larger generated clusters.

use maestro::config::model::Cluster;
use maestro::config::parse::read_cluster;
use maestro::util::Interval;
use serde::{Deserialize, Serialize};

use super::shape::Shape;

/// Names a cluster in a scenario. Each variant stands for the function of its name.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) enum Layout {
    Tree,
    WithTwoTops,
    Uneven,
    Fixture(String),
    StaggeredFixture(String),
    Generated(usize, usize, usize),
    Shape(Shape),
}

impl Layout {
    pub(crate) fn cluster(&self) -> Cluster {
        match self {
            Layout::Tree => read(TREE),
            Layout::WithTwoTops => with_two_tops(),
            Layout::Uneven => uneven(),
            Layout::Fixture(case) => fixture(case),
            Layout::StaggeredFixture(case) => staggered_fixture(case),
            Layout::Generated(samplers, aggregators, above) => generated(*samplers, *aggregators, *above),
            Layout::Shape(shape) => read(&shape.yaml()),
        }
    }
}

/// Six samplers, three aggregators, and a downstream aggregator that writes to a store. All intervals are 1 s.
pub(crate) const TREE: &str = r#"
daemons:
  - { names: "node-[1-6]", hosts: "h-[1-6]", endpoints: [ { names: "node-[1-6]-ep", ports: 10001, maestro_comm: true } ] }
  - { names: "agg-[1-3]", hosts: "a-[1-3]", endpoints: [ { names: "agg-[1-3]-ep", ports: 10101, maestro_comm: true } ] }
  - { names: top, hosts: top, endpoints: [ { names: top-ep, ports: 10201, maestro_comm: true } ] }
aggregators:
  - { daemons: "agg-[1-3]", peers: [ { endpoints: "node-[1-6]-ep", reconnect: 1s, updaters: [ { interval: 1s, offset: 200ms } ] } ] }
  - { daemons: top, peers: [ { endpoints: "agg-[1-3]-ep", reconnect: 1s, updaters: [ { interval: 1s, offset: 400ms } ] } ] }
samplers: [ { daemons: "node-[1-6]", plugins: [ meminfo, loadavg ] } ]
plugins:
  meminfo: { name: meminfo, interval: 1s, config: [ { schema: meminfo } ] }
  loadavg: { name: loadavg, interval: 1s, config: [ { schema: loadavg } ] }
  csv: { name: store_csv, config: [ { path: /data } ] }
stores:
  memory: { daemons: top, plugin: csv, container: all, schema: meminfo }
"#;

/// Returns the cluster of a reference case without its updater offsets, so that the levels pull one after another.
pub(crate) fn fixture(case: &str) -> Cluster {
    let yaml = written(case);
    let of_updater = |line: &&str| line.starts_with("            offset");
    read(&yaml.lines().filter(|line| !of_updater(line)).fold(String::new(), |text, line| text + line + "\n"))
}

/// Returns a fixture whose levels fetch every second at increasing offsets, so each sample reaches the last level
/// within a second.
pub(crate) fn staggered_fixture(case: &str) -> Cluster {
    let mut cluster = fixture(case);
    for (group, offset_us) in cluster.groups.values_mut().zip((1..).map(|level| level * 100_000)) {
        for updater in &mut group.updaters {
            updater.interval = Interval::from_us(1_000_000);
            updater.offset = Some(Interval::from_us(offset_us));
        }
    }
    cluster
}

/// Returns the unmodified YAML of a reference case. In most cases, all levels pull at the same instant.
pub(crate) fn written(case: &str) -> String {
    let path = format!("{}/tests/fixtures/python-maestro/{case}/input.yaml", env!("CARGO_MANIFEST_DIR"));
    std::fs::read_to_string(&path).unwrap()
}

/// Generates a cluster with one group of aggregators and, if `above` is not 0, a second level of that size. All
/// intervals are 1 s.
pub(crate) fn generated(samplers: usize, aggregators: usize, above: usize) -> Cluster {
    let mut daemons = vec![("samplers", "sampler", "node", samplers), ("l1", "l1-agg", "agg", aggregators)];
    let mut groups = vec![("l1", "samplers")];
    if above > 0 {
        daemons.push(("l2", "l2-agg", "top", above));
        groups.push(("l2", "l1"));
    }
    let mut yaml = "daemons :\n".to_owned();
    for (anchor, name, host, count) in daemons {
        yaml.push_str(&format!(
            r#"  - names : &{anchor} "{name}-[1-{count}]"
    hosts : &{anchor}-hosts "{host}-[1-{count}]"
    endpoints :
      - names : &{anchor}-ep "{host}-[1-{count}]-ep"
        ports : "10002"
        maestro_comm : True
        xprt : sock
        auth : {{ name : none, plugin : none }}
"#
        ));
    }
    yaml.push_str("aggregators :\n");
    for (group, below) in groups {
        yaml.push_str(&format!(
            r#"  - daemons : *{group}
    peers :
      - daemons   : *{below}
        endpoints : *{below}-ep
        reconnect : 1s
        type      : active
        updaters  :
          - mode     : pull
            interval : "1s"
            offset   : "{offset}ms"
"#,
            offset = if group == "l1" { 50 } else { 100 },
        ));
    }
    yaml.push_str(
        r#"samplers :
  - daemons : *samplers
    plugins : [ meminfo1 ]
plugins :
  meminfo1 :
    name : meminfo
    interval : "1s"
    offset : "0s"
    config : [ { schema : meminfo, perm : "0777" } ]
"#,
    );
    read(&yaml)
}

/// Returns a cluster with two samplers whose sets take several kilobytes, eight samplers with small sets, three
/// aggregators and a downstream aggregator. Unless a large sampler is split, its aggregator gets far more than an even
/// share of the load.
pub(crate) fn uneven() -> Cluster {
    let mut yaml = r#"daemons :
  - { names : &big "big-[1-2]", hosts : "big-[1-2]", endpoints : [ { names : &big-ep "big-[1-2]-ep", ports : "10002", maestro_comm : True, xprt : sock, auth : { name : none, plugin : none } } ] }
  - { names : &small "small-[1-8]", hosts : "small-[1-8]", endpoints : [ { names : &small-ep "small-[1-8]-ep", ports : "10002", maestro_comm : True, xprt : sock, auth : { name : none, plugin : none } } ] }
  - { names : &l1 "l1-agg-[1-3]", hosts : "agg-[1-3]", endpoints : [ { names : &l1-ep "agg-[1-3]-ep", ports : "10002", maestro_comm : True, xprt : sock, auth : { name : none, plugin : none } } ] }
  - { names : &l2 "l2-agg", hosts : "top", endpoints : [ { names : &l2-ep "top-ep", ports : "10002", maestro_comm : True, xprt : sock, auth : { name : none, plugin : none } } ] }
aggregators :
  - daemons : *l1
    peers :
      - { daemons : *big, endpoints : *big-ep, reconnect : 1s, type : active, updaters : [ { mode : pull, interval : 1s, offset : 50ms } ] }
      - { daemons : *small, endpoints : *small-ep, reconnect : 1s, type : active }
  - daemons : *l2
    peers :
      - { daemons : *l1, endpoints : *l1-ep, reconnect : 1s, type : active, updaters : [ { mode : pull, interval : 1s, offset : 100ms } ] }
samplers :
  - { daemons : *big, plugins : [ heavy1, heavy2, heavy3, heavy4, heavy5, heavy6, net ] }
  - { daemons : *small, plugins : [ mem, load ] }
plugins :
  net : { name : procnetdev2, interval : 1s, offset : 0s, config : [ { schema : net } ] }
  mem : { name : meminfo, interval : 1s, offset : 0s, config : [ { schema : mem } ] }
  load : { name : loadavg, interval : 5s, offset : 0s, config : [ { schema : load } ] }
"#
    .to_owned();
    for number in 1..=6 {
        yaml.push_str(&format!(
            "  heavy{number} : {{ name : filesingle, interval : 1s, offset : 0s, config : [ {{ schema : heavy{number}, conf : /files }} ] }}\n"
        ));
    }
    read(&yaml)
}

pub(crate) fn read(yaml: &str) -> Cluster {
    let (cluster, diagnostics) = read_cluster("simulated.yaml", yaml);
    cluster.unwrap_or_else(|| panic!("{diagnostics:?}"))
}

/// Returns [`TREE`] with another store plugin, and with more keys for its policy. Each node has a `component_id`.
pub(crate) fn with_store(plugin: &str, policy_keys: &str) -> String {
    TREE.replace("csv: { name: store_csv, config: [ { path: /data } ] }", &format!("store: {{ {plugin} }}"))
        .replace("plugin: csv, container: all", &format!("plugin: store, container: all{policy_keys}"))
        .replace("{ schema: meminfo }", "{ schema: meminfo, component_id: '[1-6]' }")
}

/// Returns [`TREE`] with a second top-level aggregator, `roof`, which forms its own group and also collects everything.
pub(crate) fn with_two_tops() -> Cluster {
    let top = "  - { daemons: top, peers: [ { endpoints: \"agg-[1-3]-ep\", reconnect: 1s, updaters: [ { interval: 1s, offset: 400ms } ] } ] }\n";
    let endpoint =
        "  - { names: top, hosts: top, endpoints: [ { names: top-ep, ports: 10201, maestro_comm: true } ] }\n";
    let yaml = TREE.replace(endpoint, &(endpoint.to_owned() + &endpoint.replace("top", "roof")));
    read(&yaml.replace(top, &(top.to_owned() + &top.replace("daemons: top", "daemons: roof"))))
}

/// Replaces each first text in `yaml` by the second.
pub(crate) fn edited(yaml: &str, edits: &[(&str, &str)]) -> String {
    edits.iter().fold(yaml.to_owned(), |yaml, (old, new)| {
        assert!(yaml.contains(old), "{old}");
        yaml.replace(old, new)
    })
}
