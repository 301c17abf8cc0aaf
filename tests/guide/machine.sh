# The machine on which the commands of a page run: with a network of its own, in which the usual ports are free, and with
# ldmsds that are simulated unless MAESTRO_TEST_LDMSD names a real one. For bash, in the directory where a user would be.

ip link set lo up
cp "$PROJECT"/config/*.yaml .
mkdir bin
PATH="$PWD/bin:$PROGRAMS:$PROGRAMS/examples:$PATH"
export XDG_STATE_HOME="$PWD/state"

if [ -n "${MAESTRO_TEST_LDMSD:-}" ]; then
    ln -s "$MAESTRO_TEST_LDMSD" bin/ldmsd
else
    # ldmsd -x sock:PORT:HOST …
    cat >bin/ldmsd <<'LDMSD'
#!/bin/bash
IFS=: read -r _ port host <<<"$2"
exec -a "ldmsd $*" "$(type -P ldmsd_sim)" up --dir "simulated-$host" --daemon "$host=$host:$port"
LDMSD
    chmod +x bin/ldmsd
fi

# ------------------------------------------------------------------------------------------- what runs before a page begins

nothing() { :; }

# Whether etcd has a leader: before that it listens, and answers nobody.
etcd_is_well() {
    { printf 'GET /health HTTP/1.0\r\n\r\n' >&3 && grep -q '"health":"true"' <&3; } 3<>/dev/tcp/127.0.0.1/2379
} 2>/dev/null

# An etcd at its usual port, the cluster of orion.yaml in it, and its daemons.
loaded() {
    command -v etcd >/dev/null || { echo "this test needs etcd (Debian: apt-get install etcd-server)" >&2; exit 1; }
    etcd --data-dir etcd >etcd.log 2>&1 &
    ldmsd_sim up --ldms_config orion.yaml --dir sim &
    until [ -e sim/ready ] && etcd_is_well; do
        kill -0 $! || { echo "ldmsd_sim has exited, or cannot be run" >&2; exit 1; }
        sleep 0.1
    done
    maestro_ctrl --cluster etcd.yaml --ldms_config orion.yaml
}

# The same with a maestro that has everything collected.
at_work() {
    loaded
    maestro --cluster etcd.yaml 2>maestro.log &
    until_collected
}

until_collected() { until maestro_ctrl status >status.log 2>&1; do sleep 0.5; done; }
