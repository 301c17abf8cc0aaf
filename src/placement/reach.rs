//! Places producers that only some aggregators of their group can collect.
//!
//! An aggregator connects to a configured producer itself. It can collect an advertised producer only if the daemon has
//! connected to it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::Tolerance;
use super::sticky::{Bin, Item, Purpose, settle};

/// Items with different reaches make room for each other in rounds. Two or three are usually enough.
const MAX_ROUNDS: usize = 32;

/// The aggregators, by index, that can collect an advertised producer.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Reach {
    /// The aggregators to which the daemon advertises itself. One of them is the producer's preferred aggregator.
    pub targets: Arc<BTreeSet<u16>>,
    /// The aggregators that can collect the producer now.
    pub connected_to: Arc<BTreeSet<u16>>,
}

impl Reach {
    pub fn new(targets: BTreeSet<u16>, connected_to: BTreeSet<u16>) -> Reach {
        Reach { targets: Arc::new(targets), connected_to: Arc::new(connected_to) }
    }
}

/// Like [`settle`], but keeps each item within its `allowed` aggregators, where `None` allows all. An item stays where
/// it is if none of them has capacity.
pub(super) fn settle_within(
    items: &[Item],
    allowed: &[Option<&BTreeSet<u16>>],
    bins: &[Bin],
    band: Option<Tolerance>,
    purpose: Purpose,
) -> Vec<Option<u16>> {
    let usable: BTreeSet<u16> = (0..).zip(bins).filter(|(_, bin)| bin.has_capacity()).map(|(at, _)| at).collect();
    let restriction = |item: usize| allowed[item].filter(|allowed| !usable.is_subset(allowed));
    if (0..items.len()).all(|item| restriction(item).is_none()) {
        return settle(items, bins, band, purpose);
    }
    let mut alike: BTreeMap<Option<&BTreeSet<u16>>, Vec<usize>> = BTreeMap::new();
    let mut places = Vec::with_capacity(items.len());
    for (number, item) in items.iter().enumerate() {
        let allowed = restriction(number);
        alike.entry(allowed).or_default().push(number);
        places.push(item.at.filter(|at| usable.contains(at) && allowed.is_none_or(|allowed| allowed.contains(at))));
    }
    for _ in 0..MAX_ROUNDS {
        let before = places.clone();
        for (allowed, numbers) in &alike {
            let own: Vec<Item> =
                numbers.iter().map(|number| Item { at: places[*number].take(), ..items[*number] }).collect();
            let mut bins = bins.to_vec();
            for (_, bin) in (0..).zip(&mut bins).filter(|(at, _)| allowed.is_some_and(|allowed| !allowed.contains(at)))
            {
                bin.capacity = 0.0;
            }
            for (other, at) in items.iter().zip(&places) {
                if let Some(at) = at {
                    bins[usize::from(*at)].load += other.weight as f64;
                }
            }
            for (number, at) in numbers.iter().zip(settle(&own, &bins, band, purpose)) {
                places[*number] = at;
            }
        }
        if places == before {
            break;
        }
    }
    places.into_iter().zip(items).map(|(at, item)| at.or(item.at)).collect()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::placement::balance::place_within;
    use crate::placement::{Aggregator, Unit, Weight};

    #[test]
    fn producer_returns_to_its_preferred_aggregator_once_it_is_connected_there() {
        let units = [0, 1].map(|home| Unit { weight: Weight::unit(), home: Some(home), owner: Some(1), standby: None });
        let owners = |connected_to: &[u16]| {
            let reach = Reach::new([0, 1].into(), connected_to.iter().copied().collect());
            let placement =
                place_within(&units, &[Some(&reach); 2], &[Aggregator::of(100, true); 2], Tolerance::default());
            assert_eq!(placement.homes, [Some(0), Some(1)]);
            placement.owners
        };
        assert_eq!(owners(&[1]), [Some(1), Some(1)]);
        assert_eq!(owners(&[0, 1]), [Some(0), Some(1)]);
    }

    proptest! {
        #[test]
        fn placement_stays_within_reach_and_is_stable(
            producers in proptest::collection::vec((proptest::collection::btree_set(0u16..4, 1..5), 1u64..4), 0..30),
        ) {
            let reaches: Vec<Reach> =
                producers.iter().map(|(targets, _)| Reach::new(targets.clone(), targets.clone())).collect();
            let reaches: Vec<Option<&Reach>> = reaches.iter().map(Some).collect();
            let mut units: Vec<Unit> =
                producers.iter().map(|(_, bytes)| Unit { weight: Weight::of(*bytes, 1), ..Unit::default() }).collect();
            let aggregators = [Aggregator::of(100, true); 4];
            let placement = place_within(&units, &reaches, &aggregators, Tolerance::default());
            prop_assert_eq!(&placement.homes, &placement.owners);
            for ((unit, owner), (targets, _)) in units.iter_mut().zip(&placement.owners).zip(&producers) {
                prop_assert!(owner.is_some_and(|owner| targets.contains(&owner)));
                (unit.home, unit.owner) = (*owner, *owner);
            }
            prop_assert_eq!(place_within(&units, &reaches, &aggregators, Tolerance::default()), placement);
        }
    }

    #[test]
    fn producers_with_a_choice_make_room_for_those_without() {
        let only_first = Reach::new([0].into(), [0].into());
        let reaches = [Some(&only_first), Some(&only_first), None, None];
        let units = reaches.map(|_| Unit { weight: Weight::unit(), ..Unit::default() });
        let placement = place_within(&units, &reaches, &[Aggregator::of(100, true); 2], Tolerance::default());
        assert_eq!(placement.owners, [0, 0, 1, 1].map(Some));
    }
}
