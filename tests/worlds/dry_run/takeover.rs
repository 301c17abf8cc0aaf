//! Compares what `--diff --live` predicts with what a maestro then does to the same daemons.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use maestro::agent::ConnectionInfo;
use maestro::controller::{CheckpointEntries, Rebalance, Rehearsal};
use maestro::dry_run::impact::{Change, ChangeKind, Consequence, Loss, ObjectKind, predict_takeover};
use maestro::ldmsd::{Attribute, LdmsVersion, Verb};
use maestro::simulation::VirtualAgent;
use maestro::simulation::daemon::directory_text;
use maestro::util::Name;
use proptest::prelude::*;
use proptest::sample::{select, subsequence};

use crate::configuration::initial_states::variants::variant;
use crate::harness::clusters::{TREE, read};
use crate::harness::invariants::FINDINGS;
use crate::harness::seeds::proptest_config;
use crate::harness::startup_files::{commands_of_files, run_files, write_by_hand};
use crate::harness::variants::as_written;
use crate::harness::world::{SECOND_US, World};

/// Who has configured the daemons.
#[derive(Debug, Clone, Copy)]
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

fn predict(world: &mut World) -> Vec<Change> {
    let (now, now_us, numbering) = (world.now(), world.now_us(), world.numbering());
    let mut rehearsal = Rehearsal::new(Arc::clone(&world.cluster), now);
    for target in rehearsal.targets() {
        let mut agent = VirtualAgent::new(target.clone(), Arc::default());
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
    predict_takeover(rehearsal).changes
}

/// What the simulated daemons have done in the last seconds.
struct Flow {
    /// Each group with each metric set that it fetches.
    collected: BTreeSet<(Name, String)>,
    stored: BTreeSet<String>,
    /// The sampler and the schema of each metric set.
    sets: BTreeMap<String, (Name, String)>,
    /// The aggregators on which each producer is started.
    places: BTreeMap<Name, BTreeSet<Name>>,
}

impl Flow {
    fn of(world: &mut World) -> Flow {
        let since_us = world.now_us() - 10 * SECOND_US;
        let fresh = world.history.series.iter().filter(|(_, times)| times.last() > Some(&since_us));
        let group_at =
            |host: &str| world.group_of(&world.cluster.daemons.values().find(|daemon| daemon.host == host)?.name);
        let collected = fresh.map(|((host, set), _)| (group_at(host).unwrap().0, set.clone())).collect();
        let stored =
            world.network.rows.iter().filter(|row| row.sampled_us > since_us).map(|row| row.instance.clone()).collect();
        let mut flow = Flow { collected, stored, sets: BTreeMap::new(), places: BTreeMap::new() };
        for (name, daemon) in Arc::clone(&world.cluster).daemons.iter() {
            if world.group_of(name).is_none() {
                let sets = world.network.daemon(&daemon.host).unwrap().directory_sets(world.now_us());
                flow.sets.extend(sets.into_iter().map(|set| (set.instance, (name.clone(), set.schema))));
                continue;
            }
            for found in world.producers_on(name).into_values().filter(|found| found.state.is_started()) {
                flow.places.entry(found.name).or_default().insert(name.clone());
            }
        }
        flow
    }
}

/// Returns each daemon with each kind of object that was sent a command other than a harmless repetition.
fn touched_objects(world: &World, since_us: u64) -> BTreeSet<(Name, String)> {
    let touched = world.history.commands_since(since_us).filter_map(|sent| {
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

fn running_world(origin: Origin, version: LdmsVersion, yaml: &str) -> Result<World, TestCaseError> {
    let mut world = World::new(1, version, read(yaml));
    // The preview is of a maestro with the default options.
    world.settings.rebalance = Rebalance::default();
    // Drawn configurations have mistakes, which maestro rightly reports.
    world.history.expected_findings = FINDINGS.into();
    world.skip_convergence_check();
    if matches!(origin, Origin::EarlierMaestro) {
        world.start_maestro();
    } else {
        let mut files = commands_of_files(&world, version);
        if matches!(origin, Origin::HandWrittenFiles) {
            write_by_hand(&mut files);
        }
        prop_assume!(run_files(&mut world, &files).is_empty());
    }
    world.run_for(40 * SECOND_US);
    world.stop_maestro();
    world.entries = CheckpointEntries::default();
    Ok(world)
}

fn check_takeover(mut world: World, yaml: &str) -> Result<(), TestCaseError> {
    world.configure(read(yaml));
    let predicted = predict(&mut world);
    let text: Vec<String> = predicted.iter().map(Change::to_string).collect();
    let of_kinds = |kinds: &'static [ChangeKind]| predicted.iter().filter(move |change| kinds.contains(&change.kind));
    let producers = |kinds| of_kinds(kinds).flat_map(|change| &change.producers).collect::<BTreeSet<_>>();
    let (before, begin_us) = (Flow::of(&mut world), world.now_us());
    world.start_maestro();
    world.run_for(100 * SECOND_US);
    let after = Flow::of(&mut world);

    let mut announced = BTreeSet::new();
    let mut ending = BTreeSet::new();
    // The preview warns of two outcomes that it cannot know: whether ldmsd deletes a producer with an old address, and
    // which sets another library samples.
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
            if object.kind == ObjectKind::Plugin && change.loss == Loss::Data {
                uncertain.insert(daemon.clone());
            }
            match object.kind {
                ObjectKind::Schema => ending.insert((daemon, object.name.clone())),
                kind => announced.insert((daemon, format!("{kind:?}"))),
            };
        }
    }
    let uncollected = before.collected.difference(&after.collected).map(|(_, set)| set);
    let ended: BTreeSet<_> =
        uncollected.chain(before.stored.difference(&after.stored)).map(|set| before.sets[set].clone()).collect();
    let wrong: Vec<_> = ended.symmetric_difference(&ending).filter(|(daemon, _)| !uncertain.contains(daemon)).collect();
    prop_assert!(wrong.is_empty(), "data: {wrong:?} {text:#?}");

    let has_left = |producer: &&Name| {
        !after.places.get(*producer).is_some_and(|places| places.is_superset(&before.places[*producer]))
    };
    let moved: BTreeSet<&Name> = before.places.keys().filter(has_left).collect();
    let moving = producers(&[ChangeKind::ProducersRebalanced, ChangeKind::ProducerRemoved]);
    prop_assert_eq!(&moved - &stranded, &moving - &stranded, "{:#?}", text);

    let mut touched = touched_objects(&world, begin_us);
    // A producer cannot be re-created without its updaters.
    for group in of_kinds(&[ChangeKind::ProducerChanged]).flat_map(|change| &change.groups) {
        let aggregators = &world.cluster.groups[group].aggregators;
        touched
            .retain(|object| announced.contains(object) || object.1 != "Updater" || !aggregators.contains(&object.0));
    }
    // Nor can a store plugin be reloaded without its storage policies.
    let is_plugin = |change: &&Change| change.object.as_ref().is_some_and(|object| object.kind == ObjectKind::Plugin);
    for change in of_kinds(&[ChangeKind::ObjectChanged]).filter(is_plugin) {
        touched.retain(|object| {
            announced.contains(object) || object.1 != "StoragePolicy" || !change.daemons.contains(&object.0)
        });
    }
    let wrong: Vec<_> = touched.symmetric_difference(&announced).collect();
    prop_assert!(wrong.is_empty(), "objects: {wrong:?} {text:#?}");
    Ok(())
}

fn edited(edits: &[(&str, &str)]) -> String {
    edits.iter().fold(TREE.to_owned(), |yaml, (old, new)| {
        assert!(yaml.contains(old), "{old}");
        yaml.replace(old, new)
    })
}

#[test]
fn each_edit_is_predicted() {
    for edit in EDITS {
        check_takeover(running_world(Origin::GeneratedFiles, LdmsVersion::V45, TREE).unwrap(), &edited(&[edit]))
            .unwrap();
    }
}

#[test]
fn producer_that_the_file_lacks_stays_collected_while_the_others_change() {
    as_written("only a configured producer can be missing from the file");
    let yaml = edited(&[("6]-ep\", reconnect: 1s", "4]-ep\", reconnect: 2s")]);
    check_takeover(running_world(Origin::EarlierMaestro, LdmsVersion::V45, TREE).unwrap(), &yaml).unwrap();
}

#[test]
fn storage_ends_if_the_policy_loses_its_container() {
    let yaml = edited(&[("container: all, ", "")]);
    check_takeover(running_world(Origin::GeneratedFiles, LdmsVersion::V45, TREE).unwrap(), &yaml).unwrap();
}

#[test]
fn daemons_that_match_the_file_have_no_changes() {
    for version in LdmsVersion::ALL {
        assert_eq!(predict(&mut running_world(Origin::EarlierMaestro, version, TREE).unwrap()), []);
    }
}

proptest! {
    #![proptest_config(proptest_config())]

    #[test]
    fn takeover_of_two_levels_is_predicted(
        earlier in subsequence(EDITS.to_vec(), 0..4),
        later in subsequence(EDITS.to_vec(), 0..4),
        origin in select(ORIGINS.to_vec()),
        version in select(LdmsVersion::ALL.to_vec()),
    ) {
        check_takeover(running_world(origin, version, &edited(&earlier))?, &edited(&later))?;
    }

    #[test]
    fn takeover_with_any_settings_is_predicted(
        earlier in variant(),
        later in variant(),
        origin in select(ORIGINS.to_vec()),
        version in select(vec![LdmsVersion::V44, LdmsVersion::V45]),
    ) {
        as_written("the configurations are drawn with and without advertisers");
        check_takeover(running_world(origin, version, &earlier.yaml())?, &later.yaml())?;
    }
}
