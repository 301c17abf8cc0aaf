//! The ways in which store plugins differ, and in which they crash ldmsd ([`crate::ldmsd::operations::stores`]).

use std::collections::{BTreeMap, BTreeSet};

use super::plugins::Plugin;
use super::request::errno;
use super::{Action, Daemon, LdmsVersion};
use crate::ldmsd::codec::Counter;
use crate::simulation::plugin_facts::{PluginFacts, Trial, TrialResult};

const KAFKA: &str = "store_kafka";

/// What store plugins leave behind in the process, even after they are unloaded.
#[derive(Debug, Default)]
pub(super) struct StoreResidue {
    /// The names of the loaded plugin instances that a storage policy has used.
    used: BTreeSet<String>,
    /// The names of the plugin instances that were unloaded after a storage policy had used them.
    undestroyed: BTreeSet<String>,
    /// `store_kafka` has its settings, which all its plugin instances share. A failed `config` leaves the defaults.
    has_kafka_settings: bool,
    /// The instances of `store_csv` that have rejected their rollover. From 4.5 on, they lack the index of their files.
    pub(super) half_configured: BTreeSet<String>,
    /// The instances of `store_csv` that have accepted a value with which they cannot open a file.
    pub(super) opens_no_file: BTreeSet<String>,
    /// The options that `store_csv` has for single files, by instance, container and schema.
    file_options: BTreeMap<[String; 3], String>,
    /// The bytes of the rows that `store_csv` has written.
    pub(super) written_bytes: u64,
    /// The destinations of the policies that have been stopped.
    closed: BTreeSet<Destination>,
}

/// A library, a container and a schema.
type Destination = (&'static str, String, String);

/// How a storage policy passes a sample to its plugin.
pub(super) struct Row<'a> {
    pub(super) container: &'a str,
    pub(super) schema: &'a str,
    pub(super) is_decomposed: bool,
    pub(super) is_flushed: bool,
}

impl StoreResidue {
    pub(super) fn record_stop(&mut self, library: &'static str, container: &str, schema: &str) {
        self.closed.insert((library, container.to_owned(), schema.to_owned()));
    }

    pub(super) fn expands_arrays(&self, instance: &str, container: &str, schema: &str) -> bool {
        let mut files = self.file_options.iter();
        !files.any(|(file, options)| *file == [instance, container, schema] && options.contains("expand_array=false"))
    }

    pub(super) fn record_use(&mut self, instance: &str) {
        self.used.insert(instance.to_owned());
    }
}

impl Daemon {
    /// Returns what a lookup of a set of `dstat` reads from `wchar`. The C library writes blocks of 4 kB.
    pub fn written_bytes(&self, set: &str, now_us: u64) -> Option<Counter> {
        let mut own = self.plugins.values().filter(|plugin| plugin.library_name() == "dstat").flat_map(Plugin::sets);
        own.find(|own| own.instance == set)?;
        let sampled_us = self.directory_sets(now_us).into_iter().find(|listed| listed.instance == set)?.sampled_us;
        Some(Counter { sampled_us, value: self.store_residue.written_bytes / 4_096 * 4_096 })
    }

    /// Applies `config` to a store plugin. Returns the error code if the plugin rejects it.
    pub(super) fn configure_store(&mut self, instance: &str, library: &str, options: &str) -> Result<(), i32> {
        if library == "store_csv" {
            self.check_csv_options(instance, options)?;
        }
        if library == KAFKA && std::mem::replace(&mut self.store_residue.has_kafka_settings, true) {
            return Err(errno::EINVAL);
        }
        let mut paths = options.split_whitespace().filter_map(|word| word.strip_prefix("path="));
        if paths.any(|path| self.conditions.missing_files.contains(path)) { Err(errno::ENOENT) } else { Ok(()) }
    }

    /// Imitates some typical mistakes, such as the misspelled option `bufer`, and a `rolltype` without a usable `rollover`.
    fn check_csv_options(&mut self, instance: &str, options: &str) -> Result<(), i32> {
        let value = |key| options.split_whitespace().find_map(|word| word.strip_prefix(key));
        if value("bufer=").is_some() {
            if self.store_residue.undestroyed.contains(instance) {
                self.actions.push(Action::Exit { reason: "a reloaded store_csv got an unknown option" });
            }
            return Err(errno::EINVAL);
        }
        if self.store_residue.half_configured.contains(instance) {
            return Err(errno::EINVAL);
        }
        if let Some((container, schema)) = value("container=").zip(value("schema=")) {
            let file = [instance, container, schema].map(str::to_owned);
            if self.store_residue.file_options.contains_key(&file) {
                return Err(errno::EEXIST);
            }
            self.store_residue.file_options.insert(file, options.to_owned());
        }
        if value("rolltype=").is_some() && value("rollover=").is_none_or(|text| text.parse::<i32>().is_err()) {
            if self.imitation != LdmsVersion::V44 {
                self.store_residue.half_configured.insert(instance.to_owned());
            }
            return Err(errno::EINVAL);
        }
        if value("rolltype=") == Some("5") && value("rollagain=").is_none() {
            self.actions.push(Action::Exit { reason: "store_csv got rolltype=5 without rollagain" });
        }
        let is_no_number = |option| value(option).is_some_and(|text| text.parse::<u32>().is_err());
        if ["create_perm=", "create_uid="].into_iter().any(is_no_number) {
            self.store_residue.opens_no_file.insert(instance.to_owned());
        }
        Ok(())
    }

    pub(super) fn unload_store(&mut self, instance: &str, library: &str) {
        let residue = &mut self.store_residue;
        residue.opens_no_file.remove(instance);
        residue.file_options.retain(|[own, ..], _| own != instance);
        residue.half_configured.remove(instance);
        if self.imitation == LdmsVersion::V44 {
            residue.closed.retain(|(closed, ..)| *closed != library);
        }
        if residue.used.remove(instance) && self.imitation != LdmsVersion::V44 {
            residue.undestroyed.insert(instance.to_owned());
        } else if residue.undestroyed.contains(instance) {
            self.actions.push(Action::Exit { reason: "an unused store was unloaded after a used one of its name" });
        } else if library == KAFKA {
            residue.has_kafka_settings = false;
        }
    }
}

/// Returns whether a store plugin takes a row, or why the row crashes ldmsd.
pub(super) fn accepts_row(
    residue: &StoreResidue,
    facts: &'static PluginFacts,
    is_configured: bool,
    row: &Row<'_>,
) -> Result<bool, &'static str> {
    let is_fatal = |trial| facts.result(trial) == Some(TrialResult::Fatal);
    // A store that crashes with any row would also have done so in the trial with `flush`.
    if row.is_flushed && is_fatal(Trial::StoreWithFlush) && !is_fatal(Trial::Store) {
        return Err("a store without a flush function was flushed");
    }
    let is_configured = is_configured || (facts.library == KAFKA && residue.has_kafka_settings);
    if !is_configured {
        return if is_fatal(Trial::StoreUnconfigured) { Err("a store got a row before any config") } else { Ok(false) };
    }
    // These two write to `PATH/CONTAINER`. Unlike LDMS 4.4, later versions accept a policy without a container.
    if row.container.is_empty() && ["store_csv", "store_sos"].contains(&facts.library.as_str()) {
        return Ok(false);
    }
    if row.is_decomposed {
        if is_fatal(Trial::StoreDecomposed) {
            return Err("a store got the rows of a decomposition, which it cannot take");
        }
        // The trials cannot see the rows that go to a server.
        return Ok(facts.works(Trial::StoreDecomposed) || facts.reaches_out);
    }
    // The trials store meminfo.
    if is_fatal(Trial::Store) {
        return if row.schema == "meminfo" { Err("a store got a metric set that it cannot read") } else { Ok(true) };
    }
    let destination = || (facts.library.as_str(), row.container.to_owned(), row.schema.to_owned());
    if is_fatal(Trial::ReplacePolicy) && residue.closed.contains(&destination()) {
        return Err("a store opened a destination again that it had closed");
    }
    Ok(true)
}
