//! Builds cluster configurations from the settings that vary between sites.

use maestro::util::Name;
use serde::{Deserialize, Serialize};

use super::clusters::read;
use super::random_worlds::VERSIONS;
use super::world::{MS_US, SECOND_US, World};

/// Samplers `node-N`, a group of aggregators `agg-N`, and a group of storing aggregators `top-N` downstream.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(crate) struct Shape {
    pub(crate) nodes: usize,
    pub(crate) aggregators: usize,
    pub(crate) tops: usize,
    /// With 1, the storing aggregators collect the samplers. With 3, two aggregators `mid-N` come before them.
    pub(crate) levels: usize,
    /// The updaters follow the update hints of the metric sets.
    pub(crate) is_auto: bool,
    /// The interval of the samplers and of all updaters.
    pub(crate) interval_us: u64,
    pub(crate) reconnect_s: u64,
    /// The samplers advertise themselves, instead of being listed under `peers`.
    pub(crate) advertises: bool,
}

pub(crate) const SHAPE: Shape = Shape {
    nodes: 6,
    aggregators: 3,
    tops: 1,
    levels: 2,
    is_auto: false,
    interval_us: 20 * SECOND_US,
    reconnect_s: 1,
    advertises: false,
};

impl Shape {
    pub(crate) fn yaml(self) -> String {
        let Shape { nodes, aggregators, tops, levels, is_auto, interval_us, reconnect_s, advertises } = self;
        let interval = format!("interval: {}ms", interval_us / MS_US);
        let reconnect = format!("reconnect: {reconnect_s}s");
        let updaters = format!("updaters: [ {{ {interval}{} }} ]", if is_auto { ", mode: auto_interval" } else { "" });
        let peers = |daemons: &str| format!("peers: [ {{ daemons: {daemons}, {reconnect}, {updaters} }} ]");
        let daemons = |names: &str| {
            format!("{{ names: {names}, hosts: {names}, endpoints: [ {{ ports: 411, maestro_comm: true }} ] }}")
        };
        let nodes = format!("'node-[1-{nodes}]'");
        let tops = format!("'top-[1-{tops}]'");
        let mut groups = vec![format!("'agg-[1-{aggregators}]'"), "'mid-[1-2]'".to_owned()];
        groups.truncate(levels - 1);
        groups.push(tops.clone());
        let first = &groups[0];
        let (collection, advertise) = if advertises {
            (
                format!("prdcr_listen: [ {{ name: nodes, {updaters} }} ]"),
                format!(", advertise: [ {{ names: {nodes}, hosts: {first}, port: 411, {reconnect} }} ]"),
            )
        } else {
            (peers(&nodes), String::new())
        };
        let all_daemons: Vec<String> = [&nodes].into_iter().chain(&groups).map(|names| daemons(names)).collect();
        let later: Vec<String> =
            groups.windows(2).map(|pair| format!("  - {{ daemons: {}, {} }}", pair[1], peers(&pair[0]))).collect();
        format!(
            "
daemons: [ {} ]
aggregators:
  - {{ daemons: {first}, {collection} }}
{}
samplers: [ {{ daemons: {nodes}, plugins: [ meminfo ]{advertise} }} ]
plugins: {{ meminfo: {{ {interval} }}, store_csv: {{ config: {{ path: /data }} }} }}
stores: {{ meminfo: {{ daemons: {tops}, plugin: store_csv, container: c, schema: meminfo }} }}
",
            all_daemons.join(", "),
            later.join("\n"),
        )
    }

    /// Returns the aggregators of all levels.
    pub(crate) fn all_aggregators(self) -> Vec<Name> {
        let mut levels = vec![names("agg", self.aggregators), names("mid", 2)];
        levels.truncate(self.levels - 1);
        [levels.concat(), names("top", self.tops)].concat()
    }

    /// Creates a world, with the LDMS version that follows from the seed.
    pub(crate) fn world(self, seed: u64) -> World {
        World::new(seed, VERSIONS[seed as usize % 3], read(&self.yaml()))
    }

    /// Starts maestro, and runs until `phase_us` after a sample that has been stored.
    pub(crate) fn settle(self, world: &mut World, phase_us: u64) {
        if !world.is_maestro_up() {
            world.start_maestro();
        }
        world.run_for(20 * SECOND_US + self.interval_us);
        world.run_until(world.now_us().next_multiple_of(self.interval_us) + phase_us);
    }
}

/// Returns the names `PREFIX-1` to `PREFIX-COUNT`.
pub(crate) fn names(prefix: &str, count: usize) -> Vec<Name> {
    (1..=count).map(|number| Name::from(format!("{prefix}-{number}"))).collect()
}
