//! Computes an initial placement by count: contiguous blocks of items, in natural sort order.

use std::collections::{BTreeMap, BTreeSet};

use super::{Aggregator, Tolerance, Unit, Weight, place};
use crate::util::Name;

/// Returns the holder (aggregator) of each item (producer). Holders get contiguous blocks in the order given, and
/// earlier holders get the remainder (8 over 3 → {1,2,3} {4,5,6} {7,8}). Without holders, nothing is placed.
pub fn blocks(items: &[Name], holders: &[Name]) -> BTreeMap<Name, Name> {
    blocks_by_capacity(items, holders, |_| Aggregator::of(100, true))
}

/// Like [`blocks`], but only the holders in `usable` get items. The blocks of the others are spread evenly.
pub(crate) fn blocks_among(items: &[Name], holders: &[Name], usable: &BTreeSet<Name>) -> BTreeMap<Name, Name> {
    blocks_by_capacity(items, holders, |holder| Aggregator::of(100, usable.contains(holder)))
}

/// Like [`blocks`], but `aggregator` returns the capacity of each holder and whether it is usable.
pub(crate) fn blocks_by_capacity(
    items: &[Name],
    holders: &[Name],
    aggregator: impl Fn(&Name) -> Aggregator,
) -> BTreeMap<Name, Name> {
    let units = vec![Unit { weight: Weight::unit(), ..Unit::default() }; items.len()];
    let placement = place(&units, &holders.iter().map(aggregator).collect::<Vec<_>>(), Tolerance::default());
    let placed = items.iter().zip(placement.owners);
    placed.filter_map(|(item, owner)| Some((item.clone(), holders.get(usize::from(owner?))?.clone()))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(prefix: &str, count: usize) -> Vec<Name> {
        (1..=count).map(|number| Name::from(format!("{prefix}-{number}"))).collect()
    }

    fn sizes(placed: &BTreeMap<Name, Name>) -> Vec<String> {
        let mut held: BTreeMap<&Name, Vec<&str>> = BTreeMap::new();
        placed.iter().for_each(|(item, holder)| held.entry(holder).or_default().push(item));
        held.into_iter().map(|(holder, items)| format!("{holder}: {}", items.join(" "))).collect()
    }

    #[test]
    fn eight_over_three_form_blocks_in_counting_order() {
        assert_eq!(
            sizes(&blocks(&names("p", 8), &names("a", 3))),
            ["a-1: p-1 p-2 p-3", "a-2: p-4 p-5 p-6", "a-3: p-7 p-8"]
        );
        assert_eq!(blocks(&names("p", 12), &names("a", 2))[&Name::from("p-10")], "a-2");
        assert_eq!(blocks(&names("p", 3), &[]), BTreeMap::new());
    }

    #[test]
    fn block_of_an_unusable_holder_is_spread_and_nothing_else_moves() {
        let usable = ["a-1", "a-3"].map(Name::from).into();
        let placed = blocks_among(&names("p", 8), &names("a", 3), &usable);
        let all = blocks(&names("p", 8), &names("a", 3));
        assert!(all.iter().all(|(item, holder)| *holder == "a-2" || placed[item] == *holder));
        assert!(placed.values().all(|holder| usable.contains(holder)));
    }
}
