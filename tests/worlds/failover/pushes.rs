//! Push updaters are replaced and moved without a gap, although they ask for their metric sets only at their own ticks.

use std::collections::BTreeSet;

use maestro::simulation::daemon::LdmsVersion;

use crate::harness::clusters::{TREE, edited, read};
use crate::harness::scenarios::name;
use crate::harness::seeds::run_seeds;
use crate::harness::variants::{Variant, use_variants};
use crate::harness::world::{MS_US, SECOND_US, World};

/// Samples are pushed every second, to updaters that tick every 20 s.
fn pushed_tree() -> String {
    let push = "interval: 20s, mode: onchange";
    edited(TREE, &[("interval: 1s, offset: 200ms", push), ("interval: 1s, offset: 400ms", push)])
}

/// Returns the samples of the first five nodes that have no row since `begin_us`.
fn lost(world: &World, begin_us: u64) -> Vec<String> {
    let stored: BTreeSet<_> =
        world.network.rows.iter().map(|row| (&*row.instance, row.sampled_us / SECOND_US)).collect();
    let seconds = begin_us / SECOND_US..world.now_us() / SECOND_US - 4;
    let samples = (1..=5).flat_map(|node| seconds.clone().map(move |second| (format!("node-{node}/meminfo"), second)));
    let missing = samples.filter(|(set, second)| !stored.contains(&(set.as_str(), *second)));
    missing.map(|(set, second)| format!("{set} at {} s", World::seconds_at(second * SECOND_US))).collect()
}

/// Makes each change at another time between two ticks.
fn assert_loses_nothing(yaml: &str, changes: &[&(dyn Fn(&mut World) + Sync)]) {
    run_seeds(&Vec::from_iter(0..6), |seed| {
        let mut world = World::new(seed, [LdmsVersion::V45, LdmsVersion::V44][seed as usize % 2], read(yaml));
        world.skip_convergence_check();
        world.start_maestro();
        world.run_for(90 * SECOND_US + seed * 3_370 * MS_US);
        let begin_us = world.now_us();
        for change in changes {
            change(&mut world);
            world.run_for(130 * SECOND_US);
        }
        let mut failures = lost(&world, begin_us);
        for aggregator in ["agg-1", "agg-2", "agg-3", "top"].map(name) {
            let updaters = world.updaters_on(&aggregator).into_keys();
            failures.extend(
                updaters.filter(|name| name.starts_with("boost-")).map(|name| format!("{aggregator} keeps {name}")),
            );
        }
        failures
    });
}

#[test]
fn new_node_and_new_interval_cost_the_other_nodes_nothing() {
    use_variants(&[Variant::Advertise, Variant::Aliased, Variant::Sets, Variant::Peers]);
    let add = |world: &mut World| world.configure(read(&pushed_tree()));
    let replace = |world: &mut World| world.configure(read(&pushed_tree().replace("20s", "10s")));
    assert_loses_nothing(
        &pushed_tree().replace(r#"endpoints: "node-[1-6]"#, r#"endpoints: "node-[1-5]"#),
        &[&add, &replace],
    );
}

#[test]
fn bridge_does_not_delay_the_removal_of_a_producer() {
    use_variants(&[Variant::Advertise]);
    let yaml = |last: u8| {
        let endpoints = format!(r#"endpoints: "node-[1-{last}]"#);
        read(&pushed_tree().replace("20s", "10m").replace(r#"endpoints: "node-[1-6]"#, &endpoints))
    };
    let mut world = World::new(0, LdmsVersion::V45, yaml(5));
    world.skip_convergence_check();
    world.start_maestro();
    world.run_for(30 * SECOND_US);
    world.configure(yaml(4));
    world.run_for(30 * SECOND_US);
    let producers = ["agg-1", "agg-2", "agg-3"].map(|aggregator| world.producers_on(&name(aggregator)));
    assert!(producers.iter().all(|all| all.keys().all(|name| !name.starts_with("node-5"))), "{producers:?}");
}

#[test]
fn drain_and_undrain_lose_nothing() {
    use_variants(&[Variant::Peers, Variant::Advertise, Variant::Aliased, Variant::Sets]);
    let yaml = pushed_tree().replacen(
        "interval: 20s, mode: onchange } ] } ] }\nsamplers",
        "interval: 1s } ] } ] }\nsamplers",
        1,
    );
    let (drain, undrain) =
        (|world: &mut World| world.drain(&name("agg-1")), |world: &mut World| world.undrain(&name("agg-1")));
    assert_loses_nothing(&yaml, &[&drain, &undrain]);
}
