//! Tests daemons that an operator has drained or paused.

use maestro::config::model::Exemption;
use maestro::ldmsd::{Attribute, Command, Verb};
use maestro::report::catalog::daemons::ClusterPaused;
use maestro::report::catalog::events::daemons::ExternalChangeReverted;
use maestro::report::status::{Maestro, Status, Verdict};
use maestro::simulation::daemon::LdmsVersion;

use super::harness::clusters::{fixture, generated};
use super::harness::world::{SECOND_US, World};
use crate::harness::problems::recoveries;
use crate::harness::scenarios::{converged_world, name, running};
use crate::harness::variants::{Variant, use_variants, use_versions};

/// The status as operators see it.
fn operator_status(world: &World) -> Status {
    let maestro = Maestro { name: name("m"), is_alive: true, leads: true, suspended: None, silent: None };
    Status { maestros: vec![maestro], ..world.status() }.join(Vec::new(), &world.cluster)
}

#[test]
fn drained_sampler_raises_no_alert_and_is_collected_while_up() {
    use_variants(&[Variant::Aliased]);
    use_versions(&[LdmsVersion::Main]);
    let mut world = converged_world(1, generated(8, 2, 1));
    let sampler = world.cluster.samplers.values().next().unwrap().daemons[0].clone();
    world.drain(&sampler);
    world.power_off(&sampler);
    world.run_for(60 * SECOND_US);
    let status = operator_status(&world);
    assert_eq!(status.verdict(0), Verdict::Ok, "{:#?}", status.assessment);
    let sentence = "All 7 producers are collected, 1 sampler is out of service";
    assert_eq!(status.assessment.sentence, sentence);
    assert_eq!(status.samplers.down[0].daemons.len(), 1, "the totals count it");
    assert_eq!(world.history.warnings(), [""; 0]);

    world.power_on(&sampler);
    world.run_for(20 * SECOND_US);
    assert_eq!(world.faults_of_state(), [""; 0]);
    world.power_off(&sampler);
    world.undrain(&sampler);
    world.run_for(30 * SECOND_US);
    assert_ne!(operator_status(&world).verdict(0), Verdict::Ok, "the undrained sampler must raise an alert");
    world.assert_converges();
}

#[test]
fn drain_ends_on_sampler_restart_but_not_on_network_recovery() {
    use_variants(&[Variant::Peers]);
    use_versions(&[LdmsVersion::Main]);
    let mut world = converged_world(2, generated(8, 2, 1));
    let sampler = world.cluster.samplers.values().next().unwrap().daemons[0].clone();
    world.drain_as(&sampler, Exemption { since_ms: Some(0), until_up: true, ..Exemption::default() });
    world.cut_off(&sampler);
    world.run_for(60 * SECOND_US);
    world.rejoin(&sampler);
    world.run_for(60 * SECOND_US);
    assert!(world.is_drained(&sampler));
    world.kill(&sampler);
    world.run_for(5 * SECOND_US);
    world.restart(&sampler);
    world.run_for(15 * SECOND_US);
    assert!(!world.is_drained(&sampler));
    world.assert_converges();
}

#[test]
fn manual_changes_to_a_paused_daemon_last_until_the_pause_ends() {
    use_variants(&[Variant::Peers]);
    use_versions(&[LdmsVersion::V45]);
    let mut world = converged_world(1, fixture("basic-current"));
    let sampler = name("sampler-3");
    world.pause_daemons(Some(&sampler));
    let begin_us = world.now_us();
    world.meddle(&sampler, &Command::new(Verb::Stop).with(Attribute::Name, "meminfo1"));
    world.run_for(60 * SECOND_US);
    assert_eq!(world.history.commands_since(begin_us).count(), 0);
    world.end_pauses();
    world.run_for(5 * SECOND_US);
    if world.variant == Variant::Sets {
        // maestro has also seen the stop of the plugin while its sampler was paused. Its next poll confirms the recovery.
        world.run_for(10 * SECOND_US);
        assert_eq!(recoveries(&world).len(), 1);
    } else {
        let reverted = world.history.reported::<ExternalChangeReverted>();
        let [ExternalChangeReverted { daemon, subject, was_changed: false }] = reverted[..] else {
            panic!("{reverted:?}")
        };
        assert_eq!((daemon, subject.as_deref()), (&sampler, Some("plugin meminfo1")));
    }
    world.run_for(10 * SECOND_US);
    assert_eq!(world.faults_of_state(), [""; 0]);
    world.assert_converges();
}

#[test]
fn paused_aggregator_fails_over_and_gets_no_producers() {
    use_variants(&[Variant::Sets]);
    use_versions(&[LdmsVersion::Main]);
    let mut world = converged_world(1, generated(12, 3, 1));
    let [first, second] = ["l1-agg-1", "l1-agg-2"].map(name);
    let own = world.sets_on(&first);
    world.pause_daemons(Some(&first));
    let begin_us = world.now_us();
    let to_first = |world: &World| world.history.commands_since(begin_us).filter(|sent| sent.daemon == first).count();
    world.kill(&second);
    world.run_for(10 * SECOND_US);
    world.assert_spread("l1-agg-[1-3]", &[4, 8]);
    assert_eq!(world.sets_on(&first), own);
    assert_eq!(to_first(&world), 0);
    world.kill(&first);
    world.run_for(10 * SECOND_US);
    assert_eq!(world.sets_on(&name("l1-agg-3")).len(), 12, "the paused aggregator must fail over too");
    [&first, &second].iter().for_each(|aggregator| world.restart(aggregator));
    world.run_for(10 * SECOND_US);
    assert_eq!(to_first(&world), 0);
    world.end_pauses();
    world.run_for(60 * SECOND_US);
    assert_eq!(world.faults_of_state(), [""; 0]);
    world.assert_converges();
}

#[test]
fn global_pause_prevents_failover_and_is_shown_in_the_status() {
    use_variants(&[Variant::Sets]);
    use_versions(&[LdmsVersion::V45]);
    let mut world = converged_world(1, generated(12, 3, 1));
    world.pause_daemons(None);
    let begin_us = world.now_us();
    world.kill(&name("l1-agg-2"));
    world.run_for(30 * SECOND_US);
    assert_eq!(world.history.commands_since(begin_us).count(), 0);
    let status = operator_status(&world);
    assert_eq!(status.verdict(0), Verdict::Critical);
    let conditions = &status.assessment.conditions;
    assert!(conditions.iter().any(|condition| condition.code == ClusterPaused::CODE), "{conditions:#?}");
    let is_explained = |advice: &str| advice.contains("failover is disabled while all daemons are paused");
    assert!(conditions.iter().any(|condition| is_explained(&condition.advice)), "{conditions:#?}");
    world.restart(&name("l1-agg-2"));
    world.stop_maestro();
    world.start_maestro();
    world.run_for(30 * SECOND_US);
    assert_eq!(operator_status(&world).verdict(0), Verdict::Warning, "{:#?}", operator_status(&world).assessment);
    assert_eq!(world.history.commands_since(begin_us).count(), 0);
    world.end_pauses();
    world.run_for(10 * SECOND_US);
    assert_eq!(running(&mut world, "l1-agg-[1-3]").0.len(), 12);
    world.assert_converges();
}
