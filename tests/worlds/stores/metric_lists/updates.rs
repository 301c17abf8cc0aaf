//! A rolling update of the kernel, and what may happen during one.

use maestro::controller::CheckpointEntries;
use maestro::ldmsd::Verb;
use maestro::report::catalog::events::daemons::ContainerDerived;
use maestro::report::catalog::storage::SchemaMismatch;
use maestro::report::status::Verdict;
use maestro::simulation::daemon::LdmsVersion;

use super::{SITE, containers, lost, mixed_containers, policies, restart_store, running, started, update};
use crate::harness::clusters::read;
use crate::harness::faults::kernel;
use crate::harness::problems::{problem, problems};
use crate::harness::random_worlds::VERSIONS;
use crate::harness::scenarios::name;
use crate::harness::shape::{Shape, names};
use crate::harness::variants::Variant;
use crate::harness::world::{MS_US, SECOND_US, Samplers, World};

#[test]
fn rolling_update_and_rollback_store_each_list_in_its_own_container() {
    for (version, variant) in VERSIONS.into_iter().flat_map(|version| Variant::ALL.map(|variant| (version, variant))) {
        let mut world = started(version, variant, &SITE.yaml());
        let begin_us = world.now_us();
        update(&mut world, &[2, 6], 1);
        assert_eq!(containers(&mut world), ["1 3 4 5: c", "2 6: c-*"], "{version:?} {variant:?}");
        let worst = [1, 3, 4, 5].map(|node| lost(&world, node, begin_us, SECOND_US));
        assert!(worst.iter().all(|lost| *lost <= 3), "{version:?} {variant:?}: {worst:?}");

        let begin_us = world.now_us();
        update(&mut world, &[3], 1);
        update(&mut world, &[6], 0);
        assert_eq!(containers(&mut world), ["1 4 5 6: c", "2 3: c-*"], "{version:?} {variant:?}");
        assert_eq!([1, 2, 4, 5].map(|node| lost(&world, node, begin_us, SECOND_US)), [0; 4], "a known list is free");
        assert_eq!((mixed_containers(&world), world.verdict().0), (vec![], Verdict::Ok));
    }
}

#[test]
fn new_list_costs_the_other_nodes_nothing_at_long_intervals() {
    for (seconds, phase_ms) in
        [5, 10, 20, 60].into_iter().flat_map(|seconds| [700, 2_500, 4_600].map(|ms| (seconds, ms)))
    {
        let shape = Shape { interval_us: seconds * SECOND_US, ..SITE };
        let mut world = running(&shape.yaml());
        shape.settle(&mut world, phase_ms * MS_US);
        let begin_us = world.now_us();
        world.kill(&name("node-2"));
        world.run_for(shape.interval_us);
        update(&mut world, &[2], 1);
        world.run_for(6 * shape.interval_us);
        assert_eq!([1, 3, 4].map(|node| lost(&world, node, begin_us, shape.interval_us)), [0; 3], "{seconds} s");
        assert_eq!(lost(&world, 2, begin_us + 3 * shape.interval_us, shape.interval_us), 0, "{seconds} s");
        assert_eq!(world.samples_doubled(begin_us), [""; 0], "{seconds} s");
    }
}

/// Returns the most rows that a node loses if `top-1` fails at one of several moments, with these kernels.
fn cost_of_failure(shape: Shape, kernels: &[(usize, u32)]) -> usize {
    let cost = |phase_ms: u64| {
        let mut world = running(&shape.yaml());
        kernels.iter().for_each(|(node, kernel)| update(&mut world, &[*node], *kernel));
        let before = containers(&mut world);
        let begin_us = world.now_us();
        world.run_for(phase_ms * MS_US);
        if shape.tops == 1 {
            restart_store(&mut world);
        } else {
            world.kill(&name("top-1"));
        }
        world.run_for(15 * SECOND_US);
        assert_eq!((containers(&mut world), mixed_containers(&world)), (before, vec![]));
        (1..=6).map(|node| lost(&world, node, begin_us, SECOND_US)).max().unwrap()
    };
    (0..1_000).step_by(170).map(cost).max().unwrap()
}

#[test]
fn restart_or_failover_with_several_lists_loses_two_more_rows_at_most() {
    for tops in [1, 2] {
        let shape = Shape { tops, ..SITE };
        let [one, several] =
            [&[][..], &[(1, 1), (2, 2), (3, 3), (5, 1)]].map(|kernels| cost_of_failure(shape, kernels));
        assert!(several <= one + 2, "{tops} stores: {several} rows instead of {one}");
        assert!(cost_of_failure(shape, &[1, 2, 3, 4, 5, 6].map(|node| (node, 1))) <= one, "all nodes agree again");
    }
}

#[test]
fn store_that_reboots_with_all_nodes_keeps_the_new_list_out_of_the_old_file() {
    for samplers in [Samplers::Managed, Samplers::Unmanaged, Samplers::Undescribed] {
        let mut world = World::in_variant(1, LdmsVersion::V45, Variant::Peers, samplers.rewrite(read(&SITE.yaml())));
        world.skip_convergence_check();
        world.begin_samplers(samplers);
        SITE.settle(&mut world, 0);
        for node in names("node", 6) {
            world.kill(&node);
            world.install(&node, kernel(1));
        }
        restart_store(&mut world);
        names("node", 6).iter().for_each(|node| world.restart(node));
        world.run_for(15 * SECOND_US);
        assert_eq!(containers(&mut world), ["1 2 3 4 5 6: c-*"], "{samplers:?}");

        update(&mut world, &[2], 0);
        update(&mut world, &[6], 2);
        restart_store(&mut world);
        assert_eq!(containers(&mut world), ["1 3 4 5: c-*", "2: c", "6: c-*"], "{samplers:?}");
        assert_eq!(mixed_containers(&world), [""; 0], "{samplers:?}");
    }
}

#[test]
fn lists_that_differ_from_the_first_day_are_all_stored() {
    for (version, levels) in VERSIONS.into_iter().zip([2, 1, 3]) {
        let mut world = World::in_variant(1, version, Variant::Peers, read(&Shape { levels, ..SITE }.yaml()));
        world.skip_convergence_check();
        world.install(&name("node-2"), kernel(1));
        world.install(&name("node-5"), kernel(2));
        world.start_maestro();
        world.run_for(15 * SECOND_US);
        assert_eq!(containers(&mut world), ["1 3 4 6: c", "2: c-*", "5: c-*"], "{version:?}");
        assert_eq!(mixed_containers(&world), [""; 0]);
    }
}

#[test]
fn last_copy_of_a_node_binds_no_policy_to_its_previous_list() {
    for version in VERSIONS {
        let mut world = started(version, Variant::Peers, &SITE.yaml());
        // Kernels 2 and 3 have equally many metrics.
        update(&mut world, &[1, 2, 3], 2);
        world.hang(&name("agg-1"));
        world.reboot_with(&name("node-1"), kernel(3));
        world.run_for(1_500 * MS_US);
        world.resume(&name("agg-1"));
        world.run_for(30 * SECOND_US);
        assert_eq!(containers(&mut world), ["1: c-*", "2 3: c-*", "4 5 6: c"], "{version:?}");
        assert_eq!(mixed_containers(&world), [""; 0], "{version:?}");
    }
}

#[test]
fn node_that_maestro_cannot_reach_gets_its_container() {
    let mut world = World::in_variant(1, LdmsVersion::V45, Variant::Peers, read(&SITE.yaml()));
    world.skip_convergence_check();
    world.begin_samplers(Samplers::Undescribed);
    SITE.settle(&mut world, 0);
    world.cut(&name("node-1"), true);
    update(&mut world, &[1], 1);
    assert_eq!(containers(&mut world), ["1: c-*", "2 3 4 5 6: c"]);
    restart_store(&mut world);
    assert_eq!(containers(&mut world), ["1: c-*", "2 3 4 5 6: c"]);
    assert_eq!(mixed_containers(&world), [""; 0]);
}

#[test]
fn running_derived_policy_keeps_its_list_out_of_the_old_file_without_a_checkpoint() {
    let mut world = running(&SITE.yaml());
    update(&mut world, &[1, 2, 3, 4, 5, 6], 1);
    world.stop_maestro();
    world.entries = CheckpointEntries::default();
    world.start_maestro();
    world.run_for(15 * SECOND_US);
    restart_store(&mut world);
    assert_eq!(containers(&mut world), ["1 2 3 4 5 6: c-*"]);
}

#[test]
fn one_list_gets_no_further_command() {
    let mut world = running(&SITE.yaml());
    update(&mut world, &[1, 2, 3, 4, 5, 6], 0);
    restart_store(&mut world);
    let sent = world.history.commands.iter().filter(|sent| sent.command.verb.word().starts_with("strgp"));
    let start = [
        "strgp_add name=meminfo plugin=store_csv container=c schema=meminfo",
        "strgp_prdcr_add name=meminfo regex=.*",
        "strgp_start name=meminfo",
    ];
    assert_eq!(Vec::from_iter(sent.map(|sent| sent.command.to_string())), [start, start].concat());
    assert!(!world.history.commands_since(0).any(|sent| sent.command.verb == Verb::PrdcrStop));
}

#[test]
fn event_and_status_name_the_container_and_its_nodes() {
    let mut world = running(&SITE.yaml());
    update(&mut world, &[2], 1);
    update(&mut world, &[3], 1);
    let container = world.network.rows.iter().rfind(|row| row.instance == "node-2/meminfo").unwrap().container.clone();
    let [event] = world.history.reported::<ContainerDerived>()[..] else { panic!("expected one event") };
    assert_eq!(event.derived.to_string(), format!("meminfo of node-2 in container {container}"));
    let shown = Vec::from_iter(world.status().groups[1].aggregators[0].containers.iter().map(ToString::to_string));
    assert_eq!(shown, [format!("meminfo of node-[2-3] in container {container}")]);

    update(&mut world, &[2, 3], 0);
    assert_eq!(world.status().groups[1].aggregators[0].containers, []);
}

#[test]
fn takeover_leaves_the_running_list_in_its_container() {
    for (updated, expected) in
        [(&[1, 2, 3, 4, 5][..], &["1 2 3 4 5: c-*", "6: c"][..]), (&[1, 2, 3, 4, 5, 6], &["1 2 3 4 5 6: c-*"])]
    {
        let mut world = World::in_variant(1, LdmsVersion::V45, Variant::Peers, read(&SITE.yaml()));
        world.skip_convergence_check();
        world.begin_samplers(Samplers::Undescribed);
        update(&mut world, &[1, 2, 3, 4, 5, 6], 1);
        SITE.settle(&mut world, 0);
        world.stop_maestro();
        update(&mut world, updated, 0);
        world.entries = CheckpointEntries::default();
        world.start_maestro();
        world.run_for(15 * SECOND_US);
        assert_eq!(containers(&mut world), expected);

        restart_store(&mut world);
        assert_eq!(
            (containers(&mut world), mixed_containers(&world)),
            (expected.iter().map(|line| (*line).to_owned()).collect(), vec![])
        );
    }
}

#[test]
fn new_maestro_changes_no_bound_policy_even_without_its_checkpoint() {
    for keeps_checkpoint in [true, false] {
        let mut world = running(&SITE.yaml());
        update(&mut world, &[2], 1);
        update(&mut world, &[6], 2);
        let begin_us = world.now_us();
        world.stop_maestro();
        if !keeps_checkpoint {
            world.entries = CheckpointEntries::default();
        }
        world.start_maestro();
        world.run_for(30 * SECOND_US);
        let sent = world.history.commands_since(begin_us).filter(|sent| sent.command.verb.word().starts_with("strgp"));
        assert_eq!(Vec::from_iter(sent.map(|sent| sent.command.to_string())), [""; 0]);
        assert_eq!(problems(&world), []);
    }
}

#[test]
fn node_that_is_down_keeps_no_policy_alive() {
    let mut world = running(&SITE.yaml());
    update(&mut world, &[2], 1);
    update(&mut world, &[6], 2);
    world.kill(&name("node-2"));
    restart_store(&mut world);
    assert_eq!(policies(&mut world).len(), 2);

    world.kill(&name("node-6"));
    world.run_for(600 * SECOND_US);
    assert_eq!(policies(&mut world).len(), 2, "a reboot needs no new binding");
    world.run_for(3_010 * SECOND_US);
    assert_eq!(policies(&mut world).len(), 1);
}

#[test]
fn ninth_list_is_reported_and_costs_the_others_nothing() {
    let mut world = running(&Shape { nodes: 9, ..SITE }.yaml());
    (2..=8).for_each(|node| update(&mut world, &[node], 2 * node as u32));
    let begin_us = world.now_us();
    update(&mut world, &[9], 1);
    assert_eq!(containers(&mut world).len(), 8);
    assert_eq!(problems(&world), [problem(SchemaMismatch::CODE, "meminfo on top-1", "node-9")]);
    assert_eq!(lost(&world, 8, begin_us, SECOND_US), 0);
}

#[test]
fn paused_store_reports_the_new_list_until_it_is_resumed() {
    let mut world = running(&SITE.yaml());
    world.pause_daemons(Some(&name("top-1")));
    update(&mut world, &[2], 1);
    world.run_for(10 * SECOND_US);
    assert!(problems(&world).contains(&problem(SchemaMismatch::CODE, "meminfo on top-1", "node-2")));

    world.end_pauses();
    world.run_for(15 * SECOND_US);
    assert_eq!(
        (containers(&mut world), problems(&world)),
        (vec!["1 3 4 5 6: c".to_owned(), "2: c-*".to_owned()], vec![])
    );
}
