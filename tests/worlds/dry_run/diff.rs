//! Compares the effects that `maestro_ctrl --diff` predicts for a configuration change with the actual sample loss.

use std::collections::BTreeSet;

use maestro::config::model::Cluster;
use maestro::dry_run::impact::{Change, Consequence, Loss, predict_changes};
use maestro::report::catalog::daemon_settings::SetNamesWillChange;
use maestro::report::catalog::events::reconfiguration::DaemonsRemoved;
use maestro::report::catalog::metric_sets::UpdaterMatchesNothing;
use maestro::report::catalog::storage::StoragePolicyMatchesNothing;
use maestro::simulation::daemon::LdmsVersion;
use proptest::sample::subsequence;
use serde::{Deserialize, Serialize};

use crate::harness::clusters::{TREE as YAML, edited, read};
use crate::harness::judgement::{Judgement, Rule};
use crate::harness::replay::{Scenario, without_each};
use crate::harness::seeds::{Dice, run_random_worlds};
use crate::harness::variants::{Variant, in_each, not_in, use_variants};
use crate::harness::world::{SECOND_US, World};

const SEED: u64 = 1;
const DEFAULT_SEED_COUNT: usize = 7;
/// Edits that make the cluster sample and fetch five times a second.
const FAST: [(&str, &str); 3] =
    [("interval: 1s", "interval: 200ms"), ("offset: 200ms", "offset: 50ms"), ("offset: 400ms", "offset: 100ms")];
const FEWER_AGGREGATORS: [(&str, &str); 2] = [("agg-[1-3]", "agg-[1-2]"), ("a-[1-3]", "a-[1-2]")];
const FEWER_SAMPLERS: [(&str, &str); 2] = [("node-[1-6]", "node-[1-5]"), ("h-[1-6]", "h-[1-5]")];

/// The effect of a configuration change on the metric sets of the storing aggregator.
#[derive(Debug, Default)]
struct Outcome {
    /// The largest number of samples that any set has lost.
    lost: usize,
    /// Sets that stopped arriving.
    ended: BTreeSet<String>,
    /// Sets that first arrived after the change.
    new: BTreeSet<String>,
    /// The daemons of each event about a removal from the configuration.
    removed: Vec<String>,
}

/// Applies `edits`, and returns the predicted changes and the actual outcome. If `with_maestro` is false, maestro is
/// stopped during the change and started afterwards.
fn apply_edits(yaml: &str, edits: &[(&str, &str)], with_maestro: bool) -> (Vec<Change>, Outcome) {
    let new_world = |cluster| World::new(SEED, LdmsVersion::Main, cluster);
    let (_, predicted, outcome) = apply_edits_in(new_world, yaml, edits, with_maestro);
    (predicted, outcome)
}

fn apply_edits_in(
    new_world: impl FnOnce(Cluster) -> World,
    yaml: &str,
    edits: &[(&str, &str)],
    with_maestro: bool,
) -> (World, Vec<Change>, Outcome) {
    let (before, after) = (read(yaml), read(&edited(yaml, edits)));
    let mut all = after.clone();
    all.daemons.extend(before.daemons.clone().into_inner());
    let mut world = new_world(all);
    let [before, after] = [before, after].map(|cluster| world.variant.rewrite(cluster));
    world.configure(before.clone());
    world.start_maestro();
    world.run_for(20 * SECOND_US);
    let placement = world.controller_here().unwrap().placement(world.now());
    let predicted = predict_changes(before, after.clone(), with_maestro.then_some(&placement));
    let begin_us = world.now_us();
    if with_maestro {
        world.configure(after);
    } else {
        world.stop_maestro();
        world.configure(after);
        world.start_maestro();
    }
    world.run_for(30 * SECOND_US);
    let mut outcome = Outcome::default();
    for ((_, instance), fetched) in world.history.series.iter().filter(|((collector, _), _)| collector == "top") {
        let stored = world.history.rows.get(instance).and_then(|policies| policies.get("memory"));
        // An edit of the schema ends the rows of a set that is still fetched.
        let times = stored.filter(|rows| rows.last() == fetched.last()).unwrap_or(fetched);
        let times: Vec<u64> = times.iter().copied().filter(|time_us| time_us + 5 * SECOND_US > begin_us).collect();
        let (Some(first), Some(last)) = (times.first(), times.last()) else { continue };
        if *first > begin_us {
            outcome.new.insert(instance.clone());
        }
        if last + 5 * SECOND_US < world.now_us() {
            outcome.ended.insert(instance.clone());
            continue;
        }
        let steps: Vec<u64> = times.array_windows().map(|&[earlier, later]| later - earlier).collect();
        let interval_us = *steps.first().max(steps.last()).unwrap();
        let missing = steps.iter().map(|step_us| (step_us / interval_us) as usize).map(|steps| steps.saturating_sub(1));
        outcome.lost = outcome.lost.max(missing.sum());
    }
    let removals = world.history.events_of::<DaemonsRemoved>().filter(|(at_us, ..)| *at_us >= begin_us);
    outcome.removed = removals.map(|(_, _, removed)| removed.labels.folded()).collect();
    // The edit may have left a policy without anything to store.
    world.history.excuse_findings(&UpdaterMatchesNothing::CODE);
    world.history.excuse_findings(&StoragePolicyMatchesNothing::CODE);
    world.history.excuse_findings(&SetNamesWillChange::CODE);
    world.skip_convergence_check();
    (world, predicted, outcome)
}

/// Returns the most samples that any of the changes is predicted to lose.
fn predicted_samples(predicted: &[Change]) -> usize {
    let samples = predicted.iter().map(|change| match change.loss {
        Loss::Samples(count) | Loss::SamplesAbove(count) => count,
        Loss::Data | Loss::Nothing | Loss::Unknown | Loss::QueuedRows => 0,
    });
    samples.max().unwrap_or(0)
}

/// Asserts that the actual loss is within one sample plus 25% of the predicted loss, or zero if no loss is predicted.
#[track_caller]
fn assert_predicted_loss(yaml: &str, edits: &[(&str, &str)], with_maestro: bool) -> Outcome {
    let (predicted, outcome) = apply_edits(yaml, edits, with_maestro);
    let expected = predicted_samples(&predicted);
    let matches_prediction =
        if expected == 0 { outcome.lost == 0 } else { outcome.lost.abs_diff(expected) <= 1 + expected / 4 };
    assert!(matches_prediction, "{outcome:?}\n{predicted:#?}");
    outcome
}

#[test]
fn plugin_changes_cause_the_predicted_loss() {
    use_variants(&[Variant::Sets]);
    let other_schema = [("schema: meminfo } ]", "schema: mem } ]")];
    assert_eq!(assert_predicted_loss(YAML, &other_schema, true).lost, 2);
    assert_eq!(assert_predicted_loss(&edited(YAML, &FAST), &other_schema, true).lost, 6);
    assert_predicted_loss(YAML, &[("meminfo, interval: 1s", "meminfo, interval: 2s")], true);
    let gone = assert_predicted_loss(YAML, &[("[ meminfo, loadavg ]", "[ meminfo ]")], true);
    assert_eq!(gone.ended.len(), 6, "{gone:?}");
    let (predicted, renamed) = apply_edits(YAML, &[("[ meminfo,", "[ memory,"), ("  meminfo: {", "  memory: {")], true);
    assert!(predicted[0].consequences.contains(&Consequence::SetsRenamed), "{predicted:#?}");
    assert!(renamed.ended.contains("node-1/meminfo") && renamed.new.contains("node-1/memory"), "{renamed:?}");
}

#[test]
fn producer_changes_cause_the_predicted_loss() {
    use_variants(&[Variant::Peers]);
    not_in(&Variant::ADVERTISING, "it changes attributes that an advertised producer does not have");
    // With shares, updaters name their producers, and keep fetching until these are stopped. That saves a sample.
    let lost = if Variant::choose(SEED) == Variant::Sets { 3 } else { 4 };
    let slower = [("node-[1-6]-ep\", reconnect: 1s", "node-[1-6]-ep\", reconnect: 2s")];
    assert_eq!(assert_predicted_loss(YAML, &slower, true).lost, 0);
    let restricted = [("node-[1-6]-ep\", reconnect: 1s", "node-[1-6]-ep\", perm: '0750', reconnect: 1s")];
    assert_eq!(assert_predicted_loss(YAML, &restricted, true).lost, lost);
    assert_predicted_loss(YAML, &[("node-[1-6]-ep", "sampler-[1-6]")], true);
    assert_predicted_loss(
        YAML,
        &[("{ daemons: \"agg-[1-3]\",", "{ daemons: \"agg-[1-3]\", subscribe: [ { stream: s } ],")],
        true,
    );
}

#[test]
fn adding_and_removing_aggregators_has_the_predicted_effect() {
    use_variants(&[Variant::Sets]);
    let left = ["agg-3"];
    assert_eq!(assert_predicted_loss(YAML, &FEWER_AGGREGATORS, true).removed, left);
    assert_eq!(assert_predicted_loss(&edited(YAML, &FAST), &FEWER_AGGREGATORS, true).removed, left);
    assert_eq!(assert_predicted_loss(YAML, &FEWER_AGGREGATORS, false).removed, left);
    assert_predicted_loss(
        &edited(YAML, &FEWER_AGGREGATORS),
        &FEWER_AGGREGATORS.map(|(more, fewer)| (fewer, more)),
        true,
    );
}

#[test]
fn advertiser_changes_cause_the_predicted_loss() {
    use_variants(&[Variant::Advertise]);
    let edits = [
        (
            "peers: [ { endpoints: \"node-[1-6]-ep\", reconnect: 1s, updaters",
            "prdcr_listen: [ { name: all, reconnect: 1s, updaters",
        ),
        (
            "plugins: [ meminfo, loadavg ] }",
            "plugins: [ meminfo, loadavg ], advertise: { names: \"node-[1-6]\", hosts: \"a-[1-3]\", port: 10101, \
             reconnect: 1s, auth: { name: none, plugin: none } } }",
        ),
    ];
    let yaml = edited(YAML, &edits);
    assert_eq!(assert_predicted_loss(&yaml, &FEWER_AGGREGATORS, true).lost, 0);
    assert!(assert_predicted_loss(&yaml, &[("hosts: \"a-[1-3]\", port", "hosts: \"a-[1-2]\", port")], true).lost > 0);
}

#[test]
fn removed_samplers_are_dropped_and_renamed_ones_stay_collected() {
    use_variants(&[Variant::Peers]);
    let gone = assert_predicted_loss(YAML, &FEWER_SAMPLERS, true);
    assert_eq!(gone.ended, ["node-6/loadavg", "node-6/meminfo"].map(str::to_owned).into());
    assert_eq!(gone.removed, ["node-6"]);
    let names = [("names: \"node-[1-6]\"", "names: \"n-[1-6]\""), ("daemons: \"node-[1-6]\"", "daemons: \"n-[1-6]\"")];
    let renamed = assert_predicted_loss(YAML, &names, true);
    assert!(renamed.ended.is_empty() && renamed.new.is_empty() && renamed.removed.is_empty(), "{renamed:?}");
}

#[test]
fn updater_and_store_changes_lose_no_samples() {
    use_variants(&[Variant::Aliased]);
    assert_predicted_loss(YAML, &[("offset: 200ms", "offset: 300ms")], true);
    assert_predicted_loss(YAML, &[("container: all", "container: other"), ("path: /data", "path: /other")], true);
}

#[test]
fn change_of_sets_is_predicted_to_lose_data_exactly_if_it_does() {
    use_variants(&[Variant::Advertise]);
    for (sets, ended) in [("meminfo|loadavg", 0), ("meminfo", 6), ("memnfo", 12)] {
        let (predicted, outcome) =
            apply_edits(YAML, &[("offset: 200ms", &format!("offset: 200ms, sets: [ '{sets}' ]"))], true);
        assert_eq!(outcome.ended.len(), ended, "{sets}");
        assert_eq!(predicted.iter().any(|change| change.loss == Loss::Data), ended > 0, "{predicted:#?}");
    }
}

/// Changes that can be combined in this order.
const EDITS: [&[(&str, &str)]; 10] = [
    &[("schema: meminfo } ]", "schema: meminfo, perm: '0644' } ]")],
    &[("loadavg, interval: 1s", "loadavg, interval: 2s")],
    &[("[ meminfo, loadavg ]", "[ meminfo ]")],
    &[("offset: 400ms", "offset: 400ms, sets: [ meminfo ]")],
    &[("offset: 200ms", "offset: 300ms")],
    &[("container: all", "container: other")],
    &[("path: /data", "path: /other")],
    &[("{ daemons: \"agg-[1-3]\",", "{ daemons: \"agg-[1-3]\", subscribe: [ { stream: s } ],")],
    &FEWER_AGGREGATORS,
    &FEWER_SAMPLERS,
];

#[test]
fn sets_that_are_recreated_during_a_handover_keep_arriving() {
    in_each(&Variant::ALL, || {
        let (_, outcome) = apply_edits(YAML, &[EDITS[0], EDITS[5], EDITS[6], &FEWER_AGGREGATORS].concat(), true);
        assert!(outcome.ended.is_empty(), "{outcome:?}");
    });
}

/// One edit of [`YAML`] that combines several changes.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields, bound(deserialize = "'de: 'static"))]
pub(crate) struct CombinedEdit {
    variant: Variant,
    latencies: u64,
    changes: Vec<Vec<(&'static str, &'static str)>>,
}

impl Scenario for CombinedEdit {
    fn smaller(&self) -> Vec<CombinedEdit> {
        without_each(self, |edit| &mut edit.changes)
    }
}

pub(crate) fn judge_edit(edit: &CombinedEdit) -> Judgement {
    let new_world = |cluster| World::in_variant(edit.latencies, LdmsVersion::Main, edit.variant, cluster);
    let (mut world, predicted, outcome) = apply_edits_in(new_world, YAML, &edit.changes.concat(), true);
    let expected = predicted_samples(&predicted);
    let ends_data = predicted.iter().any(|change| change.loss == Loss::Data);
    if outcome.lost > expected + expected.min(1) || ends_data == outcome.ended.is_empty() {
        let text: Vec<String> = predicted.iter().map(Change::to_string).collect();
        world.violation(Rule::WrongPreview, format!("{outcome:?}, after {text:#?}"));
    }
    world.check_flow();
    world.fail_over_in_each_group();
    world.judge_without_routes()
}

#[test]
pub(crate) fn combined_changes_lose_what_is_predicted() {
    use_variants(&[Variant::Peers, Variant::Advertise, Variant::Aliased, Variant::Sets]);
    let draw = |seed| {
        let changes = Dice::new(seed).sample(subsequence(EDITS.map(<[_]>::to_vec).to_vec(), 1..=4));
        CombinedEdit { variant: Variant::choose(seed), latencies: seed, changes }
    };
    run_random_worlds(DEFAULT_SEED_COUNT, draw, judge_edit);
}
