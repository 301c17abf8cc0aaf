#!/usr/bin/env bash
# Checks the project from a fresh clone, and installs what is missing. Exits 0 only when all checks pass.
#
#   tests/run.sh          # the tests that need no more than etcd, munge and small tools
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
repeated=""
failed=""
logs=$(mktemp -d)
finish() {
    if [ "$1" -ne 0 ]; then failed+="${failed:+, }$step"; fi
    if [ -s "$logs/messages" ]; then cat "$logs/messages" >&2; fi
    rm -r "$logs"
    local remarks="${repeated:+; passed only when repeated: $repeated}"
    if [ -n "$failed" ]; then
        echo "run.sh: FAILED at: $failed$remarks" >&2
        exit 1
    fi
    echo "run.sh: $result; skipped: ${skipped:-none}$remarks"
}
trap 'finish $?' EXIT
trap 'exit 1' INT TERM HUP

# Runs one check, announced.
check() {
    step="$*"
    echo "run.sh: $step"
    local began=$SECONDS status=0
    "$@" || status=$?
    echo "run.sh: took $((SECONDS - began)) s"
    return $status
}

# Runs `cargo test`. If that fails, keeps the beginning of each message for the end, and sets `failed_tests`.
try_tests() {
    step="cargo test $*"
    check cargo test --locked --no-fail-fast "$@" 2>&1 | tee "$logs/output" && return
    mapfile -t failed_tests < <(awk '/^failures:$/ { listed = 1; next } !/^    / { listed = 0 } listed { print $1 }' \
        "$logs/output" | sort -u)
    awk '/^stack backtrace:|^failures:$|^---- / { left = 0 } /^thread .* panicked at |^error[:[]/ { left = 20 }
        left-- > 0 { print substr($0, 1, 500) }' "$logs/output" >>"$logs/messages"
    return 1
}

# Runs `cargo test`, and continues after a failure.
run_tests() {
    try_tests "$@" || failed+="${failed:+, }${failed_tests[*]:-$step}"
}

# Runs the test target $1, whose real processes a stall of the host can fail. The other arguments select its tests.
# The short run repeats each failed test once, alone. That can hide a race, so --all repeats nothing.
run_process_tests() {
    local target=--test=$1 name
    shift
    try_tests "$target" -- "$@" && return
    if $all || ((${#failed_tests[@]} == 0)); then
        failed+="${failed:+, }${failed_tests[*]:-$step}"
        return
    fi
    for name in "${failed_tests[@]}"; do
        if try_tests "$target" -- --include-ignored --exact "$name"; then
            repeated+="${repeated:+, }$name"
        else
            failed+="${failed:+, }$name"
        fi
    done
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
want awk mawk
want curl curl
want etcdctl etcd-client
want ip iproute2
want jq jq
want mount mount
want munged munge
want openssl openssl
want script bsdutils
# Ubuntu 24.04 creates the namespaces, but denies all privileges in them.
has_namespaces=true
unshare --user --map-root-user --net --pid --fork --mount-proc true 2>/dev/null || has_namespaces=false
if $all; then
    $has_namespaces || lacking+=("user namespaces (\`unshare --user --map-root-user --net --pid --fork --mount-proc\` fails)")
    want_rust_linters
    want chromium chromium
    want fish fish
    want_node
    want pip3 python3-pip
    want promtool prometheus
    want shellcheck shellcheck
    want zsh zsh
fi
need_all
use_quick_build

if $all; then check tests/lint.sh; fi
# This also builds the simulated daemons, which are an example.
check cargo test --locked --no-run
run_tests --lib --bins $(targets_except test 'worlds|real|daemons|etcd|guide|programs')
run_tests --doc
run_process_tests daemons
run_process_tests etcd
if $has_namespaces; then
    run_process_tests guide
    run_process_tests programs
else
    skip "the tests in namespaces" "no user namespaces"
    run_process_tests guide --skip={commands::,readme::}
    run_process_tests programs --skip=in_namespace_
fi
if [ -n "${MAESTRO_TEST_LDMSD:-}" ]; then
    # Every test that needs an ldmsd has "real" in its path.
    selection=(--ignored real)
    # Only LDMS 4.4 lists -F. A build from a source archive does not know its version.
    if [[ "$("$MAESTRO_TEST_LDMSD" -h 2>&1)" == *" -F "* ]]; then selection+=(--skip since_4_5); fi
    for target in daemons files guide programs; do run_process_tests $target "${selection[@]}"; done
else
    skip "real ldmsds" "MAESTRO_TEST_LDMSD is not set"
fi
if [ -n "${MAESTRO_TEST_YAML_PARSER:-}" ]; then
    run_tests --test files -- --ignored ldmsd_yaml_parser
else
    skip "LDMS's parser" "MAESTRO_TEST_YAML_PARSER is not set"
fi
if [ "$(id -u)" -ne 0 ]; then
    skip "several users" "not root"
elif $has_namespaces; then
    run_process_tests programs --ignored other_users
fi
if $has_namespaces && unshare --user --time true 2>/dev/null; then
    run_tests --lib -- --ignored config_store::etcd::lease_clock
else
    skip "the lease clock" "no time namespaces"
fi
if ! $all; then
    result="the short run passed; left to --all: the lints, the slow tests, the simulated worlds, the shell completions,"
    result+=" the web UI, Prometheus, the book, rustdoc, the dependencies, the benchmarks, the examples and the demo"
    exit
fi

step="installing the larger tools"
need_mdbook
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
# All ignored tests except those above, and three that are run manually.
run_tests --lib $(targets_except test 'worlds|real') -- --ignored \
    --skip={lint::python,real,ldmsd_yaml_parser,other_users,lease_clock,record_{transcripts,responses,stored_state},installed_ldms}
check env RUSTDOCFLAGS="-D warnings" cargo doc --no-deps --locked --document-private-items
# tests/long_run.sh runs the scale benchmark, which needs an optimized build.
run_tests $(targets_except bench scale) --example '*'
check examples/quickstart.sh
# Optimizing the simulated worlds takes less time than running them unoptimized. This way, they share their dependencies
# with all other tests.
worlds=(--test worlds --config=profile.dev.package.maestro.{opt-level=2,codegen-units=16,debug=false,incremental=false})
check cargo test --locked "${worlds[@]}" --no-run
run_tests "${worlds[@]}"
