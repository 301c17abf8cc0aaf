//! Compares what `--diff --live` predicts with what a maestro then does to the same daemons.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use maestro::agent::ConnectionInfo;
use maestro::config::model::Cluster;
use maestro::controller::{CheckpointEntries, Rebalance, Rehearsal};
use maestro::dry_run::impact::{self, Change, ChangeKind, Consequence, Loss, ObjectKind, RemarkKind, predict_takeover};
use maestro::ldmsd::{Attribute, LdmsVersion, Verb};
use maestro::report::catalog::daemon_settings::DuplicateUpdaters;
use maestro::simulation::VirtualAgent;
use maestro::simulation::daemon::directory_text;
use maestro::util::Name;
use proptest::sample::subsequence;
use serde::{Deserialize, Serialize};

use crate::configuration::initial_states::variants::{ConfigVariant, variant};
use crate::harness::clusters::{TREE, edited, read};
use crate::harness::history::Sent;
use crate::harness::invariants::{LEFTOVERS, MISTAKES};
use crate::harness::judgement::{Judgement, Rule};
use crate::harness::replay::{Scenario, without_each};
use crate::harness::seeds::{Dice, run_random_worlds};
use crate::harness::startup_files::{commands_of_files, run_files, write_by_hand};
use crate::harness::timeline::VersionText;
use crate::harness::variants::{Variant, as_written, use_variants};
use crate::harness::world::{BEGIN_US, SECOND_US, World};

const DEFAULT_SEED_COUNT: usize = 7;

/// A maestro with the `later` configuration starts beside daemons that run the `earlier` one.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields, bound(deserialize = "'de: 'static"))]
pub(crate) struct Takeover {
    #[serde(with = "VersionText")]
    version: LdmsVersion,
    variant: Variant,
    latencies: u64,
    origin: Origin,
    earlier: Configuration,
    later: Configuration,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(bound(deserialize = "'de: 'static"))]
enum Configuration {
    /// [`TREE`], in which each first text is replaced by the second.
    Edited(Vec<(&'static str, &'static str)>),
    Drawn(Box<ConfigVariant>),
}

impl Configuration {
    fn yaml(&self) -> String {
        match self {
            Configuration::Edited(edits) => edited(TREE, edits),
            Configuration::Drawn(variant) => variant.yaml(),
        }
    }

    fn smaller(&self) -> Vec<Configuration> {
        match self {
            Configuration::Edited(edits) => without_each(edits, |all| all).into_iter().map(Self::Edited).collect(),
            Configuration::Drawn(variant) => variant.smaller().into_iter().map(Box::new).map(Self::Drawn).collect(),
        }
    }
}

impl Scenario for Takeover {
    fn smaller(&self) -> Vec<Takeover> {
        let earlier = self.earlier.smaller().into_iter().map(|earlier| Takeover { earlier, ..self.clone() });
        earlier.chain(self.later.smaller().into_iter().map(|later| Takeover { later, ..self.clone() })).collect()
    }
}

/// Who has configured the daemons.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
enum Origin {
    GeneratedFiles,
    HandWrittenFiles,
    EarlierMaestro,
}

const ORIGINS: [Origin; 3] = [Origin::GeneratedFiles, Origin::HandWrittenFiles, Origin::EarlierMaestro];

/// Edits of [`TREE`] that can be combined in this order.
const EDITS: [(&str, &str); 12] = [
    ("200ms", "200ms, sets: [ { regex: loadavg, field: schema } ]"),
    ("400ms", "400ms, sets: [ meminfo ]"),
    ("200ms", "200ms, producers: [ { regex: '-[1-5]' } ]"),
    ("200ms", "300ms"),
    ("all, schema: meminfo", "all, schema: loadavg"),
    ("container: all", "container: other"),
    ("memory: {", "renamed: {"),
    ("loadavg, interval: 1s", "loadavg, interval: 2s"),
    ("[ meminfo, loadavg ]", "[ meminfo ]"),
    ("3]-ep\", reconnect: 1s", "3]-ep\", reconnect: 2s"),
    ("hosts: \"a-[1-3]\",", "hosts: \"a-[1-3]\", drained: agg-3,"),
    ("/data", "/other"),
];

pub(crate) fn preview(world: &mut World) -> impact::Takeover {
    let (now, now_us, numbering) = (world.now(), world.now_us(), world.numbering());
    let mut rehearsal = Rehearsal::new(Arc::clone(&world.cluster), now);
    for target in rehearsal.targets() {
        let mut agent = VirtualAgent::new(target.clone(), Arc::default(), BEGIN_US);
        agent.connect(ConnectionInfo { session: 1, pid: None, addresses: Vec::new(), numbering, phase: 0.0 }, now_us);
        while !agent.is_up() {
            let batch = agent.next_batch(now_us).unwrap();
            let replies: Vec<_> =
                batch.commands.iter().map(|query| world.network.request(&target.host, query).unwrap()).collect();
            let directory = directory_text(&world.network.daemon(&target.host).unwrap().directory(now_us));
            for report in agent.on_replies(&replies, batch.directory.then_some(&directory), now_us) {
                rehearsal.record(&target.daemon, report, now);
            }
        }
    }
    predict_takeover(rehearsal)
}

/// Returns the aggregators on which each producer is started.
fn places(world: &mut World) -> BTreeMap<Name, BTreeSet<Name>> {
    let mut places: BTreeMap<Name, BTreeSet<Name>> = BTreeMap::new();
    for aggregator in Arc::clone(&world.cluster).groups.values().flat_map(|group| &group.aggregators) {
        for found in world.producers_on(aggregator).into_values().filter(|found| found.state.is_started()) {
            places.entry(found.name).or_default().insert(aggregator.clone());
        }
    }
    places
}

/// Returns each daemon with each kind of object that was sent a command other than a harmless repetition.
fn touched_objects<'s>(commands: impl Iterator<Item = &'s Sent>) -> BTreeSet<(Name, String)> {
    let touched = commands.filter_map(|sent| {
        let kind = match sent.command.verb {
            _ if sent.command.get(Attribute::Name)?.starts_with("boost-") => return None,
            Verb::Load | Verb::Stop | Verb::Term => ObjectKind::Plugin,
            Verb::StrgpAdd | Verb::StrgpDel | Verb::StrgpStart => ObjectKind::StoragePolicy,
            Verb::UpdtrAdd | Verb::UpdtrDel | Verb::UpdtrStart => ObjectKind::Updater,
            Verb::PrdcrListenAdd => ObjectKind::ProducerListener,
            Verb::AdvertiserAdd => ObjectKind::Advertiser,
            _ => return None,
        };
        Some((sent.daemon.clone(), format!("{kind:?}")))
    });
    touched.collect()
}

impl Takeover {
    /// Returns a takeover of [`TREE`] with a file that has these edits.
    fn of_tree(origin: Origin, version: LdmsVersion, edits: &[(&'static str, &'static str)]) -> Takeover {
        let (earlier, later) = (Configuration::Edited(Vec::new()), Configuration::Edited(edits.to_vec()));
        Takeover { version, variant: Variant::choose(1), latencies: 1, origin, earlier, later }
    }

    /// Starts the daemons. Returns `None` if one refuses a line of its file.
    fn boot(&self) -> Option<World> {
        let mut world = World::in_variant(self.latencies, self.version, self.variant, read(&self.earlier.yaml()));
        // The preview is of a maestro with the default options.
        world.settings.rebalance = Rebalance::default();
        // Drawn configurations have mistakes, which maestro rightly reports.
        world.history.expected_findings = [MISTAKES.as_slice(), &LEFTOVERS].concat();
        world.skip_convergence_check();
        if matches!(self.origin, Origin::EarlierMaestro) {
            world.start_maestro();
            return Some(world);
        }
        let mut files = commands_of_files(&world, self.version);
        if matches!(self.origin, Origin::HandWrittenFiles) {
            write_by_hand(&mut files);
            world.history.expected_findings.push(DuplicateUpdaters::CODE);
        }
        run_files(&mut world, &files).is_empty().then_some(world)
    }

    fn running_world(&self) -> Option<World> {
        let mut world = self.boot()?;
        world.run_for(40 * SECOND_US);
        world.stop_maestro();
        world.entries = CheckpointEntries::default();
        Some(world)
    }
}

pub(crate) fn judge_takeover(takeover: &Takeover) -> Judgement {
    let Some(mut world) = takeover.running_world() else { return Judgement::default() };
    world.configure(read(&takeover.later.yaml()));
    check_preview(&mut world);
    world.check_flow();
    world.fail_over_in_each_group();
    world.judge_without_routes()
}

/// Starts maestro, and compares what it does with the preview.
fn check_preview(world: &mut World) {
    let impact::Takeover { changes: predicted, remarks } = preview(world);
    let text: Vec<String> = predicted.iter().map(Change::to_string).collect();
    let of_kinds = |kinds: &'static [ChangeKind]| predicted.iter().filter(move |change| kinds.contains(&change.kind));
    let producers = |kinds| of_kinds(kinds).flat_map(|change| &change.producers).collect::<BTreeSet<_>>();
    let (before, places_before, begin_us) = (world.flow(), places(world), world.now_us());
    world.start_maestro();
    world.run_for(100 * SECOND_US);
    let (after, places_after) = (world.flow(), places(world));

    let mut announced = BTreeSet::new();
    let mut ending = BTreeSet::new();
    // The preview warns of three outcomes that it cannot know: whether ldmsd deletes a producer with an old address,
    // which sets another library samples, and what the operator's own objects select after a move.
    let may_strand = |change: &&Change| {
        change.consequences.contains(&Consequence::ProducerMayNeedRestart)
            && change.options.iter().any(|option| ["host", "port", "xprt"].contains(&&*option.name))
    };
    let stranded: BTreeSet<_> = predicted.iter().filter(may_strand).flat_map(|change| &change.producers).collect();
    let configured = world.cluster.groups.values().flat_map(|group| group.producers.values());
    let mut uncertain: BTreeSet<Name> =
        configured.filter(|each| stranded.contains(&each.name)).map(|each| each.daemon.clone()).collect();
    for (change, object) in predicted.iter().filter_map(|change| Some((change, change.object.as_ref()?))) {
        for daemon in change.daemons.iter().cloned() {
            let is_unverified = change.consequences.contains(&Consequence::SelectionNotVerified);
            if is_unverified || (object.kind == ObjectKind::Plugin && change.loss == Loss::Data) {
                uncertain.insert(daemon.clone());
            }
            match object.kind {
                ObjectKind::Schema => ending.insert((daemon, object.name.clone())),
                kind => announced.insert((daemon, format!("{kind:?}"))),
            };
        }
    }
    let uncollected = before.collected.difference(&after.collected).map(|(_, set)| set);
    let unstored =
        before.stored.iter().map(|(_, set)| set).filter(|set| after.stored.iter().all(|(_, other)| other != *set));
    let origin = |set: &String| (before.sets[set].0.clone(), before.sets[set].1.schema.clone());
    let ended: BTreeSet<_> = uncollected.chain(unstored).map(origin).collect();
    let wrong: Vec<_> = ended.symmetric_difference(&ending).filter(|(daemon, _)| !uncertain.contains(daemon)).collect();
    if !wrong.is_empty() {
        world.violation(Rule::WrongPreview, format!("wrong about the data of {wrong:?}: {text:#?}"));
    }

    let has_left = |producer: &&Name| {
        !places_after.get(*producer).is_some_and(|places| places.is_superset(&places_before[*producer]))
    };
    let moved: BTreeSet<&Name> = places_before.keys().filter(has_left).collect();
    let moving = producers(&[ChangeKind::ProducersRebalanced, ChangeKind::ProducerRemoved]);
    let (moved, moving) = (&moved - &stranded, &moving - &stranded);
    let omits_moves = remarks.iter().any(|remark| remark.kind == RemarkKind::NotApplicable);
    if moved != moving && !(omits_moves && moving.is_subset(&moved)) {
        world.violation(Rule::WrongPreview, format!("{moved:?} have moved, instead of {moving:?}: {text:#?}"));
    }

    // No site in these worlds has a `dstat`, so that is maestro's write meter.
    let is_of_site = |sent: &&Sent| !sent.command.get(Attribute::Name).is_some_and(|name| name.ends_with("dstat"));
    let commands = || world.history.commands_since(begin_us).filter(is_of_site);
    let unannounced = &touched_objects(commands().filter(|sent| !is_implied(world, &predicted, sent))) - &announced;
    let wrong = &unannounced | &(&announced - &touched_objects(commands()));
    if !wrong.is_empty() {
        world.violation(Rule::WrongPreview, format!("wrong about the objects {wrong:?}: {text:#?}"));
    }
}

/// Returns whether a predicted change of another object needs a command. A producer cannot be re-created without its
/// updaters, and a store plugin cannot be reloaded without the storage policies that use it.
fn is_implied(world: &World, predicted: &[Change], sent: &Sent) -> bool {
    let Some((name, group)) = world.group_of(&sent.daemon) else { return false };
    let verb = sent.command.verb.word();
    let policy = sent.command.get(Attribute::Name).and_then(|policy| group.stores.get(&policy.into()));
    let plugin = policy.and_then(|policy| world.cluster.plugins.get(&policy.plugin));
    predicted.iter().any(|change| match (&change.kind, &change.object) {
        (ChangeKind::ProducerChanged, _) => verb.starts_with("updtr_") && change.groups.contains(&name),
        (ChangeKind::ObjectChanged, Some(object)) if object.kind == ObjectKind::Plugin => {
            verb.starts_with("strgp_")
                && change.daemons.contains(&sent.daemon)
                && plugin.is_some_and(|plugin| plugin.instance == object.name.as_str() || plugin.plugin == object.name)
        }
        _ => false,
    })
}

#[test]
fn each_edit_is_predicted() {
    use_variants(&[Variant::Advertise]);
    for edit in EDITS {
        assert_predicted(Origin::GeneratedFiles, edit);
    }
}

#[track_caller]
fn assert_predicted(origin: Origin, edit: (&'static str, &'static str)) {
    let takeover = Takeover::of_tree(origin, LdmsVersion::V45, &[edit]);
    assert!(takeover.boot().is_some(), "a daemon refuses its file");
    judge_takeover(&takeover).assert_passes();
}

#[test]
fn producer_that_the_file_lacks_stays_collected_while_the_others_change() {
    as_written("only a configured producer can be missing from the file");
    assert_predicted(Origin::EarlierMaestro, ("6]-ep\", reconnect: 1s", "4]-ep\", reconnect: 2s"));
}

#[test]
fn storage_ends_if_the_policy_loses_its_container() {
    use_variants(&[Variant::Aliased]);
    assert_predicted(Origin::GeneratedFiles, ("container: all, ", ""));
}

#[test]
fn daemons_that_match_the_file_have_no_changes() {
    use_variants(&[Variant::Aliased]);
    for version in LdmsVersion::ALL {
        assert_eq!(
            preview(&mut Takeover::of_tree(Origin::EarlierMaestro, version, &[]).running_world().unwrap()).changes,
            []
        );
    }
}

#[test]
fn shortened_reconnect_restarts_no_producer_and_is_not_listed() {
    let with =
        |reconnect: &str| read(&TREE.replace("6]-ep\", reconnect: 1s", &format!("6]-ep\", reconnect: {reconnect}")));
    let mut world = World::in_variant(1, LdmsVersion::V45, Variant::Peers, with("1s"));
    world.start_maestro();
    world.run_for(30 * SECOND_US);
    let begin_us = world.now_us();
    world.configure(with("20s"));
    world.run_for(30 * SECOND_US);
    // A start only sets the timer of a connected producer.
    let sent = world.sent_since(begin_us);
    assert!(
        sent.iter().all(|line| line.contains("prdcr_start_regex") && line.ends_with("reconnect=500000")),
        "{sent:?}"
    );
    assert_eq!(preview(&mut world).changes, []);

    let (node, producer) = (Name::from("node-1"), Name::from("node-1-ep"));
    world.kill(&node);
    world.run_for(10 * SECOND_US);
    assert_eq!(world.producers_on(&"agg-1".into())[&producer].reconnect_us, Some(500_000));
    world.assert_converges();
}

/// Draws configurations until the daemons accept the files of the earlier one.
fn draw(
    seed: u64,
    variant: Variant,
    versions: &[LdmsVersion],
    config: impl Fn(&mut Dice) -> Configuration,
) -> Takeover {
    let mut dice = Dice::new(seed);
    loop {
        let (version, origin) = (dice.pick(versions), dice.pick(&ORIGINS));
        let (earlier, later) = (config(&mut dice), config(&mut dice));
        let takeover = Takeover { version, variant, latencies: seed, origin, earlier, later };
        if takeover.boot().is_some() {
            return takeover;
        }
    }
}

#[test]
pub(crate) fn takeover_of_two_levels_is_predicted() {
    use_variants(&[Variant::Aliased, Variant::Sets, Variant::Peers, Variant::Advertise]);
    let config = |dice: &mut Dice| Configuration::Edited(dice.sample(subsequence(EDITS.to_vec(), 0..4)));
    let draw = |seed| draw(seed, Variant::choose(seed), &LdmsVersion::ALL, config);
    run_random_worlds(DEFAULT_SEED_COUNT, draw, judge_takeover);
}

#[test]
pub(crate) fn takeover_with_any_settings_is_predicted() {
    let config = |dice: &mut Dice| Configuration::Drawn(Box::new(dice.sample(variant())));
    // The configurations are drawn with and without advertisers.
    let draw = |seed| draw(seed, Variant::Peers, &[LdmsVersion::V44, LdmsVersion::V45], config);
    run_random_worlds(DEFAULT_SEED_COUNT, draw, judge_takeover);
}

/// Previews a takeover with `later` of daemons that run from the files for `earlier`.
fn preview_between(earlier: Cluster, later: Cluster) -> impact::Takeover {
    as_written("the test chooses the kind of producer");
    let mut world = World::new(1, LdmsVersion::V45, earlier);
    let files = commands_of_files(&world, LdmsVersion::V45);
    assert_eq!(run_files(&mut world, &files), [""; 0]);
    world.configure(later);
    world.run_for(20 * SECOND_US);
    world.skip_convergence_check();
    preview(&mut world)
}

#[test]
fn objects_that_would_double_the_rows_are_named() {
    let old_plugin = TREE.replace("[ meminfo,", "[ old,").replace("meminfo: { name:", "old: { plugin:");
    for (earlier, code) in
        [(TREE.replace("  memory:", "  old:"), "DUPLICATE_STORAGE_POLICIES"), (old_plugin, "DUPLICATE_PLUGINS")]
    {
        let remarks = preview_between(read(&earlier), read(TREE)).remarks;
        let remark = remarks.iter().find(|remark| remark.code.as_ref().is_some_and(|found| found.as_str() == code));
        assert!(remark.is_some_and(|remark| remark.text.contains("stop name=")), "{remarks:#?}");
    }
}

#[test]
fn running_list_of_metrics_that_the_file_lacks_is_a_change() {
    let earlier = TREE.replace("container: all", "container: all, metrics: [ component_id, metric_4 ]");
    let changes = preview_between(read(&earlier), read(TREE)).changes;
    let change = changes.iter().find(|change| change.consequences.contains(&Consequence::ColumnsChange));
    assert!(change.is_some_and(|change| change.text.contains("stores 2 metrics")), "{changes:#?}");
}

#[test]
fn moves_of_a_group_that_switches_between_peers_and_advertise_are_not_predicted() {
    let (peers, advertisers) = (read(TREE), Variant::Advertise.rewrite(read(TREE)));
    for (earlier, later) in [(peers.clone(), advertisers.clone()), (advertisers, peers)] {
        let impact::Takeover { changes, remarks } = preview_between(earlier, later);
        let exempted = remarks.iter().filter(|remark| remark.kind == RemarkKind::NotApplicable);
        assert_eq!(exempted.map(|remark| remark.daemons.folded()).collect::<Vec<_>>(), ["agg-[1-3]"]);
        assert!(changes.iter().all(|change| change.moved_producers == 0), "{changes:#?}");
    }
}

#[test]
fn plugins_whose_options_cannot_be_compared_are_named() {
    let preview = serde_json::to_value(preview_between(read(TREE), read(&TREE.replace("/data", "/new")))).unwrap();
    let remarks = preview["remarks"].as_array().unwrap();
    let remark = remarks.iter().find(|remark| remark["code"] == "PLUGIN_OPTIONS_UNKNOWN").expect("a remark");
    assert_eq!([&remark["kind"], &remark["daemons"]["names"]], ["condition", "node-[1-6],top"]);
    assert!(remark["text"].as_str().unwrap().contains("csv,loadavg,meminfo"), "{remark}");
}
