//! Events about the cluster configuration, and the state that maestro saves with it.

use std::path::PathBuf;

use crate::report::ClusterEvent;
use crate::report::catalog::configuration::ConfigOrigin;
use crate::report::catalog::declare::events;
use crate::report::catalog::host::ExemptionKind;
use crate::report::catalog::wording::{list, plural};
use crate::util::NameSet;
use crate::util::printable::shell_quoted;
use crate::util::words::{are, capitalize, pluralize};

/// Adds text from a file below the message. The text is logged, but not put in the event log.
fn with_quoted_lines(text: &str, event: ClusterEvent) -> ClusterEvent {
    ClusterEvent { quoted: text.lines().map(str::to_owned).collect(), ..event }
}

events! {
    /// A new configuration has been applied. The leader reports up to 20 of its effects, the most serious first.
    CONFIG_CHANGE = ConfigChangeEffect {
        /// A line of `maestro_ctrl diff`.
        description: String,
        /// Whether data is no longer collected or stored.
        loses_data: bool,
    } => {
        if *loses_data { ClusterEvent::warning(description) } else { ClusterEvent::info(description) }
    }

    /// A new configuration has more than 20 effects.
    CONFIG_CHANGE = ConfigChangesOmitted { count: usize } => {
        let changes = pluralize(*count, "less important change");
        ClusterEvent::info(format!("{changes} of the new configuration {} not listed", are(*count)))
    }

    /// maestro has read the configuration again, on SIGHUP or after a problem with it, and found nothing to apply.
    CONFIG_UNCHANGED = ConfigUnchanged { origin: ConfigOrigin } => {
        ClusterEvent::info(format!("{origin} matches the active configuration"))
    }

    /// The YAML file has a warning when maestro starts. Only the log has this event.
    CONFIG_WARNING = FileWarning { path: PathBuf, diagnostic: String } => {
        with_quoted_lines(diagnostic, ClusterEvent::warning(format!("warning in {}", path.display())))
    }

    /// The YAML file has changed and has these errors. Only the log has this event.
    CONFIG_INVALID = FileErrors { path: PathBuf, diagnostics: String } => {
        with_quoted_lines(diagnostics, ClusterEvent::warning(format!("cannot apply {} because of the following errors", path.display())))
    }

    /// maestro has started from its local copy, and can now read the configuration from etcd.
    CONFIG_SOURCE_RESTORED = ConfigSourceRestored {} => {
        ClusterEvent::info("maestro is switching from its local copy to the configuration in etcd")
    }

    /// maestro has received SIGHUP, and has read etcd.yaml again.
    ETCD_SETTINGS_RELOADED = EtcdSettingsReloaded { path: PathBuf } => {
        ClusterEvent::info(format!("reloaded {}", path.display()))
            .advice("The settings apply to each new connection to etcd.")
    }

    /// maestro has received SIGHUP, and uses the default etcd address instead of an etcd.yaml.
    ETCD_SETTINGS_NOT_RELOADED = NoEtcdSettings {} => {
        ClusterEvent::info("there is no file to reload, because maestro was started without `--cluster`")
    }

    /// maestro has received SIGHUP, and etcd.yaml is unreadable or invalid.
    ETCD_SETTINGS_NOT_RELOADED = EtcdSettingsInvalid { path: PathBuf, error: String } => {
        let event = ClusterEvent::warning(format!("cannot reload {}", path.display()))
            .advice("maestro is still using the previous etcd settings. Fix the file, and reload maestro again.");
        with_quoted_lines(error, event)
    }

    /// maestro has received SIGHUP, and `maestro_members` in etcd.yaml differs from the list at the start.
    ETCD_SETTINGS_NOT_RELOADED = MembersChanged { path: PathBuf } => {
        ClusterEvent::warning(format!("`maestro_members` has changed in {}", path.display()))
            .advice("Restart maestro to apply the new list.")
    }

    /// maestro has found a damaged checkpoint in the state directory at its start.
    CHECKPOINT_UNREADABLE = CheckpointDamaged {
        directory: PathBuf,
        /// Where the damaged file has been saved, or why it could not be saved.
        backup: Result<PathBuf, String>,
    } => {
        let backup = match backup {
            Ok(path) => format!("The damaged file is kept as {}", path.display()),
            Err(error) => format!("The damaged file could not be kept: {error}"),
        };
        ClusterEvent::warning(format!("the checkpoint in {} is damaged", directory.display())).advice(format!(
            "Changes made to the YAML file while maestro was stopped may not reach a daemon until the daemon \
             restarts. {backup}."
        ))
    }

    /// etcd has rejected the request for the checkpoint at maestro's start.
    CHECKPOINT_UNREADABLE = CheckpointUnreadable { error: String } => {
        ClusterEvent::warning("cannot read the checkpoint from etcd")
            .advice(format!("{}. maestro continues without it, and sends some commands again.", capitalize(error)))
    }

    /// The checkpoint has an entry for a daemon or group that maestro cannot parse.
    CHECKPOINT_UNREADABLE = CheckpointEntryUnreadable { name: String, error: String } => {
        ClusterEvent::warning(format!("ignoring the invalid checkpoint entry for {name}: {error}"))
    }

    /// maestro cannot encode the checkpoint entry for a daemon or group. This is a bug.
    INTERNAL_ERROR = CheckpointEntryNotEncoded { name: String, error: String } => {
        ClusterEvent::warning(format!("cannot add {name} to the checkpoint: {error}")).advice("Report this as a bug.")
    }

    /// etcd has rejected the request for the drains and pauses at maestro's start.
    DRAINS_UNREADABLE = DrainsUnreadable { error: String } => {
        ClusterEvent::warning("cannot read the drains and pauses from etcd").advice(format!(
            "{}. Until maestro can read them, it treats no daemon as drained or paused by command.",
            capitalize(error)
        ))
    }

    /// A new configuration no longer has daemons that are drained or paused.
    DRAIN_ORPHANED = DrainOrphaned { daemons: NameSet } => {
        let count = daemons.len();
        ClusterEvent::info(format!("{} {} drained or paused, but not in the configuration", list(daemons), are(count)))
            .advice(format!(
                "The drain or pause applies again if {} added back. To end it, run `maestro_ctrl undrain {names}` or \
                 `maestro_ctrl resume {names}`.",
                plural(count, "the daemon is", "a daemon is"),
                names = shell_quoted(daemons.folded())
            ))
            .of(daemons)
    }

    /// A new configuration has given the address of a drained or paused daemon to a daemon with another name.
    DRAIN_ADDRESS_CHANGED = DrainAddressChanged { daemons: NameSet } => {
        ClusterEvent::warning(format!("the drain or pause of {} now applies to another address", list(daemons)))
            .advice(
                "The previous address now belongs to a daemon with another name. If you meant that host, drain or \
                 pause it under its new name.",
            )
            .of(daemons)
    }

    /// maestro has started with the same cluster in a YAML file at another path, and has kept the drains or pauses.
    DRAINS_CARRIED_OVER = DrainsCarriedOver { kind: ExemptionKind, from: PathBuf, to: PathBuf } => {
        ClusterEvent::info(format!("the {kind} of {} now apply to {}", from.display(), to.display()))
            .advice("Both files describe the same daemons.")
    }

    /// maestro has started with the same cluster in a YAML file at another path, and cannot keep the drains or pauses.
    DRAINS_NOT_CARRIED_OVER = DrainsNotCarriedOver {
        kind: ExemptionKind,
        from: PathBuf,
        to: PathBuf,
        /// Why their file cannot be renamed, or `None` if the new path already has entries.
        error: Option<String>,
    } => {
        let to = to.display();
        let cause = match error {
            Some(error) => format!("maestro cannot rename the file of {kind}: {error}"),
            None => format!("{to} has {kind} of its own"),
        };
        ClusterEvent::warning(format!("the {kind} of {} do not apply to {to}", from.display()))
            .advice(format!("{cause}. Repeat the commands that you still need."))
    }
}
