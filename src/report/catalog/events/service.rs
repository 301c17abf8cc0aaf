//! Events about the maestro process.

use crate::report::ClusterEvent;
use crate::report::catalog::declare::events;
use crate::util::words::pluralize;
use crate::util::{Name, NameSet};

events! {
    /// The process has started.
    MAESTRO_STARTING = MaestroStarting { version: &'static str } => {
        ClusterEvent::info(format!("maestro {version} is starting"))
    }

    /// The process has started while no other instance was running.
    MAESTRO_STARTING = FirstInstanceStarted { host: String } => {
        ClusterEvent::info(format!("maestro has started on {host}"))
            .advice("An outage while maestro was not running has no event. Check the stored data for that time.")
    }

    /// maestro is exiting on request.
    MAESTRO_STOPPING = MaestroStopping { host: String } => {
        ClusterEvent::info(format!("maestro is stopping on {host}")).advice("All ldmsds keep running.")
    }

    /// maestro exits, although an aggregator still runs temporary updaters.
    MAESTRO_STOPPING = TemporaryUpdatersLeft { aggregator: Name, updaters: NameSet } => {
        let names: Vec<&str> = updaters.iter().map(Name::as_str).collect();
        ClusterEvent::info(format!("{aggregator} keeps {}: {}", pluralize(names.len(), "temporary updater"), names.join(", ")))
            .advice(
                "The next maestro deletes temporary updaters. Without one, wait for the next sample, and then use \
                 `updtr_stop` and `updtr_del` in ldmsd_controller.",
            )
    }

    /// maestro or `maestro_ctrl local` has panicked, and exits with status 101.
    INTERNAL_ERROR = Panicked { location: String, message: String } => {
        ClusterEvent::warning(format!("exiting because of an internal error at {location}: {message}"))
            .advice(
                "All ldmsds keep running, except under maestro-local.service, where systemd restarts them. Restart the \
                 program, and report this message as a bug.",
            )
    }

    /// maestro has opened its HTTP port.
    HTTP_LISTENING = HttpListening { address: String } => {
        ClusterEvent::info(format!("serving status and metrics at http://{address}/"))
    }

    /// More than 4 MiB of log messages were waiting for the reader of standard error.
    LOG_LINES_LOST = LogOverflowed { lines: usize } => {
        let lines = pluralize(*lines, "log line");
        ClusterEvent::warning(format!("dropped {lines} because standard error was not read in time"))
    }

    /// Writing to standard error has failed, and works again.
    LOG_LINES_LOST = LogWriteFailed { lines: usize } => {
        let lines = pluralize(*lines, "log line");
        ClusterEvent::warning(format!("dropped {lines} because writing to standard error failed"))
    }

    /// Looking up host names has taken more than 10 seconds, while maestro determines which daemons run on its host.
    HOST_LOOKUP_TIMEOUT = HostLookupTimeout { hosts: usize } => {
        ClusterEvent::warning(format!("the lookup of {} timed out", pluralize(*hosts, "host name")))
            .advice("If such a name belongs to this host, its daemons are not started or checked here. Check the name servers.")
    }

    /// etcd holds an earlier state than maestro has seen in it, or is another cluster than before.
    ETCD_WENT_BACK = EtcdWentBack { is_other_cluster: bool } => {
        let what = if *is_other_cluster {
            "maestro is now connected to another etcd cluster"
        } else {
            "etcd has gone back in time, so it was restored from a snapshot or has lost its data"
        };
        ClusterEvent::warning(what).advice(
            "maestro follows the configuration, drains and pauses that it finds there. Load the current YAML file again, \
             and check the drains and pauses in `maestro_ctrl status`.",
        )
    }

    /// A certificate or key file for etcd has become unreadable or invalid while maestro is running.
    ETCD_TLS_FILES_INVALID = TlsFilesInvalid { error: String } => {
        ClusterEvent::warning(error)
            .advice("maestro connects to etcd with the previous certificates and key until you fix the file.")
    }

    /// The certificate and key files for etcd are valid again.
    ETCD_TLS_FILES_INVALID = TlsFilesValid {} => {
        ClusterEvent::resolved("the TLS files for etcd are valid again")
    }
}
