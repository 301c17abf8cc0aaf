//! A planned move under an `auto` updater does not wait for the next sample of a slow plugin.

use std::collections::BTreeSet;

use maestro::ldmsd::LdmsVersion;

use crate::harness::clusters::read;
use crate::harness::seeds::run_seeds;
use crate::harness::shape::{SHAPE, Shape};
use crate::harness::variants::{Variant, use_variants};
use crate::harness::world::{SECOND_US, World};

const SLOW_US: u64 = 120 * SECOND_US;

#[test]
fn drain_takes_seconds_and_doubles_at_most_one_slow_row() {
    use_variants(&[Variant::Peers, Variant::Advertise]);
    run_seeds(&Vec::from_iter(0..9), |seed| {
        let (levels, drained) = [(1, "top-1"), (2, "top-1"), (2, "agg-1")][seed as usize % 3];
        let phase_s = [5, 116, 119][seed as usize / 3 % 3];
        let shape = Shape { tops: 2, levels, is_auto: true, interval_us: 2 * SECOND_US, ..SHAPE };
        let yaml = shape.yaml().replace("[ meminfo ]", "[ meminfo, { name: vmstat, interval: 2m } ]").replace(
            "stores: {",
            "stores: { vmstat: { daemons: 'top-[1-2]', plugin: store_csv, container: c, schema: vmstat },",
        );
        let mut world = World::new(seed, [LdmsVersion::V45, LdmsVersion::V44][usize::from(seed % 4 == 3)], read(&yaml));
        world.start_maestro();
        let since_us = (world.now_us() + 3 * SLOW_US).next_multiple_of(SLOW_US);
        world.run_until(since_us + phase_s * SECOND_US);
        world.drain(&drained.into());
        world.run_for(12 * SECOND_US);
        let mut failures =
            Vec::from_iter(world.sets_on(&drained.into()).iter().map(|set| format!("{set} has not moved")));

        world.run_until(since_us + 4 * SLOW_US);
        for (set, policies) in &world.history.rows {
            let (interval_us, may_double) = if set.ends_with("vmstat") { (SLOW_US, 1) } else { (shape.interval_us, 0) };
            let rows = policies.values().flatten().filter(|at_us| (since_us..since_us + 3 * SLOW_US).contains(at_us));
            let samples = BTreeSet::from_iter(rows.clone()).len();
            let (lost, doubled) = ((3 * SLOW_US / interval_us) as usize - samples, rows.count() - samples);
            if lost > 0 || doubled > may_double {
                failures.push(format!("{set} has lost {lost} rows, and doubled {doubled}"));
            }
        }
        assert_eq!(world.history.rows.len(), 2 * shape.nodes);
        failures.extend(world.end());
        failures
    });
}
