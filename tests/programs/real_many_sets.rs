//! Counts the rows of many real metric sets through a start, a restart of maestro, a drain and a crash.
//!
//! With parameters in `MAESTRO_MANY_SETS`, this is the benchmark of "Many metric sets" in measurements.md.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{BufRead, BufReader};
use std::ops::Range;
use std::path::PathBuf;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use clap::{Parser, value_parser};
use maestro::simulation::testbed::{RealDaemon, cpu, peak_memory_kb, real_ldmsd};
use serde_json::{Value, json};

use crate::site::{Maestro, Site, WITH_FILE};

const PARAMETERS: &str = "MAESTRO_MANY_SETS";
const SCHEMA: &str = "many";
/// The CPU time at rest is measured for this many intervals.
const INTERVALS_AT_REST: u64 = 3;

type Daemons = BTreeMap<String, RealDaemon>;

#[derive(Debug, Parser)]
struct Parameters {
    #[arg(long, default_value_t = 6)]
    samplers: usize,
    /// The metric sets of each sampler
    #[arg(long, default_value_t = 500)]
    sets: usize,
    /// The metrics of each set, of 8 bytes each. Requires LDMS's test_sampler [default: the sets of meminfo]
    #[arg(long)]
    metrics: Option<usize>,
    /// The aggregators of the first level, of which one is drained and one crashes
    #[arg(long, default_value_t = 3, value_parser = value_parser!(u64).range(3..))]
    aggregators: u64,
    /// In seconds. At a shorter interval than 5, the crash would lose samples
    #[arg(long = "interval", default_value_t = 10, value_parser = value_parser!(u64).range(5..))]
    interval_s: u64,
    /// The build to measure
    #[arg(long, default_value = env!("CARGO_BIN_EXE_maestro"))]
    maestro: PathBuf,
}

impl Parameters {
    fn start_daemons(&self) -> Daemons {
        let start = |memory| RealDaemon::start(&real_ldmsd(), &["-a", "none", "-m", memory]);
        let samplers = (1..=self.samplers).map(|number| (format!("node-{number}"), start("64m")));
        let aggregators = (1..=self.aggregators).map(|number| format!("agg-{number}")).chain(["top".to_owned()]);
        samplers.chain(aggregators.map(|name| (name, start("2g")))).collect()
    }

    fn configuration(&self, daemons: &Daemons, site: &Site) -> Value {
        let entry = |(name, daemon): (&String, &RealDaemon)| {
            let endpoint = json!({ "ports": daemon.port(), "maestro_comm": true });
            json!({ "names": name, "hosts": "127.0.0.1", "endpoints": [endpoint] })
        };
        let interval = format!("{}s", self.interval_s);
        let collect = |aggregators: &str, peers: &str| {
            let peers = json!({ "daemons": peers, "reconnect": "20s", "updaters": [{ "interval": interval }] });
            json!({ "daemons": aggregators, "peers": [peers] })
        };
        let (library, config) = match self.metrics {
            None => ("meminfo", json!({ "schema": SCHEMA })),
            Some(metrics) => {
                let schema = format!("action=add_schema schema={SCHEMA} num_metrics={metrics}");
                ("test_sampler", json!([schema, { "action": "add_set", "schema": SCHEMA, "component_id": 1 }]))
            }
        };
        let keys: Vec<String> = (0..self.sets).map(|number| format!("set{number}")).collect();
        let mut plugins = json!({ "csv": { "name": "store_csv", "config": { "path": site.path("store") } } });
        for key in &keys {
            plugins[key] = json!({ "name": library, "interval": interval, "config": config });
        }
        let (nodes, aggregators) = (format!("node-[1-{}]", self.samplers), format!("agg-[1-{}]", self.aggregators));
        let policy = json!({ "daemons": "top", "plugin": "csv", "container": "c", "schema": SCHEMA, "flush": "4s" });
        json!({
            "daemons": daemons.iter().map(entry).collect::<Vec<_>>(),
            "aggregators": [collect(&aggregators, &nodes), collect("top", &aggregators)],
            "samplers": [{ "daemons": nodes, "plugins": keys }],
            "plugins": plugins,
            "stores": { "all": policy },
        })
    }

    async fn healthy_maestro(&self, site: &Site, step: &str) -> Maestro {
        let (begin, command) = (Instant::now(), site.command(&self.maestro));
        // Frequent probes make the test harder, but would falsify the benchmark.
        let hasty = ["--probe-interval", "100ms", "--return-delay", "500ms"];
        let mut maestro = match std::env::var_os(PARAMETERS) {
            Some(_) => site.spawn_with_default_timing(command, &WITH_FILE),
            None => site.spawn_with_default_timing(command, &[&WITH_FILE[..], &hasty].concat()),
        };
        maestro.until_healthy().await;
        println!(
            "{step}: OK after {:.1?}, and {:.1?} of maestro's CPU time",
            begin.elapsed(),
            cpu(maestro.process.id())
        );
        maestro
    }

    /// Waits until half an interval after the sample that follows `intervals` more. Returns the number of that sample.
    async fn wait(&self, intervals: u64) -> u64 {
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap();
        let sample = now.as_secs() / self.interval_s + 1 + intervals;
        tokio::time::sleep(Duration::from_secs(sample * self.interval_s + self.interval_s / 2) - now).await;
        sample
    }

    async fn print_usage_at_rest(&self, maestro: &Maestro, daemons: &Daemons) {
        let pids = |prefix: &str| -> Vec<u32> {
            daemons.iter().filter(|(name, _)| name.starts_with(prefix)).map(|(_, daemon)| daemon.pid()).collect()
        };
        let kinds = [
            ("maestro", vec![maestro.process.id()]),
            ("samplers", pids("node")),
            ("first level", pids("agg")),
            ("store", pids("top")),
        ];
        let used = |pids: &[u32]| pids.iter().copied().map(cpu).sum::<Duration>();
        let (begin, before) = (Instant::now(), kinds.each_ref().map(|(_, pids)| used(pids)));
        self.wait(INTERVALS_AT_REST - 1).await;
        let elapsed = begin.elapsed();
        for ((kind, pids), before) in kinds.iter().zip(before) {
            let time = used(pids) - before;
            let percent = 100.0 * time.div_duration_f64(elapsed);
            let peak_mb = pids.iter().copied().map(peak_memory_kb).max().unwrap() / 1024;
            println!(
                "{kind} at rest: CPU {time:.2?} in {elapsed:.0?} ({percent:.1}%), largest peak memory {peak_mb} MB"
            );
        }
    }

    fn count_rows(&self, site: &Site, samples: Range<u64>) -> Vec<usize> {
        let mut rows: BTreeMap<u64, usize> = samples.map(|sample| (sample, 0)).collect();
        for line in BufReader::new(File::open(site.path("store/c").join(SCHEMA)).unwrap()).lines() {
            let second = line.unwrap().split_once('.').and_then(|(second, _)| second.parse::<u64>().ok());
            if let Some(count) = second.and_then(|second| rows.get_mut(&(second / self.interval_s))) {
                *count += 1;
            }
        }
        rows.into_values().collect()
    }
}

#[tokio::test]
#[ignore = "needs an ldmsd: set MAESTRO_TEST_LDMSD"]
async fn each_sample_of_many_sets_is_stored_once_since_4_5() {
    let words = std::env::var(PARAMETERS).unwrap_or_default();
    let parameters = Parameters::parse_from([PARAMETERS].into_iter().chain(words.split_whitespace()));
    println!("{parameters:?}");
    let site = Site::without_daemons();
    let mut daemons = parameters.start_daemons();
    for daemon in daemons.values() {
        daemon.connect().await;
    }
    std::fs::create_dir(site.path("store")).unwrap();
    site.write_text("cluster.yaml", &parameters.configuration(&daemons, &site).to_string());
    let maestro = parameters.healthy_maestro(&site, "start").await;
    let first = parameters.wait(0).await;
    parameters.print_usage_at_rest(&maestro, &daemons).await;
    let (false_alarms, first_log) = (maestro.count_in_log("AGGREGATOR_DOWN"), maestro.log());

    drop(maestro);
    let maestro = parameters.healthy_maestro(&site, "restart").await;
    site.ctrl_ok(&format!("--address {} drain --wait agg-3", maestro.address));
    parameters.wait(1).await;
    drop(daemons.remove("agg-2"));
    let last = parameters.wait(2).await;

    let (rows, sets) = (parameters.count_rows(&site, first..last), parameters.samplers * parameters.sets);
    println!("rows of each tick, for {sets} sets: {rows:?}");
    assert_eq!(false_alarms, 0, "{first_log}");
    assert!(rows.iter().all(|count| *count == sets), "{}", maestro.log());
    assert_eq!(maestro.count_in_log("AGGREGATOR_DOWN"), 1, "{}", maestro.log());
}
