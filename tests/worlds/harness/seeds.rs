//! Chooses the seeds of the random tests, and runs their worlds.

use std::cell::Cell;
use std::num::NonZero;
use std::panic::AssertUnwindSafe;
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Instant;

use proptest::prelude::ProptestConfig;

use super::excuses::LimitCount;
use super::variants::Scenario;

/// The environment variables that select a number or range of seeds, and a single seed.
const SEEDS: &str = "MAESTRO_SIMULATION_SEEDS";
const SEED: &str = "MAESTRO_SIMULATION_SEED";
/// The step between the default seeds. Adjacent seeds use the same cluster.
const SEED_STEP: usize = 7;
/// The default number of cases of a property test.
const DEFAULT_CASES: u32 = 7;
/// The maximum number of failing worlds to show, and of failures for each world.
const MAX_SHOWN: usize = 8;

thread_local! {
    /// The count of the world that has last ended on this thread.
    static LOSS_LIMITS: Cell<LimitCount> = Cell::default();
}

pub(super) fn record_loss_limits(count: LimitCount) {
    LOSS_LIMITS.set(count);
}

/// Like [`run_seeds`], for worlds with random faults. Also fails if fewer than half of their aggregator failures had a
/// loss limit, because the worlds then prove little. `tests/long_run.sh` adds the counts of single seeds up itself.
pub(crate) fn run_seeds_with_loss_limits(seeds: &[u64], run_seed: impl Fn(u64) -> Vec<String> + Sync) {
    let total = Mutex::new(LimitCount::default());
    run_seeds(seeds, |seed| {
        let failed = run_seed(seed);
        let (count, mut total) = (LOSS_LIMITS.take(), total.lock().unwrap());
        total.failures += count.failures;
        total.limited += count.limited;
        failed
    });
    let LimitCount { failures, limited } = total.into_inner().unwrap();
    println!("{limited} of {failures} aggregator failures had a loss limit");
    assert!(seeds.len() == 1 || 2 * limited >= failures.max(1), "too few failures had a loss limit");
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

/// Returns the seeds to run. [`SEED`] selects one seed. Otherwise `regressions` come first,
/// followed by the count or range (`5000..6000`) in [`SEEDS`], or by `default_count` seeds.
pub(crate) fn chosen_seeds(default_count: usize, regressions: &[u64]) -> Vec<u64> {
    let number = |text: &str| text.trim().parse::<u64>().unwrap();
    if let Ok(seed) = std::env::var(SEED) {
        return vec![number(&seed)];
    }
    let range = match std::env::var(SEEDS) {
        Err(_) => return regressions.iter().copied().chain((0..).step_by(SEED_STEP).take(default_count)).collect(),
        Ok(text) => match text.split_once("..") {
            Some((first, end)) => number(first)..number(end),
            None => 0..number(&text),
        },
    };
    regressions.iter().copied().chain(range).collect()
}

/// Runs [`DEFAULT_CASES`] cases unless `PROPTEST_CASES` is set. Failures are not persisted, because proptest would
/// write them into the source tree.
pub(crate) fn proptest_config() -> ProptestConfig {
    let default = ProptestConfig { failure_persistence: None, ..ProptestConfig::default() };
    let is_overridden = std::env::var_os("PROPTEST_CASES").is_some();
    if is_overridden { default } else { ProptestConfig { cases: DEFAULT_CASES, ..default } }
}
