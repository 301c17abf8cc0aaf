//! Takes every plugin of a real LDMS installation through configure, change and remove, under a real maestro.
//!
//! Each plugin has its own ldmsd. Plugins that need a device, open sockets or run programs are left out. The simulated
//! twin is in `tests/worlds/plugins/reloading.rs`.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use maestro::ldmsd::LdmsVersion;
use maestro::simulation::plugin_facts::{INPUT_FILES, PluginFacts, Trial, TrialResult};
use maestro::simulation::testbed::{RealDaemon, eventually, plugin_libraries, real_ldmsd};
use serde_json::{Value, json};

use crate::site::{Maestro, Site, WITH_ETCD};

/// The commands have ended when no daemon has accepted one for this long.
const QUIET: Duration = Duration::from_secs(15);

/// A real daemon that lists the commands that it accepts.
struct Daemon {
    name: String,
    process: RealDaemon,
    command_log: PathBuf,
}

impl Daemon {
    fn start(site: &Site, name: &str) -> Daemon {
        let command_log = site.path(&format!("{name}.commands"));
        let process = RealDaemon::start(&real_ldmsd(), &["-a", "none", "-L", &format!("2:{}", command_log.display())]);
        Daemon { name: name.to_owned(), process, command_log }
    }

    fn commands(&self) -> Vec<String> {
        std::fs::read_to_string(&self.command_log).unwrap_or_default().lines().map(str::to_owned).collect()
    }

    fn entry(&self) -> Value {
        let endpoint = json!({ "ports": self.process.port(), "maestro_comm": true });
        json!({ "names": self.name, "hosts": "127.0.0.1", "endpoints": [endpoint] })
    }
}

/// A plugin under test, on a daemon of its own.
struct Subject {
    facts: &'static PluginFacts,
    daemon: Daemon,
    /// How many commands the daemon had accepted when the current step began.
    earlier_commands: usize,
}

impl Subject {
    /// Returns the options of variant 1 or 2, which differ in the `component_id` or in the output directory.
    fn options(&self, variant: u32) -> String {
        let data = self.daemon.process.dir().join(format!("data{variant}"));
        std::fs::create_dir_all(&data).unwrap();
        // ldmsd splits options at spaces, which the path of the source tree may have.
        let files = self.daemon.process.dir().join("files");
        if !files.exists() {
            std::os::unix::fs::symlink(INPUT_FILES, &files).unwrap();
        }
        let options = self.facts.options_with(variant, &data).replace(INPUT_FILES, files.to_str().unwrap());
        options.replace("=node", &format!("={}", self.daemon.name))
    }

    /// Returns whether the daemon has accepted a command with this verb and ending for the plugin, in the current step.
    fn got(&self, verb: &str, ending: &str) -> bool {
        let beginning = [verb.to_owned(), format!("name={}", self.facts.library)];
        let commands = self.daemon.commands().split_off(self.earlier_commands);
        commands.iter().any(|line| line.split(' ').take(2).eq(&beginning) && line.trim_end().ends_with(ending))
    }

    /// Returns the consequences that the output of `--diff --json` predicts for the plugin's daemon.
    fn predicted<'d>(&self, diff: &'d Value) -> Vec<&'d str> {
        let changes = diff["changes"].as_array().unwrap().iter();
        let own: Vec<&Value> = changes.filter(|change| change["daemons"]["names"] == *self.daemon.name).collect();
        assert!(!own.is_empty(), "no change is predicted for {}: {diff:#}", self.facts.library);
        own.iter().flat_map(|change| change["consequences"].as_array().unwrap()).filter_map(Value::as_str).collect()
    }
}

struct Cluster {
    subjects: Vec<Subject>,
    /// Samples meminfo for the stores.
    source: Daemon,
    /// Collects from the samplers under test, except on the development branch. There, deleting a set that is being
    /// collected can crash a busy daemon, whatever its plugin.
    aggregator: Daemon,
    version: LdmsVersion,
}

impl Cluster {
    fn start(site: &Site, version: LdmsVersion) -> Cluster {
        let installed = plugin_libraries(&real_ldmsd());
        let is_usable = |facts: &&PluginFacts| {
            let needs_device = matches!(facts.result(Trial::Config), Some(TrialResult::Refused(_)) | None)
                || facts.result(Trial::Sample) == Some(TrialResult::Fatal);
            installed.contains(&facts.library) && !facts.reaches_out && !needs_device
        };
        let start = |facts: &'static PluginFacts| Subject {
            facts,
            daemon: Daemon::start(site, &format!("with_{}", facts.library)),
            earlier_commands: 0,
        };
        let subjects = PluginFacts::all(version).iter().filter(is_usable).map(start).collect();
        Cluster {
            subjects,
            source: Daemon::start(site, "source"),
            aggregator: Daemon::start(site, "aggregator"),
            version,
        }
    }

    fn daemons(&self) -> impl Iterator<Item = &Daemon> {
        self.subjects.iter().map(|subject| &subject.daemon).chain([&self.source, &self.aggregator])
    }

    /// Returns the cluster configuration with one variant of each plugin, or without the plugins.
    fn configuration(&self, variant: Option<u32>) -> Value {
        let collect = |aggregator: &str, peers: &[&str]| {
            let peers = json!({ "daemons": peers.join(","), "reconnect": "1s", "updaters": [{ "interval": "1s" }] });
            json!({ "daemons": aggregator, "peers": [peers] })
        };
        let mut plugins = json!({
            "base": { "name": "meminfo", "interval": "1s" },
            "other_base": { "name": "vmstat", "interval": "1s" },
        });
        let mut samplers = vec![json!({ "daemons": "source", "plugins": ["base"] })];
        let (mut aggregators, mut collected, mut stores) = (Vec::new(), Vec::new(), json!({}));
        for subject in &self.subjects {
            let (library, daemon) = (subject.facts.library.as_str(), subject.daemon.name.as_str());
            let key = variant.map(|_| library);
            if let Some(variant) = variant {
                plugins[library] = json!({ "config": subject.options(variant) });
                if subject.facts.options.contains("instance=") {
                    plugins[library]["interval"] = json!("1s");
                }
            }
            if !subject.facts.takes_policies() {
                let base = if library == "meminfo" { "other_base" } else { "base" };
                let keys: Vec<&str> = key.into_iter().chain([base]).collect();
                samplers.push(json!({ "daemons": daemon, "plugins": keys }));
                collected.push(daemon);
                continue;
            }
            aggregators.push(collect(daemon, &["source"]));
            if key.is_some() {
                // store_slurm takes no other schema, so it gets no rows.
                let schema = if library == "store_slurm" { "mt-slurm" } else { "meminfo" };
                stores[library] = json!({ "daemons": daemon, "plugin": library, "container": "c", "schema": schema });
            }
        }
        aggregators
            .push(collect("aggregator", if self.version == LdmsVersion::Main { &["source"] } else { &collected }));
        let daemons: Vec<Value> = self.daemons().map(Daemon::entry).collect();
        json!({ "daemons": daemons, "aggregators": aggregators, "samplers": samplers, "plugins": plugins, "stores": stores })
    }

    /// Loads a configuration, waits until the commands end, and checks that all daemons work. Returns what `--diff`
    /// had predicted.
    async fn apply(&mut self, site: &Site, maestro: &Maestro, variant: Option<u32>) -> Value {
        for subject in &mut self.subjects {
            subject.earlier_commands = subject.daemon.commands().len();
        }
        site.write_text("cluster.yaml", &format!("{:#}", self.configuration(variant)));
        let diff = site.ctrl_json("--cluster etcd.yaml --ldms_config cluster.yaml --diff --json");
        site.ctrl_ok("--cluster etcd.yaml --ldms_config cluster.yaml --max-removed 100");

        let (mut count, mut since) = (0, Instant::now());
        eventually("the commands end", 10 * QUIET, async || {
            let current: usize = self.daemons().map(|daemon| daemon.commands().len()).sum();
            if current != count {
                (count, since) = (current, Instant::now());
            }
            (since.elapsed() > QUIET).then_some(())
        })
        .await;

        for Subject { daemon, .. } in &mut self.subjects {
            assert!(daemon.process.is_running(), "{} has died after {:#?}", daemon.name, daemon.commands());
        }
        assert!(self.aggregator.process.is_running(), "{}", self.aggregator.process.log());
        let status = maestro.status().await.unwrap_or_else(|error| panic!("{error}: {}", maestro.log()));
        assert_eq!(status.refusals, [], "{}", maestro.log());
        for code in ["SAMPLER_DOWN", "AGGREGATOR_DOWN", "COMMAND_INEFFECTIVE"] {
            assert_eq!(maestro.count_in_log(code), 0, "{}", maestro.log());
        }
        diff
    }
}

/// Returns whether the consequences of a change let it take effect without a restart of the ldmsd.
fn takes_effect(consequences: &[&str], version: LdmsVersion) -> bool {
    let has = |consequence| consequences.contains(&consequence);
    let needs_restart = if version == LdmsVersion::V44 {
        has("restart_required_on_4_4") || (has("restart_required") && !has("applied_on_4_4"))
    } else {
        has("restart_required")
    };
    let is_withheld = match version {
        LdmsVersion::V44 => has("withheld_on_4_4"),
        LdmsVersion::V45 => has("withheld_on_4_5"),
        LdmsVersion::Main => false,
    };
    !needs_restart && !is_withheld && !has("withheld")
}

#[tokio::test]
#[ignore = "needs an ldmsd: set MAESTRO_TEST_LDMSD"]
async fn every_plugin_is_configured_changed_and_removed_as_predicted() {
    let version = RealDaemon::version(&real_ldmsd()).await;
    let site = Site::without_daemons();
    let _etcd = site.start_etcd().await;
    let mut cluster = Cluster::start(&site, version);
    site.write_text("cluster.yaml", &cluster.configuration(None).to_string());
    site.ctrl_ok("--cluster etcd.yaml --ldms_config cluster.yaml");
    let maestro = site.maestro(&WITH_ETCD);
    cluster.apply(&site, &maestro, None).await;

    let mut mispredicted = Vec::new();
    for variant in [1, 2] {
        let diff = cluster.apply(&site, &maestro, Some(variant)).await;
        for subject in &cluster.subjects {
            let predicted = subject.predicted(&diff);
            if subject.got("config", &subject.options(variant)) != takes_effect(&predicted, version) {
                mispredicted.push(format!("variant {variant}: {predicted:?}, {:#?}", subject.daemon.commands()));
            }
        }
    }
    let diff = cluster.apply(&site, &maestro, None).await;
    for subject in cluster.subjects.iter().filter(|subject| subject.facts.works(Trial::Config)) {
        let predicted = subject.predicted(&diff);
        let removal = if subject.facts.takes_policies() { "strgp_del" } else { "term" };
        if !subject.got(removal, "") && !predicted.contains(&"plugin_stays_loaded") {
            mispredicted.push(format!("removal: {predicted:?}, {:#?}", subject.daemon.commands()));
        }
    }
    assert!(mispredicted.is_empty(), "{}", mispredicted.join("\n"));
}
