//! A wrong option crashes no store, and costs no row that goes unreported.

use maestro::controller::CheckpointEntries;
use maestro::ldmsd::Verb;
use maestro::report::catalog::daemon_settings::{CommandRejected, ConfigWithheld};
use maestro::report::status::{Gaps, Verdict};
use maestro::simulation::daemon::{Conditions, LdmsVersion};

use super::rows_in;
use crate::harness::clusters::{TREE, read};
use crate::harness::judgement::Rule;
use crate::harness::problems::codes;
use crate::harness::scenarios::{name, running_world, sent};
use crate::harness::variants::{Variant, use_variants};
use crate::harness::world::{SECOND_US, World};

fn with_config(config: &str) -> String {
    TREE.replace("config: [ { path: /data } ]", &format!("config: [ {config} ]"))
}

fn restart_store(world: &mut World) {
    world.kill(&name("top"));
    world.run_for(SECOND_US);
    world.restart(&name("top"));
    world.run_for(20 * SECOND_US);
}

/// Each retry sends all `config` commands of a plugin, which the limit on repetitions counts as one command.
fn end_with_two_configs(mut world: World) {
    world.history.violations.retain(|failure| failure.rule != Rule::RepeatedCommand);
    world.skip_convergence_check();
}

fn assert_correction_cures(mut world: World) {
    world.configure(read(TREE));
    world.run_for(20 * SECOND_US);
    assert_eq!(rows_in(&mut world, 10, "memory"), 60);
    assert_eq!(world.verdict().0, Verdict::Ok);
    world.skip_convergence_check();
}

#[test]
fn visible_mistake_leaves_the_previous_options_in_effect() {
    use_variants(&[Variant::Peers]);
    for mistake in ["rolltype: 2", "bufer: 0", "create_uid: ldms", "rolltype: 4, rollover: 4294967296"] {
        let mut world = running_world(LdmsVersion::V45, TREE);
        world.history.expected_findings = [ConfigWithheld::CODE].into();
        world.configure(read(&with_config(&format!("{{ path: /data, {mistake} }}"))));
        assert_eq!(rows_in(&mut world, 20, "memory"), 120, "{mistake}");
        assert_eq!(codes(&world), ["CONFIG_WITHHELD"], "{mistake}");
        restart_store(&mut world);
        assert!(world.is_up(&name("top")), "{mistake}");
        assert_eq!(world.verdict().0, Verdict::Critical, "{mistake}: {:#?}", world.joined_status().assessment);
        assert_correction_cures(world);
    }
}

#[test]
fn permissions_in_the_notation_of_yaml_store_every_row() {
    use_variants(&[Variant::Peers]);
    let mut world = running_world(LdmsVersion::V45, TREE);
    world.configure(read(&with_config("{ path: /data, create_perm: 0o640 }")));
    assert_eq!(rows_in(&mut world, 20, "memory"), 120);
    world.assert_converges();
}

#[test]
fn ldms_4_4_gets_a_wrong_rollover_unless_it_aborts() {
    use_variants(&[Variant::Peers]);
    for (mistake, code) in [("rolltype: 5, rollover: 0", ConfigWithheld::CODE), ("rolltype: 2", CommandRejected::CODE)]
    {
        let mut world = running_world(LdmsVersion::V44, TREE);
        world.history.expected_findings = [ConfigWithheld::CODE].into();
        world.configure(read(&with_config(&format!("{{ path: /data, {mistake} }}"))));
        world.run_for(20 * SECOND_US);
        let conditions = world.joined_status().assessment.conditions;
        assert!(world.is_up(&name("top")) && conditions.iter().any(|each| each.code == code), "{conditions:#?}");
        world.skip_convergence_check();
    }
}

#[test]
fn policy_waits_while_its_store_rejects_a_value_and_the_loss_is_counted() {
    use_variants(&[Variant::Peers]);
    let mut world = running_world(LdmsVersion::V45, TREE);
    world.configure(read(&with_config("{ path: /data, rolltype: 2, rollover: '${UNSET}' }")));
    world.run_for(30 * SECOND_US);
    assert!(world.is_up(&name("top")));
    let conditions = world.joined_status().assessment.conditions;
    assert!(conditions.iter().any(|each| each.code == CommandRejected::CODE), "{conditions:#?}");
    world.configure(read(TREE));
    world.run_for(30 * SECOND_US);
    let lost = Gaps::of(&Vec::from_iter(world.history.events.iter().map(|(_, event)| event.into()))).samples;
    assert!((6 * 28..=6 * 33).contains(&lost), "{lost}");

    world.configure(read(&with_config("{ path: /data, rolltype: 2, rollover: '${UNSET}' }")));
    restart_store(&mut world);
    world.start_maestro();
    world.run_for(20 * SECOND_US);
    assert!(world.is_up(&name("top")));
    assert_correction_cures(world);
}

#[test]
fn store_works_although_another_config_than_its_main_one_is_wrong() {
    use_variants(&[Variant::Peers]);
    for config in [
        "{ path: /data }, { container: all, schema: meminfo, bufer: 0 }",
        "{ path: /data }, { altheader: 1 }",
        "{ altheader: 1 }, { path: /data }",
    ] {
        let mut world = running_world(LdmsVersion::V45, TREE);
        world.history.expected_findings = [ConfigWithheld::CODE].into();
        world.configure(read(&with_config(config)));
        world.run_for(10 * SECOND_US);
        assert_eq!(rows_in(&mut world, 70, "memory"), 420, "{config}");
        restart_store(&mut world);
        assert_eq!(rows_in(&mut world, 10, "memory"), 60, "{config}");
        end_with_two_configs(world);
    }
}

#[test]
fn policy_starts_once_a_retry_is_accepted() {
    use_variants(&[Variant::Peers]);
    let mut world =
        running_world(LdmsVersion::V45, &with_config("{ path: /data, opt_file: /options }, { altheader: 1 }"));
    let missing_files = ["/data".to_owned()].into();
    world.set_conditions(&name("top"), Conditions { missing_files, ..Conditions::default() });
    restart_store(&mut world);
    assert_eq!(rows_in(&mut world, 10, "memory"), 0);
    world.set_conditions(&name("top"), Conditions::default());
    world.run_for(70 * SECOND_US);
    assert_eq!(rows_in(&mut world, 10, "memory"), 60);
    end_with_two_configs(world);
}

#[test]
fn corrected_variable_cures_a_store_also_under_a_maestro_without_its_state() {
    use_variants(&[Variant::Peers]);
    let mut cluster = read(&with_config("{ path: /data, rolltype: 2, rollover: '${ROLLOVER}' }"));
    let mut world = running_world(LdmsVersion::V45, TREE);
    world.configure(cluster.clone());
    world.run_for(20 * SECOND_US);
    world.entries = CheckpointEntries::default();
    world.start_maestro();
    world.run_for(20 * SECOND_US);
    assert!(world.is_up(&name("top")));
    cluster.daemons.get_mut(&name("top")).unwrap().environment.insert("ROLLOVER".into(), "3600".into());
    world.configure(cluster);
    world.run_for(70 * SECOND_US);
    assert_eq!(rows_in(&mut world, 10, "memory"), 60);
    world.skip_convergence_check();
}

#[test]
fn withheld_policy_is_no_duplicate_of_one_with_another_path() {
    use_variants(&[Variant::Peers]);
    let with_copy = |options: &str| {
        let plugin = format!("\nplugins:\n  copy: {{ plugin: store_csv, config: [ {{ path: /copy{options} }} ] }}\n");
        let policy = "\nstores:\n  copy: { daemons: top, plugin: copy, container: all, schema: meminfo }\n";
        TREE.replace("\nplugins:\n", &plugin).replace("\nstores:\n", policy)
    };
    let mut world = running_world(LdmsVersion::V45, &with_copy(""));
    world.history.expected_findings = [ConfigWithheld::CODE].into();
    world.configure(read(&with_copy(", bufer: 0")));
    world.run_for(20 * SECOND_US);
    assert_eq!(codes(&world), ["CONFIG_WITHHELD"]);
    world.skip_convergence_check();
}

#[test]
fn store_with_global_settings_gets_its_policy_back_after_a_rejected_change() {
    use_variants(&[Variant::Peers]);
    let with_path = |path: &str| {
        with_config(&format!("{{ path: {path}, derivedconf: /derived }}")).replace("store_csv", "store_function_csv")
    };
    let mut world = running_world(LdmsVersion::V45, &with_path("/data"));
    let missing_files = ["/missing".to_owned()].into();
    world.set_conditions(&name("top"), Conditions { missing_files, ..Conditions::default() });
    let changed_us = world.now_us();
    world.configure(read(&with_path("/missing")));
    world.run_for(10 * SECOND_US);
    assert!(sent(&world, changed_us, Verb::StrgpStart).iter().any(|(_, policy)| policy == "memory"));
    world.skip_convergence_check();
}
