//! The trials of one plugin.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use maestro::ldmsd::Verb;
use maestro::simulation::plugin_facts::{INPUT_FILES, PluginFacts, Trial, TrialResult};
use maestro::simulation::testbed::FreePort;

use crate::recipes;
use crate::subject::{Step, Subject};

/// Enough for several samples at the interval of 100 ms.
const SAMPLING_TIME: Duration = Duration::from_secs(1);
/// An aggregator needs up to a second to connect, and does not update a new set for another second.
const STORING_TIME: Duration = Duration::from_secs(4);
/// A thread that an unloaded plugin has left behind crashes the daemon only when it next wakes.
const CLEANUP_TIME: Duration = Duration::from_secs(12);

/// What all trials share.
pub(crate) struct Lab {
    program: PathBuf,
    /// A sampler of meminfo, from which the stores get their rows.
    source: Subject,
    /// The address of the server that does not exist.
    closed_port: FreePort,
}

impl Lab {
    pub(crate) async fn start(program: PathBuf) -> Lab {
        let mut source = Subject::start(&program).await;
        let config = "config name=meminfo producer=source instance=source/meminfo component_id=1";
        let started = source.send_all(&["load name=meminfo", config, "start name=meminfo interval=100000"]).await;
        started.expect("the installation has the meminfo plugin");
        Lab { program, source, closed_port: FreePort::reserve() }
    }

    /// Returns `None` if the library is not a plugin.
    pub(crate) async fn measure(&self, library: &str) -> Option<PluginFacts> {
        let mut facts = self.identify(library).await?;
        for trial in [Trial::LoadTwice, Trial::Rename] {
            if self.source.has_instances() {
                self.record(&mut facts, trial).await;
            }
        }
        if recipes::is_only_loaded(library) {
            return Some(facts);
        }
        self.record(&mut facts, Trial::UnloadUnconfigured).await;
        self.record(&mut facts, Trial::Config).await;
        if !facts.works(Trial::Config) {
            return Some(facts);
        }
        self.record_required_options(&mut facts).await;
        self.record(&mut facts, Trial::ConfigAfterRefusal).await;
        self.record(&mut facts, Trial::ConfigTwice).await;
        if facts.options.contains("component_id=") {
            self.record(&mut facts, Trial::ConfigWithEmptyId).await;
        }
        if facts.takes_policies() {
            for trial in [Trial::Store, Trial::StoreDecomposed, Trial::StoreWithFlush, Trial::StoreUnconfigured] {
                self.record(&mut facts, trial).await;
            }
        } else if facts.kind == "sampler" {
            self.record(&mut facts, Trial::Sample).await;
        }
        if facts.works(Trial::Store) {
            self.record(&mut facts, Trial::ReplacePolicy).await;
        }
        if facts.works(Trial::Sample) {
            self.record(&mut facts, Trial::ListSets).await;
        }
        self.record(&mut facts, Trial::Unload).await;
        self.record(&mut facts, Trial::Reload).await;
        Some(facts)
    }

    async fn identify(&self, library: &str) -> Option<PluginFacts> {
        let mut subject = Subject::start(&self.program).await;
        subject.send(&format!("load name={library}")).await.ok()?;
        let listed = subject.list(Verb::PlugnStatus).await.ok()?.pop()?;
        Some(PluginFacts {
            library: library.to_owned(),
            kind: listed["type"].as_str()?.split('[').next()?.to_owned(),
            listed_as: listed["name"].as_str().filter(|name| *name != library).map(str::to_owned),
            options: recipes::options(library),
            reaches_out: recipes::sends_rows(library) || recipes::is_only_loaded(library),
            ..PluginFacts::default()
        })
    }

    async fn record(&self, facts: &mut PluginFacts, trial: Trial) {
        let result = self.run(facts, trial).await;
        facts.trials.insert(trial, result);
    }

    async fn record_required_options(&self, facts: &mut PluginFacts) {
        let words: Vec<String> = facts.options.split(' ').map(str::to_owned).collect();
        for word in &words {
            // ldmsd itself refuses a `config` without any option.
            let options = facts.options.replace(word, if words.len() == 1 { "placeholder=1" } else { "" });
            let result = self.run(&PluginFacts { options, ..facts.clone() }, Trial::Config).await;
            if result != TrialResult::Works {
                facts.without.insert(word.split('=').next().unwrap_or_default().to_owned(), result);
            }
        }
    }

    async fn run(&self, facts: &PluginFacts, trial: Trial) -> TrialResult {
        let mut run = Run { lab: self, facts, subject: Subject::start(&self.program).await };
        match run.perform(trial).await {
            Ok(true) => TrialResult::Works,
            Ok(false) => TrialResult::NoEffect,
            Err(failure) => failure,
        }
    }
}

/// One trial in progress.
struct Run<'a> {
    lab: &'a Lab,
    facts: &'a PluginFacts,
    subject: Subject,
}

impl Run<'_> {
    /// Returns whether the commands of the trial have had their effect.
    async fn perform(&mut self, trial: Trial) -> Step<bool> {
        if trial != Trial::Rename {
            self.send("load").await?;
        }
        match trial {
            Trial::LoadTwice => return self.load_other().await.map(|instances| instances == 2),
            Trial::Rename => return self.load_other().await.map(|instances| instances == 1),
            Trial::UnloadUnconfigured => {
                self.send("term").await?;
                self.subject.run_for(CLEANUP_TIME).await?;
            }
            Trial::Config => self.configure("").await?,
            Trial::ConfigWithEmptyId => {
                let options = self.options().replace("component_id=1", "component_id=");
                self.send(&format!("config {options}")).await?;
            }
            Trial::ConfigAfterRefusal => {
                if self.configure("no_such_option=1").await.is_err() {
                    self.configure("").await?;
                }
            }
            Trial::ConfigTwice => {
                self.configure("").await?;
                self.configure("").await?;
            }
            Trial::Sample => return self.sample().await,
            Trial::ListSets => {
                self.sample().await?;
                let plugins = self.subject.list(Verb::PlugnSets).await?;
                return Ok(plugins
                    .iter()
                    .any(|entry| entry["plugin"] == self.facts.library && entry["sets"][0].is_string()));
            }
            Trial::Unload => {
                self.use_and_unload().await?;
                self.subject.run_for(CLEANUP_TIME).await?;
            }
            Trial::Reload => return self.reload().await,
            Trial::Store => return self.configure_and_store("").await,
            Trial::StoreDecomposed => {
                return self.configure_and_store(&format!("decomposition={INPUT_FILES}/rows.json")).await;
            }
            Trial::StoreWithFlush => return self.configure_and_store("flush=100ms").await,
            Trial::StoreUnconfigured if self.facts.library.contains("kafka") => {
                return self.store(&format!("decomposition={INPUT_FILES}/rows.json")).await;
            }
            // Without a `path`, some stores create their container in `/`.
            Trial::StoreUnconfigured => return self.store("container=dev/null/c").await,
            Trial::ReplacePolicy => {
                self.configure_and_store("").await?;
                self.remove_policy().await?;
                self.add_policy("").await?;
                self.subject.run_for(SAMPLING_TIME).await?;
                self.remove_policy().await?;
            }
        }
        self.subject.run_for(Duration::ZERO).await?;
        Ok(true)
    }

    /// Sends a command, such as `start interval=1s`, to the plugin.
    async fn send(&mut self, line: &str) -> Step<()> {
        self.subject.send(&format!("{line} name={}", self.facts.library)).await.map(drop)
    }

    /// Loads an instance under another name, and returns the number of instances.
    async fn load_other(&mut self) -> Step<usize> {
        // The code of a refusal is whatever `errno` happens to hold.
        let _ = self.subject.send(&format!("load name=other plugin={}", self.facts.library)).await;
        Ok(self.subject.list(Verb::PlugnStatus).await?.len())
    }

    fn options(&self) -> String {
        self.facts.options_with(1, &self.subject.data())
    }

    async fn configure(&mut self, more: &str) -> Step<()> {
        self.send(&format!("config {} {more}", self.options())).await
    }

    /// Configures and starts a sampler. Returns whether it has metric sets.
    async fn sample(&mut self) -> Step<bool> {
        self.configure("").await?;
        self.send("start interval=100000").await?;
        self.subject.run_for(SAMPLING_TIME).await?;
        self.subject.has_sets().await
    }

    /// Returns whether the plugin can be started without crashing the daemon.
    fn is_startable(&self) -> bool {
        self.facts.result(Trial::Sample).is_some_and(|result| result != TrialResult::Fatal)
    }

    async fn use_and_unload(&mut self) -> Step<()> {
        if self.is_startable() {
            self.sample().await?;
            // A sampler that has failed has stopped already.
            let _ = self.send("stop").await;
        } else if self.facts.works(Trial::Store) {
            self.configure_and_store("").await?;
            self.remove_policy().await?;
        } else {
            self.configure("").await?;
            if self.facts.takes_policies() {
                self.add_policy("").await?;
                self.remove_policy().await?;
            }
        }
        self.send("term").await
    }

    async fn reload(&mut self) -> Step<bool> {
        self.use_and_unload().await?;
        self.send("load").await?;
        if self.is_startable() {
            return Ok(self.sample().await? || !self.facts.works(Trial::Sample));
        }
        // A store must also work with a new directory.
        fs::rename(self.subject.data(), self.subject.data().with_extension("old")).expect("the directory exists");
        fs::create_dir(self.subject.data()).expect("a new directory");
        self.configure("").await?;
        if self.facts.takes_policies() {
            self.add_policy("").await?;
        }
        self.subject.run_for(SAMPLING_TIME).await?;
        if self.facts.works(Trial::Store) {
            self.remove_policy().await?;
            return Ok(self.has_written());
        }
        Ok(true)
    }

    async fn configure_and_store(&mut self, policy_options: &str) -> Step<bool> {
        self.configure("").await?;
        self.store(policy_options).await
    }

    /// Passes samples of meminfo to a store. Returns whether it has written a file.
    async fn store(&mut self, policy_options: &str) -> Step<bool> {
        self.add_policy(policy_options).await?;
        let port = self.lab.source.port();
        let collection = [
            &format!("prdcr_add name=source host=127.0.0.1 port={port} xprt=sock type=active reconnect=100000"),
            "prdcr_start_regex regex=source",
            "updtr_add name=all interval=100000",
            "updtr_prdcr_add name=all regex=source",
            "updtr_start name=all",
        ];
        self.subject.send_all(&collection).await?;
        self.subject.run_for(STORING_TIME).await?;
        Ok(self.has_written())
    }

    /// Returns whether the store has written anything. A store that buffers its rows has only created its files.
    fn has_written(&self) -> bool {
        has_content(&self.subject.data()) || self.subject.data().join("c/meminfo").exists()
    }

    async fn add_policy(&mut self, options: &str) -> Step<()> {
        let library = &self.facts.library;
        let container = if library.contains("kafka") { self.lab.closed_port.endpoint() } else { "c".to_owned() };
        let container = if options.contains("container=") { String::new() } else { format!("container={container}") };
        let add = format!("strgp_add name=policy plugin={library} {container} schema=meminfo {options}");
        self.subject.send_all(&[&add, "strgp_start name=policy"]).await
    }

    async fn remove_policy(&mut self) -> Step<()> {
        self.subject.send_all(&["strgp_stop name=policy", "strgp_del name=policy"]).await
    }
}

/// Returns whether a directory has a file that is not empty, at any depth.
fn has_content(path: &Path) -> bool {
    match fs::read_dir(path) {
        Ok(entries) => entries.flatten().any(|entry| has_content(&entry.path())),
        Err(_) => fs::metadata(path).is_ok_and(|file| file.len() > 0),
    }
}
