//! Tests worlds in which each producer has a standby on a second aggregator.

use std::collections::BTreeMap;

use maestro::config::model::Cluster;
use maestro::ldmsd::Verb;
use maestro::simulation::daemon::LdmsVersion;

use crate::harness::clusters::{fixture, generated};
use crate::harness::final_checks::REST_US;
use crate::harness::judgement::{Judgement, Rule};
use crate::harness::random_worlds::Draft;
use crate::harness::scenarios::{converged, name};
use crate::harness::seeds::run_random_worlds;
use crate::harness::timeline::Timeline;
use crate::harness::variants::{Variant, as_written, use_variants};
use crate::harness::world::{MS_US, SECOND_US, World};

const DEFAULT_SEED_COUNT: usize = 6;

fn converged_with_standby(seed: u64, cluster: Cluster, standby: bool) -> World {
    let mut world = World::new(seed, LdmsVersion::Main, cluster);
    world.settings.standby = standby;
    converged(world, 20 * SECOND_US)
}

/// Restarts maestro with the given standby setting. No producer may move, and no sample may be lost.
fn restart_with_standby(world: &mut World, standby: bool) {
    let (owners, begin_us) = (world.owners_beside_bystanders(), world.now_us());
    let earlier = std::mem::take(&mut world.history.violations);
    world.settings.standby = standby;
    world.start_maestro();
    world.run_for(20 * SECOND_US);
    world.converge(REST_US);
    world.check_advertised_producers();
    if world.owners_beside_bystanders() != owners {
        world.violation(Rule::RestartChanges, format!("a producer has moved for standby {standby}"));
    }
    world.violations(Rule::LostWithoutCause, world.lost_samples(begin_us - 5 * SECOND_US));
    world.history.violations.extend(earlier);
}

/// Also switches the standbys of the recovered cluster off and on.
pub(crate) fn judge_standbys(timeline: &Timeline) -> Judgement {
    let mut world = timeline.play(|_| {});
    world.recover(REST_US);
    restart_with_standby(&mut world, false);
    restart_with_standby(&mut world, true);
    timeline.fail_over(&mut world);
    world.judge()
}

#[test]
pub(crate) fn random_worlds_with_standbys_converge_without_loss() {
    use_variants(&[Variant::Advertise, Variant::Aliased, Variant::Sets, Variant::Peers]);
    let draw = |seed| Timeline { standby: true, ..Draft::usual(seed).with_usual_faults() };
    run_random_worlds(DEFAULT_SEED_COUNT, draw, judge_standbys).assert_mostly_limited();
}

/// Returns the number of samples that reached no first-level aggregator, for each set that lost any.
fn missed(world: &World) -> BTreeMap<&str, u64> {
    let aggregators = ["l1-agg-1", "l1-agg-2", "l1-agg-3"].map(name);
    let mut lost = world.lost_on(&aggregators, 0);
    lost.retain(|_, lost| *lost > 0);
    lost
}

#[test]
fn standbys_halve_failover_loss_and_failback_loses_nothing() {
    as_written("it compares the standbys of whole, configured producers");
    let lost = name("l1-agg-2");
    let mut costs = [0, 0];
    for seed in 0..10 {
        for standby in [false, true] {
            let mut world = converged_with_standby(seed, generated(12, 3, 1), standby);
            // The loss depends on the phase of the crash, so each tenth of the interval is tried.
            let phase_us = world.now_us() % SECOND_US;
            world.run_for(SECOND_US - phase_us + (20 + seed * 100) * MS_US);
            assert_eq!(missed(&world), BTreeMap::new());
            let killed_us = world.now_us();
            world.kill(&lost);
            world.run_for(100 * MS_US);
            let collected: usize = ["l1-agg-1", "l1-agg-3"].map(|on| world.collected_on(&name(on)).len()).iter().sum();
            assert_eq!(collected, 12);
            let survivor = name("l1-agg-1");
            let sent = world.history.commands_since(killed_us).filter(|sent| sent.daemon == survivor);
            let mut verbs: Vec<Verb> = sent.map(|sent| sent.command.verb).collect();
            verbs.reverse();
            let boosted = verbs.iter().position(|verb| *verb == Verb::UpdtrAdd).unwrap();
            let starts_first = verbs[..boosted].contains(&Verb::PrdcrStartRegex);
            assert_eq!(starts_first, !standby, "{verbs:?}");
            world.run_for(10 * SECOND_US);
            let cost = missed(&world);
            let orphans = ["sampler-5", "sampler-6", "sampler-7", "sampler-8"];
            assert!(cost.keys().all(|instance| orphans.contains(&instance.split('/').next().unwrap())), "{cost:?}");
            assert!(!standby || cost.values().all(|count| *count == 1), "{cost:?}");
            costs[usize::from(standby)] += cost.values().sum::<u64>();

            world.restart(&lost);
            let returned_us = world.now_us();
            world.run_for(30 * SECOND_US);
            assert_eq!(world.faults_of_state(), [""; 0]);
            assert_eq!(world.lost_samples(returned_us), [""; 0]);
            assert_eq!(world.history.violations, []);
            world.assert_converges();
        }
    }
    let [without, with] = costs;
    println!("{without} samples lost without and {with} with standbys");
    assert!(with * 2 <= without, "{without} samples lost without and {with} with standbys");
}

#[test]
fn maestro_restart_with_an_aggregator_down_moves_no_owner_or_standby() {
    use_variants(&[Variant::Peers]);
    for standby in [false, true] {
        let mut world = converged_with_standby(3, fixture("basic-current"), standby);
        world.kill(&name("l1-agg-3"));
        world.run_for(20 * SECOND_US);
        let owners = world.owners();
        let begin_us = world.now_us();
        world.start_maestro();
        world.run_for(30 * SECOND_US);
        assert_eq!(world.owners(), owners);
        let moved = world.history.commands_since(begin_us).filter(|sent| {
            matches!(sent.command.verb, Verb::PrdcrStop | Verb::PrdcrStartRegex | Verb::UpdtrAdd | Verb::UpdtrDel)
        });
        assert_eq!(moved.map(|sent| format!("{}: {}", sent.daemon, sent.command)).collect::<Vec<_>>(), [""; 0]);
        world.assert_converges();
    }
}

#[test]
fn restarted_maestro_leaves_an_aggregator_without_standbys_unchanged() {
    use_variants(&[Variant::Sets]);
    // With three aggregators and one producer each, the third aggregator holds no standby.
    let mut world = converged_with_standby(1, generated(3, 3, 1), true);
    let begin_us = world.now_us();
    world.start_maestro();
    world.run_for(20 * SECOND_US);
    let changed = world.history.commands_since(begin_us).filter(|sent| sent.command.verb == Verb::UpdtrAdd);
    assert_eq!(changed.count(), 0);
    world.assert_converges();
}

#[test]
fn standby_option_can_be_disabled_while_an_aggregator_is_down() {
    use_variants(&[Variant::Aliased, Variant::Sets, Variant::Peers, Variant::Advertise]);
    for seed in 0..3 {
        let mut world = converged_with_standby(seed, generated(12, 4, 1), true);
        world.kill(&name("l1-agg-1"));
        world.run_for(20 * SECOND_US);
        let (owners, begin_us) = (world.owners(), world.now_us());
        world.settings.standby = false;
        world.start_maestro();
        world.run_for(20 * SECOND_US);
        assert_eq!(world.owners(), owners);
        let running: usize = ["l1-agg-2", "l1-agg-3", "l1-agg-4"]
            .map(|on| world.producers_on(&name(on)))
            .iter()
            .flat_map(|on| on.values())
            .filter(|found| found.state.is_started())
            .count();
        assert_eq!(running, 12, "each producer must run exactly once");
        assert_eq!(world.lost_samples(begin_us - 5 * SECOND_US), [""; 0]);
        world.restart(&name("l1-agg-1"));
        world.run_for(30 * SECOND_US);
        assert_eq!(world.faults_of_state(), [""; 0]);
        assert_eq!(world.history.violations, []);
        world.assert_converges();
    }
}
