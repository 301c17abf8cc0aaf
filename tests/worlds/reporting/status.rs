//! Compares the reported cluster status with the actual state of the daemons.

use std::assert_matches;
use std::collections::BTreeMap;

use maestro::report::catalog::collection::CollectionObstacle;
use maestro::report::catalog::metric_sets::SetsNotReady;
use maestro::report::status::{DaemonState, Uncollected, UncollectedReason};
use maestro::simulation::daemon::LdmsVersion;
use maestro::util::Name;

use crate::harness::bystanders::is_bystander;
use crate::harness::clusters::{Layout, fixture, generated, read};
use crate::harness::faults::FaultKind;
use crate::harness::judgement::{Judgement, Rule};
use crate::harness::random_worlds::{Draft, VERSIONS};
use crate::harness::scenarios::{converged_world, name};
use crate::harness::seeds::run_random_worlds;
use crate::harness::timeline::{Incident, Time, Timeline};
use crate::harness::variants::{Variant, use_variants, use_versions};
use crate::harness::world::{SECOND_US, World};

const DEFAULT_SEED_COUNT: usize = 5;
/// A producer must be reported once its samples have been missing for this long. The limit covers one round of sample
/// queries and the grace period for late samples.
const REPORTED_WITHIN_S: u32 = 30;
/// A producer must no longer be reported once its samples have been arriving again for this long.
const CLEARED_WITHIN_S: u32 = 10;
/// The maximum age of a fresh sample. The samplers in these tests sample every second.
const FRESH_US: u64 = 3 * SECOND_US;

/// Returns the producers that the first-level group does not collect, grouped by reason.
fn uncollected(world: &World) -> Vec<Uncollected> {
    world.status().groups.into_iter().next().map_or_default(|group| group.uncollected)
}

#[test]
fn failed_aggregator_is_reported_and_its_producers_fail_over() {
    use_variants(&[Variant::Aliased]);
    use_versions(&[LdmsVersion::Main]);
    let mut world = converged_world(1, fixture("three-levels-current"));
    let status = world.status();
    assert!(status.is_complete(), "{status:#?}");
    let lost = status.groups[0].aggregators[0].clone();
    assert_eq!((&lost.state, lost.producers.is_empty()), (&DaemonState::Up, false));
    world.kill(&lost.name);
    world.run_for(10 * SECOND_US);
    let status = world.status();
    assert!(status.is_complete(), "{status:#?}");
    let reported = &status.groups[0].aggregators[0];
    assert!(matches!(reported.state, DaemonState::Down { .. }) && reported.producers.is_empty(), "{reported:?}");
    world.assert_converges();
}

#[test]
fn failback_reports_nothing_as_missing() {
    use_variants(&[Variant::Advertise]);
    use_versions(&[LdmsVersion::V45]);
    let mut world = converged_world(6, fixture("three-levels-current"));
    let returning = world.status().groups[0].aggregators[0].name.clone();
    world.kill(&returning);
    world.run_for(20 * SECOND_US);
    world.restart(&returning);
    for _ in 0..600 {
        world.run_for(SECOND_US / 10);
        assert!(world.status().is_complete(), "after {} s: {:#?}", world.seconds(), world.status().groups);
    }
    assert!(!world.status().groups[0].aggregators[0].producers.is_empty());
    world.assert_converges();
}

#[test]
fn advertised_daemons_are_not_missing() {
    use_variants(&[Variant::Sets, Variant::Peers, Variant::Advertise, Variant::Aliased]);
    for seed in 0..8 {
        let mut world = World::new(seed, LdmsVersion::Main, fixture("advertise-current"));
        world.start_maestro();
        world.run_for(15 * SECOND_US);
        assert!(world.status().is_complete(), "seed {seed}: {:#?}", world.status().groups);
        world.assert_converges();
    }
}

#[test]
fn samples_of_a_sampler_that_is_down_are_missing() {
    use_variants(&[Variant::Aliased]);
    use_versions(&[LdmsVersion::Main]);
    for case in ["basic-current", "advertise-current"] {
        let mut world = converged_world(2, fixture(case));
        let sampler = name("sampler-3");
        world.kill(&sampler);
        world.run_for(5 * SECOND_US);
        let missing = uncollected(&world);
        assert_matches!(&missing[..], [Uncollected { why: UncollectedReason::DaemonDown { .. }, .. }]);
        assert_eq!(missing[0].producers.len(), 1);
        assert_eq!(world.status().samplers.down[0].daemons.first(), Some(&sampler));
        world.restart(&sampler);
        world.run_for(10 * SECOND_US);
        assert_eq!(uncollected(&world), []);
        world.assert_converges();
    }
}

#[test]
fn sampler_without_configured_plugins_is_missing_only_when_down() {
    use_variants(&[Variant::Sets]);
    let mut cluster = fixture("basic-current");
    cluster.samplers.clear();
    let mut world = World::new(7, LdmsVersion::Main, cluster);
    world.start_maestro();
    world.run_for(20 * SECOND_US);
    assert_eq!(uncollected(&world), [], "a sampler without plugins needs no sets");
    world.kill(&name("sampler-3"));
    world.run_for(5 * SECOND_US);
    let missing = uncollected(&world);
    assert_matches!(&missing[..], [Uncollected { why: UncollectedReason::DaemonDown { .. }, .. }]);
    world.skip_convergence_check();
}

#[test]
fn connected_sampler_without_samples_is_reported() {
    use_variants(&[Variant::Advertise]);
    use_versions(&[LdmsVersion::Main]);
    let mut world = converged_world(3, fixture("basic-current"));
    // Maestro cannot see that the sampler hangs.
    world.cut(&name("sampler-3"), false);
    world.run_for(30 * SECOND_US);
    assert_eq!(uncollected(&world), [], "the aggregator collects from it");
    world.hang(&name("sampler-3"));
    world.run_for(40 * SECOND_US);
    let missing = uncollected(&world);
    assert_matches!(&missing[..], [Uncollected { producers, .. }] if producers.len() == 1);
    let status = world.status();
    let stalest = status.groups[0].aggregators.iter().filter_map(|aggregator| aggregator.stalest.as_ref());
    assert!(stalest.map(|stalest| stalest.age_ms).max() > Some(20_000));
    world.assert_converges();
}

#[test]
fn set_with_a_long_interval_is_not_late() {
    use_variants(&[Variant::Peers]);
    use_versions(&[LdmsVersion::V45]);
    let mut world = converged_world(4, fixture("basic-current"));
    world.sample_every(120);
    world.run_for(20 * SECOND_US);
    for _ in 0..60 {
        world.run_for(10 * SECOND_US);
        assert_eq!(uncollected(&world), [], "after {} s", world.seconds());
    }
    world.assert_converges();
}

#[test]
fn daemon_with_an_orphaned_set_name_is_reported_as_needing_a_restart() {
    use_variants(&[Variant::Aliased]);
    use_versions(&[LdmsVersion::V45]);
    let mut world = converged_world(1, read(crate::harness::clusters::TREE));
    world.network.leak_set_name("top", "node-1/meminfo");
    let owner = world.holder_of("agg-[1-3]", "node-1/meminfo");
    world.kill(&owner);
    world.run_for(SECOND_US);
    world.restart(&owner);
    world.run_for(40 * SECOND_US);
    let conditions = world.status().findings;
    let mut not_ready = conditions.iter().filter_map(|condition| condition.details.get::<SetsNotReady>());
    assert!(not_ready.any(|not_ready| not_ready.aggregator == "top"), "{conditions:?}");
    world.excuse_loss("node-1", 41);
    world.kill(&name("top"));
    world.restart(&name("top"));
    world.run_for(30 * SECOND_US);
    assert!(world.status().findings.is_empty(), "{:?}", world.status().findings);
    world.assert_converges();
}

/// Runs until the status's completeness equals `is_complete`, and returns the elapsed seconds, rounded up.
fn seconds_until(world: &mut World, is_complete: bool) -> u64 {
    let begin_us = world.now_us();
    while world.status().is_complete() != is_complete {
        world.run_for(SECOND_US / 4);
        assert!(world.now_us() < begin_us + 120 * SECOND_US, "{:#?}", world.status().groups);
    }
    (world.now_us() - begin_us).div_ceil(SECOND_US)
}

#[test]
fn node_power_loss_and_recovery_are_both_reported_soon() {
    use_variants(&[Variant::Advertise, Variant::Aliased, Variant::Sets, Variant::Peers]);
    use_versions(&[LdmsVersion::Main, LdmsVersion::V45]);
    for seed in 0..3 {
        let mut world = converged_world(seed, fixture("basic-current"));
        let node = name("sampler-3");
        world.power_off(&node);
        let detected_s = seconds_until(&mut world, false);
        world.run_for(20 * SECOND_US);
        world.power_on(&node);
        let begin_us = world.now_us();
        let arrives = |world: &World| {
            let of_node = world.history.series.iter().filter(|((_, set), _)| set.starts_with("sampler-3/"));
            of_node.filter_map(|(_, times)| times.last()).any(|last_us| *last_us > begin_us)
        };
        while !arrives(&world) {
            world.run_for(SECOND_US / 4);
        }
        let cleared_s = seconds_until(&mut world, true);
        assert!(detected_s <= 10 && cleared_s <= 5, "seed {seed}: {detected_s} s, {cleared_s} s");
        world.assert_converges();
    }
}

#[test]
fn sample_queries_cover_all_aggregators_and_change_nothing() {
    use_variants(&[Variant::Aliased]);
    use_versions(&[LdmsVersion::V45]);
    let mut world = converged_world(5, generated(100, 5, 1));
    let begin_us = world.now_us();
    world.run_for(65 * SECOND_US);
    let aggregators = world.status().groups[0].aggregators.clone();
    assert!(aggregators.iter().all(|aggregator| aggregator.newest.is_some()));
    assert_eq!(world.history.commands_since(begin_us).count(), 0, "maestro must send only queries");
    world.assert_converges();
}

/// For how many consecutive seconds a producer was wrongly reported as uncollected, or wrongly not reported.
#[derive(Debug, Default, Clone, Copy)]
struct Mismatch {
    false_positive_s: u32,
    false_negative_s: u32,
}

/// Compares the status of the first-level group with the samples that its aggregators receive. Call it once a second.
/// Returns a description of the first mismatch that has lasted too long.
fn compare(world: &World, mismatches: &mut BTreeMap<Name, Mismatch>) -> Option<(Rule, String)> {
    let (group, status) = (world.topology.groups.values().next()?, world.status());
    let missing = &status.groups.first()?.uncollected;
    for (producer, configured) in group.producers.iter().filter(|(name, _)| !is_bystander(name)) {
        let is_fresh = |set: &String| {
            let series = group.aggregators.iter().map(|aggregator| (world.host(aggregator).to_owned(), set.clone()));
            series
                .filter_map(|key| world.history.series.get(&key)?.last())
                .any(|last_us| world.now_us() < last_us + FRESH_US)
        };
        let mut routes =
            world.history.routes.iter().filter(|route| route.sampler == configured.daemon && !is_bystander(&route.set));
        let is_arriving = routes.all(|route| is_fresh(&route.set));
        // A sampler that has never advertised itself is listed under its own name.
        let daemon_of =
            |name: &Name| if world.cluster.daemons.contains_key(name) { name.clone() } else { world.daemon_of(name) };
        let is_reported =
            missing.iter().flat_map(|missing| &missing.producers).any(|each| daemon_of(each) == configured.daemon);
        let mismatch = mismatches.entry(producer.clone()).or_default();
        let count = |is_wrong: bool, seconds: u32| if is_wrong { seconds + 1 } else { 0 };
        *mismatch = Mismatch {
            false_positive_s: count(is_arriving && is_reported, mismatch.false_positive_s),
            false_negative_s: count(!is_arriving && !is_reported, mismatch.false_negative_s),
        };
        if mismatch.false_positive_s > CLEARED_WITHIN_S || mismatch.false_negative_s > REPORTED_WITHIN_S {
            let rule = if is_reported { Rule::FalseAlarm } else { Rule::MissedAlarm };
            return Some((rule, format!("{producer}: {mismatch:?}; {missing:?}")));
        }
    }
    None
}

/// Draws crashes and hangs that last until their daemon is drawn again.
fn draw(seed: u64) -> Timeline {
    let layout = Layout::Fixture(["basic-current", "three-levels-current"][seed as usize % 2].into());
    let draft = Draft::new(seed, VERSIONS[seed as usize / 2 % 2], layout);
    let daemons = draft.daemons();
    let Draft { mut timeline, mut dice, .. } = draft;
    for second in 20..220 {
        if dice.one_in(20) {
            let (on, at_us) = (vec![dice.pick(&daemons)], second * SECOND_US + dice.roll(0..SECOND_US));
            match timeline.faults.iter_mut().find(|incident| incident.on == on && incident.until.is_none()) {
                Some(incident) => incident.until = Some(Time { us: at_us }),
                None => {
                    timeline.faults.push(Incident::once(at_us, dice.pick(&[FaultKind::Dead, FaultKind::Hanging]), on));
                }
            }
        }
    }
    Timeline { healed: Time { us: 220 * SECOND_US }, ..timeline }
}

/// Also reports the first lasting mismatch between the status and the samples that arrive.
pub(crate) fn judge_status(timeline: &Timeline) -> Judgement {
    let (mut mismatches, mut has_failed) = (BTreeMap::new(), false);
    timeline.finish(timeline.play(|world| {
        if !has_failed && let Some((rule, text)) = compare(world, &mut mismatches) {
            has_failed = true;
            world.violation(rule, text);
        }
    }))
}

#[test]
pub(crate) fn uncollected_producers_are_reported_and_no_others() {
    use_variants(&[Variant::Sets, Variant::Peers, Variant::Advertise, Variant::Aliased]);
    run_random_worlds(DEFAULT_SEED_COUNT, |seed| draw(seed).among_bystanders(), judge_status);
}

/// Returns a running world with two advertising nodes and two listening aggregators. `listener` and `advertise` are
/// YAML keys for the `prdcr_listen` and `advertise` entries.
fn advertising(listener: &str, advertise: &str) -> World {
    let yaml = format!(
        "daemons:
- {{ names: \"node-[1-2]\", hosts: \"node-[1-2]\", endpoints: [ {{ ports: 10411, maestro_comm: true }} ] }}
- {{ names: \"agg-[1-2]\", hosts: \"agg-[1-2]\", endpoints: [ {{ names: \"agg-[1-2]\", ports: 10412, maestro_comm: true }} ] }}
aggregators:
- {{ daemons: \"agg-[1-2]\", prdcr_listen: [ {{ {listener}updaters: [ {{ interval: 1s }} ] }} ] }}
samplers:
- {{ daemons: \"node-[1-2]\", plugins: [ meminfo ], advertise: {{ {advertise}, reconnect: 2s }} }}
plugins: {{ meminfo: {{ interval: 1s }} }}
"
    );
    let mut world = World::new(1, LdmsVersion::Main, read(&yaml));
    world.start_maestro();
    world.run_for(30 * SECOND_US);
    world
}

#[test]
fn unaccepted_daemons_are_reported_with_the_cause() {
    use_variants(&[Variant::Sets]);
    let mut world = advertising("regex: \"compute.*\", ", "to: \"agg-[1-2]\"");
    world.skip_convergence_check();
    let filters = vec!["`regex: compute.*`".to_owned()];
    let obstacle = CollectionObstacle::NoAdvertisement { group: name("agg-[1-2]"), filters };
    assert_eq!(uncollected(&world)[0].cause_key, obstacle.name());
}

#[test]
fn daemons_that_know_only_the_failed_aggregator_are_reported() {
    use_variants(&[Variant::Aliased]);
    let mut world = advertising("", "hosts: agg-1, port: 10412, xprt: sock");
    assert_eq!(uncollected(&world), []);
    world.kill(&name("agg-1"));
    world.run_for(30 * SECOND_US);
    assert_eq!(uncollected(&world)[0].cause_key, CollectionObstacle::NotAdvertisedToLiveAggregator.name());
    world.skip_convergence_check();
}

#[test]
fn aggregator_whose_samplers_return_together_is_not_missing_downstream() {
    use_variants(&[Variant::Peers]);
    use_versions(&[LdmsVersion::Main]);
    let mut world = converged_world(1, generated(12, 3, 1));
    let aggregator = world.busiest("l1-agg-[1-3]");
    let samplers: Vec<Name> = world.collected_on(&aggregator).iter().map(|each| world.daemon_of(each)).collect();
    samplers.iter().for_each(|sampler| world.kill(sampler));
    world.run_for(30 * SECOND_US);
    samplers.iter().for_each(|sampler| world.restart(sampler));
    for half_seconds in 1..=20 {
        world.run_for(SECOND_US / 2);
        assert_eq!(world.status().groups[1].uncollected, [], "{half_seconds} half seconds after their return");
    }
    world.assert_converges();
}

#[test]
fn uncollected_since_is_not_earlier_than_the_aggregator_failure() {
    use_variants(&[Variant::Sets]);
    use_versions(&[LdmsVersion::Main]);
    let mut world = converged_world(1, generated(12, 3, 1));
    world.run_for(60 * SECOND_US);
    world.kill(&name("l1-agg-1"));
    let lost_ms = world.status().at_ms;
    let mut since_ms = Vec::new();
    for _ in 0..2_000 {
        world.run_for(SECOND_US / 1_000);
        since_ms.extend(uncollected(&world).iter().map(|entry| entry.since_ms));
    }
    assert!(since_ms.iter().min().is_some_and(|first| *first >= lost_ms), "{since_ms:?} with a loss at {lost_ms}");
    world.assert_converges();
}
