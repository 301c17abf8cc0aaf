//! Finds the samples that reached no store, and checks the loss against the guarantees in the manual.

use std::collections::BTreeMap;
use std::ops::Range;

use maestro::util::Name;

use crate::harness::shape::{Shape, names};
use crate::harness::world::{MS_US, SECOND_US, World};

/// After a failure in this first part of an interval, maestro cannot know whether the storing tick has completed.
pub(super) const TICKS_US: u64 = 750 * MS_US;

/// Permits the loss of some samples of each affected sampler.
#[derive(Debug, Clone)]
pub(super) struct Allowance {
    /// The only sampler that is affected; `None` for all.
    pub(super) node: Option<Name>,
    /// When the samples were due.
    pub(super) during_us: Range<u64>,
    pub(super) samples: u64,
}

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
            let route = world.history.routes.iter().rfind(|route| route.sampler == *node).unwrap();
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

    /// Describes the lost samples of a period that no allowance covers.
    pub(super) fn unexcused(self, world: &World, during_us: Range<u64>, allowances: &[Allowance]) -> Vec<String> {
        let mut failures = Vec::new();
        for (node, mut lost) in self.lost(world, during_us) {
            let total = lost.len();
            let mut own: Vec<&Allowance> =
                allowances.iter().filter(|each| each.node.as_ref().is_none_or(|only| *only == node)).collect();
            own.sort_by_key(|allowance| (allowance.samples != u64::MAX, allowance.during_us.end));
            for allowance in own {
                let covered = lost.extract_if(.., |time_us| allowance.during_us.contains(time_us));
                covered.take(allowance.samples as usize).for_each(drop);
            }
            if let (Some(first), Some(last)) = (lost.first(), lost.last()) {
                let (excess, first, last) = (lost.len(), World::seconds_at(*first), World::seconds_at(*last));
                failures.push(format!("{node} lost {total} samples, {excess} too many: {first}..{last}"));
            }
        }
        failures
    }

    /// Runs for a while. Describes the samplers that lose more than `allowed` samples from now on.
    pub(super) fn excess_losses(self, world: &mut World, allowed: u64) -> Vec<String> {
        let during_us = world.now_us()..world.now_us() + 15 * SECOND_US + 3 * self.interval_us;
        world.run_until(during_us.end + 5 * SECOND_US);
        self.unexcused(world, during_us.clone(), &[Allowance { node: None, during_us, samples: allowed }])
    }

    /// Returns [`Self::excess_losses`], and the failures of the world's final checks.
    pub(super) fn finish(self, mut world: World, allowed: u64) -> Vec<String> {
        let mut failures = self.excess_losses(&mut world, allowed);
        failures.extend(world.end());
        failures
    }
}
