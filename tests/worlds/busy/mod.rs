//! Daemons that take time for their work, and the default offsets that leave them that time.

mod batched_reports;
mod heavy_samplers;
mod large_site;
pub(crate) mod moves;
mod offsets;
mod silences;
pub(crate) mod slow_daemons;
mod stalls;
pub(crate) mod starts;
mod starved_maestro;
mod temporary_updaters;
mod troubled_stores;

use std::collections::BTreeMap;

use maestro::config::model::Cluster;
use maestro::report::catalog::daemons::AggregatorDown;
use maestro::report::status::Verdict;
use maestro::util::Interval;

use crate::harness::clusters::{edited, read};
use crate::harness::shape::Shape;
use crate::harness::world::{SECOND_US, World};

/// Writes the offsets that maestro 0.5.0 chooses into the cluster of a `Shape`.
fn with_narrow_offsets(mut cluster: Cluster) -> Cluster {
    for (group, level) in cluster.groups.values_mut().zip(1..) {
        group.updaters[0].offset = Some(Interval::from_us(level * 150_000));
    }
    cluster
}

pub(crate) fn with_many_sets(shape: Shape, sets_per_node: usize) -> Cluster {
    let plugin = format!("meminfo: {{ config: {{ num_sets: {sets_per_node} }}, interval");
    read(&edited(&shape.yaml(), &[("meminfo: { interval", &plugin)]))
}

/// Returns how many rows each sample time has.
fn rows_by_tick(world: &World) -> BTreeMap<u64, usize> {
    let mut rows = BTreeMap::new();
    for row in &world.network.rows {
        *rows.entry(row.sampled_us).or_default() += 1;
    }
    rows
}

impl World {
    /// Runs for `us`, and returns the distinct summaries of the status while it was critical.
    fn watch_for_alarms(&mut self, us: u64) -> Vec<String> {
        let mut alarms = Vec::new();
        for _ in 0..us / SECOND_US {
            self.run_for(SECOND_US);
            let (verdict, sentence) = self.verdict();
            if verdict == Verdict::Critical && !alarms.contains(&sentence) {
                alarms.push(sentence);
            }
        }
        alarms
    }

    /// Returns the events since `since_us` that report an aggregator as down or unreachable.
    fn reported_down(&self, since_us: u64) -> Vec<String> {
        let events = self.history.events.iter().filter(|(at_us, _)| *at_us >= since_us).map(|(_, event)| event);
        let down = events.filter(|event| event.code == AggregatorDown::CODE && !event.is_resolved);
        down.map(|event| event.line()).collect()
    }

    /// Returns the samples since `since_us` that do not have exactly one row.
    pub(crate) fn inexact_samples(&self, since_us: u64) -> Vec<String> {
        [self.samples_missing(since_us), self.samples_doubled(since_us)].concat()
    }

    /// Returns the events since `since_us` that report a loss, whether it is counted or unknown.
    fn reported_losses_since(&self, since_us: u64) -> Vec<String> {
        let events = self.history.events.iter().filter(|(at_us, _)| *at_us >= since_us).map(|(_, event)| event);
        events.filter(|event| event.gap.is_some() || event.is_loss_unknown).map(|event| event.line()).collect()
    }

    /// Runs until `phase_us` after a multiple of `interval_us`.
    fn run_to_phase(&mut self, interval_us: u64, phase_us: u64) {
        self.run_until((self.now_us() + 1 - phase_us).next_multiple_of(interval_us) + phase_us);
    }
}
