//! Samplers whose reports exceed the size of a value in etcd are weighed and checked like any other.

use std::collections::BTreeMap;

use maestro::controller::Rebalance;
use maestro::ha::Role;
use maestro::report::Condition;
use maestro::report::catalog::metric_sets::NotVerified;
use maestro::simulation::daemon::LdmsVersion;

use crate::harness::clusters::{edited, read};
use crate::harness::scenarios::name;
use crate::harness::shape::SHAPE;
use crate::harness::variants::Variant;
use crate::harness::world::{SECOND_US, World};

/// Returns a cluster in which `heavy` samples with this configuration, and the other five samplers have one set.
fn site(heavy: usize, config: &str) -> World {
    let others: Vec<String> = (1..=6).filter(|node| *node != heavy).map(|node| node.to_string()).collect();
    let samplers =
        format!("samplers: [ {{ daemons: node-{heavy}, plugins: [ own ] }}, {{ daemons: 'node-[{}]'", others.join(","));
    let plugins = format!("plugins: {{ own: {{ name: meminfo, interval: 20s, config: {{ {config} }} }},");
    let yaml = edited(&SHAPE.yaml(), &[("samplers: [ { daemons: 'node-[1-6]'", &samplers), ("plugins: {", &plugins)]);
    // This store keeps its first list of metrics, so that the status shows a sampler with another.
    let yaml = yaml.replace("store_csv", "store_flatfile");
    let mut world = World::in_variant(1, LdmsVersion::V45, Variant::Peers, read(&yaml));
    world.settings.rebalance = Rebalance::Sets;
    world.skip_convergence_check();
    world
}

/// Returns the number of a sampler that another instance manages than the aggregators.
fn remote_sampler() -> usize {
    let mut world = site(1, "num_sets: 1");
    world.start_instances(3);
    world.run_for(10 * SECOND_US);
    let controller = world.controller_of(&name("agg-[1-3]")).unwrap();
    let own = controller.shard().daemons.clone().unwrap();
    (1..=6).find(|node| !own.contains(&name(&format!("node-{node}")))).unwrap()
}

/// The configuration of a sampler with 5,000 sets, whose names alone take 1 MiB.
fn with_long_names() -> String {
    format!("num_sets: 5000, instance: {}", "x".repeat(210))
}

fn conditions(world: &mut World) -> Vec<String> {
    world.joined_status().assessment.conditions.iter().map(Condition::line).collect()
}

/// Runs with one instance and with three, and returns the conditions and the sets on each aggregator, which must agree.
fn compare(config: &str) -> (Vec<String>, Vec<usize>) {
    let heavy = remote_sampler();
    let [one, three] = [1, 3].map(|instances| {
        let mut world = site(heavy, config);
        // The store gets its first set from another sampler.
        let daemon = name(&format!("node-{heavy}"));
        world.kill(&daemon);
        if instances == 1 {
            world.start_maestro();
        } else {
            world.start_instances(instances);
        }
        world.run_for(2 * SHAPE.interval_us);
        world.restart(&daemon);
        world.run_for(8 * SHAPE.interval_us);
        let mut counts: Vec<usize> = world.assert_collected_once("agg-[1-3]").into_values().collect();
        counts.sort_unstable();
        (conditions(&mut world), counts)
    });
    assert_eq!(one, three);
    three
}

#[test]
fn sampler_with_25000_sets_is_checked_against_the_store() {
    let (conditions, _) = compare("num_sets: 25000, metrics: MemFree");
    assert!(conditions.iter().any(|line| line.contains("That set had 57 metrics, and these have 4")), "{conditions:?}");
}

#[test]
fn sampler_with_a_large_report_is_split() {
    let (_, counts) = compare(&with_long_names());
    assert!(counts.iter().all(|count| (1_600..1_740).contains(count)), "{counts:?}");
}

#[test]
fn sampler_whose_sets_cannot_be_shared_is_not_verified_and_moves_without_loss() {
    let heavy = remote_sampler();
    let mut world = site(heavy, &with_long_names());
    world.start_instances(3);
    world.run_for(4 * SHAPE.interval_us);
    assert_eq!(conditions(&mut world), [""; 0]);
    let (owners, begin_us) = (world.owners(), world.now_us());

    let leader = (1..=3).find(|instance| world.role_of(*instance) == Some(Role::Leader)).unwrap();
    world.etcd().drops_packed_reports = true;
    (1..=3).for_each(|instance| world.stop_instance(instance, true));
    world.run_for(SHAPE.interval_us);
    // With the same leader, the sampler stays remote.
    world.start_instance(leader);
    world.run_for(SECOND_US / 10);
    (1..=3).filter(|instance| *instance != leader).for_each(|instance| world.start_instance(instance));
    world.run_for(3 * SHAPE.interval_us - SECOND_US / 10);
    let status = world.joined_status();
    let unverified = status.assessment.conditions.iter().filter(|each| each.code == NotVerified::CODE);
    assert_eq!(unverified.map(|each| each.daemons().folded()).collect::<Vec<_>>(), [format!("node-{heavy}")]);
    assert_eq!(world.owners(), owners);

    world.drain(&name("agg-3"));
    world.run_for(3 * SHAPE.interval_us);
    assert_eq!(world.assert_collected_once("agg-[1-3]").len(), 2);
    let mut rows: BTreeMap<u64, usize> = BTreeMap::new();
    let complete = begin_us..world.now_us() - SHAPE.interval_us;
    for row in world.network.rows.iter().filter(|row| complete.contains(&row.sampled_us)) {
        *rows.entry(row.sampled_us).or_default() += 1;
    }
    assert_eq!(rows.into_values().collect::<Vec<_>>(), [5_005; 6]);
}
