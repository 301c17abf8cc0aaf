//! A store in trouble is described truly, and is not made worse.

use maestro::report::catalog::daemons::AggregatorDown;
use maestro::report::catalog::metric_sets::SamplesMissed;
use maestro::report::catalog::storage::SpareStoreMismatch;
use maestro::report::status::Verdict;
use maestro::simulation::daemon::{Conditions, LdmsVersion, NodeImage, SetCosts};

use crate::harness::clusters::read;
use crate::harness::scenarios::name;
use crate::harness::shape::{SHAPE, Shape, names};
use crate::harness::variants::Variant;
use crate::harness::waiting_commands::Progress;
use crate::harness::world::{MS_US, SECOND_US, World};

const TWO_STORES: Shape = Shape { nodes: 8, aggregators: 2, tops: 2, interval_us: 2 * SECOND_US, ..SHAPE };

fn settled(shape: Shape, version: LdmsVersion) -> World {
    settled_with("store_csv", shape, version)
}

/// Returns two stores that keep their first list of metrics, because maestro derives no containers for their plugin.
fn with_fixed_lists() -> World {
    settled_with("store_flatfile", TWO_STORES, LdmsVersion::V45)
}

fn settled_with(store: &str, shape: Shape, version: LdmsVersion) -> World {
    let mut world = World::in_variant(1, version, Variant::Peers, read(&shape.yaml().replace("store_csv", store)));
    world.history.expected_findings.extend([SamplesMissed::CODE, SpareStoreMismatch::CODE]);
    world.skip_convergence_check();
    shape.settle(&mut world, 0);
    world
}

fn set_row_time(world: &mut World, row_ms: u64) {
    world.set_costs(&[(name("top-1"), SetCosts { store_us: row_ms * MS_US, ..SetCosts::default() })].into());
}

fn conditions(world: &mut World) -> String {
    world
        .conditions_beside_bystanders()
        .iter()
        .map(|each| format!("{} {} {}\n", each.code, each.what, each.advice))
        .collect::<Vec<_>>()
        .concat()
}

/// Returns a world in which top-1 was drained two minutes ago, and answers three intervals late. Its first delays
/// decide at which point of the interval.
fn drained_while_slow(version: LdmsVersion, first_delay_ms: u64) -> World {
    let mut world = settled(TWO_STORES, version);
    world.slow.insert(name("top-1"), first_delay_ms * MS_US);
    world.run_for(2 * SECOND_US);
    world.slow.insert(name("top-1"), 6 * SECOND_US);
    world.run_for(30 * SECOND_US);
    world.drain(&name("top-1"));
    world.run_for(120 * SECOND_US);
    world
}

#[test]
fn store_that_always_answers_late_is_stopped() {
    let delays_ms = (1_200..2_900).step_by(200);
    for (version, delay_ms) in delays_ms.flat_map(|ms| [(LdmsVersion::V45, ms), (LdmsVersion::Main, ms)]) {
        let mut world = drained_while_slow(version, delay_ms);
        let begin_us = world.now_us();
        world.run_for(30 * SECOND_US);
        assert_eq!(world.inexact_samples(begin_us), [""; 0], "{delay_ms} ms late on {version:?}");
        assert_eq!(world.reported_losses_since(begin_us - 100 * SECOND_US), [""; 0]);
    }
}

#[test]
fn warning_about_doubled_rows_outlasts_the_responses_of_a_late_store() {
    let mut world = settled(TWO_STORES, LdmsVersion::V45);
    world.slow.insert(name("top-1"), 8 * SECOND_US);
    // Only the second silence shows that the first was no single hang.
    world.run_for(25 * SECOND_US);
    let begin_us = world.now_us();
    for _ in 0..20 {
        world.run_for(500 * MS_US);
        let told = conditions(&mut world);
        assert!(told.contains("stored twice"), "after {} us: {told}", world.now_us() - begin_us);
    }
    assert!(!world.samples_doubled(begin_us + 4 * SECOND_US).is_empty());
}

#[test]
fn starved_store_is_said_to_double_rows_until_it_is_stopped() {
    for is_drained in [false, true] {
        let mut world = settled(TWO_STORES, LdmsVersion::V45);
        set_row_time(&mut world, 750);
        world.run_for(20 * SECOND_US);
        if is_drained {
            world.drain(&name("top-1"));
        }
        let begin_us = world.now_us();
        world.run_for(60 * SECOND_US);
        assert!(!world.samples_doubled(begin_us).is_empty());
        assert!(conditions(&mut world).contains("stored twice"), "{}", conditions(&mut world));
        world.kill(&name("top-1"));
        world.run_for(20 * SECOND_US);
        assert!(!conditions(&mut world).contains("stored twice"), "{}", conditions(&mut world));
        assert_eq!(world.reported_losses_since(begin_us), [""; 0]);
    }
}

#[test]
fn silence_of_the_only_store_is_no_proof_of_a_total_loss() {
    let mut world = settled(Shape { aggregators: 1, tops: 1, ..TWO_STORES }, LdmsVersion::V45);
    set_row_time(&mut world, 300);
    let alarms = world.watch_for_alarms(200 * SECOND_US);
    assert_eq!(alarms, ["top-1 does not respond: it is unknown what is stored"]);
    let told = conditions(&mut world);
    assert!(told.starts_with(&AggregatorDown::CODE.to_string()) && told.contains("slow store"), "{told}");

    set_row_time(&mut world, 0);
    world.run_for(40 * SECOND_US);
    let events = || world.history.events.iter().map(|(_, event)| event);
    assert!(events().any(|event| event.is_loss_unknown) && events().all(|event| event.gap.is_none()));

    world.hang(&name("top-1"));
    world.run_for(100 * SECOND_US);
    world.kill(&name("top-1"));
    world.run_for(20 * SECOND_US);
    assert_eq!(world.verdict(), (Verdict::Critical, "nothing is stored: top-1 is down".to_owned()));
}

/// Gives the first `count` nodes other metrics, and restarts top-1, which then accepts those.
fn change_metrics(world: &mut World, count: usize) {
    for node in names("node", count) {
        let image = NodeImage { added_metrics: 1, added_bytes: 0, revision: 0 };
        world.set_conditions(&node, Conditions { image, ..Conditions::default() });
        world.kill(&node);
        world.restart(&node);
    }
    world.run_for(20 * SECOND_US);
    world.kill(&name("top-1"));
    world.restart(&name("top-1"));
    world.run_for(100 * SECOND_US);
}

#[test]
fn store_that_refuses_the_current_metrics_gets_no_producers() {
    let mut world = with_fixed_lists();
    change_metrics(&mut world, TWO_STORES.nodes);
    let begin_us = world.now_us();
    for step in [World::drain, World::undrain] {
        step(&mut world, &name("top-2"));
        world.run_for(70 * SECOND_US);
        assert_eq!(world.status().groups[1].lacking_policies.folded(), "top-2");
    }
    assert_eq!(world.inexact_samples(begin_us), [""; 0]);

    world.kill(&name("top-2"));
    world.restart(&name("top-2"));
    world.run_for(60 * SECOND_US);
    assert_eq!((world.sets_on(&name("top-2")).len(), world.verdict().0), (4, Verdict::Ok));
}

#[test]
fn stores_that_each_refuse_some_sets_keep_their_producers() {
    let mut world = with_fixed_lists();
    change_metrics(&mut world, 6);
    world.run_for(100 * SECOND_US);
    assert_eq!(["top-1", "top-2"].map(|top| world.sets_on(&name(top)).len()), [4, 4]);
}

#[test]
fn store_whose_nodes_are_off_keeps_them_although_it_would_refuse_the_others() {
    let shape = Shape { nodes: 4, levels: 1, ..TWO_STORES };
    let mut world = World::in_variant(
        1,
        LdmsVersion::V45,
        Variant::Peers,
        read(&shape.yaml().replace("store_csv", "store_flatfile")),
    );
    world.history.expected_findings.push(SpareStoreMismatch::CODE);
    world.skip_convergence_check();
    let gpu_nodes = names("node", 2);
    for node in &gpu_nodes {
        let image = NodeImage { added_metrics: 1, added_bytes: 0, revision: 0 };
        world.set_conditions(node, Conditions { image, ..Conditions::default() });
    }
    shape.settle(&mut world, 0);

    gpu_nodes.iter().for_each(|node| world.kill(node));
    world.run_for(200 * SECOND_US);
    gpu_nodes.iter().for_each(|node| world.restart(node));
    world.run_for(10 * SECOND_US);
    assert_eq!(world.sets_on(&name("top-1")).len(), 2);
    let begin_us = world.now_us();
    world.run_for(60 * SECOND_US);
    assert_eq!(world.inexact_samples(begin_us), [""; 0]);
}

#[test]
fn outdated_spare_gives_its_producers_back_at_once_after_a_restart_of_the_good_store() {
    let mut world = with_fixed_lists();
    world.drain(&name("top-2"));
    world.run_for(20 * SECOND_US);
    change_metrics(&mut world, TWO_STORES.nodes);
    world.undrain(&name("top-2"));
    world.run_for(20 * SECOND_US);
    world.kill(&name("top-1"));
    world.run_for(2 * SECOND_US);
    world.restart(&name("top-1"));
    world.run_for(30 * SECOND_US);
    assert_eq!(world.sets_on(&name("top-2")).len(), 0);
}

#[test]
fn slow_store_rests_beside_a_prompt_one_until_it_has_recovered() {
    let mut world = settled(TWO_STORES, LdmsVersion::V45);
    let store = name("top-1");
    world.slow.insert(store.clone(), 8 * SECOND_US);
    world.run_for(120 * SECOND_US);
    // An idle store responds promptly, however slow its disk is.
    world.slow.remove(&store);
    world.run_for(400 * SECOND_US);
    assert_eq!(world.sets_on(&store).len(), 0);
    assert_eq!(world.inexact_samples(world.now_us() - 400 * SECOND_US), [""; 0]);
    world.run_for(240 * SECOND_US);
    assert_eq!((world.sets_on(&store).len(), world.verdict().0), (4, Verdict::Ok));
}

#[test]
fn store_that_skips_fetches_after_a_timely_stop_rests_too() {
    let mut world = settled(TWO_STORES, LdmsVersion::V45);
    let store = name("top-1");
    world.hang(&store);
    world.run_for(10 * SECOND_US);
    world.resume(&store);
    world.run_for(60 * SECOND_US);
    assert_eq!(world.sets_on(&store).len(), 4, "a hang alone is no reason for a rest");

    let begin_us = world.now_us();
    // A simulated store responds only once it has caught up.
    for row_ms in [1_100, 0].repeat(30) {
        set_row_time(&mut world, row_ms);
        world.run_for(4 * SECOND_US);
    }
    assert!(!world.inexact_samples(begin_us).is_empty());
    assert_eq!(world.inexact_samples(world.now_us() - 60 * SECOND_US), [""; 0], "{}", conditions(&mut world));
    assert_eq!(world.sets_on(&store).len(), 0);
}

#[test]
fn rest_of_a_slow_store_is_a_warning_that_undrain_ends_unless_its_disk_is_full() {
    for is_full in [false, true] {
        let (mut world, store) = (settled(TWO_STORES, LdmsVersion::V45), name("top-1"));
        world.slow.insert(store.clone(), 8 * SECOND_US);
        world.run_for(120 * SECOND_US);
        world.slow.remove(&store);
        world.run_for(120 * SECOND_US);
        assert_eq!(world.verdict().0, Verdict::Warning);
        assert!(conditions(&mut world).contains("too slow"), "{}", conditions(&mut world));
        if is_full {
            world.fill_disk(&store);
        }
        world.request_trial(&store);
        world.run_for(20 * SECOND_US);
        assert_eq!(world.sets_on(&store).len(), if is_full { 0 } else { 4 });
        assert_eq!(matches!(world.poll_undrain(&store), Progress::Succeeds(_)), !is_full);
    }
}
