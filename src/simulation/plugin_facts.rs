//! What each plugin did on real daemons. The example `plugin_facts` measures it, and `tests/fixtures/plugins` has the
//! results, with one line of JSON for each plugin.
//!
//! Simulated plugins behave as these facts say. They never read maestro's own table of plugins, so that an error in
//! that table fails a test.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::LazyLock;

use serde::{Deserialize, Serialize};

use crate::ldmsd::LdmsVersion;

/// The measured behavior of one plugin library on one LDMS version.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct PluginFacts {
    pub library: String,
    /// The type in `plugn_status`, without the `[M]` or `[S]` of LDMS 4.5: `sampler`, `store` or `other`.
    pub kind: String,
    /// The name in `plugn_status`, if it is not that of the library.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub listed_as: Option<String>,
    /// The options of `config` in the trials, with the placeholders of [`PluginFacts::options_with`].
    pub options: String,
    /// Whether the plugin opens sockets or runs programs.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub reaches_out: bool,
    /// A trial is absent if it does not apply, or if it needs another one that has failed.
    pub trials: BTreeMap<Trial, TrialResult>,
    /// The options without which `config` fails, each with the failure.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub without: BTreeMap<String, TrialResult>,
}

/// A sequence of commands that is tried on a new daemon.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Trial {
    /// Load a second instance.
    LoadTwice,
    /// Load an instance whose name is not that of the library.
    Rename,
    /// Send `term` before any `config`.
    UnloadUnconfigured,
    Config,
    /// Configure with `component_id=`, as an unset variable leaves it.
    ConfigWithEmptyId,
    /// Send an option that no plugin knows, and then the right `config` if that was refused.
    ConfigAfterRefusal,
    /// Send the same `config` twice.
    ConfigTwice,
    /// Start a sampler. It has no effect if no metric set appears.
    Sample,
    /// Ask `plugn_sets` for the metric sets of a sampler that has some.
    ListSets,
    /// Run the plugin, and unload it.
    Unload,
    /// Run the plugin, unload it, and run it again.
    Reload,
    /// Store meminfo. It has no effect if no file is written.
    Store,
    StoreDecomposed,
    StoreWithFlush,
    /// Store with a plugin that has had no `config`.
    StoreUnconfigured,
    /// Store, re-create the storage policy, and store again.
    ReplacePolicy,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum TrialResult {
    Works,
    /// All commands are accepted, but do not do their job.
    NoEffect,
    /// `load` is refused with this code.
    LoadRefused(i32),
    /// Another command is refused with this code.
    Refused(i32),
    /// The daemon crashes or stops responding.
    Fatal,
}

impl PluginFacts {
    /// Returns the facts of all plugins that were measured on a version, ordered by library.
    pub fn all(version: LdmsVersion) -> &'static [PluginFacts] {
        static V44: LazyLock<Vec<PluginFacts>> =
            LazyLock::new(|| parse(include_str!("../../tests/fixtures/plugins/4.4.jsonl")));
        static V45: LazyLock<Vec<PluginFacts>> =
            LazyLock::new(|| parse(include_str!("../../tests/fixtures/plugins/4.5.jsonl")));
        static MAIN: LazyLock<Vec<PluginFacts>> =
            LazyLock::new(|| parse(include_str!("../../tests/fixtures/plugins/main.jsonl")));
        match version {
            LdmsVersion::V44 => &V44,
            LdmsVersion::V45 => &V45,
            LdmsVersion::Main => &MAIN,
        }
    }

    pub fn of(library: &str, version: LdmsVersion) -> Option<&'static PluginFacts> {
        PluginFacts::all(version).iter().find(|facts| facts.library == library)
    }

    pub fn result(&self, trial: Trial) -> Option<TrialResult> {
        self.trials.get(&trial).copied()
    }

    pub fn works(&self, trial: Trial) -> bool {
        self.result(trial) == Some(TrialResult::Works)
    }

    /// Returns whether the plugin was tried with storage policies.
    pub fn takes_policies(&self) -> bool {
        self.library.starts_with("store_")
    }

    /// Returns the options with `@id` replaced by a number, `@data` by a directory for the plugin's output, and
    /// `@files` by the directory of the input files that some plugins need.
    pub fn options_with(&self, id: u32, data: &Path) -> String {
        self.options
            .replace("@id", &id.to_string())
            .replace("@data", &data.to_string_lossy())
            .replace("@files", INPUT_FILES)
    }
}

/// The directory of the files that plugins read in the trials.
pub const INPUT_FILES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/fixtures/plugins/files");

/// Parses a file of `tests/fixtures/plugins`.
#[expect(clippy::expect_used, reason = "a damaged fixture shall fail every test")]
pub fn parse(text: &str) -> Vec<PluginFacts> {
    text.lines().map(|line| serde_json::from_str(line).expect("a line of plugin facts")).collect()
}
