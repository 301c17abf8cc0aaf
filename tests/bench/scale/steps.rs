//! The steps of the scale benchmark and the measurements taken at each step.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::{Duration, Instant};

use crate::cluster::Shape;
use crate::world::{Cpu, World, now_us};
use crate::{Options, within};

/// The program that is measured.
pub(crate) const MAESTRO: &str = env!("CARGO_BIN_EXE_maestro");
/// What is measured of a start, in seconds.
pub(crate) const START: [&str; 5] = [
    "start of maestro: last producer started",
    "  each set collected by one aggregator",
    "  CPU of maestro until then",
    "  CPU of the aggregators",
    "  CPU of the samplers",
];

/// The aggregator that is lost.
const VICTIM: &str = "agg-2";

/// One measured thing.
#[derive(Debug)]
pub(crate) struct Figure {
    pub(crate) label: &'static str,
    pub(crate) text: String,
    is_known: bool,
}

impl Figure {
    /// Whether the step that it is about ended in time.
    pub(crate) fn is_known(&self) -> bool {
        self.is_known
    }
}

/// The figures so far, told as they come.
#[derive(Debug, Default)]
pub(crate) struct Figures(pub(crate) Vec<Figure>);

impl Figures {
    fn add(&mut self, label: &'static str, text: Option<String>) {
        let figure = Figure { label, is_known: text.is_some(), text: text.unwrap_or_else(|| "never".to_owned()) };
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
        // Without a sign before a zero.
        self.add(label, seconds.map(|seconds| format!("{:.2} s", (seconds * 100.0).round() / 100.0 + 0.0)));
    }
}

/// What the programs use, as shares of a core.
#[derive(Debug, Clone, Copy)]
struct Share {
    maestro: f64,
    simulators: f64,
}

/// Takes a cluster through everything.
pub(crate) async fn measure(shape: &Shape, options: &Options) -> Vec<Figure> {
    let mut figures = Figures::default();
    let patience = *options.patience;
    let mut world = World::start(shape, options.instances).await;

    let start = start(&mut world, Path::new(MAESTRO), options).await;
    START.iter().enumerate().for_each(|(index, label)| figures.seconds(label, start.map(|took| took[index])));
    let mut idle = within(patience, async || quiet(&world, *options.idle).await).await;

    let watch = Watch::begin(&world);
    let lost: Vec<String> = names_on(&world, VICTIM);
    let killed_us = world.order("kill", VICTIM);
    let taken_us = within(patience, async || taken_since_us(&world, &lost)).await;
    figures.seconds("loss: last start of its producers elsewhere", taken_us.map(|us| seconds(killed_us, us)));
    watch.end(&world, options, &mut idle, &mut figures).await;

    let watch = Watch::begin(&world);
    let returned_us = world.order("start", VICTIM);
    let home_us = within(patience, async || home_since_us(&world, shape)).await;
    figures.seconds("return: its work is home, and collected once", home_us.map(|us| seconds(returned_us, us)));
    watch.end(&world, options, &mut idle, &mut figures).await;

    // The second return is for the change that comes into it.
    let lost = names_on(&world, VICTIM);
    world.order("kill", VICTIM);
    let _taken = within(patience, async || taken_since_us(&world, &lost)).await;
    world.order("start", VICTIM);
    let hands_over = within(patience, async || (!names_on(&world, VICTIM).is_empty()).then_some(())).await;
    let interval = shape.interval * 2;
    let loaded_us = world.load(interval);
    let sampled_us = within(patience, async || world.sampled_since_us(interval)).await.filter(|_| hands_over.is_some());
    figures.seconds("another interval during a hand-over: last sampler", sampled_us.map(|us| seconds(loaded_us, us)));

    let percent = |share: fn(Share) -> f64| idle.map(|idle| format!("{:.1} %", share(idle) * 100.0));
    figures.add("idle: maestro, of one core", percent(|idle| idle.maestro));
    figures.add("  simulators, of one core", percent(|idle| idle.simulators));

    let mut warned_of = world.warned_of();
    warned_of.remove(VICTIM);
    warned_of.values().for_each(|warning| eprintln!("    {warning}"));
    figures.add("healthy aggregators that maestro warned of", Some(warned_of.len().to_string()));
    figures.add("peak memory of maestro", Some(format!("{} MB", world.peak_memory_kb() / 1024)));
    figures.0
}

/// Starts this program for daemons that nobody has configured.
pub(crate) async fn start(world: &mut World, maestro: &Path, options: &Options) -> Option<[f64; START.len()]> {
    let started_us = world.start_maestro(maestro, &options.maestro);
    let record = world.record_cpu();
    let settled = within(*options.patience, async || world.settled()).await?;
    let producers = || settled.iter().flat_map(|daemon| &daemon.producers);
    let placed_us = producers().map(|producer| producer.started_us).max()?;
    let collected_us = producers().map(|producer| producer.ready_us).max()?;
    let [maestro, aggregators, samplers] = record.until(collected_us).map(|used| used.as_secs_f64());
    Some([seconds(started_us, placed_us), seconds(started_us, collected_us), maestro, aggregators, samplers])
}

/// From one time to another, in microseconds since 1970.
fn seconds(from_us: u64, to_us: u64) -> f64 {
    let us = i64::try_from(to_us).unwrap() - i64::try_from(from_us).unwrap();
    us as f64 / 1e6
}

fn names_on(world: &World, aggregator: &str) -> Vec<String> {
    let running = world.running().into_iter().filter(|daemon| daemon.name == aggregator);
    running.flat_map(|daemon| daemon.producers).map(|producer| producer.name).collect()
}

/// When the last of these producers was started, if all of them run on others than the lost aggregator.
fn taken_since_us(world: &World, lost: &[String]) -> Option<u64> {
    let running = world.running();
    let elsewhere = running.iter().filter(|daemon| daemon.name != VICTIM).flat_map(|daemon| &daemon.producers);
    let lost: BTreeSet<&String> = lost.iter().collect();
    let taken: Vec<u64> =
        elsewhere.filter(|producer| lost.contains(&producer.name)).map(|producer| producer.started_us).collect();
    taken.iter().max().copied().filter(|_| taken.len() >= lost.len())
}

/// When the last set was ready on the returned aggregator, if it has its share and nothing is collected twice.
fn home_since_us(world: &World, shape: &Shape) -> Option<u64> {
    let settled = world.settled()?;
    let returned = settled.iter().find(|daemon| daemon.name == VICTIM)?;
    let ready_us = returned.producers.iter().map(|producer| producer.ready_us).max();
    ready_us.filter(|_| returned.producers.len() >= shape.fair_share())
}

/// What the programs use, if no producer was started meanwhile and maestro's use does not fall any more.
async fn quiet(world: &World, window: Duration) -> Option<Share> {
    let begin_us = now_us();
    let before = share(world, window / 2).await;
    let after = share(world, window / 2).await;
    let running = world.settled()?;
    let is_calm = running.iter().flat_map(|daemon| &daemon.producers).all(|producer| producer.started_us < begin_us);
    let is_steady = after.maestro >= before.maestro * 0.8 - 0.01;
    (is_calm && is_steady).then_some(Share {
        maestro: f64::midpoint(before.maestro, after.maestro),
        simulators: f64::midpoint(before.simulators, after.simulators),
    })
}

async fn share(world: &World, window: Duration) -> Share {
    let (begin, before) = (Instant::now(), world.cpu());
    tokio::time::sleep(window).await;
    let (after, seconds) = (world.cpu(), begin.elapsed().as_secs_f64());
    Share {
        maestro: (after.maestro - before.maestro).as_secs_f64() / seconds,
        simulators: (after.simulators - before.simulators).as_secs_f64() / seconds,
    }
}

/// Watches what an event costs.
struct Watch {
    begin: Instant,
    before: Cpu,
}

impl Watch {
    fn begin(world: &World) -> Watch {
        Watch { begin: Instant::now(), before: world.cpu() }
    }

    /// Waits until maestro is as idle as before the event, and adds what it and the simulators used besides. Where it is
    /// more idle now, it was busy with something else before.
    async fn end(self, world: &World, options: &Options, idle: &mut Option<Share>, figures: &mut Figures) {
        let is_idle = |now: &Share| idle.is_none_or(|idle| now.maestro <= idle.maestro * 1.25 + 0.02);
        let now = within(*options.patience, async || quiet(world, *options.idle).await.filter(is_idle)).await;
        let (after, seconds) = (world.cpu(), self.begin.elapsed().as_secs_f64());
        if let Some(now) = now.filter(|now| idle.is_none_or(|idle| now.maestro < idle.maestro)) {
            *idle = Some(now);
        }
        let above = |before: Duration, after: Duration, share: fn(Share) -> f64| {
            let idle = now.and(*idle)?;
            Some((after - before).as_secs_f64() - share(idle) * seconds)
        };
        let maestro = above(self.before.maestro, after.maestro, |idle| idle.maestro);
        let simulators = above(self.before.simulators, after.simulators, |idle| idle.simulators);
        figures.seconds("  CPU of maestro above idle", maestro);
        figures.seconds("  CPU of the simulators above idle", simulators);
    }
}
