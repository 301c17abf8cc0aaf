//! A maestro that handles reports late does not blame the site, and still reports what has failed.

use maestro::controller::Event;
use maestro::ldmsd::LdmsVersion;
use maestro::report::catalog::collection::CollectionObstacle;
use maestro::report::catalog::daemons::{AggregatorDown, ClockSkew};

use crate::harness::clusters::{TREE, read};
use crate::harness::scenarios::name;
use crate::harness::variants::{Variant, in_each, use_variants};
use crate::harness::world::{SECOND_US, World};

/// Starts a maestro that gets the reports of samplers `delay_s` late.
fn overloaded(delay_s: u64) -> World {
    let mut world = World::new(1, LdmsVersion::V45, read(TREE));
    world.report_delay_us = delay_s * SECOND_US;
    world.start_maestro();
    world.deliver_event(Event::Overloaded(true));
    world
}

#[test]
fn late_reports_are_not_taken_for_wrong_clocks_and_delay_no_failover() {
    use_variants(&[Variant::Sets]);
    let mut world = overloaded(12);
    world.skip_convergence_check();
    world.run_for(90 * SECOND_US);
    assert_eq!(world.history.count::<ClockSkew>(), 0);

    world.kill(&name("agg-2"));
    world.run_for(3 * SECOND_US);

    assert!(world.joined_status().assessment.conditions.iter().any(|condition| condition.code == AggregatorDown::CODE));
    world.assert_spread("agg-[1-3]", &[6; 2]);
}

#[test]
fn samplers_that_maestro_has_yet_to_configure_are_reported_without_blame() {
    in_each(&[Variant::Advertise], || {
        let mut world = overloaded(30);
        world.skip_convergence_check();
        world.run_for(25 * SECOND_US);

        let status = world.joined_status();
        let causes = status.groups[0].uncollected.iter().map(|entry| (entry.producers.len(), &*entry.cause_key));
        assert_eq!(causes.collect::<Vec<_>>(), [(6, CollectionObstacle::MaestroOverloaded.name())]);
    });
}
