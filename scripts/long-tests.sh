#!/usr/bin/env bash
# Runs targets of the Makefile in the current directory one at a time, continues after a failure, and prints a summary.
#
# Usage: [ONLY='TARGET...'] long-tests.sh TARGET...
#
# Logs and results are stored per version of the code. The summary therefore includes the steps that earlier calls ran on
# the same code, and never those of other code. The script succeeds only if all steps of this call passed.
#
# A step reports that this machine cannot run it by printing a line "Cannot run: REASON" and failing. A step that runs Go
# tests must pass -v, because a skipped test is invisible otherwise.
set -uo pipefail
scripts=$(dirname "${BASH_SOURCE[0]}")

# This step runs the slow suite, which skips the tests of the full suite on purpose.
step_with_expected_skips=test-paused
progress_interval_seconds=60

# CI tests the same inputs in every run, so the long tests look for new ones.
export TEST_SEED=${TEST_SEED:-$((RANDOM * 32768 + RANDOM))}

all_steps=("$@")
only=${ONLY:-}
read -r -a selected_steps <<<"${only//,/ }"
[ ${#selected_steps[@]} != 0 ] || selected_steps=("$@")

# print_uncommitted_changes prints the changes to tracked files, and a checksum of each untracked file.
print_uncommitted_changes() {
  git diff HEAD
  git ls-files -z --others --exclude-standard | xargs -0 -r cksum
}

# print_code_version prints the commit, followed by a hash of the uncommitted changes if there are any.
print_code_version() {
  local commit changes
  commit=$(git rev-parse --short=12 HEAD) || return
  changes=$(print_uncommitted_changes)
  if [ -z "$changes" ]; then
    echo "$commit"
  else
    echo "$commit-modified-$(git hash-object --stdin <<<"$changes" | cut -c -8)"
  fi
}

# print_variable_names prints the variables of the Makefile, and those that the tests read directly.
print_variable_names() {
  grep -Eo '\$\([A-Z_]+\)' Makefile | tr -cd 'A-Z_\n'
  printf '%s\n' CHAOS_ONLY GOFLAGS
}

# print_overrides prints the variables that the caller has set, because they can shorten a test. make also exports the
# variables from its command line.
print_overrides() {
  local name
  print_variable_names | sort -u | while read -r name; do
    if [ "$name" != ONLY ] && [ "$name" != TEST_SEED ] && printenv "$name" >/dev/null; then
      printf '%s=%s ' "$name" "$(printenv "$name")"
    fi
  done
}

format_duration() {
  printf '%dm%02ds' $(($1 / 60)) $(($1 % 60))
}

# report_progress LOG prints the elapsed time and the last line of the log at intervals, until it is stopped.
report_progress() {
  local start=$SECONDS
  # The redirection keeps the last sleep from holding the caller's output open.
  while sleep $progress_interval_seconds >/dev/null 2>&1; do
    echo "  $(format_duration $((SECONDS - start))) $(tail -n 1 "$1" | cut -c -100)"
  done
}

stop_progress() {
  [ -n "$progress_pid" ] || return 0
  kill "$progress_pid"
  wait "$progress_pid"
  progress_pid=
} 2>/dev/null

# save_result STEP OUTCOME DURATION DETAILS saves the step's line of the summary.
save_result() {
  printf '%-8s %-16s %7s  %s\n' "$2" "$1" "$3" "$4" | sed 's/ *$//' >"$results/$1.result"
}

# print_why_not_run STEP STATUS LOG prints the reason if all or a part of the step did not run, unless a test failed.
print_why_not_run() {
  local step=$1 status=$2 log=$3
  if [ "$status" = 0 ]; then
    [ "$step" = "$step_with_expected_skips" ] || awk -f "$scripts/skipped-tests.awk" "$log"
  elif ! grep -aq '^ *--- FAIL' "$log"; then
    awk 'sub(/^Cannot run: /, "") { print; exit }' "$log"
  fi
}

# run_step STEP runs a step and saves its result. It succeeds if the step passed.
run_step() {
  local step=$1 log=$results/$1.log start=$SECONDS status=0 outcome details
  save_result "$step" 'not run' '' 'The step was interrupted.'

  report_progress "$log" &
  progress_pid=$!
  "${MAKE:-make}" --no-print-directory "$step" >"$log" 2>&1 </dev/null || status=$?
  stop_progress

  details=$(print_why_not_run "$step" $status "$log") || return
  if [ -n "$details" ]; then
    outcome='not run'
  elif [ $status != 0 ]; then
    outcome=FAILED
    details="See $log, and repeat with: $(print_overrides)TEST_SEED=$TEST_SEED make $step"
  else
    outcome=passed
    details=$(print_overrides)
  fi
  save_result "$step" "$outcome" "$(format_duration $((SECONDS - start)))" "$details"
  [ "$outcome" = passed ]
}

print_summary() {
  local step summary
  for step in "${all_steps[@]}"; do
    [ -e "$results/$step.result" ] || save_result "$step" 'not run' '' 'The step has not been started on this code.'
  done
  summary=$(for step in "${all_steps[@]}"; do cat "$results/$step.result"; done)
  printf '\nLong tests of %s, with logs in %s:\n%s\n' "$code_version" "$results" "$summary"
  printf '%d passed, %d failed, %d not run\n' \
    "$(grep -c '^passed' <<<"$summary")" "$(grep -c '^FAILED' <<<"$summary")" "$(grep -c '^not run' <<<"$summary")"
}

for step in "${selected_steps[@]}"; do
  if [[ " ${all_steps[*]} " != *" $step "* ]]; then
    echo "Unknown step \"$step\" in ONLY. Choose from: ${all_steps[*]}" >&2
    exit 2
  fi
done

code_version=$(print_code_version) || exit
results=bin/long-tests/$code_version
mkdir -p "$results" || exit

progress_pid=
trap 'stop_progress; print_summary; exit 130' INT TERM

status=0
position=0
for step in "${selected_steps[@]}"; do
  position=$((position + 1))
  echo "[$position/${#selected_steps[@]}] $(date +%H:%M) Running $step with TEST_SEED=$TEST_SEED, and its log in $results/$step.log"
  run_step "$step" || status=1
  cat "$results/$step.result"
done
print_summary
exit $status
