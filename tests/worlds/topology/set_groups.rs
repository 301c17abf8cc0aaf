//! The set of a set group raises no alarm, and holds up no handover.

use maestro::report::catalog::events::balancing::HandoverFailed;
use maestro::report::catalog::metric_sets::SelectedBySetGroup;
use maestro::report::status::Verdict;
use maestro::simulation::daemon::{Conditions, LdmsVersion};

use crate::harness::clusters::{TREE, read};
use crate::harness::problems::problems;
use crate::harness::scenarios::name;
use crate::harness::variants::{Variant, in_each, use_variants};
use crate::harness::world::{SECOND_US, World};
use crate::stores::rows_in;

fn with_set_groups(yaml: &str) -> World {
    let mut world = World::new(1, LdmsVersion::V45, read(yaml));
    for node in (1..=6).map(|number| name(&format!("node-{number}"))) {
        world.set_conditions(&node, Conditions { set_group: Some(format!("{node}/grp")), ..Conditions::default() });
    }
    world.skip_convergence_check();
    world.start_maestro();
    world.run_for(40 * SECOND_US);
    world
}

#[test]
fn producers_with_set_groups_move_away_and_back() {
    use_variants(&[Variant::Aliased]);
    let mut world = with_set_groups(TREE);
    let owners = world.owners();
    for step in [World::drain, World::undrain] {
        step(&mut world, &name("agg-1"));
        world.run_for(30 * SECOND_US);
        assert_eq!((world.verdict().0, rows_in(&mut world, 10, "memory")), (Verdict::Ok, 60));
    }
    assert_eq!(world.owners(), owners);
    assert_eq!(world.history.count::<HandoverFailed>(), 0);
    assert_eq!(problems(&world), []);
}

#[test]
fn members_that_arrive_only_through_their_group_get_a_note_and_no_alarm() {
    in_each(&[Variant::Peers, Variant::Advertise], || {
        let mut world = with_set_groups(&TREE.replace("00ms }", "00ms, sets: [ '/grp$' ] }"));
        assert_eq!((world.verdict().0, rows_in(&mut world, 10, "memory")), (Verdict::Ok, 60));
        let codes = Vec::from_iter(world.status().findings.into_iter().map(|condition| condition.code));
        assert_eq!(codes, [SelectedBySetGroup::CODE; 2]);
    });
}
