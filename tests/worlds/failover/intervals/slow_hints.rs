//! A planned move under an `auto` updater does not wait for the next sample of a slow plugin.

use std::collections::BTreeSet;

use maestro::ldmsd::LdmsVersion;
use maestro::report::status::Verdict;
use maestro::simulation::daemon::Conditions;

use crate::harness::clusters::{edited, read};
use crate::harness::seeds::run_seeds;
use crate::harness::shape::{SHAPE, Shape};
use crate::harness::variants::{Variant, use_variants};
use crate::harness::world::{SECOND_US, Samplers, World};

const SLOW_US: u64 = 120 * SECOND_US;

fn with_slow_plugin(shape: Shape) -> String {
    shape.yaml().replace("[ meminfo ]", "[ meminfo, { name: vmstat, interval: 2m } ]").replace(
        "stores: {",
        "stores: { vmstat: { daemons: 'top-[1-2]', plugin: store_csv, container: c, schema: vmstat },",
    )
}

/// Returns a world whose samplers have no `maestro_comm`, and whose plugins maestro does not know.
fn undescribed(seed: u64, version: LdmsVersion, yaml: &str) -> World {
    let mut world = World::in_variant(seed, version, Variant::Peers, Samplers::Unmanaged.rewrite(read(yaml)));
    world.begin_samplers(Samplers::Undescribed);
    world.skip_convergence_check();
    world
}

#[test]
fn drain_takes_seconds_and_doubles_at_most_one_slow_row() {
    use_variants(&[Variant::Peers, Variant::Advertise]);
    assert_drains_take_seconds(|seed, version, yaml| World::new(seed, version, read(yaml)));
}

#[test]
fn drain_of_undescribed_plugins_takes_seconds_and_doubles_few_rows() {
    assert_drains_take_seconds(undescribed);
}

fn partly_described(seed: u64, version: LdmsVersion, yaml: &str) -> World {
    let mut world = World::in_variant(seed, version, Variant::Peers, Samplers::PartlyDescribed.rewrite(read(yaml)));
    world.begin_samplers(Samplers::PartlyDescribed);
    world.skip_convergence_check();
    world
}

#[test]
fn drain_takes_seconds_if_the_slow_plugin_is_not_described() {
    assert_drains_take_seconds(partly_described);
}

#[test]
fn drain_takes_seconds_if_some_nodes_are_not_described() {
    assert_drains_take_seconds(|seed, version, yaml| {
        let entry = "daemons: 'node-[1-6]', plugins: [ meminfo, { name: vmstat, interval: 2m } ]";
        let split = format!("{} }}, {{ {}", entry.replace("[1-6]", "[6-6]"), entry.replace("1-6", "1-5"));
        partly_described(seed, version, &edited(yaml, &[(entry, &split)]))
    });
}

#[test]
fn drain_of_only_fast_undescribed_plugins_loses_nothing_and_needs_no_temporary_updater_on_its_level() {
    run_seeds(&Vec::from_iter(0..8), |seed| {
        let shape = Shape { is_auto: true, interval_us: 2 * SECOND_US, ..SHAPE };
        let mut world = undescribed(seed, LdmsVersion::V45, &shape.yaml());
        shape.settle(&mut world, 20 * SECOND_US + seed * SECOND_US / 4);
        let begin_us = world.now_us();
        world.drain(&"agg-1".into());
        world.run_for(30 * SECOND_US);
        let mut boosts = world.sent_since(begin_us);
        boosts.retain(|line| line.starts_with("agg-") && line.contains("boost-"));
        // The two moved sets can each have a row twice, because the time of their samples is unknown.
        assert!(world.samples_doubled(begin_us).len() <= 2);
        [world.samples_missing(begin_us), boosts].concat()
    });
}

#[test]
fn starts_of_maestro_and_of_a_node_with_an_undescribed_slow_plugin_raise_no_alarm() {
    run_seeds(&[0, 1], |seed| {
        let shape = Shape { tops: 2, levels: 1 + seed as usize, is_auto: true, interval_us: SECOND_US, ..SHAPE };
        let mut world = undescribed(seed, LdmsVersion::V45, &with_slow_plugin(shape));
        world.run_until((world.now_us() + SLOW_US).next_multiple_of(SLOW_US) + 5 * SECOND_US);
        world.start_maestro();
        world.run_for(3 * SLOW_US);
        world.kill(&"node-1".into());
        world.restart(&"node-1".into());
        world.run_for(3 * SLOW_US);
        assert_eq!(world.verdict().0, Verdict::Ok);
        world.history.warnings()
    });
}

fn assert_drains_take_seconds(create: fn(u64, LdmsVersion, &str) -> World) {
    run_seeds(&Vec::from_iter(0..9), |seed| {
        let (levels, drained) = [(1, "top-1"), (2, "top-1"), (2, "agg-1")][seed as usize % 3];
        let phase_s = [5, 116, 119][seed as usize / 3 % 3];
        let shape = Shape { tops: 2, levels, is_auto: true, interval_us: 2 * SECOND_US, ..SHAPE };
        let yaml = with_slow_plugin(shape);
        let mut world = create(seed, [LdmsVersion::V45, LdmsVersion::V44][usize::from(seed % 4 == 3)], &yaml);
        world.start_maestro();
        let since_us = (world.now_us() + 3 * SLOW_US).next_multiple_of(SLOW_US);
        world.run_until(since_us + phase_s * SECOND_US);
        world.drain(&drained.into());
        world.run_for(12 * SECOND_US);
        let mut failures =
            Vec::from_iter(world.sets_on(&drained.into()).iter().map(|set| format!("{set} has not moved")));

        world.run_until(since_us + 4 * SLOW_US);
        let is_described = world.described_cluster() == world.cluster;
        // Only a wait shows that an undescribed set is slow. Its lookup during the move prolongs that.
        let doubled_fast_rows = if is_described { 0 } else { 1 + usize::from(phase_s == 116) };
        for (set, policies) in &world.history.rows {
            let (interval_us, may_double) =
                if set.ends_with("vmstat") { (SLOW_US, 1) } else { (shape.interval_us, doubled_fast_rows) };
            let rows = policies.values().flatten().filter(|at_us| (since_us..since_us + 3 * SLOW_US).contains(at_us));
            let samples = BTreeSet::from_iter(rows.clone()).len();
            let (lost, doubled) = ((3 * SLOW_US / interval_us) as usize - samples, rows.count() - samples);
            if lost > 0 || doubled > may_double {
                failures.push(format!("{set} has lost {lost} rows, and doubled {doubled}"));
            }
        }
        assert_eq!(world.history.rows.len(), 2 * shape.nodes);
        // The loss table is for described plugins.
        if is_described {
            failures.extend(world.end());
        }
        failures
    });
}

#[test]
fn drain_loses_no_slow_set_that_does_not_fit_into_the_new_owner() {
    let shape = Shape { tops: 2, levels: 1, is_auto: true, interval_us: 2 * SECOND_US, ..SHAPE };
    let mut world = World::in_variant(1, LdmsVersion::V45, Variant::Peers, read(&with_slow_plugin(shape)));
    // `top-2` has room for all fast sets, but not for all slow ones.
    for (top, bytes) in [("top-1", 1_000_000), ("top-2", 60_000)] {
        world.set_conditions(&top.into(), Conditions { set_memory_bytes: Some(bytes), ..Conditions::default() });
    }
    world.start_maestro();
    world.run_for(3 * SLOW_US);
    world.drain(&"top-1".into());
    world.run_for(3 * SLOW_US);
    let collected = BTreeSet::from_iter(["top-1", "top-2"].into_iter().flat_map(|top| world.sets_on(&top.into())));
    assert_eq!(collected.len(), 2 * shape.nodes);
    world.skip_convergence_check();
}
