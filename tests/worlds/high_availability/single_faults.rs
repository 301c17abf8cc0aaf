//! Tests the guarantees that hold after a single fault in a world with several maestro instances.

use std::collections::BTreeSet;

use maestro::ha::Role;
use maestro::ldmsd::{Attribute, Verb};
use maestro::report::status::Verdict;
use maestro::simulation::daemon::LdmsVersion;
use maestro::util::Name;

use crate::harness::clusters::{TREE, fixture, generated, read};
use crate::harness::faults::FaultKind;
use crate::harness::history::Sent;
use crate::harness::instances::fake_etcd::FakeEtcd;
use crate::harness::instances::faults::PeerFault;
use crate::harness::scenarios::{name, running, without_messages, without_streams};
use crate::harness::variants::{Variant, as_written, use_variants};
use crate::harness::world::{MS_US, SECOND_US, World};

/// Returns a converged world with three instances.
fn converged_instances(seed: u64) -> World {
    let mut world = World::new(seed, LdmsVersion::Main, fixture("basic-current"));
    world.start_instances(3);
    world.run_for(20 * SECOND_US);
    assert_eq!(world.faults_of_state(), [""; 0]);
    assert_eq!(leaders(&mut world).len(), 1);
    world
}

fn leaders(world: &mut World) -> Vec<usize> {
    (1..=3).filter(|instance| world.role_of(*instance) == Some(Role::Leader)).collect()
}

fn leader(world: &mut World) -> usize {
    let leaders = leaders(world);
    assert_eq!(leaders.len(), 1);
    leaders[0]
}

/// Returns the commands that started or stopped producers since `since_us`.
fn moves(world: &World, since_us: u64) -> Vec<String> {
    let is_move = |sent: &&Sent| {
        matches!(sent.command.verb, Verb::PrdcrStart | Verb::PrdcrStartRegex | Verb::PrdcrStop | Verb::PrdcrStopRegex)
    };
    world.history.commands_since(since_us).filter(is_move).map(|s| format!("{}: {}", s.daemon, s.command)).collect()
}

/// Asserts that each first-level producer runs on exactly one aggregator.
fn all_collected_once(world: &mut World) {
    let (of_producer, _) = running(world, "l1-agg-[1-3]");
    let samplers: BTreeSet<Name> = of_producer.keys().map(|producer| world.daemon_of(producer)).collect();
    assert!(samplers.len() == 8 && of_producer.values().all(|count| *count == 1), "{of_producer:?}");
}

fn at_home_and_nothing_lost(world: &mut World, since_us: u64) {
    assert_eq!(world.faults_of_state(), [""; 0]);
    assert_eq!(world.lost_samples(since_us), [""; 0]);
    assert_eq!(world.history.violations, []);
}

#[test]
fn leader_manages_all_aggregators_and_each_instance_a_sampler_block() {
    use_variants(&[Variant::Sets]);
    let mut world = converged_instances(1);
    let leader = leader(&mut world);
    let mut all = BTreeSet::new();
    for instance in 1..=3 {
        world.switch_to(instance);
        let mine = world.controller_here().unwrap().shard().daemons.clone().unwrap();
        let (samplers, aggregators): (Vec<&Name>, Vec<&Name>) = mine.iter().partition(|name| name.contains("sampler"));
        assert_eq!(samplers.len(), [3, 3, 2][instance - 1], "{mine:?}");
        assert_eq!(aggregators.len(), if instance == leader { 4 } else { 0 }, "{mine:?}");
        assert!(world.agents.keys().eq(&mine));
        all.extend(mine);
    }
    assert_eq!(all.len(), 12);
    world.assert_converges();
}

#[test]
fn instances_that_start_together_configure_each_daemon_from_one_instance() {
    use_variants(&[Variant::Peers, Variant::Advertise, Variant::Aliased, Variant::Sets]);
    for late_ms in (0..=400).step_by(50) {
        let mut world = World::new(late_ms, LdmsVersion::Main, fixture("basic-current"));
        let begin_us = world.now_us();
        world.etcd = Some(FakeEtcd::new(3));
        world.start_instance(1);
        world.start_instance(2);
        world.run_for(late_ms * MS_US);
        world.start_instance(3);
        world.run_for(10 * SECOND_US);
        assert_eq!(world.faults_of_state(), [""; 0]);
        let commands: Vec<Sent> = world.history.commands_since(begin_us).cloned().collect();
        for sent in &commands {
            world.switch_to(sent.instance);
            let is_owner = world.controller_here().unwrap().shard().has(&sent.daemon);
            assert!(is_owner, "{late_ms} ms: instance {} has sent {}: {}", sent.instance, sent.daemon, sent.command);
        }
        world.assert_converges();
    }
}

#[test]
fn new_leader_sends_nothing_however_the_previous_one_stopped() {
    use_variants(&[Variant::Peers, Variant::Advertise, Variant::Aliased, Variant::Sets]);
    for (seed, resigns) in [(1, false), (2, true), (3, false), (4, true)] {
        let mut world = converged_instances(seed);
        let begin_us = world.now_us();
        let first = leader(&mut world);
        world.stop_instance(first, resigns);
        world.run_for(if resigns { SECOND_US / 5 } else { 4 * SECOND_US });
        let second = leader(&mut world);
        assert_ne!(first, second);
        world.run_for(20 * SECOND_US);
        world.start_instance(first);
        world.run_for(20 * SECOND_US);
        assert_eq!(leader(&mut world), second, "a restarted instance must become a follower");
        let sent = world.history.commands_since(begin_us).map(|s| format!("{}: {}", s.daemon, s.command));
        assert_eq!(sent.collect::<Vec<_>>(), [""; 0], "a takeover must not resend commands");
        at_home_and_nothing_lost(&mut world, begin_us);
        world.assert_converges();
    }
}

#[test]
fn paused_leader_finds_its_successor_on_resume_and_sends_nothing() {
    use_variants(&[Variant::Sets, Variant::Peers, Variant::Advertise, Variant::Aliased]);
    for seed in 0..3 {
        let mut world = converged_instances(seed);
        let first = leader(&mut world);
        world.pause(first);
        world.run_for(4 * SECOND_US);
        // An aggregator fails during the pause. The previous leader must not act on that failure when it resumes.
        world.kill(&name("l1-agg-2"));
        world.run_for(6 * SECOND_US);
        let woken_us = world.now_us();
        world.wake(first);
        world.run_for(30 * MS_US);
        let by_woken = world.history.commands_since(woken_us).filter(|sent| sent.instance == first);
        assert_eq!(by_woken.count(), 0);
        world.run_for(SECOND_US);
        assert_ne!(leader(&mut world), first);
        world.restart(&name("l1-agg-2"));
        world.run_for(40 * SECOND_US);
        at_home_and_nothing_lost(&mut world, woken_us);
        world.assert_converges();
    }
}

#[test]
fn failover_takes_half_a_second_whichever_instance_has_the_aggregator() {
    use_variants(&[Variant::Peers]);
    for aggregator in ["l1-agg-1", "l1-agg-2", "l1-agg-3"] {
        let mut world = converged_instances(1);
        let (before, _) = running(&mut world, "l1-agg-[1-3]");
        world.kill(&name(aggregator));
        world.run_for(500 * MS_US);
        assert_eq!(running(&mut world, "l1-agg-[1-3]").0, before);
        world.run_for(10 * SECOND_US);
        world.assert_spread("l1-agg-[1-3]", &[8, 8]);
        let returned_us = world.now_us();
        world.restart(&name(aggregator));
        world.run_for(30 * SECOND_US);
        at_home_and_nothing_lost(&mut world, returned_us);
        world.assert_converges();
    }
}

#[test]
fn joint_failure_of_leader_and_aggregator_costs_only_the_lease() {
    use_variants(&[Variant::Aliased, Variant::Sets, Variant::Peers, Variant::Advertise]);
    for seed in 0..3 {
        let mut world = converged_instances(seed);
        let first = leader(&mut world);
        world.kill(&name("l1-agg-1"));
        world.stop_instance(first, false);
        world.run_for(4 * SECOND_US);
        all_collected_once(&mut world);
        world.restart(&name("l1-agg-1"));
        let returned_us = world.now_us();
        world.run_for(30 * SECOND_US);
        at_home_and_nothing_lost(&mut world, returned_us);
        world.assert_converges();
    }
}

#[test]
fn instances_without_quorum_send_nothing() {
    use_variants(&[Variant::Peers, Variant::Advertise, Variant::Aliased, Variant::Sets]);
    for fault in 0..2 {
        let mut world = converged_instances(fault);
        let begin_us = world.now_us();
        if fault == 0 {
            world.inject_peer_fault(PeerFault::EtcdDown);
        } else {
            world.stop_instance(1, false);
            world.stop_instance(2, false);
        }
        world.run_for(4 * SECOND_US);
        world.kill(&name("l1-agg-2"));
        world.kill(&name("sampler-5"));
        world.run_for(20 * SECOND_US);
        world.restart(&name("sampler-5"));
        world.run_for(20 * SECOND_US);
        let sent: Vec<String> =
            world.history.commands_since(begin_us).map(|s| format!("{}: {}", s.daemon, s.command)).collect();
        assert_eq!(sent, [""; 0]);

        world.end_peer_faults();
        world.run_for(5 * SECOND_US);
        all_collected_once(&mut world);
        world.restart(&name("l1-agg-2"));
        let returned_us = world.now_us();
        world.run_for(40 * SECOND_US);
        at_home_and_nothing_lost(&mut world, returned_us);
        world.assert_converges();
    }
}

#[test]
fn partitioned_instance_sends_nothing_once_another_may_lead() {
    use_variants(&[Variant::Aliased, Variant::Sets, Variant::Peers, Variant::Advertise]);
    for seed in 0..3 {
        let mut world = converged_instances(seed);
        let first = leader(&mut world);
        world.inject_peer_fault(PeerFault::CutFromEtcd(first));
        world.run_for(3 * SECOND_US + 200 * MS_US);
        // The partitioned instance still reaches all its daemons, so it could react to this failure immediately.
        let begin_us = world.now_us();
        world.kill(&name("l1-agg-3"));
        world.run_for(10 * SECOND_US);
        assert_eq!(world.history.commands_since(begin_us).filter(|sent| sent.instance == first).count(), 0);
        all_collected_once(&mut world);
        world.restart(&name("l1-agg-3"));
        world.inject_peer_fault(PeerFault::ReachEtcd(first));
        let returned_us = world.now_us();
        world.run_for(40 * SECOND_US);
        at_home_and_nothing_lost(&mut world, returned_us);
        world.assert_converges();
    }
}

#[test]
fn leader_that_reaches_no_aggregator_resigns_and_nothing_moves() {
    use_variants(&[Variant::Aliased, Variant::Sets, Variant::Peers, Variant::Advertise]);
    for seed in 0..3 {
        let mut world = converged_instances(seed);
        let begin_us = world.now_us();
        let first = leader(&mut world);
        world.inject_peer_fault(PeerFault::Blind(first));
        world.run_for(30 * SECOND_US);
        let second = leader(&mut world);
        assert_ne!(first, second);
        assert_eq!(moves(&world, begin_us), [""; 0]);
        // The new leader handles failover.
        world.kill(&name("l1-agg-2"));
        world.run_for(500 * MS_US);
        all_collected_once(&mut world);
        world.restart(&name("l1-agg-2"));
        world.run_for(30 * SECOND_US);
        let seeing_us = world.now_us();
        world.inject_peer_fault(PeerFault::See(first));
        world.run_for(60 * SECOND_US);
        assert_eq!(leader(&mut world), first, "the longest-running instance must lead");
        assert_eq!(moves(&world, seeing_us), [""; 0]);
        at_home_and_nothing_lost(&mut world, seeing_us);
        world.assert_converges();
    }
}

#[test]
fn leader_that_reaches_no_aggregator_leads_until_its_peers_can_know() {
    use_variants(&[Variant::Sets]);
    let mut world = converged_instances(1);
    let begin_us = world.now_us();
    let first = leader(&mut world);
    world.etcd().is_full = true;
    world.inject_peer_fault(PeerFault::Blind(first));
    world.run_for(30 * SECOND_US);
    assert_eq!(leader(&mut world), first, "no other instance would take over");
    world.etcd().is_full = false;
    world.run_for(5 * SECOND_US);
    assert_ne!(leader(&mut world), first);
    assert_eq!(moves(&world, begin_us), [""; 0]);
    world.assert_converges();
}

#[test]
fn takeover_does_not_wait_for_etcd() {
    use_variants(&[Variant::Sets]);
    let mut world = converged_instances(1);
    world.inject_peer_fault(PeerFault::EtcdDown);
    world.run_for(SECOND_US);
    world.kill(&name("l1-agg-2"));
    world.run_for(100 * MS_US);
    all_collected_once(&mut world);
    world.inject_peer_fault(PeerFault::EtcdUp);
    world.restart(&name("l1-agg-2"));
    let returned_us = world.now_us();
    world.run_for(40 * SECOND_US);
    at_home_and_nothing_lost(&mut world, returned_us);
    world.assert_converges();
}

#[test]
fn restart_of_all_instances_moves_nothing() {
    use_variants(&[Variant::Aliased]);
    for aggregator_is_down in [false, true] {
        let mut world = converged_instances(1);
        if aggregator_is_down {
            world.kill(&name("l1-agg-3"));
            world.run_for(20 * SECOND_US);
        }
        let begin_us = world.now_us();
        for instance in 1..=3 {
            world.stop_instance(instance, false);
        }
        world.run_for(5 * SECOND_US);
        for instance in 1..=3 {
            world.start_instance(instance);
        }
        world.run_for(30 * SECOND_US);
        assert_eq!(moves(&world, begin_us), [""; 0]);
        assert_eq!(world.history.violations, []);
        world.assert_converges();
    }
}

#[test]
fn subscription_to_a_sampler_of_another_instance_survives_its_restart() {
    use_variants(&[Variant::Advertise, Variant::Aliased, Variant::Sets, Variant::Peers]);
    const AGGREGATORS: [&str; 2] = ["l1-agg-1", "l1-agg-2"];
    for seed in 0..6 {
        let mut world = World::new(seed, LdmsVersion::Main, fixture("streams-current"));
        world.start_instances(3);
        world.run_for(30 * SECOND_US);
        assert_eq!(world.faults_of_state(), [""; 0]);
        assert_eq!(without_streams(&mut world, &AGGREGATORS), [""; 0]);
        let leader = leader(&mut world);
        world.switch_to(leader);
        let is_anothers = |sampler: &&Name| !world.agents.contains_key(*sampler);
        let sampler = world.cluster.daemons.keys().find(is_anothers).unwrap().clone();
        let lost_us = world.now_us();
        world.kill(&sampler);
        world.run_for((seed % 8 + 1) * SECOND_US / 2);
        world.restart(&sampler);
        world.run_for(30 * SECOND_US);
        assert_eq!(world.faults_of_state(), [""; 0]);
        assert_eq!(without_streams(&mut world, &AGGREGATORS), [""; 0], "seed {seed}");
        assert_eq!(without_messages(&mut world, &AGGREGATORS), [""; 0], "seed {seed}");
        let stopped: BTreeSet<Option<&str>> = world
            .history
            .commands_since(lost_us)
            .filter(|sent| sent.command.verb == Verb::PrdcrStop)
            .map(|sent| sent.command.get(Attribute::Name))
            .collect();
        assert!(stopped.len() <= 1, "only the sampler's producer may reconnect: {stopped:?}");
        let begin_us = world.now_us();
        world.run_for(100 * SECOND_US);
        let sent = world.history.commands_since(begin_us).map(|s| format!("{}: {}", s.daemon, s.command));
        assert_eq!(sent.collect::<Vec<_>>(), [""; 0], "a converged world must send nothing");
        world.assert_converges();
    }
}

#[test]
fn restarting_samplers_raise_no_critical_alert() {
    use_variants(&[Variant::Peers]);
    let mut world = World::new(1, LdmsVersion::Main, generated(60, 5, 2));
    world.start_instances(3);
    world.run_for(60 * SECOND_US);
    let run = |world: &mut World, seconds: u64| {
        for _ in 0..5 * seconds {
            world.run_for(SECOND_US / 5);
            let (verdict, sentence) = world.verdict();
            assert_ne!(verdict, Verdict::Critical, "{sentence} after {} s", world.seconds());
        }
        world.verdict()
    };
    for sampler in [1, 60].map(|number| name(&format!("sampler-{number}"))) {
        world.kill(&sampler);
        assert_eq!(run(&mut world, 40), (Verdict::Warning, "1 of 60 producers is not collected".to_owned()));
        world.restart(&sampler);
        assert_eq!(run(&mut world, 20).0, Verdict::Ok);
    }
    world.assert_converges();
}

#[test]
fn removed_aggregator_hands_over_its_producers() {
    use_variants(&[Variant::Peers]);
    let mut world = converged_instances(1);
    let begin_us = world.now_us();
    let leaving = name("l1-agg-3");
    let mut cluster = (*world.cluster).clone();
    cluster.daemons.remove(&leaving);
    for group in cluster.groups.values_mut() {
        group.aggregators.retain(|aggregator| *aggregator != leaving);
        group.producers.retain(|_, producer| producer.daemon != leaving);
    }
    world.configure(cluster);
    world.run_for(30 * SECOND_US);
    assert_eq!(world.collected_on(&leaving), BTreeSet::new());
    at_home_and_nothing_lost(&mut world, begin_us);
    world.assert_converges();
}

#[test]
fn alike_samplers_are_published_together_and_a_cluster_at_rest_publishes_nothing() {
    as_written("instances exchange the weights of sets and the connections of advertisers");
    let bytes_for = |samplers| {
        let mut world = World::new(1, LdmsVersion::Main, generated(samplers, 5, 2));
        world.start_instances(3);
        world.run_for(30 * SECOND_US);
        let published_bytes = world.etcd().published_bytes;
        world.run_for(60 * SECOND_US);
        assert_eq!(world.etcd().published_bytes, published_bytes);
        world.skip_convergence_check();
        published_bytes
    };
    let (few, many) = (bytes_for(12), bytes_for(96));
    assert!(many < 2 * few, "{few} and {many}");
}

#[test]
fn samplers_that_are_off_suspend_no_instance() {
    use_variants(&[Variant::Peers]);
    for kind in [FaultKind::Dead, FaultKind::WithoutPower] {
        let mut world = World::new(1, LdmsVersion::V45, read(TREE));
        world.start_instances(3);
        world.run_for(20 * SECOND_US);
        let nodes: Vec<Name> = (1..=6).map(|number| name(&format!("node-{number}"))).collect();
        nodes.iter().for_each(|node| world.begin_fault(node, kind));
        for second in 0..90 {
            if second == 60 {
                nodes.iter().for_each(|node| world.recovers(node, kind));
            }
            world.run_for(SECOND_US);
            let reasons: Vec<String> = (1..=3).filter_map(|instance| world.inactivity_of(instance)).collect();
            assert_eq!(reasons, [""; 0], "{kind:?}, after {second} s");
        }
        // An updater whose fetches hung is deleted only after a backoff.
        world.run_for(30 * SECOND_US);
        world.assert_converges();
    }
}

#[test]
fn instance_whose_samplers_another_one_reaches_reports_its_isolation() {
    use_variants(&[Variant::Peers]);
    let mut world = converged_instances(1);
    let follower = leader(&mut world) % 3 + 1;
    world.inject_peer_fault(PeerFault::Blind(follower));
    world.run_for(30 * SECOND_US);
    assert!(world.inactivity_of(follower).is_some());
    world.inject_peer_fault(PeerFault::See(follower));
    world.run_for(30 * SECOND_US);
    assert_eq!(world.inactivity_of(follower), None);
    world.assert_converges();
}

#[test]
fn aggregators_that_advertise_themselves_belong_to_the_instance_of_their_downstream_group() {
    as_written("the aggregators advertise themselves, and the samplers do not matter");
    let pull = r#"peers: [ { endpoints: "agg-[1-3]-ep", reconnect: 1s,"#;
    let advertise = r#"samplers: [ { daemons: "agg-[1-3]", advertise: [ { to: top-ep } ] }, "#;
    let yaml = TREE.replace(pull, "prdcr_listen: [ { name: below,").replace("samplers: [ ", advertise);
    let mut world = World::new(1, LdmsVersion::V45, read(&yaml));
    world.start_instances(3);
    world.run_for(30 * SECOND_US);
    let leader = leader(&mut world);
    world.switch_to(leader);
    assert_eq!(world.status().groups.len(), 2);
    assert_eq!(world.verdict().0, Verdict::Ok);
    world.skip_convergence_check();
}

#[test]
fn instance_that_lost_its_lease_does_not_repeat_an_edit_that_another_has_applied() {
    use_variants(&[Variant::Peers]);
    for instance in 1..=3 {
        let mut world = World::new(1, LdmsVersion::V45, read(TREE));
        world.start_instances(3);
        world.run_for(20 * SECOND_US);
        world.inject_peer_fault(PeerFault::CutFromEtcd(instance));
        world.run_for(30 * SECOND_US);
        let edited_us = world.now_us();
        world.configure(read(&TREE.replace("{ schema: meminfo }", "{ schema: meminfo, component_id: 7 }")));
        world.run_for(30 * SECOND_US);
        let reloads = |world: &World| {
            world.history.commands_since(edited_us).filter(|sent| sent.command.verb == Verb::Term).count()
        };
        assert_eq!(reloads(&world), 6);

        world.inject_peer_fault(PeerFault::ReachEtcd(instance));
        world.run_for(60 * SECOND_US);
        assert_eq!(reloads(&world), 6, "each further reload loses samples");
        world.assert_converges();
    }
}
