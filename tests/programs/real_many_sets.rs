//! Counts the rows of 3,000 real metric sets through a start, a restart of maestro, a drain and a crash.

use std::collections::BTreeMap;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use maestro::simulation::testbed::{RealDaemon, real_ldmsd};
use serde_json::{Value, json};

use crate::site::{Site, WITH_FILE};

const SAMPLERS: usize = 6;
const SETS_PER_SAMPLER: usize = 500;
const INTERVAL_S: u64 = 10;

fn configuration(daemons: &BTreeMap<String, RealDaemon>, site: &Site) -> Value {
    let entry = |(name, daemon): (&String, &RealDaemon)| json!({ "names": name, "hosts": "127.0.0.1", "endpoints": [{ "ports": daemon.port(), "maestro_comm": true }] });
    let interval = format!("{INTERVAL_S}s");
    let collect = |aggregators: &str, peers: &str| {
        let peers = json!({ "daemons": peers, "reconnect": "20s", "updaters": [{ "interval": interval }] });
        json!({ "daemons": aggregators, "peers": [peers] })
    };
    let nodes = format!("node-[1-{SAMPLERS}]");
    let keys: Vec<String> = (0..SETS_PER_SAMPLER).map(|number| format!("mem{number}")).collect();
    let mut plugins = json!({ "csv": { "name": "store_csv", "config": { "path": site.path("store") } } });
    for key in &keys {
        plugins[key] = json!({ "name": "meminfo", "interval": interval });
    }
    json!({
        "daemons": daemons.iter().map(entry).collect::<Vec<_>>(),
        "aggregators": [collect("agg-[1-3]", &nodes), collect("top", "agg-[1-3]")],
        "samplers": [{ "daemons": nodes, "plugins": keys }],
        "plugins": plugins,
        "stores": { "all": { "daemons": "top", "plugin": "csv", "container": "c", "schema": "meminfo" } },
    })
}

/// Waits until `phase_s` after the sample that follows `intervals` more. Returns the number of that sample.
async fn wait(intervals: u64, phase_s: u64) -> u64 {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap();
    let sample = now.as_secs() / INTERVAL_S + 1 + intervals;
    tokio::time::sleep(Duration::from_secs(sample * INTERVAL_S + phase_s) - now).await;
    sample
}

#[tokio::test]
#[ignore = "needs an ldmsd: set MAESTRO_TEST_LDMSD"]
async fn each_sample_of_many_sets_is_stored_once_since_4_5() {
    let site = Site::without_daemons();
    let names = (1..=SAMPLERS).map(|number| format!("node-{number}"));
    let names = names.chain(["agg-1", "agg-2", "agg-3", "top"].map(str::to_owned));
    let mut daemons: BTreeMap<_, _> =
        names.map(|name| (name, RealDaemon::start(&real_ldmsd(), &["-a", "none"]))).collect();
    std::fs::create_dir(site.path("store")).unwrap();
    site.write_text("cluster.yaml", &configuration(&daemons, &site).to_string());
    let mut maestro = site.maestro(&WITH_FILE);
    maestro.until_healthy().await;
    let first = wait(0, 5).await;
    assert_eq!(maestro.count_in_log("AGGREGATOR_DOWN"), 0, "{}", maestro.log());

    drop(maestro);
    let mut maestro = site.maestro(&WITH_FILE);
    maestro.until_healthy().await;
    site.ctrl_ok(&format!("--address {} drain --wait agg-3", maestro.address));
    wait(1, 5).await;
    drop(daemons.remove("agg-2"));
    let last = wait(2, 5).await;

    let mut rows: BTreeMap<u64, usize> = (first..last).map(|sample| (sample, 0)).collect();
    for line in std::fs::read_to_string(site.path("store/c/meminfo")).unwrap().lines() {
        let second = line.split_once('.').and_then(|(second, _)| second.parse::<u64>().ok());
        if let Some(count) = second.and_then(|second| rows.get_mut(&(second / INTERVAL_S))) {
            *count += 1;
        }
    }
    assert!(rows.values().all(|count| *count == SAMPLERS * SETS_PER_SAMPLER), "{rows:?}\n{}", maestro.log());
    assert_eq!(maestro.count_in_log("AGGREGATOR_DOWN"), 1, "{}", maestro.log());
}
