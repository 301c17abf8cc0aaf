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
    peers: [ { endpoints: *node-endpoints, reconnect: 5s, updaters: [ { interval: 5s, offset: 500ms } ] } ]
  - daemons: *store
    peers: [ { endpoints: *aggregator-endpoints, reconnect: 5s, updaters: [ { interval: 5s, offset: 1500ms } ] } ]
samplers:
  - { daemons: *nodes, plugins: [ meminfo ] }
plugins:
  meminfo: { name: meminfo, interval: 5s, offset: 0s, config: [ { schema: meminfo } ] }
  csv: { name: store_csv, config: [ { path: /tmp/orion/csv } ] }
stores:
  meminfo: { daemons: *store, plugin: csv, container: orion, schema: meminfo }
YAML

# The address of maestro follows from etcd, so every command names only the cluster.
ask() { run maestro_ctrl --cluster etcd.yaml "$@" || [ $? -le 2 ]; }
is_complete() { maestro_ctrl --cluster etcd.yaml status >/dev/null 2>&1; }

# ------------------------------------------------------------------------------------------------------------- the demo

heading "3 000 nodes, 16 aggregators that share them, and one that stores everything"
start_daemons orion.yaml
start_etcd
run maestro_ctrl --cluster etcd.yaml --ldms_config orion.yaml
listen=$(free_address)
show_command maestro --cluster etcd.yaml --listen "$listen"
start maestro maestro --cluster etcd.yaml --listen "$listen"
wait_until "everything is collected" is_complete

heading "At night, an aggregator hangs, and a node dies"
run ldmsd_sim pause --dir sim agg-07
run ldmsd_sim kill --dir sim node-1234
wait_until "maestro misses the node" grep -q ' node-1234 ' maestro.log
wait_until "the others have taken over" grep -q ' agg-07 .*\[FAILOVER_COMPLETE\]' maestro.log

heading "Is everything collected? Which samplers are down?"
ask status
heading "Which aggregator collects node 3?"
ask status node-0003
heading "What happened in the last hour, and why?"
ask events --since 1h

heading "In the morning: may I take aggregator 1 out for maintenance?"
run ldmsd_sim resume --dir sim agg-07
run ldmsd_sim start --dir sim node-1234
wait_until "everything is collected again" is_complete
ask plan --drain agg-01
from=$(date +%s.%N)
ask drain agg-01 --wait
run ldmsd_sim restart --dir sim agg-01
ask undrain agg-01 --wait
heading "What the maintenance has cost"
# The last samples reach the store within 8 s.
sleep 8
run ldmsd_sim gaps --dir sim --since "$from" --margin 8s | grep '^\$\|^level'

if $keep; then
    heading "The cluster goes on running: see http://$listen/"
    ln -s "$built"/{maestro,maestro_ctrl,examples/ldmsd_sim} .
    say "cd $dir"
    say "./maestro_ctrl --cluster etcd.yaml status"
    say "./stop          # ends everything and removes the directory"
fi
