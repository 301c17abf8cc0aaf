daemons:
  - names: &nodes node-[1-4]
    hosts: 127.12.0.[1-4]
    endpoints: [ { ports: 10001, maestro_comm: true } ]
    default_auth: none  # any user can control these daemons. At a site, give each endpoint `auth: munge`
    environment: { LDMS_COMPONENT_ID: "[1-4]" }
  - names: &first agg-[1-2]
    hosts: 127.12.1.[1-2]
    endpoints: [ { ports: 10101, maestro_comm: true } ]
    default_auth: none
  - names: top
    hosts: 127.12.2.1
    endpoints: [ { ports: 10201, maestro_comm: true } ]
    default_auth: none

aggregators:
  - daemons: *first
    peers: [ { daemons: *nodes, updaters: [ { interval: 1s } ] } ]
  - daemons: top
    peers: [ { daemons: *first, updaters: [ { interval: 1s } ] } ]

samplers:
  - daemons: *nodes
    plugins: [ meminfo ]

plugins:
  meminfo:
    interval: 1s
  csv:
    plugin: store_csv
    config: { path: /tmp/ldms }

stores:
  meminfo:
    daemons: top
    plugin: csv
    container: small
    schema: meminfo
    flush: 1us  # write each row at once. With many nodes, use half the interval
