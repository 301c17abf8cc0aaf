//! Scenarios for groups that are balanced by metric sets.

use std::collections::{BTreeMap, BTreeSet};

use maestro::config::model::{Cluster, Updater, UpdaterMode};
use maestro::controller::{CheckpointEntries, HomeAssignment};
use maestro::ldmsd::{Attribute, Command, Verb};
use maestro::placement::Weight;
use maestro::report::catalog::events::balancing::{AggregatorLoad, GroupBalanced, HandoverStarted};
use maestro::report::status::Verdict;
use maestro::simulation::daemon::LdmsVersion;
use maestro::util::hostlist::expand;
use maestro::util::{Interval, Name};

use crate::harness::clusters::{TREE, fixture, read, uneven};
use crate::harness::scenarios::by_sets;
use crate::harness::scenarios::converged;
use crate::harness::variants::{Variant, as_written, not_in, use_variants};
use crate::harness::world::{SECOND_US, World};

const AGGREGATORS: [&str; 3] = ["l1-agg-1", "l1-agg-2", "l1-agg-3"];

fn converged_by_sets(seed: u64, cluster: Cluster) -> World {
    converged(by_sets(seed, LdmsVersion::Main, cluster), 30 * SECOND_US)
}

impl World {
    /// Returns the verbs sent to a daemon since `since_us`, except for temporary updaters, `auth_add`, `env` and
    /// `listen`.
    fn verbs_sent(&self, daemon: &str, since_us: u64) -> BTreeSet<String> {
        let sent = self.history.commands_since(since_us).filter(|sent| *sent.daemon == *daemon);
        let lasting = sent.filter(|sent| !sent.command.get(Attribute::Name).is_some_and(|n| n.starts_with("boost-")));
        let ignored = [Verb::AuthAdd, Verb::Env, Verb::Listen];
        lasting
            .map(|sent| sent.command.verb)
            .filter(|verb| !ignored.contains(verb))
            .map(|verb| verb.to_string())
            .collect()
    }
}

/// Returns the producers that have been split into shares.
fn split_producers(world: &World) -> BTreeSet<String> {
    let owners = world.owners().into_keys().map(|(_, producer)| producer);
    owners.filter_map(|producer| Some(producer.rsplit_once('~')?.0.to_owned())).collect()
}

/// Makes a sampler publish one more set, bypassing maestro.
fn publish(world: &mut World, sampler: &str, plugin: &str, set: &str) {
    let options = format!("producer={sampler} instance={set}");
    for (verb, attributes) in [
        (Verb::Load, [(Attribute::Name, plugin), (Attribute::Plugin, "procnetdev2")]),
        (Verb::Config, [(Attribute::Name, plugin), (Attribute::String, options.as_str())]),
        (Verb::Start, [(Attribute::Name, plugin), (Attribute::Interval, "1000000")]),
    ] {
        let command = attributes.iter().fold(Command::new(verb), |command, (key, value)| command.with(*key, value));
        world.meddle(&Name::from(sampler), &command);
    }
}

#[test]
fn producer_is_split_only_if_too_heavy_for_one_aggregator() {
    as_written("it needs samplers that can be split, with its own weights");
    let world = converged_by_sets(1, uneven());
    let cut = split_producers(&world);
    assert!(!cut.is_empty() && cut.iter().all(|producer| producer.starts_with("big")), "{cut:?}");
    let mut balanced = world.history.reported::<GroupBalanced>();
    balanced.retain(|balanced| balanced.loads.iter().any(|each| each.load.is_some()));
    assert_eq!(balanced.len(), 1, "{balanced:?}");
    let has_weight =
        |each: &AggregatorLoad| each.down == 0 && each.load.is_some_and(|load| load.weight > Weight::default());
    assert!(balanced[0].loads.iter().all(has_weight), "{balanced:?}");
    world.assert_converges();

    let even_world = converged_by_sets(1, fixture("sets-current"));
    assert_eq!(split_producers(&even_world), BTreeSet::new());
    even_world.assert_converges();
}

/// Returns the uneven cluster with updaters that shares would multiply: a slower one, or one that follows hints.
fn unsplittable() -> [Cluster; 2] {
    let edits: [fn(&mut Vec<Updater>); 2] = [
        |updaters| {
            let interval = Interval::from_us(2 * updaters[0].interval.us().unwrap());
            updaters.push(Updater { name: "updtr_9".into(), interval, ..updaters[0].clone() });
        },
        |updaters| updaters[0].mode = UpdaterMode::Auto,
    ];
    edits.map(|edit| {
        let mut cluster = uneven();
        edit(&mut cluster.groups.get_mut(&Name::from("l1-agg-[1-3]")).unwrap().updaters);
        // An `auto` updater fetches at 100 ms.
        cluster.groups.get_mut(&Name::from("l2-agg")).unwrap().updaters[0].offset = Some(Interval::from_us(400_000));
        cluster
    })
}

#[test]
fn heavy_sampler_stays_whole_and_is_named_until_its_group_has_one_plain_updater() {
    as_written("it needs samplers that can be split, with its own weights");
    let heavy = |world: &mut World| -> Vec<String> {
        let conditions = world.joined_status().assessment.conditions.into_iter();
        conditions.filter(|each| each.code.to_string() == "SAMPLER_TOO_HEAVY").map(|each| each.names.folded()).collect()
    };
    for cluster in unsplittable() {
        let mut world = converged_by_sets(1, cluster);
        assert_eq!(split_producers(&world), BTreeSet::new());
        assert_eq!((heavy(&mut world), world.verdict().0), (vec!["big-[1-2]".to_owned()], Verdict::Ok));
        world.configure(uneven());
        world.run_for(30 * SECOND_US);
        assert!(heavy(&mut world).is_empty() && !split_producers(&world).is_empty());
        world.assert_converges();
    }
}

#[test]
fn updaters_with_one_schedule_permit_a_split() {
    as_written("it needs samplers that can be split, with its own weights");
    let mut cluster = uneven();
    let updaters = &mut cluster.groups.get_mut(&Name::from("l1-agg-[1-3]")).unwrap().updaters;
    updaters.push(Updater { name: "updtr_9".into(), producers: vec!["^[^b].*".into()], ..updaters[0].clone() });
    updaters[0].producers = vec!["^big.*".into()];
    let world = converged_by_sets(1, cluster.clone());
    assert_ne!(split_producers(&world), BTreeSet::new());
    world.assert_converges();

    // maestro shortens no `reconnect` below 500 ms.
    let group = cluster.groups.get_mut(&Name::from("l1-agg-[1-3]")).unwrap();
    group.updaters.iter_mut().for_each(|updater| updater.interval = Interval::from_us(800_000));
    group.producers.values_mut().for_each(|producer| producer.reconnect = Interval::from_us(500_000));
    let mut world = converged_by_sets(1, cluster);
    assert_eq!(split_producers(&world), BTreeSet::new(), "this `reconnect` is a second schedule");
    world.skip_convergence_check();
}

#[test]
fn existing_splits_survive_other_updaters_and_a_restart() {
    as_written("it needs samplers that can be split, with its own weights");
    for cluster in unsplittable() {
        let mut world = converged_by_sets(1, uneven());
        let owners = world.owners();
        world.configure(cluster);
        world.run_for(30 * SECOND_US);
        world.start_maestro();
        world.run_for(30 * SECOND_US);
        assert_eq!(world.owners(), owners);
        world.assert_converges();
    }
}

#[test]
fn sets_of_any_failed_aggregator_fail_over_and_return_without_loss() {
    use_variants(&[Variant::Aliased, Variant::Sets, Variant::Peers, Variant::Advertise]);
    for (seed, lost) in AGGREGATORS.iter().enumerate() {
        for cluster in [uneven(), fixture("sets-current")] {
            let mut world = converged_by_sets(seed as u64, cluster);
            world.kill(&Name::from(*lost));
            world.run_for(5 * SECOND_US);
            let group = world.cluster.groups[&Name::from("l1-agg-[1-3]")].clone();
            assert!(world.sampler_sets(&group).values().all(|set| set.ready_on.len() == 1), "{lost}");
            world.run_for(15 * SECOND_US);
            world.restart(&Name::from(*lost));
            let returned_us = world.now_us();
            world.run_for(60 * SECOND_US);
            assert_eq!(world.faults_of_state(), [""; 0]);
            assert_eq!(world.lost_samples(returned_us), [""; 0]);
            assert_eq!(world.history.violations, []);
            world.assert_converges();
        }
    }
}

#[test]
fn restarted_maestro_finds_split_producers_with_or_without_checkpoint() {
    use_variants(&[Variant::Aliased]);
    for has_checkpoint in [true, false] {
        let mut world = converged_by_sets(1, uneven());
        let owners = world.owners();
        let begin_us = world.now_us();
        if !has_checkpoint {
            world.entries = CheckpointEntries::default();
        }
        world.start_maestro();
        world.run_for(90 * SECOND_US);
        assert_eq!(world.owners(), owners);
        for aggregator in AGGREGATORS {
            assert_eq!(world.verbs_sent(aggregator, begin_us), BTreeSet::new(), "{has_checkpoint}");
        }
        world.assert_converges();
    }
}

/// Release 0.2.0 placed the shares of the same cluster by other rules.
#[test]
fn shares_stay_where_an_earlier_release_has_placed_them() {
    as_written("it needs samplers that can be split, with its own weights");
    let placed = [
        ("l1-agg-1", "big-1-ep~3,big-1-ep~6,big-2-ep~1,big-2-ep~4"),
        ("l1-agg-2", "big-1-ep~4,big-2-ep~2,big-2-ep~[5-6]"),
        ("l1-agg-3", "big-1-ep~[1-2],big-1-ep~5,big-2-ep~3,small-[1-8]-ep"),
    ];
    let mut world = converged_by_sets(1, uneven());
    let group = Name::from("l1-agg-[1-3]");
    world.entries.producers.retain(|(of, _), _| *of != group);
    let mut owners: BTreeMap<(Name, Name), Name> = world.owners();
    for ((home, names), part) in placed.into_iter().zip(0..) {
        let names: Vec<Name> = expand(names).unwrap().into_iter().map(Name::from).collect();
        owners.extend(names.iter().map(|name| ((group.clone(), name.clone()), Name::from(home))));
        let assignment = HomeAssignment {
            home: Some(Name::from(home)),
            names: names.into_iter().collect(),
            ..HomeAssignment::default()
        };
        world.entries.producers.insert((group.clone(), part), assignment);
    }
    world.start_maestro();
    world.run_for(60 * SECOND_US);
    assert_eq!(world.owners(), owners);
    let begin_us = world.now_us();
    world.entries = CheckpointEntries::default();
    world.start_maestro();
    world.run_for(90 * SECOND_US);
    assert_eq!(world.owners(), owners);
    for aggregator in AGGREGATORS {
        assert_eq!(world.verbs_sent(aggregator, begin_us), BTreeSet::new());
    }
    world.assert_converges();
}

#[test]
fn restarted_maestro_knows_the_shares_of_an_aggregator_that_is_down() {
    use_variants(&[Variant::Advertise]);
    let mut world = converged_by_sets(1, uneven());
    let shares: BTreeSet<(Name, Name)> = world.owners().into_keys().collect();
    world.kill(&Name::from("l1-agg-2"));
    world.stop_maestro();
    world.run_for(SECOND_US);
    world.start_maestro();
    world.run_for(20 * SECOND_US);
    world.restart(&Name::from("l1-agg-2"));
    world.run_for(60 * SECOND_US);
    assert_eq!(world.owners().into_keys().collect::<BTreeSet<_>>(), shares);
    assert_eq!(world.faults_of_state(), [""; 0]);
    world.assert_converges();
}

#[test]
fn new_set_is_collected_soon_whether_or_not_its_producer_is_split() {
    use_variants(&[Variant::Peers, Variant::Sets]);
    not_in(&Variant::ADVERTISING, "an advertising sampler cannot be split");
    for (seed, sampler) in [(0, "big-1"), (1, "big-2"), (2, "small-3")] {
        let mut world = converged_by_sets(seed, uneven());
        // Samplers are polled every ten seconds. Publish the set between two polls.
        world.run_for((2 + seed) * SECOND_US);
        publish(&mut world, sampler, "more", "another/set");
        world.run_for(7 * SECOND_US);
        let group = world.cluster.groups[&Name::from("l1-agg-[1-3]")].clone();
        assert_eq!(world.sampler_sets(&group)["another/set"].ready_on.len(), 1, "{sampler}");
        world.run_for(30 * SECOND_US);
        assert_eq!(world.faults_of_state(), [""; 0]);
        assert!(world.history.count::<HandoverStarted>() <= 1);
        world.assert_converges();
    }
}

#[test]
fn producer_that_becomes_too_heavy_is_split_without_loss() {
    use_variants(&[Variant::Peers]);
    not_in(&Variant::ADVERTISING, "an advertising sampler cannot be split");
    let mut two_aggregators = fixture("sets-current");
    two_aggregators.groups.get_mut(&Name::from("l1-agg-[1-3]")).unwrap().aggregators.pop();
    two_aggregators.groups.get_mut(&Name::from("l2-agg")).unwrap().producers.remove(&Name::from("node-13-10101"));
    for (cluster, extra_sets) in [(fixture("sets-current"), 8), (two_aggregators, 16)] {
        let mut world = converged_by_sets(1, cluster);
        let begin_us = world.now_us();
        for number in 1..=extra_sets {
            publish(&mut world, "sampler-1", &format!("more-{number}"), &format!("sampler-1/more-{number}"));
        }
        world.run_for(60 * SECOND_US);
        assert!(split_producers(&world).contains("node-1-10002"));
        assert_eq!(world.faults_of_state(), [""; 0]);
        assert_eq!(world.history.violations, []);
        assert_eq!(world.lost_samples(begin_us), [""; 0]);
        world.assert_converges();
    }
}

/// Simulates nodes that the batch system has powered off.
#[test]
fn group_whose_samplers_are_off_is_not_reported_as_balanced() {
    as_written("it counts on equal loads, and a sampler that has never advertised itself has no aggregator");
    let mut world = by_sets(1, LdmsVersion::Main, read(TREE));
    expand("node-[4-6]").unwrap().iter().for_each(|node| world.kill(&Name::from(node.as_str())));
    world.start_maestro();
    world.run_for(60 * SECOND_US);
    let mut balanced = world.history.reported::<GroupBalanced>();
    balanced.retain(|balanced| balanced.group == "agg-[1-3]");
    assert!(!balanced.is_empty());
    for GroupBalanced { loads, .. } in balanced {
        assert!(loads.iter().all(|each| each.load.is_some() && each.producers == 2), "{loads:?}");
        assert_eq!(loads.iter().map(|each| each.down).sum::<usize>(), 3, "{loads:?}");
    }
    world.assert_converges();
}
