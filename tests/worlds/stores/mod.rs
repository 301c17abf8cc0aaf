//! Stores other than `store_csv`: what the status claims about them, and how they are changed.
//!
//! A simulated daemon exits where a real one crashes, which fails the test.

mod crashes;
mod csv;
mod decompositions;
mod examples;
pub(crate) mod full_disks;
mod kafka;
pub(crate) mod metric_lists;
mod rejections;
mod sos;
mod wrong_options;

use maestro::ldmsd::Verb;
use maestro::report::status::Verdict;
use maestro::simulation::daemon::LdmsVersion;

use crate::harness::clusters::{TREE, edited, read, with_store};
use crate::harness::problems::problems;
use crate::harness::scenarios::{name, running_world};
use crate::harness::variants::{Variant, use_variants};
use crate::harness::world::{MS_US, SECOND_US, World};

/// Counts the commands of one kind that `top` has received.
fn sent_to_top(world: &World, verb: Verb, since_us: u64) -> usize {
    world.history.commands_since(since_us).filter(|sent| sent.daemon == "top" && sent.command.verb == verb).count()
}

/// Runs the world, and counts the rows that a policy stores meanwhile.
pub(crate) fn rows_in(world: &mut World, seconds: u64, policy: &str) -> usize {
    let before = world.network.rows.len();
    world.run_for(seconds * SECOND_US);
    world.network.rows[before..].iter().filter(|row| row.policy == policy).count()
}

#[test]
fn no_store_counts_as_verified() {
    use_variants(&[Variant::Aliased]);
    let cases = [
        ("name: store_csv, config: { path: /data }", "", (true, false)),
        ("name: store_sos, config: { path: /data }", "", (true, false)),
        ("name: store_flatfile, config: { path: /data }", "", (true, false)),
        ("name: store_kafka", ", decomposition: /rows.json", (true, true)),
    ];
    for (plugin, keys, expected) in cases {
        let mut world = running_world(LdmsVersion::Main, &with_store(plugin, keys));
        let status = world.status();
        let top = status.groups.iter().find(|group| group.name == "top").unwrap();
        assert_eq!((top.stores_unseen, top.sends_rows), expected, "{plugin}");
        assert_eq!((world.verdict().0, problems(&world)), (Verdict::Ok, vec![]), "{plugin}");
        world.assert_converges();
    }
}

#[test]
fn policy_is_stopped_between_two_ticks_only_on_the_development_branch() {
    use_variants(&[Variant::Peers]);
    for (version, waits) in [(LdmsVersion::Main, true), (LdmsVersion::V45, false)] {
        let mut world = running_world(version, TREE);
        // The store fetches at 400 ms.
        world.run_until(world.now_us().next_multiple_of(SECOND_US) + 400 * MS_US);
        let tick_us = world.now_us();
        world.configure(read(&edited(TREE, &[("container: all", "container: other")])));
        world.run_for(10 * SECOND_US);
        let stop = world.history.commands_since(tick_us).find(|sent| sent.command.verb == Verb::StrgpStop).unwrap();
        assert_eq!((100 * MS_US..900 * MS_US).contains(&((stop.at_us - tick_us) % SECOND_US)), waits, "{version:?}");
        world.skip_convergence_check();
    }
}

#[test]
fn flush_is_not_sent_for_a_store_that_it_would_crash() {
    use_variants(&[Variant::Sets]);
    let mut world =
        running_world(LdmsVersion::V45, &with_store("name: store_influx, config: { host_port: db }", ", flush: 2s"));
    let policies = world.query(&name("top"), Verb::StrgpStatus).unwrap();
    assert!(policies.contains("RUNNING") && policies.contains(r#""flush":"0.000000""#), "{policies}");
    world.assert_converges();
}

#[test]
fn store_is_not_unloaded_while_its_daemon_refuses_policies() {
    use_variants(&[Variant::Advertise]);
    let at = |path: &str| read(&with_store(&format!("name: store_csv, config: {{ path: {path} }}"), ""));
    let mut world = running_world(LdmsVersion::V45, &with_store("name: store_csv, config: { path: /first }", ""));
    let begin_us = world.now_us();
    world.refuse(&name("top"), Verb::StrgpAdd);
    world.configure(at("/second"));
    world.run_for(40 * SECOND_US);
    assert_eq!(sent_to_top(&world, Verb::Term, begin_us), 0);
    assert!(rows_in(&mut world, 5, "memory") > 0, "the policy must keep storing meanwhile");

    world.accept(&name("top"));
    world.run_for(90 * SECOND_US);
    assert_eq!(sent_to_top(&world, Verb::Term, begin_us), 1);
    world.assert_converges();
}

#[test]
fn removed_store_is_unloaded_safely_if_no_policy_has_used_it_since_its_reload() {
    use_variants(&[Variant::Aliased]);
    let yaml = with_store("name: store_csv, config: { path: /data }", "");
    let mut world = running_world(LdmsVersion::V45, &yaml);
    world.configure(read(&yaml.replace("/data", "/other")));
    let begin_us = world.now_us();
    while sent_to_top(&world, Verb::Load, begin_us) == 0 {
        world.run_for(10);
    }
    world.refuse(&name("top"), Verb::StrgpAdd);
    world.run_for(20 * SECOND_US);
    assert!(!world.query(&name("top"), Verb::StrgpStatus).unwrap().contains("memory"));

    world.configure(read(yaml.split_once("  store:").unwrap().0));
    world.accept(&name("top"));
    world.run_for(20 * SECOND_US);
    // The store twice, and its write meter.
    assert_eq!((sent_to_top(&world, Verb::Term, 0), problems(&world)), (3, vec![]));
    world.skip_convergence_check();
}
