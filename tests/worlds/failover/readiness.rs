//! Producers are assigned only to aggregators that are ready for them, and a change of readiness alone moves nothing.

use maestro::dry_run::Scenario;
use maestro::report::catalog::events::balancing::{HandoverComplete, HandoverStarted};
use maestro::report::catalog::events::failover::FailoverRetried;
use maestro::report::status::Verdict;
use maestro::simulation::daemon::{Conditions, LdmsVersion};

use crate::harness::clusters::{TREE, read};
use crate::harness::scenarios::{converged_world, name};
use crate::harness::variants::{Variant, use_variants, use_versions};
use crate::harness::world::{SECOND_US, World};

fn slowly_reconnecting() -> World {
    converged_world(1, read(&TREE.replace("reconnect: 1s", "reconnect: 20s")))
}

#[test]
fn failover_avoids_an_aggregator_without_a_downstream_connection() {
    use_variants(&[Variant::Advertise]);
    use_versions(&[LdmsVersion::Main]);
    for is_spare_drained in [false, true] {
        let mut world = slowly_reconnecting();
        let [restarted, failing, spare] = ["agg-1", "agg-2", "agg-3"].map(name);
        if is_spare_drained {
            world.drain(&spare);
            world.run_for(20 * SECOND_US);
        }
        // The store keeps its connections, but cannot make a new one.
        world.set_conditions(&name("top"), Conditions { lacks_munged: true, ..Conditions::default() });
        world.kill(&restarted);
        world.run_for(SECOND_US);
        world.restart(&restarted);
        world.run_for(7 * SECOND_US);
        let begin_us = world.now_us();
        world.kill(&failing);
        world.run_for(10 * SECOND_US);
        assert_eq!(world.sets_on(&restarted).len(), 0);
        world.set_conditions(&name("top"), Conditions::default());
        world.run_for(40 * SECOND_US);
        let (samples, sets) = world.count_missing(begin_us - SECOND_US);
        assert!(samples <= 3 * sets, "{samples} samples of {sets} metric sets are lost");
        assert!(
            world.assert_collected_once("agg-[1-3]").contains_key(&restarted),
            "the restarted aggregator gets producers once it is connected"
        );
        world.assert_converges();
    }
}

#[test]
fn failover_avoids_an_aggregator_that_maestro_cannot_reach() {
    use_variants(&[Variant::Aliased]);
    use_versions(&[LdmsVersion::Main]);
    let mut world = converged_world(1, read(TREE));
    world.cut(&name("agg-1"), false);
    world.run_for(20 * SECOND_US);
    let begin_us = world.now_us();
    world.kill(&name("agg-2"));
    world.run_for(30 * SECOND_US);
    let (samples, sets) = world.count_missing(begin_us - SECOND_US);
    assert!(samples <= 3 * sets, "{samples} samples of {sets} metric sets are lost");
    world.assert_converges();
}

#[test]
fn failover_uses_an_aggregator_without_a_downstream_connection_if_no_other_is_up() {
    use_variants(&[Variant::Advertise]);
    use_versions(&[LdmsVersion::V45]);
    let mut world = slowly_reconnecting();
    let restarted = name("agg-1");
    world.kill(&restarted);
    world.run_for(SECOND_US);
    world.restart(&restarted);
    world.run_for(7 * SECOND_US);
    world.kill(&name("agg-2"));
    world.kill(&name("agg-3"));
    // A producer takes up to a second to connect, and its sets are looked up after that.
    world.run_for(2 * SECOND_US);
    assert_eq!(world.sets_on(&restarted).len(), 12);
    world.skip_convergence_check();
}

#[test]
fn aggregator_that_loses_its_downstream_connection_keeps_its_producers() {
    use_variants(&[Variant::Peers]);
    use_versions(&[LdmsVersion::Main]);
    let mut world = slowly_reconnecting();
    world.drain(&name("agg-3"));
    world.run_for(20 * SECOND_US);
    let owners = world.owners();
    let handovers = world.history.reported::<HandoverStarted>().len();
    world.kill(&name("top"));
    world.run_for(5 * SECOND_US);
    world.restart(&name("top"));
    world.run_for(30 * SECOND_US);
    assert_eq!(world.owners(), owners);
    assert_eq!(world.history.reported::<HandoverStarted>().len(), handovers);
    world.assert_converges();
}

#[test]
fn paused_aggregator_is_no_spare() {
    use_variants(&[Variant::Peers]);
    use_versions(&[LdmsVersion::Main]);
    let mut world = converged_world(1, read(TREE));
    let owners = world.owners();
    world.pause_daemons(Some(&name("agg-1")));
    world.run_for(5 * SECOND_US);
    assert_eq!(world.joined_status().verdict(0), Verdict::Ok);
    world.pause_daemons(Some(&name("agg-2")));
    world.run_for(20 * SECOND_US);
    assert_eq!(world.joined_status().verdict(0), Verdict::Warning);
    assert_eq!(world.owners(), owners);
    world.end_pauses();
    world.assert_converges();
}

#[test]
fn producers_wait_for_an_aggregator_that_is_not_paused() {
    use_variants(&[Variant::Peers]);
    use_versions(&[LdmsVersion::Main]);
    let mut world = converged_world(1, read(TREE));
    let [paused, returning, failing] = ["agg-1", "agg-2", "agg-3"].map(name);
    let own = world.sets_on(&paused);
    world.pause_daemons(Some(&paused));
    world.kill(&returning);
    world.run_for(10 * SECOND_US);
    let mut scenario =
        Scenario::from(world.controller_here().unwrap().placement(world.now())[&name("agg-[1-3]")].clone());
    scenario.lost.insert(failing.clone());
    let orphans = world.collected_on(&failing).len();
    world.kill(&failing);
    world.run_for(20 * SECOND_US);
    assert_eq!(world.sets_on(&paused), own);
    assert_eq!(scenario.forecast().uncollected.len(), orphans);
    let status = world.joined_status();
    assert_eq!(status.verdict(0), Verdict::Critical);
    let worst = &status.assessment.conditions[0];
    assert!(worst.advice.contains("maestro_ctrl resume agg-1"), "{worst:#?}");

    world.restart(&returning);
    world.run_for(3 * SECOND_US);
    assert_eq!(world.sets_on(&returning).len(), 12 - own.len());
    world.end_pauses();
    world.assert_converges();
}

#[test]
fn drained_aggregator_keeps_its_producers_if_the_rest_cannot_store() {
    use_variants(&[Variant::Advertise]);
    use_versions(&[LdmsVersion::V45]);
    let mut world =
        converged_world(1, read(&TREE.replace("memory: { daemons: top", "memory: { daemons: \"agg-[1-3]\"")));
    let [drained, full, also_drained] = ["agg-1", "agg-2", "agg-3"].map(name);
    world.drain(&also_drained);
    world.fill_disk(&full);
    world.run_for(30 * SECOND_US);
    assert_eq!(world.sets_on(&drained).len(), 12);
    world.drain(&drained);
    world.run_for(30 * SECOND_US);
    assert_eq!(world.sets_on(&full).len(), 0);
    world.skip_convergence_check();
}

#[test]
fn advertised_producer_fails_over_to_an_aggregator_that_is_connected_to_it() {
    use_variants(&[Variant::Sets]);
    let yaml = r#"
daemons:
  - { names: "node-[1-4]", hosts: "h-[1-4]", endpoints: [ { ports: 10001, maestro_comm: true } ] }
  - { names: "agg-[1-4]", hosts: "a-[1-4]", endpoints: [ { names: "agg-[1-4]-ep", ports: 10101, maestro_comm: true } ] }
aggregators: [ { daemons: "agg-[1-4]", prdcr_listen: [ { updaters: [ { interval: 1s } ] } ] } ]
samplers: [ { daemons: "node-[1-4]", plugins: [ meminfo ], advertise: [ { to: "agg-[1-4]-ep", reconnect: 20s } ] } ]
plugins: { meminfo: { interval: 1s } }
"#;
    let mut world = World::new(1, LdmsVersion::Main, read(yaml));
    let late = name("agg-4");
    world.drain(&late);
    world.start_maestro();
    world.run_for(60 * SECOND_US);
    world.undrain(&late);
    world.run_for(7 * SECOND_US);
    assert_eq!(world.history.reported::<HandoverComplete>().last().map(|done| &done.moving.to), Some(&late));
    world.kill(&late);
    world.run_for(2 * SECOND_US);
    let mut collected = 0;
    for aggregator in ["agg-1", "agg-2", "agg-3"].map(name) {
        let producers = world.producers_on(&aggregator);
        collected += producers.values().filter(|producer| producer.ready_sets().next().is_some()).count();
    }
    assert_eq!(collected, 4);
    world.skip_convergence_check();
}

#[test]
fn drain_waits_while_a_downstream_aggregator_is_paused() {
    use_variants(&[Variant::Advertise]);
    use_versions(&[LdmsVersion::V45]);
    let mut world = converged_world(1, read(TREE));
    let drained = name("agg-1");
    let own = world.sets_on(&drained);
    let begin_us = world.now_us();
    world.pause_daemons(Some(&name("top")));
    world.drain(&drained);
    world.run_for(90 * SECOND_US);
    assert_eq!(world.sets_on(&drained), own);
    world.assert_collected_once("agg-[1-3]");
    let conditions = world.joined_status().assessment.conditions;
    assert!(conditions.iter().any(|one| one.advice.contains("maestro_ctrl resume top")), "{conditions:#?}");
    world.end_pauses();
    world.run_for(15 * SECOND_US);
    assert_eq!(world.sets_on(&drained).len(), 0);
    assert_eq!(world.count_missing(begin_us).0, 0);
    world.assert_converges();
}

#[test]
fn owner_that_was_unreachable_gets_time_for_its_takeover() {
    use_variants(&[Variant::Peers]);
    use_versions(&[LdmsVersion::V45]);
    let mut world = converged_world(1, read(TREE));
    let others = ["agg-2", "agg-3"].map(name);
    others.iter().for_each(|other| world.hang(other));
    world.kill(&name("agg-1"));
    world.run_for(10 * SECOND_US);
    others.iter().for_each(|other| world.resume(other));
    world.run_for(30 * SECOND_US);
    assert_eq!(world.history.count::<FailoverRetried>(), 0);
    assert_eq!(world.sets_on(&name("top")).len(), 12);
    world.assert_converges();
}
