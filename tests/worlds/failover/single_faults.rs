//! Tests the guarantees that hold after a single fault.

use std::assert_matches;
use std::collections::{BTreeMap, BTreeSet};

use maestro::config::model::Endpoint;
use maestro::ldmsd::Verb;
use maestro::report::catalog::daemon_settings::CommandRejected;
use maestro::report::catalog::events::balancing::{HandoverComplete, HandoverStarted};
use maestro::report::catalog::events::daemons::CommandAccepted;
use maestro::report::catalog::events::failover::CrashLoop;
use maestro::report::status::Verdict;
use maestro::simulation::daemon::LdmsVersion;
use maestro::util::{Interval, Name};

use crate::harness::clusters::{TREE, fixture, generated, read};
use crate::harness::history::Sent;
use crate::harness::scenarios::{converged_on, converged_world, name, running, sent};
use crate::harness::variants::{Variant, use_variants, use_versions};
use crate::harness::world::{SECOND_US, World};

#[test]
fn large_group_distributes_a_failed_aggregators_producers_at_once() {
    use_variants(&[Variant::Peers]);
    use_versions(&[LdmsVersion::V45]);
    let mut world = converged_world(1, generated(60, 5, 2));
    let begin_us = world.now_us();
    world.kill(&name("l1-agg-2"));
    world.run_for(SECOND_US);
    world.assert_spread("l1-agg-[1-5]", &[15; 4]);
    let stops = world.history.commands_since(begin_us).filter(|sent| sent.command.verb == Verb::PrdcrStop);
    assert_eq!(stops.count(), 0, "producers of healthy aggregators must not move");
    assert_eq!(world.history.violations, []);
    world.assert_converges();
}

/// Counts the producer stops sent to first-level aggregators since `begin_us`.
fn stopped_since(world: &World, begin_us: u64) -> usize {
    let stops = world.history.commands_since(begin_us).filter(|sent| sent.command.verb == Verb::PrdcrStop);
    stops.filter(|sent| sent.daemon.starts_with("l1-")).count()
}

#[test]
fn adding_and_removing_aggregators_and_samplers_loses_no_sample() {
    use_variants(&[Variant::Sets]);
    let mut world = World::new(1, LdmsVersion::Main, generated(30, 6, 1));
    world.configure(generated(29, 5, 1));
    world.start_maestro();
    world.run_for(20 * SECOND_US);
    // `moving` is the expected number of stops: one for each producer that moves or is removed.
    for (samplers, aggregators, moving) in [(30, 5, 0), (30, 6, 5), (30, 5, 5), (29, 5, 1)] {
        let begin_us = world.now_us();
        world.configure(generated(samplers, aggregators, 1));
        world.run_for(30 * SECOND_US);
        assert_eq!(world.faults_of_state(), [""; 0]);
        assert_eq!(world.lost_samples(begin_us + 5 * SECOND_US), [""; 0]);
        assert_eq!(stopped_since(&world, begin_us), moving, "{samplers} samplers, {aggregators} aggregators");
    }
    world.assert_converges();
}

#[test]
fn recovered_aggregator_gets_its_producers_back_without_loss() {
    use_variants(&[Variant::Sets, Variant::Peers, Variant::Advertise, Variant::Aliased]);
    use_versions(&[LdmsVersion::V45, LdmsVersion::Main]);
    for seed in 0..3 {
        let mut world = converged_world(seed, generated(12, 3, 1));
        let own = world.sets_on(&name("l1-agg-1"));
        world.kill(&name("l1-agg-1"));
        world.run_for(10 * SECOND_US);
        world.restart(&name("l1-agg-1"));
        let returned_us = world.now_us();
        world.run_for(30 * SECOND_US);
        assert_eq!(world.faults_of_state(), [""; 0]);
        assert_eq!(world.lost_samples(returned_us), [""; 0]);
        assert_eq!(world.sets_on(&name("l1-agg-1")), own);
        for (.., handover) in world.history.events_of::<HandoverComplete>().filter(|(at_us, ..)| *at_us > returned_us) {
            assert_eq!(handover.moving.to, "l1-agg-1", "only its own sets must move");
        }
        assert_eq!(world.history.violations, []);
        world.assert_converges();
    }
}

#[test]
fn producers_return_once_the_downstream_aggregator_has_reconnected() {
    use_variants(&[Variant::Peers]);
    use_versions(&[LdmsVersion::Main]);
    let mut cluster = generated(12, 3, 1);
    for producer in cluster.groups.values_mut().flat_map(|group| group.producers.values_mut()) {
        producer.reconnect = Interval::from_us(20_000_000);
    }
    let top = cluster.daemons[&name("l2-agg-1")].host.clone();
    let mut world = converged_world(1, cluster);
    world.kill(&name("l1-agg-1"));
    world.run_for(5 * SECOND_US);
    world.restart(&name("l1-agg-1"));
    let returned_us = world.now_us();
    world.run_for(40 * SECOND_US);
    assert_eq!(world.faults_of_state(), [""; 0]);
    let mut downstream_sets = 0;
    for ((_, instance), times) in world.history.series.iter().filter(|((host, _), _)| *host == top) {
        let gaps = times.windows(2).filter(|pair| pair[1] > returned_us && pair[1] - pair[0] > 2 * SECOND_US);
        assert_eq!(gaps.count(), 0, "{instance}");
        downstream_sets += 1;
    }
    assert_eq!(downstream_sets, 12);
    world.assert_converges();
}

#[test]
fn storing_aggregator_restarted_during_upstream_handover_keeps_all_sets() {
    use_variants(&[Variant::Peers, Variant::Advertise, Variant::Aliased, Variant::Sets]);
    for quarters in (8..32).step_by(5) {
        let mut world = converged_on(LdmsVersion::Main, quarters, generated(12, 3, 1));
        world.kill(&name("l1-agg-1"));
        world.run_for(10 * SECOND_US);
        world.restart(&name("l1-agg-1"));
        world.run_for(quarters * SECOND_US / 4);
        world.kill(&name("l2-agg-1"));
        world.restart(&name("l2-agg-1"));
        // In every second run, the storing aggregator responds slowly.
        world.slow_down(&name("l2-agg-1"), quarters % 2 * 2_500_000);
        world.run_for(20 * SECOND_US);
        world.slow.clear();
        world.run_for(40 * SECOND_US);
        assert_eq!(world.faults_of_state(), [""; 0], "after {quarters}/4 s");
        assert_eq!(world.verdict().0, Verdict::Ok, "after {quarters}/4 s");
        world.assert_converges();
    }
}

#[test]
fn hung_aggregator_that_resumes_keeps_nothing_and_stops_nothing_early() {
    use_variants(&[Variant::Peers, Variant::Advertise, Variant::Aliased, Variant::Sets]);
    for seed in 0..3 {
        let mut world = converged_on(LdmsVersion::Main, seed, fixture("basic-current"));
        let hung_us = world.now_us();
        world.hang(&name("l1-agg-1"));
        world.run_for(5 * SECOND_US);
        world.resume(&name("l1-agg-1"));
        world.run_for(3 * SECOND_US);
        let stops = world.history.commands_since(hung_us).filter(|sent| sent.command.verb == Verb::PrdcrStop);
        // The downstream aggregator has closed its connection to the hung aggregator in the meantime.
        let may_stop = ["l1-agg-1", "l2-agg"].map(name);
        assert!(stops.map(|sent| &sent.daemon).all(|daemon| may_stop.contains(daemon)));
        world.run_for(40 * SECOND_US);
        assert_eq!(world.faults_of_state(), [""; 0]);
        assert_eq!(world.history.violations, []);
        world.assert_converges();
    }
}

#[test]
fn daemon_that_crashes_when_configured_is_skipped_until_the_next_edit() {
    use_variants(&[Variant::Sets]);
    use_versions(&[LdmsVersion::Main]);
    let mut world = converged_world(1, generated(12, 3, 1));
    let crashing = name("l1-agg-2");
    // The first crash does not count, because the daemon had been running for a while.
    for _ in 0..5 {
        world.kill(&crashing);
        world.restart(&crashing);
        world.run_for(SECOND_US);
    }
    let crash_loops = world.history.reported::<CrashLoop>();
    assert_matches!(crash_loops[..], [CrashLoop { daemon, crashes: 4, .. }] if *daemon == crashing);
    let reported_us = world.now_us();
    world.run_for(8 * SECOND_US);
    let sent_since = |world: &World, since_us| {
        world
            .history
            .commands_since(since_us)
            .filter(|sent| sent.daemon == crashing && !sent.command.verb.is_query())
            .count()
    };
    assert_eq!(sent_since(&world, reported_us), 0);
    assert_eq!(running(&mut world, "l1-agg-[1-3]").0.len(), 12, "others collect everything meanwhile");
    world.configure(generated(11, 3, 1));
    world.run_for(SECOND_US);
    assert!(sent_since(&world, reported_us) > 0);
    world.run_for(60 * SECOND_US);
    assert_eq!(world.faults_of_state(), [""; 0]);
    world.assert_converges();
}

#[test]
fn flapping_aggregator_moves_its_producers_only_a_few_times() {
    use_variants(&[Variant::Advertise]);
    use_versions(&[LdmsVersion::V45]);
    let mut world = converged_world(1, fixture("basic-current"));
    let flapping = name("l1-agg-2");
    for _ in 0..60 {
        world.kill(&flapping);
        world.run_for(SECOND_US);
        world.restart(&flapping);
        world.run_for(9 * SECOND_US);
    }
    let moves = world.history.count::<HandoverStarted>();
    // Each recovery causes two handovers, and the first few recoveries do not count as flapping.
    assert!((1..=8).contains(&moves), "{moves} moves in ten minutes");
    let size = world.controller_size();
    assert!(size < 300_000, "the controller has grown to {size}");
    world.run_for(400 * SECOND_US);
    assert_eq!(world.faults_of_state(), [""; 0]);
    assert_eq!(world.history.violations, []);
    assert_eq!(world.end(), [""; 0]);
}

#[test]
fn refused_command_is_reported_once_rarely_retried_and_blocks_nothing() {
    use_variants(&[Variant::Advertise]);
    for verb in [Verb::StrgpAdd, Verb::UpdtrAdd, Verb::Load] {
        let mut world = World::new(1, LdmsVersion::Main, fixture("basic-current"));
        let refusing = name("l2-agg");
        world.refuse(&refusing, verb);
        world.start_maestro();
        world.run_for(120 * SECOND_US);

        let refused = world.history.commands.iter().filter(|sent| sent.refused);
        let commands: Vec<String> = refused.map(|sent| sent.command.to_string()).collect();
        for command in commands.iter().collect::<BTreeSet<_>>() {
            let tries = commands.iter().filter(|tried| *tried == command).count();
            assert!((5..=8).contains(&tries), "{command}: {tries} tries in two minutes");
        }
        assert!(world.history.count::<CommandRejected>() >= 1);
        let (of_producer, _) = running(&mut world, "l2-agg");
        assert_eq!(of_producer.len(), 3, "producers run in spite of {verb}");
        let others = world.faults_of_state();
        assert!(!others.is_empty() && others.iter().all(|fault| fault.contains("l2-agg")), "{others:?}");

        world.accept(&refusing);
        world.run_for(100 * SECOND_US);
        assert_eq!(world.faults_of_state(), [""; 0]);
        assert_eq!(world.history.violations, []);
        world.assert_converges();
    }
}

#[test]
fn aggregator_that_refuses_to_store_is_drained_while_another_stores() {
    use_variants(&[Variant::Aliased]);
    for verb in [Verb::StrgpAdd, Verb::Load] {
        let two = TREE.replace("names: top, hosts: top", r#"names: "top-[1-2]", hosts: "t-[1-2]""#);
        let two = two
            .replace("names: top-ep", r#"names: "top-[1-2]-ep""#)
            .replace("daemons: top,", r#"daemons: "top-[1-2]","#);
        let mut world = World::new(1, LdmsVersion::Main, read(&two));
        let refusing = name("top-2");
        world.refuse(&refusing, verb);
        world.start_maestro();
        let collected = |world: &mut World| running(world, "top-[1-2]").1.get(&refusing).copied().unwrap_or(0);
        world.run_for(50 * SECOND_US);
        assert!(collected(&mut world) > 0, "{verb}: the rejection may be transient");
        assert_eq!(world.verdict().0, Verdict::Critical, "{verb}: rows are lost");
        world.run_for(40 * SECOND_US);
        assert_eq!((collected(&mut world), world.verdict().0), (0, Verdict::Warning), "{verb}");

        world.accept(&refusing);
        world.run_for(300 * SECOND_US);
        assert_eq!(collected(&mut world), 0, "{verb}: it must stay drained for a while");
        world.run_for(400 * SECOND_US);
        assert!(collected(&mut world) > 0, "{verb}");
        assert_eq!(world.verdict().0, Verdict::Ok, "{verb}");

        world.fill_disk(&refusing);
        world.run_for(30 * SECOND_US);
        assert_eq!(collected(&mut world), 0, "its disk is full");
        assert_eq!(world.end(), [""; 0]);
    }
}

#[test]
fn failed_listen_address_is_not_reported_as_working_until_it_works() {
    use_variants(&[Variant::Sets]);
    let (daemon, port) = (name("l1-agg-1"), 10_777);
    let mut cluster = fixture("basic-current");
    let endpoints = &mut cluster.daemons.get_mut(&daemon).unwrap().endpoints;
    let control = endpoints[0].clone();
    endpoints.push(Endpoint { name: name("further"), port, maestro_comm: false, ..control });
    let mut world = World::new(1, LdmsVersion::Main, cluster);
    world.network.taken_ports.insert(port);
    world.start_maestro();
    world.run_for(100 * SECOND_US);
    let subject = format!("listener sock:{port}");
    let counts = |world: &World| (world.history.count::<CommandRejected>(), world.history.count::<CommandAccepted>());
    assert_eq!(counts(&world), (1, 0));
    let rejected = world.history.reported::<CommandRejected>()[0];
    assert_eq!((rejected.daemons.first(), &rejected.subject), (Some(&daemon), &subject));
    assert_eq!(rejected.reply.code(), Some(8), "{rejected:?}");
    // The port is free again, but the daemon can listen on it only after a restart.
    world.network.taken_ports.clear();
    world.run_for(100 * SECOND_US);
    assert_eq!(counts(&world), (1, 0));
    world.kill(&daemon);
    world.run_for(SECOND_US);
    world.restart(&daemon);
    let begin_us = world.now_us();
    world.run_for(20 * SECOND_US);
    assert_eq!(counts(&world), (1, 1));
    let accepted = world.history.reported::<CommandAccepted>()[0];
    assert_eq!((&accepted.daemon, &accepted.subject), (&daemon, &subject));
    let is_tried = |sent: &&Sent| sent.daemon == daemon && sent.command.verb == Verb::Listen;
    assert_eq!(world.history.commands_since(begin_us).filter(is_tried).count(), 1);
    world.assert_converges();
}

/// Maps each advertised producer to the aggregators on which it is started.
fn advertised(world: &mut World, aggregators: &[&str]) -> BTreeMap<Name, Vec<Name>> {
    let mut owners: BTreeMap<Name, Vec<Name>> = BTreeMap::new();
    for aggregator in aggregators.iter().map(|aggregator| name(aggregator)) {
        if !world.is_up(&aggregator) {
            continue;
        }
        for (producer, found) in world.producers_on(&aggregator) {
            let owners = owners.entry(producer).or_default();
            if found.state.is_started() {
                owners.push(aggregator.clone());
            }
        }
    }
    owners
}

#[test]
fn advertised_daemons_are_distributed_fail_over_and_return() {
    use_variants(&[Variant::Advertise, Variant::Aliased, Variant::Sets, Variant::Peers]);
    use_versions(&[LdmsVersion::V45, LdmsVersion::Main]);
    const AGGREGATORS: [&str; 3] = ["l1-agg-1", "l1-agg-2", "l1-agg-3"];
    for seed in 0..3 {
        let mut world = converged_world(seed, fixture("advertise-current"));
        let first = advertised(&mut world, &AGGREGATORS);
        assert_eq!(first.len(), 6, "{first:?}");
        assert!(first.values().all(|owners| owners.len() == 1), "{first:?}");
        world.assert_spread("l1-agg-[1-3]", &[4; 3]);

        world.kill(&name("l1-agg-2"));
        world.run_for(SECOND_US);
        let lost = advertised(&mut world, &AGGREGATORS);
        assert!(lost.values().all(|owners| owners.len() == 1), "{lost:?}");
        world.assert_spread("l1-agg-[1-3]", &[6; 2]);
        for (producer, owners) in first.iter().filter(|(_, owners)| owners[0] != name("l1-agg-2")) {
            assert_eq!(lost[producer], *owners, "producers of healthy aggregators must not move");
        }
        world.run_for(10 * SECOND_US);

        world.restart(&name("l1-agg-2"));
        let returned_us = world.now_us();
        world.run_for(30 * SECOND_US);
        let back = advertised(&mut world, &AGGREGATORS);
        assert!(back.values().all(|owners| owners.len() == 1), "{back:?}");
        world.assert_spread("l1-agg-[1-3]", &[4; 3]);
        assert_eq!(world.lost_samples(returned_us), [""; 0]);
        assert_eq!(world.faults_of_state(), [""; 0]);

        let begin_us = world.now_us();
        world.start_maestro();
        world.run_for(20 * SECOND_US);
        assert_eq!(advertised(&mut world, &AGGREGATORS), back, "a restart of maestro moves nothing");
        assert_eq!(sent(&world, 0, Verb::AdvertiserStop), [].into(), "no advertisement was rejected");
        let sent = world.history.commands_since(begin_us);
        let moved = sent.filter(|sent| matches!(sent.command.verb, Verb::PrdcrStop | Verb::PrdcrStartRegex));
        assert_eq!(moved.count(), 0);
        world.assert_converges();
    }
}
