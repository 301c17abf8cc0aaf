//! `status`, `status NAME` and `nodes` agree on a node that delivers no data.

use maestro::cli::commands::format_daemon_details;
use maestro::config::model::Relations;
use maestro::ldmsd::{LdmsVersion, Verb};
use maestro::report::Severity;
use maestro::report::status::{self, Verdict};
use maestro::simulation::daemon::Conditions;

use crate::harness::clusters::{TREE, read};
use crate::harness::problems::codes;
use crate::harness::scenarios::{name, running_world};
use crate::harness::variants::{Variant, as_written, use_variants};
use crate::harness::world::{SECOND_US, World};

/// Returns the result of `status`, the first line of `status NAME`, and the node's severity in `nodes`.
fn views(world: &mut World, node: &str) -> (Verdict, String, Severity) {
    world.skip_convergence_check();
    let status = world.joined_status();
    let (cluster, relations) = (&world.topology, Relations::of(&world.topology));
    let text = format_daemon_details(&status::daemon_details(cluster, &relations, &status, node).unwrap(), &status);
    let severity = status::nodes(cluster, &relations, &status, Some(node)).unwrap()[0].severity;
    (status.verdict(0), text.lines().next().unwrap().to_owned(), severity)
}

fn assert_missing_in_all_views(world: &mut World, node: &str) {
    let (verdict, line, severity) = views(world, node);
    assert_eq!((verdict, severity), (Verdict::Critical, Severity::Warning), "{line}");
    assert!(line.starts_with("CRITICAL"), "{line}");
    let conditions = world.joined_status().assessment.conditions;
    assert!(conditions.iter().any(|condition| condition.daemons().contains(&name(node))), "{conditions:?}");
}

#[test]
fn node_that_no_group_collects_is_missing() {
    use_variants(&[Variant::Aliased]);
    let yaml = TREE.replace("endpoints: \"node-[1-6]-ep\"", "endpoints: \"node-[1-5]-ep\"");
    assert_missing_in_all_views(&mut running_world(LdmsVersion::V45, &yaml), "node-6");
}

#[test]
fn expected_advertiser_that_never_came_is_missing() {
    as_written("one node does not advertise");
    let mut cluster = Variant::Advertise.rewrite(read(TREE));
    let advertisers = cluster.samplers.values_mut().flat_map(|entry| &mut entry.advertisers);
    advertisers.for_each(|advertiser| advertiser.daemons.retain(|daemon| *daemon != "node-6"));
    let listeners = cluster.groups.values_mut().flat_map(|group| group.listeners.values_mut());
    listeners.for_each(|listener| listener.endpoints.push(name("node-6-ep")));
    let mut world = World::new(1, LdmsVersion::V45, cluster);
    world.start_maestro();
    world.run_for(90 * SECOND_US);
    assert_missing_in_all_views(&mut world, "node-6");
    assert_eq!(world.verdict().1, "1 of 6 producers is not collected");
}

#[test]
fn node_without_plugins_gets_a_note() {
    use_variants(&[Variant::Advertise]);
    let yaml = TREE.replace("\"node-[1-6]\", plugins", "\"node-[1-5]\", plugins");
    let mut world = running_world(LdmsVersion::V45, &yaml);
    world.run_for(60 * SECOND_US);
    let line = "OK: node-6 is up and collected, but has no plugin".to_owned();
    assert_eq!(views(&mut world, "node-6"), (Verdict::Ok, line, Severity::Well));
}

#[test]
fn rejected_load_is_no_missing_device() {
    use_variants(&[Variant::Peers]);
    let mut world = World::new(1, LdmsVersion::V45, read(TREE));
    world.refuse(&name("node-2"), Verb::Load);
    world.start_maestro();
    world.run_for(90 * SECOND_US);
    assert_missing_in_all_views(&mut world, "node-2");
    assert_eq!((codes(&world), world.status().refusals.len()), (vec![], 2));
}

#[test]
fn plugin_that_skips_its_samples_without_a_device_is_idle() {
    use_variants(&[Variant::Advertise]);
    for version in LdmsVersion::ALL {
        let mut world = running_world(version, &TREE.replace("loadavg", "lnet_stats"));
        let skipping_plugins = ["lnet_stats".to_owned()].into();
        world.set_conditions(&name("node-2"), Conditions { skipping_plugins, ..Conditions::default() });
        world.run_for(60 * SECOND_US);
        assert_eq!(codes(&world), ["PLUGIN_IDLE"]);
        assert_eq!(views(&mut world, "node-2").0, Verdict::Ok);

        world.set_conditions(&name("node-2"), Conditions::default());
        world.run_for(30 * SECOND_US);
        assert!(codes(&world).is_empty());
    }
}

#[test]
fn first_line_says_what_is_lost_although_all_producers_are_collected() {
    use_variants(&[Variant::Sets]);
    let mut world = World::new(1, LdmsVersion::V45, read(TREE));
    world.refuse(&name("top"), Verb::StrgpAdd);
    world.start_maestro();
    world.run_for(60 * SECOND_US);
    let (verdict, line) = world.verdict();
    assert_eq!(verdict, Verdict::Critical);
    assert!(line.ends_with(" collected, 1 command is refused, but data for storage policy memory is lost"), "{line}");
    world.skip_convergence_check();
}

#[test]
fn first_line_says_that_it_is_planned_if_nothing_is_stored() {
    use_variants(&[Variant::Advertise]);
    let mut world = running_world(LdmsVersion::V45, TREE);
    let daemons: Vec<_> = world.cluster.daemons.keys().cloned().collect();
    daemons.iter().for_each(|daemon| world.drain(daemon));
    daemons.iter().for_each(|daemon| world.kill(daemon));
    world.run_for(30 * SECOND_US);
    assert_eq!(world.verdict(), (Verdict::Ok, "nothing is stored: top is down, as planned (drained)".to_owned()));
    world.skip_convergence_check();
}
