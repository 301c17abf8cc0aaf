//! Events about the effects of a new cluster configuration.

use crate::report::ClusterEvent;
use crate::report::catalog::declare::events;
use crate::report::catalog::wording::{list, plural};
use crate::util::words::pluralize;
use crate::util::{Name, NameSet};

events! {
    /// maestro has accepted its first configuration, or one that changes more than plugin options and intervals. It
    /// now reconciles all daemons.
    CONFIG_APPLIED = ConfigApplied {
        daemons: usize,
        /// The number of daemons with an endpoint on which maestro configures them.
        managed: usize,
        groups: usize,
        /// The sum over all groups, so it includes aggregators that a downstream group collects from.
        producers: usize,
    } => {
        ClusterEvent::info(format!(
            "configuration applied: {} ({managed} managed by maestro), {}, {} (samplers and upstream aggregators)",
            pluralize(*daemons, "daemon"),
            pluralize(*groups, "aggregator group"),
            pluralize(*producers, "producer")
        ))
    }

    /// maestro has accepted a configuration that changes at most the options and intervals of plugins.
    CONFIG_APPLIED = PluginChangesApplied {
        /// The number of affected daemons that this instance manages.
        daemons: usize,
    } => {
        let summary = match *daemons {
            0 => "no changes for the daemons that this maestro instance manages".to_owned(),
            count => format!("new plugin options or intervals for {}", pluralize(count, "daemon")),
        };
        ClusterEvent::info(format!("configuration applied: {summary}"))
    }

    /// Standby connections are enabled, but a group of several aggregators now has subscriptions, and so gets none.
    STANDBY_DISABLED = StandbyDisabled { group: Name } => {
        ClusterEvent::warning(format!("group {group} cannot use standby connections, because it has subscriptions"))
            .advice("A standby connection would deliver each message twice. Failover still works, but takes longer.")
            .in_group(group)
    }

    /// Daemons have been removed from the configuration, possibly while maestro was not running.
    DAEMON_REMOVED = DaemonsRemoved {
        daemons: NameSet,
        /// Their names or addresses, for the message.
        labels: NameSet,
    } => {
        let count = daemons.len();
        let (what, advice) = if labels.is_disjoint(daemons) {
            let what = format!("{} {} moved away from {}", list(daemons), plural(count, "has", "have"), list(labels));
            (what, "If another ldmsd still runs at an old address, it stays unchanged until you stop it.")
        } else {
            let advice = plural(
                count,
                "maestro no longer manages that ldmsd, which keeps running unchanged until you stop it.",
                "maestro no longer manages those ldmsds, which keep running unchanged until you stop them.",
            );
            (format!("{} {} removed from the configuration", list(labels), plural(count, "was", "were")), advice)
        };
        ClusterEvent::info(what).advice(advice).of(daemons)
    }
}
