#!/usr/bin/env bash
# Runs parts of make bench one at a time, and continues after a failure. bench/README.md describes the parts.
#
# Usage: parts.sh [PART[/CASE]...]
#
# The results are stored per commit. Each part has a log, and a Markdown file with its duration and its tables. The
# report joins those files, so it includes the parts that earlier calls ran on the same commit.
set -uo pipefail
shopt -s nullglob
cd "$(dirname "${BASH_SOURCE[0]}")/.." || exit

published_parts=(clients tail sustained patterns overload failover growth cpu memory chain aged)
other_parts=(tls crowds shards builds members snapshots reports)
parts_without_cases=(failover memory chain aged tls builds members)

# A setting that is meant for the compiler must not reach the measured servers.
unset GOGC GOMEMLIMIT

# run_test TEST PART [PEER...] installs the peers, and runs a part of a test in bench/peers.
run_test() {
  local test=$1 name=${2%%/*} cases=${2#"${2%%/*}"}
  shift 2
  [ $# = 0 ] || bench/peers/install.sh "$@" || return
  "${GO:-go}" -C bench/peers test -vet=off -timeout 3h -count 1 -v -run "^$test\$/^$name\$$cases" .
}

# run_e2e_test TEST PART runs a test in tests/e2e. The cases of the part are its subtests.
run_e2e_test() {
  local test=$1 cases=${2#"${2%%/*}"}
  "${GO:-go}" test -vet=off -timeout 24h -count 1 -v -run "^$test\$$cases" ./tests/e2e
}

# list_client_libraries PART prints the Redis libraries that the selected languages need.
list_client_libraries() {
  case $1 in
    clients/go*) ;;
    clients/node*) echo ioredis ;;
    clients/asyncio* | clients/threads*) echo redis-py ;;
    clients/php*) echo phpredis ;;
    *) echo ioredis redis-py phpredis ;;
  esac
}

run_part() {
  local libraries
  case ${1%%/*} in
    clients)
      read -r -a libraries <<<"redis $(list_client_libraries "$1")"
      run_test TestParts "$1" "${libraries[@]}"
      ;;
    tail | sustained) run_test TestParts "$1" redis ;;
    patterns) run_test TestParts "$1" redis postgresql ;;
    crowds) run_test TestParts "$1" haproxy ;;
    overload | cpu | memory | chain) run_test TestParts "$1" ;;
    tls) PEERS_SECONDS=${PEERS_SECONDS:-1} run_test TestParts "$1" ;;
    growth | shards | builds) run_test TestSimulatedMachines "$1" ;;
    failover) run_e2e_test TestFailover "$1" ;;
    members) run_e2e_test TestMembersUnderLoad "$1" ;;
    snapshots) run_e2e_test TestAgedBenchmark "$1" ;;
    reports) run_e2e_test TestAgedReports "$1" ;;
    aged) make --no-print-directory aged ;;
  esac
}

# print_tables LOG prints the Markdown tables of a log. Other output may come between the rows of a table, so the captions
# and footnotes are only in the log.
print_tables() {
  awk '
    sub(/^ *\|/, "|") {
      if (/^\|---/) print ""
      if (previous != "") print previous
      previous = $0
    }
    END { if (previous != "") print previous }
  ' "$1"
}

# measure PART runs a part, and saves its log and its section of the report. It succeeds if the part passed.
measure() {
  local part=$1 file=$results/${1//\//-} start=$SECONDS status=0 outcome=Passed duration
  run_part "$part" 2>&1 </dev/null | tee "$file.log" || status=1
  if grep -aq '^testing: warning: no tests to run' "$file.log"; then # For go test, that is a success.
    echo "The part \"$part\" selects no case. See bench/README.md for the names of the cases." >&2
    rm "$file.log"
    return 1
  fi
  [ $status = 0 ] || outcome="**Failed, so the figures are not valid.** See $file.log. Ended"
  duration=$((SECONDS - start))
  {
    echo "## $part"
    echo
    echo "$outcome after $((duration / 60)) min $((duration % 60)) s."
    echo "Command: \`make bench PART='$part'${PEERS_ROUNDS:+ ROUNDS=$PEERS_ROUNDS}${PEERS_SECONDS:+ SECONDS=$PEERS_SECONDS}${PEERS_STORES:+ STORES=$PEERS_STORES}${PEERS_BEFORE:+ BEFORE=$PEERS_BEFORE}\`"
    print_tables "$file.log"
    echo
  } >"$file.part.md"
  return $status
}

print_machine() {
  local cpu_model memory
  cpu_model=$(awk -F ': ' '/^model name/ { print $2; exit }' /proc/cpuinfo)
  memory=$(awk '/^MemTotal/ { printf "%.0f", $2 / 1024 / 1024 }' /proc/meminfo)
  echo "Commit $commit with $("${GO:-go}" env GOVERSION), on ${cpu_model:-$(uname -m)} with $(nproc) cores, $memory GiB of memory and $(uname -sr)."
}

# is_in WORD LIST... reports whether the list has the word.
is_in() {
  grep -qFx -- "$1" <(printf '%s\n' "${@:2}")
}

parts=("$@")
[ $# != 0 ] || parts=("${published_parts[@]}")
for part in "${parts[@]}"; do
  name=${part%%/*}
  if ! is_in "$name" "${published_parts[@]}" "${other_parts[@]}"; then
    echo "Unknown part \"$part\". Choose from: ${published_parts[*]} ${other_parts[*]}" >&2
    exit 2
  fi
  if [ "$part" != "$name" ] && is_in "$name" "${parts_without_cases[@]}"; then
    echo "The part \"$name\" has no cases. Use PART=$name." >&2
    exit 2
  fi
done

commit=$(git rev-parse --short=8 HEAD) || exit
[ -z "$(git status --porcelain)" ] || commit=$commit-modified
results=bin/bench/$commit
mkdir -p "$results" || exit

print_machine
failed=()
for part in "${parts[@]}"; do
  echo "$(date +%H:%M) Running the part $part"
  measure "$part" || failed+=("$part")
  { print_machine; echo; cat /dev/null "$results"/*.part.md; } >"$results/report.md" # There may be no section yet.
done

echo
cat "$results/report.md"
echo "This report is in $results/report.md."
[ ${#failed[@]} = 0 ] || { echo "These parts failed: ${failed[*]}" >&2; exit 1; }
