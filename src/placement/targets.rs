//! Chooses the aggregator to which a daemon advertises itself in a generated file.

use std::collections::BTreeSet;

use super::Aggregator;
use super::reach::settle_within;
use super::sticky::{Bin, Item, Purpose};

/// Returns one aggregator for each daemon that advertises itself without maestro, out of the daemon's `targets`.
///
/// `held` is the number of other producers that each aggregator collects.
pub(crate) fn choose_targets(
    targets: &[&BTreeSet<u16>],
    aggregators: &[Aggregator],
    held: &[usize],
) -> Vec<Option<u16>> {
    // If no other aggregator can collect, one with zero capacity is better than none.
    let least = u32::from(!aggregators.iter().any(Aggregator::may_collect));
    let bin = |(each, held): (&Aggregator, &usize)| Bin {
        capacity: each.capacity_percent.max(least).into(),
        load: *held as f64,
    };
    let bins: Vec<Bin> = aggregators.iter().zip(held).map(bin).collect();
    let items = vec![Item { weight: 1, at: None, preferred: None }; targets.len()];
    settle_within(&items, &targets.iter().copied().map(Some).collect::<Vec<_>>(), &bins, None, Purpose::Guests)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn loads(held: &[usize], owners: &[Option<u16>]) -> Vec<usize> {
        let mut loads = held.to_vec();
        owners.iter().flatten().for_each(|owner| loads[usize::from(*owner)] += 1);
        loads
    }

    #[test]
    fn daemons_fill_their_targets_in_blocks_and_by_capacity() {
        let all = BTreeSet::from([0, 1, 2]);
        let mut three = vec![Aggregator::of(100, true); 3];
        assert_eq!(choose_targets(&[&all; 8], &three, &[0; 3]), [0, 0, 0, 1, 1, 1, 2, 2].map(Some));
        assert_eq!(loads(&[4, 0, 0], &choose_targets(&[&all; 8], &three, &[4, 0, 0])), [4, 4, 4]);
        three[1].capacity_percent = 200;
        assert_eq!(loads(&[0; 3], &choose_targets(&[&all; 12], &three, &[0; 3])), [3, 6, 3]);
    }
}
