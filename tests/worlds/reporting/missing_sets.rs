//! A metric set that exists on a sampler but is not collected is reported with the cause.

use maestro::ldmsd::Verb;
use maestro::ldmsd::observation::ProducerState;
use maestro::report::Severity;
use maestro::report::catalog::metric_sets::SetsNotPermitted;
use maestro::report::catalog::plugins::PluginTooSlow;
use maestro::report::status::Verdict;
use maestro::simulation::daemon::{Conditions, LdmsVersion};

use crate::harness::clusters::{TREE, read};
use crate::harness::problems::{problem, problems};
use crate::harness::scenarios::name;
use crate::harness::variants::{Variant, use_variants};
use crate::harness::world::{MS_US, SECOND_US, World};
use crate::stores::rows_in;

fn readable(yaml: &str, schema: &str) -> String {
    yaml.replace(&format!("[ {{ schema: {schema} }}"), &format!("[ {{ schema: {schema}, perm: '0444' }}"))
}

fn as_other_user(yaml: &str) -> World {
    let mut world = World::new(1, LdmsVersion::V45, read(yaml));
    for aggregator in ["agg-1", "agg-2", "agg-3"] {
        world.set_conditions(&name(aggregator), Conditions { is_other_user: true, ..Conditions::default() });
    }
    world.start_maestro();
    world.run_for(60 * SECOND_US);
    world
}

#[test]
fn set_that_the_aggregator_may_not_read_is_critical() {
    use_variants(&[Variant::Sets]);
    let mut world = as_other_user(&readable(TREE, "meminfo"));
    assert_eq!(problems(&world), [problem(SetsNotPermitted::CODE, "0:0:440 via agg-[1-3]", "node-[1-6]")]);
    assert_eq!(world.verdict(), (Verdict::Critical, "6 metric sets do not arrive".to_owned()));

    world.configure(read(&readable(&readable(TREE, "meminfo"), "loadavg")));
    world.run_for(60 * SECOND_US);
    assert_eq!((problems(&world), world.verdict().0), (vec![], Verdict::Ok));
    world.history.excuse_findings(&SetsNotPermitted::CODE);
    world.assert_converges();
}

#[test]
fn unreadable_set_that_no_updater_wants_is_no_problem() {
    use_variants(&[Variant::Peers]);
    let only_meminfo = "offset: 200ms, sets: [ { field: schema, regex: meminfo } ]";
    let mut world = as_other_user(&readable(TREE, "meminfo").replace("offset: 200ms", only_meminfo));
    world.run_for(10 * SECOND_US);
    assert_eq!((problems(&world), world.verdict().0), (vec![], Verdict::Ok));
    world.skip_convergence_check();
}

fn with_slow_meminfo(version: LdmsVersion, duration_ms: u64) -> World {
    let mut world = World::new(1, version, read(TREE));
    let sample_durations_us = [("meminfo".to_owned(), duration_ms * MS_US)].into();
    world.set_conditions(&name("node-1"), Conditions { sample_durations_us, ..Conditions::default() });
    world.start_maestro();
    world.run_for(60 * SECOND_US);
    world
}

#[test]
fn plugin_that_is_still_sampling_at_each_fetch_is_blamed_instead_of_the_store() {
    use_variants(&[Variant::Advertise]);
    for version in [LdmsVersion::V45, LdmsVersion::Main] {
        let mut world = with_slow_meminfo(version, 300);
        assert_eq!(problems(&world), [problem(PluginTooSlow::CODE, "meminfo", "node-1")]);
        assert_eq!(world.verdict().0, Verdict::Critical);
        let [report] = world.history.reported::<PluginTooSlow>()[..] else { panic!("not reported once") };
        assert_eq!((report.duration.as_millis(), report.fetch_delay.as_millis()), (300, 200));
        assert_eq!(report.delayed.folded(), "loadavg");

        world
            .configure(read(&TREE.replace("offset: 400ms", "offset: 500ms").replace("offset: 200ms", "offset: 350ms")));
        world.run_for(30 * SECOND_US);
        assert_eq!((problems(&world), world.verdict().0), (vec![], Verdict::Ok));
        world.history.excuse_findings(&PluginTooSlow::CODE);
        world.assert_converges();
    }
}

#[test]
fn plugin_that_finishes_before_the_fetch_is_no_problem() {
    use_variants(&[Variant::Peers]);
    let world = with_slow_meminfo(LdmsVersion::V45, 150);
    assert_eq!(problems(&world), []);
    world.assert_converges();
}

/// The simulator never connects a passive producer, like an aggregator whose bridges come from unexpected addresses.
#[test]
fn every_daemon_starts_its_bridge_and_a_passive_producer_without_a_connection_is_not_collected() {
    use_variants(&[Variant::Aliased]);
    let yaml = "
daemons:
  - { names: 'node-[1-2]', hosts: 'h-[1-2]', endpoints: [ { ports: 411, maestro_comm: true } ] }
  - { names: agg, hosts: agg, endpoints: [ { names: agg-ep, ports: 411, maestro_comm: true } ] }
aggregators:
  - { daemons: agg, peers: [ { daemons: 'node-[1-2]', type: passive, updaters: [ { interval: 1s } ] } ] }
  - { daemons: 'node-[1-2]', peers: [ { endpoints: agg-ep, type: bridge } ] }
samplers: [ { daemons: 'node-[1-2]', plugins: [ { name: meminfo, interval: 1s } ] } ]
";
    let mut world = World::new(1, LdmsVersion::V45, read(yaml));
    world.start_maestro();
    world.run_for(90 * SECOND_US);
    world.stop_maestro();
    let restarted_us = world.now_us();
    world.start_maestro();
    world.run_for(90 * SECOND_US);

    for node in ["node-1", "node-2"] {
        assert_eq!(world.producers_on(&name(node))[&name("agg-ep")].state, ProducerState::Connected, "{node}");
    }
    assert_eq!(world.sent_since(restarted_us), [""; 0]);
    assert_eq!(world.verdict(), (Verdict::Critical, "2 of 2 producers are not collected".to_owned()));
    let uncollected: Vec<_> = world.status().groups.into_iter().flat_map(|group| group.uncollected).collect();
    assert!(uncollected.iter().all(|entry| entry.cause.contains("`bridge`")), "{uncollected:?}");
    world.skip_convergence_check();
}

#[test]
fn level_is_not_blamed_for_the_time_in_which_the_level_before_it_had_no_sets() {
    use_variants(&[Variant::Advertise]);
    let mut world = World::new(1, LdmsVersion::V45, read(TREE));
    let nodes = (1..=6).map(|number| name(&format!("node-{number}")));
    nodes.clone().for_each(|node| world.refuse(&node, Verb::Load));
    world.slow_down(&name("top"), 900 * MS_US);
    world.start_maestro();
    world.run_for(20 * SECOND_US);
    nodes.for_each(|node| world.accept(&node));

    let mut severities = Vec::new();
    for _ in 0..300 {
        world.run_for(100 * MS_US);
        let conditions = world.joined_status().assessment.conditions.into_iter();
        severities
            .extend(conditions.filter(|condition| condition.group == Some(name("top"))).map(|each| each.severity));
    }
    assert!(!severities.is_empty() && !severities.contains(&Severity::Critical), "{severities:?}");
    world.assert_converges();
}

#[test]
fn advice_for_a_slow_plugin_under_an_auto_updater_works() {
    use_variants(&[Variant::Sets]);
    let mut world = with_slow_meminfo(LdmsVersion::V45, 300);
    let auto = TREE.replace("offset: 200ms", "mode: auto").replace(", offset: 400ms", "");
    world.configure(read(&auto));
    world.run_for(30 * SECOND_US);
    let advised =
        world.status().findings.iter().find_map(|condition| condition.details.get::<PluginTooSlow>().cloned());
    assert!(advised.is_some_and(|report| report.is_auto));

    let with_variable = r#"hosts: "a-[1-3]", environment: { LDMSD_UPDTR_OFFSET_INCR: 350000 },"#;
    world.configure(read(&auto.replace(r#"hosts: "a-[1-3]","#, with_variable)));
    world.run_for(30 * SECOND_US);
    assert_eq!((problems(&world), world.verdict().0), (vec![], Verdict::Ok));
    assert_eq!(rows_in(&mut world, 10, "memory"), 60);
    world.history.excuse_findings(&PluginTooSlow::CODE);
    world.skip_convergence_check();
}
