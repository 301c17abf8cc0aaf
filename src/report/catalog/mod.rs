//! The catalog of all conditions and events, with their codes, severities and texts.
//!
//! Each entry declares a struct with the typed details, and builds the report from them:
//!
//! ```text
//! conditions! {
//!     /// The disk of a store is full.
//!     DISK_FULL = DiskFull { path: PathBuf } => {
//!         Condition::critical(0, format!("{} is full", path.display()))
//!             .advice("Rows are being lost. Free some space.")
//!             .resolution(format!("{} has free space again", path.display()))
//!             .object(path.display())
//!     }
//! }
//! ```
//!
//! The code that detects the condition calls `recorder.raise(DiskFull { path })`. Several entries may share a code, and
//! an event that starts or ends a condition has the code of that condition. Every code needs a row in
//! `meanings.rs`, and a section in the guide.
//!
//! Codes are a public interface. An entry states its [`super::Impact`], from which its severity follows. Its object is
//! public too, because it is part of the `key` and of the stored notification state.

pub mod balancing;
pub mod collection;
pub mod configuration;
pub mod daemon_settings;
pub mod daemons;
mod declare;
pub mod etcd;
pub mod events;
pub mod host;
pub mod instances;
mod keys;
pub mod ldms_versions;
pub(crate) mod meaning;
mod meanings;
pub mod metric_sets;
pub mod notifier;
pub mod plugins;
mod reasons;
pub mod storage;
mod wording;

use std::collections::BTreeSet;

use super::code::Code;

/// Returns the codes of all conditions.
pub fn condition_codes() -> BTreeSet<Code> {
    let areas = [
        balancing::CODES,
        collection::CODES,
        configuration::CODES,
        daemon_settings::CODES,
        daemons::CODES,
        etcd::CODES,
        host::CODES,
        instances::CODES,
        ldms_versions::CODES,
        metric_sets::CODES,
        notifier::CODES,
        plugins::CODES,
        storage::CODES,
    ];
    areas.into_iter().flatten().cloned().collect()
}

/// Returns the codes that only events have.
pub fn event_codes() -> BTreeSet<Code> {
    let conditions = condition_codes();
    events::codes().filter(|code| !conditions.contains(code)).collect()
}
