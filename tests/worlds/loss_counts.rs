//! What maestro concludes from the samples that arrive downstream: whether an aggregator has failed, and what was lost.

use maestro::facts::catalog::events::balancing::HandoverStarted;
use maestro::simulation::daemon::Imitation;

use super::clusters::generated;
use super::scenarios::name;
use super::world::{MS_US, SECOND_US, World};

/// Returns the number of lost samples that maestro has reported.
fn reported_loss(world: &World) -> u64 {
    world.history.facts.iter().filter_map(|(_, event)| event.gap.as_ref()).map(|gap| gap.samples).sum()
}

#[test]
fn loss_is_not_overstated_if_an_aggregator_hangs_before_its_new_collector_has_a_sample() {
    for delay_ms in (0..4_000).step_by(250) {
        let mut world = World::new(1, Imitation::V45, generated(4, 2, 2));
        world.kill(&name("l2-agg-2"));
        world.start_maestro();
        world.run_for(15 * SECOND_US);
        world.restart(&name("l2-agg-2"));
        while world.history.count::<HandoverStarted>() == 0 {
            assert!(world.seconds() < 60.0, "no handover has started");
            world.run_for(50 * MS_US);
        }
        let moving = &world.history.reported::<HandoverStarted>()[0].moving;
        let producer = moving.producers.iter().next().unwrap();
        let aggregator = world.cluster.groups[&name("l2-agg-[1-2]")].producers[producer].daemon.clone();
        world.run_for(delay_ms * MS_US);
        let begin_us = world.now_us();
        world.hang(&aggregator);
        world.run_for(15 * SECOND_US);

        let reported = reported_loss(&world);
        let (lost, sets) = world.count_missing(begin_us - 2 * SECOND_US);
        assert!(reported > 0 && reported <= lost + sets, "after {delay_ms} ms: {reported} reported, {lost} lost");
        world.skip_convergence_check();
    }
}
