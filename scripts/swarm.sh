#!/usr/bin/env bash
# Runs seeds of TestRandomFaults in the build in which a seed repeats a run exactly. Each seed needs its own process.
#
# Usage: swarm.sh TEST_BINARY FIRST_SEED COUNT
#
# Each of the first seeds runs twice, and must have the same trace both times. The script continues after a failed seed, and
# prints the whole log only of failures. It succeeds if all seeds passed.
set -uo pipefail
binary=$1 first_seed=$2 count=$3

# A source of chance can affect only a few seeds, so one repeated seed would not reveal it.
repeated_count=20

# The shell would read a number with a leading zero as octal, and skip the loop below for most other slips.
if [[ ! $first_seed =~ ^(0|[1-9][0-9]{0,17})$ || ! $count =~ ^[1-9][0-9]{0,8}$ ]]; then
  echo "Cannot run RUNS='$count' seeds from SEED='$first_seed'. Use whole numbers without leading zeros, a seed of at most 18 digits, and at least one run." >&2
  exit 2
fi

# Any change of the code or of Go changes the run of a seed.
version="commit $(git describe --always --dirty --exclude '*'), $("${GO:-go}" env GOVERSION)"

# run_seed SEED prints the log of a run.
run_seed() {
  TEST_SEED=$1 CLUSTERSIM_SEEDS=1 "$binary" -test.run '^TestRandomFaults$' -test.v -test.timeout 15m 2>&1
}

print_trace() { grep -aEo 'trace [0-9a-f]+' <<<"$1"; }

failed_seeds=()
unrepeatable_seeds=()
for ((seed = first_seed; seed < first_seed + count; seed++)); do
  result=passed
  if ! log=$(run_seed "$seed"); then
    result=FAILED
    failed_seeds+=("$seed")
    echo "$log"
  fi
  trace=$(print_trace "$log")
  echo "Seed $seed $result (${trace:-no trace}, $version)"
  if ((seed < first_seed + repeated_count)) && [[ -z $trace || $trace != "$(print_trace "$(run_seed "$seed")")" ]]; then
    unrepeatable_seeds+=("$seed")
  fi
done

echo "${#failed_seeds[@]} of $count seeds failed ($version)."
for seed in ${failed_seeds[@]+"${failed_seeds[@]}"}; do
  echo "To repeat a failure: make replay SEED=$seed FAULTS=${CLUSTERSIM_FAULTS:-20}"
done
for seed in ${unrepeatable_seeds[@]+"${unrepeatable_seeds[@]}"}; do
  echo "Seed $seed did not give the same trace twice. To find the cause, compare the files that CLUSTERSIM_TRACE=FILE writes."
done
[ ${#failed_seeds[@]} = 0 ] && [ ${#unrepeatable_seeds[@]} = 0 ]
