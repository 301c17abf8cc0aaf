//! Measures the commands that use a cluster in etcd: `cargo bench --bench loading [-- --against OTHER/maestro_ctrl]`.
//! Each round of each program uses a new private etcd on loopback.
//!
//! As a test, the benchmark uses a small cluster and checks that a load writes only the keys that changed.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use clap::Parser;
use maestro::simulation::testbed::Etcd;

/// How often memory usage is polled. Growth after the last poll is missed.
const POLL_INTERVAL: Duration = Duration::from_millis(2);

const LOAD: &[&str] = &["--ldms_config", "cluster.yaml"];

/// The steps in order: a label, the number of aggregators and the interval in the YAML file, and the arguments.
const STEPS: [(&str, usize, &str, &[&str]); 7] = [
    ("first load", 16, "1s", LOAD),
    ("nothing changed", 16, "1s", LOAD),
    ("--diff of an interval", 16, "2s", &["--ldms_config", "cluster.yaml", "--diff"]),
    ("one interval changed", 16, "2s", LOAD),
    ("rollback", 16, "2s", &["rollback"]),
    ("drain of one sampler", 16, "1s", &["drain", "sampler-7"]),
    ("one more aggregator", 17, "1s", LOAD),
];

#[derive(Debug, Parser)]
struct Options {
    #[arg(long, default_value_t = 30_000)]
    samplers: usize,
    #[arg(long, default_value_t = 3)]
    rounds: usize,
    /// The `maestro_ctrl` of another release, to be run in turns with this one
    #[arg(long)]
    against: Vec<PathBuf>,
    /// Cargo says so.
    #[arg(long, hide = true)]
    bench: bool,
}

/// The cost of one command.
#[derive(Debug, Clone, Copy)]
struct Cost {
    seconds: f64,
    peak_mb: f64,
    read_kb: f64,
    keys_written: f64,
}

#[tokio::main(flavor = "current_thread")]
async fn main() {
    let is_benchmark = std::env::args().any(|argument| argument == "--bench");
    let options =
        if is_benchmark { Options::parse() } else { Options::parse_from(["loading", "--samplers=100", "--rounds=1"]) };
    let programs: Vec<PathBuf> =
        options.against.iter().cloned().chain([env!("CARGO_BIN_EXE_maestro_ctrl").into()]).collect();
    let mut rounds = vec![Vec::new(); programs.len()];
    for _ in 0..options.rounds {
        for (program, rounds) in programs.iter().zip(&mut rounds) {
            rounds.push(round(program, options.samplers).await);
        }
    }
    println!("{} samplers, medians of {} rounds", options.samplers, options.rounds);
    for (program, rounds) in programs.iter().zip(&rounds) {
        println!(
            "{}\n{:24}{:>10}{:>16}{:>12}{:>14}",
            program.display(),
            "",
            "seconds",
            "peak memory/MB",
            "read/kB",
            "keys written"
        );
        for (step, (label, ..)) in STEPS.iter().enumerate() {
            let median = |figure: fn(&Cost) -> f64| {
                let mut sorted: Vec<f64> = rounds.iter().map(|costs| figure(&costs[step])).collect();
                sorted.sort_by(f64::total_cmp);
                sorted[sorted.len() / 2]
            };
            let (seconds, peak) = (median(|cost| cost.seconds), median(|cost| cost.peak_mb));
            let (read, written) = (median(|cost| cost.read_kb), median(|cost| cost.keys_written));
            println!("{label:24}{seconds:>10.2}{peak:>16.0}{read:>12.0}{written:>14}");
        }
    }
    let [first, same, _, changed, ..] = rounds[programs.len() - 1][0][..] else { unreachable!() };
    // Seven keys per daemon and twelve per producer. Every load also writes a few keys of its own.
    assert!(first.keys_written >= 19.0 * options.samplers as f64, "{first:?}");
    assert!(same.keys_written <= 1.0 && changed.keys_written < 10.0, "{same:?} {changed:?}");
}

async fn round(program: &Path, samplers: usize) -> Vec<Cost> {
    let directory = tempfile::tempdir().unwrap();
    let etcd = Etcd::start().await;
    let endpoint = etcd.endpoint();
    let (host, port) = endpoint.split_once(':').unwrap();
    std::fs::write(directory.path().join("etcd.yaml"), format!("members: {{ host: {host}, port: {port} }}\n")).unwrap();
    let mut costs = Vec::new();
    for (_, aggregators, interval, arguments) in STEPS {
        std::fs::write(directory.path().join("cluster.yaml"), cluster(samplers, aggregators, interval)).unwrap();
        let mut command = Command::new(program);
        command.args(["--cluster", "etcd.yaml", "--prefix", "bench"]).args(arguments);
        costs.push(measure(command.current_dir(&directory).env("XDG_STATE_HOME", directory.path()), &etcd));
    }
    costs
}

/// Samplers with one plugin, collected by one group.
fn cluster(samplers: usize, aggregators: usize, interval: &str) -> String {
    let daemons = |name: &str, hosts: &str, count: usize| {
        format!(
            "  - names: '{name}-[1-{count}]'\n    hosts: '{hosts}-[1-{count}]'\n    endpoints:\n      - {{ names: \
             '{name}-[1-{count}]-ep', ports: 10001, xprt: sock, maestro_comm: true, auth: {{ name: none }} }}\n"
        )
    };
    format!(
        "daemons:\n{}{}\
         aggregators:\n  - daemons: 'agg-[1-{aggregators}]'\n    peers:\n      - endpoints: 'sampler-[1-{samplers}]-ep'\n        \
         reconnect: 1s\n        type: active\n        updaters: [ {{ mode: pull, interval: 1s, offset: 200ms, sets: [ \
         {{ regex: .*, field: inst }} ] }} ]\n\
         samplers:\n  - {{ daemons: 'sampler-[1-{samplers}]', plugins: [ meminfo ] }}\n\
         plugins:\n  meminfo: {{ name: meminfo, interval: {interval}, config: [ {{ schema: meminfo }} ] }}\n",
        daemons("sampler", "node", samplers),
        daemons("agg", "agg-node", aggregators),
    )
}

fn measure(command: &mut Command, etcd: &Etcd) -> Cost {
    let counters =
        || ["etcd_network_client_grpc_sent_bytes_total", "etcd_mvcc_put_total"].map(|name| metric(etcd, name));
    let before = counters();
    let begin = Instant::now();
    let mut process = command.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
    let mut peak_kib = 0;
    let status = loop {
        peak_kib = peak_memory_kib(process.id()).unwrap_or(peak_kib);
        if let Some(status) = process.try_wait().unwrap() {
            break status;
        }
        std::thread::sleep(POLL_INTERVAL);
    };
    let seconds = begin.elapsed().as_secs_f64();
    assert!(status.success(), "{command:?}: {status}");
    let after = counters();
    Cost {
        seconds,
        peak_mb: peak_kib as f64 / 1024.0,
        read_kb: (after[0] - before[0]) / 1e3,
        keys_written: after[1] - before[1],
    }
}

fn metric(etcd: &Etcd, name: &str) -> f64 {
    let mut connection = TcpStream::connect(etcd.endpoint()).unwrap();
    connection.write_all(b"GET /metrics HTTP/1.0\r\n\r\n").unwrap();
    let mut metrics = String::new();
    connection.read_to_string(&mut metrics).unwrap();
    metrics.lines().find_map(|line| line.strip_prefix(name)?.trim().parse().ok()).unwrap()
}

/// The peak resident memory of a process so far, or `None` if it has exited.
fn peak_memory_kib(process: u32) -> Option<u64> {
    let status = std::fs::read_to_string(format!("/proc/{process}/status")).ok()?;
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:"))?;
    line.trim().trim_end_matches(" kB").parse().ok()
}
