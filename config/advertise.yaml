# A cluster whose samplers advertise themselves. Each sampler connects to the aggregators, so the aggregators need no
# list of samplers. This file also shows the older syntax, in which plugins are defined where they are used.

daemons:
  - names: &samplers "node-[1-4]"
    hosts: "127.11.0.[1-4]"
    default_auth: none                # Any user can control these daemons. At a site, give each endpoint `auth: munge`.
    endpoints:
      # An advertising sampler is identified by its host name and port. These samplers share one machine, so each needs
      # its own port. Samplers on separate hosts can all use the same port.
      - { names: &sampler-endpoints "node-[1-4]-sock", ports: "[10001-10004]", xprt: sock, maestro_comm: true }
    environment: { LDMS_COMPONENT_ID: "[1-4]" }
  - names: &aggregators "agg-[1-2]"
    hosts: "127.11.1.[1-2]"
    default_auth: none
    endpoints:
      - { names: &aggregator-endpoints "agg-[1-2]-10101", ports: 10101, xprt: sock, maestro_comm: true }
    environment: { STORE: "nodes-[1-2]" }

aggregators:
  - daemons: *aggregators
    prdcr_listen:
      - name: samplers                # The name of the listener
        # regex: node-.*              # Accept only samplers whose host name matches
        # ip: 10.0.0.0/8              # Accept only samplers in this address range
        updaters:
          - { mode: pull, interval: 1s }

samplers:
  - daemons: *samplers
    advertise:
      - names: *sampler-endpoints     # The endpoints that the samplers advertise
        to: *aggregator-endpoints     # The aggregator endpoints that the samplers connect to
    plugins:
      - name: meminfo
        interval: 1s
        offset: 0s
        config:
          - { schema: meminfo, perm: "0644" }
      - name: vmstat
        interval: 1s
        offset: 0s
        config:
          - { schema: vmstat, perm: "0644" }
        # `config` can also be one line of ldmsd options. This example is for samplers on separate hosts:
        # config: "schema=vmstat producer=${HOSTNAME} instance=${HOSTNAME}/vmstat perm=0644"

stores:
  - name: meminfo
    daemons: *aggregators
    container: nodes
    schema: meminfo
    flush: 1us                        # Write each row at once. With many nodes, use half the interval.
    # Give each aggregator its own path. A CSV file is corrupted if two aggregators write to it.
    plugin: &csv { name: store_csv, config: { path: "/tmp/${STORE}" } }
  - { name: vmstat, daemons: *aggregators, container: nodes, schema: vmstat, flush: 1us, plugin: *csv }
