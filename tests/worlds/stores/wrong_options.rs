//! A wrong option crashes no store, and costs no row that goes unreported.

use maestro::report::catalog::daemon_settings::{CommandRejected, ConfigWithheld};
use maestro::report::status::{Gaps, Verdict};
use maestro::simulation::daemon::{Conditions, LdmsVersion};

use super::rows_in;
use crate::harness::clusters::{TREE, read};
use crate::harness::judgement::Rule;
use crate::harness::problems::codes;
use crate::harness::scenarios::{name, running_world};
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
    for mistake in ["rolltype: 2", "bufer: 0"] {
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
    let mut world = running_world(LdmsVersion::V45, &with_config("{ path: /data }, { altheader: 1 }"));
    let missing_files = ["/data".to_owned()].into();
    world.set_conditions(&name("top"), Conditions { missing_files, ..Conditions::default() });
    restart_store(&mut world);
    assert_eq!(rows_in(&mut world, 10, "memory"), 0);
    world.set_conditions(&name("top"), Conditions::default());
    world.run_for(70 * SECOND_US);
    assert_eq!(rows_in(&mut world, 10, "memory"), 60);
    end_with_two_configs(world);
}
