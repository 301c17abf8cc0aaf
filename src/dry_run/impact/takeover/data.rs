//! Finds the metric sets that are collected or stored now, and would not be after a takeover.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use super::moves::Switches;
use crate::config::model::{Coverage, PolicyFilter, SetCoverage, StoragePolicy, Updater};
use crate::controller::Intent;
use crate::desired::{AdvertiserHosts, DaemonConfig, IndexedCluster, Run, Subject};
use crate::dry_run::impact::{Change, ChangeKind, Changes, Consequence, Loss, Object, ObjectKind};
use crate::ldmsd::observation::{ObservedProducer, ObservedProducerSet, ObservedUpdater};
use crate::ldmsd::{Observation, PluginLibrary};
use crate::util::Name;

/// The metric sets that each group collects now, by group and set name.
#[derive(Default)]
pub(super) struct DataFlow(BTreeMap<Name, HashMap<String, CollectedSet>>);

struct CollectedSet {
    /// The daemon that samples the set, or the first known one on its path.
    origin: Name,
    schema: Arc<str>,
    is_stored: bool,
    stays_collected: bool,
    stays_stored: bool,
    /// The set leaves an updater or a policy of the operator's own, and the new aggregator may have a similar one. Or
    /// the name of its new producer is a guess.
    may_stay: bool,
}

/// Which objects of an aggregator stop taking a metric set.
#[derive(Clone, Copy, Default)]
pub(super) struct Drops {
    pub(super) by_updaters: bool,
    pub(super) by_policies: bool,
}

impl DataFlow {
    /// Follows the sets through a daemon. The upstream levels must come first.
    pub(super) fn follow(
        &mut self,
        site: &IndexedCluster,
        daemon: &Name,
        intent: &Intent<'_>,
        untouched: &[Subject],
    ) -> Drops {
        let mut drops = Drops::default();
        let Some(group) = site.relations.group_of(daemon) else { return drops };
        let Intent { config, observed, .. } = intent;
        let running = Running::of(observed, |_| true);
        let untouched = Running::of(observed, |object| untouched.contains(&object));
        // An updater or a policy is `None` if only the daemon can evaluate it.
        let updaters: Vec<_> = config.updaters.iter().map(|wanted| coverage_of(config, wanted)).collect();
        let storing = config
            .policies
            .values()
            .filter(|wanted| wanted.policy.missing_keys(PluginLibrary::named(&wanted.library)).next().is_none());
        let policies: Vec<_> = storing.map(|wanted| expanded(config, &wanted.policy)).collect();
        let policies: Vec<_> = policies.iter().map(|policy| policy.as_ref().map(filter_of)).collect();

        let mut sets = self.0.remove(group).unwrap_or_default();
        let of_updaters = config.updaters.iter().flat_map(|wanted| &wanted.producers);
        let of_policies = config.policies.values().flat_map(|wanted| &wanted.policy.producers);
        let selects_producers = of_updaters.chain(of_policies).any(|regex| regex != ".*");
        let advertisers = AdvertiserHosts::of(site, group);
        for (name, producer) in &observed.producers {
            let (source, successor) = source_and_successor(site, group, producer);
            // The daemon chooses the name of its advertised producer, which is usually its address.
            let will_advertise =
                !config.producers.contains_key(name) && advertisers.daemon_behind(producer, |_| true).is_some();
            let advertised = will_advertise.then(|| Name::from(format!("{}:{}", producer.host, producer.port)));
            let is_guess = will_advertise && selects_producers;
            let successor = advertised.as_ref().unwrap_or(successor);
            let upstream = site.relations.group_of(source).and_then(|group| self.0.get(group));
            // A producer that moves meets the same desired objects on its new aggregator, but not the untouched ones.
            let stays = !will_advertise && config.run_state_of(name) != Run::Stopped;
            for set in producer.sets.iter().filter(|set| set.state.is_ready() && running.pulls(name, set)) {
                let pulls = |updater: &Coverage| updater.has(successor) && updater.fetches(set);
                let is_pulled = updaters.iter().any(|updater| updater.as_ref().is_none_or(pulls))
                    || (stays && untouched.pulls(name, set));
                let stores = |policy: &PolicyFilter<'_>| policy.matches(&set.schema, name);
                let will_store = |policy: &PolicyFilter<'_>| policy.matches(&set.schema, successor);
                let is_selected = policies.iter().any(|policy| policy.as_ref().is_none_or(will_store))
                    || (stays && untouched.policies.iter().any(stores));
                let is_stored = running.policies.iter().any(stores);
                drops.by_updaters |= !is_pulled;
                drops.by_policies |= is_stored && !is_selected;

                let before = upstream.and_then(|sets| sets.get(&set.instance));
                let arrives = is_pulled && before.is_none_or(|before| before.stays_collected);
                let collected = sets.entry(set.instance.clone()).or_insert_with(|| CollectedSet {
                    origin: before.map_or_else(|| daemon_behind(site, source, set), |before| before.origin.clone()),
                    schema: Arc::clone(&set.schema),
                    is_stored: false,
                    stays_collected: false,
                    stays_stored: false,
                    may_stay: false,
                });
                collected.is_stored |= is_stored;
                collected.stays_collected |= arrives;
                collected.stays_stored |= arrives && is_selected;
                collected.may_stay |= is_guess
                    || before.is_some_and(|before| before.may_stay)
                    || (!stays && (untouched.pulls(name, set) || untouched.policies.iter().any(stores)));
            }
        }
        self.0.insert(group.clone(), sets);
        drops
    }

    pub(super) fn record(&self, switches: &Switches, changes: &mut Changes) {
        for (group, sets) in &self.0 {
            for set in sets.values() {
                let (kind, participle, consequence) = if set.is_stored && !set.stays_stored {
                    (ChangeKind::SetsUnstored, "stored", Consequence::StorageEnds)
                } else if !set.stays_collected {
                    (ChangeKind::SetsUncollected, "collected", Consequence::CollectionEnds)
                } else {
                    continue;
                };
                let is_certain = !set.may_stay && !switches.may_receive(group, &set.origin);
                let verb = if is_certain { "is no longer" } else { "may no longer be" };
                let summary = format!("schema {} {verb} {participle} by {group}", set.schema);
                let object = Some(Object { kind: ObjectKind::Schema, name: set.schema.to_string() });
                let change =
                    Change { object, consequences: vec![consequence], ..Change::new(kind, Loss::Data, &summary) };
                let doubt = (!is_certain).then_some(Consequence::SelectionNotVerified);
                changes.record([&set.origin], change.causing(doubt).in_group(group));
            }
        }
    }
}

/// Returns the daemon that a producer collects, and the producer that collects it after the takeover. That is another
/// one if the daemon has advertised itself, but the file lists it under `peers`.
fn source_and_successor<'a>(
    site: &'a IndexedCluster,
    group: &Name,
    found: &'a ObservedProducer,
) -> (&'a Name, &'a Name) {
    let source = site.cluster.groups[group].producers.get(&found.name).map_or(&found.name, |known| &known.daemon);
    let as_peer = || {
        let peer = found.sets.iter().find_map(|set| site.peer_named_by(group, &set.instance))?;
        let (_, producer) = site.relations.collected_by(peer).iter().find(|(by, _)| by == group)?;
        Some((peer, producer))
    };
    if site.cluster.daemons.contains_key(source) {
        (source, &found.name)
    } else {
        as_peer().unwrap_or((source, &found.name))
    }
}

/// Returns `source`, unless the file does not list it and the set is named after a daemon that the file lists.
fn daemon_behind(site: &IndexedCluster, source: &Name, set: &ObservedProducerSet) -> Name {
    let is_listed = |name: &Name| site.cluster.daemons.get(name).is_some_and(|daemon| !daemon.is_unlisted());
    let named = set.instance.split_once('/').map(|(daemon, _)| Name::from(daemon));
    named.filter(|named| is_listed(named) && !is_listed(source)).unwrap_or_else(|| source.clone())
}

/// Some of the running updaters and storage policies of a daemon.
struct Running<'o> {
    updaters: Vec<(&'o ObservedUpdater, Option<SetCoverage>)>,
    policies: Vec<PolicyFilter<'o>>,
}

impl<'o> Running<'o> {
    fn of(observed: &'o Observation, is_included: impl Fn(Subject) -> bool) -> Running<'o> {
        let updaters = observed
            .updaters
            .values()
            .filter(|found| found.running && is_included(Subject::Updater(found.name.clone())));
        let policies = observed.policies.values().filter(|found| {
            found.running && found.can_store() && is_included(Subject::StoragePolicy(found.name.clone()))
        });
        Running {
            updaters: updaters.map(|found| (found, SetCoverage::of_observed(found))).collect(),
            policies: policies
                .map(|found| PolicyFilter::new(found.schema.as_deref(), found.regex.as_deref(), &found.producers))
                .collect(),
        }
    }

    fn pulls(&self, producer: &Name, set: &ObservedProducerSet) -> bool {
        self.updaters.iter().any(|(found, sets)| {
            found.producers.contains(producer) && sets.as_ref().is_none_or(|sets| sets.has(&set.instance, &set.schema))
        })
    }
}

fn coverage_of(config: &DaemonConfig, updater: &Updater) -> Option<Coverage> {
    let mut updater = Updater { producers: config.values_of(&updater.producers)?, ..updater.clone() };
    for set in &mut updater.sets {
        set.regex = config.value_of(&set.regex)?.into_owned();
    }
    Coverage::of(&updater)
}

fn expanded(config: &DaemonConfig, policy: &StoragePolicy) -> Option<StoragePolicy> {
    let mut policy = policy.clone();
    for text in policy.schema.iter_mut().chain(&mut policy.regex).chain(&mut policy.producers) {
        *text = config.value_of(text)?.into_owned();
    }
    Some(policy)
}

fn filter_of(policy: &StoragePolicy) -> PolicyFilter<'_> {
    PolicyFilter::new(policy.schema.as_deref(), policy.regex.as_deref(), &policy.producers)
}
