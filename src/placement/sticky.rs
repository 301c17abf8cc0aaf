//! Implements the placement algorithm: sticky, least-loaded assignment of weighted items to aggregators.
//!
//! An item stays where it is if possible, or else goes to its preferred aggregator. The remaining items go, heaviest
//! first, to the least loaded aggregator. A placed item moves for only two reasons: an empty aggregator gets its part
//! of the load, or the heaviest aggregator exceeds its load in a placement from scratch by more than the tolerance.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use super::Tolerance;

/// Something to be placed: a producer or share that needs a preferred aggregator, or a temporary one while the
/// preferred one is unusable.
#[derive(Debug, Clone, Copy)]
pub(super) struct Item {
    pub(super) weight: u64,
    /// The current aggregator. The item stays there if possible.
    pub(super) at: Option<u16>,
    /// The aggregator to use if the item has no usable current one.
    pub(super) preferred: Option<u16>,
}

/// An aggregator and its load while items are placed.
#[derive(Debug, Clone, Copy)]
pub(super) struct Bin {
    /// The capacity in percent of the default. A bin with capacity 0 takes no items.
    pub(super) capacity: f64,
    pub(super) load: f64,
}

impl Bin {
    pub(super) fn has_capacity(&self) -> bool {
        self.capacity > 0.0
    }

    /// Returns the load relative to the capacity, after adding `more`.
    fn relative_load(&self, more: f64) -> f64 {
        if self.has_capacity() { (self.load + more) / self.capacity } else { 0.0 }
    }
}

/// The purpose of a placement, which determines what may move.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Purpose {
    /// A permanent placement, in which an empty aggregator gets its part of the load.
    Homes,
    /// A temporary placement until the items' preferred aggregators recover.
    Guests,
    /// A contingency placement for an aggregator failure. Running items do not move for it.
    Standbys,
}

/// How strongly an item is bound to its aggregator, weakest first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Affinity {
    /// The item was placed in this run.
    Nothing,
    /// The item is on its preferred aggregator, such as its standby.
    StandingBy,
    /// The item was already on the aggregator.
    Settled,
}

/// The weight and the index of an item.
type WeightedItem = (u64, usize);
/// The move of an item: source, destination and item.
type Shift = (usize, usize, WeightedItem);

/// The target ratio of the heaviest load to the optimum, if the items allow it.
const TARGET_RATIO: f64 = 1.01;
/// How many items of an aggregator are tried for an exchange.
const MAX_EXCHANGE_CANDIDATES: usize = 128;

/// Returns the aggregator of each item. The initial loads of `bins` are fixed. If `band` is `None`, all items have
/// the same weight, and no imbalance is tolerated.
pub(super) fn settle(items: &[Item], bins: &[Bin], band: Option<Tolerance>, purpose: Purpose) -> Vec<Option<u16>> {
    if !bins.iter().any(Bin::has_capacity) {
        return items.iter().map(|item| item.at).collect();
    }
    let mut settling = PlacementRun::of(items, bins);
    let mut rest = Vec::new();
    for (number, item) in items.iter().enumerate() {
        let preferences = [(item.at, Affinity::Settled), (item.preferred, Affinity::StandingBy)];
        let mut preferences = preferences.into_iter().filter_map(|(at, hold)| Some((usize::from(at?), hold)));
        match preferences.find(|(at, _)| bins.get(*at).is_some_and(Bin::has_capacity)) {
            Some(place) => {
                settling.bins[place.0].load += item.weight as f64;
                settling.at[number] = place;
            }
            None => rest.push(number),
        }
    }
    // If all items are new, no aggregator counts as a newcomer (an empty one that is to be filled).
    let newcomers = if rest.len() < items.len() { settling.empty_bins() } else { Vec::new() };
    settling.place(rest);
    if purpose == Purpose::Homes {
        settling.fill_newcomers(&newcomers);
    }
    loop {
        settling.even_out(bins, band, purpose);
        // The next call would treat an aggregator that is still empty as new, so it gets its part of the load now.
        if purpose != Purpose::Homes || !settling.fill_newcomers(&settling.empty_bins()) {
            return settling.at.into_iter().map(|(at, _)| u16::try_from(at).ok()).collect();
        }
    }
}

/// Returns the highest relative load if all items were placed from scratch. That is the best that can be expected.
pub(super) fn heaviest_from_scratch(items: &[Item], bins: &[Bin]) -> f64 {
    let mut settling = PlacementRun::of(items, bins);
    settling.place((0..items.len()).collect());
    settling.heaviest_load()
}

/// A placement in progress.
struct PlacementRun<'a> {
    items: &'a [Item],
    /// The aggregator of each item, and how strongly the item is bound to it.
    at: Vec<(usize, Affinity)>,
    bins: Vec<Bin>,
}

impl<'a> PlacementRun<'a> {
    fn of(items: &'a [Item], bins: &[Bin]) -> PlacementRun<'a> {
        PlacementRun { items, at: vec![(0, Affinity::Nothing); items.len()], bins: bins.to_vec() }
    }

    /// Assigns items, heaviest first, to the least loaded aggregator. Adjacent items of equal weight stay together.
    fn place(&mut self, mut rest: Vec<usize>) {
        if rest.is_empty() {
            return;
        }
        rest.sort_by_key(|number| Reverse(self.items[*number].weight));
        for alike in rest.chunk_by(|one, next| self.items[*one].weight == self.items[*next].weight) {
            let weight = self.items[alike[0]].weight as f64;
            let next = |_: &usize| {
                let lightest = self.lightest_bin(|_| true, weight)?;
                self.bins[lightest].load += weight;
                Some(lightest)
            };
            let mut chosen: Vec<usize> = alike.iter().filter_map(next).collect();
            chosen.sort_unstable();
            alike.iter().zip(chosen).for_each(|(item, at)| self.at[*item].0 = at);
        }
        let goal = self.total().relative_load(0.0) * TARGET_RATIO;
        self.lighten(Affinity::Nothing, goal, Some(goal), &[]);
    }

    /// Returns the eligible aggregator with the lowest relative load after adding `more`.
    fn lightest_bin(&self, may: impl Fn(usize) -> bool, more: f64) -> Option<usize> {
        let takers = (0..self.bins.len()).filter(|number| self.bins[*number].has_capacity() && may(*number));
        takers.min_by(|a, b| self.bins[*a].relative_load(more).total_cmp(&self.bins[*b].relative_load(more)))
    }

    fn heaviest_load(&self) -> f64 {
        self.bins.iter().map(|bin| bin.relative_load(0.0)).fold(0.0, f64::max)
    }

    /// Returns the total capacity and load of all aggregators.
    fn total(&self) -> Bin {
        let sum = |part: fn(&Bin) -> f64| self.bins.iter().map(part).sum();
        Bin { capacity: sum(|each| each.capacity), load: sum(|each| each.load) }
    }

    fn empty_bins(&self) -> Vec<usize> {
        let is_empty = |number: &usize| self.bins[*number].has_capacity() && self.bins[*number].load == 0.0;
        (0..self.bins.len()).filter(is_empty).collect()
    }

    /// Gives empty aggregators an even part of the load, a little from each of the others. Returns whether anything has
    /// moved.
    fn fill_newcomers(&mut self, newcomers: &[usize]) -> bool {
        !newcomers.is_empty() && self.lighten(Affinity::Settled, self.even_share(), None, newcomers)
    }

    /// Returns the relative load of an even distribution, excluding the aggregators that a single item makes heavier.
    fn even_share(&self) -> f64 {
        let mut alone: Vec<Bin> = self.bins.iter().map(|bin| Bin { load: 0.0, ..*bin }).collect();
        for (item, (at, _)) in self.items.iter().zip(&self.at) {
            alone[*at].load = alone[*at].load.max(item.weight as f64);
        }
        alone.sort_by(|a, b| b.relative_load(0.0).total_cmp(&a.relative_load(0.0)));
        let mut others = self.total();
        for heavy in alone {
            if heavy.relative_load(0.0) <= others.relative_load(0.0) {
                break;
            }
            others.load -= heavy.load;
            others.capacity -= heavy.capacity;
        }
        others.relative_load(0.0)
    }

    /// Unloads the heaviest aggregators if they exceed the tolerance. `before` holds the loads without the items.
    fn even_out(&mut self, before: &[Bin], band: Option<Tolerance>, purpose: Purpose) {
        let band = band.map(|band| 1.0 + band.percent as f64 / 100.0);
        let best = match band {
            None => self.lightest_bin(|_| true, 1.0).map_or(0.0, |lightest| self.bins[lightest].relative_load(1.0)),
            // A placement from scratch is slower to compute, and cannot be better than the mean.
            Some(band) if self.heaviest_load() <= self.total().relative_load(0.0) * band => return,
            Some(_) => heaviest_from_scratch(self.items, before),
        };
        for hold in [Affinity::StandingBy, Affinity::Settled] {
            let may_move = hold < Affinity::Settled || purpose != Purpose::Standbys;
            if may_move && self.heaviest_load() > best * band.unwrap_or(1.0) {
                // A swap moves two items, so it is worth only a permanent gain.
                let limit =
                    band.filter(|_| hold == Affinity::Settled && purpose == Purpose::Homes).map(|band| best * band);
                self.lighten(hold, best, limit, &[]);
            }
        }
    }

    /// Moves items off aggregators whose relative load exceeds `goal`, heaviest first, as long as that helps. Only
    /// items bound no more strongly than `hold` move, and only to `newcomers` if there are any. If no single
    /// move helps, items are swapped while the load exceeds `swap_above`. Returns whether any moved.
    fn lighten(&mut self, hold: Affinity, goal: f64, swap_above: Option<f64>, newcomers: &[usize]) -> bool {
        if self.heaviest_load() <= goal {
            return false;
        }
        let mut movable = vec![BTreeSet::new(); self.bins.len()];
        for (number, (item, (at, held_by))) in self.items.iter().zip(&self.at).enumerate() {
            if item.weight > 0 && *held_by <= hold {
                movable[*at].insert((item.weight, number));
            }
        }
        let mut has_moved = false;
        while let Some(shifts) =
            self.find_move(&movable, goal, newcomers).or_else(|| self.find_exchange(&movable, swap_above?))
        {
            has_moved = true;
            for (from, to, item) in shifts {
                movable[from].remove(&item);
                movable[to].insert(item);
                self.bins[from].load -= item.0 as f64;
                self.bins[to].load += item.0 as f64;
                self.at[item.1].0 = to;
            }
        }
        has_moved
    }

    /// Returns the aggregators that exceed `goal` and have movable items, heaviest first. Ties go to the last
    /// aggregator: samplers are most often removed from the end of the hostlist, so this keeps neighbours together.
    fn overloaded_bins(&self, movable: &[BTreeSet<WeightedItem>], goal: f64) -> Vec<usize> {
        let load = |number: &usize| self.bins[*number].relative_load(0.0);
        let mut heavy: Vec<usize> = (0..movable.len()).rev().filter(|number| load(number) > goal).collect();
        heavy.retain(|number| !movable[*number].is_empty());
        heavy.sort_by(|a, b| load(b).total_cmp(&load(a)));
        heavy
    }

    /// Finds a move from the heaviest aggregator to the lightest, or from any heavy one to one of the `newcomers`,
    /// which started empty. A newcomer is filled only up to `goal`.
    fn find_move(&self, movable: &[BTreeSet<WeightedItem>], goal: f64, newcomers: &[usize]) -> Option<Vec<Shift>> {
        // If the heaviest aggregator cannot be unloaded, unloading the others gains nothing.
        let tries = if newcomers.is_empty() { 1 } else { movable.len() };
        self.overloaded_bins(movable, goal).into_iter().take(tries).find_map(|heavy| {
            let may_take = |to: usize| to != heavy && (newcomers.is_empty() || newcomers.contains(&to));
            let light = self.lightest_bin(may_take, movable[heavy].first()?.0 as f64)?;
            let [from, to] = [heavy, light].map(|number| self.bins[number]);
            let room = if newcomers.is_empty() { f64::MAX } else { goal * to.capacity - to.load };
            let helps = |(weight, _): &WeightedItem| {
                *weight as f64 <= room && load_after_move(from, to, *weight as f64) < from.relative_load(0.0)
            };
            let item = items_near_weight(&movable[heavy], weight_to_move(from, to, goal).min(room)).find(helps)?;
            Some(vec![(heavy, light, item)])
        })
    }

    /// Finds a swap of an item of the heaviest aggregator for a lighter item that noticeably reduces its load.
    fn find_exchange(&self, movable: &[BTreeSet<WeightedItem>], goal: f64) -> Option<Vec<Shift>> {
        let heavy = *self.overloaded_bins(movable, goal).first()?;
        let from = self.bins[heavy];
        let exchanges = (0..movable.len()).filter(|light| *light != heavy).flat_map(|light| {
            let to = self.bins[light];
            movable[heavy].iter().rev().take(MAX_EXCHANGE_CANDIDATES).flat_map(move |given| {
                let taken = items_near_weight(&movable[light], given.0 as f64 - weight_to_move(from, to, goal));
                taken.map(move |taken| {
                    let heavier = load_after_move(from, to, given.0 as f64 - taken.0 as f64);
                    (heavier.max(goal), [(heavy, light, *given), (light, heavy, taken)])
                })
            })
        });
        let (heavier, shifts) = exchanges.min_by(|a, b| a.0.total_cmp(&b.0))?;
        (heavier < from.relative_load(0.0) * 0.999).then(|| shifts.to_vec())
    }
}

/// Returns the higher relative load of two aggregators after `weight` has moved from one to the other.
fn load_after_move(from: Bin, to: Bin, weight: f64) -> f64 {
    from.relative_load(-weight).max(to.relative_load(weight))
}

/// Returns the weight to move so that `from` reaches `goal` or both relative loads are equal, whichever is less.
fn weight_to_move(from: Bin, to: Bin, goal: f64) -> f64 {
    let even = (from.load * to.capacity - to.load * from.capacity) / (from.capacity + to.capacity);
    even.min(from.load - goal * from.capacity)
}

/// Returns the heaviest item of at most `weight`, followed by the next heavier item.
fn items_near_weight(items: &BTreeSet<WeightedItem>, weight: f64) -> impl Iterator<Item = WeightedItem> {
    let weight = weight.max(0.0) as u64;
    let below = items.range(..=(weight, usize::MAX)).next_back();
    below.into_iter().chain(items.range((weight.saturating_add(1), 0)..).next()).copied()
}
