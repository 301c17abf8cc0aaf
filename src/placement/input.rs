//! Defines the complete input for placing one aggregator group, with aggregators and producers identified by name.
//!
//! The balancer of a running maestro and `maestro_ctrl plan` both place groups from this input, so predictions match
//! what happens. In JSON, producers with the same placement share one name list, so that 30,000 producers take little
//! space.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::balance::{heaviest_from_scratch, place_within};
use super::{Aggregator, Placement, Reach, Readiness, Role, Tolerance, Unit, Weight, roles, standbys};
use crate::config::model::{Pace, Routes, Workload};
use crate::util::{Name, NameSet, serde_hostlist};

/// Everything that determines the placement of one group.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(into = "SerializedPlacementInput", try_from = "SerializedPlacementInput")]
pub struct PlacementInput {
    /// The aggregators, in natural sort order. Units refer to them by index.
    pub candidates: Vec<Candidate>,
    /// The producers or shares (subsets of the metric sets) of producers, in natural sort order.
    pub producers: Vec<Name>,
    /// The weight and the placement of each entry of `producers`.
    pub units: Vec<Unit>,
    /// Whether the weights are those of the metric sets. Otherwise all producers have the same weight.
    pub is_weighed: bool,
    pub band: Tolerance,
    /// The reach of those `producers` that have advertised themselves.
    pub advertised: BTreeMap<Name, Reach>,
    /// The advertised producer of each daemon that the YAML lists, by daemon name.
    pub advertisers: BTreeMap<Name, Name>,
    /// Whether maestro has placed the group before. If not, the owners are not yet known.
    pub is_placed: bool,
    /// Only previews use it. `None` if it is unknown.
    pub pace: Option<Pace>,
}

/// An aggregator that may be given producers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Candidate {
    pub name: Name,
    /// The relative capacity, in percent of an even split.
    pub capacity_percent: u32,
    pub is_up: bool,
    /// The aggregator has stayed up for long enough to be given producers.
    pub is_schedulable: bool,
    pub is_drained: bool,
    /// The operator has drained the aggregator by command, so it stays drained regardless of the configuration.
    pub is_drained_by_command: bool,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_paused: bool,
    /// A request to the aggregator has timed out, but it has not been found to have failed.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_unresponsive: bool,
    /// The aggregator fails to store data that another member of its group can store.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub cannot_store: bool,
    /// A storage policy works on another member, but not on this aggregator.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub lacks_policies: bool,
    /// A downstream aggregator is not connected to this aggregator.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_disconnected: bool,
    /// How many producers fit into the aggregator's memory; `None` if all producers of the group fit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub most_producers: Option<u32>,
    /// The producers with a metric set that only other aggregators pass on to a store. Only previews use it.
    #[serde(default, with = "serde_hostlist", skip_serializing_if = "serde_hostlist::is_empty")]
    pub unstored: NameSet,
}

impl Candidate {
    /// Creates a candidate that is down and has the default capacity.
    pub fn named(name: &Name) -> Candidate {
        Candidate {
            name: name.clone(),
            capacity_percent: 100,
            is_up: false,
            is_schedulable: false,
            is_drained: false,
            is_drained_by_command: false,
            is_paused: false,
            is_unresponsive: false,
            cannot_store: false,
            lacks_policies: false,
            is_disconnected: false,
            most_producers: None,
            unstored: NameSet::default(),
        }
    }

    pub(crate) fn readiness(&self) -> Readiness {
        Readiness {
            is_down: !self.is_up,
            is_paused: self.is_paused,
            is_unresponsive: self.is_unresponsive,
            cannot_store: self.cannot_store,
            lacks_policies: self.lacks_policies,
            is_disconnected: self.is_disconnected,
            is_returning: !self.is_schedulable,
            is_drained: self.is_drained,
        }
    }

    /// Returns the candidate with the weight and the drain setting of a configuration.
    pub fn with(self, workload: Workload) -> Candidate {
        let Workload { weight, drained } = workload;
        // A drain by command or for a store failure persists regardless of the configuration.
        let is_drained = drained || self.is_drained_by_command || self.cannot_store;
        Candidate { capacity_percent: weight.percent(), is_drained, ..self }
    }
}

impl PlacementInput {
    pub(crate) fn place(&self) -> Placement {
        let reaches: Vec<Option<&Reach>> = self.producers.iter().map(|name| self.advertised.get(name)).collect();
        let mut placement = place_within(&self.units, &reaches, &self.aggregators(), self.band);
        for (owner, reach) in placement.owners.iter_mut().zip(reaches) {
            if let Some(reach) = reach {
                *owner = self.last_resort(*owner, reach).or(*owner);
            }
        }
        placement
    }

    /// Returns the most ready aggregator that is connected to an advertised producer, if its owner is down or is not.
    fn last_resort(&self, owner: Option<u16>, reach: &Reach) -> Option<u16> {
        let readiness = |index: u16| self.candidates.get(usize::from(index)).map(Candidate::readiness);
        let can_collect = |owner: Readiness, index| owner.is_paused || reach.connected_to.contains(&index);
        if owner.is_some_and(|index| readiness(index).is_some_and(|owner| !owner.is_down && can_collect(owner, index)))
        {
            return None;
        }
        let connected = reach.connected_to.iter().filter_map(|index| Some((readiness(*index)?, *index)));
        connected.filter(|(readiness, _)| readiness.is_available()).min().map(|(_, index)| index)
    }

    /// Fills in [`Candidate::unstored`].
    pub(crate) fn add_routes(&mut self, routes: &Routes<'_>, group: &Name) {
        let mut unstored = routes.unstored_through(group);
        for candidate in &mut self.candidates {
            let names = unstored.remove(&candidate.name).unwrap_or_default();
            candidate.unstored = names.iter().map(|name| self.advertisers.get(name).unwrap_or(name)).cloned().collect();
        }
    }

    /// Returns the aggregator that would take over each producer.
    pub(crate) fn standbys(&self) -> Vec<Option<u16>> {
        standbys(&self.units, &self.aggregators_with_roles(standby_roles(&self.candidates)), self.band)
    }

    /// Applies a placement to the preferred and the collecting aggregators of the producers.
    pub fn apply(&mut self, placement: &Placement) {
        for (unit, (home, owner)) in self.units.iter_mut().zip(placement.homes.iter().zip(&placement.owners)) {
            unit.home = *home;
            unit.owner = *owner;
        }
    }

    /// Returns by how many percent the heaviest aggregator's load exceeds that of the best placement.
    pub(crate) fn above_best_percent(&self) -> u64 {
        let units = &self.units;
        let best = heaviest_from_scratch(units.iter().map(|unit| unit.weight), &self.aggregators()).bytes_per_s();
        let carried = |number: u16| -> Weight {
            units.iter().filter(|unit| unit.owner == Some(number)).map(|unit| unit.weight).sum()
        };
        let carrying = (0..).zip(&self.candidates).filter(|(_, each)| each.capacity_percent > 0);
        let for_a_hundred = carrying.map(|(number, each)| carried(number).scaled(100, each.capacity_percent as usize));
        let heaviest = for_a_hundred.max().unwrap_or_default().bytes_per_s();
        if best > 0.0 { ((heaviest / best - 1.0) * 100.0).round() as u64 } else { 0 }
    }

    pub(crate) fn name_of(&self, number: Option<u16>) -> Option<&Name> {
        self.candidates.get(usize::from(number?)).map(|candidate| &candidate.name)
    }

    /// Returns the role of each candidate.
    pub(crate) fn roles(&self) -> Vec<Role> {
        roles(&self.candidates.iter().map(Candidate::readiness).collect::<Vec<_>>())
    }

    fn aggregators(&self) -> Vec<Aggregator> {
        self.aggregators_with_roles(self.roles())
    }

    fn aggregators_with_roles(&self, roles: Vec<Role>) -> Vec<Aggregator> {
        let aggregator = |(each, role): (&Candidate, Role)| Aggregator {
            capacity_percent: each.capacity_percent,
            is_usable: role == Role::Takes,
            keeps_units: role == Role::Keeps,
            max_units: each.most_producers,
        };
        self.candidates.iter().zip(roles).map(aggregator).collect()
    }
}

/// Returns the roles by which standbys are placed. A downstream connection is missing only briefly, so it moves no
/// standby.
pub(crate) fn standby_roles(candidates: &[Candidate]) -> Vec<Role> {
    roles(&candidates.iter().map(|candidate| candidate.readiness().once_connected()).collect::<Vec<_>>())
}

/// The JSON format of [`PlacementInput`].
#[derive(Serialize, Deserialize)]
pub(super) struct SerializedPlacementInput {
    aggregators: Vec<Candidate>,
    /// The producers that are not in `advertised`.
    producers: Vec<ProducerBatch>,
    /// The weight of each of `producers` in natural sort order, or a single weight if all are equal.
    weights: Vec<Weight>,
    is_weighed: bool,
    band_percent: u64,
    advertised: Vec<AdvertisedAlike>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    advertisers: BTreeMap<Name, Name>,
    is_placed: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pace: Option<Pace>,
}

/// Producers with the same preferred, collecting and standby aggregator.
#[derive(Serialize, Deserialize)]
struct ProducerBatch {
    home: Option<u16>,
    owner: Option<u16>,
    standby: Option<u16>,
    names: NameSet,
}

/// Producers that have advertised themselves, with the same reach, placement and weight.
#[derive(Serialize, Deserialize)]
struct AdvertisedAlike {
    #[serde(flatten)]
    each: AdvertisedUnit,
    names: NameSet,
}

#[derive(PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
struct AdvertisedUnit {
    owner: Option<u16>,
    connected_to: BTreeSet<u16>,
    home: Option<u16>,
    targets: BTreeSet<u16>,
    weight: Weight,
}

impl From<PlacementInput> for SerializedPlacementInput {
    fn from(mut situation: PlacementInput) -> SerializedPlacementInput {
        let mut alike: BTreeMap<_, NameSet> = BTreeMap::new();
        let mut advertised: BTreeMap<AdvertisedUnit, NameSet> = BTreeMap::new();
        let mut weights = Vec::new();
        for (name, Unit { weight, home, owner, standby }) in situation.producers.into_iter().zip(situation.units) {
            if let Some(Reach { targets, connected_to }) = situation.advertised.remove(&name) {
                let [targets, connected_to] = [targets, connected_to].map(Arc::unwrap_or_clone);
                advertised
                    .entry(AdvertisedUnit { owner, connected_to, home, targets, weight })
                    .or_default()
                    .insert(name);
            } else {
                alike.entry((home, owner, standby)).or_default().insert(name);
                weights.push(weight);
            }
        }
        if weights.iter().all(|weight| Some(weight) == weights.first()) {
            weights.truncate(1);
        }
        let producers =
            alike.into_iter().map(|((home, owner, standby), names)| ProducerBatch { home, owner, standby, names });
        SerializedPlacementInput {
            aggregators: situation.candidates,
            producers: producers.collect(),
            weights,
            is_weighed: situation.is_weighed,
            band_percent: situation.band.percent,
            advertised: advertised.into_iter().map(|(each, names)| AdvertisedAlike { each, names }).collect(),
            advertisers: situation.advertisers,
            is_placed: situation.is_placed,
            pace: situation.pace,
        }
    }
}

impl TryFrom<SerializedPlacementInput> for PlacementInput {
    type Error = String;

    fn try_from(serialized: SerializedPlacementInput) -> Result<PlacementInput, String> {
        let mut units: BTreeMap<Name, Unit> = BTreeMap::new();
        for ProducerBatch { home, owner, standby, names } in serialized.producers {
            let unit = Unit { weight: Weight::default(), home, owner, standby };
            units.extend(names.iter().map(|name| (name.clone(), unit)));
        }
        match serialized.weights.as_slice() {
            [same] => units.values_mut().for_each(|unit| unit.weight = *same),
            each if each.len() == units.len() => {
                units.values_mut().zip(each).for_each(|(unit, weight)| unit.weight = *weight);
            }
            each => return Err(format!("{} weights for {} producers", each.len(), units.len())),
        }
        let mut advertised = BTreeMap::new();
        for AdvertisedAlike { each, names } in serialized.advertised {
            let AdvertisedUnit { owner, connected_to, home, targets, weight } = each;
            let reach = Reach::new(targets, connected_to);
            units.extend(names.iter().map(|name| (name.clone(), Unit { weight, home, owner, standby: None })));
            advertised.extend(names.iter().map(|name| (name.clone(), reach.clone())));
        }
        let (producers, units) = units.into_iter().unzip();
        Ok(PlacementInput {
            candidates: serialized.aggregators,
            producers,
            units,
            is_weighed: serialized.is_weighed,
            band: Tolerance { percent: serialized.band_percent },
            advertised,
            advertisers: serialized.advertisers,
            is_placed: serialized.is_placed,
            pace: serialized.pace,
        })
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn candidate(number: usize) -> Candidate {
        let name = Name::from(format!("a-{number}"));
        Candidate { is_up: true, is_schedulable: true, ..Candidate::named(&name) }
    }

    fn advertised(number: u16) -> (Name, Reach) {
        let connected_to = [0, number % 2 + 1].into();
        (Name::from(format!("node-{number}:411")), Reach::new([0, 1, 2].into(), connected_to))
    }

    /// Returns a group with these numbered producers, and four advertised ones.
    fn situation(units: Vec<(usize, Unit)>) -> PlacementInput {
        let advertised: BTreeMap<Name, Reach> = (1..=4).map(advertised).collect();
        let placed = Unit { weight: Weight::unit(), home: Some(1), owner: Some(0), standby: None };
        let units = units.into_iter().map(|(number, unit)| (Name::from(format!("node-{number}-ep")), unit));
        let units: BTreeMap<Name, Unit> = units.chain(advertised.keys().map(|name| (name.clone(), placed))).collect();
        PlacementInput {
            candidates: (1..=3).map(candidate).collect(),
            producers: units.keys().cloned().collect(),
            units: units.into_values().collect(),
            is_weighed: true,
            band: Tolerance::default(),
            advertised,
            advertisers: [("node-1".into(), "node-1:411".into())].into(),
            pace: None,
            is_placed: true,
        }
    }

    #[test]
    fn thirty_thousand_producers_take_little_space() {
        let unit = |number: usize| Unit {
            weight: Weight::unit(),
            home: Some((number / 10_000) as u16),
            owner: Some((number / 10_000) as u16),
            standby: None,
        };
        let text = serde_json::to_string(&situation((0..30_000).map(|number| (number, unit(number))).collect()));
        assert!(text.as_ref().unwrap().len() < 1_000, "{text:?}");
    }

    proptest! {
        #[test]
        fn serialization_round_trips(
            units in proptest::collection::vec((0..99usize, 0..3u64, any::<Option<u16>>(), 0..3u16, 0..2u16), 0..50)
        ) {
            let unit = |weight, home, owner, standby| Unit { weight: Weight(weight), home, owner, standby };
            let units = units.into_iter().map(|(number, weight, home, owner, standby)| {
                (number, unit(weight, home, Some(owner), Some(standby).filter(|standby| *standby > 0)))
            });
            let situation = situation(units.collect());
            let text = serde_json::to_string(&situation).unwrap();
            prop_assert_eq!(serde_json::from_str::<PlacementInput>(&text).unwrap(), situation, "{}", text);
        }
    }
}
