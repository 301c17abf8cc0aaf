//! The processes of one measurement: etcd, the simulators and maestro. Dropping the guard stops all of them.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use maestro::report::catalog::daemons::AggregatorDown;
use maestro::simulation::testbed::{
    Etcd, FreePort, LoopbackNetwork, Process, cpu, eventually, example, peak_memory_kb,
};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use tempfile::TempDir;

use crate::cluster::Shape;
use crate::usage::CpuRecord;

/// Long enough for a simulation to start on a busy machine.
const TIMEOUT: Duration = Duration::from_mins(2);
/// The number of metric sets per sampler.
const SETS: usize = 2;

/// A cluster of simulated daemons with its etcd and maestro processes.
pub(crate) struct World {
    shape: Shape,
    /// The `maestro_ctrl` of the release that is measured.
    ctrl: PathBuf,
    maestros: Vec<Process>,
    simulations: Vec<Process>,
    etcd: Etcd,
    /// The listening ports of the maestro instances. Empty for a single instance.
    ports: Vec<FreePort>,
    network: LoopbackNetwork,
    directory: TempDir,
}

/// The running producers of a daemon, as reported by its simulator.
#[derive(Debug, Deserialize)]
pub(crate) struct Running {
    pub(crate) name: String,
    /// When the daemon was started or killed, in microseconds since the Unix epoch.
    pub(crate) since_us: u64,
    pub(crate) producers: Vec<Producer>,
}

/// A running producer.
#[derive(Debug, Clone, Deserialize)]
pub(crate) struct Producer {
    pub(crate) name: String,
    pub(crate) started_us: u64,
    ready_sets: usize,
    /// When the last of the ready sets became ready.
    pub(crate) ready_us: u64,
}

/// A set that is being sampled.
#[derive(Debug, Deserialize)]
struct SampledSet {
    instance: String,
    interval_us: u64,
    since_us: u64,
}

/// The CPU time used so far.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Cpu {
    /// The sum over all instances.
    pub(crate) maestro: Duration,
    pub(crate) simulators: Duration,
}

impl World {
    /// Starts etcd and the simulators and loads the configuration. Does not start the program `maestro`.
    pub(crate) async fn start(shape: &Shape, instances: usize, maestro: &Path) -> World {
        let mut world = World {
            shape: shape.clone(),
            ctrl: maestro.with_file_name("maestro_ctrl"),
            maestros: Vec::new(),
            simulations: Vec::new(),
            etcd: Etcd::start().await,
            ports: if instances > 1 { (0..instances).map(|_| FreePort::reserve()).collect() } else { Vec::new() },
            network: LoopbackNetwork::reserve(),
            directory: tempfile::tempdir().unwrap(),
        };
        let member = |endpoint: String| {
            let (host, port) = endpoint.split_once(':').expect("host:port");
            format!("  - {{ host: {host}, port: {port} }}\n")
        };
        let mut members = format!("members:\n{}", member(world.etcd.endpoint()));
        if instances > 1 {
            members += "maestro_members:\n";
            members.extend(world.ports.iter().map(|port| member(port.endpoint())));
        }
        std::fs::write(world.path("etcd.yaml"), members).unwrap();
        world.load(shape.interval);
        for (index, daemons) in shape.simulations(&world.network).iter().enumerate() {
            let (file, dir) = (format!("part-{index}.yaml"), format!("sim-{index}"));
            std::fs::write(world.path(&file), format!("daemons:\n{daemons}")).unwrap();
            let mut command = world.command(&example("ldmsd_sim"));
            command.args(["up", "--dir", &dir, "--ldms_config", &file]).stdout(Stdio::null());
            let advice = "build it with `cargo build --profile bench --example ldmsd_sim`";
            world.simulations.push(Process::start(&mut command, advice));
            let ready = world.path(&dir).join("ready");
            eventually("the simulation is ready", TIMEOUT, async || ready.exists().then_some(())).await;
        }
        world
    }

    /// Starts all maestro instances from `program`. Returns the start time.
    pub(crate) fn start_maestro(&mut self, program: &Path, options: &[String]) -> u64 {
        let started_us = now_us();
        let members: Vec<Option<String>> = match self.ports.as_slice() {
            [] => vec![None],
            ports => ports.iter().map(|port| Some(port.endpoint())).collect(),
        };
        for (index, member) in members.into_iter().enumerate() {
            let log = File::create(self.path(&format!("maestro-{index}.log"))).unwrap();
            let mut command = self.command(program);
            command.args(["--cluster", "etcd.yaml", "--prefix", "bench", "--log-format", "json"]).args(options);
            command.args(member.iter().flat_map(|member| ["--member", member]));
            command.stdout(log.try_clone().unwrap()).stderr(log);
            self.maestros.push(Process::start(&mut command, "cargo builds it for this benchmark"));
        }
        started_us
    }

    /// Loads the cluster with this `meminfo` interval. Returns the completion time.
    pub(crate) fn load(&self, meminfo: Duration) -> u64 {
        std::fs::write(self.path("cluster.yaml"), self.shape.yaml(&self.network, meminfo)).unwrap();
        let mut load = self.command(&self.ctrl);
        let loaded =
            load.args(["--cluster", "etcd.yaml", "--ldms_config", "cluster.yaml", "--prefix", "bench"]).output();
        let (loaded, loaded_us) = (loaded.unwrap(), now_us());
        assert!(loaded.status.success(), "{}", String::from_utf8_lossy(&loaded.stderr));
        loaded_us
    }

    /// Drains the first `count` samplers, with one command each and all at the same time. Returns how long that takes.
    pub(crate) fn drain_at_once(&self, count: usize) -> Duration {
        let begin = Instant::now();
        let start = |number| {
            let mut drain = self.command(&self.ctrl);
            drain.args(["--cluster", "etcd.yaml", "--prefix", "bench", "drain", &format!("sampler-{number}")]);
            drain.stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap()
        };
        for drain in (1..=count).map(start).collect::<Vec<_>>() {
            let drained = drain.wait_with_output().unwrap();
            assert!(drained.status.success(), "{}", String::from_utf8_lossy(&drained.stderr));
        }
        begin.elapsed()
    }

    /// Kills or starts an aggregator. Returns the time at which the simulator did so.
    pub(crate) fn control(&self, action: &str, aggregator: &str) -> u64 {
        let number = aggregator.trim_start_matches("agg-").parse().unwrap();
        self.run_sim_command(self.shape.simulation_of_aggregator(number), &[action, aggregator]);
        self.running().iter().find(|daemon| daemon.name == aggregator).expect("the aggregator exists").since_us
    }

    /// Kills, starts or restarts the samplers of a host.
    pub(crate) fn control_samplers(&self, action: &str, host: usize) {
        let (first, last) = self.shape.samplers_of_host(host);
        self.run_sim_command(self.shape.simulation_of_host(host), &[action, &format!("sampler-[{first}-{last}]")]);
    }

    /// The running producers of each first-level aggregator.
    pub(crate) fn running(&self) -> Vec<Running> {
        let with_aggregators = 0..self.shape.aggregator_simulations();
        let mut running: Vec<Running> =
            with_aggregators.flat_map(|part| self.query_json::<Vec<Running>>(part, "running")).collect();
        running.retain(|daemon| daemon.name != "top");
        if self.shape.advertises {
            // An advertised producer is connected to every aggregator, so it counts only from its lookups.
            for producers in running.iter_mut().map(|daemon| &mut daemon.producers) {
                producers.retain(|producer| producer.ready_sets > 0);
                producers.iter_mut().for_each(|producer| producer.started_us = producer.ready_us);
            }
        }
        running
    }

    /// Returns the running producers once each sampler is collected by exactly one aggregator with all sets ready.
    pub(crate) fn settled(&self) -> Option<Vec<Running>> {
        let running = self.running();
        let producers: Vec<&Producer> = running.iter().flat_map(|daemon| &daemon.producers).collect();
        let names: BTreeSet<&str> = producers.iter().map(|producer| producer.name.as_str()).collect();
        let is_settled = producers.len() == self.shape.samplers
            && names.len() == self.shape.samplers
            && producers.iter().all(|producer| producer.ready_sets == SETS);
        is_settled.then_some(running)
    }

    /// Once every sampler samples `meminfo` at this interval, returns when the last sampler began to do so.
    pub(crate) fn sampled_since_us(&self, meminfo: Duration) -> Option<u64> {
        let with_samplers = self.shape.aggregator_simulations()..self.simulations.len();
        let sets = with_samplers.flat_map(|part| self.query_json::<Vec<SampledSet>>(part, "sampling"));
        let since_us: Vec<u64> = sets
            .filter(|set| set.instance.ends_with("/meminfo") && u128::from(set.interval_us) == meminfo.as_micros())
            .map(|set| set.since_us)
            .collect();
        since_us.iter().max().copied().filter(|_| since_us.len() == self.shape.samplers)
    }

    pub(crate) fn cpu(&self) -> Cpu {
        let of = |processes: &[Process]| processes.iter().map(|process| cpu(process.id())).sum();
        Cpu { maestro: of(&self.maestros), simulators: of(&self.simulations) }
    }

    /// Starts recording the CPU time of maestro, the aggregators and the samplers.
    pub(crate) fn record_cpu(&self) -> CpuRecord<3> {
        let ids = |processes: &[Process]| processes.iter().map(Process::id).collect();
        let (aggregators, samplers) = self.simulations.split_at(self.shape.aggregator_simulations());
        CpuRecord::begin([ids(&self.maestros), ids(aggregators), ids(samplers)])
    }

    /// The highest peak memory of any maestro instance.
    pub(crate) fn peak_memory_kb(&self) -> u64 {
        self.maestros.iter().map(|maestro| peak_memory_kb(maestro.id())).max().unwrap_or(0)
    }

    /// The aggregators that maestro reported as down, each with its first warning. This is the only measurement taken
    /// from maestro's log, because the daemons cannot report it.
    pub(crate) fn down_warnings(&self) -> BTreeMap<String, String> {
        let mut down_warnings = BTreeMap::new();
        for index in 0..self.maestros.len() {
            let log = std::fs::read_to_string(self.path(&format!("maestro-{index}.log"))).unwrap();
            for line in log.lines() {
                let Ok(event) = serde_json::from_str::<serde_json::Value>(line) else { continue };
                if event["level"] == "WARN"
                    && event["code"] == AggregatorDown::CODE.as_str()
                    && let Some(name) = event["daemons"].as_str()
                {
                    down_warnings.entry(name.to_owned()).or_insert_with(|| line.to_owned());
                }
            }
        }
        down_warnings
    }

    fn query_json<T: DeserializeOwned>(&self, simulation: usize, action: &str) -> T {
        serde_json::from_slice(&self.run_sim_command(simulation, &[action])).unwrap()
    }

    fn run_sim_command(&self, simulation: usize, action: &[&str]) -> Vec<u8> {
        let dir = format!("sim-{simulation}");
        let output = self.command(&example("ldmsd_sim")).args(action).args(["--dir", &dir]).output().unwrap();
        assert!(output.status.success(), "{action:?}: {}", String::from_utf8_lossy(&output.stderr));
        output.stdout
    }

    /// Builds a command that runs in the temporary directory with the open file limit raised to the hard limit.
    fn command(&self, program: &Path) -> Command {
        let mut command = Command::new("sh");
        command.args(["-c", r#"ulimit -n "$(ulimit -Hn)"; exec "$0" "$@""#]).arg(program);
        command.current_dir(self.directory.path()).env("XDG_STATE_HOME", self.path("state"));
        command
    }

    fn path(&self, file: &str) -> PathBuf {
        self.directory.path().join(file)
    }
}

/// The current time in microseconds since the Unix epoch.
pub(crate) fn now_us() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_micros().try_into().unwrap()
}
