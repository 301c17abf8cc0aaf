//! A maestro with a CPU quota runs only at the same points of each short interval.

use maestro::simulation::daemon::LdmsVersion;

use crate::harness::clusters::read;
use crate::harness::instances::faults::PeerFault;
use crate::harness::scenarios::name;
use crate::harness::shape::{SHAPE, Shape};
use crate::harness::variants::Variant;
use crate::harness::world::{MS_US, World};

#[test]
fn drain_ends_although_maestro_never_runs_between_two_ticks() {
    let shape = Shape { interval_us: 200 * MS_US, ..SHAPE };
    let mut world = World::in_variant(1, LdmsVersion::V45, Variant::Peers, read(&shape.yaml()));
    world.start_instances(3);
    // maestro runs from 80 to 100 ms of each interval, which is too close to a tick for a stop.
    shape.settle(&mut world, 80 * MS_US);
    world.drain(&name("agg-1"));
    for _ in 0..300 {
        world.run_for(20 * MS_US);
        (1..=3).for_each(|instance| world.inject_peer_fault(PeerFault::Pause(instance)));
        world.run_for(180 * MS_US);
        (1..=3).for_each(|instance| world.inject_peer_fault(PeerFault::Wake(instance)));
    }
    assert_eq!((world.sets_on(&name("agg-1")).len(), world.flow().stored.len()), (0, shape.nodes));
    world.skip_convergence_check();
}
