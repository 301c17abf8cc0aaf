//! Problems that only the operator can fix are reported once.

use std::collections::BTreeSet;

use maestro::config::model::Cluster;
use maestro::ldmsd::{Attribute, Command, Verb};
use maestro::report::Code;
use maestro::report::catalog::daemon_settings::{
    ClustersMixed, DuplicateProducers, DuplicateUpdaters, OptionNeedsRestart, SetNamesWillChange,
};
use maestro::report::catalog::events::balancing::GroupBalanced;
use maestro::report::catalog::events::daemons::{LogRotationIneffective, SettingUnsupported, Unsupported};
use maestro::report::catalog::metric_sets::MatchedField;
use maestro::report::catalog::storage::StoragePolicyMatchesNothing;
use maestro::report::status::Verdict;
use maestro::simulation::daemon::LdmsVersion;

use crate::harness::clusters::{TREE, fixture, generated, read};
use crate::harness::invariants::FINDINGS;
use crate::harness::problems::{problem, problems};
use crate::harness::scenarios::{converged_world, name};
use crate::harness::variants::{Variant, as_written, not_in, use_variants, use_versions};
use crate::harness::world::{SECOND_US, World};

/// A finding is reported after it has lasted for ten seconds, and aggregators are probed every second.
const REPORTED_WITHIN_US: u64 = 25 * SECOND_US;

/// Returns the codes of all findings so far, and excuses them, because these tests cause them on purpose.
fn reported_codes(world: &mut World) -> Vec<Code> {
    for code in &FINDINGS {
        world.history.excuse_findings(code);
    }
    let started = world.history.events.iter().filter(|(_, event)| !event.is_resolved);
    started.map(|(_, event)| event.code.clone()).filter(|code| FINDINGS.contains(code)).collect()
}

fn active_findings(world: &World) -> usize {
    world.status().findings.len()
}

/// Returns each report that a group is balanced, with its time.
fn balanced<'w>(world: &'w World, group: &str) -> Vec<(u64, &'w GroupBalanced)> {
    let all = world.history.events_of::<GroupBalanced>().map(|(at_us, _, balanced)| (at_us, balanced));
    all.filter(|(_, balanced)| balanced.group == group).collect()
}

fn with_schema(schema: &str) -> Cluster {
    let mut cluster = fixture("basic-current");
    let group = cluster.groups.get_mut(&name("l2-agg")).unwrap();
    group.stores.get_mut(&name("csv-loadavg")).unwrap().schema = Some(schema.into());
    cluster
}

#[test]
fn idle_storage_policy_is_reported_once_per_configuration() {
    use_variants(&[Variant::Aliased]);
    let mut world = World::new(1, LdmsVersion::Main, with_schema("laodavg"));
    world.start_maestro();
    world.run_for(300 * SECOND_US);
    assert_eq!(reported_codes(&mut world), [StoragePolicyMatchesNothing::CODE]);
    assert_eq!(active_findings(&world), 1);
    world.configure(with_schema("loadavg"));
    world.run_for(60 * SECOND_US);
    assert_eq!((reported_codes(&mut world).len(), active_findings(&world)), (1, 0));
    world.configure(with_schema("laodavg"));
    world.run_for(60 * SECOND_US);
    assert_eq!(reported_codes(&mut world), [StoragePolicyMatchesNothing::CODE; 2]);
    for StoragePolicyMatchesNothing { groups, policy, mismatch, .. } in world.history.reported() {
        assert_eq!((groups.folded().as_str(), policy.as_str()), ("l2-agg", "csv-loadavg"));
        assert_eq!((mismatch.field, mismatch.pattern.as_str()), (MatchedField::Schema, "laodavg"));
        assert_eq!(mismatch.suggestion.as_deref(), Some("loadavg"));
    }
    world.configure(with_schema("loadavg"));
    world.assert_converges();
}

#[test]
fn policy_with_a_perl_digit_class_is_reported_as_matching_no_producer() {
    use_variants(&[Variant::Aliased]);
    let with_producers =
        |regex: &str| read(&TREE.replace("container: all,", &format!("container: all, producers: '{regex}',")));
    for version in [LdmsVersion::V44, LdmsVersion::V45, LdmsVersion::Main] {
        let mut world = World::new(1, version, with_producers(r"agg-\d+"));
        world.start_maestro();
        world.run_for(120 * SECOND_US);
        assert_eq!(reported_codes(&mut world), [StoragePolicyMatchesNothing::CODE], "{version:?}");
        let reported: Vec<&StoragePolicyMatchesNothing> = world.history.reported();
        assert_eq!(reported[0].mismatch.field, MatchedField::Producer);
        let expected = [problem(StoragePolicyMatchesNothing::CODE, "memory", "node-[1-6]")];
        assert_eq!(problems(&world), expected, "the store plugin is not to blame");
        assert_ne!(world.verdict().0, Verdict::Ok);

        world.configure(with_producers("agg-[0-9]+"));
        world.run_for(60 * SECOND_US);
        assert_eq!(world.verdict().0, Verdict::Ok);
        world.assert_converges();
    }
}

#[test]
fn policy_for_advertised_producers_is_reported_if_it_matches_none_of_them() {
    use_variants(&[Variant::Peers]);
    let yaml = r#"
daemons:
  - { names: "node-[1-2]", hosts: "h-[1-2]", endpoints: [ { ports: 411, maestro_comm: true } ] }
  - { names: agg, hosts: agg, endpoints: [ { names: agg-ep, ports: 412, maestro_comm: true } ] }
aggregators: [ { daemons: agg, prdcr_listen: [ { name: in, updaters: [ { interval: 1s } ] } ] } ]
samplers:
  - daemons: "node-[1-2]"
    plugins: [ { name: meminfo, interval: 1s } ]
    advertise: { names: "node-[1-2]", hosts: agg, port: 412, xprt: sock, reconnect: 1s }
stores:
  memory: { daemons: agg, plugin: { name: store_csv, config: { path: /data } }, container: c, schema: meminfo, producers: 'REGEX' }
"#;
    for (regex, expected) in [
        (r"^h-\d", &[StoragePolicyMatchesNothing::CODE][..]),
        ("^h-3", &[StoragePolicyMatchesNothing::CODE]),
        (r"^h-.*?:", &[]),
    ] {
        let mut world = World::new(1, LdmsVersion::V45, read(&yaml.replace("REGEX", regex)));
        world.start_maestro();
        world.run_for(60 * SECOND_US);
        assert_eq!(world.collected_on(&name("agg")).len(), 2);
        assert_eq!(reported_codes(&mut world), expected, "{regex}");
        world.skip_convergence_check();
    }
}

#[test]
fn thread_count_that_differs_from_the_running_daemon_needs_a_restart() {
    use_variants(&[Variant::Sets]);
    let yaml = TREE.replace("hosts: top,", "hosts: top, worker_threads: 4, storage_threads: 4,");
    for (version, expected) in [
        (LdmsVersion::V44, &[][..]),
        (LdmsVersion::V45, &["worker_threads"]),
        (LdmsVersion::Main, &["storage_threads", "worker_threads"]),
    ] {
        let mut world = World::new(1, version, read(&yaml));
        world.start_maestro();
        world.run_for(REPORTED_WITHIN_US);
        let reported = world.history.reported::<OptionNeedsRestart>();
        let options: BTreeSet<&str> = reported.iter().map(|finding| finding.option.as_str()).collect();
        assert_eq!(Vec::from_iter(options), expected, "{version:?}");
        world.history.excuse_findings(&OptionNeedsRestart::CODE);
        world.skip_convergence_check();
    }
}

#[test]
fn restart_of_all_samplers_causes_no_configuration_warning() {
    use_variants(&[Variant::Sets]);
    use_versions(&[LdmsVersion::V45]);
    let mut world = converged_world(1, fixture("basic-current"));
    let samplers: Vec<_> = (1..=8).map(|number| name(&format!("sampler-{number}"))).collect();
    samplers.iter().for_each(|sampler| world.kill(sampler));
    world.run_for(100 * SECOND_US);
    world.start_maestro();
    world.run_for(100 * SECOND_US);
    samplers.iter().for_each(|sampler| world.restart(sampler));
    world.run_for(100 * SECOND_US);
    assert_eq!(reported_codes(&mut world), []);
    world.assert_converges();
}

#[test]
fn manually_added_objects_are_reported_once_and_kept() {
    use_variants(&[Variant::Peers]);
    use_versions(&[LdmsVersion::V45]);
    not_in(&Variant::ADVERTISING, "an advertised producer has no address that a second producer could repeat");
    let mut world = converged_world(1, fixture("basic-current"));
    let aggregators = ["l1-agg-1", "l1-agg-2", "l1-agg-3"].map(name);
    let command = |verb, name: &str| Command::new(verb).with(Attribute::Name, name);
    let updater = |name: &str| {
        [
            command(Verb::UpdtrAdd, name).with(Attribute::Interval, "1000000"),
            command(Verb::UpdtrPrdcrAdd, name).with(Attribute::Regex, ".*"),
            command(Verb::UpdtrStart, name),
        ]
    };
    for aggregator in &aggregators {
        updater("mine").iter().for_each(|command| world.meddle(aggregator, command));
    }
    world.run_for(REPORTED_WITHIN_US);
    assert_eq!(reported_codes(&mut world), [DuplicateUpdaters::CODE]);
    let duplicates = world.history.reported::<DuplicateUpdaters>()[0];
    assert_eq!([duplicates.aggregators.folded(), duplicates.updaters.folded()], ["l1-agg-[1-3]", "mine"]);

    let twin = command(Verb::PrdcrAdd, "twin").with(Attribute::Type, "active").with(Attribute::Xprt, "sock");
    let twin = twin.with(Attribute::Host, "node-5").with(Attribute::Port, 10002).with(Attribute::Interval, 1_000_000);
    let start = Command::new(Verb::PrdcrStartRegex).with(Attribute::Regex, "^twin$");
    [twin, start].iter().chain(&updater("other")).for_each(|command| world.meddle(&aggregators[0], command));
    world.run_for(REPORTED_WITHIN_US);
    let reports = reported_codes(&mut world);
    assert_eq!(reports, [DuplicateUpdaters::CODE, DuplicateProducers::CODE]);
    let duplicates = world.history.reported::<DuplicateProducers>()[0];
    assert_eq!([duplicates.aggregators.folded(), duplicates.producers.folded()], ["l1-agg-1", "twin"]);
    world.run_for(300 * SECOND_US);
    assert_eq!(reported_codes(&mut world), reports);
    let updaters: BTreeSet<_> = world.updaters_on(&aggregators[0]).into_keys().collect();
    assert!(updaters.contains(&name("mine")) && updaters.contains(&name("other")), "{updaters:?}");
    assert!(world.producers_on(&aggregators[0])[&name("twin")].state.is_started());

    // Run the commands that the findings recommend.
    for (verb, object) in [(Verb::UpdtrStop, "mine"), (Verb::UpdtrDel, "mine"), (Verb::PrdcrStop, "twin")] {
        aggregators.iter().for_each(|aggregator| world.meddle(aggregator, &command(verb, object)));
    }
    world.run_for(REPORTED_WITHIN_US);
    assert_eq!(active_findings(&world), 1, "the updater `other` is left");
    world.skip_convergence_check();
}

#[test]
fn second_cluster_on_an_aggregator_of_ldms_4_4_is_reported() {
    use_variants(&[Variant::Aliased]);
    let mut world = World::new(1, LdmsVersion::V44, read(TREE));
    world.start_maestro();
    world.run_for(REPORTED_WITHIN_US);
    // The other cluster's maestro adds its producer to the updater of the same name.
    let other_maestro = [
        "prdcr_add name=other-1 host=other-1 port=10001 xprt=sock type=active reconnect=1000000",
        "prdcr_start name=other-1",
        "updtr_stop name=updtr_1",
        "updtr_prdcr_add name=updtr_1 regex=.*",
        "updtr_start name=updtr_1",
    ];
    for line in other_maestro {
        world.meddle(&name("top"), &Command::from_words(line.split(' ')).unwrap());
    }
    world.run_for(REPORTED_WITHIN_US);
    assert_eq!(reported_codes(&mut world), [ClustersMixed::CODE]);
    let mixed = world.history.reported::<ClustersMixed>()[0];
    assert_eq!([mixed.aggregators.folded(), mixed.producers.folded()], ["top", "other-1"]);

    world.meddle(&name("top"), &Command::new(Verb::PrdcrStop).with(Attribute::Name, "other-1"));
    world.run_for(REPORTED_WITHIN_US);
    assert_eq!(active_findings(&world), 0);
    world.skip_convergence_check();
}

#[test]
fn objects_created_by_maestro_are_not_reported_as_foreign() {
    use_variants(&[Variant::Advertise]);
    use_versions(&[LdmsVersion::Main]);
    let mut world = converged_world(1, fixture("basic-current"));
    let aggregator = name("l1-agg-1");
    for updater in ["updtr_0_l1-agg-1", "boost-7"] {
        let command = |verb| Command::new(verb).with(Attribute::Name, updater);
        world.meddle(&aggregator, &command(Verb::UpdtrAdd).with(Attribute::Interval, "1000000"));
        world.meddle(&aggregator, &command(Verb::UpdtrPrdcrAdd).with(Attribute::Regex, ".*"));
        world.meddle(&aggregator, &command(Verb::UpdtrStart));
    }
    world.run_for(REPORTED_WITHIN_US);
    let mut renamed = fixture("basic-current");
    let group = renamed.groups.get_mut(&name("l1-agg-[1-3]")).unwrap();
    let mut producer = group.producers.remove(&name("node-5-10002")).unwrap();
    producer.name = name("another");
    group.producers.insert(producer.name.clone(), producer);
    world.configure(renamed);
    world.run_for(100 * SECOND_US);
    assert_eq!(reported_codes(&mut world), []);
    if world.variant == Variant::Sets {
        // See failover.md: the share keeps the other sets of its sampler until it reconnects.
        assert_eq!(world.sets_on(&aggregator).iter().filter(|set| set.starts_with("sampler-1/")).count(), 2);
        world.drain(&aggregator);
        world.run_for(20 * SECOND_US);
    }
    world.assert_converges();
}

#[test]
fn set_names_that_a_restart_would_change_are_reported_in_advance() {
    use_variants(&[Variant::Advertise]);
    let mut world = World::new(1, LdmsVersion::Main, generated(4, 2, 0));
    let samplers: Vec<_> = (1..=4).map(|number| name(&format!("sampler-{number}"))).collect();
    for (number, sampler) in (1..).zip(&samplers) {
        let command = |verb| Command::new(verb).with(Attribute::Name, "meminfo1");
        let options = format!("producer=n{number} instance=n{number}/meminfo");
        world.meddle(sampler, &command(Verb::Load).with(Attribute::Plugin, "meminfo"));
        world.meddle(sampler, &command(Verb::Config).with(Attribute::String, options));
        world.meddle(sampler, &command(Verb::Start).with(Attribute::Interval, "1000000").with(Attribute::Offset, "0"));
    }
    world.start_maestro();
    world.run_for(60 * SECOND_US);
    assert_eq!(reported_codes(&mut world), [SetNamesWillChange::CODE]);
    let SetNamesWillChange { daemons, plugin, current, future } = world.history.reported::<SetNamesWillChange>()[0];
    assert_eq!((daemons.folded().as_str(), plugin.as_str()), ("sampler-[1-4]", "meminfo1"));
    assert_eq!([current, future], ["n1/meminfo", "sampler-1/meminfo1"]);
    let sets = |world: &World, sampler: usize| {
        let daemon = world.network.daemon(world.host(&samplers[sampler - 1])).unwrap();
        daemon.directory_sets(world.now_us()).into_iter().map(|set| set.instance).collect::<Vec<_>>()
    };
    assert_eq!(sets(&world, 1), ["n1/meminfo"]);
    for sampler in &samplers {
        // Its samples have arrived under another name.
        world.excuse_loss(sampler, 60);
        world.kill(sampler);
        world.restart(sampler);
    }
    world.run_for(60 * SECOND_US);
    assert_eq!(sets(&world, 1), ["sampler-1/meminfo1"], "the name must change as predicted");
    assert_eq!((reported_codes(&mut world).len(), world.status().findings.len()), (1, 0));
    world.assert_converges();
}

#[test]
fn group_is_reported_as_balanced_when_its_data_arrives() {
    use_variants(&[Variant::Peers, Variant::Advertise, Variant::Aliased, Variant::Sets]);
    for seed in 0..3 {
        let mut world = World::new(seed, LdmsVersion::Main, fixture("basic-current"));
        let begin_us = world.now_us();
        world.start_maestro();
        world.run_for(20 * SECOND_US);
        for (group, aggregators) in
            [("l1-agg-[1-3]", vec!["node-11", "node-12", "node-13"]), ("l2-agg", vec!["node-15"])]
        {
            let reports = balanced(&world, group);
            assert_eq!(reports.len(), 1, "{reports:?}");
            for host in aggregators {
                let series = world.history.series.iter().filter(|((collector, _), _)| collector == host);
                let first_us = series.filter_map(|(_, sampled)| sampled.first()).min().unwrap();
                assert!(
                    reports[0].0 + 2 * SECOND_US > *first_us && reports[0].0 > begin_us + SECOND_US / 2,
                    "{group}: {reports:?}"
                );
            }
        }
        world.assert_converges();
    }
}

#[test]
fn producers_without_data_do_not_keep_a_group_from_being_balanced() {
    as_written("it counts on equal loads, and a sampler that has never advertised itself has no aggregator");
    let mut world = World::new(1, LdmsVersion::Main, fixture("basic-current"));
    world.kill(&name("sampler-3"));
    world.refuse(&name("sampler-7"), Verb::Load);
    world.start_maestro();
    world.run_for(30 * SECOND_US);
    let reports = balanced(&world, "l1-agg-[1-3]");
    let [(_, GroupBalanced { loads, not_connected, without_sets, .. })] = reports[..] else { panic!("{reports:?}") };
    let loads: Vec<(&str, usize)> = loads.iter().map(|each| (each.aggregator.as_str(), each.producers)).collect();
    assert_eq!(loads, [("l1-agg-1", 3), ("l1-agg-2", 3), ("l1-agg-3", 2)]);
    assert_eq!([not_connected.folded(), without_sets.folded()], ["node-3-10002", "node-7-10002"]);
    assert_eq!(balanced(&world, "l2-agg").len(), 1);
    world.assert_converges();
}

#[test]
fn ineffective_log_settings_are_reported_once() {
    use_variants(&[Variant::Advertise]);
    for (version, expected_reports) in [(LdmsVersion::Main, 0), (LdmsVersion::V44, 1)] {
        let mut cluster = fixture("basic-current");
        let options = [("log_levels", "store=DEBUG"), ("log_rotation", "1m")];
        let mut daemons = cluster.daemons.clone();
        let sampler = daemons.get_mut(&name("sampler-1")).unwrap();
        sampler.options = options.map(|(option, value)| (option.to_owned(), value.to_owned())).into();
        cluster.daemons = daemons;
        let mut world = World::new(1, version, cluster);
        world.start_maestro();
        world.run_for(200 * SECOND_US);
        assert_eq!(world.history.count::<LogRotationIneffective>(), 1);
        let unsupported = world.history.reported::<SettingUnsupported>();
        assert_eq!(unsupported.iter().filter(|each| each.setting == Unsupported::LogLevels).count(), expected_reports);
        assert_eq!(world.status().refusals, []);
        world.assert_converges();
    }
}
