//! Loads, configures, starts and unloads plugins.
//!
//! Starting a sampler writes the update hint of its set, so the hint shows whether the sampler runs and how often. No
//! daemon reports how a plugin was configured, so a loaded plugin counts as configured. If the configuration differs
//! from what was last applied, the instance is reloaded ([`crate::ldmsd::operations::plugins`]).
//!
//! If only the permission of the sets differs, it is changed in place, because unloading a sampler deletes its sets.
//!
//! A refused configuration is retried without unloading the plugin, because a missing device or file may appear later.

use std::borrow::Cow;
use std::collections::BTreeSet;

use super::change::{AppliedEntry, Change, Step, Subject};
use super::config::{DaemonConfig, PluginWanted, Schedule};
use super::inventory::{instance_name, observed_name};
use super::last_applied::LastApplied;
use super::policies;
use super::store_plugins::{self, Restriction};
use crate::config::model::Ticks;
use crate::ldmsd::observation::{ObservedPlugin, UpdateHint};
use crate::ldmsd::{Attribute, Command, Numbering, Observation, Verb};
use crate::util::alternation::alternations;
use crate::util::{Interval, Name};

/// EEXIST: the plugin instance already exists.
const LOADED: &[i32] = &[17];
/// The plugin is already configured: 22 if it accepts only one configuration, 16 if it is running. (17 means that
/// another instance has a set of the same name.)
const CONFIGURED: &[i32] = &[16, 22];
/// From 4.5 on, a configured sampler responds with this text or with code 16. Without the text, 22 is a refusal.
const SAMPLER_CONFIGURED: (&[i32], &str) = (&[16], "does not support multiple configurations");
/// The plugin is already running. LDMS `main` also returns this code for an unconfigured plugin, but in that case
/// `config` has already failed.
const RUNNING: &[i32] = &[16];
/// The plugin is not running, which counts as success for `stop`.
const NOT_RUNNING: &[i32] = &[22];

/// Plugins that refuse all unknown options. Earlier maestro releases sent such options.
const STRICT_PLUGINS: [&str; 2] = ["blob_msg_writer", HANGS_AFTER_REFUSAL];
/// After this plugin has refused a configuration, the next `config` of any of its instances hangs the daemon, which
/// then responds to no request (measured on 4.5 and on the development branch 4.5.1).
const HANGS_AFTER_REFUSAL: &str = "blob_stream_writer";
const CONFIG_WOULD_HANG: &str = "config was not sent, because this plugin rejected an earlier configuration and \
    another would hang ldmsd. Restart this ldmsd";

/// The name prefixes of plugins that sample only when a job, a mount, a file or a message appears.
const EVENT_DRIVEN_PLUGINS: [&str; 10] = [
    "app_sampler",
    "file_importer",
    "linux_proc_sampler",
    "jobinfo",
    "hello_",
    "blob_",
    "stream_",
    "json_stream_sampler",
    "slurm_sampler",
    "lustre_",
];

/// The plugin option that specifies who may read its metric sets.
const PERMISSION: &str = "perm=";

/// Recorded instead of the configuration of a plugin instance that was unloaded.
const UNLOADED: &str = "unloaded";

pub(super) fn changes(
    config: &DaemonConfig,
    observed: &Observation,
    last_applied: &LastApplied,
    numbering: Numbering,
    changes: &mut Vec<Change>,
) {
    let mut taken = BTreeSet::new();
    for (instance, wanted) in &config.plugins {
        let name = instance_name(instance, &wanted.plugin, numbering);
        if !taken.insert(name.clone()) {
            // This happens only on 4.4, which allows one instance per library. The first instance wins. The daemon
            // refuses to load the other one, which alerts the operator.
            let steps = vec![load(&name, wanted).into()];
            changes.push(Change::visible(Subject::Plugin(instance.clone()), steps));
            continue;
        }
        let wanted = &*adapt_to_release(wanted, numbering);
        let found = observed.plugins.get(&observed_name(&name, wanted.schedule.is_none(), numbering));
        if found.is_some_and(|found| has_other_library(wanted, found))
            && !is_loadable(&wanted.plugin, observed, last_applied)
        {
            changes.push(trial_load(&wanted.plugin));
            continue;
        }
        let entry = entry(&name, wanted, found, last_applied);
        let is_store = config.policies.values().any(|policy| policy.instance == *instance);
        let restriction = store_plugins::restriction(&name, &wanted.plugin, &entry, observed, last_applied, numbering);
        if let Some(restriction) = restriction
            && !found.is_some_and(|found| has_other_library(wanted, found))
        {
            let steps = restricted_store_steps(&name, wanted, found.is_some(), &restriction);
            if !steps.is_empty() {
                changes.push(Change { subject: Subject::Plugin(name), steps, remember: Some(entry) });
            }
            continue;
        }
        let steps = match found {
            None => load_and_start(&name, wanted),
            Some(_) if would_hang_daemon(&name, wanted, last_applied) => {
                configure(&name, wanted, (&[], "")).map(|step| Step { withheld: CONFIG_WOULD_HANG, ..step }).collect()
            }
            Some(found) if differs_only_in_permission(&name, wanted, found, last_applied) => {
                change_permission(wanted, found)
            }
            Some(found) if has_other_library(wanted, found) || last_applied.contradicts(&entry) => {
                let users = StoreUsers::of(instance, wanted, found, config, observed, numbering);
                let mut steps = reload(&name, wanted, &users);
                if store_plugins::would_term_crash(&name, last_applied) {
                    steps.retain(|step| step.command.verb == Verb::Term);
                    steps.iter_mut().for_each(|step| step.withheld = store_plugins::TERM_WOULD_CRASH);
                }
                steps
            }
            Some(found) => match &wanted.schedule {
                Some(schedule) => {
                    loaded_sampler_steps(&name, wanted, schedule, found, (last_applied, &entry), numbering)
                }
                None if last_applied.was_refused(&entry) => configure(&name, wanted, (&[], "")).collect(),
                // A store that is already configured refuses, and nothing changes. Any other plugin would do its work
                // twice.
                None if is_store && !last_applied.holds(&entry) => configure(&name, wanted, (CONFIGURED, "")).collect(),
                None => Vec::new(),
            },
        };
        let (steps, entry) = match &wanted.schedule {
            Some(schedule) if steps.is_empty() && last_applied.contradicts(&schedule_entry(&name, schedule)) => {
                (restart(&name, schedule), schedule_entry(&name, schedule))
            }
            _ => (steps, entry),
        };
        if !steps.is_empty() {
            changes.push(Change { subject: Subject::Plugin(name), steps, remember: Some(entry) });
        }
    }
}

/// Returns the steps for a store plugin that accepts only one configuration.
fn restricted_store_steps(name: &Name, wanted: &PluginWanted, is_loaded: bool, restriction: &Restriction) -> Vec<Step> {
    match restriction {
        Restriction::LoadOnly if is_loaded => Vec::new(),
        Restriction::LoadOnly => vec![Step::accepting(load(name, wanted), LOADED)],
        _ if !is_loaded => load_and_start(name, wanted),
        Restriction::Reload => unload(name, true).chain(load_and_start(name, wanted)).collect(),
        Restriction::Withhold(withheld) => {
            configure(name, wanted, (&[], "")).map(|step| Step { withheld, ..step }).collect()
        }
    }
}

/// A plugin that is configured to sample at a known interval.
#[derive(Debug)]
pub struct SamplerPlugin {
    /// The name of the plugin instance on the daemon.
    pub name: Name,
    pub ticks: Ticks,
    pub has_exclusive_thread: bool,
    /// Whether the library is known to sample only when a job, a mount or a message appears.
    pub is_event_driven: bool,
}

/// Returns the plugins of a daemon that should sample.
pub fn samplers(
    config: &DaemonConfig,
    observed: &Observation,
    numbering: Numbering,
) -> impl Iterator<Item = SamplerPlugin> {
    config.plugins.iter().filter_map(move |(instance, wanted)| {
        let wanted = adapt_to_release(wanted, numbering);
        let schedule = wanted.schedule.as_ref()?;
        let name = instance_name(instance, &wanted.plugin, numbering);
        let mut sets = observed.plugins.get(&name).into_iter().flat_map(|found| &found.sets);
        let adjusted =
            if schedule.is_adjustable { sets.find_map(|set| i64::try_from(set.hint?.interval_us).ok()) } else { None };
        let interval = adjusted.map_or_else(|| schedule.interval.clone(), Interval::from_us);
        let offset = schedule.offset.as_ref().filter(|offset| offset.us().is_some());
        Some(SamplerPlugin {
            name,
            ticks: Ticks::of(Some(&interval), offset)?,
            has_exclusive_thread: schedule.exclusive_thread,
            is_event_driven: is_event_driven(&wanted.plugin),
        })
    })
}

pub(super) fn is_event_driven(library: &str) -> bool {
    EVENT_DRIVEN_PLUGINS.iter().any(|prefix| library.starts_with(prefix))
}

/// Returns the change that restarts a sampler plugin that ldmsd has stopped. `should_reload` also reloads the plugin.
pub(crate) fn restart_plugin(
    config: &DaemonConfig,
    observed: &Observation,
    plugin: &Name,
    should_reload: bool,
    numbering: Numbering,
) -> Option<Change> {
    let mut plugins = config.plugins.iter();
    let (_, wanted) = plugins.find(|(name, wanted)| instance_name(name, &wanted.plugin, numbering) == *plugin)?;
    let wanted = &*adapt_to_release(wanted, numbering);
    let steps = if should_reload {
        unload(plugin, false).chain(load_and_start(plugin, wanted)).collect()
    } else if observed.start_is_safe() {
        // `stop` would block on a hung plugin. The response to `start` shows whether the plugin was running.
        vec![start(plugin, wanted.schedule.as_ref()?)]
    } else {
        restart(plugin, wanted.schedule.as_ref()?)
    };
    let remember = should_reload.then(|| entry_of(plugin, &wanted.configs));
    Some(Change { subject: Subject::Plugin(plugin.clone()), steps, remember })
}

/// Returns the [`LastApplied`] entry that records a plugin's schedule. Sets that a plugin creates after its start have
/// no update hint, so they do not reveal the schedule.
fn schedule_entry(name: &Name, schedule: &Schedule) -> AppliedEntry {
    let offset = schedule.offset.as_ref().map_or("", Interval::as_written);
    AppliedEntry::new(format!("start of {name}"), &format!("{} {offset}", schedule.interval.as_written()))
}

fn restart(name: &Name, schedule: &Schedule) -> Vec<Step> {
    vec![stop(name), Step { accept: &[], ..start(name, schedule) }]
}

/// Returns the [`LastApplied`] entry for a configured plugin. A plugin that works with the options that an earlier
/// maestro release sent counts as configured.
fn entry(
    name: &Name,
    wanted: &PluginWanted,
    found: Option<&ObservedPlugin>,
    last_applied: &LastApplied,
) -> AppliedEntry {
    let works = |found: &ObservedPlugin| match wanted.schedule {
        Some(_) => !found.sets.is_empty(),
        None => !STRICT_PLUGINS.contains(&wanted.plugin.as_str()),
    };
    let differs = wanted.legacy_configs != wanted.configs && found.is_some_and(works);
    let legacy_configs = differs
        .then(|| entry_of(name, &wanted.legacy_configs))
        .filter(|legacy_configs| last_applied.remembers(legacy_configs));
    // No daemon reports whether a sampler has its own thread, or can change that while the sampler is running.
    let is_exclusive = wanted.schedule.as_ref().is_some_and(|schedule| schedule.exclusive_thread);
    if is_exclusive {
        entry_of(name, &[wanted.configs.as_slice(), &["in a thread of its own".to_owned()]].concat())
    } else {
        legacy_configs.unwrap_or_else(|| entry_of(name, &wanted.configs))
    }
}

fn entry_of(name: &Name, configs: &[String]) -> AppliedEntry {
    AppliedEntry::new(format!("plugin {name}"), &configs.join("; "))
}

/// Returns the permission of a plugin's metric sets, if its options specify exactly one.
fn permission(wanted: &PluginWanted) -> Option<&str> {
    let mut words = wanted.configs.iter().flat_map(|options| options.split_whitespace());
    let one = words.find_map(|word| word.strip_prefix(PERMISSION))?;
    (!words.any(|word| word.starts_with(PERMISSION))).then_some(one)
}

/// Returns whether a plugin has metric sets and differs from what was last applied only in their permission. Only a
/// digest is recorded, so every possible permission is tried.
fn differs_only_in_permission(
    name: &Name,
    wanted: &PluginWanted,
    found: &ObservedPlugin,
    last_applied: &LastApplied,
) -> bool {
    let Some(permission) = permission(wanted).map(|value| format!("{PERMISSION}{value}")) else { return false };
    if found.sets.is_empty()
        || has_other_library(wanted, found)
        || last_applied.remembers(&entry_of(name, &wanted.configs))
    {
        return false;
    }
    (0..=0o777).any(|other| {
        let other = format!("{PERMISSION}0{other:03o}");
        let configs: Vec<String> = wanted.configs.iter().map(|options| options.replace(&permission, &other)).collect();
        last_applied.remembers(&entry_of(name, &configs))
    })
}

/// Returns the steps that change the permission of a plugin's sets in place. Reloading would delete the sets.
fn change_permission(wanted: &PluginWanted, found: &ObservedPlugin) -> Vec<Step> {
    let sets = alternations(found.sets.iter().map(|set| set.instance.as_str())).into_iter();
    let command = |regex| {
        Command::new(Verb::SetSecMod).with(Attribute::Regex, regex).with_some(Attribute::Perm, permission(wanted))
    };
    sets.map(|regex| command(regex).into()).collect()
}

/// Returns whether configuring the plugin would hang the daemon.
fn would_hang_daemon(name: &Name, wanted: &PluginWanted, last_applied: &LastApplied) -> bool {
    let legacy_configs = entry_of(name, &wanted.legacy_configs);
    let was_refused = last_applied.was_refused(&legacy_configs)
        || (wanted.legacy_configs != wanted.configs && last_applied.remembers(&legacy_configs));
    wanted.plugin == HANGS_AFTER_REFUSAL && was_refused
}

/// Adapts a plugin to the daemon's LDMS release. With a negative offset, a 4.4 sampler samples continuously
/// ([`crate::ldmsd::operations::deadly`]), and no daemon accepts an offset above half the interval. The offset
/// therefore becomes half the interval. That is earlier than intended, so the updaters still run after the sampler.
fn adapt_to_release(wanted: &PluginWanted, numbering: Numbering) -> Cow<'_, PluginWanted> {
    let early = wanted.schedule.as_ref().filter(|schedule| numbering == Numbering::V44 && schedule.is_early());
    let Some((schedule, us)) = early.and_then(|schedule| Some((schedule, schedule.interval.us()?))) else {
        return Cow::Borrowed(wanted);
    };
    let schedule = Schedule { offset: Some(Interval::from_us(us / 2)), ..schedule.clone() };
    Cow::Owned(PluginWanted { schedule: Some(schedule), ..wanted.clone() })
}

/// Fills gaps in `last_applied`. A loaded plugin that neither samples nor stores is assumed to be configured as
/// desired. A sampler whose sets do not reveal its schedule is assumed to run on the desired schedule.
pub(super) fn assume(
    config: &DaemonConfig,
    observed: &Observation,
    last_applied: &mut LastApplied,
    numbering: Numbering,
) {
    let stores = |instance: &Name| config.policies.values().any(|policy| policy.instance == *instance);
    let others = config.plugins.iter().filter(|(instance, wanted)| wanted.schedule.is_none() && !stores(instance));
    for (instance, wanted) in others {
        let name = instance_name(instance, &wanted.plugin, numbering);
        if let Some(found) = observed.plugins.get(&observed_name(&name, true, numbering)) {
            let entry = entry(&name, wanted, Some(found), last_applied);
            last_applied.assume(entry);
        }
    }
    for (instance, wanted) in &config.plugins {
        let name = instance_name(instance, &wanted.plugin, numbering);
        let (Some(schedule), Some(found)) = (&wanted.schedule, observed.plugins.get(&name)) else { continue };
        let hides_schedule = schedule.is_adjustable || found.sets.iter().all(|set| set.hint.is_none());
        if hides_schedule && last_applied.holds(&entry(&name, wanted, Some(found), last_applied)) {
            last_applied.assume(schedule_entry(&name, schedule));
        }
    }
    store_plugins::review(config, observed, last_applied, numbering, |name, wanted, last_applied| {
        entry(name, wanted, observed.plugins.get(&observed_name(name, true, numbering)), last_applied)
    });
}

fn load_and_start(name: &Name, wanted: &PluginWanted) -> Vec<Step> {
    let mut steps = vec![Step::accepting(load(name, wanted), LOADED)];
    steps.extend(configure(name, wanted, (CONFIGURED, "")));
    steps.extend(wanted.schedule.as_ref().map(|schedule| start(name, schedule)));
    steps
}

fn load(name: &Name, wanted: &PluginWanted) -> Command {
    Command::new(Verb::Load).with(Attribute::Name, name).with(Attribute::Plugin, &wanted.plugin)
}

/// Returns the `config` steps of a plugin. `accept` and `accept_text` are the responses that mean that the plugin is
/// already configured.
fn configure(
    name: &Name,
    wanted: &PluginWanted,
    (accept, accept_text): (&'static [i32], &'static str),
) -> impl Iterator<Item = Step> {
    wanted.configs.iter().map(move |options| {
        let command = Command::new(Verb::Config).with(Attribute::Name, name).with(Attribute::String, options);
        Step { accept_text, ..Step::accepting(command, accept) }
    })
}

fn start(name: &Name, schedule: &Schedule) -> Step {
    let command = Command::new(Verb::Start)
        .with(Attribute::Name, name)
        .with(Attribute::Interval, &schedule.interval)
        .with_some(Attribute::Offset, schedule.offset.as_ref())
        .with_some(Attribute::ExclusiveThread, schedule.exclusive_thread.then_some(1));
    Step::accepting(command, RUNNING)
}

/// Returns whether the plugin instance on the daemon uses a different library than desired.
fn has_other_library(wanted: &PluginWanted, found: &ObservedPlugin) -> bool {
    found.plugin.as_ref().is_some_and(|library| *library != wanted.plugin)
}

/// Returns whether the daemon is known to be able to load a library.
fn is_loadable(library: &str, observed: &Observation, last_applied: &LastApplied) -> bool {
    let is_loaded =
        |(name, found): (&Name, &ObservedPlugin)| **name == *library || found.plugin.as_deref() == Some(library);
    // In the last case, an instance of that name was loaded before, and a trial load would crash ldmsd.
    observed.plugins.iter().any(is_loaded)
        || last_applied.remembers(&loadable_entry(library))
        || store_plugins::would_term_crash(&library.into(), last_applied)
}

/// Returns a trial load and unload of a library under its own name, so that a typo cannot remove a working plugin.
fn trial_load(library: &str) -> Change {
    let load = Command::new(Verb::Load).with(Attribute::Name, library).with(Attribute::Plugin, library);
    let steps = [load.into()].into_iter().chain(unload(&library.into(), true)).collect();
    Change { subject: Subject::Plugin(library.into()), steps, remember: Some(loadable_entry(library)) }
}

fn loadable_entry(library: &str) -> AppliedEntry {
    AppliedEntry::new(format!("library {library}"), "")
}

/// The storage policies that use a store plugin. The plugin cannot be unloaded before they are deleted.
struct StoreUsers<'a> {
    own: Vec<&'a Name>,
    /// Whether a policy that maestro does not manage uses the store.
    has_unmanaged_user: bool,
    /// Whether a policy that is about to be pruned uses the store.
    has_user_to_prune: bool,
}

impl<'a> StoreUsers<'a> {
    fn of(
        instance: &Name,
        wanted: &PluginWanted,
        found: &ObservedPlugin,
        config: &'a DaemonConfig,
        observed: &Observation,
        numbering: Numbering,
    ) -> StoreUsers<'a> {
        let library = found.plugin.as_ref().unwrap_or(&wanted.plugin);
        let is_store = wanted.schedule.is_none();
        let own = config
            .policies
            .iter()
            .filter(|(policy, user)| user.instance == *instance && is_store && observed.policies.contains_key(*policy));
        let mut others = observed.policies.iter().filter(|(policy, found)| {
            is_store
                && !config.policies.contains_key(*policy)
                && policies::uses_store_library(found, library, numbering)
        });
        StoreUsers {
            own: own.map(|(policy, _)| policy).collect(),
            has_user_to_prune: others.clone().any(|(policy, _)| config.to_prune.policies.contains(policy)),
            has_unmanaged_user: others.any(|(policy, _)| !config.to_prune.policies.contains(policy)),
        }
    }
}

/// Returns the steps that unload a plugin instance and load it again. The policies of a store must be deleted first.
/// They are added again after the next poll, a few milliseconds later ([`crate::ldmsd::operations::stores`]).
fn reload(name: &Name, wanted: &PluginWanted, users: &StoreUsers<'_>) -> Vec<Step> {
    let is_store = wanted.schedule.is_none();
    if users.has_unmanaged_user {
        // The daemon refuses to unload the store, which alerts the operator. maestro's own policies keep storing.
        return unload(name, is_store).collect();
    }
    if users.has_user_to_prune {
        return Vec::new();
    }
    let mut steps: Vec<Step> = users.own.iter().flat_map(|policy| policies::remove(policy)).collect();
    steps.extend(unload(name, is_store));
    steps.extend(load_and_start(name, wanted));
    steps
}

fn unload(name: &Name, is_store: bool) -> impl Iterator<Item = Step> {
    let term = Command::new(Verb::Term).with(Attribute::Name, name);
    (!is_store).then(|| stop(name)).into_iter().chain([term.into()])
}

/// Unloads the stores (if `stores` is set) or the samplers that were removed from the configuration.
pub(super) fn prune(
    config: &DaemonConfig,
    observed: &Observation,
    last_applied: &LastApplied,
    numbering: Numbering,
    stores: bool,
    changes: &mut Vec<Change>,
) {
    for plugin in config.to_prune.plugins.iter().filter(|plugin| plugin.is_store == stores) {
        let name = instance_name(&plugin.instance, &plugin.library, numbering);
        // On 4.4 all instances of a library are the same one.
        let is_wanted = config.plugins.iter().any(|(other, w)| instance_name(other, &w.plugin, numbering) == name);
        let must_stay = store_plugins::must_stay_loaded(&name, &plugin.library, last_applied);
        if !is_wanted && !must_stay && plugin.is_loaded(observed, numbering) {
            let steps = unload(&name, plugin.is_store).collect();
            // A later instance of the same name must not inherit this instance's recorded configuration.
            let entry = AppliedEntry::new(format!("plugin {name}"), UNLOADED);
            changes.push(Change { subject: Subject::Plugin(name), steps, remember: Some(entry) });
        }
    }
}

/// Returns the steps for a loaded sampler. If the sampler has no set, it is unknown whether it is configured and
/// started. Resending both commands is harmless, because a running sampler refuses them. They are sent once per daemon
/// process, since a sampler may legitimately have no set (no such device on this node).
fn loaded_sampler_steps(
    name: &Name,
    wanted: &PluginWanted,
    schedule: &Schedule,
    plugin: &ObservedPlugin,
    (last_applied, entry): (&LastApplied, &AppliedEntry),
    numbering: Numbering,
) -> Vec<Step> {
    let hints: Vec<UpdateHint> = plugin.sets.iter().filter_map(|set| set.hint).collect();
    if plugin.sets.is_empty() && !last_applied.holds(entry) {
        // On 4.4, only its set shows that a sampler is configured.
        let accept = if numbering == Numbering::V44 { (&[][..], "") } else { SAMPLER_CONFIGURED };
        return configure(name, wanted, accept).chain([start(name, schedule)]).collect();
    }
    if schedule.is_adjustable || hints.iter().all(|hint| hint_matches(*hint, schedule)) {
        // A stopped sampler keeps its hint, and 4.4 gives one to a sampler that was never started. Starting does no
        // harm to a sampler that runs.
        return if last_applied.holds(entry) { Vec::new() } else { vec![start(name, schedule)] };
    }
    restart(name, schedule)
}

fn stop(name: &Name) -> Step {
    Step::accepting(Command::new(Verb::Stop).with(Attribute::Name, name), NOT_RUNNING)
}

/// Returns whether starting with this schedule would write this update hint. If the schedule contains a variable, only
/// the daemon knows its value, so any hint matches.
fn hint_matches(hint: UpdateHint, schedule: &Schedule) -> bool {
    let interval = schedule.interval.us().is_none_or(|us| u64::try_from(us) == Ok(hint.interval_us));
    let offset = match schedule.offset.as_ref().map(Interval::us) {
        None | Some(None) => true,
        Some(Some(offset_us)) => hint.offset_us == Some(offset_us),
    };
    interval && offset
}

#[cfg(test)]
mod tests;
