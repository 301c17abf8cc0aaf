//! Plugins are changed only in ways that they survive. Those that stop or hang are reported, and restarted where that
//! is safe.

mod hung;
mod refusals;
mod reloading;
mod repeated_configs;
mod stopped;
mod withheld;

/// Returns a cluster of one aggregator and one sampler, which runs meminfo and the plugins of these lines of `plugins`.
fn node_with(plugins: &str) -> String {
    let names = plugins.lines().filter_map(|line| line.trim().split(':').next());
    let names: Vec<&str> = names.collect();
    format!(
        "
daemons:
  - {{ names: node, hosts: h, endpoints: [ {{ ports: 411, maestro_comm: true }} ] }}
  - {{ names: agg, hosts: a, endpoints: [ {{ ports: 411, maestro_comm: true }} ] }}
aggregators: [ {{ daemons: agg, peers: [ {{ daemons: node, reconnect: 1s, updaters: [ {{ interval: 1s }} ] }} ] }} ]
samplers: [ {{ daemons: node, plugins: [ base, {} ] }} ]
plugins:
  base: {{ plugin: meminfo, interval: 1s }}
  {plugins}
",
        names.join(", ")
    )
}
