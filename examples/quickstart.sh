#!/usr/bin/env bash
# maestro at work in half a minute: a simulated LDMS cluster on loopback, an aggregator that fails, and one that returns.
#
#   examples/quickstart.sh            # the demo; stops all that it has started
#   examples/quickstart.sh --keep     # the same, and leaves the cluster running to play with
#   examples/quickstart.sh --sets     # balanced by metric sets: one sampler weighs as much as all others together
#
# Installs what is missing (on Debian, with apt-get), builds maestro, and writes nothing else outside a temporary directory.
set -euo pipefail

keeps=false balanced_by=producers all_sets=16
for argument; do
    case "$argument" in
        --keep) keeps=true ;;
        --sets) balanced_by=sets all_sets=20 ;;
        *) echo "usage: $0 [--keep] [--sets]" >&2; exit 2 ;;
    esac
done

. "$(dirname "${BASH_SOURCE[0]}")/show.sh"
keep=$keeps

cp "$project/config/orion.yaml" .
if [ $balanced_by = sets ]; then
    # Four more sets on one sampler, of some kilobytes a second.
    sed -i -e '/^samplers:/a\  - { daemons: orion-1, plugins: [ net-1, net-2, net-3, net-4 ] }' orion.yaml
    for number in 1 2 3 4; do
        plugin="  net-$number: { name: procnetdev2, interval: 1s, offset: 0s, config: [ { schema: net } ] }"
        sed -i -e "/^plugins:/a\\$plugin" orion.yaml
    done
fi

# -------------------------------------------------------------------------------------------------- looking at the cluster

status() { ldmsd_sim status --dir sim; }

# Whether both levels of aggregators have all metric sets, ready to be updated.
all_is_ready() {
    status | awk -v all="$all_sets" '/^level/ { level = $2 } $2 == "up" { sets[level] += $6 }
        END { exit !(sets[1] == all && sets[2] == all) }'
}
# Whether both levels have also collected a sample of each.
all_is_collected() {
    all_is_ready &&
        status | awk -v all="$all_sets" '/^level/ { level = $2 } $2 == "up" { got[level] += $7 }
            END { exit !(got[1] >= all && got[2] >= all) }'
}

# What maestro tells, once it has seen the first samples itself.
show_status() {
    wait_until "the status to be OK" is_well
    run maestro_ctrl --cluster etcd.yaml status
}
is_well() { maestro_ctrl --cluster etcd.yaml status >/dev/null; }

# What each aggregator carries, as maestro said last, in bars.
show_loads() {
    [ $balanced_by = sets ] || return 0
    sed -n 's/.*is balanced by metric sets: //p' maestro.log | tail -n 1 | sed 's/ has / /g; s/, /\n/g' | awk '{
        bytes = $2 * ($3 == "kB/s" ? 1000 : 1)
        bar = ""
        for (i = 0; i < bytes / 250; i++) bar = bar "█"
        printf "  %-12s %5s %-4s %s\n", $1, $2, $3, bar
    }'
}

# Who collects whom, and nothing that changes all the time.
placement() { status | awk '/ of / { print $1, $NF }'; }
work_is_home() {
    if [ $balanced_by = sets ]; then
        # Whose sets come back is a matter of weight, not of a home.
        [ "$(tail -n +$((log_seen + 1)) maestro.log | grep -c 'by metric sets.*\[GROUP_BALANCED\]')" -gt 0 ] && all_is_ready
    else
        [ "$(placement)" = "$placement_before" ] && all_is_ready
    fi
}

# What has become of the samples since the time $1, on the level that stores them. The youngest do not count: they
# may be on their way.
updates_since() {
    ldmsd_sim gaps --dir sim --since "$1" --margin 500ms --all | sed -n '/^LEVEL\|^2 /s/^LEVEL  \|^2      //p'
}
summary_since() { ldmsd_sim gaps --dir sim --since "$1" --margin 500ms | sed -n 's/^level 2: //p'; }
# Whether $2 samples of each sampler have been taken since the time $1, over all its metric sets.
have_passed() { updates_since "$1" | awk -v wanted="$2" 'NR > 1 && $2 < wanted { few = 1 } END { exit few || NR < 9 }'; }

# --------------------------------------------------------------------------------------------------------------- the demo

heading "Start 12 simulated ldmsds without a configuration"
start_daemons orion.yaml

heading "Start a temporary etcd, and load the configuration"
start_etcd
run maestro_ctrl --cluster etcd.yaml load orion.yaml

heading "Start maestro, which configures the ldmsds and distributes the samplers"
began=$(now_ms)
listen=$(free_address)
show_command maestro --cluster etcd.yaml --rebalance $balanced_by --listen "$listen"
start maestro maestro --cluster etcd.yaml --rebalance $balanced_by --listen "$listen"
wait_until "all metric sets to be collected" all_is_collected
took=$(time_since "$began")
wait_until "maestro to log that the groups are balanced" grep -q ' orion-top .*\[GROUP_BALANCED\]' maestro.log
show_log
show_status
show_loads
say "$bold=> All $all_sets metric sets were collected on both levels $took after the start.$plain"
placement_before=$(placement)

heading "Kill an aggregator"
from=$(date +%s.%N)
wait_until "the samples before the failure" have_passed "$from" 3
began=$(now_ms)
run ldmsd_sim kill --dir sim orion-agg-2
wait_until "the failover" all_is_ready
took=$(time_since "$began")
wait_until "the samples after the failover" have_passed "$from" 10
show_log
show_status
show_loads
say "$bold=> The other aggregators had all metric sets ready $took after the kill.$plain Samples at the storing aggregator, before and after the failover:"
updates_since "$from"

heading "Restart the aggregator, which gets its producers back after 5 s"
began=$(now_ms) from=$(date +%s.%N)
run ldmsd_sim start --dir sim orion-agg-2
wait_until "the producers to return" work_is_home
took=$(time_since "$began")
wait_until "the samples after the return" have_passed "$from" 14
show_log
show_status
show_loads
say "$bold=> The group was balanced again $took after the restart.$plain Samples at the storing aggregator during the move:"
summary_since "$from"

if ! $keep; then
    heading "The demo is complete. Stopping all processes"
    exit
fi
heading "The cluster keeps running. Its web UI is at http://$listen/"
ln -s "$built"/{maestro,maestro_ctrl,examples/ldmsd_sim} .
cat <<COMMANDS
cd $dir
./ldmsd_sim kill --dir sim orion-agg-1      # or start, restart, pause, resume
./maestro_ctrl --cluster etcd.yaml status   # the health of the cluster; also try events, plan and drain
./ldmsd_sim gaps --dir sim --since 1m       # the lost samples
tail maestro.log                            # maestro's log
./maestro_ctrl --cluster etcd.yaml load orion.yaml     # apply your changes to orion.yaml
./stop                                      # stop all processes and delete this directory
COMMANDS
