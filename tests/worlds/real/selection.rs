//! Chooses the timelines to play, and names the scenarios that cannot be played.

use std::cmp::Reverse;
use std::path::Path;

use anyhow::{Context, ensure};
use maestro::ldmsd::LdmsVersion;

use crate::harness::random_worlds::Draft;
use crate::harness::replay::split_file;
use crate::harness::stored;
use crate::harness::timeline::Timeline;
use crate::harness::variants::{Variant, use_variants};
use crate::{Options, configuration, table};

/// The judges whose scenario is a [`Timeline`].
const TIMELINE_JUDGES: [&str; 7] = ["lone_events", "pair", "plans", "standbys", "status", "timeline", "two_faults"];

pub(crate) struct Case {
    pub(crate) name: String,
    pub(crate) timeline: Timeline,
}

/// Returns the playable cases, the longest first.
pub(crate) fn select(options: &Options, version: LdmsVersion) -> anyhow::Result<Vec<Case>> {
    use_variants(&Variant::ALL);
    let (files, parts): (Vec<_>, Vec<_>) = options.scenarios.iter().partition(|word| Path::new(word).is_file());
    let is_named = |name: &str| parts.iter().any(|part| name.contains(*part));
    let (mut cases, stored_names) = (table::cases(version), stored::names());
    for part in &parts {
        let mut names = stored_names.iter().chain(cases.iter().map(|case| &case.name));
        ensure!(names.any(|name| name.contains(*part)), "`{part}` is no file, and no part of a scenario's name");
    }
    if options.stored || options.seeds.is_some() || !options.scenarios.is_empty() {
        cases.retain(|case| is_named(&case.name));
    }
    for path in files {
        cases.extend(parse(path, &std::fs::read_to_string(path)?).context(path.clone())?);
    }
    for name in stored_names.iter().filter(|name| options.stored || is_named(name)) {
        let Some(case) = parse(name, &stored::read(name)).context(name.clone())? else { continue };
        if is_named(name) || case.timeline.version == version {
            cases.push(case);
        } else {
            println!("not played: {name} is for LDMS {:?}", case.timeline.version);
        }
    }
    cases.extend(options.seeds.clone().into_iter().flatten().map(draw));
    cases.retain_mut(|Case { name, timeline }| {
        timeline.version = version;
        configuration::obstacle(timeline).inspect(|obstacle| println!("not played: {name} {obstacle}")).is_none()
    });
    ensure!(!cases.is_empty(), "nothing can be played");
    cases.sort_by_key(|case| Reverse(case.timeline.healed));
    Ok(cases)
}

fn parse(name: &str, file: &str) -> anyhow::Result<Option<Case>> {
    let (judge, text) = split_file(file);
    if !TIMELINE_JUDGES.contains(&judge) {
        println!("not played: {name} is not a timeline");
        return Ok(None);
    }
    Ok(Some(Case { name: name.to_owned(), timeline: serde_json::from_value(serde_yaml::from_str(text)?)? }))
}

fn draw(seed: u64) -> Case {
    Case { name: format!("seed/{seed}"), timeline: Draft::usual(seed).with_usual_faults() }
}
