#!/usr/bin/env bash
# Schedules the slow steps of "make check" for a machine with two cores. A failed step does not stop the others, so one
# run shows all failures.
#
# Usage: check.sh [real-time | cpu-bound]
set -uo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.." || exit

status=0

# run runs targets of the Makefile, and prints the output of each in one piece. "make check" has installed their tools.
run() {
  make --no-print-directory --keep-going --output-sync=target -o deps "$@" || status=1
}

case ${1:-} in
  real-time)
    # These steps run clusters in real time, so at most two of them share the CPU.
    run -j2 test-race test-packages test-containers
    run test-e2e
    run -j2 console test-shop test-commands
    ;;
  cpu-bound)
    run -j1 manifests sim systems test-state SEEDS=800 ELECTIONS=50 MOMENTS=40 CLUSTERS=4 FAULTS=20 BULK_SKUS=2100 TIMEOUT=30m
    # The result of the models depends only on their files, so they run only after a change.
    (cd tests/model && sha256sum --quiet --check checked 2>/dev/null) || run model
    ;;
  *)
    # The CPU-bound steps use the time in which the others wait. Unlike background jobs, these also stop on Ctrl-C.
    printf '%s\n' '0 scripts/check.sh real-time' '19 scripts/check.sh cpu-bound' | xargs -L 1 -P 2 nice -n || status=1
    ;;
esac
exit $status
