//! Settings have the effect that their author intends: variables, services, and ldmsd's own sampler policies.

use std::assert_matches;

use maestro::dry_run::impact::{Consequence, predict_changes};
use maestro::ldmsd::{Attribute, Command, Verb};
use maestro::report::status::Verdict;
use maestro::simulation::daemon::LdmsVersion;

use crate::harness::clusters::{TREE, read};
use crate::harness::problems::problems;
use crate::harness::scenarios::name;
use crate::harness::variants::{Variant, use_variants};
use crate::harness::world::{SECOND_US, World};

/// Returns `yaml` with more keys in the daemon entry that has these hosts.
fn with_keys(yaml: &str, hosts: &str, keys: &str) -> String {
    assert!(yaml.contains(&format!("hosts: {hosts},")));
    yaml.replace(&format!("hosts: {hosts},"), &format!("hosts: {hosts}, {keys},"))
}

fn nodes_with(keys: &str) -> String {
    with_keys(TREE, "\"h-[1-6]\"", keys)
}

fn running(version: LdmsVersion, yaml: &str) -> World {
    let mut world = World::new(1, version, read(yaml));
    world.start_maestro();
    world.run_for(30 * SECOND_US);
    world
}

/// Returns whether a daemon responds to a query of its stream or message service.
fn is_enabled(world: &mut World, daemon: &str, query: Verb) -> bool {
    !world.query(&name(daemon), query).unwrap().to_lowercase().contains("disabled")
}

/// Returns the intervals of the `start` commands for meminfo that node-1 has received.
fn meminfo_starts(world: &World, since_us: u64) -> Vec<String> {
    let sent = world.history.commands_since(since_us).filter(|sent| sent.daemon == "node-1" && !sent.refused);
    let starts = sent.map(|sent| &sent.command).filter(|command| command.verb == Verb::Start);
    let of_meminfo = starts.filter(|command| command.get(Attribute::Name) == Some("meminfo"));
    of_meminfo.map(|command| command.get(Attribute::Interval).unwrap().to_owned()).collect()
}

#[test]
fn interval_in_a_variable_gets_an_offset_and_follows_the_variable() {
    use_variants(&[Variant::Peers]);
    let with_interval = |interval: &str| {
        let yaml = TREE.replace(", offset: 200ms", "").replace(", offset: 400ms", "");
        let yaml = yaml.replace("interval: 1s", "interval: '${EVERY}'");
        let environment = format!("environment: {{ EVERY: {interval} }}");
        ["\"h-[1-6]\"", "\"a-[1-3]\"", "top"].iter().fold(yaml, |yaml, hosts| with_keys(&yaml, hosts, &environment))
    };
    let schedules = |world: &mut World| {
        let updaters = ["agg-1", "top"].map(|daemon| world.updaters_on(&name(daemon))).into_iter().flatten();
        let mut schedules: Vec<_> = updaters.map(|(_, updater)| (updater.interval_us, updater.offset_us)).collect();
        schedules.dedup();
        schedules
    };
    let mut world = running(LdmsVersion::V45, &with_interval("1s"));
    assert_eq!(schedules(&mut world), [(1_000_000, Some(150_000)), (1_000_000, Some(300_000))]);

    let begin_us = world.now_us();
    world.configure(read(&with_interval("2s")));
    world.run_for(30 * SECOND_US);
    assert_eq!(schedules(&mut world), [(2_000_000, Some(200_000)), (2_000_000, Some(400_000))]);
    assert_eq!(meminfo_starts(&world, begin_us), ["2000000"]);
    world.skip_convergence_check();
}

#[test]
fn plugin_that_subscribes_gets_its_service() {
    use_variants(&[Variant::Aliased]);
    let writer = "{ name: blob_msg_writer, config: { message_tag: io, path: /data, container: c } }";
    let yaml = TREE.replace("plugins: [ meminfo, loadavg ]", &format!("plugins: [ meminfo, {writer} ]"));
    let mut world = running(LdmsVersion::V45, &yaml);
    assert!(is_enabled(&mut world, "node-1", Verb::MsgStats));
    assert!(!is_enabled(&mut world, "node-1", Verb::StreamStatus));
    assert!(!is_enabled(&mut world, "agg-1", Verb::MsgStats));
    world.assert_converges();
}

#[test]
fn service_that_is_switched_off_is_disabled() {
    use_variants(&[Variant::Peers]);
    let [on, off] = ["stream_enable: true", "stream_enable: false"].map(nodes_with);
    let changes = predict_changes(read(&on), read(&off), None);
    assert_matches!(&changes[..], [change] if change.consequences == [Consequence::ServiceDisabled]);

    for version in [LdmsVersion::V44, LdmsVersion::V45] {
        let mut world = running(version, &on);
        assert!(is_enabled(&mut world, "node-1", Verb::StreamStatus));
        world.configure(read(&off));
        world.run_for(5 * SECOND_US);
        assert!(!is_enabled(&mut world, "node-1", Verb::StreamStatus));
        world.assert_converges();
    }
}

#[test]
fn stream_service_of_ldms_4_4_needs_a_restart_to_be_enabled_again() {
    use_variants(&[Variant::Aliased]);
    let mut world = running(LdmsVersion::V44, &nodes_with("stream_enable: false"));
    world.configure(read(&nodes_with("stream_enable: true")));
    world.run_for(10 * SECOND_US);
    let refusals = world.status().refusals;
    assert_matches!(&refusals[..], [refusal] if refusal.answer.text().ends_with("Restart this ldmsd"));
    world.skip_convergence_check();
}

#[test]
fn interval_that_a_sampler_policy_sets_is_kept_until_the_configuration_changes() {
    use_variants(&[Variant::Sets]);
    let yaml = nodes_with("smplrp_add: { name: jobs, path: /policy.json }, smplrp_start: { name: jobs }");
    let mut world = running(LdmsVersion::Main, &yaml);
    assert!(world.sent_since(0).iter().any(|command| command.contains("smplrp_start name=jobs")));

    let begin_us = world.now_us();
    let meminfo = |verb| Command::new(verb).with(Attribute::Name, "meminfo");
    world.meddle(&name("node-1"), &meminfo(Verb::Stop));
    world.meddle(&name("node-1"), &meminfo(Verb::Start).with(Attribute::Interval, "10000000"));
    world.run_for(90 * SECOND_US);
    assert_eq!(meminfo_starts(&world, begin_us), [""; 0]);
    assert_eq!((problems(&world), world.verdict().0), (vec![], Verdict::Ok));

    world.excuse_loss("node-1", 90);
    world.configure(read(&yaml.replace("name: meminfo, interval: 1s", "name: meminfo, interval: 2s")));
    world.run_for(10 * SECOND_US);
    assert_eq!(meminfo_starts(&world, begin_us), ["2000000"]);
    world.assert_converges();
}
