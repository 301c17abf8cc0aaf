//! Measures how maestro scales with the number of samplers: `cargo bench --bench scale [-- --samplers 300,3000,10000]`.
//! Uses a private etcd and simulated daemons on loopback (build them with
//! `cargo build --profile bench --example ldmsd_sim`).
//!
//! Each cluster starts, loses an aggregator and regains it. A plugin's interval then changes while producers are moving
//! back to their preferred aggregator. Times come from the simulated daemons, not from maestro. The simulators and
//! maestro share the machine. 10,000 samplers require `ulimit -Hn 13000`.
//!
//! With `--virtual`, the daemons run in the same process in virtual time, and only maestro's own code is measured. This
//! lets a small machine simulate the largest existing system (158,976 nodes). A second run is balanced by sets, with a
//! tenth of the samplers down.
//!
//! With `--starts 20 --against PROGRAM`, only startup is measured, alternating with the maestro of another release and
//! the `maestro_ctrl` beside it. `--changes` and `--drains` add further steps to each round. With `--storm`, an aggregator
//! is killed during the start, a staggered boot or a restart of all samplers.
//!
//! As a smoke test, the benchmark uses a small cluster.

mod cluster;
mod starts;
mod steps;
mod storms;
mod usage;
mod virtual_site;
mod world;

use std::path::PathBuf;
use std::process::{Command, ExitCode};
use std::time::Duration;

use clap::Parser;
use maestro::controller::Rebalance;
use tokio::signal::unix::{SignalKind, signal};

use crate::cluster::Shape;
use crate::steps::{Measurement, Measurements, measure};
use crate::storms::Storm;

/// Measures maestro with clusters of simulated daemons.
#[derive(Debug, Clone, Parser)]
#[command(name = "scale")]
struct Options {
    /// The numbers of samplers, one cluster after the other
    #[arg(long, value_delimiter = ',', default_values_t = [300, 3000], default_value_if("virtual_time", "true", "158976"))]
    samplers: Vec<usize>,
    /// Have the daemons in this process, at virtual time and without sockets
    #[arg(long = "virtual")]
    virtual_time: bool,
    /// Let the samplers advertise themselves, instead of listing them under `peers`
    #[arg(long, conflicts_with = "virtual_time")]
    advertise: bool,
    /// How many aggregators each group has [default: one for 156 samplers, or for 2500 virtual ones, at least 4]
    #[arg(long)]
    aggregators: Option<usize>,
    /// How many groups share the samplers [default: one, or one for 10000 virtual ones]
    #[arg(long)]
    groups: Option<usize>,
    /// How many instances of maestro run
    #[arg(long, default_value_t = 1)]
    instances: usize,
    /// Leave out the aggregator that collects from the others where there is one group
    #[arg(long)]
    no_top: bool,
    /// How often plugins sample and aggregators collect
    #[arg(long, default_value = "10s", default_value_if("virtual_time", "true", "60s"))]
    interval: humantime::Duration,
    /// How long a step may take before the next one begins
    #[arg(long, default_value = "180s")]
    patience: humantime::Duration,
    /// How long idle programs are watched
    #[arg(long, default_value = "20s")]
    idle: humantime::Duration,
    /// Only start maestro, this many times
    #[arg(long)]
    starts: Option<usize>,
    /// The programs of other releases, to be started in turns with this one
    #[arg(long, requires = "starts")]
    against: Vec<PathBuf>,
    /// After each start, also measure the CPU at rest, and a change of interval with and without a handover
    #[arg(long, requires = "starts")]
    changes: bool,
    /// After each start, also run this many drains of one sampler each at the same time
    #[arg(long, requires = "starts")]
    drains: Option<usize>,
    /// Measure a failover during this event, instead of a plain start
    #[arg(long, requires = "starts", conflicts_with_all = ["changes", "drains"])]
    storm: Option<Storm>,
    /// What maestro is started with besides, as in `-- --member-lease 30s`
    #[arg(last = true)]
    maestro: Vec<String>,
    /// Cargo says so.
    #[arg(long, hide = true)]
    bench: bool,
}

impl Options {
    /// The options for a smoke test: the same steps with a small cluster and short intervals.
    fn for_smoke_test() -> Options {
        let words = "scale --samplers 12 --aggregators 3 --interval 1s --idle 1s --patience 60s";
        Options::parse_from(words.split(' '))
    }

    fn shape(&self, samplers: usize) -> Shape {
        // Virtual aggregators need no sockets, so they can have as many samplers as real aggregators.
        let (each, in_a_group) = if self.virtual_time { (2_500, 10_000) } else { (156, usize::MAX) };
        let groups = self.groups.unwrap_or(samplers.div_ceil(in_a_group));
        let aggregators = self.aggregators.unwrap_or((samplers / groups / each).max(4));
        assert!(aggregators > 1, "a group needs at least two aggregators because one is killed");
        let has_top = groups == 1 && !self.no_top;
        Shape { samplers, aggregators, groups, has_top, advertises: self.advertise, interval: *self.interval }
    }
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> ExitCode {
    let is_benchmark = std::env::args().any(|argument| argument == "--bench");
    let options = if is_benchmark { Options::parse() } else { Options::for_smoke_test() };
    if options.virtual_time || !is_benchmark {
        for (title, rebalance) in
            [("by producers", Rebalance::default()), ("by sets, a tenth of the samplers down", Rebalance::Sets)]
        {
            println!("Balanced {title}");
            measure_virtually(&options, rebalance);
        }
    }
    if options.virtual_time {
        return ExitCode::SUCCESS;
    }
    check_file_limit(&options);
    let mut terminate = signal(SignalKind::terminate()).unwrap();
    let mut interrupt = signal(SignalKind::interrupt()).unwrap();
    // Dropping the `run` future stops the child processes.
    tokio::select! {
        () = run(&options) => ExitCode::SUCCESS,
        _ = terminate.recv() => ExitCode::FAILURE,
        _ = interrupt.recv() => ExitCode::FAILURE,
    }
}

async fn run(options: &Options) {
    if let Some(count) = options.starts {
        for &samplers in &options.samplers {
            starts::compare(&options.shape(samplers), count, options).await;
        }
        return;
    }
    let mut columns = Vec::new();
    for &samplers in &options.samplers {
        let shape = options.shape(samplers);
        eprintln!("{shape}");
        let figures = measure(&shape, options).await;
        assert!(options.bench || figures.iter().all(Measurement::is_known), "a step timed out: {figures:?}");
        columns.push((shape, figures));
    }
    print_table(&columns);
}

fn measure_virtually(options: &Options, rebalance: Rebalance) {
    let mut columns = Vec::new();
    for &samplers in &options.samplers {
        let shape = options.shape(samplers);
        eprintln!("{shape}");
        let mut figures = Measurements::default();
        virtual_site::measure(&shape, rebalance, &mut figures);
        columns.push((shape, figures.0));
    }
    print_table(&columns);
}

/// Prints one row per measurement and one column per cluster.
fn print_table(columns: &[(Shape, Vec<Measurement>)]) {
    let print = |label: &str, cells: Vec<String>| {
        println!("{label:<66}{}", cells.iter().map(|cell| format!("{cell:>12}")).collect::<String>());
    };
    print("samplers", columns.iter().map(|(shape, _)| shape.samplers.to_string()).collect());
    print("groups x aggregators", columns.iter().map(|(shape, _)| shape.aggregators_text()).collect());
    let lines = columns.first().map_or(0, |(_, figures)| figures.len());
    for line in 0..lines {
        let figures: Vec<&Measurement> = columns.iter().map(|(_, figures)| &figures[line]).collect();
        print(figures[0].label, figures.iter().map(|figure| figure.text.clone()).collect());
    }
}

/// Checks the hard open file limit, which the child processes run with. maestro needs one file descriptor per daemon,
/// and a simulator needs several per daemon.
fn check_file_limit(options: &Options) {
    let samplers = options.samplers.iter().max().copied().unwrap_or(0);
    let needed = samplers.div_ceil(options.instances) * 5 / 4 + 500;
    let limit = Command::new("sh").args(["-c", "ulimit -Hn"]).output().unwrap().stdout;
    let limit = String::from_utf8(limit).unwrap();
    // It can be `unlimited`.
    let is_enough = limit.trim().parse().map_or(true, |limit: usize| limit >= needed);
    assert!(is_enough, "{samplers} samplers need `ulimit -Hn {needed}`, and it is {limit}");
}

/// Calls `poll` every second until it returns a value. Returns `None` on timeout.
async fn poll_until<T>(timeout: Duration, mut poll: impl AsyncFnMut() -> Option<T>) -> Option<T> {
    let polling = async {
        loop {
            if let Some(found) = poll().await {
                return found;
            }
            // Poll infrequently, because polling takes CPU time from the measured processes.
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
    };
    tokio::time::timeout(timeout, polling).await.ok()
}
