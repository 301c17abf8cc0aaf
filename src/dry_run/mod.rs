//! Predicts which aggregator would collect which producers if aggregators were drained or failed, or if another
//! configuration were loaded.
//!
//! The prediction uses the same placement function and input as a running maestro, and changes nothing.

mod configured;
pub mod impact;
mod move_losses;

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;

pub use configured::configured;

pub use self::move_losses::MoveLosses;
use crate::placement::{Candidate, PlacementInput, Unit, Weight};
use crate::util::serde_hostlist;
use crate::util::{Name, NameSet};

/// The predicted placement of one aggregator group.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Forecast {
    /// The number of producers in the group. Each share (subset of the metric sets) of a split producer counts as one.
    pub producers: usize,
    /// Whether the group is balanced by the weight of the metric sets, instead of by the number of producers.
    pub is_weighed: bool,
    pub aggregators: Vec<AggregatorForecast>,
    /// The producers that would move to another aggregator.
    pub moves: Vec<Move>,
    /// Producers that the configuration no longer has in the group.
    #[serde(with = "serde_hostlist")]
    pub dropped: NameSet,
    #[serde(with = "serde_hostlist")]
    pub uncollected: NameSet,
    /// Producers that would move to an aggregator from which some of their metric sets reach no store.
    #[serde(with = "serde_hostlist", skip_serializing_if = "serde_hostlist::is_empty")]
    pub unstored: NameSet,
    /// How much more the heaviest aggregator would carry than with the best placement.
    pub above_best_percent: u64,
    /// `None` if the intervals are unknown.
    #[serde(skip)]
    pub losses: Option<MoveLosses>,
}

#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct AggregatorForecast {
    pub name: Name,
    pub state: State,
    pub before: Collected,
    pub after: Collected,
}

/// The load of one aggregator.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Collected {
    pub producers: usize,
    /// The total weight of the producers, in groups that are balanced by weight.
    pub weight: Weight,
}

/// The state of an aggregator in a forecast.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum State {
    Up,
    /// The aggregator has recovered, and gets its producers back in a few seconds.
    Returning,
    /// The aggregator is new in the configuration, and is assumed to be up.
    New,
    /// The aggregator is up, but should have no producers.
    Drained,
    /// The aggregator is up and keeps its producers, but gets no more.
    Paused,
    Down,
    /// The configuration has removed the aggregator from the group.
    Gone,
}

/// Producers that would move between the same two aggregators for the same reason.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Move {
    /// The current aggregator of the producers, if any.
    pub from: Option<Name>,
    pub to: Name,
    pub why: MoveReason,
    #[serde(with = "serde_hostlist")]
    pub producers: NameSet,
}

/// The reason why producers move.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum MoveReason {
    /// The current aggregator is down. The producers miss samples for about a second.
    Down,
    /// The current aggregator is drained.
    Drained,
    /// The configuration has removed the current aggregator from the group.
    Gone,
    /// The producers return to their preferred aggregator, which was down.
    Home,
    /// The move balances the load.
    Balance,
    /// No aggregator collects the producers yet.
    New,
}

/// A what-if scenario for one group: its placement input, and the assumed changes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Scenario {
    pub situation: PlacementInput,
    /// Aggregators that are assumed to fail.
    pub lost: BTreeSet<Name>,
    /// Aggregators that the configuration no longer has in the group.
    pub gone: BTreeSet<Name>,
    /// Aggregators that the configuration adds to the group.
    pub new: BTreeSet<Name>,
    /// Producers that the configuration removes from the group.
    pub dropped: NameSet,
}

impl From<PlacementInput> for Scenario {
    fn from(situation: PlacementInput) -> Scenario {
        let none = BTreeSet::new;
        Scenario { situation, lost: none(), gone: none(), new: none(), dropped: NameSet::default() }
    }
}

impl Scenario {
    /// Assumes that an aggregator is drained, if it belongs to this group.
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
        let mut moves: BTreeMap<(Option<u16>, u16, MoveReason), NameSet> = BTreeMap::new();
        let mut uncollected = NameSet::default();
        let mut unstored = NameSet::default();
        let homes = self.situation.units.iter().map(|unit| unit.home);
        for (((name, from), (_, after)), home) in owners(&self.situation).zip(owners(&then)).zip(homes) {
            let Some(to) = after.filter(|to| then.candidates.get(usize::from(*to)).is_some_and(|each| each.is_up))
            else {
                uncollected.insert(name.clone());
                continue;
            };
            if from == Some(to) {
                continue;
            }
            if then.candidates[usize::from(to)].unstored.contains(name) {
                unstored.insert(name.clone());
            }
            let why = match state_of(from) {
                None => MoveReason::New,
                Some(State::Gone) => MoveReason::Gone,
                Some(State::Down) => MoveReason::Down,
                Some(State::Drained) => MoveReason::Drained,
                Some(_) if home == Some(to) => MoveReason::Home,
                Some(_) => MoveReason::Balance,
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
            unstored,
            above_best_percent: then.above_best_percent(),
            losses: self.situation.pace.map(MoveLosses::from),
        }
    }

    /// Returns the group after all moves. Like the controller, it plans twice: immediately, and again once recovered
    /// aggregators may get producers and removed aggregators have handed over theirs.
    fn settled(&self) -> PlacementInput {
        let mut then = self.situation.clone();
        for candidate in then.candidates.iter_mut().filter(|candidate| self.lost.contains(&candidate.name)) {
            candidate.is_up = false;
        }
        then.apply(&then.place());
        // Daemons connect to an aggregator again after it has restarted, or has stopped their producers.
        then.advertised.values_mut().for_each(|reach| reach.connected_to.clone_from(&reach.targets));
        let loads = loads(&then);
        for (candidate, load) in then.candidates.iter_mut().zip(loads) {
            candidate.is_schedulable = true;
            candidate.is_disconnected = false;
            if self.gone.contains(&candidate.name) && load.producers == 0 {
                candidate.is_up = false;
                candidate.capacity_percent = 0;
            }
        }
        then.apply(&then.place());
        then
    }
}

/// Returns all producers of a group with their aggregators.
fn owners(situation: &PlacementInput) -> impl Iterator<Item = (&Name, Option<u16>)> {
    situation.producers.iter().zip(situation.units.iter().map(|unit| unit.owner))
}

/// Returns the load of each aggregator, which is zero if it is down.
fn loads(situation: &PlacementInput) -> Vec<Collected> {
    let mut loads = vec![Collected::default(); situation.candidates.len()];
    for &Unit { owner, weight, .. } in &situation.units {
        let is_up = |owner: &usize| situation.candidates.get(*owner).is_some_and(|candidate| candidate.is_up);
        if let Some(load) = owner.map(usize::from).filter(is_up).and_then(|owner| loads.get_mut(owner)) {
            load.producers += 1;
            load.weight = [load.weight, weight].into_iter().sum();
        }
    }
    loads
}

impl Forecast {
    /// Returns how many producers would move from one aggregator to another.
    pub(crate) fn moving(&self) -> usize {
        self.moves.iter().filter(|moved| moved.from.is_some()).map(|moved| moved.producers.len()).sum()
    }
}
