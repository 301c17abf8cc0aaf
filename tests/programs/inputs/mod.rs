//! How the programs handle unusual input.

mod data_loss;
mod import;
mod sizes;
mod warnings;
mod yaml_parser;

/// A valid cluster configuration without warnings.
const CLUSTER: &str = "\
daemons:
  - names: &nodes node-[1-4]
    hosts: host-[1-4]
    endpoints: [ { ports: 411, maestro_comm: true, auth: munge } ]
    environment:
      RACK: r1
  - { names: agg, hosts: agg, endpoints: [ { ports: 412, maestro_comm: true, auth: munge } ] }
aggregators:
  - { daemons: agg, peers: [ { daemons: *nodes, updaters: [ { interval: 1s } ] } ] }
samplers:
  - { daemons: *nodes, plugins: [ meminfo ] }
plugins:
  meminfo: { interval: 1s }
  csv: { plugin: store_csv, config: { path: /data } }
stores:
  memory: { daemons: agg, plugin: csv, container: site, schema: meminfo }
";
