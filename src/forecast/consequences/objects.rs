//! Compares the objects of daemons that stay: what each would be made of if it were empty now, by the commands that it
//! would be sent. Then says what follows from each that comes, goes or changes.

use std::collections::BTreeMap;
use std::time::Duration;

use super::{
    Change, ChangeKind, Consequence, Load, Loss, Object, OptionChange, OptionValues, differing, losses, stores,
};
use crate::desired::{self, Advertising, DaemonConfig, LastApplied, Roles, Site, Step, Subject, changes};
use crate::ldmsd::{Attribute, Numbering, Observation, Verb};
use crate::notation::secrets::{hide, is_secret};
use crate::notation::{Name, excerpt};

/// The options of an object as its commands have them. A repeated one has all its values.
type Options = BTreeMap<String, String>;

/// The option that marks a service as disabled.
const DISABLED: &str = "disabled";
pub(super) type Objects = BTreeMap<Subject, Options>;

impl Load<'_> {
    /// Compares the daemons that both configurations have. What makes a daemon an aggregator is compared only where it
    /// goes on in its group.
    pub(super) fn compare_objects(&mut self) {
        let Load { before, after, .. } = *self;
        let sites = [before, after];
        // Daemons for which nothing differs but their groups change alike, so that one of thousands is compared for all.
        let mut alike: BTreeMap<_, Vec<&Name>> = BTreeMap::new();
        for daemon in after.cluster.daemons.keys() {
            let former = after.relations.group_of(daemon).map(|group| self.formers.get(group).copied());
            if former == before.relations.group_of(daemon).map(Some)
                && sites.iter().all(|site| site.cluster.is_managed(daemon))
            {
                let [was, is] = sites.map(|site| (site.cluster.daemons.get(daemon), site.advertisers.get(daemon)));
                let groups = sites.map(|Site { relations, .. }| {
                    (
                        relations.group_of(daemon),
                        relations.sampler_groups_of(daemon),
                        Vec::from_iter(relations.groups_above(daemon)),
                    )
                });
                alike.entry(((was != is).then_some(daemon), groups)).or_default().push(daemon);
            }
        }
        for daemons in alike.values() {
            let [mut was, is] = sites.map(|site| config(site, daemons[0]));
            // Updaters are numbered over the whole YAML. Another number changes nothing.
            for (was, is) in was.updaters.iter_mut().zip(&is.updaters) {
                was.updater.name.clone_from(&is.name);
            }
            let (was, mut is) = (objects(&was), objects(&is));
            let mut pairs = Vec::new();
            for (object, options) in &was {
                // A plugin that goes while another with the same options comes has got another name.
                let is_alike = |other: &Subject, now: &mut Options| {
                    matches!((object, other), (Subject::Plugin(_), Subject::Plugin(_)))
                        && !was.contains_key(other)
                        && differing(options, now).iter().all(|option| *option == "instance")
                };
                pairs.push((
                    object,
                    Some(options),
                    is.remove_entry(object).or_else(|| is.extract_if(.., is_alike).next()),
                ));
            }
            pairs.extend(is.iter().map(|(object, options)| (object, None, Some((object.clone(), options.clone())))));
            for (object, was, now) in pairs {
                if let Some(change) = object_change(after, daemons[0], object, was, now.as_ref()) {
                    self.record(daemons.iter().copied(), change);
                }
            }
        }
    }
}

/// The change when an object of a daemon `was` one way and is `now` another; `None` if it has no visible effect.
fn object_change(
    site: &Site,
    daemon: &Name,
    object: &Subject,
    was: Option<&Options>,
    now: Option<&(Subject, Options)>,
) -> Option<Change> {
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
        // A variable has one value, often another one on each daemon, and the options of a domain are secret.
        _ if matches!(object, Subject::Environment(_) | Subject::AuthDomain(_)) => {
            (ChangeKind::ObjectChanged, "changes".to_owned())
        }
        (Some(was), Some((_, is))) => {
            options = option_changes(was, is);
            (ChangeKind::ObjectChanged, format!("changes ({})", describe_options(&options)))
        }
    };
    let for_store = was.zip(now).and_then(|(was, (_, is))| stores::judge(site, daemon, object, was, is));
    let (loss, consequences) = for_store.or_else(|| judge(site, daemon, object, was, now))?;
    let mut change = Change {
        object: Some(Object::of(object)?),
        new_names: new_name.into_iter().collect(),
        options,
        ..Change::new(kind, loss, &format!("{object} {predicate}"))
    };
    let is_harmless_edit = kind != ChangeKind::ObjectAdded && consequences.is_empty();
    if is_harmless_edit || matches!(loss, Loss::Samples(_) | Loss::QueuedRows) {
        change = change.stating_loss();
    }
    Some(change.causing(consequences))
}

/// The loss when an object of a daemon `was` one way and is `now` another, and what else follows; `None` if nobody
/// notices.
fn judge(
    site: &Site,
    daemon: &Name,
    object: &Subject,
    was: Option<&Options>,
    now: Option<&(Subject, Options)>,
) -> Option<(Loss, Vec<Consequence>)> {
    use Subject::{
        Advertiser, AuthDomain, Environment, Listener, LogFile, Plugin, ProducerListener, Service, Setting,
        StoragePolicy, Subscription, Updater,
    };
    let (is_renamed, is) = (now.is_some_and(|(other, _)| other != object), now.map(|(_, is)| is));
    let changed = was.zip(is).map(|(was, is)| differing(was, is)).unwrap_or_default();
    let interval_us = |options: Option<&Options>| options?.get("interval")?.parse::<u64>().ok();
    let is_taken_running = changed == ["perm"] || changed.iter().all(|option| ["interval", "offset"].contains(option));
    let samples = was.or(is)?.contains_key("interval");
    let groups = site.relations.groups_above(daemon).chain(site.relations.group_of(daemon));
    let is_subscribed_to = groups.map(|group| &site.cluster.groups[group]).any(|group| !group.subscriptions.is_empty());
    let anew = losses::of_new_connection(site, daemon);
    let (loss, consequence) = match (object, was, is) {
        (Environment(_) | Setting(_) | Listener(_) | Subscription(_), _, None) => {
            (Loss::Nothing, Some(Consequence::RestartRequired))
        }
        (Environment(_), ..) => (Loss::Nothing, Some(Consequence::PluginRestartRequired)),
        (AuthDomain(_), Some(_), Some(_)) | (ProducerListener(_), _, None) => {
            (Loss::Nothing, Some(Consequence::ConnectionsKept))
        }
        // Subscriptions need a connection that was made after the service was switched on.
        (Service(_), None, _) if is_subscribed_to => (anew, Some(Consequence::ProducersReconnect)),
        (Setting(_) | LogFile | Service(_) | AuthDomain(_), ..) => return None,
        // A store comes and goes with its policies.
        (Plugin(_), None, _) | (Plugin(_), _, None) if !samples => return None,
        (_, None, _) => (Loss::Nothing, None),
        // It is stopped, which ends the connection. Another aggregator may be told of the daemon as well.
        (Advertiser(_), _, None) if site.relations.groups_above(daemon).next().is_some() => {
            (anew, Some(Consequence::ConnectionCloses))
        }
        (StoragePolicy(_), _, None) => (Loss::Data, Some(Consequence::StorageEnds)),
        (Updater(_), _, None) => (Loss::Data, Some(Consequence::CollectionEnds)),
        (Plugin(_), _, None) => (Loss::Data, Some(Consequence::SamplingEnds)),
        (_, _, None) => (Loss::Data, Some(Consequence::CollectionEnds)),
        (Listener(_) | ProducerListener(_) | Advertiser(_), ..) => (Loss::Nothing, Some(Consequence::RestartRequired)),
        (StoragePolicy(_), ..) if changed.contains(&"schema") || changed.contains(&"regex") => {
            (Loss::Data, Some(Consequence::StorageEnds))
        }
        (Updater(_), ..) if interval_us(is) > interval_us(was).max(Some(losses::kept_us(site))) => {
            (Loss::Data, Some(Consequence::SamplesSkipped))
        }
        // A sampler takes another schedule or permission while it runs. Otherwise it is loaded anew, with its sets.
        (Plugin(_), ..) if samples && (is_renamed || !is_taken_running) => {
            let loss = losses::of_new_set(site, daemon, interval_us(is));
            let effects = [
                (changed.contains(&"instance"), Consequence::SetsRenamed),
                (changed.contains(&"producer"), Consequence::ProducerNameChanges),
                (changed.contains(&"component_id"), Consequence::ComponentIdChanges),
                (site.relations.collected_by(daemon).len() > 1, Consequence::OtherSetsAffected),
            ];
            return Some((loss, effects.into_iter().filter_map(|(holds, effect)| holds.then_some(effect)).collect()));
        }
        // The file system of the aggregator cannot be checked from here.
        (Plugin(_), ..) if !samples && changed.contains(&"path") => {
            (Loss::Nothing, Some(Consequence::PathMustBeCreatable))
        }
        // Stores and policies are replaced between two ticks, and a new updater begins before the former one ends.
        _ => (Loss::Nothing, None),
    };
    Some((loss, Vec::from_iter(consequence)))
}

/// The options that differ, without secrets and without values that differ from daemon to daemon.
pub(super) fn option_changes(was: &Options, is: &Options) -> Vec<OptionChange> {
    let change = |option: &str| {
        let is_duration = ["flush", "interval", "offset", "reconnect"].contains(&option);
        let shown = |value: &String| match value.parse() {
            Ok(us) if is_duration => humantime::format_duration(Duration::from_micros(us)).to_string(),
            _ => value.clone(),
        };
        let is_hidden = is_secret(option) || ["component_id", "host", "instance", "producer"].contains(&option);
        let values = OptionValues { old: was.get(option).map(shown), new: is.get(option).map(shown) };
        OptionChange { name: option.to_owned(), values: (!is_hidden).then_some(values) }
    };
    differing(was, is).into_iter().map(change).collect()
}

/// `interval 1s -> 2s, password`
pub(super) fn describe_options(options: &[OptionChange]) -> String {
    let shown = |value: &Option<String>| excerpt(value.as_deref().unwrap_or("unset"));
    let describe = |OptionChange { name, values }: &OptionChange| match values {
        Some(OptionValues { old, new }) => format!("{name} {} -> {}", shown(old), shown(new)),
        None => name.clone(),
    };
    options.iter().map(describe).collect::<Vec<_>>().join(", ")
}

/// The configuration of a daemon, apart from its producers.
fn config(site: &Site, daemon: &Name) -> DaemonConfig {
    let advertisers = site.advertisers.get(daemon).cloned().unwrap_or_default();
    let advertising = Some(Advertising { advertisers, starts_what_comes: false });
    site.daemon_config(daemon, &Roles { advertising, ..Roles::default() }, &Observation::default())
}

/// The objects that an empty daemon would be given.
pub(super) fn objects(config: &DaemonConfig) -> Objects {
    let changes = changes(config, &Observation::default(), &LastApplied::default(), Numbering::V45);
    let object = |change: desired::Change| {
        let options = options(&change.steps);
        match (&change.subject, options.get("host"), options.get("port")) {
            // Its name begins with that of its daemon.
            (Subject::Advertiser(_), Some(host), Some(port)) => {
                (Subject::Advertiser(format!("to {host}:{port}").into()), options)
            }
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
                // Every policy is for all producers.
                (_, Attribute::Name) | (Verb::StrgpPrdcrAdd, _) => {}
                (Verb::UpdtrPrdcrAdd, _) => add("producers", value),
                (Verb::UpdtrMatchAdd, _) => add("sets", value),
                (_, Attribute::String) => {
                    let public = hide(value, is_secret);
                    for word in public.split_whitespace() {
                        let (option, value) = word.split_once('=').unwrap_or((word, ""));
                        add(option, value);
                    }
                    // Another secret is a change, too. A quoted one may consist of several words.
                    let mut secret = "";
                    for word in value.split_whitespace().filter(|word| !public.contains(word)) {
                        // A later word of a quoted secret may contain `=`, and must not become an option of its own.
                        let option = word.split_once('=').map(|(option, _)| option);
                        secret = option.filter(|option| is_secret(option)).unwrap_or(secret);
                        add(secret, word);
                    }
                }
                _ => add(&attribute.to_string(), value),
            }
        }
    }
    options
}
