//! Predicts the consequences of adding, removing or changing one object of a daemon.

use super::options::{DISABLED, describe_options, option_changes};
use super::plugins::Configs;
use super::skips::{self, NewSkips};
use super::{Change, ChangeKind, Consequence, Loss, Object, Options, differing, losses, stores, unchecked};
use crate::config::model::{Pushing, Skip};
use crate::desired::{DaemonConfig, IndexedCluster, Subject};
use crate::util::{Interval, Name};

/// The options of one object before and after a change. `now` also has the object's new name.
#[derive(Clone, Copy)]
pub(super) struct Edit<'a> {
    pub(super) object: &'a Subject,
    pub(super) was: Option<&'a Options>,
    pub(super) now: Option<&'a (Subject, Options)>,
    /// The consequence that says on which versions maestro withholds the object.
    pub(super) withheld: Option<Consequence>,
    /// Whether the change of the object keeps some metric sets from being fetched or stored.
    pub(super) drops_sets: bool,
    /// Whether `drops_sets` covers all metric sets.
    pub(super) knows_sets: bool,
    /// The samples that the change causes to be skipped.
    pub(super) skips: &'a [Skip<'a>],
    /// Whether `skips` covers all metric sets.
    pub(super) knows_intervals: bool,
    /// A description of the object, shown instead of its name.
    pub(super) label: Option<&'a str>,
}

impl<'a> Edit<'a> {
    pub(super) fn new(object: &'a Subject, was: Option<&'a Options>, now: Option<&'a (Subject, Options)>) -> Edit<'a> {
        let (drops_sets, knows_sets, knows_intervals) = Default::default();
        Edit { object, was, now, withheld: None, drops_sets, knows_sets, skips: &[], knows_intervals, label: None }
    }

    pub(super) fn is_void(self) -> bool {
        self.was.zip(self.now).is_some_and(|(was, (object, is))| object == self.object && was == is)
    }

    /// Returns whether the edit adds or removes a store together with its policies, which are reported instead.
    pub(super) fn follows_policies(self, configs: Configs<'_>) -> bool {
        let Subject::Plugin(name) = self.object else { return false };
        (self.was.is_none() && configs.is.has_policy_for(name))
            || (self.now.is_none() && configs.was.has_policy_for(name))
    }

    /// Returns the plugin that the edit reloads or removes.
    pub(super) fn unloaded_plugin(self) -> Option<&'a Name> {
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
pub(super) fn object_change(
    site: &IndexedCluster,
    daemon: &Name,
    configs: Configs<'_>,
    edit: Edit<'_>,
) -> Option<Change> {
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
