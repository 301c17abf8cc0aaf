//! A derived container harms neither the configured one nor its files.

use std::assert_matches;

use maestro::ldmsd::{Attribute, Verb};
use maestro::report::catalog::storage::StoragePolicyCrashes;
use maestro::report::status::Verdict;
use maestro::simulation::daemon::Conditions;

use super::{SITE, containers, lost, restart_store, running, supervise, update};
use crate::harness::faults::{Fault, kernel};
use crate::harness::scenarios::name;
use crate::harness::shape::{Shape, names};
use crate::harness::world::{SECOND_US, World};

fn allow_only(world: &mut World, containers: Option<&[&str]>) {
    let writable_containers = containers.map(|names| names.iter().map(|name| (*name).to_owned()).collect());
    world.set_conditions(&name("top-1"), Conditions { writable_containers, ..Conditions::default() });
    world.expected_crash = Some("store_csv could not create a container");
    world.history.expected_findings = [StoragePolicyCrashes::CODE].into();
}

fn crash_reports(world: &World) -> Vec<String> {
    let conditions = world.status().findings.into_iter().filter(|found| found.code == StoragePolicyCrashes::CODE);
    conditions.map(|found| found.line()).collect()
}

#[test]
fn derived_policy_without_the_right_to_its_container_is_withheld_alone() {
    let mut world = running(&SITE.yaml());
    allow_only(&mut world, Some(&["c"]));
    world.reboot_with(&name("node-2"), kernel(1));
    assert_eq!(supervise(&mut world, 40), 2);
    let begin_us = world.now_us();
    assert_eq!(supervise(&mut world, 800), 0);
    assert_eq!([1, 3, 6].map(|node| lost(&world, node, begin_us, SECOND_US)), [0; 3]);
    let reports = crash_reports(&world);
    assert_matches!(&reports[..], [only] if only.contains("meminfo-") && only.contains("directories in /data"));
    assert_eq!(world.verdict().0, Verdict::Critical);
    assert_eq!(supervise(&mut world, 1_200), 1);

    allow_only(&mut world, None);
    restart_store(&mut world);
    assert_eq!(containers(&mut world), ["1 3 4 5 6: c", "2: c-*"]);
    assert_eq!(world.verdict().0, Verdict::Ok);
}

#[test]
fn withheld_derived_policy_of_all_nodes_is_critical() {
    let mut world = running(&SITE.yaml());
    allow_only(&mut world, Some(&["c"]));
    world.inject(Fault::Kernel(1), &names("node", 6));
    assert_eq!(supervise(&mut world, 120), 2);
    assert_eq!(world.verdict().0, Verdict::Critical);
}

#[test]
fn configured_policy_that_crashes_is_still_disabled() {
    let mut world = running(&SITE.yaml());
    update(&mut world, &[2], 1);
    allow_only(&mut world, Some(&[]));
    supervise(&mut world, 50);
    let reports = crash_reports(&world);
    assert!(reports.iter().any(|line| line.starts_with("storage policy meminfo crashed")), "{reports:?}");
}

#[test]
fn brief_loss_of_the_whole_path_withholds_no_derived_policy_for_long() {
    for (is_new_maestro, is_new_list) in [(false, false), (true, false), (false, true)] {
        let mut world = running(&SITE.yaml());
        if !is_new_list {
            update(&mut world, &[1], 1);
        }
        if is_new_maestro {
            world.stop_maestro();
            world.start_maestro();
            world.run_for(20 * SECOND_US);
        }
        world.kill(&name("top-1"));
        world.reboot_with(&name("node-1"), kernel(1));
        allow_only(&mut world, Some(&[]));
        supervise(&mut world, 25);
        allow_only(&mut world, None);
        supervise(&mut world, 150);
        assert_eq!(containers(&mut world), ["1: c-*", "2 3 4 5 6: c"], "{is_new_maestro} {is_new_list}");
    }
}

#[test]
fn quick_restarts_withhold_no_derived_policy_that_has_worked() {
    let mut world = running(&SITE.yaml());
    update(&mut world, &[2], 1);
    for _ in 0..3 {
        world.kill(&name("top-1"));
        world.restart(&name("top-1"));
        world.run_for(4_300_000);
    }
    world.run_for(15 * SECOND_US);
    assert_eq!(containers(&mut world), ["1 3 4 5 6: c", "2: c-*"]);
}

#[test]
fn template_without_the_container_gets_the_derived_suffix() {
    for (template, is_extended) in [("/done/%B", true), ("/done/%C.%B", false), ("%D/done/%B", false)] {
        let options = format!("path: /data, rolltype: 1, rollover: 60, rename_template: '{template}'");
        let mut world = running(&SITE.yaml().replace("path: /data", &options));
        let begin_us = world.now_us();
        update(&mut world, &[2], 1);
        let container = &world.network.rows.iter().rfind(|row| row.instance == "node-2/meminfo").unwrap().container;
        let configs = world
            .history
            .commands_since(begin_us)
            .filter(|sent| sent.daemon == "top-1" && sent.command.verb == Verb::Config);
        let last = configs.last().and_then(|sent| sent.command.get(Attribute::String));
        let extended = format!("container={container} schema=meminfo rename_template={template}{}", &container[1..]);
        assert_eq!(last, is_extended.then_some(extended.as_str()));
    }
}

#[test]
fn limit_of_lists_spares_the_configured_container_and_the_largest_lists() {
    let mut world = running(&Shape { nodes: 14, ..SITE }.yaml());
    (2..=10).for_each(|node| update(&mut world, &[node], 2 * node as u32));
    update(&mut world, &[11, 12, 13, 14], 1);
    for _ in 0..2 {
        restart_store(&mut world);
        let stored = containers(&mut world);
        assert_eq!(stored.len(), 8, "{stored:?}");
        assert!(["1: c", "11 12 13 14: c-*"].iter().all(|line| stored.contains(&(*line).to_owned())), "{stored:?}");
    }
}
