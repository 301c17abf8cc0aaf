//! An object that would crash a daemon is left out, by a running maestro and by generated files alike.

use std::sync::Arc;

use maestro::desired::startup::StartupFiles;
use maestro::report::catalog::daemon_settings::ConfigWithheld;
use maestro::report::status::Verdict;
use maestro::simulation::daemon::LdmsVersion;

use super::node_with;
use crate::harness::clusters::{TREE, read, with_store};
use crate::harness::problems::{problem, problems};
use crate::harness::scenarios::{name, running_world};
use crate::harness::variants::{Variant, use_variants};
use crate::harness::world::SECOND_US;

/// Asserts that neither maestro nor a file gives a daemon a command that contains `omitted`, and that the status names
/// the object. Returns the verdict.
#[track_caller]
fn assert_withheld(version: LdmsVersion, yaml: &str, daemon: &str, object: &str, omitted: &str) -> Verdict {
    let mut world = running_world(version, yaml);
    let sent = world.sent_since(0);
    assert!(!sent.iter().any(|command| command.contains(omitted)), "{sent:#?}");
    assert_eq!(problems(&world), [problem(ConfigWithheld::CODE, object, daemon)], "{version:?}");
    let begin_us = world.now_us();
    world.run_for(120 * SECOND_US);
    assert_eq!(world.sent_since(begin_us), [""; 0]);

    let files = StartupFiles::of(&Arc::new(read(yaml))).for_version(version.numbering());
    let file = files.file(&name(daemon)).unwrap();
    assert!(!file.lines().any(|line| !line.starts_with('#') && line.contains(omitted)), "{file}");
    world.skip_convergence_check();
    world.verdict().0
}

#[test]
fn plugin_whose_config_would_crash_the_daemon() {
    use_variants(&[Variant::Aliased]);
    let cases = [
        ("hfclock", "{ interval: 1s }"),
        ("stream_dump", "{}"),
        ("stream_dump", "{ config: { op: stream_subscribe, path: /dump } }"),
    ];
    for (library, definition) in cases {
        let yaml = node_with(&format!("{library}: {definition}"));
        let verdict = assert_withheld(LdmsVersion::V45, &yaml, "node", &format!("plugin {library}"), library);
        assert_eq!(verdict, Verdict::Warning);
    }
}

#[test]
fn hfclock_runs_on_the_versions_that_it_does_not_crash() {
    use_variants(&[Variant::Sets]);
    for version in [LdmsVersion::V44, LdmsVersion::Main] {
        let mut world = running_world(version, &node_with("hfclock: { interval: 1s }"));
        assert_eq!(world.plugins_on(&name("node")).len(), 2);
        world.assert_converges();
    }
}

#[test]
fn second_instance_of_a_plugin_that_loads_once() {
    use_variants(&[Variant::Peers]);
    let yaml = node_with("a: { plugin: procstat2, interval: 1s }\n  b: { plugin: procstat2, interval: 7s }");
    for version in LdmsVersion::ALL {
        assert_withheld(version, &yaml, "node", "plugin b", "interval=7");
    }
}

#[test]
fn equal_instances_of_a_store_that_loads_once_become_one() {
    use_variants(&[Variant::Peers]);
    let second =
        "  load: { daemons: top, plugin: other, container: all, schema: loadavg, decomposition: /rows.json }\n";
    let yaml = with_store("name: store_kafka", ", decomposition: /rows.json")
        .replace("stores:", "  other: { name: store_kafka }\nstores:")
        + second;
    let mut world = running_world(LdmsVersion::V45, &yaml);
    let policies = world.query(&name("top"), maestro::ldmsd::Verb::StrgpStatus).unwrap();
    assert_eq!((policies.matches("RUNNING").count(), world.verdict().0), (2, Verdict::Ok), "{policies}");
    world.skip_convergence_check();
}

#[test]
fn policy_that_its_store_cannot_take() {
    use_variants(&[Variant::Advertise]);
    let cases = [("store_flatfile", ", decomposition: /rows.json"), ("store_slurm", "")];
    for version in LdmsVersion::ALL {
        for (library, keys) in cases {
            let yaml = with_store(&format!("name: {library}, config: {{ path: /data }}"), keys);
            assert_eq!(assert_withheld(version, &yaml, "top", "storage policy memory", "strgp_add"), Verdict::Critical);
        }
    }
}

#[test]
fn policy_keeps_running_if_its_change_would_crash_the_daemon() {
    use_variants(&[Variant::Aliased]);
    let flatfile = |keys| with_store("name: store_flatfile, config: { path: /data }", keys);
    let decomposition = ", decomposition: /rows.json";
    for (policy, keys) in [("memory", decomposition), ("memory", ", flush: 5s"), ("renamed", decomposition)] {
        let mut world = running_world(LdmsVersion::V45, &flatfile(""));
        let begin_us = world.now_us();
        world.configure(read(&flatfile(keys).replace("memory:", &format!("{policy}:"))));
        world.run_for(30 * SECOND_US);
        assert_eq!(world.sent_since(begin_us), [""; 0]);
        assert_eq!(problems(&world), [problem(ConfigWithheld::CODE, &format!("storage policy {policy}"), "top")]);
        assert_eq!(world.verdict().0, Verdict::Warning);
        world.skip_convergence_check();
    }
}

#[test]
fn store_flatfile_does_not_return_to_a_container() {
    use_variants(&[Variant::Peers]);
    let first = with_store("name: store_flatfile, config: { path: /data }", "");
    let mut world = running_world(LdmsVersion::V45, &first);
    world.configure(read(&first.replace("container: all", "container: second")));
    world.run_for(20 * SECOND_US);
    assert_eq!(problems(&world), []);

    world.configure(read(&first));
    world.run_for(20 * SECOND_US);
    assert_eq!(problems(&world), [problem(ConfigWithheld::CODE, "storage policy memory", "top")]);
    world.skip_convergence_check();
}

#[test]
fn passive_producer_on_ldms_4_4() {
    use_variants(&[Variant::Sets]);
    let yaml = TREE.replace(
        r#"{ endpoints: "node-[1-6]-ep", reconnect"#,
        r#"{ endpoints: node-6-ep, type: passive }, { endpoints: "node-[1-5]-ep", reconnect"#,
    );
    let mut world = running_world(LdmsVersion::V44, &yaml);
    assert_eq!(world.sets_on(&name("top")).len(), 10);
    assert_eq!(problems(&world), [problem(ConfigWithheld::CODE, "producers", "agg-[1-3]")]);
    let begin_us = world.now_us();
    world.run_for(120 * SECOND_US);
    assert_eq!(world.sent_since(begin_us), [""; 0]);

    world.kill(&name("agg-3"));
    world.run_for(10 * SECOND_US);
    assert_eq!(world.sets_on(&name("top")).len(), 10, "failover must work for the other producers");
    world.skip_convergence_check();
}
