//! A busy maestro takes the reports that have waited together, and those of aggregators first.

use maestro::ha::Role;
use maestro::simulation::daemon::LdmsVersion;

use crate::harness::clusters::Layout;
use crate::harness::faults::FaultKind;
use crate::harness::instances::faults::PeerFault;
use crate::harness::scenarios::name;
use crate::harness::seeds::FIRST_NEW_SEED;
use crate::harness::timeline::{Incident, Time, Timeline};
use crate::harness::variants::{Variant, use_variants};
use crate::harness::world::{MS_US, SECOND_US};

fn with_batches(seed: u64) -> Timeline {
    let (batch, healed) = (Time { us: 30 * MS_US }, Time { us: 60 * SECOND_US });
    Timeline { batch, healed, ..Timeline::new(seed, LdmsVersion::V45, Layout::Tree) }
}

#[test]
fn failure_of_an_aggregator_overtakes_that_of_a_sampler() {
    use_variants(&[Variant::Peers]);
    let crash = |at_ms, daemon| Incident::once(at_ms * MS_US, FaultKind::Dead, vec![name(daemon)]);
    let is_aggregator_first = |mut timeline: Timeline| {
        timeline.faults = vec![crash(30_000, "node-6"), crash(30_005, "agg-1")];
        let world = timeline.play(|_| {});
        let first = world.history.lost_daemons[0].clone();
        timeline.finish(world).assert_passes();
        first == "agg-1"
    };
    assert!(!is_aggregator_first(Timeline { batch: Time::default(), ..with_batches(1) }));
    // With a few latencies, a batch ends between the two reports.
    assert!((1..=5).map(with_batches).any(is_aggregator_first));
}

#[test]
fn batch_waits_for_a_paused_instance_and_ends_with_a_killed_one() {
    use_variants(&[Variant::Advertise]);
    let timeline = Timeline { three_instances: true, ..with_batches(2) };
    let mut world = timeline.play(|_| {});
    let leader = (1..=3).find(|instance| world.role_of(*instance) == Some(Role::Leader)).unwrap();
    for (fault, keeps_reports) in
        [(PeerFault::Pause(leader), true), (PeerFault::Stop { instance: leader, resigns: false }, false)]
    {
        let has_reports = (0..2_000).any(|_| {
            world.run_for(MS_US);
            world.has_waiting_reports(leader)
        });
        assert!(has_reports);
        world.inject_peer_fault(fault);
        world.run_for(SECOND_US / 2);
        assert_eq!(world.has_waiting_reports(leader), keeps_reports);
        world.inject_peer_fault(fault.end());
    }
    timeline.finish(world).assert_passes();
}

#[test]
fn only_new_seeds_draw_batches() {
    use_variants(&[Variant::Peers]);
    let has_batches = |seed: &u64| Timeline::new(*seed, LdmsVersion::V45, Layout::Tree).batch.us > 0;
    assert_eq!((0..300).filter(has_batches).count(), 0);
    assert!((70..130).contains(&(FIRST_NEW_SEED..FIRST_NEW_SEED + 300).filter(has_batches).count()));
}
