//! Conditions about daemons whose settings differ from the configuration.

use super::declare::conditions;
use super::wording::{list, plural};
use crate::ldmsd::ConfigHazard;
use crate::report::Answer;
use crate::report::{Condition, Impact, MessageTemplate};
use crate::util::{Name, NameSet};

/// Returns the advice for a rejected command that no retry can get accepted ([`crate::ldmsd::operations::settings`]).
pub(crate) fn restart_advice(command: &str, answer: &Answer) -> Option<&'static str> {
    match (command.split(' ').next()?, answer.code().filter(|_| !answer.denies_user())?) {
        ("listen", libc::EEXIST) => Some(
            "An earlier attempt has failed, and ldmsd cannot open the port again. Fix the cause that its log shows, and \
             then restart the ldmsd.",
        ),
        ("listen", _) => Some("ldmsd cannot open the port again. Fix the cause, and then restart the ldmsd."),
        ("advertiser_add" | "prdcr_listen_add", libc::EEXIST) => {
            Some("ldmsd cannot change an object of this kind, which keeps its old settings. Restart the ldmsd.")
        }
        _ => None,
    }
}

/// Returns the cause of a rejected command and what to do about it, as sentences.
fn explain_rejection(command: &str, answer: &Answer, effect: &str) -> String {
    let text = answer.text();
    let Some(code) = answer.code() else {
        return format!("maestro withholds `{command}`: {}.{effect}", text.trim_end_matches('.'));
    };
    let meaning = Answer::meaning_of(code);
    let quoted = if text.is_empty() { String::new() } else { format!(": \"{}\"", text.trim_end_matches('.')) };
    let action = restart_advice(command, answer).unwrap_or_else(|| match code {
        _ if answer.denies_user() => {
            "An ldmsd accepts changes only from root and from its own user. Run maestro as one of these: run \
             `systemctl edit maestro`, and add `User=root` under `[Service]`."
        }
        _ if !command.starts_with("config ") => "maestro retries with backoff. Check the ldmsd log for the cause.",
        // ldmsd has the same code for a plugin that lacks a file, but then mentions the configuration.
        libc::ENOENT if !text.contains("configuring") => {
            "ldmsd did not create the plugin instance. Most plugins allow only one instance per daemon, so give the \
             instance the name of its plugin."
        }
        libc::ENOMEM => {
            "The ldmsd's memory for metric sets is full. Restart the ldmsd with a larger `-m`, or configure the plugin \
             for a smaller set."
        }
        _ => {
            "The plugin cannot run with this configuration. Check the ldmsd log, and correct the plugin's `config` or \
             the file that it names."
        }
    });
    format!("`{command}` failed with error {code} ({meaning}){quoted}.{effect} {action}")
}

/// Returns the words that follow the names of the daemons, such as `rejected plugin meminfo`.
pub(crate) fn rejection_phrase(subject: &str, is_withheld: bool) -> String {
    if is_withheld { format!("cannot take a command for {subject}") } else { format!("rejected {subject}") }
}

conditions! {
    /// Daemons reject a command for the same object with the same reply.
    COMMAND_REJECTED = CommandRejected {
        daemons: NameSet,
        /// The object that the command configures, such as `plugin meminfo`.
        subject: String,
        command: String,
        reply: Answer,
        is_withheld: bool,
        /// Whether a storage policy stores nothing as a result.
        disables_store: bool,
        since_ms: u64,
        now_ms: u64,
    } => {
        let impact = if *disables_store { Impact::Interruption } else { Impact::Risk };
        let effect = if *disables_store { " Data is not being stored." } else { "" };
        let advice = explain_rejection(command, reply, effect);
        let begun = rejection_phrase(subject, *is_withheld);
        let phrase = MessageTemplate::new("daemon", &begun, &format!("{{are}} no longer rejecting {subject}"));
        Condition::per_daemon(impact, phrase, &vec![(*since_ms, daemons.clone())], *now_ms)
            .advice(advice)
            .object(subject)
    }

    /// Daemons accept the commands for an object, but the object does not change.
    COMMAND_INEFFECTIVE = CommandIneffective { daemons: NameSet, subject: String, command: String } => {
        let places = list(daemons);
        Condition::advisory(format!("changes to {subject} are not taking effect on {places}"))
            .advice(format!(
                "ldmsd accepted `{command}`, but still reports different settings. maestro retries with backoff. \
                 Check the ldmsd log, and whether another program reverts the change."
            ))
            .resolution(format!("changes to {subject} have taken effect"))
            .affecting(daemons)
            .object(subject)
    }

    /// Daemons refuse all changes, because they run their own failover or have not finished starting.
    DAEMON_BUSY = DaemonBusy { daemons: NameSet } => {
        let places = list(daemons);
        Condition::warning(format!("{places} {} busy, and cannot be configured", plural(daemons.len(), "is", "are")))
            .advice(
                "ldmsd accepts no change while its own failover is active. Run `failover_stop` on both aggregators of \
                 each pair, and remove the `failover_` commands from their files. If failover is not in use, the \
                 ldmsd is still reading its `-c` file: check its log.",
            )
            .resolution("the daemons accept changes again")
            .affecting(daemons)
    }

    /// maestro does not create or change an object, because that would crash the daemon or cannot work.
    CONFIG_WITHHELD = ConfigWithheld {
        daemons: NameSet,
        /// The object, such as `plugin hfclock`, or `producers`.
        subject: String,
        /// The names of the objects, if the subject does not have one.
        names: NameSet,
        hazard: ConfigHazard,
        /// The storage policy, if it stores nothing meanwhile.
        idle_policy: Option<Name>,
    } => {
        let places = list(daemons);
        let names = if names.is_empty() { String::new() } else { format!(" {}", list(names)) };
        let part = hazard.withheld_part();
        let what = format!("maestro withholds {part}{subject}{names} from {places}, because {hazard}");
        let (condition, effect) = match idle_policy {
            Some(policy) => {
                let policies = NameSet::from_iter([policy.clone()]);
                (Condition { policies, ..Condition::critical(daemons.len(), what) }, "Its data is not being stored.")
            }
            None if !part.is_empty() => (Condition::warning(what), "The store works with its other options."),
            None => (Condition::warning(what), "Any previous configuration keeps running."),
        };
        Condition { needs_restart: hazard.ends_with_restart(), ..condition }
            .advice(format!("{effect} To apply the configuration, {}.", hazard.remedy()))
            .resolution(format!("maestro no longer withholds {subject}"))
            .affecting(daemons)
            .object(subject)
    }

    /// Changes wait, because they use a variable whose `env` the daemons have refused.
    CONFIG_WITHHELD = VariableAwaited {
        daemons: NameSet,
        variable: String,
        /// The first object that waits, such as `plugin csv`.
        subject: String,
        /// The storage policies that store nothing meanwhile.
        idle_policies: NameSet,
    } => {
        let places = list(daemons);
        let what = format!("maestro withholds {subject} from {places}, because ldmsd has refused to set `{variable}`");
        let (condition, effect) = if idle_policies.is_empty() {
            (Condition::warning(what), "")
        } else {
            let condition = Condition { policies: idle_policies.clone(), ..Condition::critical(daemons.len(), what) };
            (condition, "Data is not being stored. ")
        };
        condition
            .advice(format!(
                "{effect}Everything that uses `${{{variable}}}` waits. Allow `env` on the ldmsd, or restart it from a newly \
                 generated file, or remove the variable from `environment` and set it where the ldmsd starts."
            ))
            .resolution(format!("nothing waits for variable `{variable}`"))
            .affecting(daemons)
            .object(format!("variable {variable}"))
    }

    /// A plugin has not answered its `load` or `config` in time.
    PLUGIN_CONFIG_SLOW = PluginConfigSlow { daemons: NameSet, plugin: Name } => {
        Condition::warning(format!("plugin {plugin} has not finished its configuration on {}", list(daemons)))
            .advice(
                "The ldmsd executes no other command meanwhile. maestro repeats the configuration once the ldmsd \
                 responds, and then waits up to 10 minutes. Check the devices, files and services that the plugin \
                 opens. If it is always this slow, raise `--timeout`.",
            )
            .resolution(format!("plugin {plugin} no longer delays its ldmsd"))
            .affecting(daemons)
            .object(plugin)
    }

    /// A plugin cannot be reloaded, so it keeps a configuration that differs from the configured one.
    PLUGIN_NEEDS_RESTART = PluginNeedsRestart { daemons: NameSet, plugin: Name } => {
        let places = list(daemons);
        Condition::advisory(format!("the new configuration of plugin {plugin} is not in effect on {places}"))
            .advice(
                "Reloading the plugin would crash the ldmsd or break a plugin, so it keeps running as it was \
                 configured. Restart the ldmsd to apply the change.",
            )
            .resolution(format!("plugin {plugin} runs as configured"))
            .until_restart()
            .affecting(daemons)
            .object(plugin)
    }

    /// Plugins were configured before a variable in their options got its current value.
    VARIABLE_NEEDS_RESTART = VariableNeedsRestart { daemons: NameSet, variable: String, plugins: NameSet } => {
        let subject = format!("{} {}", plural(plugins.len(), "plugin", "plugins"), list(plugins));
        Condition::advisory(format!("the new value of {variable} is not in effect on {}", list(daemons)))
            .advice(format!(
                "The options of {subject} keep the previous value. Restart the ldmsd to \
                 apply the change. If daemons have exchanged their values, restart them together."
            ))
            .resolution(format!("the value of {variable} is in effect"))
            .until_restart()
            .affecting(daemons)
            .object(variable)
    }

    /// A listener, environment variable, setting, subscription or plugin has been removed from the configuration, and only a
    /// restart of the ldmsd undoes it safely.
    REMOVAL_NEEDS_RESTART = RemovalNeedsRestart {
        daemons: NameSet,
        /// The object, such as `environment variable TZ`.
        subject: String,
    } => {
        Condition::advisory(format!("{subject} was removed from the configuration, but is still active on {}", list(daemons)))
            .advice("Restart the ldmsd to complete the removal.")
            .resolution(format!("the removal of {subject} is no longer pending"))
            .until_restart()
            .affecting(daemons)
            .object(subject)
    }

    /// Plugins were already loaded when maestro first configured their daemons, which do not report plugin options.
    PLUGIN_OPTIONS_UNKNOWN = PluginOptionsUnknown { daemons: NameSet, plugins: NameSet } => {
        let subject = format!("{} {}", plural(plugins.len(), "plugin", "plugins"), list(plugins));
        Condition::new(Impact::None, format!("{subject} on {} may have lost a change of its options", list(daemons)))
            .advice(
                "The ldmsd has started from a configuration file, and the plugin cannot be reloaded. If that file is older \
                 than the last change of `config` or `environment`, generate it again, and restart the ldmsd.",
            )
            .resolution("maestro now assumes that the configuration files are current")
            .affecting(daemons)
    }

    /// Another program keeps reverting maestro's changes.
    CONFLICTING_WRITER = ConflictingWriter { daemons: NameSet } => {
        let places = list(daemons);
        Condition::warning(format!("another program keeps reverting maestro's changes on {places}"))
            .advice(
                "Each reversal can lose samples, so maestro reapplies its changes with backoff. The usual cause is a \
                 second maestro with a different configuration. Stop one of the two.",
            )
            .resolution("maestro's changes are no longer being reverted")
            .losing_samples()
            .affecting(daemons)
    }

    /// Updaters that maestro did not create pull the same metric sets as its own.
    DUPLICATE_UPDATERS = DuplicateUpdaters { aggregators: NameSet, updaters: NameSet } => {
        let places = list(aggregators);
        let names = list(updaters);
        let subject = plural(updaters.len(), "updater", "updaters");
        let verb = plural(updaters.len(), "duplicates", "duplicate");
        Condition::advisory(format!("unmanaged {subject} {names} on {places} {verb} maestro's updaters"))
            .advice(
                "The same metric sets are pulled twice. maestro leaves updaters that it did not create unchanged. \
                 Remove each duplicate with `updtr_stop name=NAME` and `updtr_del name=NAME`.",
            )
            .resolution("the duplicate updaters have been removed")
            .affecting(aggregators)
    }

    /// Producers that maestro did not create collect from the same daemons as its own.
    DUPLICATE_PRODUCERS = DuplicateProducers { aggregators: NameSet, producers: NameSet } => {
        let places = list(aggregators);
        let names = list(producers);
        let subject = plural(producers.len(), "producer", "producers");
        let verb = plural(producers.len(), "duplicates", "duplicate");
        Condition::advisory(format!("unmanaged {subject} {names} on {places} {verb} maestro's producers"))
            .advice(
                "The same daemons are collected twice, and the downstream aggregator may miss samples. maestro does \
                 not stop producers that it did not create. Stop each duplicate with `prdcr_stop name=NAME`.",
            )
            .resolution("the duplicate producers have been stopped")
            .affecting(aggregators)
    }

    /// Storage policies that maestro did not create store the same metric sets in the same container as its own.
    DUPLICATE_STORAGE_POLICIES = DuplicateStoragePolicies { aggregators: NameSet, policies: NameSet } => {
        let places = list(aggregators);
        let names = list(policies);
        let subject = plural(policies.len(), "storage policy", "storage policies");
        let verb = plural(policies.len(), "duplicates", "duplicate");
        Condition::warning(format!("unmanaged {subject} {names} on {places} {verb} maestro's storage policies"))
            .advice(
                "The same samples are stored twice. maestro leaves storage policies that it did not create \
                 unchanged. Remove each duplicate with `strgp_stop name=NAME` and `strgp_del name=NAME`.",
            )
            .resolution("the duplicate storage policies have been removed")
            .affecting(aggregators)
    }

    /// A plugin that maestro did not load samples the same data as one of its own.
    DUPLICATE_PLUGINS = DuplicatePlugins { samplers: NameSet, plugin: Name, can_unload: bool } => {
        let cure = if *can_unload {
            format!("Remove it with `stop name={plugin}` and `term name={plugin}`.")
        } else {
            format!("End that with `stop name={plugin}`. Unloading this plugin is unsafe, so restart the ldmsd without it.")
        };
        Condition::warning(format!("unmanaged plugin {plugin} on {} duplicates one of maestro's plugins", list(samplers)))
            .advice(format!(
                "The same data is sampled, collected and stored twice. maestro leaves plugins that it did not load \
                 unchanged. {cure}"
            ))
            .resolution(format!("the duplicate plugin {plugin} has been removed"))
            .affecting(samplers)
            .object(plugin)
    }

    /// The updaters of an LDMS 4.4 aggregator also fetch from producers that do not belong to this cluster.
    CLUSTERS_MIXED = ClustersMixed { aggregators: NameSet, producers: NameSet } => {
        let places = list(aggregators);
        let names = list(producers);
        let verb = plural(aggregators.len(), "collects", "collect");
        Condition::warning(format!("{places} also {verb} from outside this cluster ({names})"))
            .advice(
                "LDMS 4.4 cannot keep two clusters apart on one aggregator, so their samples are stored together. \
                 Give each cluster its own aggregators, or upgrade the shared ones to LDMS 4.5. If no other cluster \
                 uses these producers, stop each with `prdcr_stop name=NAME`.",
            )
            .resolution("the aggregators collect only from this cluster")
            .affecting(aggregators)
    }

    /// Metric sets were configured with other names than the configuration gives them.
    SET_NAMES_WILL_CHANGE = SetNamesWillChange { daemons: NameSet, plugin: Name, current: String, future: String } => {
        let places = list(daemons);
        Condition::advisory(format!("metric sets on {places} will be renamed when ldmsd restarts"))
            .advice(format!(
                "The YAML file gives the set `{current}` the name `{future}`. To keep the current names, add \
                 `instance` and `producer` to the `config` of plugin {plugin}."
            ))
            .resolution("the names of the metric sets match the configuration")
            .affecting(daemons)
    }

    /// A plugin hangs, so maestro does not change or remove it.
    PLUGIN_CHANGE_DEFERRED = PluginChangeDeferred { daemons: NameSet, plugin: Name } => {
        let places = list(daemons);
        Condition::advisory(format!("changes to plugin {plugin} are deferred on {places}"))
            .advice(
                "The plugin is hung or blocked, and changing it could block the whole ldmsd. maestro will apply the \
                 changes when the plugin recovers or when you restart the ldmsd.",
            )
            .resolution(format!("changes to plugin {plugin} are no longer deferred"))
            .affecting(daemons)
            .object(plugin)
    }

    /// Unloading a plugin is safe only if the checkpoint records it, and the checkpoint cannot be written.
    RELOAD_NEEDS_CHECKPOINT = ReloadNeedsCheckpoint { daemons: NameSet, plugins: NameSet } => {
        let (places, plugins) = (list(daemons), list(plugins));
        Condition::advisory(format!("changes to {plugins} on {places} are waiting for a write of the checkpoint"))
            .advice(
                "maestro records these changes first, so that an interruption cannot harm the ldmsd. Restore \
                 maestro's write access to etcd or to its state directory, or restart the ldmsd.",
            )
            .resolution("no plugin changes are waiting for the checkpoint")
            .affecting(daemons)
    }

    /// A change would delete metric sets that a temporary updater fetches, on a store that maestro cannot reach.
    SET_DELETION_DEFERRED = SetDeletionAwaitsStore { daemons: NameSet, stores: NameSet } => {
        let stores = list(stores);
        Condition::advisory(format!("changes on {} are waiting for {stores} to respond", list(daemons)))
            .advice(format!(
                "They re-create metric sets, which a store of the development branch can lose while it runs a temporary \
                 updater. Restore the connection from maestro to {stores}."
            ))
            .resolution("the changes no longer wait for a store")
            .affecting(daemons)
            .object("store")
    }

    /// An option that ldmsd reads only at startup differs from the configuration.
    OPTION_NEEDS_RESTART = OptionNeedsRestart {
        daemons: NameSet,
        option: String,
        value: String,
        current: String,
        /// The line of an ldmsd configuration file that sets the option.
        line: String,
    } => {
        let places = list(daemons);
        Condition::advisory(format!("option `{option}: {value}` is not in effect on {places}"))
            .advice(format!(
                "The current value is {current}, and ldmsd reads this option only at startup. Add `{line}` to its \
                 configuration file and restart it."
            ))
            .resolution(format!("option `{option}` matches the configuration"))
            .until_restart()
            .affecting(daemons)
            .object(format!("{option}={value}"))
    }
}
