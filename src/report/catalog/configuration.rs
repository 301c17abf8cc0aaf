//! Conditions about the source of the cluster configuration, and changes that are not in effect.

use std::fmt;
use std::path::PathBuf;

use super::declare::conditions;
use super::wording::{list, plural};
use crate::config::model::Removal;
use crate::report::{Condition, Impact};
use crate::util::NameSet;
use crate::util::printable::shell_quoted;
use crate::util::words::{are, capitalize};

const PREVIOUS_STAYS: &str = "maestro is still using the previous configuration.";

/// Where maestro reads the cluster configuration.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ConfigOrigin {
    File(PathBuf),
    Etcd {
        prefix: String,
        /// The options with which `maestro_ctrl` selects the cluster, each after a space.
        selector: String,
    },
}

fn in_etcd(prefix: &str) -> String {
    format!("the configuration of `{prefix}` in etcd")
}

impl fmt::Display for ConfigOrigin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ConfigOrigin::File(path) => path.display().fmt(f),
            ConfigOrigin::Etcd { prefix, .. } => f.write_str(&in_etcd(prefix)),
        }
    }
}

conditions! {
    /// maestro is running, but has no cluster configuration.
    CONFIG_MISSING = ConfigMissing {
        /// As in [`ConfigOrigin::Etcd`].
        selector: String,
    } => {
        Condition::new(Impact::Unmanaged, "maestro is waiting for a configuration")
            .advice(format!("Load one with `maestro_ctrl load FILE{selector}`."))
            .resolution("a configuration has been loaded")
    }

    /// The YAML file has errors, and maestro has an earlier configuration from it. Only the log shows the errors
    /// themselves, because they quote the file, which may contain secrets.
    CONFIG_INVALID = FileInvalid { path: PathBuf, errors: usize, first_line: usize } => {
        let path = path.display();
        let errors = if *errors == 1 { "an error".to_owned() } else { format!("{errors} errors, the first") };
        Condition::warning(format!("{path} has {errors} at line {first_line}"))
            .advice(format!(
                "{PREVIOUS_STAYS} Run `maestro_ctrl check {}` for details, and fix the file.",
                shell_quoted(&path)
            ))
            .resolution(format!("{path} is valid again"))
    }

    /// The configuration in etcd has changed while maestro is running, and is not valid.
    CONFIG_INVALID = StoredConfigInvalid { prefix: String, selector: String, error: String } => {
        let origin = in_etcd(prefix);
        Condition::warning(format!("{origin} is invalid: {error}"))
            .advice(format!("{PREVIOUS_STAYS} Load a valid YAML file with `maestro_ctrl load FILE{selector}`."))
            .resolution(format!("{origin} is valid again"))
    }

    /// The YAML file is unreadable, and maestro has an earlier configuration from it.
    CONFIG_UNREADABLE = FileUnreadable {
        path: PathBuf,
        /// A message with the path of the file and the error of the operating system.
        reason: String,
    } => {
        Condition::warning(reason)
            .advice(format!("{PREVIOUS_STAYS} Restore the file, or fix its permissions."))
            .resolution(format!("{} is readable again", path.display()))
    }

    /// etcd is responding, but the configuration has been deleted, is incomplete or cannot be read. maestro has a
    /// configuration from before, or has started from its local copy.
    CONFIG_UNREADABLE = StoredConfigUnreadable { prefix: String, reason: String } => {
        let origin = in_etcd(prefix);
        Condition::warning(format!("cannot read {origin}"))
            .advice(format!("{}. {PREVIOUS_STAYS}", capitalize(reason)))
            .resolution(format!("{origin} is readable again"))
    }

    /// A new configuration removes more than `--max-removed` allows, and has not been confirmed.
    CONFIG_HELD_BACK = ConfigHeldBack { origin: ConfigOrigin, removal: Removal, pid: u32 } => {
        let confirm = match origin {
            ConfigOrigin::File(_) => format!("run `kill -HUP {pid}` on maestro's host"),
            ConfigOrigin::Etcd { selector, .. } => format!("run `maestro_ctrl load FILE{selector} --max-removed 100`"),
        };
        Condition::warning(format!("a change to {origin} is held back because it would remove {removal}"))
            .advice(format!("{PREVIOUS_STAYS} To apply the change, {confirm}. Otherwise, revert the change."))
            .resolution(format!("the change to {origin} is no longer held back"))
    }

    /// A new configuration has changed the host, port or authentication of daemons, and they do not accept a connection
    /// with the new settings yet. The rest of the change is in effect.
    ADDRESS_CHANGE_PENDING = AddressChangePending {
        daemons: NameSet,
        /// The new address of the first daemon, as `HOST:PORT`.
        address: String,
    } => {
        let count = daemons.len();
        let place = plural(count, "its newly configured address", "their newly configured addresses, such as");
        Condition::warning(format!("{} {} not responding at {place} {address}", list(daemons), are(count)))
            .advice(format!(
                "Collection continues with the previous address and authentication. Fix `hosts`, `ports` or `auth` in \
                 the YAML file, or restart {} with the new settings.",
                plural(count, "the ldmsd", "the ldmsds")
            ))
            .resolution("no change of address or authentication is pending any more")
            .affecting(daemons)
    }
}
