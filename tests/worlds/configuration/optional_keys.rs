//! Adding or removing an optional key on a running cluster has the same result as a fresh start.

use std::collections::BTreeSet;

use maestro::config::parse::read_cluster;
use maestro::ldmsd::observation::ObservedPolicy;
use maestro::ldmsd::{Attribute, Command, LdmsVersion, Observation, Verb, status};
use maestro::util::Name;

use crate::harness::clusters::read;
use crate::harness::invariants::MISTAKES;
use crate::harness::scenarios::name;
use crate::harness::seeds::{Dice, run_seeds};
use crate::harness::variants::Variant;
use crate::harness::world::{SECOND_US, World};

/// An object as the headings of the manual name it, one of its keys, and a value.
type Key = (&'static str, &'static str, &'static str);

const PLUGIN: &str = "a plugin";
const UPDATER: &str = "an updater";
const POLICY: &str = "a store";
const KEYS: [Key; 17] = [
    (PLUGIN, "interval", "2s"),
    (PLUGIN, "offset", "100ms"),
    (PLUGIN, "exclusive_thread", "true"),
    (PLUGIN, "config", "{ component_id: 7 }"),
    (UPDATER, "offset", "700ms"),
    (UPDATER, "mode", "auto"),
    (UPDATER, "push", "onchange"),
    (UPDATER, "auto_interval", "true"),
    (UPDATER, "producers", "[ { regex: node-1 } ]"),
    (UPDATER, "sets", "[ meminfo ]"),
    (UPDATER, "perm", "'0600'"),
    (POLICY, "container", "all"),
    (POLICY, "decomposition", "/rows.json"),
    (POLICY, "flush", "10s"),
    (POLICY, "perm", "'0600'"),
    (POLICY, "producers", "[ { regex: node-1 } ]"),
    (POLICY, "metrics", "[ metric_4 ]"),
];
/// For each key and direction, this many combinations of the other keys are drawn.
const DRAWS: usize = 6;

fn yaml(keys: &[Key]) -> String {
    let [plugin, updater, policy] = [PLUGIN, UPDATER, POLICY].map(|object| {
        let own = keys.iter().filter(|key| key.0 == object);
        own.map(|(_, key, value)| format!(", {key}: {value}")).collect::<Vec<_>>().concat()
    });
    format!(
        "
daemons: [ {{ names: &all 'node-[1-2],top', hosts: *all, endpoints: [ {{ ports: 411, maestro_comm: true }} ] }} ]
aggregators: [ {{ daemons: top, peers: [ {{ daemons: 'node-[1-2]', updaters: [ {{ interval: 2s{updater} }} ] }} ] }} ]
samplers: [ {{ daemons: 'node-[1-2]', plugins: [ meminfo, vmstat ] }} ]
plugins: {{ meminfo: {{ interval: 2s }}, vmstat: {{ plugin: vmstat{plugin} }}, store_csv: {{ config: {{ path: /data }} }} }}
stores: {{ memory: {{ daemons: top, plugin: store_csv, schema: meminfo{policy} }} }}
"
    )
}

/// Returns the last accepted command with one of the `verbs` for an object.
fn last_command(world: &World, daemon: &Name, object: &str, verbs: &[Verb]) -> Option<Command> {
    let accepted = world.history.commands_since(0).filter(|sent| sent.daemon == *daemon && !sent.refused);
    let mut commands = accepted.map(|sent| &sent.command);
    commands.find(|command| verbs.contains(&command.verb) && command.get(Attribute::Name) == Some(object)).cloned()
}

/// Describes the plugin, the updater and the policy as the daemons have them, and the conditions.
fn state(world: &mut World) -> BTreeSet<String> {
    let (node, top) = (name("node-1"), name("top"));
    let start = last_command(world, &node, "vmstat", &[Verb::Load, Verb::Start, Verb::Stop]);
    let start = start.filter(|command| command.verb == Verb::Start);
    // By the manual, only a plugin with an `interval` gets the default options, without which ldmsd rejects it.
    let config = last_command(world, &node, "vmstat", &[Verb::Config]).filter(|_| start.is_some());
    let mut state: BTreeSet<String> = start.iter().chain(&config).map(Command::to_string).collect();

    let [updaters, matches, policies] =
        [Verb::UpdtrStatus, Verb::UpdtrMatchList, Verb::StrgpStatus].map(|verb| world.query(&top, verb).unwrap());
    let perm = |object: &str, add| last_command(world, &top, object, &[add])?.get(Attribute::Perm).map(str::to_owned);
    let updaters = Observation::updaters_from(status::parse(&updaters).unwrap(), status::parse(&matches).unwrap());
    for (on_daemon, mut updater) in updaters {
        // A replaced updater has a suffix.
        updater.name = name("updater");
        state.insert(format!("{updater:?} {:?}", perm(&on_daemon, Verb::UpdtrAdd)));
    }
    for policy in status::parse::<Vec<ObservedPolicy>>(&policies).unwrap() {
        state.insert(format!("{policy:?} {:?}", perm(&policy.name, Verb::StrgpAdd)));
    }
    state.extend(world.conditions_beside_bystanders().iter().map(|condition| condition.code.to_string()));
    state
}

/// Starts a cluster with the `first` keys, edits it to have the `last`, and returns its state.
fn state_after(
    seed: u64,
    version: LdmsVersion,
    first: &[Key],
    last: &[Key],
    restarts_maestro: bool,
) -> BTreeSet<String> {
    let mut world = World::in_variant(seed, version, Variant::Peers, read(&yaml(first)));
    world.history.expected_findings = MISTAKES.into();
    world.skip_convergence_check();
    world.start_maestro();
    world.run_for(40 * SECOND_US);
    if restarts_maestro {
        world.restart_maestro();
    }
    world.configure(read(&yaml(last)));
    world.run_for(150 * SECOND_US);
    state(&mut world)
}

#[test]
fn added_or_removed_key_has_the_result_of_a_fresh_start() {
    run_seeds(&Vec::from_iter(0..(KEYS.len() * DRAWS) as u64), |seed| {
        let mut dice = Dice::new(seed);
        let key = KEYS[seed as usize % KEYS.len()];
        let version = LdmsVersion::ALL[seed as usize / KEYS.len() % LdmsVersion::ALL.len()];
        let is_valid = |keys: &Vec<Key>| read_cluster("site.yaml", &yaml(keys)).0.is_some();
        let draw = |_| {
            // Most keys have an effect only beside these two.
            let mut is_drawn = |other: &Key| matches!(other.1, "interval" | "container") != dice.one_in(5);
            let without: Vec<Key> = KEYS.into_iter().filter(|other| *other != key && is_drawn(other)).collect();
            [[&without[..], &[key]].concat(), without]
        };
        let [with, without] = (0..100).map(draw).find(|both| both.iter().all(is_valid)).expect(key.1);
        let mut failures = Vec::new();
        for (edit, first, last) in [("adding", &without, &with), ("removing", &with, &without)] {
            let edited = state_after(seed, version, first, last, dice.one_in(2));
            let fresh = state_after(seed, version, last, last, false);
            if edited != fresh {
                let (surplus, missing) = (&edited - &fresh, &fresh - &edited);
                failures.push(format!(
                    "{edit} {key:?} on {version:?} gives {surplus:?} instead of {missing:?}, beside {without:?}"
                ));
            }
        }
        failures
    });
}

#[test]
fn every_optional_key_of_the_manual_is_tried() {
    for object in [PLUGIN, UPDATER, POLICY] {
        let mut sections = maestro::guide::YAML_KEYS.split("\n## ");
        let section = sections.find(|section| section.lines().next().unwrap().ends_with(&format!(": {object}")));
        let optional = section.unwrap().lines().filter(|row| !row.contains("| Required") && !row.contains("| Alias"));
        // `plugin` is another spelling of the required name.
        for key in optional.filter_map(|row| row.strip_prefix("| `")?.split('`').next()).filter(|key| *key != "plugin")
        {
            assert!(KEYS.iter().any(|tried| (tried.0, tried.1) == (object, key)), "`{key}` of {object}");
        }
    }
}
