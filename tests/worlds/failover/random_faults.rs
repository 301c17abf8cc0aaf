//! Randomized worlds, whose faults are generated from seeds.

use std::num::NonZero;
use std::panic::AssertUnwindSafe;
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Instant;

use maestro::simulation::daemon::LdmsVersion;
use maestro::util::Name;

use crate::harness::clusters::{fixture, generated};
use crate::harness::world::{MS_US, SECOND_US, World};

/// How many worlds are tried, and which one alone.
pub(crate) const SEEDS: &str = "MAESTRO_SIMULATION_SEEDS";
pub(crate) const SEED: &str = "MAESTRO_SIMULATION_SEED";
const USUAL_SEEDS: usize = 6;
/// The usual seeds are so far apart, since those beside each other have the same cluster.
const APART: usize = 7;

/// Faults happen during this time.
pub(crate) const FAULTS_US: u64 = 90 * SECOND_US;

/// In one of so many worlds the operator drains aggregators.
pub(crate) const DRAINS_IN_ONE_OF: u64 = 5;

/// Failing worlds, and what is wrong with each, are shown up to this number.
const MOST_SHOWN: usize = 8;

/// Worlds beyond the usual ones that once failed: a refused stop was told and tried again and again, and a refusal was
/// told again when the change had grown by another configuration; a stray was stopped as its sets became ready.
const REGRESSIONS: [u64; 4] = [282, 410, 477, 478];

#[test]
fn random_worlds_converge_without_loss() {
    try_all(&seeds(&REGRESSIONS), live);
}

#[test]
fn random_worlds_balanced_by_sets_converge_with_one_owner_per_set() {
    try_all(&seeds(&[]), |seed| live_in(&mut crate::balancing::by_sets::world(seed), seed));
}

pub(crate) fn try_all(seeds: &[u64], live: impl Fn(u64) -> Vec<String> + Sync) {
    let begin = Instant::now();
    let next = AtomicUsize::new(0);
    let failures = Mutex::new(Vec::new());
    let work = || {
        while let Some(seed) = seeds.get(next.fetch_add(1, Ordering::Relaxed)) {
            let failed = std::panic::catch_unwind(AssertUnwindSafe(|| live(*seed)))
                .unwrap_or_else(|_| vec!["a panic, see above".into()]);
            let mut failures = failures.lock().unwrap();
            if !failed.is_empty() {
                let text = format!("seed {seed}: {:#?}", &failed[..failed.len().min(MOST_SHOWN)]);
                println!("{text}");
                failures.push(text);
            }
            if failures.len() >= MOST_SHOWN {
                return;
            }
        }
    };
    std::thread::scope(|scope| {
        for _ in 0..std::thread::available_parallelism().map_or(1, NonZero::get) {
            scope.spawn(work);
        }
    });
    println!("{} worlds in {:.1} s", seeds.len(), begin.elapsed().as_secs_f64());
    let failures = failures.into_inner().unwrap();
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

pub(crate) fn seeds(regressions: &[u64]) -> Vec<u64> {
    chosen_seeds((SEEDS, SEED), USUAL_SEEDS, regressions)
}

/// The seeds that the environment asks for: by the first variable a number of them, or a range as `5000..6000`, by the
/// second a single one. Otherwise so many as usual, after those that once failed.
pub(crate) fn chosen_seeds((several, single): (&str, &str), usual: usize, regressions: &[u64]) -> Vec<u64> {
    let number = |text: &str| text.trim().parse::<u64>().unwrap();
    if let Ok(seed) = std::env::var(single) {
        return vec![number(&seed)];
    }
    let range = match std::env::var(several) {
        Err(_) => return regressions.iter().copied().chain((0..).step_by(APART).take(usual)).collect(),
        Ok(text) => match text.split_once("..") {
            Some((first, end)) => number(first)..number(end),
            None => 0..number(&text),
        },
    };
    regressions.iter().copied().chain(range).collect()
}

pub(crate) fn world(seed: u64) -> World {
    let imitation = [LdmsVersion::Main, LdmsVersion::V45, LdmsVersion::V44][seed as usize % 3];
    let cluster = match seed / 3 % 16 {
        0..5 => fixture("basic-current"),
        5..9 => fixture("three-levels-current"),
        9..14 => fixture("two-groups-current"),
        14 => generated(12, 4, 2),
        _ => generated(24, 5, 2),
    };
    let mut world = World::new(seed, imitation, cluster);
    // What is done in portions must come to the same, however small these are.
    world.settings.max_daemons_per_step = [256, 3][seed as usize / 2 % 2];
    world.settings.max_handovers = [500, 2][seed as usize / 4 % 2];
    // In some worlds a few daemons are busy with other things, and answer late.
    if (seed / 5).is_multiple_of(3) {
        let daemons: Vec<Name> = world.cluster.daemons.keys().cloned().collect();
        for _ in 0..3 {
            let daemon = daemons[world.random(0..daemons.len() as u64) as usize].clone();
            let answers_after_us = world.random(50 * MS_US..1_500 * MS_US);
            world.slow.insert(daemon, answers_after_us);
        }
    }
    world
}

/// Runs the world of a seed; gives what went wrong.
fn live(seed: u64) -> Vec<String> {
    live_in(&mut world(seed), seed)
}

/// Runs a world through the faults of its seed; gives what went wrong.
pub(crate) fn live_in(world: &mut World, seed: u64) -> Vec<String> {
    world.start_maestro();
    let calm_begin = seed.is_multiple_of(2);
    if calm_begin {
        world.run_for(15 * SECOND_US);
    }
    world.draw_faults(FAULTS_US);
    if seed % DRAINS_IN_ONE_OF == 4 {
        world.draw_drains(FAULTS_US);
    }
    world.run_for(FAULTS_US + 5 * SECOND_US);
    world.end()
}
