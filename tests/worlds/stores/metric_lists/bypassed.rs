//! A configured container that gets no rows is a warning, and the edit that it names ends it.

use maestro::report::catalog::storage::ContainerBypassed;
use maestro::report::status::Verdict;
use maestro::simulation::daemon::NodeImage;

use super::{SITE, containers, running, update};
use crate::harness::clusters::read;
use crate::harness::problems::{problem, problems};
use crate::harness::scenarios::name;
use crate::harness::shape::Shape;
use crate::harness::world::SECOND_US;

#[test]
fn completed_update_warns_until_the_policy_has_a_new_container() {
    // With two stores, one has only updated nodes halfway.
    for tops in [1, 2] {
        let yaml = Shape { tops, ..SITE }.yaml();
        let mut world = running(&yaml);
        update(&mut world, &[1, 2, 3, 4, 5], 1);
        world.run_for(60 * SECOND_US);
        assert_eq!((problems(&world), world.history.count::<ContainerBypassed>()), (vec![], 0));

        update(&mut world, &[6], 1);
        world.run_for(10 * SECOND_US);
        assert_eq!(problems(&world), [problem(ContainerBypassed::CODE, "meminfo", "")]);
        assert_eq!(world.verdict().0, Verdict::Warning);

        world.configure(read(&yaml.replace("container: c,", "container: d,")));
        world.run_for(20 * SECOND_US);
        assert_eq!((containers(&mut world), problems(&world)), (vec!["1 2 3 4 5 6: d".to_owned()], vec![]));
    }
}

#[test]
fn arrays_of_one_odd_node_warn_until_both_edits() {
    let mut world = running(&SITE.yaml());
    world.reboot_with(&name("node-2"), NodeImage { added_bytes: 64, ..NodeImage::default() });
    world.run_for(30 * SECOND_US);
    let [warning] = &world.status().findings[..] else { panic!("{:?}", problems(&world)) };
    assert!(warning.code == ContainerBypassed::CODE && warning.advice.contains("`expand_array: false`"));

    let edited = SITE.yaml().replace("container: c,", "container: d,");
    world.configure(read(&edited.replace("path: /data", "path: /data, expand_array: false")));
    world.run_for(20 * SECOND_US);
    assert_eq!((containers(&mut world), problems(&world)), (vec!["1 2 3 4 5 6: d".to_owned()], vec![]));
}
