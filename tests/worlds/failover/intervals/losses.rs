//! Finds the samples that reached no store, and checks the loss against the guarantees in the manual.

use std::collections::BTreeMap;
use std::ops::Range;

use maestro::util::Name;

use crate::harness::bystanders::is_bystander;
use crate::harness::shape::{Shape, names};
use crate::harness::world::{SECOND_US, World};

impl Shape {
    /// Returns the times of the samples that were due in a period and are in no store, for each sampler.
    pub(super) fn lost(self, world: &World, during_us: Range<u64>) -> BTreeMap<Name, Vec<u64>> {
        self.samples_with_rows(world, during_us, |rows| rows == 0)
    }

    /// Like [`Self::lost`], for the samples that were stored more than once.
    pub(super) fn doubled(self, world: &World, during_us: Range<u64>) -> BTreeMap<Name, Vec<u64>> {
        self.samples_with_rows(world, during_us, |rows| rows > 1)
    }

    fn samples_with_rows(
        self,
        world: &World,
        during_us: Range<u64>,
        is_wanted: impl Fn(usize) -> bool,
    ) -> BTreeMap<Name, Vec<u64>> {
        let samples_of = |node: &Name| {
            let route =
                world.history.routes.iter().rfind(|route| route.sampler == *node && !is_bystander(&route.set)).unwrap();
            let mut rows: BTreeMap<u64, usize> = BTreeMap::new();
            for time_us in world.arrivals(route) {
                *rows.entry(time_us / self.interval_us).or_default() += 1;
            }
            // A later sample has not had the tick of the last level yet.
            let end_us = during_us.end.min(world.now_us() - route.last_offset_us);
            let due = during_us.start.div_ceil(self.interval_us)..end_us.div_ceil(self.interval_us);
            let wanted = due.filter(|sample| is_wanted(rows.get(sample).copied().unwrap_or(0)));
            wanted.map(|sample| sample * self.interval_us).collect()
        };
        names("node", self.nodes).into_iter().map(|node| (node.clone(), samples_of(&node))).collect()
    }

    /// Describes the samplers that have lost more than `allowed` samples in a period.
    pub(super) fn lost_beyond(self, world: &World, during_us: Range<u64>, allowed: u64) -> Vec<String> {
        let beyond = self.lost(world, during_us).into_iter().filter(|(_, lost)| lost.len() as u64 > allowed);
        let describe = |(node, lost): (Name, Vec<u64>)| {
            format!("{node} lost {} samples from {} s on", lost.len(), World::seconds_at(lost[0]))
        };
        beyond.map(describe).collect()
    }

    /// Runs for a while. Describes the samplers that lose more than `allowed` samples from now on.
    pub(super) fn excess_losses(self, world: &mut World, allowed: u64) -> Vec<String> {
        let during_us = world.now_us()..world.now_us() + 15 * SECOND_US + 3 * self.interval_us;
        world.run_until(during_us.end + 5 * SECOND_US);
        self.lost_beyond(world, during_us, allowed)
    }

    /// Returns [`Self::excess_losses`], and the failures of the world's final checks.
    pub(super) fn finish(self, mut world: World, allowed: u64) -> Vec<String> {
        let mut failures = self.excess_losses(&mut world, allowed);
        failures.extend(world.end());
        failures
    }
}
