//! Example-based tests of the placement rules.

use super::*;

fn numbers(owners: &[Option<u16>]) -> Vec<u16> {
    owners.iter().map(|owner| owner.unwrap()).collect()
}

#[test]
fn initial_placement_keeps_neighbours_together() {
    let cluster = Cluster::of_equals(8, 3);
    assert_eq!(numbers(&cluster.owners()), [0, 0, 0, 1, 1, 1, 2, 2]);
    assert_eq!(cluster.homes(), cluster.owners());
    assert_eq!(
        place(&cluster.units, &[], Tolerance::default()).owners,
        cluster.owners(),
        "without aggregators nothing moves"
    );
}

#[test]
fn new_aggregator_changes_nothing_until_it_is_up() {
    let mut cluster = Cluster::of_equals(100, 4);
    let before = cluster.owners();
    cluster.aggregators.push(Aggregator::of(100, false));
    cluster.place();
    assert_eq!(cluster.owners(), before);
    assert_eq!(cluster.turn(4, true), 20);
}

#[test]
fn units_fail_over_to_their_standbys() {
    let mut cluster = Cluster::of_equals(9, 4);
    for (unit, standby) in cluster.units.iter_mut().zip([3, 2, 1]) {
        unit.standby = Some(standby);
    }
    cluster.turn(0, false);
    assert_eq!(numbers(&cluster.owners()[..3]), [3, 2, 1]);
}

#[test]
fn weight_changes_move_nothing_within_the_tolerance_and_little_beyond_it() {
    let weights: Vec<u64> = (0..400).map(|number| 10_000 + number).collect();
    let mut cluster = Cluster::of(&weights, &[100; 4]);
    cluster.place();
    let mut of_first: Vec<usize> = (0..400).filter(|unit| cluster.units[*unit].home == Some(0)).collect();
    let half = of_first.split_off(of_first.len() / 2);
    for unit in of_first {
        cluster.units[unit].weight.0 += 1_000;
    }
    assert_eq!(cluster.place(), 0);
    for unit in half {
        cluster.units[unit].weight.0 += 5_000;
    }
    let excess = cluster.loads()[0] - cluster.bound();
    let moved = cluster.place() as u64;
    assert!(moved > 0 && moved * 10_000 <= excess + 20_000, "{moved} for {excess}");
    let heaviest = cluster.loads().into_iter().max().unwrap();
    assert!(heaviest * 100 <= cluster.bound() * 102);
}

#[test]
fn maximum_weights_are_distributed_like_others() {
    let mut cluster = Cluster::of(&[u64::MAX, u64::MAX, u64::MAX, 1], &[100; 3]);
    cluster.place();
    cluster.stand_by();
    let mut of_heavy = numbers(&cluster.owners()[..3]);
    of_heavy.sort_unstable();
    assert_eq!(of_heavy, [0, 1, 2]);
    cluster.turn(0, false);
    assert_eq!(cluster.turn(0, true), 1 + usize::from(cluster.units[3].home == Some(0)));
}

#[test]
fn units_without_homes_stay_with_their_owners() {
    for weights in [vec![50; 8], vec![50, 51, 50, 51, 50, 51, 50, 51]] {
        let mut cluster = Cluster::of(&weights, &[100; 3]);
        let owners = [1, 2, 0, 2, 1, 0, 0, 2].map(Some);
        for (unit, owner) in cluster.units.iter_mut().zip(owners) {
            unit.owner = owner;
        }
        cluster.place();
        assert_eq!((cluster.owners(), cluster.homes()), (owners.to_vec(), owners.to_vec()));
    }
}

/// The states are recorded from release 0.2.0, which placed by other rules.
#[test]
fn placement_of_an_earlier_release_is_kept() {
    let blocks = |units: usize, aggregators: usize| -> Vec<usize> {
        let sizes = (0..aggregators).map(|number| units / aggregators + usize::from(number < units % aggregators));
        sizes.enumerate().flat_map(|(number, size)| vec![number; size]).collect()
    };
    for (units, aggregators) in [(8, 3), (1_000, 7), (12, 4), (3, 5)] {
        let homes = blocks(units, aggregators);
        stays(&vec![1; units], &homes, &homes, &vec![true; aggregators]);
    }
    let homes = [2, 2, 1, 0, 1];
    stays(&[4_995_673, 3_988_352, 2_842_798, 4_469_420, 4_898_732], &homes, &homes, &[true; 3]);
    // Six of 28 nodes have ten times the data.
    let homes = [1, 5, 5, 1, 5, 5, 5, 5, 1, 3, 0, 4, 3, 5, 2, 4, 1, 4, 5, 5, 0, 5, 5, 5, 0, 5, 1, 1];
    let weights = [
        29_185, 31_002, 40_825, 28_642, 32_724, 34_287, 20_551, 34_826, 410_214, 460_695, 496_513, 401_401, 226_938,
        226_980, 426_666, 225_062, 30_628, 29_126, 38_048, 35_719, 33_704, 23_930, 33_023, 30_633, 33_565, 30_864,
        22_498, 34_259,
    ];
    stays(&weights, &homes, &homes, &[true; 6]);
    // The second aggregator is down, and the one with the heaviest unit collects its units.
    stays(
        &[3_511, 3_248, 2_545, 1_168, 3_115, 504, 1_321, 1_362, 1_100, 3_558, 113_997],
        &[2, 3, 3, 3, 1, 3, 1, 1, 3, 2, 0],
        &[2, 3, 3, 3, 0, 3, 0, 0, 3, 2, 0],
        &[true, false, true, true],
    );
}

/// Asserts that nothing moves with these homes and owners, even if the homes are forgotten.
fn stays(weights: &[u64], homes: &[usize], owners: &[usize], is_usable: &[bool]) {
    let mut cluster = Cluster::of(weights, &vec![100; is_usable.len()]);
    for (aggregator, is_usable) in cluster.aggregators.iter_mut().zip(is_usable) {
        aggregator.is_usable = *is_usable;
    }
    for (unit, (home, owner)) in cluster.units.iter_mut().zip(homes.iter().zip(owners)) {
        (unit.home, unit.owner) = (Some(*home as u16), Some(*owner as u16));
    }
    let before = cluster.owners();
    assert_eq!(cluster.place(), 0, "{weights:?} at {homes:?}");
    if homes == owners {
        cluster.units.iter_mut().for_each(|unit| unit.home = None);
        cluster.place();
        assert_eq!(cluster.owners(), before, "{weights:?} at {homes:?}");
    }
}

#[test]
fn memory_limits_affect_the_owner_but_never_leave_a_unit_unplaced() {
    let mut cluster = Cluster::of_equals(12, 3);
    cluster.aggregators[1].max_units = Some(5);
    assert_eq!(cluster.turn(0, false), 4);
    assert_eq!(cluster.loads(), [0, 5, 7]);
    cluster.aggregators[2].max_units = Some(5);
    assert_eq!(cluster.turn(2, false), 7);
    assert_eq!(cluster.loads(), [0, 12, 0]);
    cluster.turn(0, true);
    assert_eq!(cluster.loads(), [7, 5, 0]);
    assert_eq!(cluster.turn(2, true), 4);
    assert_eq!(cluster.loads(), [4, 4, 4]);
}
