//! `store_kafka` accepts one configuration per process, and `store_avro_kafka` reports what it sends.

use std::assert_matches;

use maestro::dry_run::impact::{Consequence, Loss, predict_changes};
use maestro::ldmsd::Verb;
use maestro::report::catalog::storage::{StoreChangeBlocked, StoreNeedsRestart, StoreNotSending, StoreNotWriting};
use maestro::report::status::Verdict;
use maestro::simulation::daemon::{Conditions, LdmsVersion};

use super::sent_to_top;
use crate::harness::clusters::{read, with_store};
use crate::harness::problems::{problem, problems};
use crate::harness::scenarios::{name, running_world};
use crate::harness::variants::{Variant, use_variants};
use crate::harness::world::{SECOND_US, World};

fn kafka(settings: &str) -> String {
    with_store(&format!("name: store_kafka, config: {{ path: {settings} }}"), ", decomposition: /rows.json")
}

fn avro_kafka(settings: &str) -> String {
    with_store(&format!("name: store_avro_kafka, config: {{ kafka_conf: {settings} }}"), ", decomposition: /rows.json")
}

#[test]
fn policy_waits_until_store_kafka_has_read_its_settings() {
    use_variants(&[Variant::Sets]);
    let mut world = World::new(1, LdmsVersion::V45, read(&kafka("/kafka.json")));
    let missing_files = ["/kafka.json".to_owned()].into();
    world.set_conditions(&name("top"), Conditions { missing_files, ..Conditions::default() });
    world.start_maestro();
    world.run_for(60 * SECOND_US);
    assert_eq!(sent_to_top(&world, Verb::StrgpAdd, 0), 0, "the policy would send rows without the settings");
    assert_eq!(world.verdict().0, Verdict::Critical);
    let refusals = world.status().refusals;
    assert_matches!(&refusals[..], [refusal] if refusal.answer.code() == Some(2));

    world.set_conditions(&name("top"), Conditions::default());
    world.run_for(90 * SECOND_US);
    assert_eq!((sent_to_top(&world, Verb::StrgpStart, 0), world.verdict().0), (1, Verdict::Ok));
    world.assert_converges();
}

#[test]
fn policy_without_a_decomposition_is_critical_although_ldmsd_does_not_report_it() {
    use_variants(&[Variant::Aliased]);
    let mut world = running_world(LdmsVersion::V45, &with_store("name: store_kafka", ""));
    assert_eq!(problems(&world), [problem(StoreNotWriting::CODE, "memory on top", "node-[1-6]")]);
    assert_eq!(world.verdict().0, Verdict::Critical);
    world.skip_convergence_check();
}

#[test]
fn new_settings_of_store_kafka_wait_for_a_restart_of_the_ldmsd() {
    use_variants(&[Variant::Sets]);
    let mut world = running_world(LdmsVersion::V45, &kafka("/old.json"));
    let begin_us = world.now_us();
    world.configure(read(&kafka("/new.json")));
    world.run_for(20 * SECOND_US);
    world.stop_maestro();
    world.start_maestro();
    world.run_for(30 * SECOND_US);
    assert_eq!(world.sent_since(begin_us), [""; 0]);
    assert_eq!(problems(&world), [problem(StoreNeedsRestart::CODE, "store", "top")]);
    assert_eq!(world.verdict().0, Verdict::Ok);

    world.kill(&name("top"));
    world.restart(&name("top"));
    world.run_for(30 * SECOND_US);
    assert!(world.sent_since(begin_us).iter().any(|command| command.contains("path=/new.json")));
    assert_eq!(problems(&world), []);
    world.history.excuse_findings(&StoreNeedsRestart::CODE);
    world.assert_converges();
}

#[test]
fn new_settings_of_store_kafka_are_applied_on_ldms_4_4() {
    use_variants(&[Variant::Peers]);
    let mut world = running_world(LdmsVersion::V44, &kafka("/old.json"));
    let begin_us = world.now_us();
    world.configure(read(&kafka("/new.json")));
    world.run_for(20 * SECOND_US);
    assert_eq!((sent_to_top(&world, Verb::StrgpStart, begin_us), world.verdict().0), (1, Verdict::Ok));
    world.assert_converges();
}

#[test]
fn store_kafka_that_is_removed_and_added_again_works_without_a_restart() {
    use_variants(&[Variant::Sets]);
    let mut world = running_world(LdmsVersion::V45, &kafka("/kafka.json"));
    world.configure(read(kafka("/kafka.json").split("stores:").next().unwrap()));
    world.run_for(20 * SECOND_US);
    world.configure(read(&kafka("/kafka.json")));
    world.run_for(30 * SECOND_US);
    assert_eq!((sent_to_top(&world, Verb::StrgpStart, 0), world.verdict().0), (2, Verdict::Ok));
    world.assert_converges();
}

#[test]
fn sender_without_a_broker_is_critical_until_it_sends_again() {
    use_variants(&[Variant::Aliased]);
    let mut world = running_world(LdmsVersion::Main, &avro_kafka("/kafka.conf"));
    assert_eq!(world.verdict().0, Verdict::Ok);

    world.set_conditions(&name("top"), Conditions { lacks_broker: true, ..Conditions::default() });
    world.run_for(45 * SECOND_US);
    assert_eq!(problems(&world), [problem(StoreNotSending::CODE, "memory on top", "node-[1-6]")]);
    assert_eq!(world.verdict().0, Verdict::Critical);

    world.set_conditions(&name("top"), Conditions::default());
    world.run_for(25 * SECOND_US);
    assert_eq!((problems(&world), world.verdict().0), (vec![], Verdict::Ok));
    world.history.excuse_findings(&StoreNotSending::CODE);
    world.assert_converges();
}

#[test]
fn change_that_blocks_the_ldmsd_names_the_broker_and_is_made_once() {
    use_variants(&[Variant::Sets]);
    let original = avro_kafka("/kafka.conf");
    for changed in [original.replace("/rows.json", "/other.json"), avro_kafka("/other.conf")] {
        let mut world = running_world(LdmsVersion::Main, &original);
        // Between two probes, so that the change is the request that gets no response.
        world.run_for(SECOND_US / 2);
        let begin_us = world.now_us();
        world.hang(&name("top"));
        world.configure(read(&changed));
        world.run_for(60 * SECOND_US);
        assert_eq!(problems(&world), [problem(StoreChangeBlocked::CODE, "", "top")]);

        world.resume(&name("top"));
        world.run_for(60 * SECOND_US);
        assert_eq!(sent_to_top(&world, Verb::StrgpStop, begin_us), 1);
        assert_eq!((problems(&world), world.verdict().0), (vec![], Verdict::Ok));
        world.history.excuse_findings(&StoreChangeBlocked::CODE);
        world.assert_converges();
    }
}

#[test]
fn diff_states_what_a_change_of_a_kafka_store_costs() {
    let cost = |before: &str, after: &str| {
        let changes = predict_changes(read(before), read(after), None);
        changes.into_iter().map(|change| (change.loss, change.consequences)).collect::<Vec<_>>()
    };
    let (plain, avro) = (kafka("/a"), avro_kafka("/a"));
    assert_eq!(
        cost(&plain, &kafka("/b")),
        [(Loss::Nothing, vec![Consequence::RestartRequired, Consequence::AppliedOnLdms44])]
    );
    assert_eq!(
        cost(&plain, &plain.replace("/rows.json", "/other.json")),
        [(Loss::QueuedRows, vec![Consequence::DecompositionNotVerified])]
    );
    assert_eq!(
        cost(&avro, &avro_kafka("/b")),
        [(Loss::QueuedRows, vec![Consequence::StopBlocks, Consequence::OptionsNotVerified])]
    );
}
