//! While the checkpoint cannot be written, only hazardous reloads wait. A record that is late reloads no running plugin.

use maestro::ldmsd::Verb;
use maestro::report::catalog::daemon_settings::{ReloadNeedsCheckpoint, VariableNeedsRestart};
use maestro::simulation::daemon::LdmsVersion;

use crate::harness::clusters::{TREE, edited, read, with_store};
use crate::harness::problems::{problem, problems};
use crate::harness::scenarios::{name, running_world, sent};
use crate::harness::variants::{Variant, as_written, use_variants};
use crate::harness::world::{Interruption, SECOND_US};
use crate::stores::rows_in;

fn with_listener(tag: &str) -> String {
    let plugin = format!("plugins:\n  hello_ldms_msg: {{ config: {{ message_tag: {tag} }} }}\n");
    edited(TREE, &[("plugins:\n", &plugin), ("[ meminfo, loadavg ]", "[ meminfo, loadavg, hello_ldms_msg ]")])
}

#[test]
fn hazardous_reload_waits_with_a_condition_and_everything_else_goes_on() {
    use_variants(&[Variant::Aliased]);
    let mut world = running_world(LdmsVersion::V45, &with_listener("old"));
    world.history.expected_findings.push(ReloadNeedsCheckpoint::CODE);
    world.set_checkpoint_failing(true);
    let begin_us = world.now_us();
    world.configure(read(&with_listener("new").replace("schema: loadavg", "schema: load")));
    world.run_for(20 * SECOND_US);
    let unloaded = sent(&world, begin_us, Verb::Term);
    assert!(unloaded.len() == 6 && unloaded.iter().all(|(_, plugin)| plugin == "loadavg"), "{unloaded:?}");
    assert_eq!(problems(&world), [problem(ReloadNeedsCheckpoint::CODE, "", "node-[1-6]")]);

    world.kill(&name("agg-1"));
    world.kill(&name("node-1"));
    world.restart(&name("node-1"));
    world.run_for(10 * SECOND_US);
    assert!(world.sets_on(&name("top")).contains("node-1/meminfo"));
    assert!(world.plugins_on(&name("node-1")).contains(&"hello_ldms_msg".to_owned()));

    let repaired_us = world.now_us();
    world.set_checkpoint_failing(false);
    world.run_for(20 * SECOND_US);
    assert_eq!(sent(&world, repaired_us, Verb::Term).len(), 5);
    assert!(world.status().findings.iter().all(|condition| condition.code != ReloadNeedsCheckpoint::CODE));
    world.assert_converges();
}

#[test]
fn policy_of_a_bare_daemon_follows_the_load_that_waits_for_the_checkpoint() {
    use_variants(&[Variant::Peers]);
    let mut world = running_world(LdmsVersion::V44, &with_store("name: store_sos, config: { path: /data }", ""));
    world.set_checkpoint_failing(true);
    world.kill(&name("top"));
    let begin_us = world.now_us();
    world.restart(&name("top"));
    world.run_for(5 * SECOND_US);
    assert_eq!(sent(&world, begin_us, Verb::StrgpAdd).len(), 1);
    assert!(rows_in(&mut world, 3, "memory") > 0);
    world.set_checkpoint_failing(false);
    world.assert_converges();
}

/// In the boot of a machine, the samplers change their instance faster than the checkpoint follows.
#[test]
fn next_maestro_reloads_a_plugin_that_it_finds_running_only_if_its_options_may_be_others() {
    as_written("it counts the commands of one sampler");
    let with = |option: &str| {
        let plugin = format!("name: edac, interval: 1s, config: [ {{ schema: loadavg, size: {option} }} ]");
        let yaml = edited(TREE, &[("name: loadavg, interval: 1s, config: [ { schema: loadavg } ]", &plugin)]);
        yaml.replacen("endpoints:", "environment: { LDMS_COMPONENT_ID: '[1-6]' }, endpoints:", 1)
    };
    for (next_option, reloads) in [("1", 0), ("2", 1)] {
        let (mut world, node) = (running_world(LdmsVersion::V45, &with("1")), name("node-1"));
        world.kill(&node);
        world.run_for(5 * SECOND_US);
        let begin_us = world.now_us();
        // After `env`, each of the two plugins gets `load`, `config` and `start`.
        world.interrupt_after(7, Interruption::Kill);
        world.restart(&node);
        world.run_for(5 * SECOND_US);
        assert!(!world.is_maestro_up() && world.plugins_on(&node).len() == 2);

        world.configure(read(&with(next_option)));
        world.start_maestro();
        world.run_for(30 * SECOND_US);
        let unloaded = sent(&world, begin_us, Verb::Term);
        assert_eq!(unloaded.iter().filter(|(daemon, _)| *daemon == "node-1").count(), reloads, "{unloaded:?}");
        assert!(world.status().findings.iter().all(|found| found.code != VariableNeedsRestart::CODE));
        world.assert_converges();
    }
}
