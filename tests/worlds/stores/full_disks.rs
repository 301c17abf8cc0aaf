//! A CSV store on another host whose disk is full, and the write meter that reveals it.

use maestro::ldmsd::{Command, LdmsVersion, Verb};
use maestro::report::catalog::events::balancing::HandoverStarted;
use maestro::report::catalog::storage::RowsNotWritten;
use maestro::report::status::Verdict;
use maestro::simulation::daemon::Conditions;

use super::{rows_in, sent_to_top};
use crate::harness::clusters::{TREE, edited, read};
use crate::harness::scenarios::{name, running_world};
use crate::harness::startup_files::{commands_of_files, run_files};
use crate::harness::variants::{Variant, use_variants};
use crate::harness::world::{Interruption, SECOND_US, World};

const RELEASES: [LdmsVersion; 2] = [LdmsVersion::V45, LdmsVersion::V44];

pub(crate) fn with_two_stores() -> String {
    let daemons = "names: 'top-[1-2]', hosts: 'top-[1-2]', endpoints: [ { names: 'top-[1-2]-ep'";
    let edits =
        [("names: top, hosts: top, endpoints: [ { names: top-ep", daemons), ("daemons: top,", "daemons: 'top-[1-2]',")];
    edited(TREE, &edits)
}

pub(crate) fn set_full(world: &mut World, store: &str, has_full_disk: bool) {
    world.history.expected_findings.push(RowsNotWritten::CODE);
    world.set_conditions(&name(store), Conditions { has_full_disk, ..Conditions::default() });
}

/// Returns after how many samples of its nodes a store of [`TREE`] owes enough bytes to be judged.
pub(crate) fn intervals_per_window(world: &mut World, store: &str) -> u64 {
    let nodes = world.sets_on(&name(store)).iter().filter(|set| set.ends_with("meminfo")).count() as u64;
    143 / nodes.max(1)
}

fn with_own_dstat(instance: &str) -> String {
    let plugin =
        format!("  {instance}: {{ name: {instance}, plugin: dstat, interval: 1s, config: {{ schema: own }} }}\n  csv:");
    let samplers = format!("samplers: [ {{ daemons: top, plugins: [ {instance} ] }}, ");
    edited(TREE, &[("  csv:", &plugin), ("samplers: [ ", &samplers)])
}

/// Returns the schemas of the metric sets that a daemon samples itself.
fn own_schemas(world: &World, daemon: &str) -> Vec<String> {
    let all = world.network.daemon(world.host(&name(daemon))).unwrap().directory_sets(world.now_us());
    all.into_iter().filter(|set| set.instance.starts_with(&format!("{daemon}/"))).map(|set| set.schema).collect()
}

fn is_named(world: &mut World) -> bool {
    world.joined_status().assessment.conditions.iter().any(|condition| condition.code == RowsNotWritten::CODE)
}

#[test]
fn only_store_is_critical_until_its_disk_has_room_with_the_meter_or_the_dstat_of_the_site() {
    use_variants(&[Variant::Peers]);
    for version in RELEASES {
        for yaml in [TREE.to_owned(), with_own_dstat("dstat")] {
            let mut world = running_world(version, &yaml);
            set_full(&mut world, "top", true);
            assert_eq!(rows_in(&mut world, 60, "memory"), 0);
            assert_eq!((world.verdict().0, is_named(&mut world)), (Verdict::Critical, true), "{version:?}");
            set_full(&mut world, "top", false);
            world.run_for(30 * SECOND_US);
            assert_eq!(world.verdict().0, Verdict::Ok, "{version:?}");
            world.skip_convergence_check();
        }
    }
}

#[test]
fn lost_rows_are_counted_for_each_policy() {
    use_variants(&[Variant::Peers]);
    let second = "stores:\n  copy: { daemons: top, plugin: csv, container: copy, schema: meminfo }";
    let [one, two] = [TREE.to_owned(), edited(TREE, &[("stores:", second)])].map(|yaml| {
        let mut world = running_world(LdmsVersion::V45, &yaml);
        set_full(&mut world, "top", true);
        world.run_for(60 * SECOND_US);
        set_full(&mut world, "top", false);
        world.run_for(30 * SECOND_US);
        world.skip_convergence_check();
        world.history.events.iter().filter_map(|(_, event)| event.gap.as_ref()).map(|gap| gap.samples).sum::<u64>()
    });
    // The two estimates can differ by one listing, which is 5 s.
    assert!(one.abs_diff(6 * 60) <= 6 * 20 && two.abs_diff(2 * one) <= 2 * 6 * 5, "{one} and {two}");
}

#[test]
fn other_store_takes_over_and_each_trial_doubles_the_rest() {
    use_variants(&[Variant::Peers]);
    let mut world = running_world(LdmsVersion::V45, &with_two_stores());
    // The check takes this many minutes longer if the store has few sets.
    let late = intervals_per_window(&mut world, "top-1") / 60;
    let expected = [0..=1 + late, 10 + late..=12 + 2 * late, 31 + 2 * late..=33 + 3 * late];
    set_full(&mut world, "top-1", true);
    let lossy_minutes = Vec::from_iter((0..40).filter(|_| rows_in(&mut world, 60, "memory") < 350));
    assert!(
        lossy_minutes.iter().all(|minute| expected.iter().any(|trial| trial.contains(minute))),
        "{lossy_minutes:?}"
    );
    assert!(lossy_minutes.len() >= 3, "{lossy_minutes:?}");
    assert_eq!(world.verdict().0, Verdict::Warning);

    set_full(&mut world, "top-1", false);
    world.request_trial(&name("top-1"));
    assert!(rows_in(&mut world, 180, "memory") >= 6 * 180);
    assert_eq!((world.verdict().0, world.sets_on(&name("top-1")).is_empty()), (Verdict::Ok, false));
    world.skip_convergence_check();
}

#[test]
fn producers_do_not_wander_between_stores_that_share_a_full_disk() {
    use_variants(&[Variant::Peers]);
    let mut world = running_world(LdmsVersion::V45, &with_two_stores());
    ["top-1", "top-2"].into_iter().for_each(|store| set_full(&mut world, store, true));
    world.run_for(900 * SECOND_US);
    let (owners, moves) = (world.owners(), world.history.count::<HandoverStarted>());
    assert!(moves <= 2, "{moves}");
    for _ in 0..60 {
        world.run_for(60 * SECOND_US);
        assert_eq!(world.verdict().0, Verdict::Critical);
    }
    ["top-1", "top-2"].into_iter().for_each(|store| set_full(&mut world, store, false));
    world.run_for(120 * SECOND_US);
    assert_eq!(
        (world.verdict().0, world.owners(), world.history.count::<HandoverStarted>()),
        (Verdict::Ok, owners, moves)
    );
    world.skip_convergence_check();
}

#[test]
fn small_and_slowly_fetched_stores_raise_no_alarm() {
    use_variants(&[Variant::Peers]);
    let small = edited(TREE, &[("schema: meminfo }\n", "schema: loadavg, metrics: [ metric_4 ] }\n")]);
    let slow = edited(TREE, &[("interval: 1s, offset: 200ms", "interval: 20s, offset: 200ms")]);
    for yaml in [small, slow] {
        let mut world = running_world(LdmsVersion::V45, &yaml);
        assert!(rows_in(&mut world, 3_600, "memory") > 0);
        assert_eq!(world.history.count::<RowsNotWritten>(), 0);
        world.skip_convergence_check();
    }
}

#[test]
fn dstat_that_the_site_adds_replaces_the_meter_after_any_interruption() {
    use_variants(&[Variant::Peers]);
    for (version, instance) in [(LdmsVersion::V45, "mine"), (LdmsVersion::V45, "dstat"), (LdmsVersion::V44, "dstat")] {
        for (before, after, schema) in
            [(TREE, &*with_own_dstat(instance), "own"), (&with_own_dstat(instance), TREE, "maestro_dstat")]
        {
            for count in 0..6 {
                let mut world = running_world(version, before);
                world.interrupt_after(count, Interruption::Kill);
                world.configure(read(after));
                world.run_for(10 * SECOND_US);
                world.cancel_interruption();
                world.start_maestro();
                world.run_for(40 * SECOND_US);
                assert_eq!(
                    (own_schemas(&world, "top"), world.verdict().0),
                    (vec![schema.to_owned()], Verdict::Ok),
                    "{version:?} {count}"
                );
                world.skip_convergence_check();
            }
        }
    }
}

#[test]
fn dstat_that_a_store_has_loaded_itself_is_used_and_left_alone() {
    use_variants(&[Variant::Peers]);
    for version in RELEASES {
        let mut world = World::new(1, version, read(TREE));
        for line in [
            "load name=dstat",
            "config name=dstat producer=top instance=top/own schema=own",
            "start name=dstat interval=1s",
        ] {
            world.meddle(&name("top"), &Command::from_words(line.split(' ')).unwrap());
        }
        world.start_maestro();
        set_full(&mut world, "top", true);
        world.run_for(90 * SECOND_US);
        assert_eq!((own_schemas(&world, "top"), is_named(&mut world)), (vec!["own".to_owned()], true));
        assert!(world.sent_since(0).iter().all(|sent| !sent.contains("dstat")));
        world.skip_convergence_check();
    }
}

#[test]
fn meter_that_is_refused_costs_only_the_check_and_yields_without_a_crash() {
    use_variants(&[Variant::Peers]);
    let mut world = running_world(LdmsVersion::V45, &with_own_dstat("mine"));
    world.set_conditions(
        &name("top"),
        Conditions { refusing_plugins: ["dstat".to_owned()].into(), ..Conditions::default() },
    );
    let since_us = world.now_us();
    world.configure(read(TREE));
    assert_eq!(rows_in(&mut world, 300, "memory"), 6 * 300);
    assert_eq!(
        (world.verdict().0, world.history.warnings(), sent_to_top(&world, Verb::Config, since_us)),
        (Verdict::Ok, vec![], 1)
    );

    world.set_conditions(&name("top"), Conditions::default());
    world.configure(read(&with_own_dstat("mine")));
    world.run_for(30 * SECOND_US);
    assert_eq!((own_schemas(&world, "top"), world.verdict().0), (vec!["own".to_owned()], Verdict::Ok));
    world.skip_convergence_check();
}

#[test]
fn only_a_plain_csv_store_from_which_no_group_collects_has_a_meter() {
    use_variants(&[Variant::Peers]);
    let roof = "  - { names: roof, hosts: roof, endpoints: [ { ports: 411, maestro_comm: true } ] }\naggregators:\n  \
                - { daemons: roof, peers: [ { endpoints: top-ep, reconnect: 1s, updaters: [ { interval: 1s, offset: 490ms } ] } ] }";
    for edit in [("aggregators:", roof), ("container: all", "container: all, decomposition: /as_is.json")] {
        let mut world = World::new(1, LdmsVersion::V45, read(&edited(TREE, &[edit])));
        world.configure(read(TREE));
        world.start_maestro();
        world.run_for(20 * SECOND_US);
        assert_eq!(
            (own_schemas(&world, "top"), own_schemas(&world, "agg-1")),
            (vec!["maestro_dstat".to_owned()], vec![])
        );
        world.configure(read(&edited(TREE, &[edit])));
        world.run_for(5 * SECOND_US);
        assert_eq!(own_schemas(&world, "top"), [""; 0]);
        world.skip_convergence_check();
    }
}

#[test]
fn each_meter_of_a_process_has_a_set_with_a_new_name() {
    use_variants(&[Variant::Peers]);
    let mut world = running_world(LdmsVersion::V45, TREE);
    for yaml in [&with_own_dstat("mine"), TREE] {
        world.configure(read(yaml));
        world.run_for(20 * SECOND_US);
    }
    let mut sent = world.sent_since(0);
    sent.retain(|line| line.contains("config name=maestro_dstat"));
    assert!(matches!(&sent[..], [first, second] if first != second), "{sent:?}");
    world.skip_convergence_check();
}

#[test]
fn running_store_gets_its_meter_only_if_the_set_memory_has_room() {
    use_variants(&[Variant::Peers]);
    for (bytes, schemas) in [(1_000_000, &["maestro_dstat"][..]), (1_000, &[])] {
        let mut world = World::new(1, LdmsVersion::V45, read(TREE));
        let files = commands_of_files(&world, LdmsVersion::V45);
        assert_eq!(run_files(&mut world, &files), [""; 0]);
        world.run_for(10 * SECOND_US);
        // The sets that the store has by now stay, and exceed the smaller limit.
        world.set_conditions(&name("top"), Conditions { set_memory_bytes: Some(bytes), ..Conditions::default() });
        world.start_maestro();
        let rows = rows_in(&mut world, 60, "memory");
        // The other variants move sets at the start, and the smaller limit has no room for their new copies.
        let keeps_its_sets = world.variant == Variant::Peers || !schemas.is_empty();
        assert!(rows >= 6 * 59 || !keeps_its_sets, "{bytes}");
        assert_eq!(own_schemas(&world, "top"), schemas);
        world.skip_convergence_check();
    }
}
