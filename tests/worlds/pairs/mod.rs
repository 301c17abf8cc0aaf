//! Plays each ordinary event in a cluster that has a lasting fault.
//!
//! | Module | Job |
//! |---|---|
//! | [`stories`] | Combines the faults, the events, their orders and the kinds of samplers |
//! | [`oracle`] | Judges a story while its fault lasts |
//! | [`costs`] | Notices a story that has become more or less costly |
//!
//! CI plays a fixed part of the stories. `tests/long_run.sh` plays all.

mod costs;
pub(crate) mod oracle;
mod stories;

use std::cell::Cell;
use std::collections::BTreeSet;
use std::io::Write;

use self::costs::{Change, Cost};
use self::oracle::play_pair;
use self::stories::{Order, Story, seed_of};
use crate::harness::judgement::{Judgement, Rule};
use crate::harness::replay::{as_file, try_judging};
use crate::harness::seeds::{CASE, in_parallel};
use crate::harness::stored;
use crate::harness::timeline::Timeline;
use crate::harness::variants::{Variant, use_variants};
use crate::harness::world::Samplers;

/// The stories that have shown a defect, or that a careless fix would break. A title without `/` is played in the
/// variant of its seed.
const ALWAYS_PLAYED: &[&str] = &[
    "store-data+store-link",
    "store-data+store-crash",
    "node-data+service",
    "agg-management+maestro-restart",
    "agg-management+new-leader",
    "agg-to-nodes+rack-link.together/peers",
    "agg-to-nodes+rack-off.during/unmanaged",
    "only-route+rack-link.together/peers",
    "only-route+rack-off.during/unmanaged",
    "agg-data+store-link/undescribed",
    "healthy+agg-link.repeated/peers",
];

/// CI plays a third of the plain pairs, each in one variant, and a ninth of the other stories.
fn is_played_in_ci(story: &Story) -> bool {
    let Story { title, name, order, timeline } = story;
    if *order == Order::FaultFirst && timeline.samplers == Samplers::Managed {
        let is_in_part = seed_of(title).is_multiple_of(3) || ALWAYS_PLAYED.contains(&title.as_str());
        is_in_part && timeline.variant == Variant::choose(seed_of(title))
    } else {
        seed_of(name).is_multiple_of(9) || ALWAYS_PLAYED.contains(&name.as_str())
    }
}

fn chosen_stories() -> Vec<Story> {
    let (text, variant) = (std::env::var(CASE).unwrap_or_default(), Variant::forced());
    let mut stories = stories::all();
    if text.is_empty() && variant.is_none() {
        stories.retain(is_played_in_ci);
    }
    stories.retain(|story| story.name.contains(&text) && variant.is_none_or(|only| only == story.timeline.variant));
    assert!(!stories.is_empty(), "no story has `{text}` in its name");
    stories
}

/// Returns whether a scenario in `regressions/open` has the cause for which a story breaks a rule.
fn is_open(story: &Story, rule: Rule) -> bool {
    let mut files =
        stored::names().into_iter().filter(|name| name.starts_with("open/")).map(|name| stored::read(&name));
    files.any(|file| {
        stored::header(&file, "pairs").iter().any(|pattern| story.matches(pattern))
            && stored::header(&file, "breaks").contains(&format!("{rule:?}"))
    })
}

/// Plays a timeline. A world that panics has no cost.
fn try_playing(timeline: &Timeline) -> (Judgement, Option<Cost>) {
    let cost = Cell::new(None);
    let judgement = try_judging(timeline, |timeline| {
        let (judgement, measured) = play_pair(timeline);
        cost.set(Some(measured));
        judgement
    });
    (judgement, cost.get())
}

/// Returns the report on the rules that a story breaks, and the change of its cost.
fn check(story: &Story, recorded: Option<Cost>) -> (Option<String>, Option<(Change, Cost)>) {
    let (mut judgement, cost) = try_playing(&story.timeline);
    judgement.failures.retain(|failure| !is_open(story, failure.rule));
    let lines = judgement.lines().join("\n");
    let report = (!lines.is_empty()).then(|| format!("{lines}\n\n{}", as_file(&story.timeline, "pair")));
    let replay = |index| {
        let other = Timeline { latencies: story.timeline.latencies + index, ..story.timeline.clone() };
        let (judgement, cost) = try_playing(&other);
        cost.ok_or_else(|| format!("{}\n\n{}", judgement.lines().join("\n"), as_file(&other, "pair")))
    };
    match cost.map(|cost| costs::compare(recorded, cost, replay)) {
        Some(Ok(change)) => (report, change),
        Some(Err(panic)) => (Some(report.unwrap_or_default() + &panic), None),
        None => (report, None),
    }
}

#[test]
fn ordinary_event_is_harmless_beside_a_lasting_fault() {
    use_variants(&Variant::ALL);
    let (stories, mut recorded) = (chosen_stories(), costs::read());
    let results =
        in_parallel(&Vec::from_iter(&stories), |story| (story, check(story, recorded.get(&story.name).copied())));

    let is_recording = std::env::var_os("GOLDEN").is_some();
    let mut failures = Vec::new();
    for (Story { name, .. }, (report, change)) in results {
        failures.extend(report.map(|report| format!("{CASE}={name}\n{report}")));
        let Some((change, cost)) = change else { continue };
        let before = recorded.insert(name.clone(), cost).map_or("none".to_owned(), |cost| cost.to_string());
        let text = format!("{CASE}={name}\n{change:?}: {cost}; recorded: {before}\n");
        if is_recording {
            // A test that passes would hide the output of `println!`.
            writeln!(std::io::stderr(), "{text}").unwrap();
        } else {
            failures.push(text + "If that is right, record it with GOLDEN=write.\n");
        }
    }
    if is_recording {
        let names: BTreeSet<String> = stories::all().into_iter().map(|story| story.name).collect();
        recorded.retain(|name, _| names.contains(name));
        costs::write(&recorded);
    }
    failures.sort();
    assert!(
        failures.is_empty(),
        "{} failures in {} stories:\n\n{}",
        failures.len(),
        stories.len(),
        failures.join("\n")
    );
    println!("{} stories pass", stories.len());
}

#[test]
fn recorded_costs_and_open_scenarios_name_existing_stories() {
    use_variants(&Variant::ALL);
    let stories = stories::all();
    let (names, recorded) = (stories.iter().map(|story| story.name.clone()).collect(), costs::read());
    let differing = &BTreeSet::from_iter(recorded.into_keys()) ^ &names;
    assert!(differing.is_empty(), "select new stories with {CASE}, and record with GOLDEN=write: {differing:#?}");

    let listed = stored::names().into_iter().flat_map(|name| stored::header(&stored::read(&name), "pairs"));
    let patterns = listed.chain(ALWAYS_PLAYED.iter().map(|name| (*name).to_owned()));
    let unknown = patterns.filter(|pattern| !stories.iter().any(|story| story.matches(pattern)));
    assert_eq!(Vec::from_iter(unknown), [""; 0]);
}
