//! Available set memory affects which aggregator gets a producer, but never leaves a producer unassigned.

use maestro::simulation::daemon::{Conditions, LdmsVersion};

use crate::harness::clusters::{TREE, read};
use crate::harness::scenarios::{converged_world, name};
use crate::harness::variants::{Variant, use_variants, use_versions};
use crate::harness::world::SECOND_US;

#[test]
fn producers_go_to_aggregators_with_enough_memory() {
    use_variants(&[Variant::Sets]);
    use_versions(&[LdmsVersion::V45]);
    // With room for two producers, agg-2 keeps its own. With room for one, it gives one away.
    for (bytes, before, after) in [(12_000, [4, 4, 4], [4, 8]), (8_000, [6, 2, 4], [2, 10])] {
        let mut world = converged_world(1, read(TREE));
        for (aggregator, bytes) in [("agg-1", 1_000_000), ("agg-2", bytes), ("agg-3", 1_000_000)] {
            let conditions = Conditions { set_memory_bytes: Some(bytes), ..Conditions::default() };
            world.set_conditions(&name(aggregator), conditions);
        }
        // maestro reads the set memory once a minute.
        world.run_for(90 * SECOND_US);
        world.assert_spread("agg-[1-3]", &before);
        let begin_us = world.now_us();
        world.kill(&name("agg-1"));
        world.run_for(60 * SECOND_US);
        world.assert_spread("agg-[1-3]", &after);
        assert_eq!(world.samples_missing(begin_us + 5 * SECOND_US), [""; 0]);
        world.assert_converges();
    }
}
