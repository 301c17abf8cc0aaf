//! A SOS container keeps its columns, can stay locked, and has no producer name in its rows.

use maestro::dry_run::impact::{Consequence, Loss, predict_changes};
use maestro::ldmsd::Verb;
use maestro::report::catalog::storage::{ContainerBypassed, RowsUnidentified, StoreColumnsChanged, StoreLocked};
use maestro::report::status::Verdict;
use maestro::simulation::daemon::LdmsVersion;

use super::sent_to_top;
use crate::harness::clusters::{read, with_store};
use crate::harness::history::FaultCategory;
use crate::harness::problems::{problem, problems};
use crate::harness::scenarios::{name, running_world, sent};
use crate::harness::variants::{Variant, use_variants};
use crate::harness::world::{SECOND_US, World};

fn sos(policy_keys: &str) -> String {
    with_store("name: store_sos, config: { path: /data }", policy_keys)
}

fn current_container(world: &World) -> String {
    world.network.rows.last().filter(|row| row.sampled_us > world.now_us() - 3 * SECOND_US).unwrap().container.clone()
}

fn with_other_metrics(yaml: &str) -> String {
    yaml.replace("{ schema: meminfo,", "{ schema: meminfo, metrics: MemFree,")
}

#[test]
fn changed_metrics_are_critical_on_a_paused_store_and_then_get_a_container_for_good() {
    use_variants(&[Variant::Peers]);
    for version in [LdmsVersion::V45, LdmsVersion::Main] {
        let mut world = running_world(version, &sos(""));
        world.pause_daemons(Some(&name("top")));
        world.configure(read(&with_other_metrics(&sos(""))));
        world.run_for(30 * SECOND_US);
        assert!(problems(&world).contains(&problem(StoreColumnsChanged::CODE, "memory on top", "node-[1-6]")));
        assert_eq!(world.verdict().0, Verdict::Critical);
        world.history.excuse_findings(&StoreColumnsChanged::CODE);

        world.end_pauses();
        world.run_for(30 * SECOND_US);
        let derived = current_container(&world);
        assert!(derived.starts_with("all-"), "{derived}");
        world.stop_maestro();
        world.kill(&name("top"));
        world.restart(&name("top"));
        world.start_maestro();
        world.run_for(40 * SECOND_US);
        assert_eq!(
            (problems(&world), current_container(&world)),
            (vec![problem(ContainerBypassed::CODE, "memory", "")], derived)
        );

        world.configure(read(&sos("")));
        world.run_for(30 * SECOND_US);
        assert_eq!((problems(&world), current_container(&world)), (vec![], "all".to_owned()));
        world.skip_convergence_check();
    }
}

#[test]
fn changed_metrics_are_no_problem_with_a_decomposition() {
    use_variants(&[Variant::Peers]);
    let yaml = sos(", decomposition: /rows.json");
    let mut world = running_world(LdmsVersion::V45, &yaml);
    world.configure(read(&with_other_metrics(&yaml)));
    world.run_for(40 * SECOND_US);
    assert_eq!(problems(&world), []);
    world.assert_converges();
}

#[test]
fn changed_selection_of_metrics_is_predicted_and_reported() {
    use_variants(&[Variant::Sets]);
    let [before, after] = [", metrics: [ MemFree ]", ", metrics: [ MemFree, Cached ]"].map(sos);
    let changes = predict_changes(read(&before), read(&after), None);
    assert_eq!((changes[0].loss, &changes[0].consequences[..]), (Loss::Data, &[Consequence::ColumnsKept][..]));

    let mut world = running_world(LdmsVersion::V45, &before);
    world.configure(read(&after));
    world.run_for(30 * SECOND_US);
    assert_eq!(problems(&world), [problem(StoreColumnsChanged::CODE, "memory on top", "node-[1-6]")]);
    world.history.excuse_findings(&StoreColumnsChanged::CODE);
    world.skip_convergence_check();
}

#[test]
fn aggregator_that_blocks_at_its_first_row_is_suspected_of_a_locked_container() {
    use_variants(&[Variant::Peers]);
    let top = name("top");
    let mut world = running_world(LdmsVersion::V45, &sos(""));
    for _ in 0..5 {
        world.kill(&top);
        world.restart(&top);
        let begin_us = world.now_us();
        while sent_to_top(&world, Verb::StrgpStart, begin_us) == 0 {
            assert!(world.now_us() < begin_us + 8 * SECOND_US, "the policy is blamed, or the daemon is in backoff");
            world.run_for(SECOND_US / 2);
        }
        world.run_for(SECOND_US);
        world.hang(&top);
        world.run_for(30 * SECOND_US);
        assert_eq!(problems(&world), [problem(StoreLocked::CODE, "", "top")]);
    }

    world.kill(&top);
    world.restart(&top);
    world.run_for(30 * SECOND_US);
    assert_eq!((problems(&world), world.verdict().0), (vec![], Verdict::Ok));
    world.assert_converges();
}

#[test]
fn aggregator_that_hangs_after_storing_for_long_is_not_suspected() {
    use_variants(&[Variant::Aliased]);
    let mut world = running_world(LdmsVersion::V45, &sos(""));
    world.run_for(150 * SECOND_US);
    world.hang(&name("top"));
    world.run_for(30 * SECOND_US);
    assert_eq!(problems(&world), []);
    world.assert_converges();
}

#[test]
fn nodes_with_one_component_id_are_a_warning_that_leaves_the_result_ok() {
    use_variants(&[Variant::Sets]);
    let mut world = running_world(LdmsVersion::V45, &sos("").replace("'[1-6]' }", "7 }"));
    assert_eq!(problems(&world), [problem(RowsUnidentified::CODE, "", "")]);
    assert_eq!(world.verdict().0, Verdict::Ok);
    world.assert_converges();
}

const SHARED_SCHEMA: &str = "
daemons:
  - { names: 'node-[1-2]', hosts: 'h-[1-2]', endpoints: [ { ports: 411, maestro_comm: true } ],
      environment: { LDMS_COMPONENT_ID: '[1-2]' } }
  - { names: top, hosts: top, endpoints: [ { names: top-ep, ports: 411, maestro_comm: true } ] }
aggregators: [ { daemons: top, prdcr_listen: [ { name: nodes, updaters: [ { interval: 1s } ] } ] } ]
samplers: [ { daemons: 'node-[1-2]', advertise: [ { to: top-ep } ], plugins: [ vmstat, procstat ] } ]
plugins:
  vmstat: { interval: 1s }
  procstat: { interval: 1s, config: { schema: vmstat } }
  store_sos: { config: { path: /data } }
stores: { all: { daemons: top, plugin: store_sos, container: c, schema: vmstat } }
";

/// Returns the container of each plugin's latest rows, with the digits of a derived one removed.
fn containers_of_plugins(world: &World) -> [String; 2] {
    ["vmstat", "procstat"].map(|plugin| {
        let row = world.network.rows.iter().rfind(|row| row.instance == format!("node-2/{plugin}")).unwrap();
        assert!(row.sampled_us > world.now_us() - 3 * SECOND_US, "{plugin}");
        row.container.split_inclusive('-').next().unwrap().to_owned()
    })
}

#[test]
fn plugin_with_the_name_of_a_shared_schema_gets_the_configured_container() {
    use_variants(&[Variant::Sets]);
    let mut world = World::new(1, LdmsVersion::V45, read(&SHARED_SCHEMA.replace("store_sos", "store_csv")));
    // To bind the second list, the store may have to reconnect to one producer.
    world.history.record_momentary_fault(world.now_us(), Some(&name("top")), FaultCategory::Impaired);
    world.start_maestro();
    world.run_for(40 * SECOND_US);
    let stopped = sent(&world, 0, Verb::PrdcrStop);
    assert!(stopped.len() <= 1, "{stopped:?}");
    assert_eq!((containers_of_plugins(&world), problems(&world)), (["c", "c-"].map(str::to_owned), vec![]));
    let shown = world.status().groups[0].aggregators[0].containers[0].to_string();
    assert!(shown.ends_with("(plugin procstat; plugin vmstat has the configured container)"), "{shown}");
    world.skip_convergence_check();
}

#[test]
fn container_keeps_the_other_plugin_of_a_shared_schema_if_that_came_first() {
    use_variants(&[Variant::Sets]);
    let yaml = SHARED_SCHEMA.replace("store_sos", "store_csv");
    let mut world = running_world(LdmsVersion::V45, &yaml.replace("[ vmstat, procstat ]", "[ procstat ]"));
    world.configure(read(&yaml));
    world.run_for(30 * SECOND_US);
    assert_eq!(containers_of_plugins(&world), ["c-", "c"]);
    world.skip_convergence_check();
}
