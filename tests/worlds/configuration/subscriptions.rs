//! A subscription takes effect when its producer connects, provided that the source has enabled its services by then.

use std::collections::BTreeSet;

use maestro::config::model::Cluster;
use maestro::ldmsd::{Attribute, Command, Verb};
use maestro::report::catalog::daemon_settings::RemovalNeedsRestart;
use maestro::simulation::daemon::LdmsVersion;
use maestro::util::Name;

use crate::harness::clusters::fixture;
use crate::harness::scenarios::{converged_on, converged_world, name, sent, without_messages, without_streams};
use crate::harness::variants::{Variant, not_in, use_variants, use_versions};
use crate::harness::world::{SECOND_US, World};

#[test]
fn subscription_is_restored_after_a_daemon_returns_without_services() {
    use_variants(&[Variant::Sets, Variant::Peers]);
    use_versions(&[LdmsVersion::V45, LdmsVersion::Main]);
    not_in(&Variant::ADVERTISING, "it relies on the moment at which a configured producer reconnects");
    const AGGREGATORS: [&str; 2] = ["l1-agg-1", "l1-agg-2"];
    let mut reconnected = 0;
    for seed in 0..8 {
        let mut world = converged_world(seed, fixture("streams-current"));
        assert_eq!(without_streams(&mut world, &AGGREGATORS), [""; 0]);
        let sampler = name("sampler-2");
        world.kill(&sampler);
        world.run_for((seed % 8 + 1) * SECOND_US / 2);
        let returned_us = world.now_us();
        world.restart(&sampler);
        world.run_for(20 * SECOND_US);
        assert_eq!(world.faults_of_state(), [""; 0]);
        assert_eq!(without_streams(&mut world, &AGGREGATORS), [""; 0], "seed {seed}");
        assert_eq!(without_messages(&mut world, &AGGREGATORS), [""; 0], "seed {seed}");
        let stopped = sent(&world, returned_us, Verb::PrdcrStop);
        assert!(stopped.iter().all(|(_, producer)| producer == "node-2-10002"), "{stopped:?}");
        reconnected += stopped.len();

        let begin_us = world.now_us();
        world.start_maestro();
        world.run_for(20 * SECOND_US);
        assert_eq!(sent(&world, begin_us, Verb::PrdcrStop), BTreeSet::new(), "a new maestro leaves connections alone");
        world.assert_converges();
    }
    assert!((1..8).contains(&reconnected), "only producers that connected too early reconnect: {reconnected} of 8");
}

/// Returns the `streams-current` cluster without subscriptions, and with the stream and message services unset.
fn without_subscriptions() -> Cluster {
    let mut cluster = fixture("streams-current");
    cluster.groups.get_mut(&name("l1-agg-[1-2]")).unwrap().subscriptions.clear();
    for daemon in cluster.daemons.values_mut() {
        (daemon.stream_enable, daemon.msg_enable) = (None, None);
    }
    cluster
}

/// One reconnection costs each metric set up to three samples, and one more if its sampler was split.
#[track_caller]
fn assert_one_short_gap_at_most(world: &World, since_us: u64) {
    let stops = world.history.commands_since(since_us).filter(|sent| sent.command.verb == Verb::PrdcrStop);
    assert_eq!(stops.count(), sent(world, since_us, Verb::PrdcrStop).len(), "no producer may reconnect twice");
    let lost = world.lost_on(&["l1-agg-1", "l1-agg-2"].map(name), since_us - 2 * SECOND_US);
    assert!(lost.values().all(|samples| *samples <= 3 + u64::from(world.variant == Variant::Sets)), "{lost:?}");
}

#[test]
fn subscription_added_while_maestro_was_down_takes_effect() {
    use_variants(&[Variant::Advertise]);
    use_versions(&[LdmsVersion::V45]);
    let mut world = converged_world(1, without_subscriptions());
    world.stop_maestro();
    world.configure(fixture("streams-current"));
    let begin_us = world.now_us();
    world.start_maestro();
    world.run_for(20 * SECOND_US);
    assert_eq!(world.faults_of_state(), [""; 0]);
    assert_eq!(without_streams(&mut world, &["l1-agg-1", "l1-agg-2"]), [""; 0]);
    assert_eq!(without_messages(&mut world, &["l1-agg-1", "l1-agg-2"]), [""; 0]);
    assert_one_short_gap_at_most(&world, begin_us);
    world.assert_spread("l1-agg-[1-2]", &[4, 4]);
    let begin_us = world.now_us();
    world.start_maestro();
    world.run_for(20 * SECOND_US);
    assert_eq!(world.history.commands_since(begin_us).count(), 0, "the next maestro has nothing to do");
    world.assert_converges();
}

#[test]
fn subscriptions_counted_by_a_daemon_are_not_seen_as_foreign_commands() {
    use_variants(&[Variant::Peers, Variant::Advertise, Variant::Aliased, Variant::Sets]);
    for seed in 0..8 {
        let mut world = World::new(seed, LdmsVersion::Main, fixture("streams-current"));
        world.start_maestro();
        world.run_for(3 * SECOND_US);
        assert_eq!(world.faults_of_state(), [""; 0]);
        let settled_us = world.now_us();
        // Restart maestro once before the next probe of the samplers, and once long after it.
        for delay_us in [SECOND_US, 60 * SECOND_US] {
            world.run_for(delay_us);
            world.start_maestro();
            world.run_for(3 * SECOND_US);
        }
        // Advertised producers get their timers a little after the start.
        let sent =
            world.history.commands_since(settled_us).filter(|sent| sent.command.get(Attribute::Reconnect).is_none());
        assert_eq!(sent.map(|sent| sent.command.to_string()).collect::<Vec<_>>(), [""; 0], "seed {seed}");
        // After a failover, the new connections subscribe again, which increments the samplers' configuration counters.
        world.kill(&name("l1-agg-1"));
        world.run_for(20 * SECOND_US);
        let to_samplers = |world: &World| -> Vec<String> {
            let sent = world.history.commands_since(settled_us);
            sent.filter(|sent| sent.daemon.starts_with("sampler")).map(|sent| sent.command.to_string()).collect()
        };
        assert_eq!(to_samplers(&world), [""; 0], "seed {seed}");
        let stop = Command::new(Verb::Stop).with(Attribute::Name, "meminfo1");
        world.meddle(&name("sampler-2"), &stop);
        world.run_for(20 * SECOND_US);
        let sent = to_samplers(&world);
        assert!(
            sent.iter().any(|line| line.starts_with("start name=meminfo1")),
            "a foreign command must be detected: {sent:?}"
        );
        world.assert_converges();
    }
}

#[test]
fn removed_subscription_is_reported_once() {
    not_in(&[Variant::Sets], "the heavy sampler is then split, which ends the only connection of its aggregator");
    use_variants(&[Variant::Aliased]);
    use_versions(&[LdmsVersion::Main]);
    let mut world = converged_world(1, fixture("streams-current"));
    world.configure(without_subscriptions());
    world.run_for(20 * SECOND_US);
    let reported_removals = |world: &World| -> Vec<(Name, String)> {
        let removals = world.history.raised::<RemovalNeedsRestart>();
        let each = |removal: &&RemovalNeedsRestart| -> Vec<_> {
            removal.daemons.iter().map(|daemon| (daemon.clone(), removal.subject.clone())).collect()
        };
        removals.iter().flat_map(each).collect()
    };
    let first = reported_removals(&world);
    assert_eq!(first.len(), 2 * 3, "{first:#?}");
    let expected = (name("l1-agg-2"), "subscription stream kokkos-perf-data .*".to_owned());
    assert!(first.contains(&expected), "{first:#?}");
    world.run_for(100 * SECOND_US);
    assert_eq!(reported_removals(&world), first);
    // Restored subscriptions cause no further report. They are resent for producers that were added in the meantime.
    world.configure(fixture("streams-current"));
    world.run_for(20 * SECOND_US);
    assert_eq!(world.faults_of_state(), [""; 0]);
    assert_eq!(reported_removals(&world), first);
    world.assert_converges();
}

#[test]
fn subscription_added_to_the_configuration_takes_effect() {
    use_variants(&[Variant::Sets]);
    use_versions(&[LdmsVersion::Main]);
    let mut world = converged_world(1, without_subscriptions());
    let begin_us = world.now_us();
    world.configure(fixture("streams-current"));
    world.run_for(20 * SECOND_US);
    assert_eq!(world.faults_of_state(), [""; 0]);
    assert_eq!(without_streams(&mut world, &["l1-agg-1", "l1-agg-2"]), [""; 0]);
    assert_eq!(without_messages(&mut world, &["l1-agg-1", "l1-agg-2"]), [""; 0]);
    assert_one_short_gap_at_most(&world, begin_us);
    world.assert_spread("l1-agg-[1-2]", &[4, 4]);
    // Removing some subscriptions while the services stay enabled reconnects no producer.
    let begin_us = world.now_us();
    world.configure({
        let mut cluster = fixture("streams-current");
        cluster.groups.get_mut(&name("l1-agg-[1-2]")).unwrap().subscriptions.truncate(1);
        cluster
    });
    world.run_for(20 * SECOND_US);
    assert_eq!(sent(&world, begin_us, Verb::PrdcrStop), BTreeSet::new());
    world.assert_converges();
}

#[test]
fn status_tells_a_silent_subscription_from_one_that_cannot_be_read() {
    use_variants(&[Variant::Peers]);
    let known = |world: &World, aggregator: &str| {
        let status = world.status();
        let own =
            status.groups.iter().flat_map(|group| &group.aggregators).find(|each| each.name == *aggregator).unwrap();
        Vec::from_iter(own.subscriptions.iter().filter(|each| each.received.is_some()).map(|each| each.name.clone()))
    };
    for (version, expected) in
        [(LdmsVersion::V45, &["kokkos-perf-data"][..]), (LdmsVersion::Main, &["kokkos-perf-data", "darshan", "slurm"])]
    {
        let mut world = converged_on(version, 0, fixture("streams-current"));
        world.run_for(10 * SECOND_US);
        assert_eq!(known(&world, "l1-agg-1"), expected);
        world.kill(&name("l1-agg-1"));
        world.run_for(10 * SECOND_US);
        assert_eq!(known(&world, "l1-agg-1"), [""; 0]);
        assert_eq!(known(&world, "l1-agg-2"), expected);
        world.restart(&name("l1-agg-1"));
        world.assert_converges();
    }
}
