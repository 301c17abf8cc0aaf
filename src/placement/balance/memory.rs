//! Keeps units (producers, or shares of them) off aggregators that lack the memory for them, as long as another
//! aggregator has room.

use super::{Aggregator, Unit};

/// An aggregator sheds units only when it exceeds this percentage of its limit, and then sheds the whole excess. This
/// hysteresis prevents flapping when the estimated limit changes slightly.
const TOLERATED_PERCENT: u64 = 110;

/// Adjusts the planned `owners` to the memory limits. A unit that does not fit stays with its current owner, or else
/// goes to another aggregator with room. If none has room, the unit is still placed, because losing some sets is better
/// than losing all.
pub(super) fn enforce_limits(owners: &mut [Option<u16>], units: &[Unit], aggregators: &[Aggregator]) {
    if !aggregators.iter().any(|each| each.may_collect() && each.max_units.is_some()) {
        return;
    }
    let most = unit_limits(aggregators);
    let mut present = vec![0; most.len()];
    let mut given = vec![0; most.len()];
    for place in units.iter().flat_map(Unit::places) {
        if let Some(present) = present.get_mut(usize::from(place)) {
            *present += 1;
        }
    }
    let mut moving = Vec::new();
    for (unit, (owner, now)) in owners.iter().zip(units).enumerate() {
        let Some(to) = *owner else { continue };
        let number = usize::from(to);
        let is_crowded = present[number] > most[number].saturating_mul(TOLERATED_PERCENT) / 100;
        if now.places().any(|place| place == to) && (given[number] < most[number] || !is_crowded) {
            given[number] += 1;
        } else {
            moving.push((unit, to));
        }
    }
    let may_collect = |number: &u16| aggregators.get(usize::from(*number)).is_some_and(Aggregator::may_collect);
    for (unit, to) in moving {
        let has_room = |number: &u16| given[usize::from(*number)] < most[usize::from(*number)];
        let now = units[unit].owner.filter(may_collect);
        let others = (0..).take(most.len()).filter(may_collect).filter(has_room);
        let part = |number: &u16| {
            (given[usize::from(*number)] + 1) * 1_000_000
                / u64::from(aggregators[usize::from(*number)].capacity_percent)
        };
        let preferences = [Some(to), now, others.min_by_key(part)];
        let chosen = preferences.into_iter().flatten().find(has_room).or(now).unwrap_or(to);
        given[usize::from(chosen)] += 1;
        owners[unit] = Some(chosen);
    }
}

/// Removes the standbys that do not fit into the memory that remains after each aggregator's own units.
pub(super) fn drop_excess_standbys(standbys: &mut [Option<u16>], units: &[Unit], aggregators: &[Aggregator]) {
    let mut room = unit_limits(aggregators);
    for owner in units.iter().filter_map(|unit| unit.owner) {
        if let Some(room) = room.get_mut(usize::from(owner)) {
            *room = room.saturating_sub(1);
        }
    }
    for standby in standbys {
        match standby.and_then(|standby| room.get_mut(usize::from(standby))) {
            Some(0) => *standby = None,
            Some(room) => *room -= 1,
            None => {}
        }
    }
}

fn unit_limits(aggregators: &[Aggregator]) -> Vec<u64> {
    aggregators.iter().map(|aggregator| aggregator.max_units.map_or(u64::MAX, u64::from)).collect()
}
