//! Draws the time that aggregators need for each metric set. High costs let a few sets stand for tens of thousands.
//!
//! A cost is no fault, and excuses nothing. With the default offsets, each level finishes its tick in time, even if one
//! aggregator has all sets.

use std::collections::BTreeMap;

use maestro::simulation::daemon::SetCosts;
use maestro::util::Name;

use super::seeds::Dice;
use super::shape::{Shape, names};
use super::world::{SECOND_US, World};

pub(crate) type Costs = BTreeMap<Name, SetCosts>;

/// Draws costs for all aggregators. The storing level takes up to a third of the interval for a tick, and any other
/// level up to 8%.
pub(crate) fn draw_costs(dice: &mut Dice, shape: Shape, sets: usize) -> Costs {
    let mut up_to = |all_sets_us: u64| dice.roll(0..all_sets_us / sets as u64);
    let upstream = SetCosts {
        lookup_us: up_to(shape.interval_us / 12),
        fetch_us: up_to(shape.interval_us / 12),
        deletion_us: up_to(shape.interval_us / 12),
        listing_us: up_to(SECOND_US.min(shape.interval_us / 20) / 2),
        ..SetCosts::default()
    };
    let storing = SetCosts { store_us: up_to(shape.interval_us / 4), ..upstream };
    let tops = names("top", shape.tops);
    let costs_of = |name: Name| (name.clone(), if tops.contains(&name) { storing } else { upstream });
    shape.all_aggregators().into_iter().map(costs_of).collect()
}

impl World {
    /// Returns how long an aggregator that has all sets needs for a tick, and for the listings that may precede it.
    pub(super) fn longest_tick_us(&self) -> u64 {
        let per_set_us = self.costs.values().map(|costs| costs.fetch_us + costs.store_us + 2 * costs.listing_us).max();
        per_set_us.unwrap_or(0) * self.history.routes.len() as u64
    }

    pub(crate) fn set_costs(&mut self, costs: &Costs) {
        for (daemon, costs) in costs {
            self.costs.insert(daemon.clone(), *costs);
            self.network.set_costs(&self.hosts[daemon], *costs);
        }
    }
}
