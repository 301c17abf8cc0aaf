#!/usr/bin/env bash
# Checks whether maestro is right for one build of LDMS, and names each difference from the recorded builds.
# It starts its own daemons on the loopback address, and touches no running ldmsd.
set -euo pipefail

if [[ $# -ne 1 || ! -f $1 || ! -x $1 ]]; then
    echo "usage: tests/check_ldms.sh LDMSD, where LDMSD is an installed ldmsd such as /opt/ovis/sbin/ldmsd" >&2
    exit 1
fi
MAESTRO_TEST_LDMSD=$(realpath "$1")
export MAESTRO_TEST_LDMSD
cd "$(dirname "${BASH_SOURCE[0]}")/.."
# shellcheck source=/dev/null
source tests/prerequisites.sh
want munged munge
want jq jq
want ip iproute2
need_all
use_quick_build
cargo build --locked --quiet --examples
cargo test --locked --quiet --no-run --test daemons --test files --test programs --test real

failed=()
# Runs the command after $1, and prints its output only if it fails or $1 is "plugins".
check() {
    local name=$1 began=$SECONDS output result=passed
    shift
    echo -n "$name: "
    if ! output=$("$@" 2>&1); then
        result=FAILED
        failed+=("$name")
    fi
    echo "$result after $((SECONDS - began)) s"
    if [[ $result == FAILED || $name == plugins && -n $output ]]; then echo "    ${output//$'\n'/$'\n'    }"; fi
}

ignored() {
    RUST_BACKTRACE=0 cargo test --locked --quiet --no-fail-fast "$@" --ignored
}

# That measurement needs test_sampler, which few sites build.
skipped=(--skip real_many_sets)
# Only LDMS 4.4 lists -F. A build from a source archive does not know its version.
if [[ "$("$MAESTRO_TEST_LDMSD" -h 2>&1)" == *" -F "* ]]; then skipped+=(--skip since_4_5); fi

check "fields of responses" ignored --test daemons -- installed_ldms_has_the_recorded_fields
check "replies to commands" ignored --test daemons -- installed_ldms_behaves_as_recorded
check plugins cargo run --locked --quiet --example plugin_facts -- --compare "$MAESTRO_TEST_LDMSD"
check "protocol, YAML keys and plugin changes" ignored --test daemons --test files --test programs -- real "${skipped[@]}"
# A cluster that never works would use up the long time that a timeline allows for recovery.
if ((${#failed[@]} == 0)); then check "drain, crash and hang" tests/real.sh table/1000ms/{Drained,Dead,Hanging}; fi

if ((${#failed[@]})); then
    echo "maestro may be wrong for this build. Report the differences above, with the output of \`ldmsd -V\`."
    exit 1
fi
echo "maestro is right for this build, as far as these checks go."
