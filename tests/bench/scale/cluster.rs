//! Generates the YAML configuration of a simulated cluster of any size.

use std::fmt;
use std::ops::RangeInclusive;
use std::time::Duration;

use maestro::simulation::testbed::LoopbackNetwork;

/// The maximum number of samplers per IP address.
const SAMPLERS_PER_HOST: usize = 250;
/// The target number of file descriptors per simulator process.
const FILES_PER_SIMULATION: usize = 10_000;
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
    /// Whether each sampler advertises itself to all aggregators of its group.
    pub(crate) advertises: bool,
    /// How often plugins sample and aggregators collect.
    pub(crate) interval: Duration,
}

impl fmt::Display for Shape {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kind = if self.advertises { "advertisers" } else { "samplers" };
        write!(f, "{} {kind}, {} aggregators", self.samplers, self.aggregators_text())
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
        let updaters =
            format!("reconnect: 10s, updaters: [ {{ mode: pull, interval: {interval}, offset: {offset} }} ]");
        let peers = |daemons: &str, endpoints: &str| {
            format!(
                "  - {{ daemons: '{daemons}', peers: [ {{ endpoints: '{endpoints}', type: active, {updaters} }} ] }}\n"
            )
        };
        let daemons: String = self.simulations(network).concat();
        let (mut groups, mut samplers) = (String::new(), String::new());
        for index in 0..self.groups {
            let range =
                |count: usize| format!("[{}-{}]", index * count / self.groups + 1, (index + 1) * count / self.groups);
            let aggregators = format!("agg-{}", range(self.aggregators * self.groups));
            let own = format!("sampler-{}", range(self.samplers));
            samplers += &format!("  - daemons: '{own}'\n    plugins: [ meminfo, loadavg ]\n");
            if self.advertises {
                groups +=
                    &format!("  - {{ daemons: '{aggregators}', prdcr_listen: [ {{ name: nodes, {updaters} }} ] }}\n");
                samplers +=
                    &format!("    advertise: [ {{ names: '{own}-ep', to: '{aggregators}-ep', reconnect: 10s }} ]\n");
            } else {
                groups += &peers(&aggregators, &format!("{own}-ep"));
            }
        }
        if self.has_top {
            groups += &peers("top", &format!("agg-[1-{}]-ep", self.aggregators));
        }
        format!(
            "daemons:\n{daemons}aggregators:\n{groups}samplers:\n{samplers}plugins:\n  \
             meminfo: {{ name: meminfo, interval: {}, config: [ {{ schema: meminfo }} ] }}\n  \
             loadavg: {{ name: loadavg, interval: {interval}, config: [ {{ schema: loadavg }} ] }}\n",
            humantime::format_duration(meminfo),
        )
    }

    fn connections_per_sampler(&self) -> usize {
        if self.advertises { self.aggregators } else { 1 }
    }

    /// The number of simulator processes for the aggregators, which need one file descriptor per connection.
    pub(crate) fn aggregator_simulations(&self) -> usize {
        (self.samplers * self.connections_per_sampler()).div_ceil(FILES_PER_SIMULATION).min(self.aggregators)
    }

    /// The index of the simulator process that runs the aggregator with this number.
    pub(crate) fn simulation_of_aggregator(&self, number: usize) -> usize {
        (number * self.aggregator_simulations() - 1) / (self.aggregators * self.groups)
    }

    pub(crate) fn sampler_hosts(&self) -> usize {
        self.samplers.div_ceil(SAMPLERS_PER_HOST)
    }

    /// A sampler also needs file descriptors for its listener, for maestro, and for a handover.
    fn hosts_per_simulation(&self) -> usize {
        (FILES_PER_SIMULATION / SAMPLERS_PER_HOST / (self.connections_per_sampler() + 3)).max(1)
    }

    /// The index of the simulator process that runs the samplers of a host.
    pub(crate) fn simulation_of_host(&self, host: usize) -> usize {
        self.aggregator_simulations() + host / self.hosts_per_simulation()
    }

    /// The numbers of the first and the last sampler of a host. Hosts are counted from 0.
    pub(crate) fn samplers_of_host(&self, host: usize) -> (usize, usize) {
        (host * SAMPLERS_PER_HOST + 1, self.samplers.min((host + 1) * SAMPLERS_PER_HOST))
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
        let hosts: Vec<usize> = (0..self.sampler_hosts()).collect();
        let samplers_of = |host: &usize| {
            let (first, last) = self.samplers_of_host(*host);
            entry(&format!("sampler-[{first}-{last}]"), host + 1, 1..=last + 1 - first)
        };
        simulations.extend(
            hosts.chunks(self.hosts_per_simulation()).map(|hosts| hosts.iter().map(samplers_of).collect::<String>()),
        );
        simulations
    }
}
