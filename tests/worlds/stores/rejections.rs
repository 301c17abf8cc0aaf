//! An aggregator that does not run its storage policy gets no producers, and the rows that it loses are counted.

use maestro::ldmsd::Verb;
use maestro::report::catalog::storage::{StoragePolicyCrashes, Withholding};
use maestro::report::status::Verdict;
use maestro::simulation::daemon::{Conditions, LdmsVersion};

use super::rows_in;
use crate::harness::clusters::TREE;
use crate::harness::scenarios::{name, running_world};
use crate::harness::variants::{Variant, in_each, use_variants};
use crate::harness::world::{SECOND_US, World};

/// Returns a cluster whose three aggregators store what they collect.
fn storing_group(more_policies: &[&str]) -> World {
    let lines = TREE.lines().filter(|line| !line.contains("names: top") && !line.contains("daemons: top, peers"));
    let policy = |name| format!("  {name}: {{ daemons: top, plugin: csv, container: {name}, schema: loadavg }}");
    let lines = lines.map(str::to_owned).chain(more_policies.iter().map(policy));
    let yaml = lines.collect::<Vec<_>>().join("\n").replace("daemons: top", "daemons: \"agg-[1-3]\"");
    running_world(LdmsVersion::V45, &yaml.replace("interval: 1s", "interval: 5s"))
}

#[test]
fn aggregator_that_returns_without_its_policy_gets_no_producers_until_it_stores() {
    in_each(&Variant::ALL, || {
        for is_drained in [true, false] {
            let (mut world, aggregator) = (storing_group(&[]), name("agg-1"));
            if is_drained {
                world.drain(&aggregator);
                world.run_for(30 * SECOND_US);
            }
            world.kill(&aggregator);
            world.run_for(20 * SECOND_US);
            world.refuse(&aggregator, Verb::StrgpAdd);
            world.restart(&aggregator);
            world.undrain(&aggregator);

            assert_eq!(rows_in(&mut world, 30, "memory"), 6 * 6);
            world.start_maestro();
            assert_eq!(rows_in(&mut world, 100, "memory"), 6 * 20);
            assert_eq!(world.verdict().0, Verdict::Warning);

            world.accept(&aggregator);
            // The drain for a store failure lasts ten minutes.
            world.run_for(630 * SECOND_US);
            assert!(!world.collected_on(&aggregator).is_empty());
            world.assert_converges();
        }
    });
}

#[test]
fn aggregator_whose_policy_is_withheld_leaves_the_producers_to_the_others() {
    use_variants(&[Variant::Peers]);
    let (mut world, aggregator) = (storing_group(&[]), name("agg-1"));
    world.history.expected_findings = [StoragePolicyCrashes::CODE].into();
    let fatal_policies = ["memory".to_owned()].into();
    world.set_conditions(&aggregator, Conditions { fatal_policies, ..Conditions::default() });
    let mut rows = 0;
    for second in 0..900 {
        let stored = rows_in(&mut world, 1, "memory");
        rows += if second < 300 { 0 } else { stored };
        world.restart(&aggregator);
    }
    // Each new trial of the policy costs a failover.
    assert!(rows >= 6 * 120 - 12, "{rows}");
    world.skip_convergence_check();
}

#[test]
fn search_without_samples_disables_no_healthy_policy() {
    use_variants(&[Variant::Sets]);
    let (mut world, aggregator) = (storing_group(&["p1", "p2", "p3"]), name("agg-1"));
    world.history.expected_findings = [StoragePolicyCrashes::CODE].into();
    world.set_conditions(
        &aggregator,
        Conditions { fatal_policies: ["memory".to_owned()].into(), ..Conditions::default() },
    );
    for _ in 0..2_400 {
        world.run_for(SECOND_US);
        world.restart(&aggregator);
    }
    let reported = world.history.reported::<StoragePolicyCrashes>();
    assert!(!reported.is_empty());
    let disabled = reported.iter().filter(|each| each.withholding == Withholding::Disabled);
    assert_eq!(disabled.map(|each| &each.policy).find(|policy| **policy != "memory"), None);
    world.skip_convergence_check();
}

#[test]
fn rows_that_a_rejected_policy_loses_are_counted() {
    use_variants(&[Variant::Sets]);
    let (mut world, top) = (running_world(LdmsVersion::V45, TREE), name("top"));
    let begin_us = world.now_us();
    world.refuse(&top, Verb::StrgpAdd);
    world.kill(&top);
    world.restart(&top);
    let mut stored = rows_in(&mut world, 60, "memory");
    world.accept(&top);
    stored += rows_in(&mut world, 120, "memory");

    let events = world.history.events.iter().filter(|(at_us, _)| *at_us >= begin_us);
    let reported: u64 = events.filter_map(|(_, event)| Some(event.gap.as_ref()?.samples)).sum();
    let lost = 6 * 180 - stored as u64;
    assert!(lost >= 6 * 60 && reported.abs_diff(lost) <= 6 * 5, "{reported} reported, {lost} lost");
    world.skip_convergence_check();
}
