#!/usr/bin/env bash
# A night and a morning with 3 000 nodes: an aggregator hangs, a node dies, and another aggregator is to be serviced. Each
# question that an operator has is answered by one command.
#
#   examples/incident.sh            # the demo; stops all that it has started
#   examples/incident.sh --keep     # the same, and leaves the cluster running to play with
#
# Installs what is missing (on Debian, with apt-get), builds maestro, and writes nothing else outside a temporary directory.
set -euo pipefail

keeps=false
case "$*" in
    '') ;;
    --keep) keeps=true ;;
    *) echo "usage: $0 [--keep]" >&2; exit 2 ;;
esac

# Three thousand daemons on one machine need a quick build.
profile=release
. "$(dirname "${BASH_SOURCE[0]}")/show.sh"
keep=$keeps
patience_s=120

cat >orion.yaml <<'YAML'
# node-[0001-3000]  ──▶  agg-[01-16]  ──▶  store-1  ──▶  CSV files
daemons:
  - names: &nodes "node-[0001-3000]"
    hosts: "127.20.[1-30].[1-100]"
    endpoints: [ { names: &node-endpoints "node-[0001-3000]-10001", ports: 10001, maestro_comm: true } ]
  - names: &aggregators "agg-[01-16]"
    hosts: "127.21.0.[1-16]"
    endpoints: [ { names: &aggregator-endpoints "agg-[01-16]-10101", ports: 10101, maestro_comm: true } ]
  - names: &store store-1
    hosts: 127.22.0.1
    endpoints: [ { names: store-1-10201, ports: 10201, maestro_comm: true } ]
aggregators:
  - daemons: *aggregators
    peers: [ { endpoints: *node-endpoints, updaters: [ { interval: 5s, offset: 500ms } ] } ]
  - daemons: *store
    peers: [ { endpoints: *aggregator-endpoints, updaters: [ { interval: 5s, offset: 1500ms } ] } ]
samplers:
  - { daemons: *nodes, plugins: [ meminfo ] }
plugins:
  meminfo: { name: meminfo, interval: 5s, offset: 0s, config: [ { schema: meminfo } ] }
  csv: { name: store_csv, config: [ { path: /tmp/orion/csv } ] }
stores:
  meminfo: { daemons: *store, plugin: csv, container: orion, schema: meminfo, flush: 10s }
YAML

# The address of maestro follows from etcd, so every command names only the cluster.
ask() { run maestro_ctrl --cluster etcd.yaml "$@" || [ $? -le 2 ]; }
is_complete() { maestro_ctrl --cluster etcd.yaml status >/dev/null 2>&1; }

# ------------------------------------------------------------------------------------------------------------- the demo

heading "Start 3,000 nodes, 16 aggregators that share them, and one storing aggregator"
start_daemons orion.yaml
start_etcd
run maestro_ctrl --cluster etcd.yaml load orion.yaml
listen=$(free_address)
show_command maestro --cluster etcd.yaml --listen "$listen"
start maestro maestro --cluster etcd.yaml --listen "$listen"
wait_until "all producers to be collected" is_complete

heading "An aggregator hangs, and a node fails"
run ldmsd_sim pause --dir sim agg-07
run ldmsd_sim kill --dir sim node-1234
wait_until "maestro to report the node" grep -q ' node-1234 ' maestro.log
wait_until "the failover" grep -q ' agg-07 .*\[FAILOVER_COMPLETE\]' maestro.log

heading "Show the health of the cluster"
ask status
heading "Show which aggregator collects a node"
ask status node-0003
heading "Show the events of the last hour"
ask events --since 1h

heading "Repair both failures, and then service another aggregator"
run ldmsd_sim resume --dir sim agg-07
run ldmsd_sim start --dir sim node-1234
wait_until "all producers to be collected again" is_complete
ask plan --drain agg-01
from=$(date +%s.%N)
ask drain agg-01 --wait
run ldmsd_sim restart --dir sim agg-01
ask undrain agg-01 --wait
heading "Count the samples that the maintenance has lost"
# The last samples reach the store within 8 s.
sleep 8
run ldmsd_sim gaps --dir sim --since "$from" --margin 8s | grep '^\$\|^level'

if $keep; then
    heading "The cluster keeps running. Its web UI is at http://$listen/"
    ln -s "$built"/{maestro,maestro_ctrl,examples/ldmsd_sim} .
    say "cd $dir"
    say "./maestro_ctrl --cluster etcd.yaml status"
    say "./stop          # stop all processes and delete this directory"
fi
