//! Predicts who would collect what, if aggregators were drained or lost, or if another configuration were loaded.
//!
//! It places the groups with the same function as a running maestro, from the same data. Nothing is changed.

mod configured;
pub mod consequences;

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;

pub use configured::configured;

use crate::notation::counted;
use crate::notation::{Name, NameSet};
use crate::placement::{Candidate, Situation, Weight};

#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Forecast {
    /// How many producers it has; shares of producers count as producers.
    pub producers: usize,
    /// Whether it is balanced by what the metric sets weigh; else by the number of producers.
    pub is_weighed: bool,
    pub aggregators: Vec<AggregatorForecast>,
    /// The producers that another aggregator than now would collect.
    pub moves: Vec<Move>,
    /// Producers that the configuration no longer has in the group.
    #[serde(with = "counted")]
    pub dropped: NameSet,
    #[serde(with = "counted")]
    pub uncollected: NameSet,
    /// How much more the heaviest aggregator would carry than with the best placement.
    pub above_best_percent: u64,
}

#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct AggregatorForecast {
    pub name: Name,
    pub state: State,
    pub before: Collected,
    pub after: Collected,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Collected {
    pub producers: usize,
    /// Their weight, in groups that are balanced by that.
    pub weight: Weight,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum State {
    Up,
    /// It has come back, and gets its work in some seconds.
    Returning,
    /// It is new in the configuration, and taken to be up.
    New,
    /// It is up and should have no work.
    Drained,
    /// It is up, keeps its producers, and gets no more.
    Paused,
    Down,
    /// It has left the group in the configuration.
    Gone,
}

#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Move {
    /// The one that collects them now; `None` if none does.
    pub from: Option<Name>,
    pub to: Name,
    pub why: Why,
    #[serde(with = "counted")]
    pub producers: NameSet,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Why {
    /// Their aggregator is down. They miss samples for about a second.
    Down,
    /// Their aggregator is drained. Nothing is lost.
    Drained,
    /// Their aggregator has left the group in the configuration.
    Gone,
    /// They belong to the other aggregator, which was away.
    Home,
    /// The load is more even so.
    Balance,
    /// No aggregator collects them yet.
    New,
}

/// A group of which something is assumed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Assumed {
    pub situation: Situation,
    /// Aggregators that would be lost.
    pub lost: BTreeSet<Name>,
    /// Aggregators that the configuration no longer has in the group.
    pub gone: BTreeSet<Name>,
    /// Aggregators that it has not had there before.
    pub new: BTreeSet<Name>,
    /// Producers that it no longer has there.
    pub dropped: NameSet,
}

impl From<Situation> for Assumed {
    fn from(situation: Situation) -> Assumed {
        let none = BTreeSet::new;
        Assumed { situation, lost: none(), gone: none(), new: none(), dropped: NameSet::default() }
    }
}

impl Assumed {
    /// Assumes that an aggregator is drained, if it is one of this group.
    pub fn drain(&mut self, aggregator: &Name) {
        for candidate in self.situation.candidates.iter_mut().filter(|candidate| candidate.name == *aggregator) {
            candidate.is_drained = true;
        }
    }

    pub fn forecast(&self) -> Forecast {
        let then = self.settled();
        let state = |candidate: &Candidate| match candidate {
            Candidate { name, .. } if self.gone.contains(name) => State::Gone,
            Candidate { name, is_up, .. } if !is_up || self.lost.contains(name) => State::Down,
            Candidate { is_paused: true, .. } => State::Paused,
            Candidate { is_drained: true, .. } => State::Drained,
            Candidate { name, .. } if self.new.contains(name) => State::New,
            Candidate { is_schedulable: false, .. } => State::Returning,
            Candidate { .. } => State::Up,
        };
        let states: Vec<State> = self.situation.candidates.iter().map(state).collect();
        let state_of = |number: Option<u16>| number.and_then(|number| states.get(usize::from(number))).copied();
        let mut moves: BTreeMap<(Option<u16>, u16, Why), NameSet> = BTreeMap::new();
        let mut uncollected = NameSet::default();
        let homes = self.situation.units.iter().map(|unit| unit.home).chain(std::iter::repeat(None));
        for (((name, from), (_, after)), home) in owners(&self.situation).zip(owners(&then)).zip(homes) {
            let Some(to) = after.filter(|to| then.candidates.get(usize::from(*to)).is_some_and(|each| each.is_up))
            else {
                uncollected.insert(name.clone());
                continue;
            };
            if from == Some(to) {
                continue;
            }
            let why = match state_of(from) {
                None => Why::New,
                Some(State::Gone) => Why::Gone,
                Some(State::Down) => Why::Down,
                Some(State::Drained) => Why::Drained,
                Some(_) if home == Some(to) => Why::Home,
                Some(_) => Why::Balance,
            };
            moves.entry((from, to, why)).or_default().insert(name.clone());
        }
        let moves = moves.into_iter().filter_map(|((from, to, why), producers)| {
            let from = self.situation.name_of(from).cloned();
            Some(Move { from, to: self.situation.name_of(Some(to))?.clone(), why, producers })
        });
        let before = loads(&self.situation);
        let aggregators = self.situation.candidates.iter().zip(states).zip(before.into_iter().zip(loads(&then)));
        Forecast {
            producers: owners(&self.situation).count(),
            is_weighed: self.situation.is_weighed,
            aggregators: aggregators
                .map(|((candidate, state), (before, after))| AggregatorForecast {
                    name: candidate.name.clone(),
                    state,
                    before,
                    after,
                })
                .collect(),
            moves: moves.collect(),
            dropped: self.dropped.clone(),
            uncollected,
            above_best_percent: then.above_best_percent(),
        }
    }

    /// The group when everything has moved. The controller plans it twice: at once, and when aggregators that have just
    /// come back may be given work and those that have left the configuration have handed over theirs.
    fn settled(&self) -> Situation {
        let mut then = self.situation.clone();
        for candidate in then.candidates.iter_mut().filter(|candidate| self.lost.contains(&candidate.name)) {
            candidate.is_up = false;
        }
        then.take(&then.place());
        let loads = loads(&then);
        for (candidate, load) in then.candidates.iter_mut().zip(loads) {
            candidate.is_schedulable = true;
            candidate.is_disconnected = false;
            if self.gone.contains(&candidate.name) && load.producers == 0 {
                (candidate.is_up, candidate.capacity_percent) = (false, 0);
            }
        }
        then.take(&then.place());
        then
    }
}

/// All producers of a group with their aggregators; those that have advertised themselves come last.
fn owners(situation: &Situation) -> impl Iterator<Item = (&Name, Option<u16>)> {
    let configured = situation.producers.iter().zip(situation.units.iter().map(|unit| unit.owner));
    configured.chain(situation.advertised.iter().map(|(name, advertised)| (name, advertised.owner)))
}

/// The load of each aggregator: nothing if it is down. The weight of advertised producers is not known.
fn loads(situation: &Situation) -> Vec<Collected> {
    let mut loads = vec![Collected::default(); situation.candidates.len()];
    let weights = situation.units.iter().map(|unit| unit.weight).chain(std::iter::repeat(Weight::default()));
    for ((_, owner), weight) in owners(situation).zip(weights) {
        let is_up = |owner: &usize| situation.candidates.get(*owner).is_some_and(|candidate| candidate.is_up);
        if let Some(load) = owner.map(usize::from).filter(is_up).and_then(|owner| loads.get_mut(owner)) {
            load.producers += 1;
            load.weight = [load.weight, weight].into_iter().sum();
        }
    }
    loads
}

impl Forecast {
    /// How many producers would be collected by another aggregator than now.
    pub fn moving(&self) -> usize {
        self.moves.iter().filter(|moved| moved.from.is_some()).map(|moved| moved.producers.len()).sum()
    }
}
