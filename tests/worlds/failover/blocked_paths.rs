//! An aggregator that responds to maestro but does not deliver is replaced, and gets its work back once it does.

use maestro::report::catalog::collection::DataPathBlocked;
use maestro::report::catalog::events::aggregator_drains::DrainComplete;
use maestro::report::catalog::events::failover::{
    BlockedProducersDelivered, BlockedProducersMoved, StuckSetsReconnect,
};
use maestro::report::status::Verdict;
use maestro::simulation::daemon::{Conditions, LdmsVersion, SetCosts};

use crate::harness::clusters::{Layout, edited, read};
use crate::harness::cuts::Direction;
use crate::harness::data_paths::resumption_us;
use crate::harness::faults::{Fault, FaultKind};
use crate::harness::instances::faults::PeerFault;
use crate::harness::scenarios::name;
use crate::harness::seeds::{Dice, run_random_worlds};
use crate::harness::shape::{SHAPE, Shape, names};
use crate::harness::timeline::{Incident, Time, Timeline, judge_timeline};
use crate::harness::variants::{Variant, use_variants};
use crate::harness::world::{MS_US, SECOND_US, World};

const DEFAULT_SEED_COUNT: usize = 16;
pub(super) const SITE: Shape = Shape { tops: 2, interval_us: 5 * SECOND_US, ..SHAPE };
pub(super) const UNPLUGGED: Fault = Fault::Daemon(FaultKind::WithoutDataNetwork);
pub(super) const CUT: Fault = Fault::DataCut(Direction::Both);

fn draw(seed: u64) -> Timeline {
    let mut dice = Dice::new(seed);
    let interval_us = dice.pick(&[1, 2, 5, 10, 10, 20, 60]) * SECOND_US;
    let shape = Shape { levels: dice.pick(&[1, 2, 2, 3]), interval_us, reconnect_s: dice.pick(&[1, 1, 20]), ..SITE };
    let (nodes, aggregators) = (names("node", shape.nodes), shape.all_aggregators());
    let (first, any) = (aggregators[0].clone(), dice.pick(&aggregators));
    let (fault, on) = match seed % 8 {
        0 | 1 => (UNPLUGGED, vec![any]),
        2 => (Fault::DataCut(dice.pick(&[Direction::Inbound, Direction::Outbound])), vec![any]),
        3 => (CUT, [&[first], &nodes[..dice.pick(&[1, 6])]].concat()),
        4 => (CUT, aggregators.clone()),
        5 => (CUT, vec![first, aggregators.get(shape.aggregators).unwrap_or(&nodes[0]).clone()]),
        6 => (UNPLUGGED, nodes[..dice.pick(&[1, 3])].to_vec()),
        _ => (UNPLUGGED, [nodes, aggregators].concat()),
    };
    let at_us = 80 * SECOND_US + 4 * interval_us + dice.roll(0..10 * SECOND_US + interval_us);
    let until_us = at_us + 2 * resumption_us(interval_us) + dice.roll(0..60 * SECOND_US);
    let mut timeline = Timeline::new(seed, dice.pick(&LdmsVersion::ALL), Layout::Shape(shape));
    timeline.faults.push(Incident::lasting(at_us, until_us, fault, on));
    (timeline.standby, timeline.three_instances) = (dice.one_in(4), dice.one_in(4));
    if timeline.three_instances {
        let stop = Fault::Peer(PeerFault::Stop { instance: 1, resigns: dice.one_in(2) });
        timeline.faults.push(Incident::lasting(at_us + dice.roll(0..40 * SECOND_US), until_us, stop, Vec::new()));
    }
    Timeline { healed: Time { us: until_us + SECOND_US }, ..timeline }
}

#[test]
pub(crate) fn rows_resume_during_random_cuts_of_the_data_network() {
    use_variants(&[Variant::Peers, Variant::Advertise, Variant::Sets]);
    run_random_worlds(DEFAULT_SEED_COUNT, draw, judge_timeline);
}

pub(super) fn settled(variant: Variant) -> World {
    let mut world = World::in_variant(1, LdmsVersion::V45, variant, read(&SITE.yaml()));
    SITE.settle(&mut world, 13 * SECOND_US);
    world
}

/// Returns each aggregator that the status names as blocked, with what it cannot reach.
pub(super) fn warnings(world: &mut World) -> Vec<String> {
    let conditions = world.conditions_beside_bystanders();
    let blocked = conditions.iter().filter_map(|condition| condition.details.get::<DataPathBlocked>());
    blocked.map(|each| format!("{} {}", each.aggregator, each.peers.folded())).collect()
}

#[test]
fn blocked_aggregator_is_named_until_it_delivers_and_its_trials_lose_nothing() {
    for variant in [Variant::Peers, Variant::Advertise] {
        for (on, warning) in [
            ("agg-1", "agg-1 node-[1-2],top-1"),
            ("agg-1 node-1", "agg-1 node-1"),
            ("agg-1 top-1 top-2", "agg-1 top-1"),
            ("top-1", "top-1 agg-[1-2]"),
        ] {
            println!("{variant:?} {on}");
            let (mut world, on) = (settled(variant), Vec::from_iter(on.split(' ').map(name)));
            let (homes, begin_us) = (world.owners(), world.now_us());
            world.inject(CUT, &on);
            world.run_for(70 * SECOND_US);
            let cured_us = world.now_us();
            for _ in 0..40 {
                assert_eq!((warnings(&mut world), world.verdict().0), (vec![warning.to_owned()], Verdict::Warning));
                world.run_for(10 * SECOND_US);
            }
            let events = || world.history.events.iter();
            let later: Vec<_> = events().filter(|(at_us, event)| *at_us > cured_us && event.is_warning).collect();
            assert!(later.is_empty(), "{later:?}");
            let counted: u64 = events().filter_map(|(_, event)| event.gap.as_ref()).map(|gap| gap.samples).sum();
            let (lost, sets) = world.count_missing(begin_us - SITE.interval_us);
            assert!(counted.abs_diff(lost) <= 2 * sets, "{counted} of {lost} lost samples are counted");

            world.revert(CUT, &on);
            world.run_for(400 * SECOND_US);
            assert_eq!((world.owners(), world.verdict().0), (homes, Verdict::Ok));
            assert_eq!(world.inexact_samples(cured_us), [""; 0]);
            world.assert_converges();
        }
    }
}

#[test]
fn path_stays_named_if_its_collector_is_away_during_the_move() {
    let (shape, top) = (Shape { tops: 1, ..SITE }, name("top-1"));
    let mut world = World::in_variant(1, LdmsVersion::V45, Variant::Peers, read(&shape.yaml()));
    shape.settle(&mut world, 13 * SECOND_US);
    let slow_lookups = SetCosts { lookup_us: 300 * MS_US, ..SetCosts::default() };
    world.set_costs(&[(name("agg-2"), slow_lookups), (name("agg-3"), slow_lookups)].into());
    world.inject(CUT, &[name("agg-1"), top.clone()]);
    let deadline_us = world.now_us() + 60 * SECOND_US;
    while world.history.count::<BlockedProducersMoved>() == 0 {
        assert!(world.now_us() < deadline_us, "nothing moves");
        world.run_for(10 * MS_US);
    }
    world.kill(&top);
    world.run_for(3 * SECOND_US);
    world.restart(&top);
    for _ in 0..20 {
        world.run_for(5 * SECOND_US);
        assert_eq!(warnings(&mut world), ["agg-1 top-1"]);
    }
    world.revert(CUT, &[name("agg-1"), top]);
    world.run_for(100 * SECOND_US);
    world.assert_converges();
}

#[test]
fn undrain_returns_the_work_at_once_after_the_repair() {
    for is_drained in [true, false] {
        let (mut world, on) = (settled(Variant::Peers), ["agg-1", "node-1", "node-2"].map(name));
        world.inject(CUT, &on);
        world.run_for(60 * SECOND_US);
        assert_eq!(warnings(&mut world), ["agg-1 node-[1-2]"]);
        if is_drained {
            world.drain(&on[0]);
        }
        world.revert(CUT, &on);
        world.run_for(40 * SECOND_US);
        if is_drained {
            world.undrain(&on[0]);
        } else {
            world.request_trial(&on[0]);
        }
        world.run_for(20 * SECOND_US);
        assert_eq!((world.sets_on(&on[0]).len(), world.verdict().0), (2, Verdict::Ok));
        world.assert_converges();
    }
}

#[test]
fn trials_of_a_path_that_drops_only_large_packets_lose_nothing() {
    let (mut world, blocked) = (settled(Variant::Peers), name("agg-1"));
    world.set_conditions(&blocked, Conditions { loses_large_responses: true, ..Conditions::default() });
    world.run_for(90 * SECOND_US);
    let cured_us = world.now_us();
    world.run_for(400 * SECOND_US);
    world.start_maestro();
    world.run_for(100 * SECOND_US);
    assert_eq!(world.inexact_samples(cured_us), [""; 0]);
    assert_eq!(warnings(&mut world).len(), 1);
    let later = world.history.events.iter().filter(|(at_us, event)| *at_us > cured_us && event.is_warning);
    assert!(later.clone().count() <= 1, "only the new maestro warns: {:?}", Vec::from_iter(later));

    world.set_conditions(&blocked, Conditions::default());
    world.request_trial(&blocked);
    world.run_for(30 * SECOND_US);
    assert_eq!((world.sets_on(&blocked).len(), world.verdict().0), (2, Verdict::Ok));
    assert_eq!(world.samples_missing(cured_us), [""; 0]);
    world.skip_convergence_check();
}

#[test]
fn next_maestro_moves_a_cut_off_unmanaged_node_and_keeps_the_warning() {
    for restart_s in [8, 22, 50] {
        let mut world = settled(Variant::Peers);
        world.configure(read(&SITE.yaml().replacen("maestro_comm: true", "maestro_comm: false", 1)));
        world.run_for(10 * SECOND_US);
        world.inject(CUT, &["agg-1", "node-1"].map(name));
        world.run_for(restart_s * SECOND_US);
        world.start_maestro();
        world.run_for((60 - restart_s) * SECOND_US);
        let cured_us = world.now_us();
        // The node may only have been off, until its return to agg-1 has failed too.
        world.run_for(100 * SECOND_US);
        assert_eq!(warnings(&mut world), ["agg-1 node-1"], "restart after {restart_s} s");
        assert_eq!(world.inexact_samples(cured_us), [""; 0]);
        world.skip_convergence_check();
    }
}

#[test]
fn cut_from_the_samplers_is_noticed_between_the_rare_surveys_of_a_large_cluster() {
    let shape = Shape { interval_us: 10 * SECOND_US, ..SITE };
    let yaml = edited(&shape.yaml(), &[("meminfo: { interval", "meminfo: { config: { num_sets: 2500 }, interval")]);
    let mut world = World::in_variant(1, LdmsVersion::V45, Variant::Peers, read(&yaml));
    shape.settle(&mut world, 0);
    world.inject(CUT, &["agg-1", "node-1", "node-2"].map(name));
    world.run_for(45 * SECOND_US);
    assert_eq!(warnings(&mut world), ["agg-1 node-[1-2]"]);
    world.skip_convergence_check();
}

#[test]
fn undrain_just_after_a_cut_trusts_no_idle_downstream_connection() {
    let (mut world, on) = (settled(Variant::Peers), ["agg-1", "top-1", "top-2"].map(name));
    world.drain(&on[0]);
    world.run_for(30 * SECOND_US);
    let begin_us = world.now_us();
    world.inject(CUT, &on);
    world.undrain(&on[0]);
    world.run_for(120 * SECOND_US);
    assert_eq!(world.inexact_samples(begin_us), [""; 0]);
    assert_eq!(world.end(), [""; 0]);
}

#[test]
fn outage_of_the_whole_data_network_moves_nothing() {
    for variant in [Variant::Peers, Variant::Advertise] {
        let (mut world, all) = (settled(variant), SITE.all_aggregators());
        let homes = world.owners();
        for step in [World::inject, World::revert] {
            step(&mut world, UNPLUGGED, &all);
            for _ in 0..100 {
                world.run_for(SECOND_US);
                assert_eq!(world.owners(), homes, "{variant:?} at {}", world.seconds());
            }
        }
        world.assert_converges();
    }
}

#[test]
fn node_that_no_member_reaches_tries_each_once_and_blames_none() {
    let mut world = settled(Variant::Peers);
    let begin_us = world.now_us();
    world.inject(UNPLUGGED, &[name("node-1")]);
    world.run_for(900 * SECOND_US);
    assert_eq!((world.history.count::<BlockedProducersMoved>(), world.count_missing(begin_us).1), (3, 1));
    world.revert(UNPLUGGED, &[name("node-1")]);
    world.run_for(150 * SECOND_US);
    assert_eq!(world.history.raised::<DataPathBlocked>().len(), 0);
    world.assert_converges();
}

#[test]
fn rebooted_node_stays_with_an_aggregator_whose_attempt_to_connect_is_pending() {
    let (mut world, node) = (settled(Variant::Peers), [name("node-1")]);
    for off_s in (30..150).step_by(10) {
        world.inject(FaultKind::Dead.into(), &node);
        world.run_for(100 * MS_US);
        world.inject(FaultKind::WithoutPower.into(), &node);
        world.revert(FaultKind::Dead.into(), &node);
        world.run_for(off_s * SECOND_US);
        world.revert(FaultKind::WithoutPower.into(), &node);
        world.run_for(150 * SECOND_US);
        assert_eq!(world.history.count::<BlockedProducersMoved>(), 0, "off for {off_s} s");
    }
    world.assert_converges();
}

#[test]
fn outage_of_a_node_is_reported_as_a_blocked_path_only_after_a_move() {
    for variant in [Variant::Peers, Variant::Advertise] {
        let (mut world, node) = (settled(variant), [name("node-1")]);
        for fault in [FaultKind::Hanging, FaultKind::WithoutNetwork] {
            for off_s in (12..250).step_by(19) {
                world.inject(fault.into(), &node);
                world.run_for(off_s * SECOND_US);
                world.revert(fault.into(), &node);
                world.run_for(200 * SECOND_US);
                let reports = world.history.count::<BlockedProducersDelivered>();
                assert!(
                    reports <= world.history.count::<BlockedProducersMoved>(),
                    "{variant:?}: {fault:?} for {off_s} s"
                );
            }
        }
        world.assert_converges();
    }
}

#[test]
fn loss_of_a_node_that_returns_without_its_data_network_is_counted() {
    let site = Shape { aggregators: 1, ..SITE };
    let mut world = World::in_variant(1, LdmsVersion::V45, Variant::Peers, read(&site.yaml()));
    site.settle(&mut world, 13 * SECOND_US);
    let node = [name("node-1")];
    world.inject(UNPLUGGED, &node);
    world.inject(FaultKind::Hanging.into(), &node);
    world.run_for(20 * SECOND_US);
    world.revert(FaultKind::Hanging.into(), &node);
    world.run_for(120 * SECOND_US);
    world.revert(UNPLUGGED, &node);
    world.run_for(200 * SECOND_US);
    assert_eq!(world.history.count::<BlockedProducersDelivered>(), 1);
    world.assert_converges();
}

#[test]
fn loss_from_a_cut_is_counted_beside_a_restart() {
    let site = Shape { aggregators: 1, tops: 1, interval_us: SECOND_US, ..SITE };
    let is_uncounted = |&(daemon, restart_s): &(&str, u64)| {
        let mut world = World::in_variant(1, LdmsVersion::V45, Variant::Peers, read(&site.yaml()));
        site.settle(&mut world, 13 * SECOND_US);
        let daemon = [name(daemon)];
        for second in 0..150 {
            match second {
                7 => world.inject(UNPLUGGED, &daemon),
                45 => world.revert(UNPLUGGED, &daemon),
                _ if second == restart_s => world.inject(FaultKind::Dead.into(), &daemon),
                _ if second == restart_s + 2 => world.revert(FaultKind::Dead.into(), &daemon),
                _ => {}
            }
            world.run_for(SECOND_US);
        }
        let reports = world.history.count::<BlockedProducersDelivered>();
        world.assert_converges();
        reports == 0
    };
    let uncounted: Vec<_> = [("node-1", 0), ("top-1", 0), ("top-1", 44)].into_iter().filter(is_uncounted).collect();
    assert_eq!(uncounted, []);
}

#[test]
fn drain_completes_beside_a_node_that_no_member_reaches() {
    let mut world = settled(Variant::Peers);
    world.inject(UNPLUGGED, &[name("node-1")]);
    world.run_for(120 * SECOND_US);
    for (earlier, member) in names("agg", SITE.aggregators).iter().enumerate() {
        world.drain(member);
        world.run_for(200 * SECOND_US);
        assert_eq!(world.history.count::<DrainComplete>(), earlier + 1, "{member}");
        world.undrain(member);
        world.run_for(60 * SECOND_US);
    }
    assert_eq!(world.history.count::<BlockedProducersMoved>(), 3);
    // The loss is reported after TCP's backoff and the probation.
    world.revert(UNPLUGGED, &[name("node-1")]);
    world.run_for(110 * SECOND_US);
    assert_eq!(world.history.count::<BlockedProducersDelivered>(), 1);
    world.assert_converges();
}

#[test]
fn crash_of_the_substitute_in_a_trial_fails_over_to_a_working_path() {
    let (mut world, on) = (settled(Variant::Peers), ["agg-1", "node-1", "node-2"].map(name));
    world.inject(CUT, &on);
    world.run_for(350 * SECOND_US);
    let crashed_us = world.now_us();
    world.kill(&name("agg-2"));
    world.run_for(60 * SECOND_US);
    assert_eq!(world.count_missing(crashed_us + SITE.interval_us).0, 0);
    assert_eq!(warnings(&mut world), ["agg-1 node-[1-2]"]);
    world.assert_converges();
}

#[test]
fn paused_aggregator_is_neither_reconnected_nor_replaced() {
    let (mut world, on) = (settled(Variant::Peers), ["agg-1", "node-1"].map(name));
    world.pause_daemons(Some(&on[0]));
    world.inject(CUT, &on);
    world.run_for(100 * SECOND_US);
    assert_eq!((world.history.count::<StuckSetsReconnect>(), world.history.count::<BlockedProducersMoved>()), (0, 0));
    world.skip_convergence_check();
}

#[test]
fn node_that_restarts_during_its_move_is_stored_again() {
    let shape = Shape { tops: 1, aggregators: 2, ..SITE };
    for (delay_ms, down_s) in [(0, 0), (0, 40), (200, 0)] {
        let mut world = World::in_variant(1, LdmsVersion::V45, Variant::Peers, read(&shape.yaml()));
        world.set_conditions(&name("top-1"), Conditions { looks_leftovers_up_early: true, ..Conditions::default() });
        shape.settle(&mut world, 4 * SECOND_US);
        world.drain(&name("agg-1"));
        let is_offered_twice = (0..500).any(|_| {
            world.run_for(20 * MS_US);
            world.sets_on(&name("agg-2")).len() == 6
        });
        assert!(is_offered_twice);
        world.run_for(delay_ms * MS_US);
        // With the previous owner a moment late, the new one deletes the contested set first.
        world.hang(&name("agg-1"));
        world.kill(&name("node-1"));
        world.run_for(20 * MS_US);
        world.resume(&name("agg-1"));
        world.run_for(down_s * SECOND_US);
        world.restart(&name("node-1"));
        world.run_for(60 * SECOND_US);
        let newest_us = world.history.rows["node-1/meminfo"]["meminfo"].last().copied();
        assert!(newest_us > Some(world.now_us() - 2 * shape.interval_us), "{delay_ms} ms, {down_s} s");
        world.skip_convergence_check();
    }
}
