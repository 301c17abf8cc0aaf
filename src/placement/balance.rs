//! Decides which aggregator collects which unit. A unit is a producer, or a share: a subset of a producer's metric
//! sets.
//!
//! Each unit has a *home*, its preferred aggregator. Homes alone determine the long-term load of each aggregator, and
//! do not depend on which aggregators are up. A failure therefore moves only the units of the failed aggregator, and
//! its recovery restores exactly the previous placement. While its home is down, a unit is a *guest* on another
//! aggregator.
//!
//! Homes and guests are placed by the same algorithm, [`super::sticky`]. Placement is a pure function: the same input
//! gives the same placement, and a second call moves nothing.

mod memory;

use super::reach::settle_within;
use super::sticky::{self, Bin, Item, Purpose};
use super::{Reach, Tolerance, Weight};

/// What exactly one aggregator collects: a producer, or a share (a subset of a producer's metric sets).
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Unit {
    /// The cost of collecting the unit; [`Weight::unit`] when balancing by count. Units of zero weight may all end up
    /// on one aggregator, so a producer whose sets are not yet known should get the average weight of the others.
    pub weight: Weight,
    /// The preferred aggregator. `None` if the unit is new or its home was forgotten. A unit with an owner but no home
    /// gets its owner as its home, as far as the balance allows.
    pub home: Option<u16>,
    /// The aggregator that currently collects the unit.
    pub owner: Option<u16>,
    /// The aggregator that holds a standby connection, and is preferred if the owner fails.
    pub standby: Option<u16>,
}

impl Unit {
    /// Returns the aggregators on which the unit's metric sets use memory.
    fn places(&self) -> impl Iterator<Item = u16> + use<> {
        self.owner.into_iter().chain(self.standby.filter(|standby| self.owner != Some(*standby)))
    }
}

/// The properties of an aggregator that matter for placement. Units refer to aggregators by index.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Aggregator {
    /// The relative capacity, in percent of an even split. 100 is the default, and 0 means no units.
    pub capacity_percent: u32,
    /// Whether the aggregator may collect now, because no other member of its group is more ready.
    pub is_usable: bool,
    /// Whether the aggregator keeps the producers that it collects even though it is not usable.
    pub keeps_units: bool,
    /// How many [`Unit`]s fit into the aggregator's memory; `None` if memory is no constraint.
    pub max_units: Option<u32>,
}

impl Aggregator {
    /// Creates an aggregator without a memory limit.
    pub fn of(capacity_percent: u32, is_usable: bool) -> Aggregator {
        Aggregator { capacity_percent, is_usable, keeps_units: false, max_units: None }
    }

    pub(super) fn may_collect(&self) -> bool {
        self.is_usable && self.capacity_percent > 0
    }

    /// Returns an empty bin with the aggregator's current capacity.
    fn bin(&self) -> Bin {
        Bin { capacity: if self.is_usable { self.capacity_percent.into() } else { 0.0 }, load: 0.0 }
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Placement {
    /// The new home (preferred aggregator) of each [`Unit`]. Unchanged if no aggregator has capacity.
    pub homes: Vec<Option<u16>>,
    /// The aggregator that should now collect each unit.
    pub owners: Vec<Option<u16>>,
}

/// Decides the home (preferred aggregator) and the owner (collecting aggregator) of every [`Unit`]. The owners are
/// unchanged if no aggregator can collect.
pub fn place(units: &[Unit], aggregators: &[Aggregator], band: Tolerance) -> Placement {
    place_within(units, &vec![None; units.len()], aggregators, band)
}

/// Like [`place`], for units that may each have a limited reach.
pub(super) fn place_within(
    units: &[Unit],
    reaches: &[Option<&Reach>],
    aggregators: &[Aggregator],
    band: Tolerance,
) -> Placement {
    let group = Group::of(units, reaches, aggregators, band);
    let usable: Vec<Bin> = aggregators.iter().map(Aggregator::bin).collect();
    let balanced = group.owners(usable, Purpose::Guests);
    let mut owners = balanced.clone();
    memory::enforce_limits(&mut owners, units, aggregators);
    for (number, owner) in owners.iter_mut().enumerate().filter(|(number, owner)| !group.can_collect(**owner, *number))
    {
        *owner = balanced[number];
    }
    Placement { homes: group.homes, owners }
}

/// Returns the standby of each unit: the aggregator that [`place`] would choose if the unit's owner failed.
///
/// [`place`] decides differently only if units that earlier failures displaced must move too, because the heaviest
/// aggregator would exceed the tolerance. A unit without a usable owner has no standby, and no unit has one while fewer
/// than two aggregators can collect.
pub fn standbys(units: &[Unit], aggregators: &[Aggregator], band: Tolerance) -> Vec<Option<u16>> {
    let reaches = vec![None; units.len()];
    let group = Group::of(units, &reaches, aggregators, band);
    let mut standbys = vec![None; units.len()];
    for (lost, _) in (0..).zip(aggregators).filter(|(_, each)| each.may_collect()) {
        let mut left: Vec<Bin> = aggregators.iter().map(Aggregator::bin).collect();
        left[usize::from(lost)].capacity = 0.0;
        let hosts = group.owners(left, Purpose::Standbys);
        for ((standby, unit), host) in standbys.iter_mut().zip(units).zip(hosts) {
            if unit.owner == Some(lost) {
                *standby = host.filter(|host| *host != lost);
            }
        }
    }
    memory::drop_excess_standbys(&mut standbys, units, aggregators);
    standbys
}

/// Returns the load of the heaviest usable aggregator, scaled to a capacity of 100%, if units of these weights were
/// placed from scratch. That is the best that can be expected.
pub(super) fn heaviest_from_scratch(weights: impl Iterator<Item = Weight>, aggregators: &[Aggregator]) -> Weight {
    let items: Vec<Item> = weights.map(|weight| Item { weight: weight.0, at: None, preferred: None }).collect();
    let bins: Vec<Bin> = aggregators.iter().map(Aggregator::bin).collect();
    Weight((sticky::heaviest_from_scratch(&items, &bins) * 100.0).round() as u64)
}

/// Returns whether a producer stays with `owner` whatever the balance.
fn is_kept(owner: Option<u16>, aggregators: &[Aggregator]) -> bool {
    owner.and_then(|owner| aggregators.get(usize::from(owner))).is_some_and(|owner| owner.keeps_units)
}

/// The units of a group after their homes (preferred aggregators) have been decided.
struct Group<'a> {
    units: &'a [Unit],
    reaches: &'a [Option<&'a Reach>],
    aggregators: &'a [Aggregator],
    /// `None` if all units have the same weight, in which case each counts as 1.
    band: Option<Tolerance>,
    homes: Vec<Option<u16>>,
}

impl<'a> Group<'a> {
    fn of(
        units: &'a [Unit],
        reaches: &'a [Option<&'a Reach>],
        aggregators: &'a [Aggregator],
        band: Tolerance,
    ) -> Group<'a> {
        // Weights that are still unknown are equal, too. Counting them would undo an earlier balance by weight.
        let keeps_homes = band == Tolerance::NO_BALANCING && units.iter().any(|unit| unit.home.is_some());
        let band = (keeps_homes || units.iter().any(|unit| unit.weight != units[0].weight)).then_some(band);
        let mut group = Group { units, reaches, aggregators, band, homes: Vec::new() };
        let belongs = |unit: &Unit| Item { weight: group.weight(unit), at: unit.home, preferred: unit.owner };
        let items: Vec<Item> = units.iter().map(belongs).collect();
        let all = aggregators.iter().map(|each| Aggregator { is_usable: true, ..*each }.bin());
        let targets: Vec<_> = reaches.iter().map(|reach| reach.map(|reach| &*reach.targets)).collect();
        group.homes = settle_within(&items, &targets, &all.collect::<Vec<_>>(), band, Purpose::Homes);
        group
    }

    fn can_collect(&self, aggregator: Option<u16>, unit: usize) -> bool {
        self.reaches[unit].zip(aggregator).is_none_or(|(reach, aggregator)| reach.connected_to.contains(&aggregator))
    }

    fn weight(&self, unit: &Unit) -> u64 {
        if self.band.is_some() { unit.weight.0 } else { 1 }
    }

    /// Returns the owner of each unit, given the capacities in `left`: the unit's preferred aggregator, or else a
    /// temporary one.
    fn owners(&self, mut left: Vec<Bin>, purpose: Purpose) -> Vec<Option<u16>> {
        let mut owners = self.homes.clone();
        let mut guests = Vec::new();
        let mut items = Vec::new();
        for ((number, unit), home) in self.units.iter().enumerate().zip(&self.homes) {
            if is_kept(unit.owner, self.aggregators) {
                owners[number] = unit.owner;
                continue;
            }
            let weight = self.weight(unit);
            let home = home.filter(|home| self.can_collect(Some(*home), number));
            match home.and_then(|home| left.get_mut(usize::from(home))).filter(|home| home.has_capacity()) {
                Some(home) => home.load += weight as f64,
                None => {
                    guests.push(number);
                    items.push(Item { weight, at: unit.owner, preferred: unit.standby });
                }
            }
        }
        let connected: Vec<_> =
            guests.iter().map(|guest| self.reaches[*guest].map(|reach| &*reach.connected_to)).collect();
        for (guest, host) in guests.into_iter().zip(settle_within(&items, &connected, &left, self.band, purpose)) {
            owners[guest] = host;
        }
        owners
    }
}

#[cfg(test)]
mod tests;
