//! At most four samples are lost when an aggregator fails, whatever the kind of failure.
//!
//! An aggregator that hangs, or whose host loses network or power, does not close its connections. The downstream
//! aggregator keeps its copies of the sets and rejects those of the new owners until maestro stops its producer for the
//! failed aggregator.

use maestro::config::model::Cluster;
use maestro::report::MetricUpdate;
use maestro::simulation::daemon::{Conditions, LdmsVersion};
use maestro::util::Name;

use crate::harness::clusters::{Layout, fixture, generated, staggered_fixture, uneven};
use crate::harness::faults::FaultKind;
use crate::harness::random_worlds::{Draft, VERSIONS};
use crate::harness::scenarios::{by_sets, converged_world, name, sent};
use crate::harness::seeds::{run_random_worlds, run_seeds};
use crate::harness::timeline::judge_timeline;
use crate::harness::variants::{Variant, not_in, use_variants, use_versions};
use crate::harness::world::{MS_US, SECOND_US, World};

const DEFAULT_SEED_COUNT: usize = 6;

const OUTAGES_S: [u64; 3] = [5, 20, 60];
/// The number of combinations of fault kind and outage duration. Each kind and each duration meets every LDMS version.
const TRIALS: u64 = 9;
/// The time that the cluster gets to converge after an outage. TCP backoff may add the duration of the outage.
const RECOVERY_S: u64 = 40;
/// The time within which a recovered sampler is collected again. A 2 s connection attempt may have just begun, the next
/// attempt follows within 2.5 s, and then the aggregator reconnects.
const RECONNECT_DEADLINE_US: u64 = 8 * SECOND_US;

const UNRESPONSIVE_FAULTS: [FaultKind; 3] = [FaultKind::Hanging, FaultKind::WithoutNetwork, FaultKind::WithoutPower];

/// Returns the fault kind, the outage duration in seconds and the LDMS version of a trial.
fn trial_of(number: u64) -> (FaultKind, u64, LdmsVersion) {
    let (kind, outage) = (number % 3, number / 3 % 3);
    (
        UNRESPONSIVE_FAULTS[kind as usize],
        OUTAGES_S[outage as usize],
        VERSIONS[((kind + outage + number / 9) % 3) as usize],
    )
}

/// Injects a fault into each aggregator in turn, and returns the failed checks.
fn fail_each(mut world: World, number: u64, kind: FaultKind, aggregators: &[&str]) -> Vec<String> {
    let (_, outage_s, version) = trial_of(number);
    world.start_maestro();
    world.run_for(35 * SECOND_US + number * 137 * MS_US);
    let mut failed = world.faults_of_state();
    for aggregator in aggregators.iter().map(|aggregator| name(aggregator)) {
        world.begin_fault(&aggregator, kind);
        world.run_for(outage_s * SECOND_US);
        world.recovers(&aggregator, kind);
        world.run_for((outage_s + RECOVERY_S) * SECOND_US);
    }
    failed.extend(world.faults_of_state());
    world.assert_converges();
    failed.into_iter().map(|fault| format!("{kind:?} for {outage_s} s, {version:?}: {fault}")).collect()
}

/// Runs one trial for each fault kind, each with a different outage duration. `rotation` shifts the durations, so three
/// calls cover all combinations.
fn run_fault_kinds(rotation: u64, cluster: &Cluster, aggregators: &[&str], prepare: impl Fn(&mut World) + Sync) {
    let numbers: Vec<u64> = (0..3).map(|kind| kind + (kind + rotation) % 3 * 3).collect();
    run_seeds(&numbers, |number| {
        let mut world = World::new(number, trial_of(number).2, cluster.clone());
        prepare(&mut world);
        fail_each(world, number, trial_of(number).0, aggregators)
    });
}

/// Returns a two-level cluster whose first level subscribes to the streams of its producers.
fn with_subscriptions() -> Cluster {
    let mut cluster = generated(12, 3, 1);
    let subscribing = fixture("streams-current");
    let model = subscribing.daemons.values().next().unwrap();
    for daemon in cluster.daemons.values_mut() {
        (daemon.stream_enable, daemon.msg_enable) = (model.stream_enable, model.msg_enable);
    }
    let subscriptions = subscribing.groups.into_values().next().unwrap().subscriptions;
    cluster.groups.get_mut(&name("l1-agg-[1-3]")).unwrap().subscriptions = subscriptions;
    cluster
}

/// Returns a cluster whose first-level aggregators write to a store and have no downstream aggregator.
fn single_level_with_stores() -> Cluster {
    let mut cluster = staggered_fixture("basic-current");
    let top = cluster.groups.remove(&name("l2-agg")).unwrap();
    cluster.daemons.remove(&name("l2-agg"));
    cluster.groups.get_mut(&name("l1-agg-[1-3]")).unwrap().stores = top.stores;
    cluster
}

/// A killed aggregator closes its connections, so its peers detect the failure at once.
#[test]
fn killed_aggregator_loses_at_most_three_samples() {
    use_variants(&[Variant::Aliased, Variant::Sets, Variant::Peers, Variant::Advertise]);
    let clusters: [(Cluster, &[&str]); 5] = [
        (generated(12, 3, 1), &["l1-agg-2"]),
        (staggered_fixture("three-levels-current"), &["l1-agg-1", "l2-agg-2"]),
        (staggered_fixture("advertise-current"), &["l1-agg-2"]),
        (with_subscriptions(), &["l1-agg-1"]),
        (single_level_with_stores(), &["l1-agg-2"]),
    ];
    let numbers: Vec<u64> = (0..clusters.len() as u64).collect();
    run_seeds(&numbers, |number| {
        let (cluster, aggregators) = &clusters[number as usize];
        let world = World::new(number, trial_of(number).2, cluster.clone());
        fail_each(world, number, FaultKind::Dead, aggregators)
    });
}

#[test]
fn failover_with_two_levels_loses_at_most_three_samples() {
    use_variants(&[Variant::Advertise]);
    run_fault_kinds(0, &generated(12, 3, 1), &["l1-agg-2"], |_| {});
}

#[test]
fn failover_with_three_levels_loses_at_most_three_samples() {
    use_variants(&[Variant::Sets, Variant::Peers, Variant::Advertise, Variant::Aliased]);
    run_fault_kinds(1, &staggered_fixture("three-levels-current"), &["l1-agg-1", "l2-agg-2"], |_| {});
}

#[test]
fn failover_with_standbys_loses_at_most_three_samples() {
    use_variants(&[Variant::Advertise, Variant::Aliased, Variant::Sets, Variant::Peers]);
    run_fault_kinds(2, &generated(12, 4, 1), &["l1-agg-3"], |world| world.settings.standby = true);
}

#[test]
fn failover_of_advertised_samplers_loses_at_most_three_samples() {
    use_variants(&[Variant::Sets]);
    run_fault_kinds(0, &staggered_fixture("advertise-current"), &["l1-agg-2"], |_| {});
}

#[test]
fn failover_with_subscriptions_loses_at_most_three_samples() {
    use_variants(&[Variant::Advertise, Variant::Aliased, Variant::Sets, Variant::Peers]);
    run_fault_kinds(1, &with_subscriptions(), &["l1-agg-1"], |_| {});
}

#[test]
fn failover_of_a_split_sampler_loses_at_most_three_samples() {
    use_variants(&[Variant::Advertise, Variant::Aliased, Variant::Sets, Variant::Peers]);
    // On 4.4 a plugin has one instance, and this cluster needs several.
    let numbers: Vec<u64> =
        (0..2 * TRIALS).step_by(2).filter(|number| trial_of(*number).2 != LdmsVersion::V44).collect();
    run_seeds(&numbers, |number| {
        let world = by_sets(number, trial_of(number).2, uneven());
        fail_each(world, number, trial_of(number).0, &["l1-agg-2"])
    });
}

#[test]
fn failover_of_storing_aggregators_loses_at_most_three_samples() {
    use_variants(&[Variant::Advertise, Variant::Aliased, Variant::Sets, Variant::Peers]);
    run_fault_kinds(2, &single_level_with_stores(), &["l1-agg-2"], |_| {});
}

/// Unless maestro makes the aggregator reconnect, TCP backoff can delay collection by the duration of the outage.
#[test]
fn sampler_is_collected_soon_after_its_host_returns_on_any_instance() {
    use_variants(&[Variant::Sets]);
    not_in(&Variant::ADVERTISING, "an advertiser that is connecting waits for the backoff of TCP");
    check_sampler_recovery(&staggered_fixture("basic-current"), |_, _| RECONNECT_DEADLINE_US);
}

/// Aggregators reject an advertisement while they still hold the previous connection, and the sampler does not retry.
#[test]
fn advertised_sampler_is_collected_soon_after_its_host_returns() {
    use_variants(&[Variant::Advertise, Variant::Aliased, Variant::Sets, Variant::Peers]);
    // A connection attempt that began during a network outage continues only at the next TCP retransmission.
    let backoff_us = |kind, outage_s| if kind == FaultKind::WithoutNetwork { outage_s * SECOND_US } else { 0 };
    check_sampler_recovery(&staggered_fixture("advertise-current"), |kind, outage_s| {
        RECONNECT_DEADLINE_US + 2 * SECOND_US + backoff_us(kind, outage_s)
    });
}

/// Interrupts the network or the power of two sampler hosts in turn. Checks that no sample is missing from
/// `deadline_us` after each recovery.
fn check_sampler_recovery(cluster: &Cluster, deadline_us: impl Fn(FaultKind, u64) -> u64 + Sync) {
    let numbers: Vec<u64> =
        (1..2 * TRIALS).step_by(2).filter(|number| trial_of(*number).0 != FaultKind::Hanging).collect();
    run_seeds(&numbers, |number| {
        let (kind, outage_s, version) = trial_of(number);
        let mut world = World::new(number, version, cluster.clone());
        world.start_instances(if number < TRIALS { 1 } else { 3 });
        world.run_for(30 * SECOND_US);
        let begin_us = world.now_us();
        let mut failed = Vec::new();
        for sampler in ["sampler-2", "sampler-5"].map(name) {
            world.begin_fault(&sampler, kind);
            world.run_for(outage_s * SECOND_US);
            world.recovers(&sampler, kind);
            world.run_for(deadline_us(kind, outage_s));
            let recovered_us = world.now_us();
            world.run_for(20 * SECOND_US);
            failed.extend(world.samples_missing(recovered_us));
        }
        let stops = sent(&world, begin_us, maestro::ldmsd::Verb::PrdcrStop);
        let of_others = stops.into_iter().filter(|(_, name)| !name.contains("node-2") && !name.contains("node-5"));
        failed.extend(of_others.map(|(daemon, name)| format!("{daemon} stops {name}")));
        failed.extend(world.faults_of_state());
        world.assert_converges();
        failed
    });
}

#[test]
fn sole_aggregator_of_a_group_is_not_disconnected_downstream() {
    use_variants(&[Variant::Peers]);
    not_in(&Variant::ADVERTISING, "an advertiser that is connecting waits for the backoff of TCP");
    // Covers each fault kind, outage duration and LDMS version once.
    for number in (0..TRIALS).step_by(4) {
        let (kind, outage_s, version) = trial_of(number);
        let mut world = World::new(number, version, generated(6, 1, 1));
        world.start_maestro();
        world.run_for(30 * SECOND_US);
        let only = name("l1-agg-1");
        let begin_us = world.now_us();
        world.begin_fault(&only, kind);
        world.run_for(outage_s * SECOND_US);
        assert_eq!(
            sent(&world, begin_us, maestro::ldmsd::Verb::PrdcrStop),
            [].into(),
            "{kind:?} {outage_s} {version:?}"
        );
        world.recovers(&only, kind);
        world.run_for(10 * SECOND_US);
        // All later samples must arrive, regardless of TCP backoff.
        let recovered_us = world.now_us();
        world.run_for((outage_s + RECOVERY_S) * SECOND_US);
        assert_eq!(world.samples_missing(recovered_us), [""; 0], "{kind:?} {outage_s} {version:?}");
        assert_eq!(world.faults_of_state(), [""; 0]);
        world.assert_converges();
    }
}

#[test]
fn partitioned_maestro_causes_no_loss() {
    use_variants(&[Variant::Advertise, Variant::Aliased, Variant::Sets, Variant::Peers]);
    use_versions(&[LdmsVersion::Main, LdmsVersion::V45]);
    for (cut, outage_s) in [(1, 60), (2, 5), (3, 20), (16, 60)] {
        let mut world = converged_world(outage_s, generated(12, 3, 1));
        let aggregators = ["l1-agg-1", "l1-agg-2", "l1-agg-3"].map(name);
        let others = world.cluster.daemons.keys().filter(|daemon| !aggregators.contains(daemon)).cloned();
        let lost: Vec<Name> = aggregators.iter().cloned().chain(others).take(cut).collect();
        let begin_us = world.now_us();
        lost.iter().for_each(|daemon| world.cut(daemon, false));
        world.run_for(outage_s * SECOND_US);
        lost.iter().for_each(|daemon| world.heal(daemon));
        world.run_for(60 * SECOND_US);
        assert_eq!(world.samples_missing(begin_us), [""; 0], "{cut} for {outage_s} s");
        assert_eq!(sent(&world, begin_us, maestro::ldmsd::Verb::PrdcrStop), [].into(), "{cut} for {outage_s} s");
        assert_eq!(world.faults_of_state(), [""; 0]);
        assert_eq!(world.history.violations, []);
        world.assert_converges();
    }
}

#[test]
fn power_loss_of_leader_and_aggregator_costs_only_the_lease() {
    use_variants(&[Variant::Sets, Variant::Peers, Variant::Advertise, Variant::Aliased]);
    for seed in 0..3 {
        let mut world = World::new(seed, LdmsVersion::Main, staggered_fixture("basic-current"));
        world.start_instances(3);
        world.run_for(30 * SECOND_US);
        let leader = (1..=3).find(|instance| world.role_of(*instance) == Some(maestro::ha::Role::Leader)).unwrap();
        let aggregator = name("l1-agg-1");
        world.power_off(&aggregator);
        world.stop_instance(leader, false);
        world.run_for(8 * SECOND_US);
        let taken_over_us = world.now_us();
        world.run_for(20 * SECOND_US);
        assert_eq!(world.samples_missing(taken_over_us), [""; 0], "seed {seed}");
        world.power_on(&aggregator);
        world.start_instance(leader);
        world.run_for(RECOVERY_S * SECOND_US);
        assert_eq!(world.samples_missing(taken_over_us), [""; 0], "seed {seed}");
        assert_eq!(world.faults_of_state(), [""; 0]);
        assert_eq!(world.history.violations, []);
        world.assert_converges();
    }
}

#[test]
fn listeners_on_the_same_port_of_two_hosts_are_each_created_once() {
    use_variants(&[Variant::Sets]);
    let mut cluster = staggered_fixture("basic-current");
    let endpoints = &mut cluster.daemons.get_mut(&name("sampler-1")).unwrap().endpoints;
    for network in ["fast", "slow"] {
        let mut endpoint = endpoints[0].clone();
        (endpoint.name, endpoint.host) = (name(network), Some(format!("node-1-{network}")));
        (endpoint.port, endpoint.maestro_comm) = (10_411, false);
        endpoints.push(endpoint);
    }
    let mut world = World::new(1, LdmsVersion::Main, cluster);
    world.start_maestro();
    world.run_for(30 * SECOND_US);
    assert_eq!(world.history.violations, []);
    let listens = world.history.commands.iter().filter(|sent| sent.command.verb == maestro::ldmsd::Verb::Listen);
    assert_eq!(listens.count(), 2);
    world.assert_converges();
}

#[test]
fn default_quota_of_a_daemon_is_left_unchanged() {
    use_variants(&[Variant::Peers]);
    let mut world = World::new(1, LdmsVersion::Main, staggered_fixture("basic-current"));
    let quota = Conditions { default_quota_bytes: Some(1_000_000), ..Conditions::default() };
    world.set_conditions(&name("l1-agg-1"), quota);
    world.start_maestro();
    world.run_for(30 * SECOND_US);
    assert_eq!(world.history.violations, []);
    assert_eq!(sent(&world, 0, maestro::ldmsd::Verb::PrdcrDel), [].into());
    assert_eq!(world.faults_of_state(), [""; 0]);
    world.assert_converges();
}

#[test]
pub(crate) fn random_worlds_with_unresponsive_hosts_converge_with_bounded_loss() {
    use_variants(&[Variant::Aliased, Variant::Sets, Variant::Peers, Variant::Advertise]);
    let clusters = [
        Layout::Generated(12, 3, 1),
        Layout::StaggeredFixture("three-levels-current".into()),
        Layout::StaggeredFixture("basic-current".into()),
        Layout::Generated(12, 4, 2),
    ];
    let draw = |seed| {
        let mut draft =
            Draft::new(seed, VERSIONS[seed as usize % 3], clusters[seed as usize / 3 % clusters.len()].clone());
        draft.timeline.standby = seed % 5 == 3;
        draft.timeline.three_instances = seed % 4 == 3;
        draft.draw_intervals();
        draft.begin_after(30);
        draft.draw_silences();
        draft.finish()
    };
    run_random_worlds(DEFAULT_SEED_COUNT, draw, judge_timeline).assert_mostly_limited();
}

#[test]
fn slow_aggregator_does_not_fail_over_while_its_samples_arrive() {
    use_variants(&[Variant::Sets, Variant::Peers, Variant::Advertise, Variant::Aliased]);
    for (after_s, slow_us) in [(1, 3_500_000), (2, 1_500_000), (5, 3_500_000), (30, 1_500_000)] {
        let mut world = World::new(after_s, LdmsVersion::Main, generated(12, 3, 1));
        world.start_maestro();
        // Advertising samplers are collected only after they have been configured and discovered.
        let discovery_s = if Variant::ADVERTISING.contains(&world.variant) { 3 } else { 0 };
        world.run_for((after_s + discovery_s) * SECOND_US + 300 * MS_US);
        world.slow_down(&name("l1-agg-1"), slow_us);
        let begin_us = world.now_us();
        world.run_for(60 * SECOND_US);
        let events = world.history.events.iter().map(|(_, event)| event);
        let failovers: Vec<_> = events.filter(|event| event.measured == Some(MetricUpdate::Moves("loss"))).collect();
        assert!(failovers.is_empty(), "slow by {slow_us} us after {after_s} s: {failovers:?}");
        world.slow.clear();
        world.run_for(20 * SECOND_US);
        assert_eq!(world.faults_of_state(), [""; 0]);
        assert_eq!(sent(&world, begin_us, maestro::ldmsd::Verb::PrdcrStop), [].into());
        world.assert_converges();
    }
}
