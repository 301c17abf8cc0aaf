#!/usr/bin/env bash
# Checks the project from a fresh clone, and installs what is missing. Exits 0 only when all checks pass.
#
#   tests/run.sh          # format, lints, and the tests that need no more than etcd, munge and small tools
#   tests/run.sh --all    # everything that CI checks
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

case "$*" in
    "") all=false ;;
    --all) all=true ;;
    *) echo "usage: $0 [--all]" >&2; exit 2 ;;
esac

result="all checks passed"
step="preparation"
skipped=""
finish() {
    [ "$1" -eq 0 ] && echo "run.sh: $result; skipped: ${skipped:-none}" && return
    echo "run.sh: FAILED at: $step" >&2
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

# Prints the options that select all of Cargo's targets of one kind, except those that match $2.
targets_except() {
    cargo metadata --locked --no-deps --format-version 1 | jq -r --arg kind "$1" --arg except "$2" \
        '.packages[].targets[] | select(.kind == [$kind] and (.name | test("^(\($except))$") | not)) | "--\($kind)=\(.name)"'
}

step="finding or installing what is needed"
. tests/prerequisites.sh
need_all
need_munge
need jq jq
need curl curl
need openssl openssl
need ip iproute2
need shellcheck shellcheck
need zsh zsh
need fish fish

# Many tests run a cluster in real time. With more than two on a core, daemons stall, and maestro reacts to that.
export RUST_TEST_THREADS="${RUST_TEST_THREADS:-$(($(nproc) < 4 ? 2 * $(nproc) : 8))}"

check cargo fmt --all --check
check tests/lint.sh
check cargo clippy --all-targets --locked -- -D warnings
# --all-targets leaves out what plain `cargo test` does.
check cargo clippy --test worlds --test real --locked -- -D warnings
# This also builds the simulated daemons, which are an example.
check cargo test --locked --no-run
check cargo test --locked --no-fail-fast --lib --bins $(targets_except test 'worlds|real')
check cargo test --locked --doc
check cargo test --locked --test programs -- --ignored completion:: lint::new_shell_script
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
if ! $all; then
    result="the short run passed; left to --all: the simulated worlds, the web UI, Prometheus, the book, rustdoc,"
    result+=" the dependencies, the benchmarks, the examples and the demo"
    exit
fi

step="installing the larger tools"
need_mdbook
need chromium chromium
need promtool prometheus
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
# All ignored tests except those above, and two that are run manually.
check cargo test --locked --no-fail-fast --lib $(targets_except test 'worlds|real') -- --ignored \
    --skip={completion::,lint::,real,ldmsd_yaml_parser,other_users,lease_clock,record_transcripts}
check env RUSTDOCFLAGS="-D warnings" cargo doc --no-deps --locked --document-private-items
# tests/long_run.sh runs the scale benchmark, which needs an optimized build.
check cargo test --locked $(targets_except bench scale) --example '*'
check examples/quickstart.sh
# Optimizing the simulated worlds takes less time than running them unoptimized. This way, they share their dependencies
# with all other tests.
worlds=(cargo test --locked --test worlds
    --config=profile.dev.package.maestro.{opt-level=2,codegen-units=16,debug=false,incremental=false})
check "${worlds[@]}" --no-run
check "${worlds[@]}"
