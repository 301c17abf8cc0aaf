//! maestro starts beside daemons that run from hand-written files.

use maestro::ldmsd::{Command, LdmsVersion, Verb};
use maestro::report::catalog::collection::CollectionObstacle;
use maestro::report::catalog::daemon_settings::{DuplicateProducers, DuplicateUpdaters};
use maestro::report::catalog::metric_sets::SetsNotPulled;
use maestro::report::status::Verdict;

use crate::harness::clusters::{TREE, read};
use crate::harness::problems::codes;
use crate::harness::scenarios::name;
use crate::harness::startup_files::{commands_of_files, run_files, write_by_hand};
use crate::harness::variants::{Variant, as_written, use_variants};
use crate::harness::world::{SECOND_US, World};
use crate::stores::rows_in;

/// Starts the daemons from the files for `running`, and then maestro with `yaml`. Also returns when maestro started.
fn taken_over(version: LdmsVersion, running: &str, yaml: &str) -> (World, u64) {
    let mut world = World::new(1, version, read(running));
    let mut files = commands_of_files(&world, version);
    write_by_hand(&mut files);
    assert_eq!(run_files(&mut world, &files), [""; 0]);
    world.configure(read(yaml));
    world.run_for(20 * SECOND_US);
    let begin_us = world.now_us();
    world.start_maestro();
    world.run_for(60 * SECOND_US);
    world.skip_convergence_check();
    (world, begin_us)
}

/// At 1 s, the takeover of advertising samplers costs a sample (`takeover.md`).
fn lossless_tree() -> String {
    TREE.replace("interval: 1s", "interval: 5s")
}

#[test]
fn objects_that_do_the_job_are_left_alone() {
    use_variants(&[Variant::Sets]);
    for version in LdmsVersion::ALL {
        let (world, begin_us) = taken_over(version, &lossless_tree(), &lossless_tree());
        let is_replacement =
            |sent: &String| sent.starts_with("top: strgp_") || sent.starts_with("top: updtr_add name=updtr");
        assert_eq!(world.sent_since(begin_us).into_iter().find(is_replacement), None);
        assert_eq!(world.samples_missing(begin_us), [""; 0]);
        assert_eq!(codes(&world), [""; 0]);
        assert!(world.history.events.iter().any(|(_, event)| event.code.as_str() == "PLUGIN_OPTIONS_UNKNOWN"));
    }
}

#[test]
fn adopted_updater_follows_the_file_without_loss() {
    use_variants(&[Variant::Aliased]);
    let yaml = lossless_tree();
    let (mut world, begin_us) = taken_over(LdmsVersion::V45, &yaml.replace("200ms", "100ms"), &yaml);
    world.stop_maestro();
    world.configure(read(&yaml.replace("400ms", "400ms, sets: [ 'meminfo|loadavg' ]")));
    world.start_maestro();
    world.run_for(30 * SECOND_US);
    for aggregator in ["agg-1", "top"].map(name) {
        assert!(world.updaters_on(&aggregator).keys().all(|updater| updater.starts_with("updtr_")), "{aggregator}");
    }
    assert_eq!(world.samples_missing(begin_us), [""; 0]);
}

#[test]
fn updater_that_does_another_job_stays() {
    use_variants(&[Variant::Aliased]);
    let (mut world, _) = taken_over(LdmsVersion::V45, &TREE.replace("1s, offset: 400ms", "5s, offset: 400ms"), TREE);
    assert_eq!(world.updaters_on(&name("top")).into_keys().collect::<Vec<_>>(), ["all-1", "updtr_1"]);
    world.history.excuse_findings(&DuplicateUpdaters::CODE);
}

#[test]
fn sets_that_only_a_foreign_updater_pulls_are_not_called_missing() {
    use_variants(&[Variant::Aliased]);
    let (mut world, _) = taken_over(LdmsVersion::V45, TREE, &TREE.replace("400ms", "400ms, sets: [ loadavg ]"));
    assert!(world.network.rows.last().unwrap().sampled_us > world.now_us() - 3 * SECOND_US);
    assert_ne!(world.verdict().0, Verdict::Critical, "{:?}", codes(&world));
    world.history.excuse_findings(&DuplicateUpdaters::CODE);
}

#[test]
fn drain_completes_without_the_sets_that_the_file_does_not_pull() {
    use_variants(&[Variant::Advertise]);
    for selection in ["sets: [ meminfo ]", "producers: [ { regex: '-[1-5]' } ]"] {
        let yaml = TREE.replace("200ms", &format!("200ms, {selection}"));
        let (mut world, _) = taken_over(LdmsVersion::V45, TREE, &yaml);
        world.drain(&name("agg-3"));
        world.run_for(20 * SECOND_US);
        assert!(world.sets_on(&name("agg-3")).is_empty(), "{selection}");
        world.history.excuse_findings(&DuplicateUpdaters::CODE);
        world.history.excuse_findings(&SetsNotPulled::CODE);
    }
}

#[test]
fn options_that_maestro_did_not_send_get_one_event_and_no_note() {
    use_variants(&[Variant::Aliased]);
    let (mut world, _) = taken_over(LdmsVersion::V45, TREE, &TREE.replace("/data", "/other"));
    world.start_maestro();
    world.run_for(60 * SECOND_US);
    let events = world.history.events.iter().filter(|(_, event)| event.code.to_string() == "PLUGIN_OPTIONS_UNKNOWN");
    assert_eq!(events.filter(|(_, event)| event.daemons.contains(&name("top"))).count(), 1);
    assert!(world.status().findings.is_empty());
    assert_eq!(world.verdict().0, Verdict::Ok);

    let edited_us = world.now_us();
    world.configure(read(&TREE.replace("/data", "/third")));
    world.run_for(30 * SECOND_US);
    assert!(world.sent_since(edited_us).iter().any(|command| command.contains("/third")), "an edit reloads the store");
}

#[test]
fn each_changed_object_gets_one_event() {
    use_variants(&[Variant::Aliased]);
    let yaml = TREE.replace("container: all", "container: new, metrics: [ metric_4 ]").replace("400ms", "500ms");
    let (mut world, _) = taken_over(LdmsVersion::V45, TREE, &yaml);
    world.start_maestro();
    world.run_for(30 * SECOND_US);
    let events = world.history.events.iter().filter(|(_, event)| event.code.to_string() == "FOUND_OBJECT_CHANGED");
    let texts: Vec<&str> = events.map(|(_, event)| &*event.what).filter(|text| text.contains(" top")).collect();
    let [policy, updater] = texts[..] else { panic!("{texts:?}") };
    assert!(policy.contains("storage policy memory") && policy.contains("container all -> new"), "{policy}");
    assert!(policy.contains("-> metric_4") && updater.contains("offset 400ms -> 500ms"), "{texts:?}");
}

#[test]
fn idle_job_plugin_is_not_taken_for_a_rejected_one() {
    use_variants(&[Variant::Advertise]);
    let plugin = "{ name: json_stream_sampler, interval: 1s, config: { stream: s, instance_fmt: '%P' } }";
    let yaml = TREE.replace("loadavg ]", &format!("loadavg, {plugin} ]"));
    for version in LdmsVersion::ALL {
        let (mut world, begin_us) = taken_over(version, &yaml, &yaml);
        assert_eq!(world.verdict().0, Verdict::Ok, "{version:?}");
        assert!(world.history.commands_since(begin_us).all(|sent| sent.command.verb != Verb::Term));
    }
}

/// Starts maestro beside aggregators that cannot delete their producers, because these were started from files. In those
/// files, the samplers have another port, and `host_prefix` in front of their host names.
fn taken_over_with_old_addresses(host_prefix: &str) -> World {
    as_written("only a configured producer has an address");
    let mut world = World::new(1, LdmsVersion::V45, read(&TREE.replace("10001", "10002")));
    let mut files = commands_of_files(&world, LdmsVersion::V45);
    for command in files.values_mut().flatten().filter(|command| command.verb == Verb::PrdcrAdd) {
        let line = command.to_string().replace("host=h-", &format!("host={host_prefix}h-"));
        *command = Command::from_words(line.split(' ')).unwrap();
    }
    assert_eq!(run_files(&mut world, &files), [""; 0]);
    // The producers keep their old addresses until the aggregators restart.
    world.skip_convergence_check();
    world.run_for(20 * SECOND_US);
    world.configure(read(TREE));
    world.start_maestro();
    world.run_for(30 * SECOND_US);
    world
}

#[test]
fn producer_that_cannot_get_its_new_port_collects_through_the_old_one() {
    taken_over_with_old_addresses("").assert_spread("agg-[1-3]", &[4; 3]);
}

#[test]
fn producer_that_cannot_get_its_new_host_asks_for_a_restart_of_its_aggregator() {
    let mut world = taken_over_with_old_addresses("former-");
    let uncollected = world.status().groups.swap_remove(0).uncollected;
    let stranded = uncollected.iter().filter(|entry| entry.cause_key == CollectionObstacle::ProducerUndeletable.name());
    assert_eq!(stranded.map(|entry| entry.producers.len()).sum::<usize>(), 6, "{uncollected:#?}");

    let aggregators = ["agg-1", "agg-2", "agg-3"].map(name);
    aggregators.iter().for_each(|aggregator| world.kill(aggregator));
    aggregators.iter().for_each(|aggregator| world.restart(aggregator));
    world.run_for(30 * SECOND_US);

    world.assert_spread("agg-[1-3]", &[4; 3]);
}

#[test]
fn running_list_of_metrics_that_the_file_lacks_raises_no_alarm() {
    use_variants(&[Variant::Aliased]);
    let running = TREE.replace("container: all", "container: all, metrics: [ component_id, metric_4 ]");
    let (mut world, _) = taken_over(LdmsVersion::V45, &running, TREE);
    assert_eq!(rows_in(&mut world, 10, "memory"), 60);
    assert_eq!(codes(&world), ["NOT_VERIFIED"]);
}

/// Sends a daemon the commands that the advice of a condition quotes, for the object of this name.
fn follow_advice(world: &mut World, code: &str, daemon: &str, object: &str) {
    let condition = world.status().findings.into_iter().find(|found| found.code.as_str() == code).unwrap();
    world.history.excuse_findings(&condition.code);
    assert!(condition.what.contains(object), "{}", condition.what);
    for quoted in condition.advice.split('`').filter(|text| text.contains("name=")) {
        let line = quoted.replace("NAME", object);
        world.meddle(&name(daemon), &Command::from_words(line.split(' ')).unwrap());
    }
}

#[test]
fn policy_of_another_name_that_stores_the_same_rows_is_reported_with_its_cure() {
    use_variants(&[Variant::Sets]);
    for version in LdmsVersion::ALL {
        let (mut world, _) = taken_over(version, &TREE.replace("  memory:", "  old:"), TREE);
        assert_eq!((rows_in(&mut world, 10, "old"), world.verdict().0), (60, Verdict::Warning));

        follow_advice(&mut world, "DUPLICATE_STORAGE_POLICIES", "top", "old");
        assert_eq!((rows_in(&mut world, 30, "old"), world.verdict().0), (0, Verdict::Ok));
    }
}

#[test]
fn policy_of_another_name_and_container_is_no_duplicate() {
    use_variants(&[Variant::Sets]);
    let running = TREE.replace("  memory:", "  old:").replace("container: all", "container: old");
    assert_eq!(taken_over(LdmsVersion::V45, &running, TREE).0.verdict().0, Verdict::Ok);
}

#[test]
fn plugin_of_another_name_that_samples_the_same_data_is_reported_with_its_cure() {
    use_variants(&[Variant::Aliased]);
    let running = TREE.replace("[ meminfo,", "[ old,").replace("meminfo: { name:", "old: { plugin:");
    let (mut world, _) = taken_over(LdmsVersion::V45, &running, TREE);
    assert_eq!((rows_in(&mut world, 10, "memory"), world.verdict().0), (120, Verdict::Warning));

    for node in 1..=6 {
        follow_advice(&mut world, "DUPLICATE_PLUGINS", &format!("node-{node}"), "old");
    }
    world.run_for(60 * SECOND_US);
    assert_eq!((rows_in(&mut world, 10, "memory"), world.verdict().0), (60, Verdict::Ok));
}

#[test]
fn producers_of_daemons_that_now_advertise_are_stopped() {
    as_written("the running daemons use `peers`");
    let mut world = World::new(1, LdmsVersion::V45, read(TREE));
    let files = commands_of_files(&world, LdmsVersion::V45);
    assert_eq!(run_files(&mut world, &files), [""; 0]);
    world.configure(Variant::Advertise.rewrite(read(TREE)));
    world.run_for(10 * SECOND_US);
    world.start_maestro();
    world.run_for(90 * SECOND_US);
    for aggregator in ["agg-1", "agg-2", "agg-3"].map(name) {
        let started = world.producers_on(&aggregator).into_values().filter(|found| found.state.is_started());
        assert_eq!(started.map(|found| found.is_advertised()).collect::<Vec<_>>(), [true; 2], "{aggregator}");
    }
    assert!(!codes(&world).contains(&DuplicateProducers::CODE.to_string()), "{:?}", codes(&world));
    assert_eq!(world.verdict().0, Verdict::Ok);
    world.skip_convergence_check();
}
