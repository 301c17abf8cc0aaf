//! Names that fold badly make a hostlist as long as the site is large, so nothing may copy it for each node.

use std::sync::Arc;

use itertools::Itertools;
use maestro::config::model::Cluster;
use maestro::config::parse;
use maestro::config_store::{Tree, layout};
use maestro::desired::startup::StartupFiles;

use crate::read;

/// The most that etcd accepts in one request.
const MAX_REQUEST_BYTES: usize = 3 << 19;

/// Returns the name of a node, which does not fold with its neighbors.
fn name_of(node: usize, padding: usize) -> String {
    format!("x{node}c{}s{}{}", node % 7, node % 5, "n".repeat(padding))
}

/// Returns a site with one entry for all nodes. Their names, variables and component IDs are listed one by one.
fn site(nodes: usize, padding: usize, advertises: bool) -> Cluster {
    let names = (0..nodes).map(|node| name_of(node, padding)).join(",");
    let ids = (0..nodes).map(|node| 3 * node + 1).join(",");
    let (advertise, sources) = if advertises {
        (", advertise: { hosts: agg, port: 411 }", "prdcr_listen: [ { name: all, updaters: [ { interval: 1s } ] } ]")
    } else {
        ("", "peers: [ { daemons: *nodes, updaters: [ { interval: 1s } ] } ]")
    };
    let yaml = format!(
        "daemons:
  - {{ names: &nodes '{names}', hosts: *nodes, endpoints: [ {{ ports: 411 }} ], environment: {{ ID: '[{ids}]' }} }}
  - {{ names: agg, hosts: agg, endpoints: [ {{ ports: 411 }} ] }}
samplers: [ {{ daemons: *nodes, plugins: [ meminfo ]{advertise} }} ]
aggregators: [ {{ daemons: agg, {sources} }} ]
plugins: {{ meminfo: {{ interval: 1s, config: {{ component_id: '[{ids}]' }} }} }}"
    );
    read("site.yaml", &yaml)
}

fn bytes_of(tree: &Tree) -> impl Iterator<Item = usize> {
    tree.iter().map(|(key, value)| key.len() + value.len())
}

#[test]
fn each_of_many_nodes_gets_its_own_values_in_a_small_file() {
    let files = StartupFiles::of(&Arc::new(site(15_000, 0, false)));
    let file = files.file(&name_of(14_000, 0).into()).unwrap();
    assert!(file.contains("\nenv ID=42001\n") && file.contains(" component_id=42001"), "{file:.2000}");
    assert!(file.len() < 1_000, "{} bytes", file.len());
}

#[test]
fn hostlist_of_a_small_entry_is_named_in_the_file_and_in_etcd() {
    let (cluster, hostlist) = (site(200, 0, false), (0..200).map(|node| name_of(node, 0)).join(","));
    assert!(layout::write(&cluster).iter().any(|(key, value)| key.ends_with("/dmn_grp") && *value == hostlist));
    let file = StartupFiles::of(&Arc::new(cluster)).file(&"x1c1s1".into()).unwrap();
    assert!(file.contains(&format!("# ldmsd x1c1s1 of {hostlist}, on x1c1s1\n")), "{file}");
}

#[test]
fn keys_in_etcd_grow_as_the_site_does() {
    let bytes = |nodes| bytes_of(&layout::write(&site(nodes, 0, false))).sum::<usize>();
    assert!(bytes(5_000) < 15 * bytes(500), "{} and {} bytes", bytes(500), bytes(5_000));
}

#[test]
fn hostlist_that_exceeds_a_request_of_etcd_is_stored_and_read_again() {
    for advertises in [false, true] {
        let cluster = site(400, 4_500, advertises);
        let keys = layout::write(&cluster);
        assert!(bytes_of(&keys).all(|bytes| bytes < MAX_REQUEST_BYTES), "advertises: {advertises}");
        assert!(layout::read(&keys).unwrap() == cluster, "advertises: {advertises}");
        assert!(read("dump.yaml", &parse::write(&cluster)) == cluster, "advertises: {advertises}");
    }
}
