#!/usr/bin/env bash
# Looks for faults that the seeds of tests/run.sh do not show: simulated worlds and property tests with new seeds, in an
# optimised build. Ends with the first round that fails, and says how to repeat it.
#
#   tests/long_run.sh [ROUNDS [SEED]]
#
# Without ROUNDS it goes on until something fails. SEED is that of the first round.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
. tests/prerequisites.sh
need_all
need_munge

rounds="${1:-0}"
seed="${2:-$((RANDOM << 15 | RANDOM))}"
# The tests that draw: whatever else is in these binaries is quick.
tests=(--lib --test worlds --test daemons --test files)

# Some of these tests start them.
cargo build --profile bench --locked --examples
cargo test --profile bench --locked --bench scale
for ((round = 1; rounds == 0 || round <= rounds; round++)); do
    echo "long_run.sh: round $round with the seed $seed"
    PROPTEST_RNG_SEED="$seed" PROPTEST_CASES=2000 \
        MAESTRO_SIMULATION_SEEDS="$seed..$((seed + 500))" MAESTRO_PEERS_SEEDS="$seed..$((seed + 250))" \
        MAESTRO_SILENCE_SEEDS="$seed..$((seed + 250))" \
        cargo test --profile bench --locked --no-fail-fast "${tests[@]}" || {
        echo "long_run.sh: FAILED; to repeat this round: tests/long_run.sh 1 $seed" >&2
        exit 1
    }
    for variant in peers advertise aliased sets; do
        MAESTRO_SIMULATION_VARIANT="$variant" cargo test --profile bench --locked --test worlds || {
            echo "long_run.sh: FAILED with MAESTRO_SIMULATION_VARIANT=$variant" >&2
            exit 1
        }
    done
    seed=$((seed + 500))
done
echo "long_run.sh: nothing found"
