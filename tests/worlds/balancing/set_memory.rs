//! Available set memory affects which aggregator gets a producer, but never leaves a producer unassigned.

use maestro::report::catalog::events::balancing::GroupBalanced;
use maestro::simulation::daemon::Conditions;

use crate::harness::clusters::{TREE, read};
use crate::harness::scenarios::{converged_world, name};
use crate::harness::variants::{Variant, not_in};
use crate::harness::world::{SECOND_US, World};

#[test]
fn producers_go_to_aggregators_with_enough_memory() {
    not_in(&[Variant::Sets], "it counts on an equal number of whole producers for each aggregator");
    // With room for two producers, agg-2 keeps its own. With room for one, it gives one away.
    for (bytes, before, after) in [
        (12_000, "agg-1 2, agg-2 2, agg-3 2", "agg-2 2, agg-3 4"),
        (8_000, "agg-1 3, agg-2 1, agg-3 2", "agg-2 1, agg-3 5"),
    ] {
        let mut world = converged_world(1, read(TREE));
        for (aggregator, bytes) in [("agg-1", 1_000_000), ("agg-2", bytes), ("agg-3", 1_000_000)] {
            let conditions = Conditions { set_memory_bytes: Some(bytes), ..Conditions::default() };
            world.set_conditions(&name(aggregator), conditions);
        }
        world.run_for(30 * SECOND_US);
        assert_eq!(last_balance(&world), before);
        let begin_us = world.now_us();
        world.kill(&name("agg-1"));
        world.run_for(60 * SECOND_US);
        assert_eq!(last_balance(&world), after);
        assert_eq!(world.samples_missing(begin_us + 5 * SECOND_US), [""; 0]);
        world.assert_converges();
    }
}

/// Returns the number of producers of each aggregator, from the last report that the group is balanced.
fn last_balance(world: &World) -> String {
    let reports = world.history.reported::<GroupBalanced>();
    let last = reports.iter().rfind(|balanced| balanced.group == "agg-[1-3]").unwrap();
    let loads: Vec<String> = last.loads.iter().map(|each| format!("{} {}", each.aggregator, each.producers)).collect();
    loads.join(", ")
}
