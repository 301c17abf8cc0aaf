//! Generates YAML files that use any of the keys, including elaborate files. Some files contain an error, such as two
//! plugins with the same name on one daemon.

use proptest::collection::vec;
use proptest::option;
use proptest::prelude::*;
use proptest::sample::{select, subsequence};
use serde_json::{Value, json};

use crate::yaml_keys::{CASES, CLUSTER};

pub(crate) fn yaml() -> impl Strategy<Value = String> {
    let edits = subsequence((0..CASES.len()).collect::<Vec<_>>(), 2..7);
    let edited = edits.prop_map(|edits| edits.iter().fold(CLUSTER.to_owned(), |yaml, at| CASES[*at].applied_to(&yaml)));
    prop_oneof![edited, document().prop_map(|document| document.to_string())]
}

/// A plugin reference or an inline definition. There are few variants, so names often collide.
fn plugin() -> impl Strategy<Value = Value> {
    let inline = (select(vec!["meminfo", "loadavg"]), 1..4).prop_map(|(name, seconds)| {
        json!({ "name": name, "interval": format!("{seconds}s"), "config": [{ "schema": name, "perm": "0644" }] })
    });
    prop_oneof![Just(json!("vmstat")), inline]
}

fn plugins() -> impl Strategy<Value = Vec<Value>> {
    // A list may contain each plugin only once.
    vec(plugin(), 0..3).prop_map(|plugins| {
        let mut different: Vec<Value> = Vec::new();
        plugins.into_iter().for_each(|plugin| {
            if !different.contains(&plugin) {
                different.push(plugin);
            }
        });
        different
    })
}

fn updaters() -> impl Strategy<Value = Vec<Value>> {
    let producers = select(vec![json!(null), json!("s-[1-2]-ep"), json!(["^s", { "regex": "[1-2]" }]), json!("a.*")]);
    let sets = select(vec![json!([]), json!(["mem"]), json!([{ "regex": "mem", "field": "schema" }])]);
    let updater = (select(vec!["1s", "1000000", "2.0s"]), option::of(select(vec!["0s", "100ms"])), producers, sets);
    let updater = updater.prop_map(|(interval, offset, producers, sets)| {
        json!({ "interval": interval, "offset": offset, "producers": producers, "sets": sets })
    });
    vec(updater, 0..3)
}

/// An `aggregators` entry with its peers. An endpoint may appear in several entries.
fn aggregators(group: &'static str) -> impl Strategy<Value = Value> {
    let endpoints = subsequence(vec!["s-1-ep", "s-2-ep", "s-3-ep", "s-4-ep"], 1..=4);
    let peers = (endpoints, updaters())
        .prop_map(|(endpoints, updaters)| json!({ "endpoints": endpoints, "reconnect": "5s", "updaters": updaters }));
    (vec(peers, 0..3), plugins())
        .prop_map(move |(peers, plugins)| json!({ "daemons": group, "peers": peers, "plugins": plugins }))
}

fn samplers() -> impl Strategy<Value = Value> {
    (select(vec!["s-[1-4]", "s-[1-2]", "s-[2-3]", "s-4"]), plugins())
        .prop_map(|(daemons, plugins)| json!({ "daemons": daemons, "plugins": plugins }))
}

/// One store per group. All stores have the same name, and their plugins share a name but differ in configuration.
fn stores(groups: &[Value]) -> Vec<Value> {
    let mut names: Vec<&Value> = groups.iter().map(|group| &group["daemons"]).collect();
    names.sort_by_key(|name| name.to_string());
    names.dedup();
    let store = |(index, group): (usize, &Value)| {
        let plugin = json!({ "name": "store_csv", "config": { "path": format!("/{}", index % 2) } });
        json!({ "name": "all", "daemons": group, "schema": "meminfo", "plugin": plugin })
    };
    names.into_iter().enumerate().map(store).collect()
}

/// A configuration as JSON, which is valid YAML. Groups span several entries, and updaters and plugins appear wherever
/// they are allowed.
fn document() -> impl Strategy<Value = Value> {
    let aggregators = vec(prop_oneof![aggregators("a-[1-2]"), aggregators("b"), aggregators("c")], 0..6);
    // Only group `c` may have a `prdcr_listen` entry, which has its own updaters.
    let listening = option::of(updaters());
    (aggregators, listening, samplers(), samplers(), any::<bool>()).prop_map(|(mut groups, listening, one, other, last)| {
        if let Some(updaters) = listening {
            let listening = json!({ "daemons": "c", "prdcr_listen": [{ "name": "l", "updaters": updaters }] });
            let at = if last { groups.len() } else { 0 };
            groups.insert(at, listening);
        }
        let samplers = if one["daemons"] == other["daemons"] { vec![one] } else { vec![one, other] };
        let daemon = |names: &str, hosts: &str| {
            let endpoints = json!([{ "names": format!("{names}-ep"), "ports": 411, "maestro_comm": true }]);
            json!({ "names": names, "hosts": hosts, "endpoints": endpoints })
        };
        json!({
            "daemons": [daemon("s-[1-4]", "h-[1-4]"), daemon("a-[1-2]", "h-[5-6]"), daemon("b", "h-7"), daemon("c", "h-8")],
            "stores": stores(&groups),
            "aggregators": groups,
            "samplers": samplers,
            "plugins": { "vmstat": { "name": "vmstat", "interval": "1s" } },
        })
    })
}
