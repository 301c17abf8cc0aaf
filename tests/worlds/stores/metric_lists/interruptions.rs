//! A binding that is interrupted after any command still ends with each list in its own container.

use super::{SITE, containers, mixed_containers, policies, running};
use crate::harness::faults::Fault;
use crate::harness::scenarios::name;
use crate::harness::seeds::in_parallel;
use crate::harness::world::{Interruption, MS_US, SECOND_US, World};

/// Interrupts maestro after `count` commands. Returns the number of commands of the change.
fn interrupted(count: usize, interruption: Interruption) -> usize {
    let mut world: World = running(&SITE.yaml());
    let earlier = world.history.commands.len();
    world.interrupt_after(count, interruption);
    world.inject(Fault::Kernel(1), &[name("node-2")]);
    world.inject(Fault::Kernel(2), &[name("node-3")]);
    let end_us = world.now_us() + 15 * SECOND_US;
    while world.is_maestro_up() && world.now_us() < end_us {
        world.run_for(100 * MS_US);
    }
    world.cancel_interruption();
    if !world.is_maestro_up() {
        world.run_for(3 * SECOND_US);
        world.start_maestro();
    }
    world.run_for(20 * SECOND_US);
    let case = format!("{interruption:?} after {count}");
    assert_eq!(containers(&mut world), ["1 4 5 6: c", "2: c-*", "3: c-*"], "{case}");
    assert_eq!(mixed_containers(&world), [""; 0], "{case}");
    assert!(policies(&mut world).iter().all(|policy| policy["producers"] == serde_json::json!([".*"])), "{case}");
    world.history.commands.len() - earlier
}

#[test]
fn binding_finishes_after_an_interruption_at_any_command() {
    let commands = interrupted(usize::MAX, Interruption::Cut);
    let cases = (0..commands).flat_map(|count| [Interruption::Cut, Interruption::Kill].map(|kind| (count, kind)));
    in_parallel(&Vec::from_iter(cases), |(count, interruption)| interrupted(count, interruption));
}
