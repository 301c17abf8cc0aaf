//! Conditions about maestro's own host and process.

use std::fmt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use super::declare::conditions;
use super::wording::{SEE_UNLOCK, list, plural};
use crate::report::Condition;
use crate::util::words::{capitalize, pluralize};
use crate::util::{Name, NameSet};

/// Drains or pauses (together called exemptions). Each of the two has a file in the state directory.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ExemptionKind {
    Drains,
    Pauses,
}

impl fmt::Display for ExemptionKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            ExemptionKind::Drains => "drains",
            ExemptionKind::Pauses => "pauses",
        })
    }
}

fn describe_disk(aggregators: &NameSet, path: &Path) -> String {
    format!("the disk for {} on {}", path.display(), list(aggregators))
}

conditions! {
    /// The disk of a store on this host has no free space, and the stored files have stopped growing.
    DISK_FULL = DiskFull { aggregators: NameSet, path: PathBuf, may_lock: bool } => {
        let action = if *may_lock {
            format!("An ldmsd that writes to SOS crashes on a full disk, and can lock its container. Free some space. {SEE_UNLOCK}")
        } else {
            "Free some space; storing then resumes automatically.".to_owned()
        };
        let disk = describe_disk(aggregators, path);
        Condition::critical(0, format!("{disk} is full"))
            .advice(format!("Rows written to this store are being lost. {action}"))
            .resolution(format!("{disk} has free space again"))
            .affecting(aggregators)
            .object(path.display())
    }

    /// The disk of a store on this host has less free space than was used up in the last 12 hours, or since maestro
    /// began to watch it.
    DISK_NEARLY_FULL = DiskNearlyFull { aggregators: NameSet, path: PathBuf } => {
        let disk = describe_disk(aggregators, path);
        Condition::advisory(format!("{disk} is nearly full"))
            .advice("At the recent rate, the disk will be full within hours. Free some space before rows are lost.")
            .resolution(format!("{disk} is no longer nearly full"))
            .affecting(aggregators)
            .object(path.display())
    }

    /// The file system of a store on this host is read-only.
    DISK_READ_ONLY = DiskReadOnly { aggregators: NameSet, path: PathBuf } => {
        let disk = describe_disk(aggregators, path);
        Condition::critical(0, format!("{disk} is read-only"))
            .advice("No rows can be stored there. Make the disk writable, or fix the store's `path`.")
            .resolution(format!("{disk} is writable again"))
            .affecting(aggregators)
            .object(path.display())
    }

    /// The directory of a store on this host does not exist, and the store plugin does not create it.
    STORE_PATH_MISSING = StorePathMissing { aggregators: NameSet, path: PathBuf } => {
        let directory = format!("the store directory {} on {}", path.display(), list(aggregators));
        Condition::critical(0, format!("{directory} does not exist"))
            .advice(
                "store_sos does not create its `path`, so no rows are being stored. Create the directory and make it \
                 writable for the ldmsd, or correct `path`.",
            )
            .resolution(format!("{directory} exists"))
            .affecting(aggregators)
            .object(path.display())
    }

    /// A check of the disk of a store on this host has not returned within 30 seconds.
    DISK_UNRESPONSIVE = DiskUnresponsive { aggregators: NameSet, path: PathBuf } => {
        let disk = describe_disk(aggregators, path);
        Condition::advisory(format!("{disk} is not responding"))
            .advice("Rows are queuing up in ldmsd's memory. Check the disk or its file server.")
            .resolution(format!("{disk} is responding again"))
            .affecting(aggregators)
            .object(path.display())
    }

    /// maestro cannot write the copy of the active configuration to its state directory.
    CONFIG_COPY_FAILED = ConfigCopyFailed { directory: PathBuf, host: Name, error: String, uses_etcd: bool } => {
        let place = format!("in {} on {host}", directory.display());
        let effect = if *uses_etcd {
            "If maestro restarts while etcd is down, it will not have the current configuration"
        } else {
            "`maestro_ctrl drain`, `pause` and `diff` do not see the current configuration"
        };
        Condition::advisory(format!("cannot save a copy of the configuration {place}: {error}"))
            .advice(format!("{effect}. Make the directory writable, or choose another with `--state-dir`."))
            .resolution(format!("the copy of the configuration {place} is up to date again"))
    }

    /// maestro cannot save the checkpoint, its record of the settings that it has sent to each daemon. An etcd that is
    /// unreachable or full does not raise this condition.
    CHECKPOINT_WRITE_FAILED = CheckpointWriteFailed {
        /// The state directory, or `None` for etcd.
        directory: Option<PathBuf>,
        error: String,
    } => {
        let condition = match directory {
            Some(directory) => {
                Condition::advisory(format!("cannot save the checkpoint in {}: {error}", directory.display())).advice(
                    "Changes made to the YAML file while maestro is stopped may not reach the daemons. Make the \
                     directory writable, or choose another with `--state-dir`.",
                )
            }
            None => Condition::advisory("cannot save the checkpoint in etcd").advice(format!(
                "{}. After a restart, maestro will send some commands again. Check that maestro may write to etcd.",
                capitalize(error)
            )),
        };
        condition.resolution("the checkpoint is being saved again")
    }

    /// The file of drains or of pauses in the state directory is unreadable or damaged.
    STATE_FILE_UNREADABLE = StateFileUnreadable { kind: ExemptionKind, path: PathBuf, cause: String } => {
        let path = path.display();
        let commands = match kind {
            ExemptionKind::Drains => "`drain` and `undrain`",
            ExemptionKind::Pauses => "`pause` and `resume`",
        };
        Condition::advisory(format!("cannot read the {kind} in {path}: {cause}"))
            .advice(format!(
                "The {kind} that maestro has already read stay in effect, but some may be missing, and {commands} \
                 will fail. Repair the file, or remove it to end all {kind}."
            ))
            .resolution(format!("maestro can read its stored {kind} again"))
            .object(kind)
    }

    /// The service runs without etcd, and the process of an ordinary user has claimed its YAML file.
    FILE_USED_BY_OTHER_USER = FileUsedByOtherUser { path: PathBuf, process: String } => {
        Condition::warning(format!("{process} is also using {}", path.display()))
            .advice("If that process is a maestro, it can undo drains and failovers. Stop it.")
            .resolution(format!("no other user's process is using {} any more", path.display()))
    }

    /// maestro cannot connect to all daemons, because of its limit on open files or because the operating system
    /// refuses more connections. The condition ends after a minute without a shortage.
    CONNECTION_LIMIT_REACHED = ConnectionLimitReached {
        host: Name,
        /// The number of daemons without a connection.
        waiting: usize,
        open_file_limit: usize,
        /// The error of the operating system, if it is the cause.
        error: Option<String>,
    } => {
        let daemons = pluralize(*waiting, if error.is_some() { "daemon" } else { "sampler" });
        let effect = plural(*waiting, "That daemon is", "Those daemons are");
        let action = match error {
            Some(error) => format!("maestro keeps retrying. The operating system reports: {error}."),
            None => format!(
                "Raise the limit on open files from {open_file_limit} to at least {} (`LimitNOFILE=` in the systemd \
                 unit, or `ulimit -n`), and restart maestro.",
                open_file_limit.saturating_add(*waiting)
            ),
        };
        Condition::advisory(format!("maestro on {host} is at its connection limit and cannot connect to {daemons}"))
            .advice(format!("{effect} not being configured or monitored. {action}"))
            .resolution(format!("maestro on {host} is below its connection limit again"))
    }

    /// maestro handles the responses of daemons seconds after they have arrived.
    MAESTRO_OVERLOADED = MaestroOverloaded { host: Name } => {
        Condition::advisory(format!("maestro on {host} is overloaded"))
            .advice(
                "The status can be several seconds out of date, and changes take longer. Failover has priority. If \
                 this lasts, give maestro more CPU time.",
            )
            .resolution(format!("maestro on {host} has caught up"))
            .object(host)
    }

    /// maestro cannot open its HTTP port. It retries every 10 seconds.
    LISTEN_FAILED = ListenFailed { address: String, error: String } => {
        Condition::advisory(format!("cannot listen at {address}: {error}"))
            .advice(
                "The status, metrics and web UI of this instance are unavailable, but maestro keeps working and \
                 retries. Free the port, or choose another with `--listen HOST:PORT`.",
            )
            .resolution(format!("maestro is now listening at {address}"))
    }

    /// The host name at which maestro listens resolves to a loopback address.
    LISTEN_LOOPBACK_ONLY = ListenLoopbackOnly { address: String } => {
        Condition::advisory(format!("maestro at {address} is unreachable from other hosts"))
            .advice(
                "On maestro's host, that name resolves to a loopback address. Fix /etc/hosts there, or use `--listen \
                 0.0.0.0:PORT`.",
            )
            .resolution(format!("maestro at {address} no longer listens only on a loopback address"))
    }

    /// `--start-aggregators` has found a process that it did not start at the address of an aggregator.
    AGGREGATOR_NOT_SUPERVISED = AggregatorNotSupervised { aggregator: Name, port: u16, free_for: Duration } => {
        Condition::advisory(format!("maestro does not supervise {aggregator}, because another process was using port {port}"))
            .advice(format!(
                "maestro starts its own ldmsd once the port has been free for {} s. If the other process is still \
                 running, stop it, or remove `--start-aggregators`.",
                free_for.as_secs()
            ))
            .resolution(format!("the port of {aggregator} is free, and maestro is starting its ldmsd"))
            .affecting(&NameSet::from_iter([aggregator.clone()]))
            .object(aggregator)
    }

    /// `--start-aggregators` cannot start an aggregator, for example because the directory for its files is not
    /// writable or another maestro supervises it.
    AGGREGATORS_NOT_STARTED = AggregatorsNotStarted { error: String } => {
        Condition::advisory("maestro cannot start every aggregator of its host")
            .advice(format!("{}. maestro starts the aggregators once the cause is fixed.", capitalize(error)))
            .resolution("maestro is starting the aggregators of its host again")
    }
}
