//! Measures how long an interval change takes from `maestro_ctrl` to the samplers:
//! `cargo bench --bench changing [-- SAMPLERS]`. Uses a private etcd and simulated daemons on loopback (build them with
//! `cargo build --profile bench --example ldmsd_sim`).
//!
//! 10,000 samplers require `ulimit -n 12000`. As a test, the benchmark uses a small cluster and checks that the change
//! reaches every sampler and affects no other plugin.

use std::collections::BTreeMap;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use maestro::simulation::testbed::{Etcd, Process, eventually, example};
use serde::Deserialize;

const SAMPLERS: usize = 10_000;
const SAMPLERS_IN_A_TEST: usize = 40;
/// The maximum number of samplers per IP address.
const SAMPLERS_PER_HOST: usize = 250;
/// The number of simulator processes for the samplers, chosen to limit the file descriptors per process. One additional
/// process runs the aggregators.
const PARTS: usize = 4;
/// Long enough for any step on a busy machine.
const TIMEOUT: Duration = Duration::from_mins(5);

/// The number of consecutive changes to measure.
const ROUNDS: usize = 5;

/// A metric set that is being sampled, as reported by the simulator.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
struct SampledSet {
    sampler: String,
    instance: String,
    interval_us: u64,
    offset_us: i64,
    since_us: u64,
}

#[tokio::main(flavor = "current_thread")]
async fn main() {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let default = if arguments.iter().any(|argument| argument == "--bench") { SAMPLERS } else { SAMPLERS_IN_A_TEST };
    let samplers: usize = arguments.iter().find_map(|argument| argument.parse().ok()).unwrap_or(default);
    assert!(samplers.is_multiple_of(PARTS), "{samplers} samplers cannot be shared by {PARTS}");

    let directory = tempfile::tempdir().unwrap();
    let site = directory.path();
    let etcd = Etcd::start().await;
    let endpoint = etcd.endpoint();
    let (host, port) = endpoint.split_once(':').unwrap();
    std::fs::write(site.join("etcd.yaml"), format!("members: {{ host: {host}, port: {port} }}\n")).unwrap();
    load(site, samplers, "10s");
    let mut simulations = Vec::new();
    for part in 0..=PARTS {
        let (file, sim) = (format!("part-{part}.yaml"), format!("sim-{part}"));
        std::fs::write(site.join(&file), daemons_of(part, samplers)).unwrap();
        let mut simulation = command(site, &example("ldmsd_sim"));
        simulation.args(["up", "--dir", &sim, "--ldms_config", &file]).stdout(Stdio::null());
        simulations
            .push(Process::start(&mut simulation, "build it with `cargo build --profile bench --example ldmsd_sim`"));
        let ready = site.join(sim).join("ready");
        eventually("the simulation is ready", TIMEOUT, async || ready.exists().then_some(())).await;
    }
    let mut maestro = command(site, Path::new(env!("CARGO_BIN_EXE_maestro")));
    maestro.args(["--cluster", "etcd.yaml", "--prefix", "bench", "--log-level", "error"]);
    let _maestro = Process::start(&mut maestro, "cargo builds it for this benchmark");
    let mut before = sampled_every(site, samplers, 10_000_000).await;

    println!("{samplers} samplers; from the end of maestro_ctrl to the start of the first sampler and of the last");
    for round in 0..ROUNDS {
        let seconds = if round % 2 == 0 { 20 } else { 10 };
        let finished_us = load(site, samplers, &format!("{seconds}s"));
        let after = sampled_every(site, samplers, seconds * 1_000_000).await;
        let started_us: Vec<i64> = after["meminfo"].iter().map(|set| since(set, finished_us)).collect();
        println!("{:>8.3} s{:>10.3} s", seconds_of(started_us.iter().min()), seconds_of(started_us.iter().max()));
        assert_eq!(before["loadavg"], after["loadavg"], "loadavg must be unaffected");
        before = after;
    }
}

/// Microseconds from `moment_us` until sampling of the set began.
fn since(set: &SampledSet, moment_us: u64) -> i64 {
    i64::try_from(set.since_us).unwrap() - i64::try_from(moment_us).unwrap()
}

fn seconds_of(us: Option<&i64>) -> f64 {
    Duration::from_micros(us.unwrap().unsigned_abs()).as_secs_f64() * us.unwrap().signum() as f64
}

/// Loads the cluster with this `meminfo` interval. Returns the completion time in microseconds since the Unix epoch.
fn load(site: &Path, samplers: usize, interval: &str) -> u64 {
    std::fs::write(site.join("cluster.yaml"), cluster(samplers, interval)).unwrap();
    let mut load = command(site, Path::new(env!("CARGO_BIN_EXE_maestro_ctrl")));
    load.args(["--cluster", "etcd.yaml", "--ldms_config", "cluster.yaml", "--prefix", "bench"]);
    let loaded = load.output().unwrap();
    let now_us = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_micros();
    assert!(loaded.status.success(), "{}", String::from_utf8_lossy(&loaded.stderr));
    u64::try_from(now_us).unwrap()
}

/// Waits until every sampler samples `loadavg`, and `meminfo` at this interval. Returns the sets grouped by plugin.
async fn sampled_every(site: &Path, samplers: usize, interval_us: u64) -> BTreeMap<String, Vec<SampledSet>> {
    eventually("every sampler has the interval", TIMEOUT, async || {
        // Poll infrequently, because polling takes CPU time from the measured processes.
        tokio::time::sleep(Duration::from_secs(2)).await;
        let mut sets: Vec<SampledSet> = Vec::new();
        for part in 0..PARTS {
            let sim = format!("sim-{part}");
            let output = command(site, &example("ldmsd_sim")).args(["sampling", "--dir", &sim]).output().unwrap();
            assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
            sets.extend(serde_json::from_slice::<Vec<SampledSet>>(&output.stdout).unwrap());
        }
        let mut by_plugin: BTreeMap<String, Vec<SampledSet>> = BTreeMap::new();
        for set in sets {
            let plugin = set.instance.rsplit('/').next().unwrap().to_owned();
            by_plugin.entry(plugin).or_default().push(set);
        }
        let is_applied =
            ["meminfo", "loadavg"].iter().all(|plugin| by_plugin.get(*plugin).map(Vec::len) == Some(samplers))
                && by_plugin["meminfo"].iter().all(|set| set.interval_us == interval_us);
        is_applied.then_some(by_plugin)
    })
    .await
}

/// Samplers with two plugins, and four aggregators. The collection interval is long because a real site collects on
/// other machines.
fn cluster(samplers: usize, interval: &str) -> String {
    let parts: String = (0..=PARTS).map(|part| daemons(part, samplers)).collect();
    format!(
        "daemons:\n{parts}aggregators:\n  - daemons: 'agg-[1-4]'\n    peers:\n      - endpoints: \
         'sampler-[1-{samplers}]-ep'\n        reconnect: 5s\n        type: active\n        updaters: [ {{ mode: pull, \
         interval: 60s, offset: 200ms }} ]\n\
         samplers:\n  - {{ daemons: 'sampler-[1-{samplers}]', plugins: [ meminfo, loadavg ] }}\n\
         plugins:\n  meminfo: {{ name: meminfo, interval: {interval}, config: [ {{ schema: meminfo }} ] }}\n  \
         loadavg: {{ name: loadavg, interval: 10s, config: [ {{ schema: loadavg }} ] }}\n",
    )
}

/// A configuration that contains only the daemons of one simulator process.
fn daemons_of(part: usize, samplers: usize) -> String {
    format!("daemons:\n{}", daemons(part, samplers))
}

/// The daemon entries of one simulator process: the aggregators if `part` is `PARTS`, otherwise samplers.
fn daemons(part: usize, samplers: usize) -> String {
    let entry = |names: &str, hosts: &str, ports: &str| {
        format!(
            "  - names: '{names}'\n    hosts: '{hosts}'\n    endpoints: [ {{ names: '{names}-ep', ports: '{ports}', xprt: \
             sock, maestro_comm: true }} ]\n"
        )
    };
    if part == PARTS {
        return entry("agg-[1-4]", "127.77.0.[1-4]", "20001");
    }
    let (count, hosts) = (samplers / PARTS, samplers.div_ceil(PARTS * SAMPLERS_PER_HOST));
    let range = |step: usize, base: usize| format!("[{}-{}]", base + part * step + 1, base + (part + 1) * step);
    entry(&format!("sampler-{}", range(count, 0)), &format!("127.77.1.{}", range(hosts, 0)), &range(count, 20_000))
}

fn command(site: &Path, program: &Path) -> Command {
    let mut command = Command::new(program);
    command.current_dir(site).env("XDG_STATE_HOME", site.join("state"));
    command
}
