//! Events about single daemons.

use std::time::Duration;

use crate::report::ClusterEvent;
use crate::report::DerivedContainer;
use crate::report::DownReason;
use crate::report::catalog::declare::events;
use crate::util::time::millis;
use crate::util::words::{format_elapsed, plural};
use crate::util::{Name, NameSet};

/// When maestro configures a daemon that has restarted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Reconfiguration {
    Immediate,
    /// The daemon, or the whole cluster, is paused.
    AfterPause,
    /// The maestro instance is suspended.
    AfterSuspension,
}

impl Reconfiguration {
    /// `activity` is what a configured daemon of this `role` does: `samples` or `collects`.
    fn describe(self, role: &str, activity: &str) -> String {
        match self {
            Reconfiguration::Immediate => format!("maestro is reconfiguring the {role}."),
            Reconfiguration::AfterPause => format!(
                "The {role} is paused, so it is not configured and {activity} nothing until you run `maestro_ctrl \
                 resume`."
            ),
            Reconfiguration::AfterSuspension => {
                format!("This maestro instance is suspended, so it cannot reconfigure the {role} yet.")
            }
        }
    }
}

/// A setting that a daemon's version of LDMS cannot apply safely.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Unsupported {
    /// An updater in push or onchange mode, on the development branch.
    PushMode,
    /// A sampler plugin with a negative offset, on LDMS 4.4.
    NegativeOffset,
    /// `log_levels`, on LDMS 4.4.
    LogLevels,
}

/// Returns the advice for a daemon to which maestro has no connection.
fn reconnect_advice(is_local_fault: bool) -> &'static str {
    if is_local_fault {
        "The cause is on maestro's own host, and can affect other daemons too. maestro keeps trying to connect."
    } else {
        "maestro keeps trying to connect. Check the host and its ldmsd."
    }
}

events! {
    /// A daemon has plugins whose options maestro did not send.
    PLUGIN_OPTIONS_UNKNOWN = PluginsAdopted { daemon: Name, plugins: NameSet } => {
        ClusterEvent::info(format!("{daemon} has already loaded {}", plugins.excerpt()))
            .advice("ldmsd does not report the options of a plugin, so maestro assumes that they match the YAML file.")
            .of([daemon])
    }

    /// maestro has lost its connection to a sampler, or its first attempt to connect has failed. Occurs again if a
    /// sampler that is down begins to fail the handshake. The event is no warning if the sampler is drained.
    SAMPLER_DOWN = SamplerWentDown {
        sampler: Name,
        reason: DownReason,
        /// Whether the cause is on maestro's own host.
        is_local_fault: bool,
        is_drained: bool,
    } => {
        let what = format!("sampler {sampler} is down ({})", reason.explain());
        let event = if *is_drained {
            ClusterEvent::info(what).advice("The sampler is drained, so no alert is raised.")
        } else {
            ClusterEvent::warning(what).advice(reconnect_advice(*is_local_fault))
        };
        event.of([sampler])
    }

    /// A sampler that was down responds again, and maestro has seen no sign of a restart.
    SAMPLER_DOWN = SamplerReturned { sampler: Name } => {
        ClusterEvent::resolved(format!("sampler {sampler} is up again")).of([sampler])
    }

    /// A sampler responds with a new process ID or a lower command counter, so it has lost its configuration.
    SAMPLER_DOWN = SamplerRestarted { sampler: Name, reconfiguration: Reconfiguration } => {
        ClusterEvent::resolved(format!("sampler {sampler} has restarted"))
            .advice(reconfiguration.describe("sampler", "samples"))
            .of([sampler])
    }

    /// A CSV store has written almost nothing. The event counts the samples until then, and the end of the condition
    /// counts the rest.
    ROWS_NOT_WRITTEN = WritesCeased { aggregator: Name, duration: Duration } => {
        let elapsed = format_elapsed(millis(*duration));
        ClusterEvent::info(format!("{aggregator} has written almost none of its CSV rows of the last {elapsed}")).of([aggregator])
    }

    /// An aggregator is down while no failover is possible: its group has no plan yet, all daemons are paused, or the
    /// instance is suspended. Also occurs if any aggregator that is down begins to fail the handshake.
    AGGREGATOR_DOWN = AggregatorUnreachable {
        aggregator: Name,
        reason: DownReason,
        /// Whether the cause is on maestro's own host.
        is_local_fault: bool,
    } => {
        ClusterEvent::warning(format!("aggregator {aggregator} is down ({})", reason.explain()))
            .advice(reconnect_advice(*is_local_fault))
            .of([aggregator])
    }

    /// An aggregator that was down responds again, without a sign of a restart, while its group is not being planned.
    AGGREGATOR_DOWN = AggregatorReachable { aggregator: Name } => {
        ClusterEvent::resolved(format!("aggregator {aggregator} is up again")).of([aggregator])
    }

    /// An aggregator responds with a new process ID or a lower command counter while its group is not being planned.
    AGGREGATOR_DOWN = AggregatorRestarted { aggregator: Name, reconfiguration: Reconfiguration } => {
        ClusterEvent::resolved(format!("aggregator {aggregator} has restarted"))
            .advice(reconfiguration.describe("aggregator", "collects"))
            .of([aggregator])
    }

    /// A paused aggregator has restarted while its group is being planned. Another event reports that it is up again.
    DAEMON_PAUSED = PausedAggregatorRestarted { aggregator: Name } => {
        ClusterEvent::info(format!("aggregator {aggregator} has restarted"))
            .advice(Reconfiguration::AfterPause.describe("aggregator", "collects"))
            .of([aggregator])
    }

    /// A daemon has accepted the commands for an object after it had rejected one of them.
    COMMAND_REJECTED = CommandAccepted {
        daemon: Name,
        /// The object, such as `plugin meminfo`.
        subject: String,
    } => {
        let event = ClusterEvent::resolved(format!("{daemon} accepted {subject}")).of([daemon]);
        ClusterEvent { object: subject.clone(), ..event }
    }

    /// A rejected change is no longer needed, usually because its object has left the configuration.
    COMMAND_REJECTED = CommandAbandoned { daemon: Name, subject: String } => {
        let event = ClusterEvent::resolved(format!("{daemon} no longer needs the rejected change of {subject}"));
        ClusterEvent { object: subject.clone(), ..event.of([daemon]) }
    }

    /// A daemon's command counter shows commands that maestro did not send. Not reported for a daemon that aggregators
    /// subscribe to, while a daemon is paused, or during a `CONFLICTING_WRITER` condition.
    EXTERNAL_CHANGE = ExternalChangeDetected { daemon: Name } => {
        ClusterEvent::info(format!("{daemon} has received commands from another user or program"))
            .advice("maestro is checking the daemon, and will restore any setting that differs from the configuration.")
            .of([daemon])
    }

    /// maestro has started a plugin, producer, updater or storage policy that another user or program had stopped or
    /// changed.
    EXTERNAL_CHANGE = ExternalChangeReverted {
        daemon: Name,
        /// The object, such as `plugin meminfo`; `None` for producers that are started together.
        subject: Option<String>,
        /// Whether the object had been changed, and not only stopped.
        was_changed: bool,
    } => {
        let subject = subject.as_deref().unwrap_or("producers");
        let what = if *was_changed {
            format!("maestro restored {subject} on {daemon} after a change by another user or program")
        } else {
            format!("maestro restarted {subject} on {daemon} after a stop by another user or program")
        };
        ClusterEvent::info(what).advice("Run `maestro_ctrl pause` before you change a daemon manually.").of([daemon])
    }

    /// An object that a daemon had before maestro configured it differs from the configuration.
    FOUND_OBJECT_CHANGED = FoundObjectChanged { daemon: Name, subject: String, differences: String } => {
        ClusterEvent::info(format!("maestro is changing {subject} on {daemon} to match the configuration ({differences})"))
            .of([daemon])
    }

    /// maestro is removing an updater that is named like its own, but that is neither in the configuration nor known
    /// from the checkpoint.
    UPDATER_REMOVED = UnknownUpdaterRemoved { aggregator: Name, updater: Name } => {
        ClusterEvent::info(format!("maestro is removing updater {updater} from {aggregator}"))
            .advice("The updater is named like those that maestro creates, but is not in the cluster configuration.")
            .of([aggregator])
    }

    /// On its first connection to an aggregator, maestro has found the updaters of another cluster there.
    AGGREGATOR_SHARED = AggregatorShared { aggregator: Name, prefix: Name } => {
        ClusterEvent::info(format!("aggregator {aggregator} is shared with another cluster"))
            .advice(format!(
                "To avoid name conflicts there, maestro adds the prefix `{prefix}` to the names of this cluster's \
                 updaters, storage policies and plugins."
            ))
            .of([aggregator])
    }

    /// A daemon's version of LDMS cannot apply a setting safely, so maestro replaces or omits the setting. Reported
    /// once per daemon and setting.
    SETTING_UNSUPPORTED = SettingUnsupported { daemon: Name, setting: Unsupported } => {
        let event = match setting {
            Unsupported::PushMode => ClusterEvent::warning(format!("{daemon} cannot use updaters in push mode")).advice(
                "An ldmsd from the development branch crashes on the first push, so maestro configures the updaters \
                 to pull at the same interval.",
            ),
            Unsupported::NegativeOffset => {
                ClusterEvent::warning(format!("{daemon} cannot sample with a negative offset")).advice(
                    "LDMS 4.4 would sample in a busy loop, so maestro uses an offset of half the interval instead.",
                )
            }
            Unsupported::LogLevels => ClusterEvent::warning(format!("{daemon} does not support `log_levels`"))
                .advice("LDMS 4.4 has one level for all logs. Set `log_level` instead."),
        };
        event.of([daemon])
    }

    /// A daemon has rejected a log rotation because it does not log to a file.
    SETTING_UNSUPPORTED = LogRotationIneffective { daemon: Name } => {
        ClusterEvent::info(format!("`log_rotation` has no effect on {daemon}"))
            .advice("The daemon does not write a log file.")
            .of([daemon])
    }

    /// A plugin that was not sampling has been removed or changed, so it will not recover.
    PLUGIN_SAMPLES_LOST = PluginSamplesLost { plugin: Name } => {
        ClusterEvent::info(format!("plugin {plugin} was not sampling"))
    }

    /// A storing aggregator writes the rows of some nodes to another container than the configured one.
    CONTAINER_DERIVED = ContainerDerived { aggregator: Name, derived: DerivedContainer } => {
        let cause = if derived.packs_arrays {
            "The arrays in these metric sets differ in length, so each array takes one column there"
        } else {
            "These metric sets have other metrics than those in the configured container"
        };
        ClusterEvent::warning(format!("{aggregator} stores {derived}"))
            .advice(format!(
                "{cause}. Add this container to the queries that read the rows of storage policy {}. The user of the ldmsd \
                 must be able to write to the store's `path`. Otherwise SOS stores nothing, and reports no error.",
                derived.policy
            ))
            .of([aggregator])
    }

    /// A storage policy appends rows with other columns to a file.
    FILE_COLUMNS_CHANGED = FileColumnsChanged { aggregator: Name, policy: Name, path: String, previous: Vec<String> } => {
        ClusterEvent::warning(format!("the columns of {path} on {aggregator} have changed"))
            .advice(format!(
                "The file now has rows of both kinds, and its header may fit only one. Give storage policy {policy} a \
                 new `container`. The earlier rows have these metrics: {}.",
                previous.join(", ")
            ))
            .of([aggregator])
    }

    /// An aggregator fetches new samples again from samplers to which it had stayed connected.
    SAMPLES_NOT_FETCHED = SamplesNotFetched { aggregator: Name } => {
        ClusterEvent::info(format!("{aggregator} was not fetching new samples")).of([aggregator])
    }

    /// An aggregator has fetched samples while their storage policies were not running.
    SAMPLES_NOT_STORED = SamplesNotStored { aggregator: Name, policies: NameSet } => {
        let subject = plural(policies.len(), "storage policy", "storage policies");
        ClusterEvent::info(format!("{aggregator} was collecting without {subject} {}", policies.excerpt())).of([aggregator])
    }
}
