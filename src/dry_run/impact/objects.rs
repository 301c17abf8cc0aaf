//! Compares the objects of the daemons that both configurations have, by the commands that an empty daemon would be
//! sent. Then predicts the consequences of each added, removed or changed object.

use std::cell::LazyCell;
use std::collections::{BTreeMap, HashSet};
use std::fmt::Display;
use std::time::Duration;

use itertools::Itertools;

use super::plugins::Configs;
use super::skips::{self, NewSkips};
use super::updaters::Updaters;
use super::{
    Change, ChangeKind, Comparison, Consequence, Loss, Object, Objects, OptionChange, OptionValues, Options, differing,
    losses, stores, unchecked,
};
use crate::config::model::DEFAULT_COMPONENT_ID;
use crate::config::model::{Pushing, Routes, Skip};
use crate::desired::{
    self, Advertising, DaemonConfig, IndexedCluster, LastApplied, ListenWanted, Roles, Step, Subject, Withheld, changes,
};
use crate::ldmsd::{Attribute, FurtherOptions, LdmsVersion, Numbering, Observation, Verb};
use crate::util::secrets::{HIDDEN, hide, is_secret, values_in};
use crate::util::{Interval, Name, excerpt};

/// The option that marks a service as disabled.
const DISABLED: &str = "disabled";

impl Comparison<'_> {
    /// Compares the daemons that both configurations have. An aggregator is compared only if it stays in its group.
    pub(super) fn compare_objects(&mut self) {
        let Comparison { before, after, .. } = *self;
        let sites = [before, after];
        let [routes_before, routes] = &sites.map(|site| Routes::of(&site.cluster, &site.relations));
        let new_skips = NewSkips::between(Some(routes_before), routes);
        let (mut told_for_daemon, mut told_for_all) = (HashSet::new(), HashSet::new());
        let knows_all_sets = LazyCell::new(|| unchecked::knows_all_sets(after));
        // Daemons in the same groups whose own definitions are unchanged change alike, so only one of them is compared.
        let mut alike: BTreeMap<_, Vec<&Name>> = BTreeMap::new();
        for daemon in after.cluster.daemons.keys() {
            let previous = after.relations.group_of(daemon).map(|group| self.predecessors.get(group).copied());
            let is_managed = after.cluster.is_managed(daemon);
            if previous == before.relations.group_of(daemon).map(Some)
                && before.cluster.daemons.contains_key(daemon)
                && before.cluster.is_managed(daemon) == is_managed
            {
                let [was, is] = sites.map(|site| (site.cluster.daemons.get(daemon), site.advertisers.get(daemon)));
                let groups = sites.map(|IndexedCluster { relations, .. }| {
                    (
                        relations.group_of(daemon),
                        relations.sampler_groups_of(daemon),
                        Vec::from_iter(relations.groups_above(daemon)),
                    )
                });
                alike
                    .entry(((was != is).then_some(daemon), groups, is_managed, new_skips.of_daemon(daemon)))
                    .or_default()
                    .push(daemon);
            }
        }
        for daemons in alike.values() {
            let [was, is] = self.configs_of(daemons[0]);
            let groups = sites.map(|site| site.relations.group_of(daemons[0]));
            let [updaters_before, updaters] = sites.map(|site| site.group_of(daemons[0]).map_or_default(Updaters::of));
            let successors = updaters_before.successors(&updaters);
            let drops_sets = LazyCell::new(|| {
                groups[0]
                    .zip(groups[1])
                    .is_some_and(|(previous, group)| routes.drops_sets(group, routes_before, previous))
            });
            let configs = Configs { was: &was, is: &is };
            let withheld = [LdmsVersion::V44, LdmsVersion::V45].map(|version| {
                is.clone().withhold_hazards(
                    version,
                    FurtherOptions::of_files(version),
                    &Observation::default(),
                    &LastApplied::default(),
                )
            });
            let [mut were, mut are] = [configs.was, configs.is].map(objects);
            updaters_before.name_sources(&mut were, &updaters, &self.selecting[0]);
            updaters.name_sources(&mut are, &updaters_before, &self.selecting[1]);
            for (object, was, now) in pair(&were, are, &successors) {
                let is_now = |each: &Withheld| now.as_ref().is_some_and(|(now, _)| each.covers(now, configs.is));
                let withheld = match withheld.each_ref().map(|objects| objects.iter().any(is_now)) {
                    [true, true] => Some(Consequence::Withheld),
                    [true, false] => Some(Consequence::WithheldOnLdms44),
                    [false, true] => Some(Consequence::WithheldOnLdms45),
                    [false, false] => None,
                };
                let mut edit = Edit { withheld, ..Edit::new(&object, was.as_ref(), now.as_ref()) };
                if edit.is_void() || edit.follows_policies(configs) || self.follows_aggregator(edit) {
                    continue;
                }
                let skips = match (&object, &now, groups[1]) {
                    (Subject::Updater(name), Some(_), Some(group)) if was.is_some() => {
                        let interval = updaters.get(name).map(|updater| updater.interval.in_units());
                        new_skips.of_updater(group, &interval.unwrap_or_default())
                    }
                    (_, Some((Subject::Plugin(name), _)), _) => new_skips.of_plugin(daemons[0], name),
                    _ => Vec::new(),
                };
                edit.skips = &skips;
                let label;
                if let Subject::Updater(name) = &object {
                    label = if now.is_some() { &updaters } else { &updaters_before }.describe(name);
                    edit.label = Some(&label);
                    edit.drops_sets = was.is_some() && *drops_sets;
                    edit.knows_sets = *knows_all_sets;
                    edit.knows_intervals = edit.knows_sets;
                }
                let mut changes = Vec::from_iter(object_change(after, daemons[0], configs, edit));
                if changes.iter().any(|change| change.consequences.contains(&Consequence::SamplesSkipped)) {
                    match object {
                        Subject::Updater(_) => told_for_all.extend(skips.iter().cloned()),
                        _ => told_for_daemon.extend(daemons.iter().copied().cartesian_product(skips.iter().cloned())),
                    }
                }
                if let Some(plugin) = edit.unloaded_plugin().filter(|_| after.cluster.is_managed(daemons[0])) {
                    changes.extend(configs.reader_reloads(after, daemons[0], plugin));
                }
                for change in changes {
                    self.changes.record(daemons.iter().copied(), change);
                }
            }
        }
        new_skips.record(&mut self.changes, |daemon, skip| {
            told_for_all.contains(skip) || told_for_daemon.contains(&(daemon, skip.clone()))
        });
    }

    /// Returns the desired state of a daemon before and after the change. If maestro moves to a port on which the daemon
    /// already listens, both include the listener that maestro uses, which is otherwise taken for granted.
    fn configs_of(&self, name: &Name) -> [DaemonConfig; 2] {
        let [was, is] = [self.before, self.after].map(|site| &site.cluster.daemons[name]);
        [(self.before, was), (self.after, is)].map(|(site, daemon)| {
            let mut config = config(site, name);
            let control = daemon.control_endpoint().filter(|_| is.is_reached_at_other_port_of(was));
            config.listens.extend(control.map(|endpoint| ListenWanted::at(daemon, endpoint)));
            config
        })
    }

    /// Returns whether an edit removes an advertiser together with its aggregator, which is reported instead.
    fn follows_aggregator(&self, edit: Edit<'_>) -> bool {
        let (Subject::Advertiser(_), Some(was), None) = (edit.object, edit.was, edit.now) else { return false };
        let Some((host, port)) = was.get("host").zip(was.get("port").and_then(|port| port.parse().ok())) else {
            return false;
        };
        self.before.relations.aggregator_at(host, port).is_some()
            && self.after.relations.aggregator_at(host, port).is_none()
    }
}

/// An object with its old options, and with its new name and options.
type Pair = (Subject, Option<Options>, Option<(Subject, Options)>);

/// Pairs the old objects of a daemon with the new ones. An updater that has a successor takes its name.
fn pair(was: &Objects, mut is: Objects, successors: &BTreeMap<&Name, &Name>) -> Vec<Pair> {
    let mut pairs = Vec::new();
    for (object, options) in was {
        let options = options.clone();
        if let Subject::Updater(name) = object {
            let now = successors.get(name).and_then(|name| is.remove_entry(&Subject::Updater((*name).clone())));
            pairs.push((now.as_ref().map_or(object, |(successor, _)| successor).clone(), Some(options), now));
            continue;
        }
        // A removed plugin counts as renamed if a plugin with the same options is added.
        let is_alike = |other: &Subject, now: &mut Options| {
            matches!((object, other), (Subject::Plugin(_), Subject::Plugin(_)))
                && !was.contains_key(other)
                && differing(&options, now).iter().all(|option| *option == "instance")
        };
        let now = is.remove_entry(object).or_else(|| is.extract_if(.., is_alike).next());
        pairs.push((object.clone(), Some(options), now));
    }
    pairs.extend(is.into_iter().map(|(object, options)| (object.clone(), None, Some((object, options)))));
    pairs
}

/// The options of one object before and after a change. `now` also has the object's new name.
#[derive(Clone, Copy)]
struct Edit<'a> {
    object: &'a Subject,
    was: Option<&'a Options>,
    now: Option<&'a (Subject, Options)>,
    /// The consequence that says on which versions maestro withholds the object.
    withheld: Option<Consequence>,
    /// Whether the change of the object keeps some metric sets from being fetched or stored.
    drops_sets: bool,
    /// Whether `drops_sets` covers all metric sets.
    knows_sets: bool,
    /// The samples that the change causes to be skipped.
    skips: &'a [Skip<'a>],
    /// Whether `skips` covers all metric sets.
    knows_intervals: bool,
    /// A description of the object, shown instead of its name.
    label: Option<&'a str>,
}

impl<'a> Edit<'a> {
    fn new(object: &'a Subject, was: Option<&'a Options>, now: Option<&'a (Subject, Options)>) -> Edit<'a> {
        let (drops_sets, knows_sets, knows_intervals) = Default::default();
        Edit { object, was, now, withheld: None, drops_sets, knows_sets, skips: &[], knows_intervals, label: None }
    }

    fn is_void(self) -> bool {
        self.was.zip(self.now).is_some_and(|(was, (object, is))| object == self.object && was == is)
    }

    /// Returns whether the edit adds or removes a store together with its policies, which are reported instead.
    fn follows_policies(self, configs: Configs<'_>) -> bool {
        let Subject::Plugin(name) = self.object else { return false };
        (self.was.is_none() && configs.is.has_policy_for(name))
            || (self.now.is_none() && configs.was.has_policy_for(name))
    }

    /// Returns the plugin that the edit reloads or removes.
    fn unloaded_plugin(self) -> Option<&'a Name> {
        let (Subject::Plugin(name), Some(was)) = (self.object, self.was) else { return None };
        let is_unloaded = self.now.is_none_or(|(other, is)| other != self.object || !applies_at_runtime(was, is));
        (is_unloaded && self.withheld != Some(Consequence::Withheld)).then_some(name)
    }
}

/// Returns whether a running sampler accepts a change of these options. Any other change reloads it.
fn applies_at_runtime(was: &Options, is: &Options) -> bool {
    let changed = differing(was, is);
    let replaces_permission = changed == ["perm"] && was.contains_key("perm") && is.contains_key("perm");
    replaces_permission || changed.iter().all(|option| ["interval", "offset"].contains(option))
}

/// Returns the change that gives an object of a running daemon the options `is`. `was` is `None` for a new object.
pub(super) fn found_object_change(
    site: &IndexedCluster,
    daemon: &Name,
    object: &Subject,
    was: Option<&Options>,
    is: Options,
    drops_sets: bool,
    new_skips: &NewSkips<'_>,
) -> Option<Change> {
    // The daemon's version has already decided what is withheld or cannot be reloaded.
    let unrestricted = &DaemonConfig::default();
    let skips = match object {
        Subject::Plugin(name) if interval_us(&is) < was.and_then(interval_us) => new_skips.of_plugin(daemon, name),
        _ => Vec::new(),
    };
    let now = (object.clone(), is);
    let edit = Edit { drops_sets, knows_sets: true, skips: &skips, ..Edit::new(object, was, Some(&now)) };
    object_change(site, daemon, Configs { was: unrestricted, is: unrestricted }, edit)
}

/// Returns the change that an edit of an object makes; `None` if it has no visible effect.
fn object_change(site: &IndexedCluster, daemon: &Name, configs: Configs<'_>, edit: Edit<'_>) -> Option<Change> {
    let Edit { object, was, now, .. } = edit;
    let mut new_name = None;
    let mut options = Vec::new();
    let is_disabled = |options: &Options| options.contains_key(DISABLED);
    if matches!(object, Subject::Service(_)) && now.is_some_and(|(_, is)| is_disabled(is) && was != Some(is)) {
        let loss = if was.is_some() { Loss::Data } else { Loss::Nothing };
        let change = Change::new(ChangeKind::ObjectChanged, loss, &format!("{object} is disabled"));
        return Some(Change { object: Object::of(object), ..change }.causing([Consequence::ServiceDisabled]));
    }
    // Leaving the disabled state is the same as being enabled for the first time.
    let was = was.filter(|was| !is_disabled(was) || now.is_some_and(|(_, is)| is == *was));
    if was.is_none() && now.is_none() {
        return None;
    }
    let (kind, predicate) = match (was, now) {
        (None, _) => (ChangeKind::ObjectAdded, "is added".to_owned()),
        (_, None) => (ChangeKind::ObjectRemoved, "is removed".to_owned()),
        (_, Some((other, _))) if other != object => {
            let name = Object::of(other)?.name;
            new_name = Some(Name::from(name.as_str()));
            (ChangeKind::ObjectRenamed, format!("is renamed to {name}"))
        }
        (Some(was), Some((_, is))) if was == is => return None,
        // A variable has a single value, which often differs per daemon, and the options of a domain are secret.
        _ if matches!(object, Subject::Environment(_) | Subject::AuthDomain(_)) => {
            (ChangeKind::ObjectChanged, "changes".to_owned())
        }
        (Some(was), Some((_, is))) => {
            options = option_changes(was, is);
            (ChangeKind::ObjectChanged, format!("changes ({})", describe_options(&options)))
        }
    };
    let for_store = was.zip(now).and_then(|(was, (_, is))| stores::assess(site, daemon, object, was, is));
    let (mut loss, mut consequences) = match edit.unloaded_plugin() {
        // The daemon starts from a generated file, and nothing changes it while it runs.
        _ if !site.cluster.is_managed(daemon) => (Loss::Nothing, vec![Consequence::NewStartupFileRequired]),
        _ if edit.withheld == Some(Consequence::Withheld) => (Loss::Nothing, Vec::new()),
        _ if edit.drops_sets && matches!(object, Subject::StoragePolicy(_)) => {
            (Loss::Data, vec![Consequence::StorageEnds])
        }
        _ if edit.drops_sets => (Loss::Data, vec![Consequence::CollectionEnds]),
        _ if now.is_none() && edit.knows_sets => (Loss::Nothing, Vec::new()),
        Some(plugin) => {
            let effects = for_store.or_else(|| assess(site, daemon, object, was, now))?;
            configs.assess_unload(plugin, now.is_none(), effects)
        }
        None => for_store.or_else(|| assess(site, daemon, object, was, now))?,
    };
    let is_applied = site.cluster.is_managed(daemon)
        && edit.withheld != Some(Consequence::Withheld)
        && !consequences.contains(&Consequence::RestartRequired);
    let skipping = skips::sentence(edit.skips).filter(|_| is_applied);
    let may_skip = matches!(object, Subject::Updater(_))
        && is_applied
        && loss != Loss::Data
        && !edit.knows_intervals
        && was
            .zip(now)
            .is_some_and(|(was, (_, is))| interval_us(is) > interval_us(was).max(Some(losses::buffered_us(site))));
    if skipping.is_some() || may_skip {
        loss = Loss::Data;
        consequences.push(Consequence::SamplesSkipped);
    } else if let Some((was, (_, is))) = was.zip(now).filter(|_| is_applied && loss != Loss::Data)
        && let Some(doubt) = unchecked::doubt(site, daemon, object, (was, is), edit.knows_sets)
    {
        loss = loss.max(Loss::Unknown);
        consequences.push(doubt);
    }
    consequences
        .extend(was.zip(now).and_then(|(was, (_, is))| stores::effect_on_columns(site, daemon, object, was, is)));
    consequences.extend(edit.withheld);
    let mut change = Change {
        object: Some(Object::of(object)?),
        new_names: new_name.into_iter().collect(),
        options,
        ..Change::new(
            kind,
            loss,
            &format!("{} {predicate}", edit.label.map_or_else(|| object.to_string(), str::to_owned)),
        )
    };
    let is_harmless_edit = kind != ChangeKind::ObjectAdded && consequences.is_empty();
    if is_harmless_edit || matches!(loss, Loss::Unknown | Loss::Samples(_) | Loss::QueuedRows) {
        change = change.stating_loss();
    }
    if let Some(sentence) = skipping {
        change.text = format!("{} {sentence}", change.text);
    }
    Some(change.causing(consequences))
}

fn interval_us(options: &Options) -> Option<u64> {
    u64::try_from(Interval::parse(options.get("interval")?).ok()?.us()?).ok()
}

/// Returns the loss and the consequences when the options of an object go from `was` to `now`; `None` if the change has
/// no visible effect.
fn assess(
    site: &IndexedCluster,
    daemon: &Name,
    object: &Subject,
    was: Option<&Options>,
    now: Option<&(Subject, Options)>,
) -> Option<(Loss, Vec<Consequence>)> {
    use Subject::{
        Advertiser, AuthDomain, Environment, Listener, LogFile, Plugin, ProducerListener, Service, Setting,
        StoragePolicy, Subscription, Updater,
    };
    let is_renamed = now.is_some_and(|(other, _)| other != object);
    let is = now.map(|(_, is)| is);
    let changed = was.zip(is).map_or_default(|(was, is)| differing(was, is));
    let samples = was.or(is)?.contains_key("interval");
    let groups = site.relations.groups_above(daemon).chain(site.relations.group_of(daemon));
    let is_subscribed_to = groups.map(|group| &site.cluster.groups[group]).any(|group| !group.subscriptions.is_empty());
    let reconnect_loss = losses::of_new_connection(site, daemon);
    let (loss, consequence) = match (object, was, is) {
        (Environment(_) | Setting(_) | Listener(_) | Subscription(_), _, None) => {
            (Loss::Nothing, Some(Consequence::RestartRequired))
        }
        (Environment(_), ..) => (Loss::Nothing, Some(Consequence::PluginRestartRequired)),
        (AuthDomain(_), Some(_), Some(_)) | (ProducerListener(_), _, None) => {
            (Loss::Nothing, Some(Consequence::ConnectionsKept))
        }
        // Subscriptions need a connection that was made after the service was enabled.
        (Service(_), None, _) if is_subscribed_to => (reconnect_loss, Some(Consequence::ProducersReconnect)),
        (Setting(_) | LogFile | Service(_) | AuthDomain(_), ..) => return None,
        (_, None, _) => (Loss::Nothing, None),
        // Stopping the advertiser closes its connection. The daemon may also advertise itself to another aggregator.
        (Advertiser(_), _, None) if site.relations.groups_above(daemon).next().is_some() => {
            (reconnect_loss, Some(Consequence::ConnectionCloses))
        }
        (StoragePolicy(_), _, None) => (Loss::Data, Some(Consequence::StorageEnds)),
        (Updater(_), _, None) => (Loss::Data, Some(Consequence::CollectionEnds)),
        // A plugin without an interval has written streams or messages, or sampled on events.
        (Plugin(_), _, None) => (Loss::Data, samples.then_some(Consequence::SamplingEnds)),
        (_, _, None) => (Loss::Data, Some(Consequence::CollectionEnds)),
        (Listener(_) | ProducerListener(_) | Advertiser(_), ..) => (Loss::Nothing, Some(Consequence::RestartRequired)),
        (StoragePolicy(_), ..) if changed.contains(&"schema") || changed.contains(&"regex") => {
            (Loss::Data, Some(Consequence::StorageEnds))
        }
        (Updater(_), Some(old), Some(new)) if unchecked::pushing(site, daemon, old, new) == Pushing::Never => {
            (Loss::Data, Some(Consequence::NeverPushed))
        }
        (Plugin(_), _, Some(new)) if samples && !new.contains_key("interval") => {
            (Loss::Data, Some(Consequence::SamplingEnds))
        }
        // A reload re-creates the sets.
        (Plugin(_), Some(old), Some(new)) if samples && (is_renamed || !applies_at_runtime(old, new)) => {
            let loss = losses::of_new_set(site, daemon, interval_us(new));
            let effects = [
                (changed.contains(&"instance"), Consequence::SetsRenamed),
                (changed.contains(&"producer"), Consequence::ProducerNameChanges),
                (changed.contains(&"component_id"), Consequence::ComponentIdChanges),
            ];
            return Some((loss, effects.into_iter().filter_map(|(holds, effect)| holds.then_some(effect)).collect()));
        }
        // The plugin can be stopped just before a sample, and started just after the new time of that sample.
        (Plugin(_), ..) if samples && changed.contains(&"offset") => (Loss::Samples(0), None),
        // The file system of the aggregator cannot be checked from here.
        (Plugin(_), ..) if !samples && changed.contains(&"path") => {
            (Loss::Nothing, Some(Consequence::PathMustBeCreatable))
        }
        // Stores and policies are replaced between two ticks, and a new updater starts before the old one stops.
        _ => (Loss::Nothing, None),
    };
    Some((loss, Vec::from_iter(consequence)))
}

/// Returns the options that differ, omitting secret values and values that differ per daemon.
pub(super) fn option_changes(was: &Options, is: &Options) -> Vec<OptionChange> {
    let change = |option: &str| {
        let is_duration = ["flush", "interval", "offset", "reconnect"].contains(&option);
        let shown = |value: &String| match value.parse() {
            Ok(us) if is_duration => humantime::format_duration(Duration::from_micros(us)).to_string(),
            _ => hide(value, is_secret),
        };
        let is_hidden = is_secret(option) || ["component_id", "host", "instance", "producer"].contains(&option);
        // An offset of zero is not sent.
        let value = |options: &Options| {
            options.get(option).map(shown).or_else(|| (option == "offset").then(|| "0s".to_owned()))
        };
        let values = OptionValues { old: value(was), new: value(is) };
        OptionChange { name: hide(option, is_secret), values: (!is_hidden).then_some(values) }
    };
    differing(was, is).into_iter().map(change).collect()
}

/// Formats option changes, for example as `interval 1s -> 2s, password`.
pub(super) fn describe_options(options: &[OptionChange]) -> String {
    let shown = |value: &Option<String>| excerpt(value.as_deref().unwrap_or("unset"));
    let describe = |OptionChange { name, values }: &OptionChange| match values {
        Some(OptionValues { old, new }) => format!("{name} {} -> {}", shown(old), shown(new)),
        None => name.clone(),
    };
    options.iter().map(describe).join(", ")
}

/// Returns the desired state of a daemon, apart from its producers.
pub(super) fn config(site: &IndexedCluster, daemon: &Name) -> DaemonConfig {
    let advertisers = site.advertisers.get(daemon).cloned().unwrap_or_default();
    let advertising = Some(Advertising { advertisers, auto_starts_producers: false });
    site.daemon_config(daemon, &Roles { advertising, ..Roles::default() }, &Observation::default())
}

/// Identifies an advertiser by its target, because its name begins with that of its daemon.
pub(super) fn advertiser_to(host: &str, port: impl Display) -> Subject {
    Subject::Advertiser(format!("to {host}:{port}").into())
}

/// Returns the objects that would be created on an empty daemon.
pub(super) fn objects(config: &DaemonConfig) -> Objects {
    let changes = changes(config, &Observation::default(), &LastApplied::default(), Numbering::V45);
    let object = |change: desired::Change| {
        let mut options = options(&change.steps);
        // A running advertiser need not follow the default.
        if matches!(&change.subject, Subject::Advertiser(name) if config.advertisers[name].reconnect.is_none()) {
            options.remove("reconnect");
        }
        match (&change.subject, options.get("host"), options.get("port")) {
            (Subject::Advertiser(_), Some(host), Some(port)) => (advertiser_to(host, port), options),
            _ => (change.subject, options),
        }
    };
    changes.into_iter().map(object).collect()
}

fn options(steps: &[Step]) -> Options {
    let mut options = Options::new();
    let mut add = |option: &str, value: &str| {
        let values = options.entry(option.to_owned()).or_default();
        if !values.is_empty() {
            values.push(',');
        }
        values.push_str(value);
    };
    for command in steps.iter().map(|step| &step.command) {
        if matches!(command.verb, Verb::StreamDisable | Verb::MsgDisable) {
            add(DISABLED, "true");
        }
        for (attribute, value) in &command.attributes {
            match (command.verb, attribute) {
                (_, Attribute::Name) => {}
                (Verb::StrgpPrdcrAdd, _) if value == ".*" => {}
                (Verb::StrgpPrdcrAdd | Verb::UpdtrPrdcrAdd, _) => add("producers", value),
                (Verb::UpdtrMatchAdd, _) => add("sets", value),
                (Verb::Env, Attribute::String) => {
                    let (variable, value) = value.split_once('=').unwrap_or((value, ""));
                    add(variable, value);
                }
                (_, Attribute::String) => {
                    // A quoted secret may consist of several words, none of which must become an option of its own.
                    let mut secrets = values_in(value, is_secret);
                    for word in hide(value, is_secret).split_whitespace() {
                        let secret = if word.contains(HIDDEN) { secrets.next() } else { None };
                        let word = word.replacen(HIDDEN, secret.unwrap_or(HIDDEN), 1);
                        let (option, value) = word.split_once('=').unwrap_or((&word, ""));
                        // The default ID is not an option of the configuration.
                        let is_default_id =
                            value.split_once('+').is_some_and(|(first, _)| first == DEFAULT_COMPONENT_ID);
                        add(option, if is_default_id { DEFAULT_COMPONENT_ID } else { value });
                    }
                }
                _ => add(&attribute.to_string(), value),
            }
        }
    }
    options
}
