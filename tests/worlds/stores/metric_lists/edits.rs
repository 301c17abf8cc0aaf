//! The settings of a policy and its store, and their changes, also hold for the derived policies.

use maestro::ldmsd::{Attribute, Verb};
use maestro::simulation::daemon::LdmsVersion;

use super::{SITE, containers, mixed_containers, policies, restart_store, running, started, update};
use crate::dry_run::takeover::preview;
use crate::harness::clusters::read;
use crate::harness::problems::problems;
use crate::harness::variants::Variant;
use crate::harness::world::SECOND_US;

fn with(old: &str, new: &str) -> String {
    assert!(SITE.yaml().contains(old));
    SITE.yaml().replace(old, new)
}

#[test]
fn policy_with_metrics_or_a_decomposition_keeps_all_rows_in_its_container() {
    for keys in ["metrics: [ metric_4, metric_5 ]", "decomposition: /rows.json"] {
        let mut world = running(&with("container: c,", &format!("container: c, {keys},")));
        update(&mut world, &[2], 1);
        update(&mut world, &[6], 2);
        assert_eq!(containers(&mut world), ["1 2 3 4 5 6: c"], "{keys}");
        restart_store(&mut world);
        assert_eq!(containers(&mut world), ["1 2 3 4 5 6: c"], "{keys}");

        update(&mut world, &[1, 2, 3, 4, 5], 2);
        assert_eq!(containers(&mut world), ["1 2 3 4 5 6: c"], "{keys}");
        assert_eq!(problems(&world), []);
    }
}

#[test]
fn files_that_roll_over_return_to_their_container_once_all_nodes_agree() {
    let mut world = running(&with("path: /data", "path: /data, rolltype: 2, rollover: 0"));
    update(&mut world, &[1, 2, 3, 4, 5], 1);
    assert_eq!(containers(&mut world), ["1 2 3 4 5: c-*", "6: c"]);
    let begin_us = world.now_us();
    update(&mut world, &[6], 1);
    assert_eq!(containers(&mut world), ["1 2 3 4 5 6: c"]);
    assert_eq!((policies(&mut world).len(), super::lost(&world, 1, begin_us, SECOND_US)), (1, 0));
}

#[test]
fn rollover_that_ldms_4_4_rejects_keeps_the_lists_apart() {
    let mut world = started(LdmsVersion::V44, Variant::Peers, &with("path: /data", "path: /data, rolltype: 2"));
    update(&mut world, &[1, 2, 3, 4, 5, 6], 1);
    assert!(policies(&mut world).iter().any(|policy| policy["container"] != "c"));
}

#[test]
fn edit_includes_the_derived_policies() {
    let same = ["1 3 4 5 6: c", "2: c-*"];
    for (old, new, expected) in [
        ("container: c,", "container: c, flush: 5s,", &same[..]),
        ("container: c,", "container: d,", &["1 3 4 5 6: d", "2: d-*"]),
        ("container: c,", "container: d, decomposition: /rows.json,", &["1 2 3 4 5 6: d"]),
        ("path: /data", "path: /data, buffer: 0", &same),
        ("stores: { meminfo:", "stores: { renamed:", &same),
        ("stores: {", "# {", &[]),
    ] {
        let mut world = running(&SITE.yaml());
        update(&mut world, &[2], 1);
        world.configure(read(&with(old, new)));
        world.run_for(15 * SECOND_US);
        assert_eq!(containers(&mut world), expected, "{new}");
        let flushes = Vec::from_iter(policies(&mut world).iter().map(|policy| policy["flush"] != "0.000000"));
        assert_eq!(flushes, vec![new.contains("flush"); expected.len()], "{new}");
        assert_eq!(mixed_containers(&world).len(), usize::from(new.contains("decomposition")), "{new}");
    }
}

#[test]
fn preview_shows_an_edit_of_a_policy_with_derived_ones() {
    let mut world = running(&SITE.yaml());
    update(&mut world, &[2], 1);
    world.stop_maestro();
    assert_eq!(preview(&mut world).changes, []);
    world.configure(read(&with("container: c,", "container: d,")));
    let changes = preview(&mut world).changes;
    assert!(
        changes.iter().any(|change| change.options.iter().any(|option| option.name == "container")),
        "{changes:#?}"
    );
}

#[test]
fn options_for_the_container_reach_the_derived_one() {
    let mut world =
        running(&with("{ path: /data }", "[ { path: /data }, { container: c, schema: meminfo, altheader: 1 } ]"));
    let begin_us = world.now_us();
    update(&mut world, &[2], 1);
    let container = &world.network.rows.iter().rfind(|row| row.instance == "node-2/meminfo").unwrap().container;
    let configs = world
        .history
        .commands_since(begin_us)
        .filter(|sent| sent.daemon == "top-1" && sent.command.verb == Verb::Config);
    let options = Vec::from_iter(configs.map(|sent| sent.command.get(Attribute::String).unwrap()));
    assert_eq!(options, [format!("container={container} schema=meminfo altheader=1")]);
}
