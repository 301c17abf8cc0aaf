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

# Starts a command as a group of processes of its own, which ends together.
start_in_background() {
    set -m
    "$@" >"$log" 2>&1 &
    background=$!
    set +m
}

# Shows the output of that command if it fails. An argument only names the step.
wait_for_background() {
    wait "$background" || { cat "$log" && false; }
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
# Optimizing the simulated worlds takes less time than running them unoptimized. This way, they share their dependencies
# with all other tests. They are built while the tools are installed.
worlds=(cargo test --locked --test worlds --config profile.dev.package.maestro.opt-level=2 --no-run)
log="$(mktemp)"
start_in_background "${worlds[@]}"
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
check wait_for_background "the build of the worlds"
program="$("${worlds[@]}" --message-format json | jq -r 'select(.target.name == "worlds") | .executable // empty')"
# The worlds only compute: they get what everything else leaves of the processors.
start_in_background nice -n 19 "$program"
check cargo clippy --all-targets --locked -- -D warnings
tests="$(targets_except test worlds)"
# tests/long_run.sh runs the scale benchmark, which needs an optimized build.
benchmarks="$(targets_except bench scale)"
# The tests start the simulated daemons, which are an example.
check cargo build --locked --examples $tests $benchmarks
check cargo test --locked --no-fail-fast --lib --bins $tests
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
check cargo test --locked $benchmarks --example '*'
check wait_for_background "the worlds"
grep '^test result' "$log"
