#!/usr/bin/env bash
# Looks for the faults that the fixed seeds of tests/run.sh do not show. `--help` lists the options.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
. tests/prerequisites.sh
want etcdctl etcd-client
want munged munge
want python3 python3
need_all

exec python3 tests/long_run.py "$@"
