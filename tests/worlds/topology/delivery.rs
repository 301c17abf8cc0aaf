//! The status is OK only while each node's metric sets reach their store.

use maestro::dry_run::Scenario;
use maestro::ldmsd::{Attribute, Command, Verb};
use maestro::report::catalog::daemon_settings::DuplicateUpdaters;
use maestro::report::catalog::events::daemons::ExternalChangeDetected;
use maestro::report::catalog::metric_sets::{SetMemoryFull, SetsNotDelivered};
use maestro::report::status::Verdict;
use maestro::report::{EventFilter, LoggedEvent, Severity};
use maestro::simulation::daemon::{Conditions, LdmsVersion};

use super::{causes, reported_loss, rows};
use crate::harness::clusters::{TREE, read};
use crate::harness::problems::{problem, problems};
use crate::harness::scenarios::{converged_world, name};
use crate::harness::variants::{Variant, in_each, use_versions};
use crate::harness::world::{SECOND_US, World};

const AGGREGATORS: [&str; 3] = ["agg-1", "agg-2", "agg-3"];

#[test]
fn nodes_whose_updaters_have_stopped_are_late_and_their_loss_is_counted() {
    use_versions(&[LdmsVersion::V45]);
    in_each(&Variant::ALL, || {
        let mut world = converged_world(1, read(TREE));
        assert!(rows(&world).values().all(|row| row.aggregator.is_some() && row.newest_age_s.is_some()));
        let begin_us = world.now_us();
        for aggregator in AGGREGATORS.map(name) {
            world.pause_daemons(Some(&aggregator));
            for updater in world.updaters_on(&aggregator).into_keys() {
                world.meddle(&aggregator, &Command::new(Verb::UpdtrStop).with(Attribute::Name, updater.as_str()));
            }
        }
        world.run_for(50 * SECOND_US);
        assert_eq!(world.verdict().0, Verdict::Critical, "{:?}", world.status().groups[0].uncollected);
        assert!(rows(&world).values().all(|row| row.severity == Severity::Warning), "{:?}", rows(&world));
        world.end_pauses();
        world.run_for(30 * SECOND_US);
        let (lost, _) = world.count_missing(begin_us - 2 * SECOND_US);
        assert!(reported_loss(&world).abs_diff(lost) <= lost / 5, "{} of {lost}", reported_loss(&world));
        world.assert_converges();
    });
}

#[test]
fn samples_that_a_plugin_loses_are_counted() {
    use_versions(&[LdmsVersion::Main]);
    in_each(&Variant::ALL, || {
        let mut world = converged_world(1, read(TREE));
        let begin_us = world.now_us();
        let failing_plugins = ["meminfo".to_owned()].into();
        world.set_conditions(&name("node-1"), Conditions { failing_plugins, ..Conditions::default() });
        world.run_for(40 * SECOND_US);
        world.set_conditions(&name("node-1"), Conditions::default());
        world.run_for(90 * SECOND_US);
        let (lost, _) = world.count_missing(begin_us - 2 * SECOND_US);
        assert!(reported_loss(&world).abs_diff(lost) <= lost / 5, "{} of {lost}", reported_loss(&world));
        world.assert_converges();
    });
}

#[test]
fn updater_of_an_operator_is_not_taken_for_a_second_cluster() {
    use_versions(&[LdmsVersion::Main]);
    in_each(&Variant::ALL, || {
        let mut world = converged_world(1, read(TREE));
        let begin_us = world.now_us();
        let add =
            Command::new(Verb::UpdtrAdd).with(Attribute::Name, "test_updtr_1").with(Attribute::Interval, "1000000");
        world.meddle(&name("agg-1"), &add);
        world.run_for(60 * SECOND_US);
        assert_eq!(world.samples_missing(begin_us), [""; 0]);
        assert!(world.history.commands_since(begin_us).all(|sent| sent.command.verb == Verb::AuthAdd));

        let changes = world.history.count::<ExternalChangeDetected>();
        let command = |verb| Command::new(verb).with(Attribute::Name, "test_updtr_1");
        world.meddle(&name("agg-1"), &command(Verb::UpdtrPrdcrAdd).with(Attribute::Regex, ".*"));
        world.meddle(&name("agg-1"), &command(Verb::UpdtrStart));
        world.run_for(60 * SECOND_US);
        assert_eq!(world.history.count::<DuplicateUpdaters>(), 1);
        assert!(world.history.count::<ExternalChangeDetected>() > changes, "manual changes are still noticed");
        world.history.excuse_findings(&DuplicateUpdaters::CODE);
        world.skip_convergence_check();
    });
}

#[test]
fn events_of_a_node_include_its_moves() {
    use_versions(&[LdmsVersion::Main]);
    in_each(&Variant::ALL, || {
        let mut world = converged_world(1, read(TREE));
        let begin_us = world.now_us();
        world.drain(&rows(&world)[&name("node-1")].aggregator.clone().unwrap());
        world.run_for(20 * SECOND_US);
        let filter = EventFilter::of(&world.status().cluster_in_effect(&world.cluster), &["node-1"], &[]).unwrap();
        let mut events = world.history.events.iter().filter(|(at_us, _)| *at_us >= begin_us);
        assert!(events.any(|(_, event)| filter.concerns(&LoggedEvent::from(event))));
        world.assert_converges();
    });
}

#[test]
fn node_that_moves_away_from_its_store_is_predicted_and_reported() {
    use_versions(&[LdmsVersion::Main]);
    in_each(&Variant::ALL[..3], || {
        let everything =
            r#"{ endpoints: "agg-[1-3]-ep", reconnect: 1s, updaters: [ { interval: 1s, offset: 400ms } ] }"#;
        let not_node_1 = everything.replace("[1-3]", "[2-3]").replace("400ms", "400ms, sets: [ 'node-[2-6]' ]");
        let chains = format!("{}, {not_node_1}", everything.replace("[1-3]", "1"));
        let mut world = converged_world(1, read(&TREE.replace(everything, &chains)));
        world.run_for(30 * SECOND_US);
        assert_eq!((problems(&world), world.verdict().0), (vec![], Verdict::Ok));

        let mut placement = world.controller_here().unwrap().placement(world.now());
        let mut scenario = Scenario::from(placement.remove(&name("agg-[1-3]")).unwrap());
        scenario.drain(&name("agg-1"));
        assert_eq!(scenario.forecast().unstored.folded(), world.producer_of("node-1").as_str());

        world.drain(&name("agg-1"));
        world.run_for(30 * SECOND_US);
        let object = format!("{} (not selected)", rows(&world)[&name("node-1")].aggregator.as_ref().unwrap());
        assert_eq!(problems(&world), [problem(SetsNotDelivered::CODE, &object, "node-1")]);
        assert_eq!(world.verdict().0, Verdict::Critical);
        assert!(rows(&world)[&name("node-1")].not_stored.contains(&"memory".to_owned()));

        world.undrain(&name("agg-1"));
        world.run_for(30 * SECOND_US);
        assert_eq!((problems(&world), world.verdict().0), (vec![], Verdict::Ok));
        world.skip_convergence_check();
    });
}

#[test]
fn sampler_that_keeps_restarting_before_its_first_sample_is_reported() {
    in_each(&Variant::ALL, || {
        let mut world = World::new(1, LdmsVersion::V45, read(&TREE.replace("interval: 1s", "interval: 30s")));
        world.start_maestro();
        // The sampler dies just before each of its samples.
        world.run_until((world.now_us() / (30 * SECOND_US) + 7) * 30 * SECOND_US - SECOND_US / 20);
        for restart in 0..10 {
            world.kill(&name("node-2"));
            world.run_for(SECOND_US);
            world.restart(&name("node-2"));
            world.run_for(29 * SECOND_US);
            if restart >= 4 {
                assert_eq!(
                    (world.verdict().0, causes(&world)),
                    (Verdict::Critical, vec!["keeps_restarting".to_owned()])
                );
            }
        }
        world.run_for(120 * SECOND_US);
        assert_eq!(world.verdict().0, Verdict::Ok);
        world.skip_convergence_check();
    });
}

#[test]
fn one_set_that_is_larger_than_the_set_memory_is_reported_as_such() {
    in_each(&Variant::ALL[..3], || {
        let mut world = World::new(1, LdmsVersion::V45, read(&TREE.replace("[ meminfo, loadavg ]", "[ meminfo ]")));
        for aggregator in AGGREGATORS.map(name) {
            world.set_conditions(&aggregator, Conditions { set_memory_bytes: Some(2_048), ..Conditions::default() });
        }
        world.start_maestro();
        world.run_for(40 * SECOND_US);
        let codes: Vec<_> = world.status().findings.into_iter().map(|condition| condition.code).collect();
        assert_eq!(codes, [SetMemoryFull::CODE; 3]);
        assert!(world.history.reported::<SetMemoryFull>().iter().all(|full| full.needed_kb > full.total_kb));
        world.skip_convergence_check();
    });
}
