//! Compares the etcd key layout with the keys that the Python maestro writes for the same YAML file.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use maestro::config::model::Cluster;
use maestro::config_store::{Tree, layout};
use maestro::simulation::testbed::golden::compare;
use maestro::util::hostlist;
use proptest::prelude::*;

use crate::{read, reference, text_of, users_example};

const CURRENT: [&str; 9] = [
    "advertise-current",
    "auth-current",
    "basic-current",
    "multi-endpoint-current",
    "sampler-only-current",
    "sets-current",
    "streams-current",
    "three-levels-current",
    "two-groups-current",
];
const OF_2024: [&str; 3] = ["basic-2024", "sampler-only-2024", "streams-2024"];

/// The keys that a Python `maestro_ctrl` wrote for a case.
fn dump(case: &str, version: &str) -> Tree {
    let text = text_of(&format!("tests/fixtures/python-maestro/{case}/etcd-{version}.json"));
    let dump: BTreeMap<String, Option<String>> =
        serde_json::from_str(&text).unwrap_or_else(|error| panic!("{case}: {error}"));
    let relative = |key: String| key.strip_prefix("/PREFIX/").unwrap_or_else(|| panic!("{key}")).to_owned();
    dump.into_iter().filter_map(|(key, value)| Some((relative(key), value?))).collect()
}

/// A diff of two trees: `+` marks entries that only `ours` has, and `-` entries that only `theirs` has.
fn differences(ours: &Tree, theirs: &Tree) -> Vec<String> {
    let lines = |sign: &'static str, tree: &Tree, other: &Tree| -> Vec<String> {
        let extra = tree.iter().filter(|(key, value)| other.get(*key) != Some(value));
        extra.map(|(key, value)| format!("{sign} {key} = {value}")).collect()
    };
    [lines("+", ours, theirs), lines("-", theirs, ours)].concat()
}

#[test]
fn keys_match_current_python_maestro_except_aggregator_state() {
    for case in CURRENT {
        let ours = states_of_aggregators(layout::write(&reference(case)));
        assert_eq!(differences(&ours, &dump(case, "current")), Vec::<String>::new(), "{case}");
    }
}

/// Reverts one rule of our layout to the behavior of the Python maestro.
type Revert = fn(Tree) -> Tree;

/// The layout rules that differ from the 2024 version. With all of them reverted, the keys are identical.
const CHANGES_SINCE_2024: [(&str, Revert); 4] = [
    ("an aggregator has its name, not a state that stays `stopped` while it runs", states_of_aggregators),
    (
        "daemons lie directly below `daemons`, so that a daemon has one key however it was named",
        daemons_below_hostlists,
    ),
    ("plugins are defined once, below `plugins`, and used by name", plugins_in_place),
    (
        "the producers of an updater are a list of texts, as the updater has nothing else to say of them",
        regexes_of_producers,
    ),
];

fn states_of_aggregators(tree: Tree) -> Tree {
    let revert = |(key, text): (String, String)| match key.split('/').collect::<Vec<_>>()[..] {
        ["aggregators", group, aggregator, "name"] => {
            (format!("aggregators/{group}/{aggregator}/state"), "stopped".into())
        }
        _ => (key, text),
    };
    tree.into_iter().map(revert).collect()
}

fn daemons_below_hostlists(tree: Tree) -> Tree {
    let groups = ["sampler-[1-8]", "sampler-[1-4]", "l1-agg-[1-3]", "l1-agg-[1-2]", "l2-agg"];
    let members = |group: &str| maestro::util::hostlist::expand(group).unwrap();
    let used = |group: &&&str| tree.keys().any(|key| key.split('/').nth(1) == Some(**group));
    let used: Vec<&str> = groups.iter().filter(used).copied().collect();
    let step_deeper = |key: &str| {
        let (daemon, rest) = key.strip_prefix("daemons/")?.split_once('/')?;
        let group = used.iter().find(|group| members(group).iter().any(|member| member == daemon));
        Some(format!("daemons/{}/{daemon}/{rest}", group.unwrap_or_else(|| panic!("{daemon}"))))
    };
    tree.iter().map(|(key, text)| (step_deeper(key).unwrap_or_else(|| key.clone()), text.clone())).collect()
}

fn plugins_in_place(mut tree: Tree) -> Tree {
    let definitions: Tree = tree.extract_if("plugins/".to_owned().., |key, _| key.starts_with("plugins/")).collect();
    let is_use = |key: &str| {
        let components: Vec<&str> = key.split('/').collect();
        matches!(components[..], ["samplers", _, "plugins", _] | ["stores", _, _, "plugin"])
    };
    let uses: Vec<_> = tree.extract_if(.., |key, _| is_use(key)).collect();
    for (place, plugin) in uses {
        let definition = definitions.iter().filter_map(|(key, text)| {
            let rest = key.strip_prefix(&format!("plugins/{plugin}/"))?;
            // In the 2024 layout, the instance is part of the name.
            (rest != "instance").then(|| (format!("{place}/{rest}"), text.clone()))
        });
        tree.extend(definition);
    }
    tree
}

fn regexes_of_producers(tree: Tree) -> Tree {
    let regex = |key: &str| match key.split('/').collect::<Vec<_>>()[..] {
        ["updaters", _, _, "producers", _] => format!("{key}/regex"),
        _ => key.to_owned(),
    };
    tree.into_iter().map(|(key, text)| (regex(&key), text)).collect()
}

/// The differences from the keys of the 2024 version, after reverting every rule except `left_out`.
fn differences_to_2024(case: &str, left_out: Option<usize>) -> Vec<String> {
    let ours = layout::write(&reference(case));
    let rules = CHANGES_SINCE_2024.iter().enumerate().filter(|(index, _)| Some(*index) != left_out);
    differences(&rules.fold(ours, |tree, (_, (_, revert))| revert(tree)), &dump(case, "2024"))
}

#[test]
fn keys_match_2024_python_maestro_except_for_four_rules() {
    for case in OF_2024 {
        assert_eq!(differences_to_2024(case, None), Vec::<String>::new(), "{case}");
    }
    for (index, (rule, _)) in CHANGES_SINCE_2024.iter().enumerate() {
        let needed = OF_2024.iter().any(|case| !differences_to_2024(case, Some(index)).is_empty());
        assert!(needed, "nothing differs without the rule: {rule}");
    }
}

#[test]
fn keys_from_python_maestro_parse_like_their_yaml() {
    let current = CURRENT.map(|case| (case, "current"));
    let of_2024 = OF_2024.map(|case| (case, "2024"));
    for (case, version) in current.into_iter().chain(of_2024) {
        let read = layout::read(&dump(case, version)).unwrap_or_else(|error| panic!("{case}: {error}"));
        assert_eq!(read, reference(case), "{case}");
    }
}

#[test]
fn daemon_group_that_is_stored_as_a_list_is_read() {
    let expand = |(key, value): (String, String)| match key.ends_with("/dmn_grp") {
        true => {
            let daemons = hostlist::expand(&value).unwrap().into_iter().enumerate();
            daemons.map(|(index, daemon)| (format!("{key}/{index:06}"), daemon)).collect()
        }
        false => vec![(key, value)],
    };
    let tree: Tree = dump("basic-current", "current").into_iter().flat_map(expand).collect();
    assert!(tree.keys().any(|key| key.ends_with("/dmn_grp/000001")));
    let daemons = |cluster: Cluster| {
        let producers = cluster.groups.values().flat_map(|group| group.producers.values());
        producers.map(|producer| hostlist::expand(&producer.daemon_group).unwrap()).collect::<Vec<_>>()
    };
    assert_eq!(daemons(layout::read(&tree).unwrap()), daemons(reference("basic-current")));
}

/// The recorded trees of all cases, and the trees of the unusual cluster and the user example.
fn trees() -> Vec<Tree> {
    let current = CURRENT.map(|case| (case, "current"));
    let of_2024 = OF_2024.map(|case| (case, "2024"));
    let theirs = current.into_iter().chain(of_2024).map(|(case, version)| dump(case, version));
    theirs.chain([layout::write(&unusual()), layout::write(&users_example())]).collect()
}

/// The first path components of the keys that differ between two trees.
fn differing_sections(before: &Tree, after: &Tree) -> BTreeSet<String> {
    let keys = before.keys().chain(after.keys()).filter(|key| before.get(*key) != after.get(*key));
    keys.map(|key| key.split('/').next().unwrap_or(key).to_owned()).collect()
}

/// Each edit is a key to change, and the key whose value it receives. `None` deletes the key.
type Edits = Vec<(prop::sample::Index, Option<prop::sample::Index>)>;

fn edit(tree: &Tree, edits: &Edits) -> Tree {
    let keys: Vec<&String> = tree.keys().collect();
    let mut edited = tree.clone();
    for (key, other) in edits {
        let key = *key.get(&keys);
        match other {
            Some(other) => edited.insert(key.clone(), tree[*other.get(&keys)].clone()),
            None => edited.remove(key),
        };
    }
    edited
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(100))]

    /// The result must not depend on earlier reads, even if they failed.
    #[test]
    fn incremental_read_matches_full_read(
        tree in any::<prop::sample::Index>(),
        plugins_only in any::<bool>(),
        edits in prop::collection::vec(prop::collection::vec(any::<(prop::sample::Index, Option<prop::sample::Index>)>(), 0..4), 1..4),
    ) {
        let mut tree = tree.get(&trees()).clone();
        let mut reader = layout::IncrementalReader::default();
        let mut changed = None;
        for edits in edits {
            prop_assert_eq!(reader.read(&tree, changed.as_ref()).map(Arc::unwrap_or_clone), layout::read(&tree));
            let kept = |key: &&String| !plugins_only || key.starts_with("plugins/") || key.starts_with("samplers/");
            let part: Tree = tree.iter().filter(|(key, _)| kept(key)).map(|(k, v)| (k.clone(), v.clone())).collect();
            if part.is_empty() {
                continue;
            }
            let mut edited = tree.clone();
            edited.retain(|key, _| !part.contains_key(key));
            edited.extend(edit(&part, &edits));
            changed = Some(differing_sections(&tree, &edited));
            tree = edited;
        }
        prop_assert_eq!(reader.read(&tree, changed.as_ref()).map(Arc::unwrap_or_clone), layout::read(&tree));
    }
}

#[test]
fn slash_in_the_name_of_an_endpoint_is_escaped() {
    let tree = layout::write(&users_example());
    assert_eq!(tree["daemons/sampler-3/endpoints/node-3-10002%2Frdma/xprt"], "rdma");
}

/// A cluster that uses every setting that the Python maestro's layout cannot represent.
pub(crate) const UNUSUAL: &str = "
daemons:
  - names: s-[1-4]
    hosts: h-[1-4]
    stream_enable: false
    memory: 1GB
    environment: { PATH/A: /x, B%: '' }
    endpoints:
      - { names: 's-[1-4]-ep', ports: 1, maestro_comm: on, bind_all: yes, hosts: 'i-[1-4]' }
  - names: 'a-[1-2],b'
    hosts: h-9
    msg_enable: true
    endpoints:
      - { names: 'a-[1-2]-ep,b-ep', ports: '[1-3]', auth: { plugin: ovis, name: o, conf: { conf: /s, x: y } } }
aggregators:
  - daemons: 'a-[1,2]'
    plugins: [ m ]
    prdcr_listen: [ { name: bare }, { names: s-4-ep, regex: '^s', ip: 10.0.0.0/8, disable_start: true, credits: 5 } ]
    peers:
      - endpoints: s-[1-2]-ep
        reconnect: ${R}
        type: passive
        perm: rw-r-----
        cache_ip: false
        rail: 2
        updaters: [ { interval: 1s }, { interval: 1s, offset: 0 }, { interval: 1s, producers: a.* } ]
      - endpoints: s-3-ep
        reconnect: 1s
        updaters: [ { interval: 1s, mode: onchange, perm: '0600' }, { interval: 1s }, { interval: 1s, offset: 0 } ]
  - daemons: b
    subscribe: [ { msg_tag: t }, { message_channel: c, regex: x } ]
samplers:
  - daemons: s-[1-2]
    plugins: [ { name: p, interval: 1s, config: [ {}, a=b, { c: d, e: } ] }, { name: p, interval: 2s } ]
    advertise:
      - { names: s-1-ep, to: 'a-1-ep,b-ep', reconnect: 5s, rx_rate: 3 }
      - { names: s-2, hosts: 'far,away', port: 5, xprt: rdma, auth: munge }
  - daemons: s-[3-4]
    plugins: [ { name: p, interval: 3s } ]
    advertise: { names: 'n-[7-8]', hosts: far, port: 5 }
plugins:
  m: { name: meminfo, interval: 1s, offset: -5ms }
stores:
  - { name: st, daemons: 'b', plugin: { name: csv, config: x=y }, regex: .*, decomposition: /d, flush: 2s, perm: 777 }
  - { name: st, daemons: 'a-[1,2]', plugin: { name: csv, config: x=z }, schema: s }
";

fn unusual() -> Cluster {
    read("unusual.yaml", UNUSUAL)
}

#[test]
fn missing_key_is_reported_or_leaves_a_valid_cluster() {
    let tree = layout::write(&unusual());
    let mut errors = 0;
    for key in tree.keys() {
        let mut damaged = tree.clone();
        damaged.remove(key);
        // Reading must not panic, whichever key is missing.
        errors += usize::from(layout::read(&damaged).is_err());
    }
    assert!(errors > 40, "{errors} of {}", tree.len());
}

#[test]
fn invalid_values_are_errors_that_name_their_key() {
    let cases: [(&str, &str, &[&str]); 8] = [
        ("daemons/s-1/endpoints/s-1-ep/port", "x", &["`daemons/s-1/endpoints/s-1-ep/port`", "`x`"]),
        ("samplers/s-[1-2]/plugins/000000", "q", &["`samplers/s-[1-2]/plugins/000000`", "`q`"]),
        ("producers/a-[1,2]/s-2-ep/daemon", "s-9", &["`producers/a-[1,2]/s-2-ep`", "`s-9`", "`s-2-ep`"]),
        ("updaters/a-[1,2]/updtr_0/mode", "fly", &["`updaters/a-[1,2]/updtr_0/mode`", "`fly`"]),
        ("aggregators/z", "stopped", &["`aggregators/z`"]),
        ("samplers/z[1-0]/plugins", "m", &["`samplers/z[1-0]`", "`z[1-0]`"]),
        ("stores/z/s/name", "s", &["`stores/z`", "`z`"]),
        ("daemons/s-1/addr/x", "y", &["`daemons/s-1/addr/x`"]),
    ];
    let mut wording = String::new();
    for (key, value, names) in cases {
        let mut tree = layout::write(&unusual());
        tree.insert(key.into(), value.into());
        let error = layout::read(&tree).unwrap_err().to_string();
        assert!(names.iter().all(|name| error.contains(name)), "expected {names:?} in: {error}");
        wording.push_str(&format!("{error}\n"));
    }
    compare("files/etcd-layout.txt", &wording);
}

#[test]
#[ignore = "slow; `tests/run.sh --all` runs it"]
fn wide_hostlists_in_etcd_are_rejected_before_using_memory() {
    let mut tree = layout::write(&reference("advertise-current"));
    let group = tree.keys().find_map(|key| key.strip_prefix("samplers/")?.split('/').next()).unwrap().to_owned();
    tree.retain(|key, _| !key.starts_with(&format!("samplers/{group}/advertise/")));
    // Each hostlist is within the limit, but together they exceed it.
    for (entry, hosts) in [("000000", "x[1-500000]".to_owned()), ("000001", "x".repeat(600) + "[1-1000000]")] {
        for (key, value) in [("names", "own"), ("hosts", &hosts), ("port", "1")] {
            tree.insert(format!("samplers/{group}/advertise/{entry}/{key}"), value.to_owned());
        }
    }
    let mut message = String::new();
    let bytes = allocation_counter::measure(|| message = layout::read(&tree).unwrap_err().to_string()).bytes_max;
    assert!(message.contains("/000001/hosts`") && message.contains("`xxx"), "{message}");
    compare("files/etcd-layout-hostlists.txt", &format!("{message}\n"));
    assert!(bytes < 300 << 20, "{} MB", bytes >> 20);
}
