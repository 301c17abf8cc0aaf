//! Decides which aggregator collects which unit. A unit is a producer, or a share of one.
//!
//! Each unit has a *home*, the aggregator where it belongs. Homes alone decide how much each aggregator carries in the
//! long run, and whether an aggregator is up has no influence on them. So a loss moves only the units of the lost
//! aggregator, and its return brings back exactly the placement from before. While its home is away, a unit is a
//! *guest* elsewhere.
//!
//! Homes and guests are placed by the same rule, [`super::settling`]. Placement is a pure function of numbers: the same
//! numbers give the same placement, and a second call moves nothing.

mod memory;

use super::settling::{self, Carrier, Item, Purpose, settle};
use super::{Band, Weight};

/// A producer, or a share of one: collected by exactly one aggregator.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Unit {
    /// The cost of collecting it; [`Weight::unit`] for all units where only their number counts. Units that weigh
    /// nothing may all end on one aggregator, so a producer whose sets are not known yet had better get the average
    /// weight of the others.
    pub weight: Weight,
    /// Where it belongs when no aggregator is away. `None` if the unit is new, or if its home has been forgotten. A
    /// unit with an owner but no home then belongs to its owner, as far as the balance allows.
    pub home: Option<u16>,
    /// The aggregator that collects it now.
    pub owner: Option<u16>,
    /// Where it stands by: the preferred place when its owner is lost.
    pub standby: Option<u16>,
}

impl Unit {
    /// The aggregators where its metric sets take room.
    fn places(&self) -> impl Iterator<Item = u16> + use<> {
        self.owner.into_iter().chain(self.standby.filter(|standby| self.owner != Some(*standby)))
    }
}

/// An aggregator, as far as placement is concerned. Units name it by its number.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Aggregator {
    /// How much it takes, in hundredths of an even share: 100 is usual, 0 takes nothing.
    pub capacity_percent: u32,
    /// Whether it may collect now: no aggregator of its group is more ready.
    pub is_usable: bool,
    /// Whether its units stay although it is not usable.
    pub keeps_units: bool,
    /// How many units its memory has room for; `None` if that is no question.
    pub most_units: Option<u32>,
}

impl Aggregator {
    /// One with memory for everything.
    pub fn of(capacity_percent: u32, is_usable: bool) -> Aggregator {
        Aggregator { capacity_percent, is_usable, keeps_units: false, most_units: None }
    }

    pub(super) fn may_collect(&self) -> bool {
        self.is_usable && self.capacity_percent > 0
    }

    /// What it takes now, while it carries nothing yet.
    fn carrier(&self) -> Carrier {
        Carrier { capacity: if self.is_usable { self.capacity_percent.into() } else { 0.0 }, load: 0.0 }
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Placement {
    /// For each unit, where it belongs from now on: where it did, if no aggregator takes anything.
    pub homes: Vec<Option<u16>>,
    /// For each unit, the aggregator that is to collect it now.
    pub owners: Vec<Option<u16>>,
}

/// Decides where every unit belongs and which aggregator is to collect it now: the same as before if none can.
pub fn place(units: &[Unit], aggregators: &[Aggregator], band: Band) -> Placement {
    let group = Group::of(units, aggregators, band);
    let usable: Vec<Carrier> = aggregators.iter().map(Aggregator::carrier).collect();
    let mut owners = group.owners(usable, Purpose::Guests);
    memory::respect(&mut owners, units, aggregators);
    Placement { homes: group.homes, owners }
}

/// Where each unit stands by: the aggregator that [`place`] would give it to if its owner were lost.
///
/// [`place`] decides otherwise only where guests of earlier losses have to move as well, because the heaviest
/// aggregator would be beyond the band. A unit without a usable owner has no standby, and no unit has one while fewer
/// than two aggregators can collect.
pub fn standbys(units: &[Unit], aggregators: &[Aggregator], band: Band) -> Vec<Option<u16>> {
    let group = Group::of(units, aggregators, band);
    let mut standbys = vec![None; units.len()];
    for (lost, _) in (0..).zip(aggregators).filter(|(_, each)| each.may_collect()) {
        let mut left: Vec<Carrier> = aggregators.iter().map(Aggregator::carrier).collect();
        left[usize::from(lost)].capacity = 0.0;
        let hosts = group.owners(left, Purpose::Standbys);
        for ((standby, unit), host) in standbys.iter_mut().zip(units).zip(hosts) {
            if unit.owner == Some(lost) {
                *standby = host.filter(|host| *host != lost);
            }
        }
    }
    memory::leave_out(&mut standbys, units, aggregators);
    standbys
}

/// What the heaviest of the usable aggregators would carry for each hundred of its capacity if units of these weights
/// were placed anew: the best that can be expected.
pub(super) fn heaviest_anew(weights: impl Iterator<Item = Weight>, aggregators: &[Aggregator]) -> Weight {
    let items: Vec<Item> = weights.map(|weight| Item { weight: weight.0, at: None, preferred: None }).collect();
    let carriers: Vec<Carrier> = aggregators.iter().map(Aggregator::carrier).collect();
    Weight((settling::heaviest_anew(&items, &carriers) * 100.0).round() as u64)
}

/// Returns whether a producer stays with `owner` whatever the balance.
pub(super) fn is_kept(owner: Option<u16>, aggregators: &[Aggregator]) -> bool {
    owner.and_then(|owner| aggregators.get(usize::from(owner))).is_some_and(|owner| owner.keeps_units)
}

/// Units with homes that are decided.
struct Group<'a> {
    units: &'a [Unit],
    aggregators: &'a [Aggregator],
    /// `None` if all units weigh the same. Then each counts one.
    band: Option<Band>,
    homes: Vec<Option<u16>>,
}

impl<'a> Group<'a> {
    fn of(units: &'a [Unit], aggregators: &'a [Aggregator], band: Band) -> Group<'a> {
        let band = units.iter().any(|unit| unit.weight != units[0].weight).then_some(band);
        let mut group = Group { units, aggregators, band, homes: Vec::new() };
        let belongs = |unit: &Unit| Item { weight: group.weight(unit), at: unit.home, preferred: unit.owner };
        let items: Vec<Item> = units.iter().map(belongs).collect();
        let all = aggregators.iter().map(|each| Aggregator { is_usable: true, ..*each }.carrier());
        group.homes = settle(&items, &all.collect::<Vec<_>>(), band, Purpose::Homes);
        group
    }

    fn weight(&self, unit: &Unit) -> u64 {
        if self.band.is_some() { unit.weight.0 } else { 1 }
    }

    /// Who collects each unit if only these aggregators are left: its home, or a host instead.
    fn owners(&self, mut left: Vec<Carrier>, purpose: Purpose) -> Vec<Option<u16>> {
        let (mut owners, mut guests, mut items) = (self.homes.clone(), Vec::new(), Vec::new());
        for ((number, unit), home) in self.units.iter().enumerate().zip(&self.homes) {
            if is_kept(unit.owner, self.aggregators) {
                owners[number] = unit.owner;
                continue;
            }
            let weight = self.weight(unit);
            match home.and_then(|home| left.get_mut(usize::from(home))).filter(|home| home.takes()) {
                Some(home) => home.load += weight as f64,
                None => {
                    guests.push(number);
                    items.push(Item { weight, at: unit.owner, preferred: unit.standby });
                }
            }
        }
        for (guest, host) in guests.into_iter().zip(settle(&items, &left, self.band, purpose)) {
            owners[guest] = host;
        }
        owners
    }
}

#[cfg(test)]
mod tests;
