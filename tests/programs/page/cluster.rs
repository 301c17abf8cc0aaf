//! Synthetic cluster statuses for the web UI tests.

use maestro::config::model::{Cluster, Exemption};
use maestro::config::parse::read_cluster;
use maestro::report::status::{
    Aggregator, Configuration, DaemonState, Down, Exempted, Group, Maestro, Samplers, Status,
};
use maestro::util::{Name, NameSet};

/// Returns the status of a healthy cluster: samplers, first-level aggregators, and `top`, which stores the data.
pub(crate) fn cluster(samplers: usize, aggregators: usize) -> Status {
    let first = (1..=aggregators).map(|n| {
        // Assign contiguous blocks of samplers, as maestro does.
        let until = |n: usize| (n * samplers).div_ceil(aggregators);
        aggregator(format!("agg-{n}"), names("sampler", until(n - 1) + 1..=until(n)))
    });
    let top = aggregator("top".to_owned(), names("agg", 1..=aggregators));
    Status {
        cluster: "orion".to_owned(),
        at_ms: 1_800_000_000_000,
        maestros: vec![Maestro {
            name: "maestro-1".into(),
            is_alive: true,
            leads: true,
            suspended: None,
            silent: None,
        }],
        configuration: Configuration { daemons: samplers + aggregators + 1, ..Configuration::default() },
        groups: vec![
            group(&format!("agg-[1-{aggregators}]"), 1, samplers, first.collect(), NameSet::default()),
            group("top", 2, aggregators, vec![top], ["memory".into()].into_iter().collect()),
        ],
        samplers: Samplers { up: names("sampler", 1..=samplers), ..Samplers::default() },
        ..Status::default()
    }
}

/// Returns the configuration that matches [`cluster`]. The node grid and the node table need one.
pub(crate) fn configuration(samplers: usize, aggregators: usize) -> Cluster {
    let yaml = format!(
        r#"
daemons:
  - names: &samplers "sampler-[1-{samplers}]"
    hosts: "sampler-[1-{samplers}]"
    endpoints: [ {{ names: *samplers, ports: 10001, maestro_comm: true }} ]
  - names: &first "agg-[1-{aggregators}]"
    hosts: "agg-[1-{aggregators}]"
    endpoints: [ {{ names: *first, ports: 10001, maestro_comm: true }} ]
  - {{ names: top, hosts: top, endpoints: [ {{ ports: 10001, maestro_comm: true }} ] }}
aggregators:
  - {{ daemons: *first, peers: [ {{ daemons: *samplers, updaters: [ {{ interval: 1s }} ] }} ] }}
  - {{ daemons: top, peers: [ {{ daemons: *first, updaters: [ {{ interval: 1s }} ] }} ] }}
"#
    );
    let (cluster, diagnostics) = read_cluster("orion.yaml", &yaml);
    cluster.unwrap_or_else(|| panic!("{diagnostics:?}"))
}

/// Returns a drain or a pause of one daemon.
pub(crate) fn exempted(daemon: &str, since_ms: u64) -> Exempted {
    let terms = Exemption { since_ms: Some(since_ms), ..Exemption::default() };
    Exempted { daemons: [Name::from(daemon)].into_iter().collect(), terms }
}

fn group(name: &str, level: u32, producers: usize, aggregators: Vec<Aggregator>, stores: NameSet) -> Group {
    Group { producers, stores, ..Group::new(Name::from(name), level, aggregators) }
}

fn aggregator(name: String, producers: NameSet) -> Aggregator {
    Aggregator { sets: producers.len(), producers, ..Aggregator::new(name.into(), DaemonState::Up) }
}

/// Returns `STEM-N` for each number.
pub(crate) fn names(stem: &str, numbers: impl Iterator<Item = usize>) -> NameSet {
    numbers.map(|n| Name::from(format!("{stem}-{n}"))).collect()
}

pub(crate) fn down(reason: &str) -> DaemonState {
    DaemonState::Down { reason: reason.into() }
}

/// Samplers that are down.
pub(crate) fn samplers_down(daemons: NameSet) -> Down {
    Down { reason: "connection refused".into(), since_ms: 1_800_000_000_000, is_older: false, daemons }
}
