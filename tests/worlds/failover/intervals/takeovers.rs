//! A takeover is complete when samples arrive. A new owner that cannot collect is replaced by another aggregator.

use maestro::ldmsd::{Attribute, Command, LdmsVersion, Verb};
use maestro::report::catalog::events::balancing::GroupBalanced;
use maestro::report::catalog::events::failover::{FailoverComplete, FailoverRetried, FailoverUndelivered, Stall};
use maestro::report::status::Verdict;
use maestro::simulation::daemon::Conditions;

use crate::harness::bystanders::{Bystander, with_bystanders};
use crate::harness::clusters::read;
use crate::harness::scenarios::name;
use crate::harness::shape::{SHAPE, Shape};
use crate::harness::variants::{Variant, as_written, not_in, use_variants};
use crate::harness::world::{SECOND_US, World};

const FAST: Shape = Shape { interval_us: SECOND_US, ..SHAPE };

fn settled(shape: Shape) -> World {
    let mut world = shape.world(1);
    shape.settle(&mut world, SECOND_US / 2);
    world
}

#[test]
fn producer_that_its_new_owner_cannot_connect_to_moves_on() {
    as_written("it blocks the connection to one whole, configured producer");
    for (shape, allowed) in [(FAST, 9), (Shape { reconnect_s: 20, ..FAST }, 9), (SHAPE, 0)] {
        let mut world = settled(shape);
        world.set_conditions(&name("agg-1"), Conditions { lacks_munged: true, ..Conditions::default() });
        world.kill(&name("agg-3"));
        assert_eq!(shape.excess_losses(&mut world, allowed), [""; 0], "{shape:?}");
        world.run_for(100 * SECOND_US);
        let retries = world.history.reported::<FailoverRetried>();
        let routes: Vec<_> = retries.iter().map(|one| (&*one.moving.from, &*one.moving.to, one.stall)).collect();
        assert_eq!(routes, [("agg-1", "agg-2", Stall::NotConnected)]);
        assert_eq!(world.history.count::<FailoverComplete>(), 1);
        assert_eq!(world.collected_on(&name("agg-2")).len(), 4);
        world.assert_converges();
    }
}

#[test]
fn producer_that_its_new_owner_refuses_to_start_moves_on() {
    use_variants(&[Variant::Sets]);
    let mut world = settled(FAST);
    let [refusing, failing] = ["node-2/meminfo", "node-6/meminfo"].map(|set| world.holder_of("agg-[1-3]", set));
    world.refuse(&refusing, Verb::PrdcrStartRegex);
    world.kill(&failing);
    world.run_for(25 * SECOND_US);
    assert_eq!(FAST.excess_losses(&mut world, 0), [""; 0]);
    assert_eq!(world.history.reported::<FailoverRetried>()[0].stall, Stall::NotStarted);
    world.assert_converges();
}

#[test]
fn each_aggregator_is_tried_once_with_backoff_if_none_can_connect() {
    use_variants(&[Variant::Sets]);
    not_in(&Variant::ADVERTISING, "an aggregator does not connect to the address of an advertised producer");
    let mut world = settled(Shape { aggregators: 6, ..FAST });
    world.network.deaf.insert("node-6".to_owned());
    world.kill(&name("agg-6"));
    world.run_for(400 * SECOND_US);
    let times: Vec<u64> = world.history.events_of::<FailoverRetried>().map(|(at_us, ..)| at_us / SECOND_US).collect();
    let waits: Vec<u64> = times.array_windows().map(|&[earlier, later]| later - earlier).collect();
    assert!(waits.len() == 3 && waits.array_windows().all(|&[earlier, later]| later > earlier * 3 / 2), "{waits:?}");
    world.excuse_loss("node-6", 400);
    world.assert_converges();
}

#[test]
fn failover_whose_samples_never_arrive_is_reported_as_incomplete() {
    use_variants(&[Variant::Aliased]);
    let mut world = settled(FAST);
    world.pause_daemons(Some(&name("top-1")));
    world.hang(&name("agg-3"));
    world.run_for(80 * SECOND_US);
    let lacking: Vec<String> =
        world.history.reported::<FailoverUndelivered>().iter().map(|one| one.lacking.folded()).collect();
    assert_eq!(lacking, ["top-1"]);
    assert_eq!(world.history.count::<FailoverComplete>(), 0);
    world.skip_convergence_check();
}

#[test]
fn fault_downstream_moves_no_producer_and_delays_the_end_of_the_failover() {
    use_variants(&[Variant::Peers]);
    let mut world = settled(FAST);
    let failed_us = world.now_us();
    // The paused aggregator keeps its connection to the hung one, and rejects the sets of the new owners.
    world.pause_daemons(Some(&name("top-1")));
    world.hang(&name("agg-3"));
    world.run_for(5 * SECOND_US);
    let owners = world.owners();
    world.run_for(40 * SECOND_US);
    assert_eq!(world.owners(), owners);
    assert_eq!(world.history.count::<FailoverComplete>(), 0);
    assert_ne!(world.verdict().0, Verdict::Ok);

    world.end_pauses();
    world.run_for(15 * SECOND_US);
    assert_eq!(world.history.count::<FailoverComplete>(), 1);
    let lost: usize = FAST.lost(&world, failed_us..world.now_us() - 2 * SECOND_US).values().map(Vec::len).sum();
    let reported: u64 = world.history.events.iter().filter_map(|(_, event)| Some(event.gap.as_ref()?.samples)).sum();
    assert!(lost.abs_diff(reported as usize) <= 2, "{lost} samples were lost, and {reported} reported");
    world.skip_convergence_check();
}

#[test]
fn report_of_balance_lets_a_repaired_producer_connect() {
    as_written("it stops one whole, configured producer");
    let bystanders = [Bystander::NodesAreOff { are_managed: false }];
    let shape = Shape { aggregators: 2, ..FAST };
    let mut world = World::new(1, LdmsVersion::V45, with_bystanders(read(&shape.yaml()), &bystanders));
    world.begin_bystanders(&bystanders);
    world.start_maestro();
    world.run_for(30 * SECOND_US);
    world.kill(&name("agg-2"));
    world.run_for(6 * SECOND_US);
    world.refuse(&name("agg-1"), Verb::PrdcrStartRegex);
    world.meddle(&name("agg-1"), &Command::new(Verb::PrdcrStop).with(Attribute::Name, "node-1-411"));
    world.run_for(20 * SECOND_US);
    world.accept(&name("agg-1"));
    world.run_for(30 * SECOND_US);
    let mut reports = world.history.reported::<GroupBalanced>().into_iter();
    let report = reports.find(|report| report.group == "agg-[1-2]" && report.loads.len() == 1).unwrap();
    assert_eq!(report.not_connected.folded(), "node-1-off,node-3-off,node-5-off");
    world.assert_converges();
}
