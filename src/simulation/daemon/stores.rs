//! The ways in which store plugins differ, and in which they crash ldmsd ([`crate::ldmsd::operations::stores`]).
//!
//! The simulator does not read maestro's own table of stores, so that an error in that table fails a test.

use std::collections::BTreeSet;

use super::request::errno;
use super::{Action, Daemon, LdmsVersion};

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
}

impl StoreResidue {
    pub(super) fn record_use(&mut self, instance: &str) {
        self.used.insert(instance.to_owned());
    }
}

impl Daemon {
    /// Applies `config` to a store plugin. Returns the error code if the plugin rejects it.
    pub(super) fn configure_store(&mut self, library: &str, options: &str) -> Result<(), i32> {
        if library == KAFKA && std::mem::replace(&mut self.store_residue.has_kafka_settings, true) {
            return Err(errno::EINVAL);
        }
        let mut paths = options.split_whitespace().filter_map(|word| word.strip_prefix("path="));
        if paths.any(|path| self.conditions.missing_files.contains(path)) { Err(errno::ENOENT) } else { Ok(()) }
    }

    pub(super) fn unload_store(&mut self, instance: &str, library: &str) {
        let residue = &mut self.store_residue;
        if residue.used.remove(instance) && self.imitation != LdmsVersion::V44 {
            residue.undestroyed.insert(instance.to_owned());
        } else if residue.undestroyed.contains(instance) {
            self.actions.push(Action::Exit { reason: "an unused store was unloaded after a used one of its name" });
        } else if library == KAFKA {
            residue.has_kafka_settings = false;
        }
    }
}

/// Returns whether a store plugin takes a row, or why the row crashes ldmsd. `flushes` applies only to a policy without
/// a decomposition.
pub(super) fn accepts_row(
    residue: &StoreResidue,
    library: &str,
    is_configured: bool,
    flushes: bool,
) -> Result<bool, &'static str> {
    match library {
        KAFKA if residue.has_kafka_settings => Ok(true),
        KAFKA => Err("store_kafka got a row before any config"),
        "store_influx" if flushes => Err("store_influx was flushed"),
        _ => Ok(is_configured),
    }
}
