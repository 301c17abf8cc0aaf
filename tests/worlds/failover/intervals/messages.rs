//! Both owners receive a producer's streams and messages during a handover, so maestro keeps that period short.

use std::assert_matches;

use maestro::report::catalog::events::aggregator_drains::{AggregatorDrainStarted, DrainEffect};
use maestro::report::catalog::events::balancing::HandoverComplete;
use maestro::simulation::daemon::LdmsVersion;

use crate::harness::clusters::read;
use crate::harness::scenarios::name;
use crate::harness::shape::{SHAPE, Shape};
use crate::harness::variants::{Variant, use_variants};
use crate::harness::world::{MS_US, SECOND_US, World};

/// Returns the YAML of a cluster whose first level subscribes to a stream.
pub(super) fn with_subscription(shape: Shape) -> String {
    shape.yaml().replacen("peers:", "subscribe: [ { stream: jobs, regex: '.*' } ], peers:", 1)
}

#[test]
fn handover_in_a_group_with_subscriptions_is_short_and_loses_no_sample() {
    use_variants(&[Variant::Advertise, Variant::Aliased, Variant::Sets, Variant::Peers]);
    let shape = Shape { interval_us: SECOND_US, ..SHAPE };
    for seed in 0..5 {
        let mut world = World::new(seed, LdmsVersion::V45, read(&with_subscription(shape)));
        shape.settle(&mut world, seed * 200 * MS_US);
        let drained_us = world.now_us();
        world.drain(&name("agg-1"));
        assert_eq!(shape.excess_losses(&mut world, 0), [""; 0]);
        let effect = world.history.reported::<AggregatorDrainStarted>()[0].effect;
        assert_matches!(effect, DrainEffect::HandingOver { has_subscriptions: true, .. });
        let (completed_us, ..) = world.history.events_of::<HandoverComplete>().last().unwrap();
        // Connecting takes up to a second of that time.
        assert!(completed_us - drained_us < 3_500 * MS_US, "seed {seed}: {} µs", completed_us - drained_us);
        world.assert_converges();
    }
}
