//! Tests samplers that advertise themselves although the YAML file does not list them.

use maestro::report::status::Verdict;
use maestro::simulation::daemon::{Conditions, LdmsVersion};
use maestro::util::Name;

use super::{causes, rows};
use crate::harness::clusters::{TREE, read};
use crate::harness::faults::without;
use crate::harness::scenarios::{converged_world, name};
use crate::harness::variants::{Variant, in_each, use_versions};
use crate::harness::world::{SECOND_US, World};

/// Returns a world whose maestro has never known node-6 from the configuration, and the producer of node-6.
fn with_unlisted_node() -> (World, Name) {
    let mut world = converged_world(1, read(TREE));
    let producer = world.producer_of("node-6");
    let mut cluster = (*world.cluster).clone();
    without(&mut cluster, &name("node-6"));
    world.cluster = cluster.into();
    world.entries = Default::default();
    world.start_maestro();
    world.run_for(20 * SECOND_US);
    world.skip_convergence_check();
    (world, producer)
}

#[test]
fn unlisted_sampler_is_listed_and_can_be_drained() {
    use_versions(&[LdmsVersion::V45]);
    in_each(&Variant::ADVERTISING, || {
        let (mut world, producer) = with_unlisted_node();
        assert!(rows(&world)[&producer].aggregator.is_some());
        assert_eq!(world.verdict().0, Verdict::Ok);
        world.kill(&name("node-6"));
        world.run_for(30 * SECOND_US);
        assert_eq!(world.verdict().0, Verdict::Critical);
        world.drain(&producer);
        world.run_for(10 * SECOND_US);
        assert_eq!(world.verdict().0, Verdict::Ok);
    });
}

#[test]
fn status_says_that_the_aggregator_cannot_resolve_the_host_name() {
    use_versions(&[LdmsVersion::Main]);
    in_each(&Variant::ADVERTISING, || {
        let (mut world, producer) = with_unlisted_node();
        let owner = rows(&world)[&producer].aggregator.clone().unwrap();
        let unknown_hosts = [producer.trim_end_matches(":1").to_owned()].into();
        let conditions = Conditions { unknown_hosts, ..Conditions::default() };
        for aggregator in ["agg-1", "agg-2", "agg-3"].map(name) {
            world.set_conditions(&aggregator, conditions.clone());
        }
        world.kill(&owner);
        world.run_for(40 * SECOND_US);
        assert_eq!(causes(&world), ["host_name_not_resolved"]);
    });
}

#[test]
fn unlisted_sampler_that_is_down_holds_up_no_drain() {
    use_versions(&[LdmsVersion::Main]);
    in_each(&Variant::ADVERTISING, || {
        let (mut world, producer) = with_unlisted_node();
        world.kill(&name("node-6"));
        for aggregator in ["agg-1", "agg-2", "agg-3", "agg-1"].map(name) {
            world.drain(&aggregator);
            world.run_for(20 * SECOND_US);
            assert!(!world.owners().values().any(|owner| *owner == aggregator), "{aggregator} keeps {producer}");
            world.kill(&aggregator);
            world.restart(&aggregator);
            world.run_for(10 * SECOND_US);
            world.undrain(&aggregator);
            world.run_for(30 * SECOND_US);
        }
    });
}
