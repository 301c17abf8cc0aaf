//! Tests which aggregator each producer is assigned to, and when.

use std::assert_matches;

use maestro::ldmsd::Verb;
use maestro::report::catalog::daemon_settings::CommandRejected;
use maestro::report::catalog::events::daemons::CommandAccepted;
use maestro::report::catalog::events::failover::FailoverComplete;
use maestro::report::status::{DaemonState, UncollectedReason};
use maestro::simulation::daemon::{Conditions, LdmsVersion};
use maestro::util::{Interval, RelativeWeight};

use crate::harness::clusters::{TREE, fixture, generated, read};
use crate::harness::scenarios::{converged_world, name, running, running_world};
use crate::harness::variants::{Variant, not_in, use_variants, use_versions};
use crate::harness::world::{SECOND_US, World};

/// Counts the started producers on each running aggregator of the group.
fn loads(world: &mut World, group: &str) -> Vec<usize> {
    running(world, group).1.into_values().collect()
}

#[test]
fn first_placement_waits_a_limited_time_for_a_possible_collector() {
    use_variants(&[Variant::Advertise]);
    let mut world = World::new(1, LdmsVersion::Main, read(TREE));
    world.cut(&name("agg-3"), false);
    world.start_maestro();
    world.run_for(2 * SECOND_US);
    assert_eq!(loads(&mut world, "agg-[1-3]"), [0; 0]);
    world.run_for(3 * SECOND_US);
    let sets = &world.sets_on(&name("agg-1")) | &world.sets_on(&name("agg-2"));
    assert_eq!(sets.len(), 12);
    world.assert_converges();
}

#[test]
fn aggregator_load_is_proportional_to_its_weight() {
    use_variants(&[Variant::Aliased]);
    use_versions(&[LdmsVersion::V45]);
    let mut world = converged_world(1, generated(30, 4, 1));
    let mut heavier = (*world.cluster).clone();
    heavier.daemons.get_mut(&name("l1-agg-2")).unwrap().weight = RelativeWeight::parse("2").unwrap();
    let others = ["l1-agg-1", "l1-agg-3", "l1-agg-4"].map(name);
    let before = others.each_ref().map(|other| world.sets_on(other));
    let begin_us = world.now_us();
    world.configure(heavier);
    world.run_for(40 * SECOND_US);
    world.assert_spread("l1-agg-[1-4]", &[6, 12, 6, 6]);
    if world.variant == Variant::Sets {
        assert_eq!(world.holder_of("l1-agg-[1-4]", "sampler-1/meminfo1"), "l1-agg-2", "it must get the heavy set");
    } else {
        for (other, before) in others.iter().zip(before) {
            assert!(world.sets_on(other).is_subset(&before), "only the sets that l1-agg-2 gains must move");
        }
    }
    assert_eq!(world.samples_missing(begin_us), [""; 0]);
    // The convergence check expects equal loads, which unequal weights do not give.
    world.skip_convergence_check();
}

#[test]
fn unfetched_sets_do_not_block_a_move() {
    use_variants(&[Variant::Sets]);
    let narrow = "interval: 1s, offset: 200ms, sets: [ { regex: meminfo, field: schema } ]";
    let mut world = running_world(LdmsVersion::Main, &TREE.replace("interval: 1s, offset: 200ms", narrow));
    let held = |world: &mut World| ["agg-1", "agg-2", "agg-3"].map(|aggregator| world.sets_on(&name(aggregator)));
    let (before, failing) = (held(&mut world), world.busiest("agg-[1-3]"));
    assert_eq!(before.iter().flatten().count(), 6);
    world.kill(&failing);
    world.run_for(10 * SECOND_US);
    world.restart(&failing);
    world.run_for(20 * SECOND_US);
    assert_eq!(held(&mut world), before);
    world.skip_convergence_check();
}

#[test]
fn possibly_failed_aggregator_does_not_count_as_collecting() {
    use_variants(&[Variant::Peers]);
    use_versions(&[LdmsVersion::Main]);
    let mut world = converged_world(1, generated(12, 3, 1));
    for silent in ["l2-agg-1", "l1-agg-1", "l1-agg-2"] {
        world.hang(&name(silent));
    }
    world.run_for(10 * SECOND_US);
    let missing = &world.status().groups[0].uncollected;
    assert!(
        missing.iter().any(|these| these.why == UncollectedReason::AggregatorSilent && !these.producers.is_empty()),
        "{missing:?}"
    );
    world.assert_converges();
}

#[test]
fn group_of_unmanaged_aggregators_is_ignored() {
    use_variants(&[Variant::Peers]);
    let mut cluster = fixture("basic-current");
    for aggregator in ["l1-agg-1", "l1-agg-2", "l1-agg-3"].map(name) {
        let endpoints = &mut cluster.daemons.get_mut(&aggregator).unwrap().endpoints;
        endpoints.iter_mut().for_each(|endpoint| endpoint.maestro_comm = false);
    }
    let mut world = World::new(1, LdmsVersion::Main, cluster);
    world.start_maestro();
    world.run_for(20 * SECOND_US);
    let status = world.status().join(Vec::new(), &world.cluster);
    assert_eq!(status.groups.iter().map(|group| &*group.name).collect::<Vec<_>>(), ["l2-agg"]);
    world.skip_convergence_check();
}

#[test]
fn end_of_a_refusal_is_reported_even_after_the_daemon_restarts() {
    use_variants(&[Variant::Peers]);
    use_versions(&[LdmsVersion::Main]);
    let mut world = converged_world(1, generated(6, 2, 1));
    let refusing = name("l1-agg-2");
    world.refuse(&refusing, Verb::PrdcrStartRegex);
    world.kill(&name("l1-agg-1"));
    world.run_for(10 * SECOND_US);
    assert_eq!((world.history.count::<CommandRejected>(), world.history.count::<CommandAccepted>()), (1, 0));
    world.accept(&refusing);
    world.kill(&refusing);
    world.restart(&refusing);
    world.run_for(20 * SECOND_US);
    assert_eq!(world.history.count::<CommandAccepted>(), 1);
    world.assert_converges();
}

#[test]
fn ignored_producer_start_is_retried() {
    use_variants(&[Variant::Aliased]);
    let mut world = World::new(1, LdmsVersion::Main, read(TREE));
    let aggregator = name("agg-2");
    world.set_conditions(&aggregator, Conditions { ignores_producer_starts: true, ..Conditions::default() });
    world.start_maestro();
    world.run_for(20 * SECOND_US);
    assert_eq!(world.sets_on(&aggregator).len(), 0, "the fault must take effect");

    world.set_conditions(&aggregator, Conditions::default());
    world.run_for(20 * SECOND_US);

    world.assert_spread("agg-[1-3]", &[4; 3]);
    world.assert_converges();
}

#[test]
fn failover_does_not_wait_for_a_sampler_that_is_down() {
    use_variants(&[Variant::Aliased]);
    use_versions(&[LdmsVersion::Main]);
    let mut world = converged_world(1, generated(9, 3, 1));
    let failing = world.holder_of("l1-agg-[1-3]", "sampler-4/meminfo1");
    world.kill(&name("sampler-4"));
    world.run_for(10 * SECOND_US);
    let sets = world.sets_on(&failing).len();
    world.kill(&failing);
    world.run_for(10 * SECOND_US);
    let failovers = world.history.reported::<FailoverComplete>();
    let failovers: Vec<_> = failovers.iter().map(|each| (each.aggregator.as_str(), each.producers)).collect();
    assert_eq!(failovers, [(failing.as_str(), sets)]);
    let lost = world.status().groups.remove(0).aggregators.into_iter().find(|each| each.name == failing).unwrap().state;
    assert_matches!(lost, DaemonState::Down { .. });
    world.assert_converges();
}

/// Returns a world with 150 samplers and one aggregator that fetches once a minute. Each sampler responds `step_us`
/// later than the previous one.
fn starting_slowly(step_us: u64) -> World {
    let mut cluster = generated(150, 1, 0);
    for updater in cluster.groups.values_mut().flat_map(|group| &mut group.updaters) {
        updater.interval = Interval::from_us(60_000_000);
    }
    let mut world = World::new(1, LdmsVersion::Main, cluster);
    world.slow = (1..=150).map(|number| (name(&format!("sampler-{number}")), number * step_us)).collect();
    world.start_maestro();
    world
}

#[test]
fn samplers_configured_late_do_not_wait_for_the_regular_updater() {
    use_variants(&[Variant::Sets]);
    not_in(&Variant::ADVERTISING, "an advertised producer exists only once its sampler is configured");
    let mut world = starting_slowly(40_000);
    world.run_for(12 * SECOND_US);
    let producers = world.producers_on(&name("l1-agg-1"));
    assert_eq!(producers.values().filter(|found| found.ready_sets().next().is_some()).count(), 150);
    world.skip_convergence_check();
}

#[test]
fn aggregator_connects_to_many_samplers_when_most_are_configured() {
    use_variants(&[Variant::Sets]);
    not_in(&Variant::ADVERTISING, "an advertised producer exists only once its sampler is configured");
    let mut world = starting_slowly(600);
    world.run_for(SECOND_US);
    let sent =
        |verb| world.history.commands_since(0).filter(move |sent| sent.command.verb == verb).map(|sent| sent.at_us);
    let first_us = sent(Verb::PrdcrAdd).min().unwrap();
    assert!(sent(Verb::Start).filter(|at_us| *at_us < first_us).count() >= 50);
    world.skip_convergence_check();
}
