//! The state behind alerts survives a restart of maestro and a change of leader.

use maestro::config::model::Cluster;
use maestro::ha::Role;
use maestro::report::TOGETHER_MS;
use maestro::report::catalog::daemons::SamplerDown;
use maestro::report::catalog::events::daemons::{Reconfiguration, SamplerRestarted};
use maestro::report::status::{DaemonState, Verdict};
use maestro::simulation::daemon::LdmsVersion;
use maestro::util::Name;

use crate::harness::clusters::{fixture, generated};
use crate::harness::scenarios::{converged_world, name};
use crate::harness::variants::{Variant, use_variants, use_versions};
use crate::harness::world::{MS_US, SECOND_US, World};

/// Returns since when a daemon has been down; `None` if it is up, or if the time of its failure is unknown.
fn down_since_ms(world: &mut World, daemon: &Name) -> Option<u64> {
    let status = world.joined_status();
    if let Some(down) = status.samplers.down.iter().find(|down| down.daemons.contains(daemon)) {
        return (!down.is_older).then_some(down.since_ms);
    }
    let mut aggregators = status.groups.iter().flat_map(|group| &group.aggregators);
    let aggregator = aggregators.find(|aggregator| aggregator.name == *daemon)?;
    if matches!(aggregator.state, DaemonState::Down { .. }) { aggregator.since_ms } else { None }
}

fn restart_maestro(world: &mut World) {
    world.stop_maestro();
    world.run_for(5 * SECOND_US);
    world.start_maestro();
    world.run_for(75 * SECOND_US);
}

fn with_three_instances(mut world: World) -> World {
    world.start_instances(3);
    world.run_for(30 * SECOND_US);
    world
}

fn stop_leader(world: &mut World) {
    let leader = (1..=3).find(|instance| world.role_of(*instance) == Some(Role::Leader)).unwrap();
    world.stop_instance(leader, true);
    world.run_for(75 * SECOND_US);
}

/// Returns a world without a maestro, whose samplers advertise themselves under host names that the configuration does
/// not have.
fn advertising_under_other_names() -> World {
    let mut world = World::new(1, LdmsVersion::Main, fixture("advertise-current"));
    let mut cluster = Cluster::clone(&world.cluster);
    for number in 1..=6 {
        cluster.daemons.get_mut(&name(&format!("sampler-{number}"))).unwrap().host = format!("10.9.9.{number}");
    }
    world.cluster = cluster.into();
    world.update_topology();
    world.skip_convergence_check();
    world
}

#[test]
fn down_since_survives_a_restart_and_is_cleared_when_the_daemon_is_up() {
    use_variants(&[Variant::Advertise]);
    use_versions(&[LdmsVersion::V45]);
    for daemon in ["sampler-3", "l1-agg-2"].map(name) {
        let mut world = converged_world(1, generated(12, 3, 1));
        world.kill(&daemon);
        world.run_for(30 * SECOND_US);
        let first_ms = down_since_ms(&mut world, &daemon);
        assert!(first_ms.is_some(), "{daemon}");
        for _ in 0..2 {
            restart_maestro(&mut world);
            assert_eq!(down_since_ms(&mut world, &daemon), first_ms, "{daemon}");
        }

        world.restart(&daemon);
        world.run_for(60 * SECOND_US);
        assert_eq!(world.entries.daemons[&daemon].down, None, "{daemon}");
        world.kill(&daemon);
        world.run_for(10 * SECOND_US);
        assert!(down_since_ms(&mut world, &daemon) > first_ms, "{daemon}");
        world.assert_converges();
    }
}

#[test]
fn down_since_survives_a_change_of_leader() {
    use_variants(&[Variant::Sets]);
    let mut world = with_three_instances(World::new(1, LdmsVersion::Main, fixture("basic-current")));
    // Each instance manages one of these samplers.
    let daemons = ["sampler-1", "sampler-4", "sampler-8", "l1-agg-2"].map(name);
    for daemon in &daemons {
        world.kill(daemon);
        // The status reports a single time for samplers that fail close together.
        world.run_for(2 * TOGETHER_MS * MS_US);
    }
    world.run_for(30 * SECOND_US);
    let before = daemons.each_ref().map(|daemon| down_since_ms(&mut world, daemon));
    assert!(before.iter().all(Option::is_some), "{before:?}");
    stop_leader(&mut world);
    assert_eq!(daemons.each_ref().map(|daemon| down_since_ms(&mut world, daemon)), before);
    world.assert_converges();
}

#[test]
fn sampler_that_was_never_up_keeps_the_time_of_the_first_attempt_as_a_bound() {
    use_variants(&[Variant::Peers]);
    let mut world = World::new(1, LdmsVersion::Main, generated(8, 2, 1));
    world.kill(&name("sampler-3"));
    world.start_maestro();
    world.run_for(20 * SECOND_US);
    let before = world.status().samplers.down.remove(0);
    assert!(before.is_older);
    restart_maestro(&mut world);
    let after = world.status().samplers.down.remove(0);
    assert_eq!((after.since_ms, after.is_older), (before.since_ms, true));
    world.assert_converges();
}

#[test]
fn drained_advertiser_that_is_off_raises_no_alert_after_a_restart() {
    use_variants(&[Variant::Advertise]);
    let sampler = name("sampler-3");
    for is_drained_first in [true, false] {
        let mut world = advertising_under_other_names();
        world.start_maestro();
        world.run_for(30 * SECOND_US);
        if is_drained_first {
            world.drain(&sampler);
        }
        world.kill(&sampler);
        world.run_for(20 * SECOND_US);
        world.drain(&sampler);
        restart_maestro(&mut world);
        let status = world.joined_status();
        assert_eq!(status.verdict(0), Verdict::Ok, "{:#?}", status.assessment);
        assert_eq!(status.groups[0].producers, 6);
    }
}

#[test]
fn drained_advertiser_that_is_off_raises_no_alert_after_a_change_of_leader() {
    use_variants(&[Variant::Aliased]);
    // Each instance manages one of these samplers.
    for sampler in ["sampler-1", "sampler-3", "sampler-6"].map(name) {
        let mut world = with_three_instances(advertising_under_other_names());
        world.drain(&sampler);
        world.kill(&sampler);
        world.run_for(20 * SECOND_US);
        stop_leader(&mut world);
        let status = world.joined_status();
        assert_eq!(status.verdict(0), Verdict::Ok, "{sampler}: {:#?}", status.assessment);
    }
}

#[test]
fn undrained_advertiser_that_is_off_is_reported_by_its_name_after_a_restart() {
    use_variants(&[Variant::Sets]);
    let mut world = advertising_under_other_names();
    world.start_maestro();
    world.run_for(30 * SECOND_US);
    world.drain(&name("sampler-3"));
    world.kill(&name("sampler-3"));
    world.kill(&name("sampler-5"));
    world.run_for(20 * SECOND_US);
    restart_maestro(&mut world);
    let status = world.joined_status();
    let problems = status.assessment.conditions.iter().filter(|condition| condition.is_warning());
    let problems: Vec<_> = problems.map(|problem| (problem.code.clone(), problem.daemons().folded())).collect();
    assert_eq!(problems, [(SamplerDown::CODE, "sampler-5".to_owned())]);
}

#[test]
fn restart_of_a_paused_sampler_is_reported_with_the_pause() {
    use_variants(&[Variant::Sets]);
    use_versions(&[LdmsVersion::V45]);
    let mut world = converged_world(1, generated(8, 2, 1));
    let sampler = name("sampler-4");
    world.pause_daemons(Some(&sampler));
    world.kill(&sampler);
    world.run_for(5 * SECOND_US);
    world.restart(&sampler);
    world.run_for(15 * SECOND_US);
    let restarts = world.history.reported::<SamplerRestarted>().into_iter();
    let reconfigurations: Vec<Reconfiguration> = restarts.map(|restart| restart.reconfiguration).collect();
    assert_eq!(reconfigurations, [Reconfiguration::AfterPause]);
    world.end_pauses();
    world.assert_converges();
}
