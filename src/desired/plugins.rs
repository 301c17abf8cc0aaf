//! Loads, configures, starts and unloads plugins.
//!
//! The update hint of a sampler's set shows whether the sampler runs and how often, because starting the sampler writes
//! the hint. No daemon shows how a plugin was configured, so a loaded plugin counts as configured. If the configuration
//! differs from what was last applied, the instance is unloaded and loaded again
//! ([`crate::ldmsd::operations::plugins`]).
//!
//! Another permission of its sets alone is changed in place, because unloading a sampler deletes its sets.
//!
//! A configuration that a daemon refuses is sent again now and then, without unloading anything: the device or the file
//! that the plugin lacks may come.

use std::borrow::Cow;
use std::collections::BTreeSet;

use super::change::{AppliedEntry, Change, Step, Subject};
use super::config::{DaemonConfig, PluginWanted, Schedule};
use super::inventory::{instance_name, observed_name};
use super::policies;
use super::sent::LastApplied;
use super::store_plugins::{self, Restriction};
use crate::cluster::Ticks;
use crate::ldmsd::observation::{ObservedPlugin, UpdateHint};
use crate::ldmsd::{Attribute, Command, Numbering, Observation, Verb};
use crate::notation::alternation::alternations;
use crate::notation::{Interval, Name};

/// The instance exists already.
const LOADED: &[i32] = &[17];
/// Configured already: 22 for a plugin that takes one configuration, 16 for one that runs. (17 says that another
/// instance has a set of the same name.)
const CONFIGURED: &[i32] = &[16, 22];
/// From 4.5 on, a sampler that has its configuration says this, or answers 16. Without this text, 22 is a refusal.
const SAMPLER_CONFIGURED: (&[i32], &str) = (&[16], "does not support multiple configurations");
/// The plugin runs already. Main also answers this for a plugin that is not configured, but then its `config` failed.
const RUNNING: &[i32] = &[16];
/// The plugin does not run, which is what a stop is for.
const NOT_RUNNING: &[i32] = &[22];

/// Plugins that refuse every option that they do not know. Earlier releases sent such options.
const STRICT: [&str; 2] = ["blob_msg_writer", SILENT_AFTER_REFUSAL];
/// When this plugin has refused its configuration, the next `config` of any instance of it is never answered, nor is
/// anything that is sent to the daemon after that (measured on the lines 4.5 and 4.5.1).
const SILENT_AFTER_REFUSAL: &str = "blob_stream_writer";
const SILENCE: &str = "config was not sent, because this plugin rejected an earlier configuration and another would hang \
         ldmsd. Restart this ldmsd";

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

/// The option of a plugin that says who may read its metric sets.
const PERMISSION: &str = "perm=";

/// Stands in place of the configuration of an instance that was unloaded.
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
            // This happens only on 4.4, where a library has one instance. The first instance has it. The daemon refuses
            // to load the other one, which tells the operator.
            let steps = vec![load(&name, wanted).into()];
            changes.push(Change::visible(Subject::Plugin(instance.clone()), steps));
            continue;
        }
        let wanted = &*as_it_can_be(wanted, numbering);
        let found = observed.plugins.get(&observed_name(&name, wanted.schedule.is_none(), numbering));
        if found.is_some_and(|found| is_another(wanted, found)) && !is_known(&wanted.plugin, observed, last_applied) {
            changes.push(try_out(&wanted.plugin));
            continue;
        }
        let entry = entry(&name, wanted, found, last_applied);
        let is_store = config.policies.values().any(|policy| policy.instance == *instance);
        let restriction = store_plugins::restriction(&name, &wanted.plugin, &entry, observed, last_applied, numbering);
        if let Some(restriction) = restriction
            && !found.is_some_and(|found| is_another(wanted, found))
        {
            let steps = restricted(&name, wanted, found.is_some(), &restriction);
            if !steps.is_empty() {
                changes.push(Change { subject: Subject::Plugin(name), steps, remember: Some(entry) });
            }
            continue;
        }
        let steps = match found {
            None => from_nothing(&name, wanted),
            Some(_) if falls_silent(&name, wanted, last_applied) => {
                configure(&name, wanted, (&[], "")).map(|step| Step { withheld: SILENCE, ..step }).collect()
            }
            Some(found) if may_be_permitted(&name, wanted, found, last_applied) => permit(wanted, found),
            Some(found) if is_another(wanted, found) || last_applied.contradicts(&entry) => {
                let users = Users::of(instance, wanted, found, config, observed, numbering);
                let mut steps = anew(&name, wanted, &users);
                if store_plugins::would_term_crash(&name, last_applied) {
                    steps.retain(|step| step.command.verb == Verb::Term);
                    steps.iter_mut().for_each(|step| step.withheld = store_plugins::TERM_WOULD_CRASH);
                }
                steps
            }
            Some(found) => match &wanted.schedule {
                Some(schedule) => running(&name, wanted, schedule, found, (last_applied, &entry), numbering),
                None if last_applied.was_refused(&entry) => configure(&name, wanted, (&[], "")).collect(),
                // If the store is configured already, it refuses, and nothing changes. Any other plugin would do its work
                // twice.
                None if is_store && !last_applied.holds(&entry) => configure(&name, wanted, (CONFIGURED, "")).collect(),
                None => Vec::new(),
            },
        };
        let schedule = wanted.schedule.as_ref().filter(|_| steps.is_empty());
        let (steps, entry) = match schedule.map(|schedule| (schedule, started(&name, schedule))) {
            Some((schedule, started)) if last_applied.contradicts(&started) => (restart(&name, schedule), started),
            _ => (steps, entry),
        };
        if !steps.is_empty() {
            changes.push(Change { subject: Subject::Plugin(name), steps, remember: Some(entry) });
        }
    }
}

/// Returns the steps for a store plugin that accepts only one configuration.
fn restricted(name: &Name, wanted: &PluginWanted, is_loaded: bool, restriction: &Restriction) -> Vec<Step> {
    match restriction {
        Restriction::LoadOnly if is_loaded => Vec::new(),
        Restriction::LoadOnly => vec![Step::accepting(load(name, wanted), LOADED)],
        _ if !is_loaded => from_nothing(name, wanted),
        Restriction::Reload => unload(name, true).chain(from_nothing(name, wanted)).collect(),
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
        let wanted = as_it_can_be(wanted, numbering);
        let schedule = wanted.schedule.as_ref()?;
        let name = instance_name(instance, &wanted.plugin, numbering);
        let sets = observed.plugins.get(&name).into_iter().flat_map(|found| &found.sets);
        let adjusted =
            sets.filter(|_| schedule.is_adjustable).find_map(|set| i64::try_from(set.hint?.interval_us).ok());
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

/// Has a plugin sample that ldmsd has stopped by itself: starts it again, or loads it anew.
pub fn revival(
    config: &DaemonConfig,
    observed: &Observation,
    plugin: &Name,
    is_anew: bool,
    numbering: Numbering,
) -> Option<Change> {
    let mut plugins = config.plugins.iter();
    let (_, wanted) = plugins.find(|(name, wanted)| instance_name(name, &wanted.plugin, numbering) == *plugin)?;
    let wanted = &*as_it_can_be(wanted, numbering);
    let steps = if is_anew {
        unload(plugin, false).chain(from_nothing(plugin, wanted)).collect()
    } else if observed.start_is_safe() {
        // `stop` would wait for a plugin that hangs. The reply to `start` tells whether the plugin was running.
        vec![start(plugin, wanted.schedule.as_ref()?)]
    } else {
        restart(plugin, wanted.schedule.as_ref()?)
    };
    let remember = Some(entry_of(plugin, &wanted.configs)).filter(|_| is_anew);
    Some(Change { subject: Subject::Plugin(plugin.clone()), steps, remember })
}

/// How a plugin was started whose metric sets do not say it: those that it makes after its start have no hint.
fn started(name: &Name, schedule: &Schedule) -> AppliedEntry {
    let offset = schedule.offset.as_ref().map_or("", Interval::as_written);
    AppliedEntry::new(format!("start of {name}"), &format!("{} {offset}", schedule.interval.as_written()))
}

fn restart(name: &Name, schedule: &Schedule) -> Vec<Step> {
    vec![stop(name), Step { accept: &[], ..start(name, schedule) }]
}

/// The entry that is remembered of a configured plugin. A plugin that works with what an earlier release has sent counts
/// as configured.
fn entry(
    name: &Name,
    wanted: &PluginWanted,
    found: Option<&ObservedPlugin>,
    last_applied: &LastApplied,
) -> AppliedEntry {
    let works = |found: &ObservedPlugin| match wanted.schedule {
        Some(_) => !found.sets.is_empty(),
        None => !STRICT.contains(&wanted.plugin.as_str()),
    };
    let differs = wanted.formerly != wanted.configs && found.is_some_and(works);
    let formerly =
        differs.then(|| entry_of(name, &wanted.formerly)).filter(|formerly| last_applied.remembers(formerly));
    // No daemon shows whether a sampler has a thread of its own, and none changes that while the sampler runs.
    let is_exclusive = wanted.schedule.as_ref().is_some_and(|schedule| schedule.exclusive_thread);
    match is_exclusive {
        true => entry_of(name, &[wanted.configs.as_slice(), &["in a thread of its own".to_owned()]].concat()),
        false => formerly.unwrap_or_else(|| entry_of(name, &wanted.configs)),
    }
}

fn entry_of(name: &Name, configs: &[String]) -> AppliedEntry {
    AppliedEntry::new(format!("plugin {name}"), &configs.join("; "))
}

/// The permission that a plugin gives to its metric sets, if it names exactly one.
fn permission(wanted: &PluginWanted) -> Option<&str> {
    let mut words = wanted.configs.iter().flat_map(|options| options.split_whitespace());
    let one = words.find_map(|word| word.strip_prefix(PERMISSION))?;
    (!words.any(|word| word.starts_with(PERMISSION))).then_some(one)
}

/// Whether a plugin with metric sets differs from what was sent last in nothing but the permission of these. Only a digest
/// of that is remembered, so each permission is tried.
fn may_be_permitted(name: &Name, wanted: &PluginWanted, found: &ObservedPlugin, last_applied: &LastApplied) -> bool {
    let Some(permission) = permission(wanted).map(|value| format!("{PERMISSION}{value}")) else { return false };
    if found.sets.is_empty() || is_another(wanted, found) || last_applied.remembers(&entry_of(name, &wanted.configs)) {
        return false;
    }
    (0..=0o777).any(|other| {
        let other = format!("{PERMISSION}0{other:03o}");
        let configs: Vec<String> = wanted.configs.iter().map(|options| options.replace(&permission, &other)).collect();
        last_applied.remembers(&entry_of(name, &configs))
    })
}

/// Gives the sets of a plugin another permission. To configure it anew would delete them.
fn permit(wanted: &PluginWanted, found: &ObservedPlugin) -> Vec<Step> {
    let sets = alternations(found.sets.iter().map(|set| set.instance.as_str())).into_iter();
    let command = |regex| {
        Command::new(Verb::SetSecMod).with(Attribute::Regex, regex).with_some(Attribute::Perm, permission(wanted))
    };
    sets.map(|regex| command(regex).into()).collect()
}

/// Whether the daemon would fall silent if the plugin was configured.
fn falls_silent(name: &Name, wanted: &PluginWanted, last_applied: &LastApplied) -> bool {
    let formerly = entry_of(name, &wanted.formerly);
    let was_refused =
        last_applied.was_refused(&formerly) || (wanted.formerly != wanted.configs && last_applied.remembers(&formerly));
    wanted.plugin == SILENT_AFTER_REFUSAL && was_refused
}

/// The plugin as a daemon of its line can have it. With a negative offset, a sampler of 4.4 samples without pause
/// ([`crate::ldmsd::operations::deadly`]). No daemon takes an offset of more than half of the interval. So the sampler
/// samples at the half, which is before the time that was meant: the updaters still come after it.
fn as_it_can_be(wanted: &PluginWanted, numbering: Numbering) -> Cow<'_, PluginWanted> {
    let early = wanted.schedule.as_ref().filter(|schedule| numbering == Numbering::V44 && schedule.is_early());
    let Some((schedule, us)) = early.and_then(|schedule| Some((schedule, schedule.interval.us()?))) else {
        return Cow::Borrowed(wanted);
    };
    let schedule = Schedule { offset: Some(Interval::from_us(us / 2)), ..schedule.clone() };
    Cow::Owned(PluginWanted { schedule: Some(schedule), ..wanted.clone() })
}

/// Takes a plugin of which nothing is known as configured, if it neither samples nor stores, and a sampler that does not
/// say how it was started as started like this.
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
            last_applied.assume(started(&name, schedule));
        }
    }
    store_plugins::review(config, observed, last_applied, numbering, |name, wanted, last_applied| {
        entry(name, wanted, observed.plugins.get(&observed_name(name, true, numbering)), last_applied)
    });
}

fn from_nothing(name: &Name, wanted: &PluginWanted) -> Vec<Step> {
    let mut steps = vec![Step::accepting(load(name, wanted), LOADED)];
    steps.extend(configure(name, wanted, (CONFIGURED, "")));
    steps.extend(wanted.schedule.as_ref().map(|schedule| start(name, schedule)));
    steps
}

fn load(name: &Name, wanted: &PluginWanted) -> Command {
    Command::new(Verb::Load).with(Attribute::Name, name).with(Attribute::Plugin, &wanted.plugin)
}

/// The `config` commands of a plugin. `accept` has the codes and the text by which the daemon says that the plugin is
/// configured already.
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

/// Whether an instance of the name has another library.
fn is_another(wanted: &PluginWanted, found: &ObservedPlugin) -> bool {
    found.plugin.as_ref().is_some_and(|library| *library != wanted.plugin)
}

/// Whether the daemon has shown that it can load a library.
fn is_known(library: &str, observed: &Observation, last_applied: &LastApplied) -> bool {
    let is_loaded =
        |(name, found): (&Name, &ObservedPlugin)| **name == *library || found.plugin.as_deref() == Some(library);
    // In the last case an instance of that name has been loaded before, and trying the library out would crash ldmsd.
    observed.plugins.iter().any(is_loaded)
        || last_applied.remembers(&loadable(library))
        || store_plugins::would_term_crash(&library.into(), last_applied)
}

/// Loads a library under its own name, and unloads it: a plugin that works does not give way to a slip of the pen.
fn try_out(library: &str) -> Change {
    let load = Command::new(Verb::Load).with(Attribute::Name, library).with(Attribute::Plugin, library);
    let steps = [load.into()].into_iter().chain(unload(&library.into(), true)).collect();
    Change { subject: Subject::Plugin(library.into()), steps, remember: Some(loadable(library)) }
}

fn loadable(library: &str) -> AppliedEntry {
    AppliedEntry::new(format!("library {library}"), "")
}

/// The storage policies that use a store plugin. The plugin cannot be unloaded before they are deleted.
struct Users<'a> {
    own: Vec<&'a Name>,
    /// Whether a policy that maestro did not make uses the store, or one that is about to be pruned.
    is_held_by_another: bool,
    is_about_to_be_let_go: bool,
}

impl<'a> Users<'a> {
    fn of(
        instance: &Name,
        wanted: &PluginWanted,
        found: &ObservedPlugin,
        config: &'a DaemonConfig,
        observed: &Observation,
        numbering: Numbering,
    ) -> Users<'a> {
        let library = found.plugin.as_ref().unwrap_or(&wanted.plugin);
        let is_store = wanted.schedule.is_none();
        let own = config
            .policies
            .iter()
            .filter(|(policy, user)| user.instance == *instance && is_store && observed.policies.contains_key(*policy));
        let mut others = observed.policies.iter().filter(|(policy, found)| {
            is_store && !config.policies.contains_key(*policy) && policies::stores_with(found, library, numbering)
        });
        Users {
            own: own.map(|(policy, _)| policy).collect(),
            is_about_to_be_let_go: others.clone().any(|(policy, _)| config.to_prune.policies.contains(policy)),
            is_held_by_another: others.any(|(policy, _)| !config.to_prune.policies.contains(policy)),
        }
    }
}

/// Unloads an instance and loads it again. The policies of a store have to be deleted first. They are added again after
/// the next look at the daemon, some milliseconds later ([`crate::ldmsd::operations::stores`]).
fn anew(name: &Name, wanted: &PluginWanted, users: &Users<'_>) -> Vec<Step> {
    let is_store = wanted.schedule.is_none();
    if users.is_held_by_another {
        // The daemon refuses to unload the store, which tells the operator. Our own policies go on storing.
        return unload(name, is_store).collect();
    }
    if users.is_about_to_be_let_go {
        return Vec::new();
    }
    let mut steps: Vec<Step> = users.own.iter().flat_map(|policy| policies::remove(policy)).collect();
    steps.extend(unload(name, is_store));
    steps.extend(from_nothing(name, wanted));
    steps
}

fn unload(name: &Name, is_store: bool) -> impl Iterator<Item = Step> {
    let term = Command::new(Verb::Term).with(Attribute::Name, name);
    (!is_store).then(|| stop(name)).into_iter().chain([term.into()])
}

/// Unloads samplers, or stores, that have left the configuration.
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
        if !is_wanted && !must_stay && plugin.is_on(observed, numbering) {
            let steps = unload(&name, plugin.is_store).collect();
            // The configuration of this instance must not be taken for that of a later instance of the same name.
            let entry = AppliedEntry::new(format!("plugin {name}"), UNLOADED);
            changes.push(Change { subject: Subject::Plugin(name), steps, remember: Some(entry) });
        }
    }
}

/// The steps for a sampler that is loaded. If it has no set, nobody knows whether it is configured and
/// started. Sending both again does no harm, because a running sampler refuses. This is done once for each run of the
/// daemon, since a sampler may rightly have no set (no such device on this node).
fn running(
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
    if schedule.is_adjustable || hints.iter().all(|hint| runs_by(*hint, schedule)) {
        // A stopped sampler keeps its hint, and 4.4 gives one to a sampler that was never started. Starting does no
        // harm to a sampler that runs.
        return if last_applied.holds(entry) { Vec::new() } else { vec![start(name, schedule)] };
    }
    restart(name, schedule)
}

fn stop(name: &Name) -> Step {
    Step::accepting(Command::new(Verb::Stop).with(Attribute::Name, name), NOT_RUNNING)
}

/// Whether a start with this schedule would write this hint. If the schedule has a variable, only the daemon knows its
/// value, and any hint counts as right.
fn runs_by(hint: UpdateHint, schedule: &Schedule) -> bool {
    let interval = schedule.interval.us().is_none_or(|us| u64::try_from(us) == Ok(hint.interval_us));
    let offset = match schedule.offset.as_ref().map(Interval::us) {
        None | Some(None) => true,
        Some(Some(offset_us)) => hint.offset_us == Some(offset_us),
    };
    interval && offset
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::{Plugin, PluginConfig};
    use crate::desired::plugin_config::sampler_plugin;
    use crate::ldmsd::observation::ObservedSet;

    /// A plugin with the options `given`, as a mapping.
    fn wanted(library: &str, interval: Option<i64>, given: PluginConfig) -> PluginWanted {
        let interval = interval.map(Interval::from_us);
        let offset = interval.as_ref().map(|_| Interval::from_us(-200_000));
        let plugin = Plugin {
            instance: "p".into(),
            plugin: library.into(),
            interval,
            offset,
            exclusive_thread: false,
            config: vec![given],
        };
        sampler_plugin(&"node-1".into(), &plugin)
    }

    fn path() -> PluginConfig {
        PluginConfig::Attributes([("path".to_owned(), vec!["/tmp".to_owned()])].into())
    }

    /// The verbs that are sent to a daemon that has loaded the plugin, with so many sets.
    fn sent(wanted: &PluginWanted, sets: usize, last_applied: &LastApplied) -> Vec<String> {
        sent_to(wanted, vec![UpdateHint::parse("1000000:-200000"); sets], &mut last_applied.clone())
    }

    /// The same to one whose sets have these hints.
    fn sent_to(wanted: &PluginWanted, hints: Vec<Option<UpdateHint>>, last_applied: &mut LastApplied) -> Vec<String> {
        let set = |hint| ObservedSet { instance: "node-1/p".into(), data_size_bytes: 8, hint };
        let sets = hints.into_iter().map(set).collect();
        let found = ObservedPlugin { name: "p".into(), plugin: Some(wanted.plugin.clone()), sets };
        let observed = Observation { plugins: [("p".into(), found)].into_iter().collect(), ..Observation::default() };
        let config = DaemonConfig { plugins: [("p".into(), wanted.clone())].into(), ..DaemonConfig::default() };
        let mut all = Vec::new();
        assume(&config, &observed, last_applied, Numbering::V45);
        changes(&config, &observed, last_applied, Numbering::V45, &mut all);
        let word =
            |step: &Step| format!("{}{}", step.command.verb, if step.withheld.is_empty() { "" } else { " withheld" });
        all.iter().flat_map(|change| &change.steps).map(word).collect()
    }

    fn remembering(configs: &[String]) -> LastApplied {
        let mut last_applied = LastApplied::default();
        last_applied.enter(entry_of(&"p".into(), configs));
        last_applied
    }

    #[test]
    fn a_plugin_that_works_with_what_an_earlier_release_sent_is_left_alone() {
        let line = wanted("meminfo", Some(1_000_000), PluginConfig::Line("schema=a".into()));
        assert_eq!(line.formerly, ["schema=a"]);
        assert_eq!(sent(&line, 1, &remembering(&line.formerly)), [""; 0]);
        assert_eq!(sent(&line, 0, &remembering(&line.formerly)), ["stop", "term", "load", "config", "start"]);
        let (receiver, writer) = (wanted("stream_csv_store", None, path()), wanted("blob_msg_writer", None, path()));
        assert_eq!(sent(&receiver, 0, &remembering(&receiver.formerly)), [""; 0]);
        assert_eq!(sent(&writer, 0, &remembering(&writer.formerly)), ["term", "load", "config"]);
    }

    #[test]
    fn another_interval_reaches_a_plugin_whose_sets_do_not_tell_theirs() {
        let [fast, slow] = [1_000_000, 5_000_000].map(|us| wanted("procnet", Some(us), path()));
        let mut last_applied = remembering(&fast.configs);
        assert_eq!(sent_to(&fast, vec![None], &mut last_applied), [""; 0]);
        assert_eq!(sent_to(&slow, vec![None], &mut last_applied), ["stop", "start"]);
    }

    #[test]
    fn a_refused_configuration_is_sent_again_without_unloading_anything() {
        let plugin = wanted("blob_msg_writer", None, path());
        let mut last_applied = LastApplied::default();
        assert_eq!(sent(&plugin, 0, &last_applied), [""; 0], "somebody has loaded it, and nothing is known against it");
        let refused = Change {
            subject: Subject::Plugin("p".into()),
            steps: from_nothing(&"p".into(), &plugin),
            remember: Some(entry_of(&"p".into(), &plugin.configs)),
        };
        last_applied.refuse(&refused, 1);
        assert_eq!(sent(&plugin, 0, &last_applied), ["config"]);
        let silent = PluginWanted { plugin: SILENT_AFTER_REFUSAL.into(), ..plugin };
        assert_eq!(sent(&silent, 0, &last_applied), ["config withheld"], "the daemon would never answer again");
        assert_eq!(sent(&silent, 0, &remembering(&silent.formerly)), ["config withheld"]);
        assert_eq!(sent(&silent, 0, &remembering(&["path=/other".to_owned()])), ["term", "load", "config"]);
    }

    #[test]
    fn a_sampler_of_4_4_samples_at_the_half_in_place_of_a_negative_offset() {
        let early = wanted("meminfo", Some(1_000_000), path());
        let offset_us = |numbering| as_it_can_be(&early, numbering).schedule.as_ref()?.offset.as_ref()?.us();
        assert_eq!([Numbering::V44, Numbering::V45].map(offset_us), [Some(500_000), Some(-200_000)]);
    }
}
