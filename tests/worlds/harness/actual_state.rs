//! Reads the actual state of the simulated daemons directly, bypassing maestro.

use std::collections::{BTreeMap, BTreeSet};

use maestro::config::model::AggregatorGroup;
use maestro::ldmsd::observation::{ObservedPlugin, ObservedProducer, ObservedUpdater};
use maestro::ldmsd::status::{CollectedSet, SetState};
use maestro::ldmsd::{Attribute, Observation, Verb, status};
use maestro::util::Name;

use super::history::Sent;
use super::judgement::Rule;
use super::world::{SECOND_US, World};

/// A set copy that is being updated counts as stuck if its last sample is this old, plus the longest interval.
const STUCK_US: u64 = 5 * SECOND_US;

impl World {
    pub(crate) fn producers_on(&mut self, aggregator: &Name) -> BTreeMap<Name, ObservedProducer> {
        let text = self.query(aggregator, Verb::PrdcrStatus);
        text.map_or_default(|text| Observation::producers_from(status::parse(&text).unwrap()))
    }

    pub(crate) fn updaters_on(&mut self, aggregator: &Name) -> BTreeMap<Name, ObservedUpdater> {
        let text = self.query(aggregator, Verb::UpdtrStatus);
        text.map_or_default(|text| Observation::updaters_from(status::parse(&text).unwrap(), Vec::new()))
    }

    /// Returns the started producers on `aggregator` that belong to an updater.
    pub(crate) fn collected_on(&mut self, aggregator: &Name) -> BTreeSet<Name> {
        let listed: BTreeSet<Name> =
            self.updaters_on(aggregator).into_values().flat_map(|found| found.producers).collect();
        let started = self.producers_on(aggregator).into_iter().filter(|(_, found)| found.state.is_started());
        started.map(|(producer, _)| producer).filter(|producer| listed.contains(producer)).collect()
    }

    /// Returns the metric sets that are ready on `aggregator`.
    pub(crate) fn sets_on(&mut self, aggregator: &Name) -> BTreeSet<String> {
        self.producers_on(aggregator).values().flat_map(ObservedProducer::ready_sets).map(str::to_owned).collect()
    }

    /// Returns the aggregator of `group` that has the most metric sets.
    pub(crate) fn busiest(&mut self, group: &str) -> Name {
        let aggregators = self.topology.groups[&Name::from(group)].aggregators.clone();
        aggregators.into_iter().max_by_key(|aggregator| self.sets_on(aggregator).len()).unwrap()
    }

    /// Returns the aggregator of `group` on which a metric set is ready.
    pub(crate) fn holder_of(&mut self, group: &str, set: &str) -> Name {
        let aggregators = self.topology.groups[&Name::from(group)].aggregators.clone();
        aggregators.into_iter().find(|aggregator| self.sets_on(aggregator).contains(set)).unwrap()
    }

    /// The plugin instances that a daemon has loaded.
    pub(crate) fn plugins_on(&mut self, daemon: &Name) -> Vec<String> {
        let text = self.query(daemon, Verb::PlugnStatus).unwrap_or_default();
        status::parse::<Vec<ObservedPlugin>>(&text).unwrap().into_iter().map(|plugin| plugin.name.to_string()).collect()
    }

    pub(crate) fn query(&mut self, daemon: &Name, verb: Verb) -> Option<String> {
        let host = self.host(daemon).to_owned();
        self.network.request(&host, &maestro::ldmsd::Command::new(verb))?.text
    }

    /// Returns whether `daemon` can currently receive and execute any command.
    pub(crate) fn is_healthy(&self, daemon: &Name) -> bool {
        self.is_up(daemon) && !self.is_hung(daemon) && !self.is_cut(daemon) && !self.refusing.contains_key(daemon)
    }

    /// Returns the name and configuration of the group that contains `aggregator`.
    pub(crate) fn group_of(&self, aggregator: &Name) -> Option<(Name, AggregatorGroup)> {
        let found = self.topology.groups.iter().find(|(_, group)| group.aggregators.contains(aggregator));
        found.map(|(name, group)| (name.clone(), group.clone()))
    }

    /// Returns the preferred aggregator of each producer in `group`.
    pub(crate) fn homes(&self, group: &AggregatorGroup) -> BTreeMap<Name, Name> {
        let name = self.topology.groups.iter().find(|(_, other)| other.aggregators == group.aggregators);
        let homes = name.and_then(|(name, _)| self.controller_of(name)?.homes(name));
        homes.cloned().unwrap_or_default()
    }

    /// Returns the aggregator that owns each producer, by group and producer name.
    pub(crate) fn owners(&self) -> BTreeMap<(Name, Name), Name> {
        let mut all = BTreeMap::new();
        for group in self.topology.groups.keys() {
            let owners = self.controller_of(group).and_then(|controller| controller.owners(group));
            let owners = owners.into_iter().flatten();
            all.extend(owners.map(|(producer, owner)| ((group.clone(), producer.clone()), owner.clone())));
        }
        all
    }

    /// Returns whether the producer must be re-created because its permissions differ from the configuration.
    pub(crate) fn has_other_attributes(&mut self, aggregator: &Name, producer: &Name, group: &AggregatorGroup) -> bool {
        let wanted = &group.producers[producer];
        if wanted.is_advertised() {
            return false;
        }
        let adds = |sent: &&Sent| {
            let is_add = sent.daemon == *aggregator && sent.command.verb == Verb::PrdcrAdd;
            is_add && sent.command.get(Attribute::Name) == Some(producer)
        };
        let perm = wanted.perm.map(|perm| perm.to_string());
        self.history.commands_since(0).find(adds).is_some_and(|s| s.command.get(Attribute::Perm) != perm.as_deref())
    }

    /// Records a failure with the current time.
    pub(crate) fn violation(&mut self, rule: Rule, text: String) {
        self.fail_at(self.now_us(), rule, format!("at {:.3} s: {text}", self.seconds()));
    }

    pub(crate) fn violations(&mut self, rule: Rule, texts: impl IntoIterator<Item = String>) {
        for text in texts {
            self.violation(rule, text);
        }
    }

    /// Returns the producers on `aggregator` that have a stuck set copy, which delivers no samples.
    pub(crate) fn stuck_on(&mut self, aggregator: &Name) -> BTreeSet<Name> {
        let oldest_us = self.now_us() - STUCK_US - self.slowest_us();
        let text = self.query(aggregator, Verb::PrdcrSetStatus).unwrap_or_default();
        let sets: Vec<CollectedSet> = status::parse(&text).unwrap_or_default();
        let stuck = sets.into_iter().filter(|set| set.state == SetState::Updating && set.sampled_us() < oldest_us);
        stuck.map(|set| Name::from(set.producer)).collect()
    }
}
