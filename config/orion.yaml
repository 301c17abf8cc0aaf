# A small LDMS cluster: eight samplers, three first-level aggregators that share them, and one second-level
# aggregator that stores everything.
#
#   orion-[1-8]  ──▶  orion-agg-[1-3]  ──▶  orion-top  ──▶  CSV files
#
# All hosts are loopback addresses, so you can try the whole cluster on one machine. For your own cluster, replace
# them with host names. The daemons have no authentication, so any user can control them. At a site, replace each
# `default_auth: none` with an `auth` on the endpoints, such as `auth: munge`.
#
# Names are hostlists: `orion-[1-8]` is orion-1, orion-2, … orion-8. Names, hosts, ports and endpoints are paired in the
# order in which you write them. Quote a hostlist that appears inside `{ }` or `[ ]`.
# Write durations as `500ms`, `1s`, `1.5s` or `1m`. A number without a unit means microseconds.

# ------------------------------------------------------------------------------------------------------------ daemons
# Every ldmsd and the endpoints that it listens on. `&name` defines a YAML anchor, and `*name` refers to it.
daemons:
  - names: &samplers "orion-[1-8]"
    hosts: "127.10.0.[1-8]"
    default_auth: none
    endpoints:
      - names: &sampler-endpoints "orion-[1-8]-10001"   # The producer names. Must be unique in the cluster.
        ports: 10001                                    # One port for all, or a range such as "[10001-10008]".
        xprt: sock
        maestro_comm: true                              # maestro connects to this endpoint. Requires `sock`.
        # auth:                                         # `auth: munge`, or a mapping:
        #   name: orion                                 # A name of your choice for the authentication domain
        #   plugin: ovis                                # ovis (a shared secret), munge or naive
        #   conf: /etc/ldms/secret                      # For ovis: the file that contains the secret
    environment:                                        # Environment variables of the daemons
      LDMS_COMPONENT_ID: "[1-8]"                        # A hostlist gives each daemon its own value.
    # Any other key is passed to ldmsd as an option. For example:
    # default_quota: 1M

  - names: &first-level "orion-agg-[1-3]"
    hosts: "127.10.1.[1-3]"
    default_auth: none
    endpoints:
      - names: &first-level-endpoints "orion-agg-[1-3]-10101"
        ports: 10101
        xprt: sock
        maestro_comm: true

  - names: &second-level orion-top
    hosts: 127.10.2.1
    default_auth: none
    endpoints:
      - names: orion-top-10201
        ports: 10201
        xprt: sock
        maestro_comm: true

# -------------------------------------------------------------------------------------------------------- aggregators
# Each entry defines a group of aggregators and the producers (`peers`) that they share. If an aggregator fails, the
# rest of its group takes over its producers.
aggregators:
  - daemons: *first-level
    peers:
      - endpoints: *sampler-endpoints
        type: active                 # The aggregator connects to the producer.
        updaters:
          - mode: pull               # pull, auto (use each metric set's own interval), push or onchange
            interval: 1s             # It pulls shortly after the samplers sample, unless you set `offset`.
            # sets:                  # Pull only the matching metric sets. Default: all
            #   - { regex: meminfo, field: schema }
    # subscribe:                     # Streams and messages that the group receives
    #   - { stream: kokkos-perf-data, regex: .* }

  - daemons: *second-level
    peers:
      - endpoints: *first-level-endpoints
        type: active
        updaters:
          - mode: pull
            interval: 1s             # Some samples are skipped if this is longer than the sampling interval.

# ----------------------------------------------------------------------------------------------------------- samplers
# Which plugins run on which samplers. A daemon can appear in several entries.
samplers:
  - daemons: *samplers
    plugins: [ meminfo, loadavg ]    # Names from the `plugins` section

# ------------------------------------------------------------------------------------------------------------ plugins
# Named plugin instances. To use one plugin with different options, list it under several names.
plugins:
  meminfo:
    name: meminfo                    # The plugin library
    interval: 1s
    offset: 0s
    config:                          # Each item becomes one `config` command. maestro adds `producer`,
      - schema: meminfo              # `instance` and `component_id` if you omit them.
        perm: "0644"
  loadavg:
    name: loadavg
    interval: 1s
    offset: 0s
    config:
      - { schema: loadavg, perm: "0644" }
  csv:
    name: store_csv
    config:
      - { path: /tmp/orion/csv }     # Several storing aggregators each need their own, as in advertise.yaml.

# ------------------------------------------------------------------------------------------------------------- stores
# Named storage policies. Each sends the metric sets of one schema to a store plugin.
stores:
  meminfo:
    daemons: *second-level           # A group from the `aggregators` section
    plugin: csv                      # A name from the `plugins` section
    container: orion
    schema: meminfo
    flush: 1us                       # Write each row at once. With many nodes, use half the interval.
  loadavg:
    daemons: *second-level
    plugin: csv
    container: orion
    schema: loadavg
    flush: 1us
