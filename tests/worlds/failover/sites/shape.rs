//! Builds cluster configurations from the settings that vary between sites.

use maestro::simulation::daemon::LdmsVersion;
use maestro::util::Name;

use crate::harness::clusters::read;
use crate::harness::world::{MS_US, SECOND_US, World};

const VERSIONS: [LdmsVersion; 3] = [LdmsVersion::Main, LdmsVersion::V45, LdmsVersion::V44];

/// Samplers `node-N`, a group of aggregators `agg-N`, and a group of storing aggregators `top-N` downstream.
#[derive(Debug, Clone, Copy)]
pub(super) struct Shape {
    pub(super) nodes: usize,
    pub(super) aggregators: usize,
    pub(super) tops: usize,
    /// The interval of the samplers and of all updaters.
    pub(super) interval_us: u64,
    pub(super) reconnect_s: u64,
    /// The samplers advertise themselves, instead of being listed under `peers`.
    pub(super) advertises: bool,
}

pub(super) const SHAPE: Shape =
    Shape { nodes: 6, aggregators: 3, tops: 1, interval_us: 20 * SECOND_US, reconnect_s: 1, advertises: false };

impl Shape {
    pub(super) fn yaml(self) -> String {
        let Shape { nodes, aggregators, tops, interval_us, reconnect_s, advertises } = self;
        let interval = format!("interval: {}ms", interval_us / MS_US);
        let reconnect = format!("reconnect: {reconnect_s}s");
        let peers =
            |daemons: &str| format!("peers: [ {{ daemons: {daemons}, {reconnect}, updaters: [ {{ {interval} }} ] }} ]");
        let daemons = |names: &str| {
            format!("{{ names: {names}, hosts: {names}, endpoints: [ {{ ports: 411, maestro_comm: true }} ] }}")
        };
        let nodes = format!("'node-[1-{nodes}]'");
        let aggregators = format!("'agg-[1-{aggregators}]'");
        let tops = format!("'top-[1-{tops}]'");
        let (collection, advertise) = if advertises {
            (
                format!("prdcr_listen: [ {{ name: nodes, updaters: [ {{ {interval} }} ] }} ]"),
                format!(", advertise: [ {{ names: {nodes}, hosts: {aggregators}, port: 411, {reconnect} }} ]"),
            )
        } else {
            (peers(&nodes), String::new())
        };
        format!(
            "
daemons: [ {}, {}, {} ]
aggregators:
  - {{ daemons: {aggregators}, {collection} }}
  - {{ daemons: {tops}, {} }}
samplers: [ {{ daemons: {nodes}, plugins: [ meminfo ]{advertise} }} ]
plugins: {{ meminfo: {{ {interval} }}, store_csv: {{ config: {{ path: /data }} }} }}
stores: {{ meminfo: {{ daemons: {tops}, plugin: store_csv, container: c, schema: meminfo }} }}
",
            daemons(&nodes),
            daemons(&aggregators),
            daemons(&tops),
            peers(&aggregators),
        )
    }

    /// Creates a world, with the LDMS version that follows from the seed.
    pub(super) fn world(self, seed: u64) -> World {
        World::new(seed, VERSIONS[seed as usize % 3], read(&self.yaml()))
    }

    /// Starts maestro, and runs until `phase_us` after a sample that has been stored.
    pub(super) fn settle(self, world: &mut World, phase_us: u64) {
        if !world.is_maestro_up() {
            world.start_maestro();
        }
        world.run_for(20 * SECOND_US + self.interval_us);
        world.run_until(world.now_us().next_multiple_of(self.interval_us) + phase_us);
    }
}

/// Returns the names `PREFIX-1` to `PREFIX-COUNT`.
pub(super) fn names(prefix: &str, count: usize) -> Vec<Name> {
    (1..=count).map(|number| Name::from(format!("{prefix}-{number}"))).collect()
}
