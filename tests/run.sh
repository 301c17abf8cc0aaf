#!/usr/bin/env bash
# Every check of the project, from a fresh clone: installs what is missing, then format, dependencies, lints, tests,
# documentation. Exits 0 only when all of them pass.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

step="preparation"
background=""
skipped=""
finish() {
    [ "$1" -eq 0 ] && echo "run.sh: all checks passed; skipped: ${skipped:-none}" && return
    echo "run.sh: FAILED at: $step" >&2
    [ -z "$background" ] || kill -- "-$background" 2>/dev/null
}
trap 'finish $?' EXIT

# Runs one check, announced.
check() {
    step="$*"
    echo "run.sh: $step"
    local began=$SECONDS
    "$@"
    echo "run.sh: took $((SECONDS - began)) s"
}

# Records a check that cannot run on this machine, and why.
skip() {
    skipped+="${skipped:+, }$1 ($2)"
}

# Prints the options that select all of Cargo's targets of one kind, except one.
targets_except() {
    cargo metadata --locked --no-deps --format-version 1 | jq -r --arg kind "$1" --arg except "$2" \
        '.packages[].targets[] | select(.kind == [$kind] and .name != $except) | "--\($kind)=\(.name)"'
}

step="finding or installing what is needed"
. tests/prerequisites.sh
need_all
# The simulated worlds only compute: they get what everything else leaves of the processors, from the very start.
# Optimizing them takes less time than running them unoptimized.
log="$(mktemp)"
# As a group of processes of its own, which ends together.
set -m
nice -n 19 cargo test --locked --profile long-run --test worlds >"$log" 2>&1 &
background=$!
set +m
need_munge
need_mdbook
need chromium chromium
need promtool prometheus
need jq jq
need curl curl
need openssl openssl
need ip iproute2
need zsh zsh
need fish fish

check cargo fmt --all --check
check tests/lint.sh
if ! need_cargo_deny; then
    skip dependencies "cargo-deny cannot be installed"
else
    check cargo deny --locked check bans licenses sources
    # The database of advisories is in a repository on the internet, which not every machine reaches.
    if timeout 60 cargo deny fetch db 2>/dev/null; then
        check cargo deny --locked check advisories
    else
        skip advisories "their database cannot be reached"
    fi
fi
check cargo clippy --all-targets --locked -- -D warnings
tests="$(targets_except test worlds)"
# The tests start the simulated daemons, which are an example.
check cargo build --locked --examples $tests
check cargo test --locked --lib --bins $tests
if [ -n "${MAESTRO_TEST_LDMSD:-}" ]; then
    # Every test that needs an ldmsd has "real" in its path.
    selection=(--ignored real)
    # Only LDMS 4.4 lists -F. A build from a source archive does not know its version.
    if [[ "$("$MAESTRO_TEST_LDMSD" -h 2>&1)" == *" -F "* ]]; then selection+=(--skip since_4_5); fi
    check cargo test --locked --test daemons --test files --test guide --test programs -- "${selection[@]}"
else
    skip "real ldmsds" "MAESTRO_TEST_LDMSD is not set"
fi
if [ -n "${MAESTRO_TEST_YAML_PARSER:-}" ]; then
    check cargo test --locked --test files -- --ignored ldmsd_yaml_parser
else
    skip "LDMS's parser" "MAESTRO_TEST_YAML_PARSER is not set"
fi
if [ "$(id -u)" -eq 0 ]; then
    check cargo test --locked --test programs -- --ignored other_users
else
    skip "several users" "not root"
fi
if unshare --user --time true 2>/dev/null; then
    check cargo test --locked --lib -- --ignored config_store::etcd::lease_clock
else
    skip "the lease clock" "no time namespaces"
fi
check examples/quickstart.sh
check env RUSTDOCFLAGS="-D warnings" cargo doc --no-deps --locked --document-private-items
check cargo test --locked --doc
# tests/long_run.sh runs the scale benchmark, which needs an optimized build.
benchmarks="$(targets_except bench scale)"
check cargo test --locked $benchmarks --example '*'
step="cargo test --locked --profile long-run --test worlds"
wait "$background" || { cat "$log" && false; }
echo "run.sh: $step" && grep '^test result' "$log"
