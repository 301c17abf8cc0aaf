//! Conditions about sampler plugins that take no samples.

use std::time::Duration;

use super::declare::conditions;
use super::wording::list;
use crate::report::{Condition, Impact};
use crate::util::words::plural;
use crate::util::{Name, NameSet};

/// Adds what all plugin conditions share.
fn with_plugin_details(condition: Condition, plugin: &Name, samplers: &NameSet) -> Condition {
    condition
        .resolution(format!("plugin {plugin} is sampling again on {}", list(samplers)))
        .affecting(samplers)
        .object(plugin)
}

conditions! {
    /// Samplers are collected, but neither the configuration nor a file of their own gives them a plugin.
    NO_PLUGINS = NoPlugins { samplers: NameSet } => {
        let places = list(samplers);
        Condition::new(Impact::None, format!("{places} {} no plugin", plural(samplers.len(), "has", "have")))
            .advice("A daemon without plugins can only forward messages. To sample there, add it under `samplers`.")
            .resolution("every collected sampler has a plugin")
            .affecting(samplers)
    }

    /// Samplers have metric sets, and the configuration has no aggregator collect them.
    SAMPLERS_NOT_LISTED = SamplersNotListed { samplers: NameSet, lost_sets: usize } => {
        Condition::critical(*lost_sets, format!("no aggregator is configured to collect {}", list(samplers)))
            .advice(
                "Add these daemons to the `peers` of an aggregators entry, or give them `advertise`. If they are not \
                 to be collected, drain them or remove them from `samplers`.",
            )
            .resolution("every sampler has a group that collects it")
            .affecting(samplers)
    }

    /// A plugin was sampling, and ldmsd has stopped it.
    PLUGIN_STOPPED = PluginStopped { plugin: Name, samplers: NameSet, lost_sets: usize } => {
        let condition = Condition::critical(*lost_sets, format!("plugin {plugin} has stopped on {}", list(samplers)))
            .advice(
                "The usual cause is a failed sample, after which ldmsd stops the plugin. maestro restarts the plugin \
                 with backoff. Check the ldmsd log for the error.",
            );
        with_plugin_details(condition, plugin, samplers)
    }

    /// The aggregators of a group get no new samples from a plugin of samplers that maestro does not manage.
    PLUGIN_STOPPED = UnmanagedPluginStopped { group: Name, plugin: Name, samplers: NameSet, lost_sets: usize } => {
        let condition = Condition::critical(*lost_sets, format!("plugin {plugin} has stopped on {}", list(samplers)))
            .advice(
                "Its metric sets stand still, while others of the same node advance. Without a `maestro_comm` endpoint, \
                 maestro cannot restart the plugin. Check the ldmsd log for the error, and restart the ldmsd.",
            );
        with_plugin_details(condition, plugin, samplers).in_group(group).object(format!("{plugin} via {group}"))
    }

    /// A plugin has begun a sample and does not finish it.
    PLUGIN_HUNG = PluginHung { plugin: Name, samplers: NameSet, lost_sets: usize } => {
        let condition = Condition::critical(*lost_sets, format!("plugin {plugin} is hung on {}", list(samplers)))
            .advice(
                "The plugin began a sample and has not finished it. maestro does not stop the plugin, because that \
                 would block the whole ldmsd. Check the device or file system that the plugin reads, then restart \
                 the ldmsd.",
            );
        with_plugin_details(condition, plugin, samplers)
    }

    /// A plugin is running, but its thread is stuck.
    PLUGIN_BLOCKED = PluginBlocked { plugin: Name, samplers: NameSet, lost_sets: usize } => {
        let condition = Condition::critical(*lost_sets, format!("plugin {plugin} is blocked on {}", list(samplers)))
            .advice(
                "The plugin is running but takes no samples, usually because another plugin hangs in the same \
                 thread. Restart the ldmsd. To isolate a plugin that hangs, set `exclusive_thread: true` for it \
                 (LDMS 4.5.1 or later).",
            );
        with_plugin_details(condition, plugin, samplers)
    }

    /// A plugin has not finished its sample when the aggregator fetches it.
    PLUGIN_TOO_SLOW = PluginTooSlow {
        plugin: Name,
        samplers: NameSet,
        lost_sets: usize,
        /// How long a sample takes on one of the samplers.
        duration: Duration,
        /// How long after the start of a sample the aggregator fetches.
        fetch_delay: Duration,
        /// Whether the updater has `mode: auto`, and so ignores its `offset`.
        is_auto: bool,
        /// The plugins that run in the same thread.
        delayed: NameSet,
    } => {
        let others = if delayed.is_empty() {
            String::new()
        } else {
            format!(
                " Other plugins ({}) wait for it and can lose samples too, so set `exclusive_thread: true` for \
                 {plugin} (LDMS 4.5.1 or later).",
                list(delayed)
            )
        };
        let remedy = if *is_auto {
            "The updater has `mode: auto`, so its `offset` does not apply. Set `LDMSD_UPDTR_OFFSET_INCR` in the \
             aggregators' `environment` to a longer delay in microseconds, or use `mode: pull` with an `offset`."
        } else {
            "Give the updater an `offset` after the end of the sample. An offset can be at most half of the \
             `interval`, so you may need a longer interval."
        };
        let what = format!("plugin {plugin} samples too slowly on {}", list(samplers));
        let condition = Condition::critical(*lost_sets, what).advice(format!(
            "A sample takes {} ms, but the aggregator fetches after {} ms and discards the unfinished sample. \
             {remedy}{others}",
            duration.as_millis(),
            fetch_delay.as_millis()
        ));
        with_plugin_details(condition, plugin, samplers)
            .resolution(format!("plugin {plugin} is no longer too slow on {}", list(samplers)))
    }

    /// A plugin has never taken a sample on any daemon.
    PLUGIN_NO_SAMPLES = PluginNoSamples { plugin: Name, samplers: NameSet, lost_sets: usize, is_periodic: bool } => {
        let what = format!("plugin {plugin} has never taken a sample on {}", list(samplers));
        let condition = if *is_periodic { Condition::critical(*lost_sets, what) } else { Condition::warning(what) };
        let condition = condition.advice(
            "ldmsd has not rejected the plugin's configuration. Check that the nodes have something to sample, and that \
             no required option is missing (procnetdev needs `ifaces`, for example).",
        );
        with_plugin_details(condition, plugin, samplers)
    }

    /// A plugin samples on other daemons, but has nothing to sample on these.
    PLUGIN_IDLE = PluginIdle { plugin: Name, samplers: NameSet, rejection: Option<Name> } => {
        let what = format!("plugin {plugin} finds nothing to sample on {}", list(samplers));
        let condition = Condition::new(Impact::None, what).advice(match rejection {
            Some(reply) => format!(
                "ldmsd rejects its `config` with error {}. These nodes may lack the device or the service that it \
                 reads. If you expect this data, check the plugin's options and the ldmsd log.",
                reply.trim_end_matches('.')
            ),
            None => "These nodes may lack the device or the service that it reads. If you expect this data, check the \
                     ldmsd log."
                .to_owned(),
        });
        with_plugin_details(condition, plugin, samplers)
    }
}
