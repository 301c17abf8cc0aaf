# What the demos of this directory have in common: a simulated LDMS cluster on loopback, an etcd of its own, and programs
# that are started in the background and ended together. For scripts that begin with
#
#   . "$(dirname "${BASH_SOURCE[0]}")/show.sh"
#
# Afterwards they are in a temporary directory, with all programs in PATH and the project in $project. A script that needs
# a quick build sets `profile=release` before.

project="$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)"
cd "$project"
. tests/prerequisites.sh
want awk mawk
want setsid util-linux
need_all
use_quick_build
profile=${profile:-dev}
cargo build --locked --profile "$profile" --bins --example ldmsd_sim
built="$(cargo metadata --locked --no-deps --format-version 1 | sed 's/.*"target_directory":"\([^"]*\)".*/\1/')"
built="$built/${profile/dev/debug}"

# ------------------------------------------------------------------------------------------------------- showing things

if [ -t 1 ]; then bold=$'\e[1m' dim=$'\e[2m' blue=$'\e[34m' plain=$'\e[0m'; else bold='' dim='' blue='' plain=''; fi

heading() { printf '\n%s── %s ──%s\n' "$bold$blue" "$*" "$plain"; }
say() { printf '%s\n' "$*"; }

# Runs a command in the directory of the demo, as a user would type it.
run() {
    show_command "$@"
    "$@" 2>&1
}
show_command() { printf '%s$ %s%s\n' "$bold" "$*" "$plain"; }

# Shows what maestro has logged since the last time.
log_seen=0
show_log() {
    tail -n +$((log_seen + 1)) maestro.log |
        sed -E 's/^[0-9-]+T([0-9:]+\.[0-9]{3})[0-9]*Z/\1/; /.{100}/s/\. /.\n                   /' |
        sed "s/^/$dim/; s/\$/$plain/"
    log_seen=$(wc -l <maestro.log)
}

# -------------------------------------------------------------------------------------------- starting and stopping things

dir="$(mktemp -d "${TMPDIR:-/tmp}/maestro-show.XXXXXX")"
cd "$dir"
export XDG_STATE_HOME="$dir/state"
PATH="$built:$built/examples:$PATH"
keep=false

# Ends what was started here: the processes with their pids in `pids` that still work in this directory.
cat >stop <<'STOP'
#!/bin/sh
cd "$(dirname "$0")" && here="$(pwd -P)" || exit
tac pids | while read -r pid; do
    if [ "$(readlink "/proc/$pid/cwd")" = "$here" ]; then
        kill "$pid" && tail -f /dev/null --pid="$pid" -s 0.05
    fi
done
cd / && rm -r "$here"
STOP
chmod +x stop
: >pids

finish() {
    status=$?
    trap - EXIT INT TERM
    if [ "$status" -eq 0 ] && $keep; then exit 0; fi
    ./stop
    exit "$status"
}
trap finish EXIT
trap 'trap "" INT TERM; ./stop; trap - EXIT; echo; echo "Interrupted. All processes are stopped."; exit 130' INT TERM

fail() {
    {
        say "$(basename "$0"): $1. The logs end with:"
        tail -n 5 ./*.log
    } >&2
    exit 1
}

# Starts a program in the background, in a session of its own so that Ctrl-C reaches this script alone.
# $1: the name of its log, the rest: the command.
start() {
    local name=$1
    shift
    setsid "$@" >"$name.log" 2>&1 </dev/null &
    echo "$!" >>pids
}

# Waits until a command succeeds, for $patience_s seconds at most. $1: for what, the rest: the command.
patience_s=30
wait_until() {
    local give_up=$((SECONDS + patience_s)) what=$1
    shift
    until "$@"; do
        [ "$SECONDS" -le "$give_up" ] || fail "timed out waiting for $what"
        while read -r pid; do
            kill -0 "$pid" 2>/dev/null || fail "a process exited while the demo was waiting for $what"
        done <pids
        sleep 0.02
    done
}

free_port() {
    local port
    while port=$((20000 + RANDOM % 10000)); (: <"/dev/tcp/127.0.0.1/$port") 2>/dev/null; do :; done
    echo "$port"
}

# Where maestro can listen: at its usual address, unless another one does.
free_address() {
    if (: <"/dev/tcp/127.0.0.1/4411") 2>/dev/null; then echo "127.0.0.1:$(free_port)"; else echo 127.0.0.1:4411; fi
}

now_ms() { date +%s%3N; }
time_since() { printf '%d.%03d s' $((($(now_ms) - $1) / 1000)) $((($(now_ms) - $1) % 1000)); }

# Starts the simulated daemons of a file.
start_daemons() {
    show_command ldmsd_sim up --ldms_config "$1" --dir sim
    start sim ldmsd_sim up --ldms_config "$1" --dir sim
    wait_until "the simulated cluster to start" test -e sim/ready
    cat sim.log
}

# Starts an etcd, and writes etcd.yaml for it.
start_etcd() {
    local client_port peer_port
    client_port=$(free_port) peer_port=$(free_port)
    start etcd etcd --name show --data-dir etcd \
        --listen-client-urls "http://127.0.0.1:$client_port" --advertise-client-urls "http://127.0.0.1:$client_port" \
        --listen-peer-urls "http://127.0.0.1:$peer_port" --initial-advertise-peer-urls "http://127.0.0.1:$peer_port" \
        --initial-cluster "show=http://127.0.0.1:$peer_port"
    printf 'cluster: orion\nmembers:\n  - { host: 127.0.0.1, port: %s }\n' "$client_port" >etcd.yaml
    wait_until "etcd to start" grep -qs 'ready to serve client requests' etcd.log
}
