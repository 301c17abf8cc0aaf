//! Asks the simulated daemons of a site what they collect, and waits until that is as expected.

use std::collections::BTreeMap;
use std::time::{Instant, SystemTime, UNIX_EPOCH};

use maestro::ldmsd::auth::{Auth, AuthMethod};
use maestro::ldmsd::client::{Client, ClientError, ConnectOptions};
use maestro::ldmsd::{self, Verb};
use maestro::simulation::testbed::{TIMEOUT, eventually, example};
use serde::Deserialize;
use serde::de::DeserializeOwned;

use super::{AGGREGATORS, POLL_INTERVAL, REACTION_TIME, Site};

/// The PID and configuration counter of each daemon that is up. Equal values mean that it has not changed.
pub(crate) type Counters = BTreeMap<String, (Option<u32>, Option<u64>)>;

/// The state of one daemon, as the simulator reports it.
#[derive(Debug, Clone, Deserialize)]
pub(crate) struct Report {
    name: String,
    /// The number of configured producers.
    pub(crate) producers: usize,
    /// The producers that it collects from.
    pub(crate) collects: Vec<String>,
    /// The number of metric sets that it has from those producers.
    pub(crate) ready_sets: usize,
    /// The number of metric sets that it samples.
    pub(crate) own_sets: usize,
    /// The samples that it has collected since the simulation began.
    pub(crate) samples: u64,
}

/// The simulator's sample loss statistics for one metric set on one aggregator level.
#[derive(Debug, Deserialize)]
pub(crate) struct Gaps {
    pub(crate) sampler: String,
    level: usize,
    pub(crate) samples: usize,
    /// The number of samples that no aggregator collected.
    pub(crate) missed: usize,
    pub(crate) collectors: Vec<String>,
}

pub(crate) type Reports = BTreeMap<String, Report>;

impl Site {
    /// Runs an `ldmsd_sim` subcommand, and returns its standard output.
    pub(crate) fn sim_command(&self, subcommand: &str, arguments: &[&str]) -> String {
        let output =
            self.command(example("ldmsd_sim")).args([subcommand, "--dir", "sim"]).args(arguments).output().unwrap();
        assert!(output.status.success(), "{subcommand} {arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8(output.stdout).unwrap()
    }

    /// The reports on all daemons.
    pub(crate) fn reports(&self) -> Reports {
        let reports: Vec<Report> = serde_json::from_str(&self.sim_command("status", &["--json"])).unwrap();
        reports.into_iter().map(|report| (report.name.clone(), report)).collect()
    }

    /// Returns the sample loss on the first aggregator level since a given time. Samples from the last second are
    /// excluded because they may still be in transit.
    pub(crate) fn gaps_since(&self, since: SystemTime) -> Vec<Gaps> {
        let since_s = since.duration_since(UNIX_EPOCH).unwrap().as_secs_f64();
        let gaps = self.sim_command("gaps", &["--since", &since_s.to_string(), "--margin", "1s", "--json"]);
        let mut gaps: Vec<Gaps> = serde_json::from_str(&gaps).unwrap();
        gaps.retain(|set| set.level == 1);
        assert!(gaps.iter().all(|set| set.samples > 0), "{gaps:?}");
        gaps
    }

    /// Polls the simulator until its reports satisfy `wanted`.
    pub(crate) async fn until(&self, what: &str, wanted: impl Fn(&Reports) -> bool) {
        let deadline = Instant::now() + TIMEOUT;
        loop {
            let reports = self.reports();
            if wanted(&reports) {
                return;
            }
            assert!(
                Instant::now() < deadline,
                "timed out after {TIMEOUT:?} waiting until {what}; reports: {reports:#?}"
            );
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// Waits until each aggregator collects the samplers with these numbers, and `top` has all their metric sets.
    pub(crate) async fn until_placed(&self, wanted: [&[usize]; 3]) {
        let sets: usize = wanted.iter().map(|samplers| 2 * samplers.len()).sum();
        self.until(&format!("the samplers are collected as {wanted:?}"), |reports| {
            let names = |samplers: &[usize]| samplers.iter().map(|n| format!("sampler-{n}-ep")).collect::<Vec<_>>();
            AGGREGATORS.iter().zip(wanted).all(|(name, samplers)| reports[*name].collects == names(samplers))
                && reports["top"].ready_sets == sets
        })
        .await;
    }

    /// Waits until `top` has collected `more` additional samples.
    pub(crate) async fn until_samples(&self, more: u64) {
        let enough = self.reports()["top"].samples + more;
        self.until(&format!("{more} samples have come"), |reports| reports["top"].samples >= enough).await;
    }

    async fn connect(&self, daemon: &str) -> Result<Client, ClientError> {
        let (host, port) = match daemon.split_once('-') {
            Some(("sampler", number)) => (number.parse().unwrap(), 10001),
            Some(("agg", number)) => (20 + number.parse::<u8>().unwrap(), 10101),
            _ => (31, 10201),
        };
        let auth = Auth { domain: "test".into(), method: AuthMethod::None };
        Client::connect(ConnectOptions::new(self.network.address(host), port, auth)).await
    }

    /// Sends a request to a daemon, and parses the JSON response.
    pub(crate) async fn query<T: DeserializeOwned>(&self, daemon: &str, verb: Verb) -> T {
        let response = self.connect(daemon).await.unwrap().request(ldmsd::Command::new(verb)).await.unwrap();
        assert!(response.is_ok(), "{daemon}: {verb:?} {} {}", response.code, response.text());
        response.json().unwrap()
    }

    pub(crate) async fn counters(&self) -> Counters {
        let mut counters = Counters::new();
        for daemon in self.reports().into_keys() {
            let Ok(mut client) = self.connect(&daemon).await else { continue };
            let response = client.request(ldmsd::Command::new(Verb::CfgCntr)).await.unwrap();
            counters.insert(daemon, (client.peer_pid(), response.config_counter()));
        }
        counters
    }

    /// Waits until no daemon has been reconfigured or restarted for [`REACTION_TIME`], and returns the counters.
    pub(crate) async fn until_stable(&self) -> Counters {
        eventually("no daemon is changed any more", TIMEOUT, async || {
            let before = self.counters().await;
            tokio::time::sleep(REACTION_TIME).await;
            (self.counters().await == before).then_some(before)
        })
        .await
    }

    /// Waits until all samplers sample a schema at this interval, according to the update hints of their sets.
    pub(crate) async fn until_sampled_every(&self, schema: &str, interval_ms: u64) {
        eventually(&format!("{schema} is sampled every {interval_ms} ms"), TIMEOUT, async || {
            for sampler in 1..=8 {
                let mut client = self.connect(&format!("sampler-{sampler}")).await.unwrap();
                let directory = client.directory(TIMEOUT).await.unwrap();
                let set = directory.iter().find(|set| set.schema == schema)?;
                set.update_hint.filter(|hint| hint.interval_us == 1000 * interval_ms)?;
            }
            Some(())
        })
        .await;
    }
}
