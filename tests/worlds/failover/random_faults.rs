//! Randomized worlds, whose faults are generated from seeds.

use std::num::NonZero;
use std::panic::AssertUnwindSafe;
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Instant;

use maestro::simulation::daemon::LdmsVersion;
use maestro::util::Name;

use crate::harness::clusters::{fixture, generated};
use crate::harness::variants::Scenario;
use crate::harness::world::{MS_US, SECOND_US, World};

/// The environment variables that select a number or range of seeds, and a single seed.
pub(crate) const SEEDS: &str = "MAESTRO_SIMULATION_SEEDS";
pub(crate) const SEED: &str = "MAESTRO_SIMULATION_SEED";
const DEFAULT_SEED_COUNT: usize = 6;
/// The step between the default seeds. Adjacent seeds use the same cluster.
const SEED_STEP: usize = 7;

/// The length of the period in which faults are injected.
pub(crate) const FAULTS_US: u64 = 90 * SECOND_US;

/// The operator drains aggregators in one out of this many worlds.
pub(crate) const DRAINS_IN_ONE_OF: u64 = 5;

/// The maximum number of failing worlds to show, and of failures for each world.
const MAX_SHOWN: usize = 8;

/// Seeds that once failed. A rejected stop was reported and retried endlessly; a rejection was reported again after a
/// new configuration extended the change; a stray producer was stopped just as its sets became ready.
const REGRESSIONS: [u64; 4] = [282, 410, 477, 478];

#[test]
fn random_worlds_converge_without_loss() {
    run_seeds(&seeds(&REGRESSIONS), run_seed);
}

#[test]
fn random_worlds_balanced_by_sets_converge_with_one_owner_per_set() {
    run_seeds(&seeds(&[]), |seed| run_with_faults(&mut crate::balancing::by_sets::world(seed), seed));
}

/// Runs `run_seed` for the seeds in parallel. Panics if any run panics or returns a failed check.
pub(crate) fn run_seeds(seeds: &[u64], run_seed: impl Fn(u64) -> Vec<String> + Sync) {
    let begin = Instant::now();
    let next = AtomicUsize::new(0);
    let failures = Mutex::new(Vec::new());
    let scenario = Scenario::current();
    let work = || {
        scenario.enter();
        while let Some(seed) = seeds.get(next.fetch_add(1, Ordering::Relaxed)) {
            let failed = std::panic::catch_unwind(AssertUnwindSafe(|| run_seed(*seed)))
                .unwrap_or_else(|_| vec!["a panic, see above".into()]);
            let mut failures = failures.lock().unwrap();
            if !failed.is_empty() {
                let text = format!("seed {seed}: {:#?}", &failed[..failed.len().min(MAX_SHOWN)]);
                println!("{text}");
                failures.push(text);
            }
            if failures.len() >= MAX_SHOWN {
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
    chosen_seeds((SEEDS, SEED), DEFAULT_SEED_COUNT, regressions)
}

/// Returns the seeds to run. The variable named by `single` selects one seed. Otherwise `regressions` come first,
/// followed by the count or range (`5000..6000`) in the variable named by `several`, or by `default_count` seeds.
pub(crate) fn chosen_seeds((several, single): (&str, &str), default_count: usize, regressions: &[u64]) -> Vec<u64> {
    let number = |text: &str| text.trim().parse::<u64>().unwrap();
    if let Ok(seed) = std::env::var(single) {
        return vec![number(&seed)];
    }
    let range = match std::env::var(several) {
        Err(_) => return regressions.iter().copied().chain((0..).step_by(SEED_STEP).take(default_count)).collect(),
        Ok(text) => match text.split_once("..") {
            Some((first, end)) => number(first)..number(end),
            None => 0..number(&text),
        },
    };
    regressions.iter().copied().chain(range).collect()
}

pub(crate) fn world(seed: u64) -> World {
    let version = [LdmsVersion::Main, LdmsVersion::V45, LdmsVersion::V44][seed as usize % 3];
    let cluster = match seed / 3 % 16 {
        0..5 => fixture("basic-current"),
        5..9 => fixture("three-levels-current"),
        9..14 => fixture("two-groups-current"),
        14 => generated(12, 4, 2),
        _ => generated(24, 5, 2),
    };
    let mut world = World::new(seed, version, cluster);
    // Batched work must give the same result for any batch size.
    world.settings.max_daemons_per_step = [256, 3][seed as usize / 2 % 2];
    world.settings.max_handovers = [500, 2][seed as usize / 4 % 2];
    // In some worlds, a few daemons are overloaded and respond slowly.
    if (seed / 5).is_multiple_of(3) {
        let daemons: Vec<Name> = world.cluster.daemons.keys().cloned().collect();
        for _ in 0..3 {
            let daemon = daemons[world.random(0..daemons.len() as u64) as usize].clone();
            let latency_us = world.random(50 * MS_US..1_500 * MS_US);
            world.slow.insert(daemon, latency_us);
        }
    }
    world
}

/// Runs the world of a seed, and returns the failed checks.
fn run_seed(seed: u64) -> Vec<String> {
    run_with_faults(&mut world(seed), seed)
}

/// Runs a world through the faults of its seed, and returns the failed checks.
pub(crate) fn run_with_faults(world: &mut World, seed: u64) -> Vec<String> {
    world.start_maestro();
    let converges_first = seed.is_multiple_of(2);
    if converges_first {
        world.run_for(15 * SECOND_US);
    }
    world.draw_faults(FAULTS_US);
    if seed % DRAINS_IN_ONE_OF == 4 {
        world.draw_drains(FAULTS_US);
    }
    world.run_for(FAULTS_US + 5 * SECOND_US);
    world.end()
}
