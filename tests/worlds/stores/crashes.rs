//! maestro withholds a storage policy that crashes its daemon, and only such a policy, and only for a while.

use std::collections::BTreeSet;
use std::fmt::Write;
use std::time::Duration;

use maestro::ldmsd::Verb;
use maestro::report::catalog::storage::StoragePolicyCrashes;
use maestro::report::status::Verdict;
use maestro::report::status::notifications::{NotificationState, Snapshot, Transition};
use maestro::simulation::daemon::{Conditions, LdmsVersion};

use super::rows_in;
use crate::harness::clusters::TREE;
use crate::harness::scenarios::{name, running_world};
use crate::harness::variants::{Variant, use_variants};
use crate::harness::world::{MS_US, SECOND_US, World};

const POLICIES: [&str; 6] = ["memory", "p1", "p2", "p3", "p4", "p5"];

fn site(interval_s: u64) -> World {
    let mut yaml = TREE.replace("interval: 1s", &format!("interval: {interval_s}s"));
    for policy in &POLICIES[1..] {
        writeln!(yaml, "  {policy}: {{ daemons: top, plugin: csv, container: {policy}, schema: loadavg }}").unwrap();
    }
    let mut world = running_world(LdmsVersion::V45, &yaml);
    world.run_for(4 * interval_s * SECOND_US);
    world.skip_convergence_check();
    world
}

fn make_fatal(world: &mut World, policies: &[&str]) {
    world.history.expected_findings = [StoragePolicyCrashes::CODE].into();
    let fatal_policies = policies.iter().map(|policy| (*policy).to_owned()).collect();
    world.set_conditions(&name("top"), Conditions { fatal_policies, ..Conditions::default() });
}

/// Runs the world, and restarts `top` as systemd would. Returns the number of crashes.
fn supervise(world: &mut World, seconds: u64) -> usize {
    let mut crashes = 0;
    for _ in 0..seconds {
        world.run_for(SECOND_US);
        crashes += usize::from(!world.is_up(&name("top")));
        world.restart(&name("top"));
    }
    crashes
}

fn reported(world: &World) -> Vec<String> {
    let conditions = world.status().findings.into_iter().filter(|found| found.code == StoragePolicyCrashes::CODE);
    conditions.map(|found| found.policies.folded()).collect()
}

#[test]
fn fatal_policy_is_found_at_any_interval_and_crashes_become_rare() {
    use_variants(&[Variant::Sets]);
    for interval_s in [1, 10, 30, 60] {
        let mut world = site(interval_s);
        make_fatal(&mut world, &["p4"]);
        supervise(&mut world, 500 + 25 * interval_s);

        let begin_us = world.now_us();
        let (mut crashes, mut policies) = (0, BTreeSet::new());
        for _ in 0..60 {
            crashes += supervise(&mut world, 10);
            policies.extend(reported(&world));
        }
        assert!(crashes <= 2, "{crashes} crashes at {interval_s} s");
        assert_eq!(Vec::from_iter(policies), ["p4"], "at {interval_s} s");
        let rows = world.network.rows.iter().filter(|row| row.policy == "p5" && row.sampled_us > begin_us);
        let samples: BTreeSet<_> = rows.map(|row| (&row.instance, row.sampled_us)).collect();
        assert!(samples.len() as u64 >= 6 * (600 / interval_s - 1 - 4 * crashes as u64), "at {interval_s} s");
    }
}

#[test]
fn every_policy_that_has_no_rows_during_the_search_is_reported() {
    use_variants(&[Variant::Advertise]);
    let mut world = site(10);
    make_fatal(&mut world, &["p5"]);
    let mut longest_wait = 0;
    let mut unreported_s = [0; POLICIES.len()];
    for _ in 0..200 {
        supervise(&mut world, 1);
        let Some(running) = world.query(&name("top"), Verb::StrgpStatus) else { continue };
        for (policy, seconds) in POLICIES.iter().zip(&mut unreported_s) {
            let is_known =
                running.contains(&format!(r#""name":"{policy}""#)) || reported(&world).contains(&(*policy).to_owned());
            *seconds = if is_known { 0 } else { *seconds + 1 };
            longest_wait = longest_wait.max(*seconds);
        }
    }
    assert!(world.history.count::<StoragePolicyCrashes>() > 0);
    assert!(longest_wait <= 3, "a policy was off for {longest_wait} s without a word");
}

#[test]
fn policies_store_again_after_a_passing_cause() {
    use_variants(&[Variant::Aliased]);
    let mut world = site(5);
    make_fatal(&mut world, &POLICIES);
    supervise(&mut world, 120);
    assert_ne!(reported(&world), [""; 0]);

    make_fatal(&mut world, &[]);
    supervise(&mut world, 150);
    for policy in POLICIES {
        assert_eq!(rows_in(&mut world, 10, policy), 6 * 2, "{policy}");
    }
    assert_eq!(world.verdict().0, Verdict::Ok);
}

#[test]
fn restarts_by_an_operator_withhold_nothing() {
    use_variants(&[Variant::Advertise]);
    for (interval_s, restarts, apart_ms) in
        [(5, 2, 4_000), (5, 3, 5_000), (1, 3, 3_000), (1, 8, 5_100), (60, 8, 47_000)]
    {
        let mut world = site(interval_s);
        for _ in 0..restarts {
            world.kill(&name("top"));
            world.restart(&name("top"));
            world.run_for(apart_ms * MS_US);
        }
        // A series of restarts is taken for a crash loop, which delays the configuration by 10 s.
        world.run_for(12 * SECOND_US);
        let running = world.query(&name("top"), Verb::StrgpStatus).unwrap();
        let case = format!("{restarts} restarts, {apart_ms} ms apart");
        assert_eq!(running.matches("RUNNING").count(), POLICIES.len(), "{case}");
        assert_eq!(world.history.count::<StoragePolicyCrashes>(), 0, "{case}");
    }
}

#[test]
fn restarts_while_a_node_is_off_withhold_nothing() {
    use_variants(&[Variant::Peers]);
    let mut world = site(60);
    world.kill(&name("node-1"));
    for _ in 0..4 {
        world.kill(&name("top"));
        world.restart(&name("top"));
        world.run_for(5 * SECOND_US);
    }
    assert_eq!(world.history.count::<StoragePolicyCrashes>(), 0);
}

#[test]
fn restart_by_an_operator_ends_the_search() {
    use_variants(&[Variant::Peers]);
    let mut world = site(60);
    make_fatal(&mut world, &["p4"]);
    while reported(&world).is_empty() {
        supervise(&mut world, 1);
    }
    make_fatal(&mut world, &[]);
    world.run_for(30 * SECOND_US);
    world.kill(&name("top"));
    supervise(&mut world, 10);
    let running = world.query(&name("top"), Verb::StrgpStatus).unwrap();
    assert_eq!(running.matches("RUNNING").count(), POLICIES.len());
    supervise(&mut world, 3 * 60);
    assert_eq!(reported(&world), [""; 0]);
}

/// Supervises `top` for a second. Returns the notifications about `policy`, each with its key.
fn notified(world: &mut World, state: &mut NotificationState, policy: &str) -> Vec<(Transition, String)> {
    supervise(world, 1);
    let status = world.joined_status();
    let mut sent = Vec::new();
    for pending in state.poll(&Snapshot::of(&status), Duration::from_secs(10)) {
        let notification = &pending.notification;
        if notification.code == StoragePolicyCrashes::CODE && notification.key.contains(policy) {
            sent.push((notification.event, notification.key.clone()));
        }
        state.record_delivery(pending, status.at_ms);
    }
    sent
}

#[test]
fn fatal_policy_stays_reported_until_it_has_survived_a_trial() {
    use_variants(&[Variant::Peers]);
    for (interval_s, policy) in [(60, "p5"), (20, "memory"), (5, "p3")] {
        let (mut world, mut state) = (site(interval_s), NotificationState::default());
        make_fatal(&mut world, &[policy]);
        let (mut sent, mut was_reported) = (Vec::new(), false);
        for second in 0..2_400 {
            match second {
                1_800 => world.toggle_sampler(&name("node-6")),
                2_130 => world.kill(&name("top")),
                _ => {}
            }
            sent.extend(notified(&mut world, &mut state, policy));
            let findings =
                world.history.events_of::<StoragePolicyCrashes>().filter(|(_, _, each)| each.policy == policy);
            let open: i32 = findings.map(|(_, event, _)| if event.is_resolved { -1 } else { 1 }).sum();
            was_reported |= open > 0;
            assert!(!was_reported || (open > 0 && world.verdict().0 != Verdict::Ok), "{policy} after {second} s");
        }
        let keys: BTreeSet<String> = sent.iter().map(|(_, key)| key.clone()).collect();
        assert!(was_reported && !keys.is_empty() && sent.len() == keys.len(), "{sent:#?}");

        make_fatal(&mut world, &[]);
        world.toggle_sampler(&name("node-6"));
        let ends: Vec<_> = (0..400).flat_map(|_| notified(&mut world, &mut state, policy)).collect();
        assert!(ends.iter().all(|(event, _)| *event == Transition::Ends), "{ends:#?}");
        assert_eq!(ends.into_iter().map(|(_, key)| key).collect::<BTreeSet<_>>(), keys);
        assert_eq!(world.verdict().0, Verdict::Ok);
    }
}

#[test]
fn repaired_policy_is_not_blamed_for_the_crashes_of_another() {
    use_variants(&[Variant::Aliased]);
    let mut world = site(5);
    make_fatal(&mut world, &["p1", "p4"]);
    supervise(&mut world, 600);
    assert_eq!(reported(&world), ["p1", "p4"]);

    make_fatal(&mut world, &["p4"]);
    world.toggle_sampler(&name("node-6"));
    supervise(&mut world, 300);
    assert_eq!(reported(&world), ["p4"]);
}
