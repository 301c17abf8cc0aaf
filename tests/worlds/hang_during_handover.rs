//! An aggregator hangs while it is being handed over between two downstream aggregators.

use std::collections::{BTreeMap, BTreeSet};

use maestro::simulation::daemon::Imitation;

use super::clusters::read;
use super::scenarios::name;
use super::seeds::try_all;
use super::world::{MS_US, SECOND_US, World};

const VERSIONS: [Imitation; 3] = [Imitation::Main, Imitation::V45, Imitation::V44];

/// Samplers, a group of aggregators, and a group of storing aggregators downstream.
#[derive(Debug, Clone, Copy)]
struct Shape {
    nodes: usize,
    aggregators: usize,
    tops: usize,
    interval_s: u64,
    reconnect_s: u64,
}

const SHAPE: Shape = Shape { nodes: 6, aggregators: 3, tops: 1, interval_s: 20, reconnect_s: 1 };

impl Shape {
    fn yaml(self) -> String {
        let Shape { nodes, aggregators, tops, interval_s, reconnect_s } = self;
        let collection = format!("reconnect: {reconnect_s}s, updaters: [ {{ interval: {interval_s}s }} ]");
        format!(
            r#"
daemons:
  - {{ names: "node-[1-{nodes}]", hosts: "node-[1-{nodes}]", endpoints: [ {{ ports: 411, maestro_comm: true }} ] }}
  - {{ names: "agg-[1-{aggregators}]", hosts: "agg-[1-{aggregators}]", endpoints: [ {{ ports: 411, maestro_comm: true }} ] }}
  - {{ names: "top-[1-{tops}]", hosts: "top-[1-{tops}]", endpoints: [ {{ ports: 411, maestro_comm: true }} ] }}
aggregators:
  - {{ daemons: "agg-[1-{aggregators}]", peers: [ {{ daemons: "node-[1-{nodes}]", {collection} }} ] }}
  - {{ daemons: "top-[1-{tops}]", peers: [ {{ daemons: "agg-[1-{aggregators}]", {collection} }} ] }}
samplers: [ {{ daemons: "node-[1-{nodes}]", plugins: [ meminfo ] }} ]
plugins: {{ meminfo: {{ interval: {interval_s}s }}, store_csv: {{ config: {{ path: /data }} }} }}
stores: {{ meminfo: {{ daemons: "top-[1-{tops}]", plugin: store_csv, container: c, schema: meminfo }} }}
"#
        )
    }

    fn interval_us(self) -> u64 {
        self.interval_s * SECOND_US
    }

    fn world(self, seed: u64) -> World {
        World::new(seed, VERSIONS[seed as usize % 3], read(&self.yaml()))
    }

    /// Starts maestro, and runs until `phase_us` after a sample that has been stored.
    fn settle(self, world: &mut World, phase_us: u64) {
        if !world.is_maestro_up() {
            world.start_maestro();
        }
        world.run_for(15 * SECOND_US + self.interval_us());
        world.run_until(world.now_us().next_multiple_of(self.interval_us()) + phase_us);
    }

    /// Runs for a while. Describes the sets of which more than `allowed` samples from now on reach no store.
    fn excess_losses(self, world: &mut World, allowed: usize) -> Vec<String> {
        let first = world.now_us().div_ceil(self.interval_us());
        let end = first + 3 + 15 / self.interval_s;
        world.run_until(end * self.interval_us() + SECOND_US);
        let mut stored: BTreeMap<&str, BTreeSet<u64>> = BTreeMap::new();
        for ((_, set), times) in world.history.series.iter().filter(|((host, _), _)| host.starts_with("top")) {
            stored.entry(set).or_default().extend(times.iter().map(|time_us| time_us / self.interval_us()));
        }
        assert_eq!(stored.len(), self.nodes);
        let mut failures = Vec::new();
        for (set, samples) in stored {
            let lost = (first..end).filter(|sample| !samples.contains(sample)).count();
            if lost > allowed {
                failures.push(format!("{set} lost {lost} samples: {self:?}"));
            }
        }
        failures
    }

    /// Returns [`Self::excess_losses`], and the failures of the checks that end a world.
    fn finish(self, mut world: World, allowed: usize) -> Vec<String> {
        let mut failures = self.excess_losses(&mut world, allowed);
        failures.extend(world.end());
        failures
    }
}

fn numbers(count: u64) -> Vec<u64> {
    (0..count).collect()
}

#[test]
fn aggregator_that_hangs_while_it_is_handed_over_costs_no_more_than_another_hang() {
    try_all(&numbers(4), |seed| {
        let shape = Shape { nodes: 4, aggregators: 2, tops: 2, interval_s: 1, ..SHAPE };
        let mut world = shape.world(seed);
        world.kill(&name("top-2"));
        shape.settle(&mut world, 0);
        let before = world.owners();
        world.restart(&name("top-2"));
        while world.owners() == before {
            world.run_for(10 * MS_US);
        }
        let ((_, producer), _) = world.owners().into_iter().find(|(_, owner)| *owner == name("top-2")).unwrap();
        world.run_for(seed * 700 * MS_US);
        world.hang(&name(&producer[.."agg-1".len()]));
        shape.finish(world, 4)
    });
}
