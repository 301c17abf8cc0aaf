//! Tests daemons that keep their name but move to another host or IP address.

use std::collections::BTreeSet;

use maestro::config::model::Cluster;
use maestro::ldmsd::{Attribute, Command, Verb};
use maestro::report::catalog::collection::CollectionObstacle;
use maestro::report::catalog::events::reconfiguration::DaemonsRemoved;
use maestro::report::status::Verdict;
use maestro::simulation::daemon::LdmsVersion;

use crate::harness::clusters::{TREE, generated, read};
use crate::harness::faults::FaultKind;
use crate::harness::scenarios::{converged_world, name, sent};
use crate::harness::variants::{Variant, in_each, not_in, use_variants, use_versions};
use crate::harness::world::{SECOND_US, World};

#[test]
fn advertiser_is_followed_to_a_new_host_and_back() {
    use_versions(&[LdmsVersion::V45]);
    in_each(&Variant::ADVERTISING, || {
        let (mut world, node) = (converged_world(1, read(TREE)), name("node-1"));
        for host in ["spare", "h-1"] {
            world.network.host_names.insert(host.to_owned(), world.variant.host_name(host));
            world.configure_at(&node, host);
            world.run_for(40 * SECOND_US);
            let begin_us = world.now_us();
            world.run_for(10 * SECOND_US);
            let fetched = world.history.collected_us.iter().filter(|(_, at_us)| **at_us > begin_us);
            let mut producers: BTreeSet<&str> =
                fetched.filter_map(|((_, producer), _)| producer.split(':').next()).collect();
            producers.retain(|producer| producer.contains("spare") || producer.contains("h-1"));
            assert_eq!(Vec::from_iter(producers), [world.variant.host_name(host)]);
            assert_eq!(world.verdict(), (Verdict::Ok, "All 6 producers are collected".to_owned()));
        }
        world.skip_convergence_check();
    });
}

#[test]
fn daemon_at_a_new_address_is_fully_configured() {
    use_variants(&[Variant::Peers]);
    use_versions(&[LdmsVersion::V45]);
    for (aggregators, daemon, host) in [(1, "l1-agg-1", "agg-1"), (2, "l1-agg-1", "agg-1"), (2, "sampler-1", "node-1")]
    {
        for is_old_daemon_alive in [false, true] {
            let mut world = converged_world(1, generated(6, aggregators, 1));
            if !is_old_daemon_alive {
                world.kill(&name(daemon));
                world.run_for(5 * SECOND_US);
            }
            let moved_us = world.now_us();
            world.configure_at(&name(daemon), "spare");
            world.run_for(20 * SECOND_US);
            let case = format!("{daemon} of {aggregators}, old daemon alive: {is_old_daemon_alive}");
            assert_eq!(world.faults_of_state(), [""; 0], "{case}");
            let removals = world.history.events_of::<DaemonsRemoved>().filter(|(at_us, ..)| *at_us >= moved_us);
            let removed: Vec<String> = removals.map(|(_, _, removed)| removed.labels.folded()).collect();
            assert_eq!(removed, [format!("{host}:10002")], "{case}");
            world.assert_converges();
        }
    }
}

/// Returns the `prdcr_add` commands for a daemon's host that were sent since `since_us`.
fn producer_additions(world: &World, daemon: &str, since_us: u64) -> Vec<Command> {
    let sent = world.history.commands_since(since_us).map(|sent| &sent.command);
    let host = Some(world.host(&name(daemon)));
    sent.filter(|command| command.verb == Verb::PrdcrAdd && command.get(Attribute::Host) == host).cloned().collect()
}

/// Restarts `node-2` while the name servers are down, and asserts that `node-1`, on the same aggregator, loses no
/// sample.
fn assert_restart_needs_no_name_server(world: &mut World) {
    world.network.name_servers_down = true;
    let begin_us = world.now_us();
    world.kill(&name("node-2"));
    world.run_for(5 * SECOND_US);
    world.restart(&name("node-2"));
    world.run_for(30 * SECOND_US);
    assert!(!world.is_hung(&name("agg-1")), "the aggregator waits for a name server");
    let missing = world.samples_missing(begin_us);
    assert!(missing.iter().all(|set| set.contains("node-2")), "{missing:?}");
    assert_eq!(world.samples_missing(world.now_us() - 10 * SECOND_US), [""; 0], "node-2 is collected again");
}

#[test]
fn readdressed_host_is_collected_and_producers_re_created_once_per_move() {
    use_variants(&[Variant::Peers]);
    not_in(&Variant::ADVERTISING, "an aggregator does not connect to the address of an advertised producer");
    for version in [LdmsVersion::Main, LdmsVersion::V45, LdmsVersion::V44] {
        for daemon in ["sampler-1", "l1-agg-1"] {
            let mut world = World::new(1, version, generated(6, 2, 1));
            world.start_maestro();
            world.run_for(20 * SECOND_US);
            // maestro restarts while the host is down, and must still detect the address change.
            world.kill(&name(daemon));
            world.run_for(5 * SECOND_US);
            world.start_maestro();
            world.run_for(5 * SECOND_US);
            let collectors = if daemon == "sampler-1" { 2 } else { 1 };
            for moves in 1..=3 {
                let moved_us = world.now_us();
                world.readdress(&name(daemon));
                world.run_for(30 * SECOND_US);
                assert_eq!(world.faults_of_state(), [""; 0], "{daemon} on {version:?}, move {moves}");
                assert_eq!(producer_additions(&world, daemon, moved_us).len(), collectors, "{daemon} on {version:?}");
            }
            world.assert_converges();
        }
    }
}

#[test]
fn readdressed_host_does_not_make_its_aggregator_depend_on_dns() {
    use_variants(&[Variant::Advertise]);
    use_versions(&[LdmsVersion::Main]);
    let mut world = converged_world(1, read(TREE));
    world.readdress(&name("node-2"));
    world.run_for(30 * SECOND_US);
    assert_restart_needs_no_name_server(&mut world);
    world.assert_converges();
}

/// The aggregator has connected to the new address before maestro notices the move.
#[test]
fn producer_with_the_new_address_is_not_re_created_at_a_later_restart() {
    use_variants(&[Variant::Sets]);
    use_versions(&[LdmsVersion::Main]);
    not_in(&Variant::ADVERTISING, "an aggregator does not connect to the address of an advertised producer");
    let mut world = converged_world(1, read(TREE));
    world.cut(&name("node-2"), true);
    world.readdress(&name("node-2"));
    world.kill(&name("agg-1"));
    world.restart(&name("agg-1"));
    world.run_for(60 * SECOND_US);
    world.heal(&name("node-2"));
    world.run_for(120 * SECOND_US);
    assert_restart_needs_no_name_server(&mut world);
    world.assert_converges();
}

/// After a restart, the connection to the previous address can only lead to another daemon.
#[test]
fn connection_to_a_previous_address_is_kept_unless_the_daemon_has_restarted() {
    use_variants(&[Variant::Peers]);
    use_versions(&[LdmsVersion::V45]);
    not_in(&Variant::ADVERTISING, "an aggregator does not connect to the address of an advertised producer");
    for has_restarted in [true, false] {
        let (mut world, node) = (converged_world(1, read(TREE)), name("node-2"));
        world.cut(&node, true);
        if has_restarted {
            world.kill(&node);
            world.restart(&node);
        }
        world.run_for(30 * SECOND_US);
        world.network.readdress("h-2");
        let moved_us = world.now_us();
        world.heal(&node);
        world.run_for(30 * SECOND_US);
        assert_eq!(sent(&world, moved_us, Verb::PrdcrStop).len(), usize::from(has_restarted));
        world.assert_converges();
    }
}

#[test]
fn readdressed_host_is_collected_when_the_resolver_cache_expires() {
    use_variants(&[Variant::Sets]);
    use_versions(&[LdmsVersion::V45]);
    let mut world = converged_world(1, read(TREE));
    world.network.cached_hosts.insert("h-2".to_owned());
    world.readdress(&name("node-2"));
    world.run_for(60 * SECOND_US);
    world.excuse_loss("node-2", 60);
    world.network.cached_hosts.clear();
    world.run_for(90 * SECOND_US);
    let missing = world.samples_missing(world.now_us() - 10 * SECOND_US);
    assert_eq!(missing, [""; 0]);
    // The stopped producers had got the previous address too.
    let owner = world.holder_of("agg-[1-3]", "node-2/meminfo");
    world.fail_over(&owner, FaultKind::Dead);
    world.judge().assert_passes();
}

#[test]
fn scouts_do_not_end_the_retries_for_a_resolver_that_caches_for_long() {
    use_variants(&[Variant::Peers]);
    use_versions(&[LdmsVersion::V45]);
    let mut world = converged_world(1, read(TREE));
    world.network.cached_hosts.insert("h-2".to_owned());
    world.readdress(&name("node-2"));
    world.run_for(30 * 60 * SECOND_US);
    world.network.cached_hosts.clear();
    world.run_for(10 * 60 * SECOND_US);
    assert_eq!(world.samples_missing(world.now_us() - 10 * SECOND_US), [""; 0]);
    world.skip_convergence_check();
}

#[test]
fn readdressed_host_is_collected_regardless_of_cache_ip() {
    use_variants(&[Variant::Sets]);
    use_versions(&[LdmsVersion::V45]);
    not_in(&Variant::ADVERTISING, "an aggregator does not connect to the address of an advertised producer");
    for (cache_ip, expected_additions) in [("true", 3), ("false", 0)] {
        let mut world = converged_world(1, with_cache_ip(cache_ip));
        let moved_us = world.now_us();
        world.readdress(&name("node-2"));
        world.run_for(30 * SECOND_US);
        assert_eq!(world.faults_of_state(), [""; 0], "cache_ip: {cache_ip}");
        assert_eq!(producer_additions(&world, "node-2", moved_us).len(), expected_additions, "cache_ip: {cache_ip}");
        world.assert_converges();
    }
}

fn with_cache_ip(value: &str) -> Cluster {
    let peers = r#"endpoints: "node-[1-6]-ep","#;
    read(&TREE.replace(peers, &format!("{peers} cache_ip: {value},")))
}

/// Earlier releases added producers with `cache_ip=false` after a move, and recorded that like a configured value.
#[test]
fn unconfigured_cache_ip_is_removed_once_the_producer_disconnects() {
    use_variants(&[Variant::Peers]);
    use_versions(&[LdmsVersion::Main]);
    not_in(&Variant::ADVERTISING, "an aggregator does not connect to the address of an advertised producer");
    let mut world = converged_world(1, with_cache_ip("false"));
    world.stop_maestro();
    world.configure(read(TREE));
    let upgraded_us = world.now_us();
    world.start_maestro();
    world.run_for(30 * SECOND_US);
    assert_eq!(sent(&world, upgraded_us, Verb::PrdcrStop), [].into(), "connected producers keep running");
    assert_eq!(producer_additions(&world, "node-2", upgraded_us).len(), 2, "the stopped producers are re-created");

    world.kill(&name("node-2"));
    world.run_for(5 * SECOND_US);
    world.restart(&name("node-2"));
    world.drain(&name("agg-3"));
    world.run_for(30 * SECOND_US);
    for node in ["node-2", "node-6"] {
        let added = producer_additions(&world, node, upgraded_us);
        assert!(added.len() == 3 && added.iter().all(|add| add.get(Attribute::CacheIp).is_none()), "{added:?}");
    }
    assert_restart_needs_no_name_server(&mut world);
    world.assert_converges();
}

#[test]
fn unreachable_readdressed_host_is_reported_and_retries_are_limited() {
    use_variants(&[Variant::Sets]);
    not_in(&Variant::ADVERTISING, "an aggregator does not connect to the address of an advertised producer");
    let mut world = World::new(1, LdmsVersion::Main, generated(2, 1, 0));
    world.network.deaf.insert("node-1".to_owned());
    world.start_maestro();
    world.run_for(20 * SECOND_US);
    let moved_us = world.now_us();
    world.readdress(&name("sampler-1"));
    world.run_for(320 * SECOND_US);
    let missing: Vec<_> = world.status().groups.into_iter().flat_map(|group| group.uncollected).collect();
    let has_expected_cause =
        missing.iter().all(|entry| entry.cause_key == CollectionObstacle::SourceUnreachable.name());
    assert!(missing.len() == 1 && has_expected_cause, "{missing:?}");
    world.run_for(3_700 * SECOND_US);
    assert_eq!(producer_additions(&world, "sampler-1", moved_us).len(), 9, "one for the move, and eight retries");
    let begin_us = world.now_us();
    world.run_for(2_000 * SECOND_US);
    assert_eq!(world.sent_since(begin_us), [""; 0]);
    world.excuse_loss("sampler-1", 6_040);
    world.assert_converges();
}

#[test]
fn new_aggregator_does_not_inherit_the_backoff_of_its_predecessor() {
    use_variants(&[Variant::Sets]);
    use_versions(&[LdmsVersion::Main]);
    let mut world = converged_world(1, generated(6, 2, 1));
    let aggregator = name("l1-agg-1");
    // After six failures, the old host has a backoff of 40 s.
    for _ in 0..6 {
        world.kill(&aggregator);
        world.run_for(5 * SECOND_US);
        world.restart(&aggregator);
        world.run_for(5 * SECOND_US);
    }

    world.configure_at(&aggregator, "spare");
    world.run_for(20 * SECOND_US);

    world.assert_spread("l1-agg-[1-2]", &[3, 3]);
    assert_eq!(world.faults_of_state(), [""; 0]);
    world.assert_converges();
}

#[test]
fn former_host_of_an_advertiser_can_become_another_daemon() {
    use_versions(&[LdmsVersion::V45]);
    in_each(&[Variant::Advertise], || {
        let mut world = converged_world(1, read(TREE));
        for (daemon, host) in [("node-1", "spare"), ("node-2", "h-1")] {
            world.configure_at(&name(daemon), host);
            world.run_for(40 * SECOND_US);
        }
        world.network.kill("h-2");
        world.run_for(40 * SECOND_US);
        assert_eq!(world.verdict(), (Verdict::Ok, "All 6 producers are collected".to_owned()));
        world.skip_convergence_check();
    });
}
