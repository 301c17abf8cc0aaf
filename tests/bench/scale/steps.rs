//! The steps of the scale benchmark and the measurements taken at each step.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::{Duration, Instant};

use crate::cluster::Shape;
use crate::world::{Cpu, World, now_us};
use crate::{Options, poll_until};

/// The program that is measured.
pub(crate) const MAESTRO: &str = env!("CARGO_BIN_EXE_maestro");
/// The labels of the startup measurements, which are in seconds.
pub(crate) const START: [&str; 5] = [
    "start of maestro: last producer started",
    "  each set collected by one aggregator",
    "  CPU of maestro until then",
    "  CPU of the aggregators",
    "  CPU of the samplers",
];

/// The labels of the measurements of [`changes`].
pub(crate) const CHANGES: [&str; 3] = [
    "idle: maestro, percent of one core",
    "another interval: last sampler",
    "another interval during a hand-over: last sampler",
];

/// The aggregator that the benchmark kills.
pub(crate) const VICTIM: &str = "agg-2";

/// A labeled, formatted result.
#[derive(Debug)]
pub(crate) struct Measurement {
    pub(crate) label: &'static str,
    pub(crate) text: String,
    is_known: bool,
}

impl Measurement {
    /// Whether the measured step finished before its timeout.
    pub(crate) fn is_known(&self) -> bool {
        self.is_known
    }
}

/// The measurements so far. Each is printed when it is added.
#[derive(Debug, Default)]
pub(crate) struct Measurements(pub(crate) Vec<Measurement>);

impl Measurements {
    fn add(&mut self, label: &'static str, text: Option<String>) {
        let figure = Measurement { label, is_known: text.is_some(), text: text.unwrap_or_else(|| "never".to_owned()) };
        eprintln!("  {label}: {}", figure.text);
        self.0.push(figure);
    }

    pub(crate) fn count(&mut self, label: &'static str, count: usize) {
        self.add(label, Some(count.to_string()));
    }

    pub(crate) fn memory(&mut self, label: &'static str, bytes: i64) {
        self.add(label, Some(format!("{} MB", bytes / 1_000_000)));
    }

    pub(crate) fn seconds(&mut self, label: &'static str, seconds: Option<f64>) {
        // Adding 0.0 turns -0.0 into 0.0.
        self.add(label, seconds.map(|seconds| format!("{:.2} s", (seconds * 100.0).round() / 100.0 + 0.0)));
    }
}

/// CPU usage as a fraction of one core.
#[derive(Debug, Clone, Copy)]
struct CpuUsage {
    maestro: f64,
    simulators: f64,
}

/// Measures startup, failover, recovery, and a configuration change during a handover.
pub(crate) async fn measure(shape: &Shape, options: &Options) -> Vec<Measurement> {
    let mut figures = Measurements::default();
    let patience = *options.patience;
    let mut world = World::start(shape, options.instances, Path::new(MAESTRO)).await;

    let start = start(&mut world, Path::new(MAESTRO), options).await;
    START.iter().enumerate().for_each(|(index, label)| figures.seconds(label, start.map(|took| took[index])));
    let mut idle = poll_until(patience, async || idle_usage(&world, *options.idle).await).await;

    let meter = CpuMeter::begin(&world);
    let lost: Vec<String> = producers_on(&world, VICTIM);
    let killed_us = world.control("kill", VICTIM);
    let taken_us = poll_until(patience, async || failover_done_us(&world, &lost)).await;
    figures.seconds("loss: last start of its producers elsewhere", taken_us.map(|us| seconds(killed_us, us)));
    meter.end(&world, options, &mut idle, &mut figures).await;

    let meter = CpuMeter::begin(&world);
    let returned_us = world.control("start", VICTIM);
    let home_us = poll_until(patience, async || failback_done_us(&world, shape)).await;
    figures.seconds("return: its work is home, and collected once", home_us.map(|us| seconds(returned_us, us)));
    meter.end(&world, options, &mut idle, &mut figures).await;

    figures.seconds(CHANGES[1], change_interval(&world, shape.interval * 3, options).await);
    figures.seconds(CHANGES[2], change_interval_during_handover(&world, shape.interval * 2, options).await);

    let percent = |share: fn(CpuUsage) -> f64| idle.map(|idle| format!("{:.1} %", share(idle) * 100.0));
    figures.add("idle: maestro, of one core", percent(|idle| idle.maestro));
    figures.add("  simulators, of one core", percent(|idle| idle.simulators));

    let mut down_warnings = world.down_warnings();
    down_warnings.remove(VICTIM);
    down_warnings.values().for_each(|warning| eprintln!("    {warning}"));
    figures.add("healthy aggregators that maestro warned of", Some(down_warnings.len().to_string()));
    figures.add("peak memory of maestro", Some(format!("{} MB", world.peak_memory_kb() / 1024)));
    figures.0
}

/// Starts `maestro` against unconfigured daemons. Returns the measurements in `START`, or `None` on timeout.
pub(crate) async fn start(world: &mut World, maestro: &Path, options: &Options) -> Option<[f64; START.len()]> {
    let started_us = world.start_maestro(maestro, &options.maestro);
    let record = world.record_cpu();
    let settled = poll_until(*options.patience, async || world.settled()).await?;
    let producers = || settled.iter().flat_map(|daemon| &daemon.producers);
    let placed_us = producers().map(|producer| producer.started_us).max()?;
    let collected_us = producers().map(|producer| producer.ready_us).max()?;
    let [maestro, aggregators, samplers] = record.until(collected_us).map(|used| used.as_secs_f64());
    Some([seconds(started_us, placed_us), seconds(started_us, collected_us), maestro, aggregators, samplers])
}

/// Returns the measurements in [`CHANGES`] for a cluster that has just started, or `None` on timeout.
pub(crate) async fn changes(world: &World, shape: &Shape, options: &Options) -> Option<[f64; CHANGES.len()]> {
    let idle = poll_until(*options.patience, async || idle_usage(world, *options.idle).await).await?;
    let calm = change_interval(world, shape.interval * 3, options).await?;
    Some([idle.maestro * 100.0, calm, change_interval_during_handover(world, shape.interval * 2, options).await?])
}

/// Loads another interval, and returns the seconds from the end of the load until the last sampler has it.
async fn change_interval(world: &World, interval: Duration, options: &Options) -> Option<f64> {
    let loaded_us = world.load(interval);
    let sampled_us = poll_until(*options.patience, async || world.sampled_since_us(interval)).await?;
    Some(seconds(loaded_us, sampled_us))
}

/// Like [`change_interval`], while the producers of a failed aggregator are returning to it.
async fn change_interval_during_handover(world: &World, interval: Duration, options: &Options) -> Option<f64> {
    let lost = producers_on(world, VICTIM);
    world.control("kill", VICTIM);
    poll_until(*options.patience, async || failover_done_us(world, &lost)).await?;
    world.control("start", VICTIM);
    poll_until(*options.patience, async || (!producers_on(world, VICTIM).is_empty()).then_some(())).await?;
    change_interval(world, interval, options).await
}

/// The seconds between two timestamps given in microseconds.
pub(crate) fn seconds(from_us: u64, to_us: u64) -> f64 {
    let us = i64::try_from(to_us).unwrap() - i64::try_from(from_us).unwrap();
    us as f64 / 1e6
}

pub(crate) fn producers_on(world: &World, aggregator: &str) -> Vec<String> {
    let running = world.running().into_iter().filter(|daemon| daemon.name == aggregator);
    running.flat_map(|daemon| daemon.producers).map(|producer| producer.name).collect()
}

/// Once all `lost` producers run on aggregators other than `VICTIM`, returns when the last of them started.
fn failover_done_us(world: &World, lost: &[String]) -> Option<u64> {
    let running = world.running();
    let elsewhere = running.iter().filter(|daemon| daemon.name != VICTIM).flat_map(|daemon| &daemon.producers);
    let lost: BTreeSet<&String> = lost.iter().collect();
    let taken: Vec<u64> =
        elsewhere.filter(|producer| lost.contains(&producer.name)).map(|producer| producer.started_us).collect();
    taken.iter().max().copied().filter(|_| taken.len() >= lost.len())
}

/// Once the recovered aggregator has its share and nothing is collected twice, returns when its last set became ready.
fn failback_done_us(world: &World, shape: &Shape) -> Option<u64> {
    let settled = world.settled()?;
    let returned = settled.iter().find(|daemon| daemon.name == VICTIM)?;
    let ready_us = returned.producers.iter().map(|producer| producer.ready_us).max();
    ready_us.filter(|_| returned.producers.len() >= shape.fair_share())
}

/// Measures CPU usage over `window`. Returns `None` if the cluster has not settled, a producer started during the
/// window, or maestro's usage is still falling.
async fn idle_usage(world: &World, window: Duration) -> Option<CpuUsage> {
    let begin_us = now_us();
    let before = share(world, window / 2).await;
    let after = share(world, window / 2).await;
    let running = world.settled()?;
    let is_calm = running.iter().flat_map(|daemon| &daemon.producers).all(|producer| producer.started_us < begin_us);
    let is_steady = after.maestro >= before.maestro * 0.8 - 0.01;
    (is_calm && is_steady).then_some(CpuUsage {
        maestro: f64::midpoint(before.maestro, after.maestro),
        simulators: f64::midpoint(before.simulators, after.simulators),
    })
}

async fn share(world: &World, window: Duration) -> CpuUsage {
    let (begin, before) = (Instant::now(), world.cpu());
    tokio::time::sleep(window).await;
    let (after, seconds) = (world.cpu(), begin.elapsed().as_secs_f64());
    CpuUsage {
        maestro: (after.maestro - before.maestro).as_secs_f64() / seconds,
        simulators: (after.simulators - before.simulators).as_secs_f64() / seconds,
    }
}

/// Measures the CPU cost of an event.
struct CpuMeter {
    begin: Instant,
    before: Cpu,
}

impl CpuMeter {
    fn begin(world: &World) -> CpuMeter {
        CpuMeter { begin: Instant::now(), before: world.cpu() }
    }

    /// Waits until maestro is idle again, then records the CPU time of maestro and the simulators above the idle
    /// baseline. Lowers the baseline if usage is now below it, because maestro was then still busy when the baseline
    /// was taken.
    async fn end(self, world: &World, options: &Options, idle: &mut Option<CpuUsage>, figures: &mut Measurements) {
        let is_idle = |now: &CpuUsage| idle.is_none_or(|idle| now.maestro <= idle.maestro * 1.25 + 0.02);
        let now = poll_until(*options.patience, async || idle_usage(world, *options.idle).await.filter(is_idle)).await;
        let (after, seconds) = (world.cpu(), self.begin.elapsed().as_secs_f64());
        if let Some(now) = now.filter(|now| idle.is_none_or(|idle| now.maestro < idle.maestro)) {
            *idle = Some(now);
        }
        let above = |before: Duration, after: Duration, share: fn(CpuUsage) -> f64| {
            let idle = now.and(*idle)?;
            Some((after - before).as_secs_f64() - share(idle) * seconds)
        };
        let maestro = above(self.before.maestro, after.maestro, |idle| idle.maestro);
        let simulators = above(self.before.simulators, after.simulators, |idle| idle.simulators);
        figures.seconds("  CPU of maestro above idle", maestro);
        figures.seconds("  CPU of the simulators above idle", simulators);
    }
}
