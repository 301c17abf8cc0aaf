//! A planned move logs its start and its end with totals, however many batches it takes.

use maestro::report::catalog::events::balancing::HandoverStarted;
use maestro::simulation::daemon::LdmsVersion;

use crate::harness::clusters::read;
use crate::harness::scenarios::name;
use crate::harness::shape::{SHAPE, Shape};
use crate::harness::variants::{Variant, use_variants};
use crate::harness::world::{SECOND_US, World};

/// Runs an action, and returns the code and the text of each event that the first level then logs.
fn logged(world: &mut World, action: impl FnOnce(&mut World)) -> Vec<(String, String)> {
    let known = world.history.events.len();
    action(world);
    world.run_for(120 * SECOND_US);
    let events = world.history.events[known..].iter().map(|(_, event)| event);
    let logged = events.filter(|event| !event.is_step && event.group == Some(name("agg-[1-3]")));
    logged.map(|event| (event.code.to_string(), event.what.clone())).collect()
}

#[test]
fn drain_and_return_in_batches_are_one_action_each() {
    use_variants(&[Variant::Advertise]);
    let shape = Shape { nodes: 18, interval_us: 5 * SECOND_US, ..SHAPE };
    let mut world = World::new(1, LdmsVersion::V45, read(&shape.yaml()));
    world.settings.max_handovers = 2;
    shape.settle(&mut world, 0);
    let moved = format!("{} producers", world.sets_on(&name("agg-2")).len());
    let assert_logged = |logged: Vec<(String, String)>, expected: &[(&str, &str)]| {
        let matches =
            |((code, what), (wanted, part)): (&(String, String), &(&str, &str))| code == wanted && what.contains(part);
        assert!(logged.len() == expected.len() && logged.iter().zip(expected).all(matches), "{logged:#?}");
    };

    assert_logged(
        logged(&mut world, |world| world.drain(&name("agg-2"))),
        &[
            ("AGGREGATOR_DRAINED", "agg-2"),
            ("DRAIN_COMPLETE", &format!("{moved} moved to agg-")),
            ("GROUP_BALANCED", "2 aggregators"),
        ],
    );
    world.assert_spread("agg-[1-3]", &[9; 2]);
    assert_logged(
        logged(&mut world, |world| world.undrain(&name("agg-2"))),
        &[
            ("AGGREGATOR_DRAINED", "no longer"),
            ("HANDOVER_IN_PROGRESS", &format!("{moved} from agg-")),
            ("HANDOVER_IN_PROGRESS", &format!("{moved} moved from agg-")),
            ("GROUP_BALANCED", "3 aggregators"),
        ],
    );
    world.assert_spread("agg-[1-3]", &[6; 3]);
    assert!(world.history.count::<HandoverStarted>() >= 6, "each action has several batches");
    world.assert_converges();
}
