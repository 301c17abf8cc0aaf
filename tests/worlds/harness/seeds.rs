//! Chooses the seeds of the random tests, draws their scenarios, and reports the failing ones.

use std::collections::BTreeMap;
use std::num::NonZero;
use std::ops::Range;
use std::panic::Location;
use std::sync::{Arc, Mutex, OnceLock};

use proptest::strategy::{Strategy, ValueTree};
use proptest::test_runner::{Config, RngSeed, TestRunner};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

use super::history::is_traced;
use super::judgement::Judgement;
use super::promised_cost::LimitCount;
use super::replay::{Scenario, as_file, shrink, split_file, try_judging};
use super::scenario_text::{from_text, to_text};
use super::totals::LAST_TOTALS;
use super::variants::{CurrentTest, is_exhaustive};

/// The environment variables that select a number or range of seeds, a single seed, and a file with a scenario.
const SEEDS: &str = "MAESTRO_SIMULATION_SEEDS";
const SEED: &str = "MAESTRO_SIMULATION_SEED";
const SCENARIO: &str = "MAESTRO_SIMULATION_SCENARIO";
/// The environment variable that selects the stored scenarios, stories or interruptions whose names contain its value.
pub(crate) const CASE: &str = "MAESTRO_SIMULATION_CASE";
/// The environment variable that selects a number or range of values for the `latencies` of stored scenarios.
pub(crate) const LATENCIES: &str = "MAESTRO_SIMULATION_LATENCIES";
/// The environment variable that turns shrinking off.
const NO_SHRINKING: &str = "MAESTRO_SIMULATION_NO_SHRINKING";
/// The step between the default seeds. Adjacent seeds use the same cluster.
const SEED_STEP: usize = 7;
/// All fixed seeds are smaller. `tests/long_run.py` draws its seeds from here on.
pub(crate) const FIRST_NEW_SEED: u64 = 1_000_000;

/// The generator from which a scenario is drawn. No world has access to it.
pub(crate) struct Dice(StdRng);

impl Dice {
    pub(crate) fn new(seed: u64) -> Dice {
        // The latencies of the scenario use the seed itself.
        Dice(StdRng::seed_from_u64(!seed))
    }

    pub(crate) fn roll(&mut self, range: Range<u64>) -> u64 {
        self.0.random_range(range)
    }

    pub(crate) fn one_in(&mut self, count: u64) -> bool {
        self.roll(0..count) == 0
    }

    pub(crate) fn pick<T: Clone>(&mut self, choices: &[T]) -> T {
        choices[self.0.random_range(0..choices.len())].clone()
    }

    pub(crate) fn sample<S: Strategy>(&mut self, strategy: S) -> S::Value {
        let config = Config { rng_seed: RngSeed::Fixed(self.0.random()), ..Config::default() };
        strategy.new_tree(&mut TestRunner::new(config)).unwrap().current()
    }
}

/// Draws and judges a scenario for `default_count` fixed seeds, or for the seeds in the environment. Panics with the
/// failures, and with the worst failing scenario as a file. `tests/long_run.py` finds the callers of this function.
///
/// List the calling test in `crate::totals`, which runs it again. The result of each caller is therefore kept.
#[track_caller]
pub(crate) fn run_random_worlds<S: Scenario + Send>(
    default_count: usize,
    draw: impl Fn(u64) -> S + Sync,
    judge: impl Fn(&S) -> Judgement + Sync,
) -> LimitCount {
    static RESULTS: Mutex<BTreeMap<&Location<'_>, Arc<OnceLock<Judgement>>>> = Mutex::new(BTreeMap::new());
    let result = Arc::clone(RESULTS.lock().unwrap().entry(Location::caller()).or_default());
    let seeds = chosen_seeds().unwrap_or_else(|| (0..).step_by(SEED_STEP).take(default_count).collect());
    let sum = result.get_or_init(|| judge_seeds(&seeds, draw, judge));
    LAST_TOTALS.set(Some(sum.totals.clone()));
    sum.loss_limits
}

fn judge_seeds<S: Scenario + Send, J: Fn(&S) -> Judgement + Sync>(
    seeds: &[u64],
    draw: impl Fn(u64) -> S + Sync,
    judge: J,
) -> Judgement {
    let stored = std::env::var_os(SCENARIO).map(|path| std::fs::read_to_string(path).unwrap());
    let results = in_parallel(seeds, |seed| {
        // Every scenario passes through its text, so the printed file is the one that has failed.
        let scenario: S =
            from_text(&stored.as_ref().map_or_else(|| to_text(&draw(seed)), |file| split_file(file).1.to_owned()));
        let judgement = try_judging(&scenario, &judge);
        (seed, scenario, judgement)
    });

    let (mut sum, mut failing) = (Judgement::default(), Vec::new());
    for (seed, scenario, judgement) in results {
        if let Some(rule) = judgement.worst() {
            failing.push((rule, seed, judgement.lines().join("\n"), scenario));
        }
        sum += judgement;
    }
    for (defect, count) in &sum.ldmsd_defects {
        println!("accepted {count} x the ldmsd defect {defect:?}");
    }
    failing.sort_by_key(|(rule, seed, ..)| (*rule, *seed));
    let report: String = failing.iter().map(|(_, seed, lines, _)| format!("seed {seed}:\n{lines}\n")).collect();
    if let Some((rule, seed, _, mut scenario)) = failing.into_iter().next() {
        let mut heading = format!("The scenario of seed {seed}:");
        if !is_traced() && std::env::var_os(NO_SHRINKING).is_none() {
            scenario = shrink(scenario, rule, &judge);
            heading = format!("Seed {seed} shrinks to:\n{}", try_judging(&scenario, &judge).lines().join("\n"));
        }
        let judge_name = std::any::type_name::<J>().rsplit("::judge_").next().unwrap();
        panic!("{report}\n{heading}\n\n{}\n", as_file(&scenario, judge_name));
    }
    sum
}

/// Returns whether the environment leaves the seeds and the variants as the tests state them.
pub(crate) fn has_fixed_seeds() -> bool {
    chosen_seeds().is_none() && !is_exhaustive()
}

impl LimitCount {
    /// Fails if fewer than half of the aggregator failures had a loss limit, because the worlds then prove little.
    /// `tests/long_run.py` adds the counts of single seeds up itself.
    pub(crate) fn assert_mostly_limited(self) {
        let LimitCount { failures, limited } = self;
        println!("{limited} of {failures} aggregator failures had a loss limit");
        let is_one_world = chosen_seeds().is_some_and(|seeds| seeds.len() == 1);
        assert!(is_one_world || 2 * limited >= failures.max(1), "too few failures had a loss limit");
    }
}

/// Runs the numbered trials of a fixed test in parallel. Panics if any trial panics or returns a failed check.
pub(crate) fn run_seeds(seeds: &[u64], run_seed: impl Fn(u64) -> Vec<String> + Sync) {
    let mut failures = in_parallel(seeds, |seed| (seed, run_seed(seed)));
    failures.retain(|(_, failed)| !failed.is_empty());
    assert!(failures.is_empty(), "these seeds fail: {failures:#?}");
}

/// Returns the result for each item, in no particular order.
pub(crate) fn in_parallel<I: Copy + Sync, T: Send>(items: &[I], run: impl Fn(I) -> T + Sync) -> Vec<T> {
    let (waiting, results, test) = (Mutex::new(items.iter()), Mutex::new(Vec::new()), CurrentTest::get());
    let next_item = || waiting.lock().unwrap().next().copied();
    let work = || {
        test.enter();
        while let Some(item) = next_item() {
            let result = run(item);
            results.lock().unwrap().push(result);
        }
    };
    std::thread::scope(|scope| {
        for _ in 0..std::thread::available_parallelism().map_or(1, NonZero::get) {
            scope.spawn(work);
        }
    });
    results.into_inner().unwrap()
}

/// Returns the seed in [`SEED`], or the count or range (`5000..6000`) in [`SEEDS`]. A [`SCENARIO`] runs once.
fn chosen_seeds() -> Option<Vec<u64>> {
    if std::env::var_os(SCENARIO).is_some() {
        return Some(vec![0]);
    }
    if let Ok(seed) = std::env::var(SEED) {
        return Some(vec![number(&seed)]);
    }
    numbers_in(SEEDS)
}

/// Returns the values that [`LATENCIES`] selects.
pub(crate) fn chosen_latencies() -> Option<Vec<u64>> {
    numbers_in(LATENCIES).inspect(|values| assert!(!values.is_empty(), "{LATENCIES} selects no value"))
}

/// Reads a count or a range from an environment variable.
fn numbers_in(variable: &str) -> Option<Vec<u64>> {
    let text = std::env::var(variable).ok()?;
    let (first, end) = text.split_once("..").unwrap_or(("0", &text));
    Some((number(first)..number(end)).collect())
}

fn number(text: &str) -> u64 {
    text.trim().parse().unwrap()
}
