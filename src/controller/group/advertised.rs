//! Decides which advertised producers belong to a group, and for which daemons they stand.
//!
//! The controller adds these producers to the cluster in effect, where they are like configured ones. A producer of a
//! configured daemon stays as long as the daemon is configured to advertise itself, or until another producer turns
//! out to be that daemon. Any other producer is a sampler that the YAML does not list, and stays while an aggregator
//! has it.
//!
//! No aggregator can delete an advertised producer ([`crate::ldmsd::operations::advertising`]). The producer of a daemon
//! that has left the configuration is therefore *retired*: it is kept stopped. So is the producer of a host that a
//! daemon has left, where the old ldmsd still advertises metric sets of the same names.

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::GroupPlanner;
use super::identification::{Sighting, former_host_of, has_moved_again, identify, identify_removed};
use super::presence::{Presence, Presences};
use crate::config::model::{AdvertisedDaemons, Cluster, Daemon, Producer};
use crate::controller::facts::view::DaemonView;
use crate::controller::group::plan::PlanContext;
use crate::desired::IndexedCluster;
use crate::util::sorted_lookup::SortedLookup;
use crate::util::{MonoTime, Name, NameSet, Now};

/// How long a new producer waits for more connections and for more producers. Advertisers connect at random moments
/// within their first second, so a producer that is placed earlier would only move again.
const DISCOVERY_TIMEOUT: Duration = Duration::from_secs(2);

/// How long after an aggregator has begun to listen all running daemons should have advertised themselves to it.
const RECEPTION_TIMEOUT: Duration = Duration::from_secs(15);
/// How long the producer of a removed daemon is expected. After that, its host may belong to an unlisted sampler.
const REMOVAL_MEMORY: Duration = Duration::from_mins(10);

/// The advertised producers of one group.
#[derive(Debug, Default)]
pub(super) struct Roster {
    /// Includes the retired producers.
    pub(super) daemons: AdvertisedDaemons,
    pub(super) presences: Presences,
    /// The producers that are not in `daemons` yet, and when each was first seen.
    newcomers: BTreeMap<Name, MonoTime>,
    /// When an aggregator of the group has last begun to listen.
    listening_since: MonoTime,
    /// The producers whose daemons have got another address since they were identified.
    doubted: NameSet,
    /// The daemons that have left the configuration before their producers were identified.
    removed: BTreeMap<Name, Daemon>,
    /// When `removed` is forgotten.
    removed_until: MonoTime,
}

impl Roster {
    /// Returns when the next newcomer stops waiting.
    pub(super) fn next_deadline(&self, now: MonoTime) -> Option<MonoTime> {
        let deadlines = self.newcomers.values().map(|&first_seen| {
            let for_producers = first_seen + DISCOVERY_TIMEOUT;
            if now < for_producers { for_producers } else { self.connections_due_at(first_seen) }
        });
        deadlines.min()
    }

    /// An aggregator that begins to listen during a newcomer's wait gets the same time for its connection. Later ones
    /// do not, or a long series of starts would hold back the first samples.
    fn connections_due_at(&self, first_seen: MonoTime) -> MonoTime {
        self.listening_since.clamp(first_seen, first_seen + DISCOVERY_TIMEOUT) + DISCOVERY_TIMEOUT
    }

    /// Removes the new producers that must still wait from `daemons`, and returns them. They join together if possible,
    /// so that they are placed in blocks.
    fn hold_back_newcomers(
        &self,
        daemons: &mut AdvertisedDaemons,
        sightings: &BTreeMap<&Name, Sighting<'_>>,
        context: PlanContext<'_>,
    ) -> BTreeMap<Name, MonoTime> {
        let now = context.now.mono;
        let mut known = SortedLookup::new(&self.daemons);
        let new = daemons.keys().filter(|producer| known.get(producer).is_none() && !sightings[producer].is_started);
        let first_seen = |producer: &Name| self.newcomers.get(producer).copied().unwrap_or(now);
        let mut newcomers: BTreeMap<Name, MonoTime> =
            new.map(|producer| (producer.clone(), first_seen(producer))).collect();
        if newcomers.is_empty() {
            return newcomers;
        }
        let aggregators = context.up().count();
        let is_connected_to_all = |producer: &Name| sightings[producer].connections == aggregators;
        let has_waited = |first_seen: &MonoTime| now >= *first_seen + DISCOVERY_TIMEOUT;
        let expected = context.site.relations.daemons_advertising_to(context.name);
        let are_all_there = daemons.len() >= expected.filter(|daemon| context.views.may_be_up(daemon)).count()
            && newcomers.keys().all(is_connected_to_all);
        if are_all_there || newcomers.values().any(has_waited) {
            newcomers.retain(|producer, first_seen| {
                !is_connected_to_all(producer) && now < self.connections_due_at(*first_seen)
            });
        }
        daemons.retain(|producer, _| !newcomers.contains_key(producer));
        newcomers
    }
}

impl GroupPlanner {
    /// Catches up with the advertised producers that the aggregators report. Returns whether the cluster in effect
    /// must be updated before the next plan.
    #[must_use]
    pub(crate) fn discover(&mut self, context: PlanContext<'_>) -> bool {
        let listens = !context.group.listeners.is_empty();
        if !listens && self.roster.daemons.is_empty() {
            return false;
        }
        self.roster.presences.refresh(context);
        if self.roster.removed_until < context.now.mono {
            self.roster.removed.clear();
        }
        let known = &self.roster.daemons;
        let presences = self.roster.presences.by_producer().iter();
        let mut sightings: BTreeMap<&Name, Sighting<'_>> =
            presences.map(|(producer, presence)| (producer, sighting(context, producer, presence))).collect();
        let are_all_up = context.up().count() == context.group.aggregators.len();
        let mut seen = SortedLookup::new(&sightings);
        let unseen: BTreeSet<&Name> = known.keys().filter(|producer| seen.get(producer).is_none()).collect();
        sightings.extend(unseen.iter().map(|producer| (*producer, Sighting::default())));
        let identified = identify(context, &sightings, known, &self.roster.doubted);

        let of_removed = identify_removed(&self.roster.removed, &sightings);
        let cluster = &context.site.cluster;
        let (mut previous, mut identified) = (SortedLookup::new(known), SortedLookup::new(&identified));
        let daemons = sightings.iter().filter_map(|(&producer, sighting)| {
            let previous = previous.get(producer).filter(|daemon| !has_moved_again(cluster, daemon));
            let has_left =
                |daemon: &&Name| *daemon != producer && !context.site.relations.is_advertising(daemon, context.name);
            let is_unlisted = listens && (sighting.connections > 0 || previous == Some(producer));
            let retired = || {
                let left = previous.into_iter().chain(of_removed.get(producer)).find(has_left);
                left.or_else(|| context.site.peer_named_by(context.name, sighting.set?))
            };
            let is_gone = are_all_up && unseen.contains(producer);
            // Another producer has turned out to be the daemon.
            let superseded = || {
                let daemon = previous.filter(|daemon| *daemon != producer && sighting.connections > 0)?;
                cluster.daemons.get(daemon).map(former_host_of)
            };
            let unlisted = || is_unlisted.then(|| producer.clone());
            let unidentified = || retired().cloned().or_else(superseded).or_else(unlisted).filter(|_| !is_gone);
            let daemon = identified.get(&producer).map(|daemon| (*daemon).clone()).or_else(unidentified)?;
            Some((producer.clone(), daemon))
        });
        let mut daemons: AdvertisedDaemons = daemons.collect();
        if let Some(since) = context.up().filter_map(|(_, view)| view.source.listening_since).max() {
            self.roster.listening_since = context.now.mono - (context.now.wall - since);
        }
        self.roster.newcomers = self.roster.hold_back_newcomers(&mut daemons, &sightings, context);
        if daemons == self.roster.daemons {
            return false;
        }
        self.pass_on_homes(&daemons);
        self.roster.doubted.retain(|producer| daemons.get(producer) == self.roster.daemons.get(producer));
        self.roster.daemons = daemons;
        self.homes_changed = true;
        true
    }

    /// Records that an aggregator of the group reports something new about these advertised producers.
    pub(crate) fn on_advertised_changed(&mut self, producers: &[Name]) {
        self.roster.presences.invalidate(producers);
    }

    /// Returns the advertised producers to which some aggregator that is up has no connection. Daemons that are down are
    /// left out: an instance that sees them boot first would take the old news for a rejection of each.
    pub(crate) fn partly_connected<'a>(&self, context: PlanContext<'a>) -> Vec<&'a Producer> {
        let up = context.up().count();
        let mut presences = SortedLookup::new(self.roster.presences.by_producer());
        let lacks_connection =
            |producer: &&Producer| presences.get(&producer.name).is_none_or(|found| found.connected_to.len() < up);
        let is_down = |daemon: &Name| context.views.of(daemon).is_some_and(|view| view.contact.is_down());
        context.group.advertised().filter(lacks_connection).filter(|producer| !is_down(&producer.daemon)).collect()
    }

    /// Keeps the producers of daemons to which a new configuration only gives another name, and doubts those of daemons
    /// that get another address. Remembers the removed daemons whose producers may yet appear.
    pub(crate) fn follow_daemons(&mut self, previous: &Cluster, current: &Cluster, now: MonoTime) {
        let address = |daemon: &Daemon| Some((daemon.host.clone(), daemon.endpoints.first()?.port));
        let has_moved = |daemon: &Name| {
            let [was, is] = [previous, current].map(|cluster| cluster.daemons.get(daemon).and_then(address));
            was.zip(is).is_some_and(|(was, is)| was != is)
        };
        let moved = self.roster.daemons.iter().filter(|(_, daemon)| has_moved(daemon));
        self.roster.doubted.extend(moved.map(|(producer, _)| producer.clone()));
        let new_names = LazyCell::new(|| {
            let new = current.daemons.values().filter(|daemon| !previous.daemons.contains_key(&daemon.name));
            new.filter_map(|daemon| Some((address(daemon)?, &daemon.name))).collect::<BTreeMap<_, _>>()
        });
        let identified = LazyCell::new(|| self.roster.daemons.values().cloned().collect::<BTreeSet<Name>>());
        let advertisers =
            previous.samplers.values().flat_map(|group| &group.advertisers).flat_map(|each| &each.daemons);
        let gone = advertisers.filter(|name| {
            !current.daemons.contains_key(*name) && self.sources.contains(*name) && !identified.contains(*name)
        });
        for daemon in gone.filter_map(|name| previous.daemons.get(name)) {
            if address(daemon).is_none_or(|address| !new_names.contains_key(&address)) {
                self.roster.removed.insert(daemon.name.clone(), daemon.clone());
                self.roster.removed_until = now + REMOVAL_MEMORY;
            }
        }
        for daemon in self.roster.daemons.values_mut().filter(|daemon| !current.daemons.contains_key(*daemon)) {
            if let Some(name) =
                previous.daemons.get(daemon).and_then(address).and_then(|address| new_names.get(&address))
            {
                daemon.clone_from(name);
                self.homes_changed = true;
            }
        }
    }

    /// Gives the new producer of a daemon the preferred aggregator of its previous producer.
    fn pass_on_homes(&mut self, daemons: &AdvertisedDaemons) {
        let previous: BTreeMap<&Name, &Name> =
            self.roster.daemons.iter().map(|(producer, daemon)| (daemon, producer)).collect();
        for (producer, daemon) in daemons {
            if let Some(previous) = previous.get(daemon).filter(|previous| **previous != producer)
                && let Some(home) = self.state.homes.get(*previous).cloned()
            {
                self.state.homes.insert(producer.clone(), home);
            }
        }
    }

    /// Returns the daemon of each advertised producer, including the retired ones, for the checkpoint.
    pub(crate) fn roster(&self) -> &AdvertisedDaemons {
        &self.roster.daemons
    }

    /// Returns the advertised producers that belong in the cluster in effect, each with its daemon.
    pub(crate) fn advertised(&self, site: &IndexedCluster, group: &Name) -> AdvertisedDaemons {
        let listens = site.cluster.groups.get(group).is_some_and(|group| !group.listeners.is_empty());
        let current = self.roster.daemons.iter();
        let current = current.filter(|(producer, daemon)| {
            listens && (producer == daemon || site.relations.is_advertising(daemon, group))
        });
        current.map(|(producer, daemon)| (producer.clone(), daemon.clone())).collect()
    }
}

fn sighting<'a>(context: PlanContext<'a>, producer: &Name, presence: &Presence) -> Sighting<'a> {
    let first_set = |aggregator| context.views.observed(aggregator)?.producers.get(producer)?.sets.first();
    Sighting {
        connections: presence.connected_to.len(),
        is_started: presence.is_started,
        set: presence.offered_on.as_ref().and_then(first_set).map(|set| set.instance.as_str()),
    }
}

/// Returns the daemons that should advertise themselves to a group, and that have no producer in it.
pub(super) fn absent_daemons(context: PlanContext<'_>) -> impl Iterator<Item = &Name> {
    let relations = &context.site.relations;
    let has_producer =
        move |daemon: &Name| relations.collected_by(daemon).iter().any(|(group, _)| group == context.name);
    relations.daemons_advertising_to(context.name).filter(move |daemon| !has_producer(daemon))
}

/// Returns the daemons that have advertised themselves to an aggregator's group, and to which the aggregator has no
/// connection now. An aggregator that was busy when a daemon advertised itself does not even list that producer.
pub(crate) fn disconnected_advertisers(
    site: &IndexedCluster,
    partly_connected: &[&Producer],
    aggregator: &Name,
    view: &DaemonView,
    now: Now,
) -> NameSet {
    let is_overdue = reception_deadline(view, now).is_none() && view.source.is_configured;
    let is_disconnected = |producer: &&Producer| match view.producers.get(&producer.name) {
        Some(found) => !found.is_advertising(),
        None => is_overdue && site.advertised_to(&producer.daemon).any(|target| target == aggregator),
    };
    let daemons = partly_connected.iter().copied().filter(is_disconnected).map(|producer| &producer.daemon);
    daemons.filter(|daemon| site.cluster.is_managed(daemon)).cloned().collect()
}

/// Returns when the next aggregator of a group should have received all advertisements.
pub(super) fn next_reception_deadline(context: PlanContext<'_>) -> Option<MonoTime> {
    context.up().filter_map(|(_, view)| reception_deadline(view, context.now)).min()
}

/// Returns `None` if the deadline has passed.
fn reception_deadline(aggregator: &DaemonView, now: Now) -> Option<MonoTime> {
    let deadline = aggregator.source.listening_since? + RECEPTION_TIMEOUT;
    (now.wall < deadline).then(|| now.mono + (deadline - now.wall))
}
