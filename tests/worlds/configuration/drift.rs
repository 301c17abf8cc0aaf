//! Tests changes that another client makes to a daemon and that the daemon's status does not show.

use maestro::ldmsd::{Attribute, Command, Verb};
use maestro::report::catalog::daemon_settings::{CommandIneffective, ConflictingWriter};
use maestro::report::catalog::events::failover::StuckSetsReconnect;
use maestro::simulation::daemon::LdmsVersion;
use maestro::util::Name;

use crate::harness::clusters::fixture;
use crate::harness::ldmsd_defects::LdmsdDefect;
use crate::harness::scenarios::{converged_world, name};
use crate::harness::variants::{Variant, use_variants, use_versions};
use crate::harness::world::{SECOND_US, World};

/// Samplers are probed every ten seconds.
const DETECTION_US: u64 = 11 * SECOND_US;

/// Runs for two sampling intervals, and returns whether the daemon's set with this schema got a new sample.
fn is_sampled(world: &mut World, daemon: &Name, schema: &str) -> bool {
    let sampled_us = |world: &World| {
        let sets = world.network.daemon(world.host(daemon)).unwrap().directory_sets(world.now_us());
        sets.iter().find(|set| set.schema == schema).unwrap().sampled_us
    };
    let before_us = sampled_us(world);
    world.run_for(2 * SECOND_US);
    sampled_us(world) > before_us
}

fn ended_conflicts(world: &World) -> usize {
    let events = world.history.events_of::<ConflictingWriter>();
    events.filter(|(_, event, _)| event.is_resolved && !event.what.starts_with("no longer reported")).count()
}

#[test]
fn sampler_plugin_stopped_by_another_client_is_restarted_each_time() {
    use_variants(&[Variant::Peers]);
    use_versions(&[LdmsVersion::V45]);
    let mut world = converged_world(1, fixture("basic-current"));
    let sampler = name("sampler-3");
    let stop = Command::new(Verb::Stop).with(Attribute::Name, "meminfo1");
    for round in 0..3 {
        world.meddle(&sampler, &stop);
        world.run_for(DETECTION_US);
        assert!(is_sampled(&mut world, &sampler, "meminfo"), "stopped {} times", round + 1);
    }
    // A client that keeps interfering may be another maestro. maestro still reverts its changes, but only once a
    // minute.
    for _ in 0..3 {
        world.meddle(&sampler, &stop);
        world.run_for(4 * SECOND_US);
    }
    world.run_for(60 * SECOND_US);
    world.excuse_loss("sampler-3", 60);
    assert!(is_sampled(&mut world, &sampler, "meminfo"));
    assert_eq!(world.faults_of_state(), [""; 0]);
    let begin_us = world.now_us();
    world.run_for(200 * SECOND_US);
    assert_eq!(world.history.commands_since(begin_us).count(), 0, "maestro must stop resending");
    world.assert_converges();
}

/// Changes the interval of a sampler plugin ten times, each time after maestro has had time to notice.
fn keep_changing_interval(world: &mut World, sampler: &Name) {
    let stop = Command::new(Verb::Stop).with(Attribute::Name, "meminfo1");
    let start = Command::new(Verb::Start).with(Attribute::Name, "meminfo1").with(Attribute::Interval, "3000000");
    for _ in 0..10 {
        world.meddle(sampler, &stop);
        world.meddle(sampler, &start);
        world.run_for(DETECTION_US);
    }
}

#[test]
fn conflict_is_reported_as_ended_after_a_quiet_period() {
    use_variants(&[Variant::Peers]);
    use_versions(&[LdmsVersion::Main]);
    let mut world = converged_world(2, fixture("basic-current"));
    keep_changing_interval(&mut world, &name("sampler-3"));
    world.run_for(400 * SECOND_US);
    assert_eq!(ended_conflicts(&world), 0);

    // The quiet period of 10 minutes starts when the last backoff ends, about 2 minutes after the last change.
    world.run_for(400 * SECOND_US);

    assert_eq!(ended_conflicts(&world), 1);
    assert_eq!(world.faults_of_state(), [""; 0]);
    // The other writer's longer interval stayed in effect during the backoff, which the final checks count as loss.
    world.history.excuse_findings(&ConflictingWriter::CODE);
    world.skip_convergence_check();
}

#[test]
fn new_conflict_is_reported_after_the_first_contested_daemon_dies() {
    use_variants(&[Variant::Peers]);
    use_versions(&[LdmsVersion::V45]);
    let mut world = converged_world(2, fixture("basic-current"));
    for (number, sampler) in [(1, name("sampler-3")), (2, name("sampler-4"))] {
        keep_changing_interval(&mut world, &sampler);
        assert_eq!(
            world.history.events_of::<ConflictingWriter>().filter(|(_, event, _)| !event.is_resolved).count(),
            number
        );
        assert_eq!(ended_conflicts(&world), 0, "a dead daemon does not show that the conflict has ended");
        world.kill(&sampler);
        world.run_for(SECOND_US);
    }
    world.history.excuse_findings(&ConflictingWriter::CODE);
    // Until the conflict is confirmed, a change that is reverted at once looks ineffective.
    world.history.excuse_findings(&CommandIneffective::CODE);
    world.assert_converges();
}

#[test]
fn set_copy_stalled_by_duplicate_collection_is_fetched_again() {
    use_variants(&[Variant::Sets]);
    let mut world = World::new(1, LdmsVersion::V44, fixture("basic-current"));
    world.start_maestro();
    world.run_for(20 * SECOND_US);
    let owner = world.holder_of("l1-agg-[1-3]", "sampler-2/meminfo");
    let other = name(if owner == "l1-agg-1" { "l1-agg-2" } else { "l1-agg-1" });
    let producer = &world.producer_of("sampler-2");
    world.stop_maestro();
    let updater = |verb| Command::new(verb).with(Attribute::Name, "boost-1");
    world.meddle(&other, &updater(Verb::UpdtrAdd).with(Attribute::Interval, "1000000"));
    world.meddle(&other, &updater(Verb::UpdtrPrdcrAdd).with(Attribute::Regex, producer));
    world.meddle(&other, &updater(Verb::UpdtrStart));
    for verb in [Verb::PrdcrStart, Verb::PrdcrStop] {
        world.meddle(&other, &Command::new(verb).with(Attribute::Name, producer));
        world.run_for(5 * SECOND_US);
    }
    // The downstream aggregator now gets no new samples of this producer from its owner.
    world.start_maestro();
    world.run_for(60 * SECOND_US);
    assert_eq!(world.history.count::<StuckSetsReconnect>(), 1);
    assert_eq!(world.history.ldmsd_defects, [(LdmsdDefect::HungCopy, 1)].into());
    assert_eq!(world.samples_missing(world.now_us() - 10 * SECOND_US), [""; 0]);
    world.assert_converges();
}
