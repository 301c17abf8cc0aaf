//! A configuration change affects only the objects that it modifies.

use std::collections::BTreeSet;

use maestro::config::model::PluginConfig;
use maestro::ldmsd::{Attribute, Command, LdmsVersion, Verb};
use maestro::report::catalog::daemon_settings::CommandRejected;
use maestro::util::Interval;

use crate::harness::clusters::{TREE, fixture, read};
use crate::harness::scenarios::{converged_world, name, sent};
use crate::harness::shape::{SHAPE, Shape};
use crate::harness::variants::{Variant, as_written, not_in, use_variants, use_versions};
use crate::harness::world::{SECOND_US, World};

#[test]
fn quota_change_re_creates_only_that_producer() {
    use_variants(&[Variant::Sets]);
    use_versions(&[LdmsVersion::Main]);
    not_in(&Variant::ADVERTISING, "it changes attributes that an advertised producer does not have");
    let mut world = converged_world(1, fixture("basic-current"));
    let mut cluster = (*world.cluster).clone();
    let group = cluster.groups.get_mut(&name("l1-agg-[1-3]")).unwrap();
    let changed = name("node-4-10002");
    let producer = group.producers.get_mut(&changed).unwrap();
    producer.reconnect = Interval::from_us(300_000);
    producer.quota = Some("1M".into());
    let begin_us = world.now_us();
    world.configure(cluster);
    world.run_for(20 * SECOND_US);
    assert_eq!(world.faults_of_state(), [""; 0]);
    for aggregator in ["l1-agg-1", "l1-agg-2", "l1-agg-3"] {
        let found = world.producers_on(&name(aggregator)).remove(&changed).unwrap();
        assert_eq!((found.reconnect_us, found.quota.as_deref()), (Some(300_000), Some("1MB")), "{aggregator}");
    }
    let touched = |verb: Verb| -> BTreeSet<String> {
        let sent = world.history.commands_since(begin_us).filter(|sent| sent.command.verb == verb);
        sent.filter_map(|sent| sent.command.get(Attribute::Name).map(str::to_owned)).collect()
    };
    for verb in [Verb::PrdcrStop, Verb::PrdcrDel, Verb::PrdcrAdd] {
        assert_eq!(touched(verb), [changed.to_string()].into(), "{verb:?}");
    }
    world.assert_converges();
}

#[test]
fn undeletable_producer_keeps_running_unchanged() {
    use_versions(&[LdmsVersion::V45]);
    as_written("it deletes a whole producer, which is impossible for an advertised one");
    let mut world = converged_world(1, fixture("basic-current"));
    let changed = name("node-4-10002");
    // Starting a producer by name makes ldmsd refuse to delete it.
    let owner = name("l1-agg-2");
    let by_name = |verb| Command::new(verb).with(Attribute::Name, &changed);
    world.meddle(&owner, &by_name(Verb::PrdcrStop));
    world.run_for(SECOND_US / 10);
    world.meddle(&owner, &by_name(Verb::PrdcrStart));
    world.run_for(20 * SECOND_US);
    let mut cluster = (*world.cluster).clone();
    let group = cluster.groups.get_mut(&name("l1-agg-[1-3]")).unwrap();
    group.producers.get_mut(&changed).unwrap().quota = Some("1M".into());
    let begin_us = world.now_us();
    world.configure(cluster);
    world.run_for(60 * SECOND_US);
    let found = world.producers_on(&owner).remove(&changed).unwrap();
    assert!(found.state.is_started(), "{found:?}");
    let attempts = world
        .history
        .commands_since(begin_us)
        .filter(|sent| sent.daemon == owner && sent.command.verb == Verb::PrdcrDel);
    assert!(attempts.count() <= 5);
    assert_eq!(world.history.count::<CommandRejected>(), 1);
    world.skip_convergence_check();
}

#[test]
fn removed_plugin_and_policy_are_removed_from_the_daemons() {
    use_variants(&[Variant::Peers]);
    use_versions(&[LdmsVersion::Main]);
    let mut world = converged_world(1, fixture("basic-current"));
    let mut cluster = (*world.cluster).clone();
    for group in cluster.samplers.values_mut() {
        group.plugins.retain(|plugin| *plugin != name("loadavg1"));
    }
    cluster.groups.get_mut(&name("l2-agg")).unwrap().stores.remove(&name("csv-loadavg"));
    let begin_us = world.now_us();
    world.configure(cluster);
    world.run_for(20 * SECOND_US);
    assert_eq!(world.faults_of_state(), [""; 0]);
    let everywhere: BTreeSet<(String, String)> =
        (1..=8).map(|number| (format!("sampler-{number}"), "loadavg1".to_owned())).collect();
    assert_eq!(sent(&world, begin_us, Verb::Term), everywhere);
    assert_eq!(sent(&world, begin_us, Verb::StrgpDel), [("l2-agg".to_owned(), "csv-loadavg".to_owned())].into());
    assert_eq!(world.plugins_on(&name("sampler-3")), ["meminfo1"]);
    assert_eq!(sent(&world, begin_us, Verb::Start), BTreeSet::new(), "nothing else is touched");
    assert_eq!(sent(&world, begin_us, Verb::StrgpAdd), BTreeSet::new());
    world.assert_converges();
}

#[test]
fn reconfigured_store_is_reloaded_with_its_policies() {
    use_variants(&[Variant::Aliased]);
    use_versions(&[LdmsVersion::V45]);
    let mut world = converged_world(1, fixture("basic-current"));
    let mut cluster = (*world.cluster).clone();
    let plugin = cluster.plugins.get_mut(&name("csv1")).unwrap();
    plugin.config = vec![PluginConfig::Line("path=/tmp/other".into())];
    let begin_us = world.now_us();
    world.configure(cluster);
    world.run_for(10 * SECOND_US);
    assert_eq!(world.faults_of_state(), [""; 0]);
    let mut lines: Vec<String> =
        world.history.commands_since(begin_us).map(|sent| format!("{}: {}", sent.daemon, sent.command)).collect();
    lines.reverse();
    let index = |line: &str| {
        lines.iter().position(|sent| sent.starts_with(line)).unwrap_or_else(|| panic!("{line}: {lines:#?}"))
    };
    assert!(index("l2-agg: strgp_del name=csv-meminfo") < index("l2-agg: term name=csv1"));
    assert!(index("l2-agg: term name=csv1") < index("l2-agg: config name=csv1 path=/tmp/other"));
    assert!(index("l2-agg: config name=csv1") < index("l2-agg: strgp_add name=csv-meminfo"));
    world.assert_converges();
}

#[test]
fn removed_group_stops_collecting() {
    use_variants(&[Variant::Sets]);
    use_versions(&[LdmsVersion::Main]);
    let mut world = converged_world(1, fixture("three-levels-current"));
    let mut cluster = (*world.cluster).clone();
    cluster.groups.remove(&name("l3-agg"));
    world.configure(cluster);
    world.run_for(20 * SECOND_US);
    assert_eq!(world.faults_of_state(), [""; 0]);
    let top = name("l3-agg");
    assert_eq!(world.producers_on(&top).len(), 0);
    assert_eq!(world.plugins_on(&top), [""; 0]);
    world.assert_converges();
}

#[test]
fn changed_value_of_any_updater_key_reaches_the_running_updater() {
    as_written("it names producers");
    let changes = [
        ("interval", "interval: 1s", "interval: 2s", "interval=2000000"),
        ("offset", "offset: 200ms", "offset: 300ms", "offset=300000"),
        ("mode", "mode: pull", "mode: auto", "auto_interval=true"),
        ("auto_interval", "auto_interval: false", "auto_interval: true", "auto_interval=true"),
        ("push", "push: onchange", "push: true", "push=true"),
        ("perm", "perm: '0600'", "perm: '0640'", "perm=0640"),
        ("producers", "producers: 'node-[1-3]-ep'", "producers: 'node-[1-6]-ep'", "node-6-ep"),
        ("sets", "sets: [ loadavg ]", "sets: [ meminfo ]", "regex=meminfo"),
    ];
    let section = maestro::guide::YAML_KEYS
        .split("\n## ")
        .find(|section| section.lines().next().unwrap().ends_with(": an updater"));
    let documented = section.unwrap().lines().filter_map(|row| row.strip_prefix("| `")?.split('`').next());
    assert_eq!(documented.collect::<BTreeSet<_>>(), changes.map(|(key, ..)| key).into(), "each key needs a change");

    for (key, before, after, expected) in changes {
        let cluster = |setting: &str| {
            let interval = if key == "interval" { "" } else { "interval: 1s, " };
            read(&TREE.replacen("interval: 1s, offset: 200ms", &format!("{interval}{setting}"), 1))
        };
        let mut world = World::new(1, LdmsVersion::V45, cluster(before));
        world.skip_convergence_check();
        world.start_maestro();
        world.run_for(10 * SECOND_US);
        let begin_us = world.now_us();
        world.configure(cluster(after));
        world.run_for(10 * SECOND_US);

        let aggregator = name("agg-3");
        let updaters = world.updaters_on(&aggregator);
        let running: Vec<&str> =
            updaters.values().filter(|found| found.running).map(|found| found.name.as_str()).collect();
        assert_eq!(running.len(), 1, "{key}: {updaters:?}");
        let commands = world.history.commands_since(begin_us).filter(|sent| sent.daemon == aggregator && !sent.refused);
        let to_running: Vec<String> = commands
            .filter(|sent| sent.command.get(Attribute::Name) == Some(running[0]))
            .map(|sent| sent.command.to_string())
            .collect();
        assert!(to_running.iter().any(|command| command.contains(expected)), "{key}: {to_running:?}");
    }
}

#[test]
fn new_reconnect_applies_when_a_producer_is_next_unconnected() {
    use_versions(&[LdmsVersion::V45]);
    as_written("an advertised producer has no `reconnect`");
    let mut world = converged_world(1, read(TREE));
    let begin_us = world.now_us();
    world.configure(read(&TREE.replace("reconnect: 1s, ", "")));
    world.run_for(20 * SECOND_US);
    assert_eq!(world.sent_since(begin_us), [""; 0]);

    world.kill(&name("node-1"));
    world.run_for(10 * SECOND_US);
    let found = world.producers_on(&name("agg-1"));
    assert_eq!(
        ["node-1-ep", "node-2-ep"].map(|each| found[&name(each)].reconnect_us),
        [Some(500_000), Some(1_000_000)]
    );
    assert_eq!(world.sent_since(begin_us).len(), 2, "one stop and one start");
    world.assert_converges();
}

#[test]
fn running_auto_updater_gets_the_default_offset_only_when_it_is_re_created() {
    use_variants(&[Variant::Peers]);
    use_versions(&[LdmsVersion::V45]);
    let mut world = converged_world(1, read(&TREE.replace("offset: 200ms", "mode: auto, offset: 0s")));
    world.configure(read(&TREE.replace("offset: 200ms", "mode: auto")));
    world.kill(&name("agg-2"));
    world.restart(&name("agg-2"));
    world.run_for(40 * SECOND_US);
    let offsets = ["agg-1", "agg-2"].map(|each| world.updaters_on(&name(each)).into_values().next().unwrap().offset_us);
    assert_eq!(offsets, [Some(0), Some(100_000)]);
    world.assert_converges();
}

#[test]
fn only_a_new_advertiser_gets_the_default_reconnect() {
    as_written("its samplers advertise themselves");
    use_versions(&[LdmsVersion::V45]);
    let yaml = Shape { advertises: true, interval_us: 2 * SECOND_US, reconnect_s: 5, ..SHAPE }.yaml();
    let with = |reconnect: &str| read(&yaml.replace("411, reconnect: 5s", &format!("411{reconnect}")));
    let mut world = converged_world(1, read(&yaml));
    let begin_us = world.now_us();
    world.configure(with(""));
    world.run_for(20 * SECOND_US);
    assert_eq!(world.sent_since(begin_us), [""; 0]);

    world.kill(&name("node-1"));
    world.restart(&name("node-1"));
    world.run_for(20 * SECOND_US);
    let found = ["node-1", "node-2"].map(|node| world.producers_on(&name(node)).pop_first().unwrap().1.reconnect_us);
    assert_eq!(found, [Some(SECOND_US), Some(5 * SECOND_US)]);
    assert_eq!(world.history.count::<CommandRejected>(), 0);

    world.configure(with(", reconnect: 1s"));
    world.run_for(20 * SECOND_US);
    assert!(world.history.count::<CommandRejected>() > 0, "a written value is compared");
    world.skip_convergence_check();
}
