//! Generates the YAML configuration of a simulated cluster of any size.

use std::fmt;
use std::ops::RangeInclusive;
use std::time::Duration;

use maestro::simulation::testbed::LoopbackNetwork;

/// The maximum number of samplers per IP address.
const SAMPLERS_PER_HOST: usize = 250;
/// The maximum number of hosts per simulator process, which limits its file descriptors.
const HOSTS_PER_SIMULATION: usize = 10;
/// The target number of producers per aggregator simulator process, which limits its file descriptors.
const PRODUCERS_PER_SIMULATION: usize = 10_000;
/// The host number of the aggregators, above the range used by samplers.
const AGGREGATORS_HOST: usize = 251;
const TOP_HOST: usize = 252;

/// The size and topology of a cluster.
#[derive(Debug, Clone)]
pub(crate) struct Shape {
    pub(crate) samplers: usize,
    /// The number of aggregators per group.
    pub(crate) aggregators: usize,
    pub(crate) groups: usize,
    /// Whether a second-level aggregator collects from the first-level aggregators.
    pub(crate) has_top: bool,
    /// How often plugins sample and aggregators collect.
    pub(crate) interval: Duration,
}

impl fmt::Display for Shape {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} samplers, {} aggregators", self.samplers, self.aggregators_text())
    }
}

impl Shape {
    /// Formats the number of groups and of aggregators per group, such as `1 x 64`.
    pub(crate) fn aggregators_text(&self) -> String {
        format!("{} x {}", self.groups, self.aggregators)
    }

    /// The minimum number of samplers per aggregator in a balanced cluster.
    pub(crate) fn fair_share(&self) -> usize {
        self.samplers / self.groups / self.aggregators
    }

    /// The complete configuration with this `meminfo` interval.
    pub(crate) fn yaml(&self, network: &LoopbackNetwork, meminfo: Duration) -> String {
        let interval = humantime::format_duration(self.interval);
        let offset = humantime::format_duration(self.interval / 50);
        let group = |daemons: &str, endpoints: &str| {
            format!(
                "  - daemons: '{daemons}'\n    peers:\n      - endpoints: '{endpoints}'\n        reconnect: 10s\n        \
                 type: active\n        updaters: [ {{ mode: pull, interval: {interval}, offset: {offset} }} ]\n"
            )
        };
        let daemons: String = self.simulations(network).concat();
        let mut groups: String = (0..self.groups)
            .map(|index| {
                let range = |count: usize| {
                    format!("[{}-{}]", index * count / self.groups + 1, (index + 1) * count / self.groups)
                };
                let aggregators = range(self.aggregators * self.groups);
                group(&format!("agg-{aggregators}"), &format!("sampler-{}-ep", range(self.samplers)))
            })
            .collect();
        if self.has_top {
            groups += &group("top", &format!("agg-[1-{}]-ep", self.aggregators));
        }
        format!(
            "daemons:\n{daemons}aggregators:\n{groups}samplers:\n  - {{ daemons: 'sampler-[1-{}]', plugins: [ meminfo, \
             loadavg ] }}\nplugins:\n  meminfo: {{ name: meminfo, interval: {}, config: [ {{ schema: meminfo }} ] }}\n  \
             loadavg: {{ name: loadavg, interval: {interval}, config: [ {{ schema: loadavg }} ] }}\n",
            self.samplers,
            humantime::format_duration(meminfo),
        )
    }

    /// The number of simulator processes for the aggregators, which need one file descriptor per producer.
    pub(crate) fn aggregator_simulations(&self) -> usize {
        self.samplers.div_ceil(PRODUCERS_PER_SIMULATION).min(self.aggregators)
    }

    /// The YAML daemon entries of each simulator process. The processes that run aggregators come first.
    pub(crate) fn simulations(&self, network: &LoopbackNetwork) -> Vec<String> {
        let entry = |names: &str, host: usize, ports: RangeInclusive<usize>| {
            let host = network.address(host.try_into().expect("no more than 62500 samplers"));
            let (first, last) = (20_000 + ports.start(), 20_000 + ports.end());
            format!(
                "  - names: '{names}'\n    hosts: '{host}'\n    endpoints: [ {{ names: '{names}-ep', ports: \
                 '[{first}-{last}]', xprt: sock, maestro_comm: true }} ]\n"
            )
        };
        let (aggregators, parts) = (self.aggregators * self.groups, self.aggregator_simulations());
        let part = |index: usize| (index * aggregators / parts + 1)..=((index + 1) * aggregators / parts);
        let aggregators_of = |ports: RangeInclusive<usize>| {
            entry(&format!("agg-[{}-{}]", ports.start(), ports.end()), AGGREGATORS_HOST, ports)
        };
        let mut simulations: Vec<String> = (0..parts).map(|index| aggregators_of(part(index))).collect();
        if self.has_top {
            simulations[0] += &entry("top", TOP_HOST, 1..=1);
        }
        let hosts: Vec<usize> = (0..self.samplers.div_ceil(SAMPLERS_PER_HOST)).collect();
        let samplers_of = |host: &usize| {
            let (first, last) = (host * SAMPLERS_PER_HOST + 1, self.samplers.min((host + 1) * SAMPLERS_PER_HOST));
            entry(&format!("sampler-[{first}-{last}]"), host + 1, 1..=last + 1 - first)
        };
        simulations
            .extend(hosts.chunks(HOSTS_PER_SIMULATION).map(|hosts| hosts.iter().map(samplers_of).collect::<String>()));
        simulations
    }
}
