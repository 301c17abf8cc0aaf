#!/usr/bin/env bash
# Plays timelines on real ldmsds, with the real programs. Without arguments, it measures the table of expected data loss.
# --help lists the other uses.
set -euo pipefail
project="$(dirname "${BASH_SOURCE[0]}")/.."
PATH="$PATH:${CARGO_HOME:-$HOME/.cargo}/bin:/usr/sbin:/sbin"

fail() {
    echo "real.sh: $1" >&2
    exit 1
}

if [ "${1:-}" != --help ]; then
    [[ -f "${MAESTRO_TEST_LDMSD:-}" && -x "$MAESTRO_TEST_LDMSD" ]] ||
        fail "this needs an installed LDMS; set MAESTRO_TEST_LDMSD to its ldmsd, such as /opt/ovis/sbin/ldmsd"
    for program in cargo etcd ip jq unshare; do
        command -v "$program" >/dev/null || fail "$program is missing; see \"Build and test\" in src/contributing/README.md"
    done
    unshare --map-root-user --net ip link add type veth || fail "this needs user namespaces and the kernel module veth"
fi

# `cargo test` would change the directory, and with it the meaning of relative paths.
player="$(cd "$project" && cargo test --locked --test real --no-run --message-format=json-render-diagnostics |
    jq -r 'select(.target.name == "real") | .executable')"
exec "$player" "$@"
