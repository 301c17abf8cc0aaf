#!/usr/bin/env bash
# Prints a digest of what maestro does in each simulated world: the hash of its behavior, the number of events, the
# hash of the outcome, and the test. Hashes are comparable only within one Rust version.
#
#     tests/digest.sh [OPTIONS OF cargo test] > before.txt
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

digests="$(mktemp)"
trap 'rm -f "$digests"' EXIT
MAESTRO_SIMULATION_DIGESTS="$digests" cargo test --locked --test worlds "$@" >&2
LC_ALL=C sort "$digests"
