#!/usr/bin/env bash
# Injects known bugs into a copy of HEAD, one at a time, and runs the test that must catch each.
# An argument selects the bugs whose description contains that text.
#
# A bug counts as caught only if its test fails with the bug, and passes without it under the same settings. Any other
# result fails the script, including a timeout, a build error and a killed process.
#
# A bug in the ledger takes effect only under the newest rules. A test that runs only older formats therefore misses it.
set -euo pipefail
GO=${GO:-go}
only=${1:-}
root=$(git -C "$(dirname "${BASH_SOURCE[0]}")" rev-parse --show-toplevel)
copy=$(mktemp -d)
trap 'git -C "$root" worktree remove --force "$copy"; rm -f "$copy.log"' EXIT
git -C "$root" worktree add --quiet --detach "$copy" HEAD
cd "$copy"
bad=0
selected=0
passing_tests= # The tests that have passed without a bug, each in brackets.

cat >allocator/ledger/mutants.go <<'EOF'
package ledger

import (
	"unsafe"

	"stockade/allocator"
)

func (s *persistentState) newest() bool { return s.rules == allocator.NewestRules }

// A stock does not know the rules, but it is always a field of a persistentState.
func (s *stock) newest() bool {
	return (*persistentState)(unsafe.Add(unsafe.Pointer(s), -int(unsafe.Offsetof(persistentState{}.stock)))).newest()
}

func bugIf[T any](active bool, wrong, right T) T {
	if active {
		return wrong
	}
	return right
}
EOF

logged() { grep -aEq "$1" "$copy.log"; }

# run_test PACKAGE TEST prints "passed", "failed", or the reason why the test has no result.
run_test() {
	# Some bugs show in only one of several hundred random runs.
	if STOCKADE_SIM_SEEDS=3000 POWERLOSS_MOMENTS=200 CLUSTERSIM_SEEDS=40 RAPID_NOFAILFILE=true RAPID_SHRINKTIME=0s \
		"$GO" test -count=1 -failfast -timeout 20m -run "^$2" "$1" >"$copy.log" 2>&1; then
		echo passed
	elif logged '^panic: test timed out|^\*\*\* Test killed'; then
		echo "TIMED OUT"
	elif logged '\[(build|setup) failed\]'; then
		echo "DOES NOT BUILD"
	elif logged '^signal: |^fatal error: .*(out of|cannot allocate) memory'; then
		echo KILLED
	elif logged '^ *--- FAIL|^panic: '; then
		echo failed
	else
		echo "ENDED WITHOUT A RESULT"
	fi
}

# plant WHAT FILE OLD NEW PACKAGE TEST: OLD is text that FILE has once.
plant() {
	[[ $1 == *"$only"* ]] || return 0
	selected=$((selected + 1))
	local text verdict control
	text=$(<"$2")
	local without=${text/"$3"/}
	: >"$copy.log"
	if [[ $text == "$without" || $without == *"$3"* ]]; then
		verdict="NOT APPLIED: $2 does not contain this text exactly once: $3"
	elif [[ $2 == allocator/ledger/* && $4 != *"s.newest()"* ]]; then
		verdict="NOT APPLIED: a bug in the ledger must depend on s.newest()"
	else
		printf '%s\n' "${text/"$3"/"$4"}" >"$2"
		verdict=$(run_test "$5" "$6")
		git checkout --quiet .
	fi
	case $verdict in
		passed) verdict=SURVIVED ;;
		failed) verdict=caught ;;
	esac
	if [[ $verdict == caught && $passing_tests != *"[$5 $6]"* ]]; then
		control=$(run_test "$5" "$6")
		if [[ $control == passed ]]; then
			passing_tests+="[$5 $6]"
		else
			verdict="DOES NOT PASS WITHOUT THE BUG: $control"
		fi
	fi
	printf '%-80s %s %s: %s\n' "$1" "$5" "$6" "$verdict"
	if [[ $verdict != caught ]]; then
		tail -n 20 "$copy.log"
		bad=1
	fi
}

protocol=(./shard/leader/waitqueue 'TestProtocol$')
model=(./allocator/ledger '(TestModel|TestScripts|TestPrecedence|TestReservePrecedence)')

# The stock of one shard.
oversell=("the last unit is sold twice" allocator/ledger/reserve.go
	'case line.Quantity <= b.reservableUnits():' 'case line.Quantity <= b.reservableUnits()+bugIf[allocator.Quantity](s.newest(), 1, 0):')
plant "${oversell[@]}" "${protocol[@]}"
plant "${oversell[@]}" ./allocator/ledger 'TestModelOneShard$'
plant "a retry reserves stock again" allocator/ledger/reserve.go \
	'if seen {' 'if seen && (cmd.KeyTime != 0 || !s.newest()) {' "${protocol[@]}"
plant "a key reused with a different body replays the first response" allocator/ledger/reserve_replay.go \
	'r.Fingerprint != cmd.Fingerprint || ' 'r.Fingerprint != cmd.Fingerprint && !s.newest() || ' "${model[@]}"
plant "a buyer gets one unit more than the limit" allocator/ledger/reserve.go \
	's.unitsCountedAfter(line) > b.policy.MaxPerBuyer' \
	's.unitsCountedAfter(line) > b.policy.MaxPerBuyer+bugIf[allocator.Quantity](s.newest(), 1, 0)' "${model[@]}"
plant "a canceled reservation does not release its units" allocator/ledger/confirm_cancel.go \
	's.releaseAllUnits(h)' 'if !s.newest() { s.releaseAllUnits(h) }' "${model[@]}"
plant "a reservation expires a millisecond early" allocator/ledger/expiry.go \
	'NextExpiry()
		if !ok || at > s.clock.now {' 'NextExpiry()
		if !ok || at > s.clock.now+bugIf[allocator.Millis](s.newest(), 1, 0) {' ./allocator/ledger Test

# Units that move between shards.
plant "a transfer is applied twice" allocator/ledger/transfer.go \
	'if cmd.FirstSeq+uint64(i) <= last {' 'if cmd.FirstSeq+uint64(i) <= last && !s.newest() {' "${protocol[@]}"
plant "a snapshot loses the record of received transfers" allocator/ledger/snapshot_read.go \
	's.lastReceivedSeq[i] = r.' 's.lastReceivedSeq[i] = bugIf[uint64](s.newest(), 0, 1) * r.' "${protocol[@]}"
plant "an old policy overwrites a newer one" allocator/ledger/transfer.go \
	'&& policy.Version > b.policy.Version' '&& (policy.Version > b.policy.Version || s.newest() && policy.Version < b.policy.Version)' "${model[@]}"
plant "units in transit are not counted" shard/leader/waitqueue/view.go \
	'inTransit := cut.InTransit()' 'inTransit := 0 * cut.InTransit()' "${protocol[@]}"
plant "a transfer that timed out is not retried" shard/leader/outbox/sender.go \
	'dest.deliveredThroughSeq = dest.removedThroughSeq' 'dest.deliveredThroughSeq = dest.sentThroughSeq' "${protocol[@]}"
plant "the newer of two competing requests keeps its units" shard/leader/waitqueue/claims.go \
	'cmp.Compare(s.home, requester)) < 0' 'cmp.Compare(s.home, requester)) > 0' ./shard/leader/waitqueue Test
plant "stale stock levels justify a rejection" allocator/cut.go \
	'const MaxRejectionCutAgeMillis = 50' 'const MaxRejectionCutAgeMillis = 50_000' ./shard/leader TestStalenessOfRejections
plant "after shard activation, the old home shard still accepts some moved keys" allocator/ledger/reserve.go \
	's.reassignedToOtherHome(&cmd.Key, &cmd.Buyer)' 's.reassignedToOtherHome(&cmd.Key, &cmd.Buyer) && (cmd.Key[9]%4 != 1 || !s.newest())' "${protocol[@]}"
plant "the new home shard does not consult the old one" shard/leader/waitqueue/split.go \
	'filter.MayStayAtShard0(command)' 'filter.MayStayAtShard0(command) && filter == nil' "${protocol[@]}"
plant "after shard activation, a SKU's additional shards are not reported" allocator/ledger/read.go \
	'activeShards: s.numActiveShards, hasBucket: true' 'activeShards: bugIf(s.newest(), s.cfg.InUse, s.numActiveShards), hasBucket: true' \
	./allocator/ledger 'TestSplitChangesLevels$'
plant "a moved buyer can reserve at the old home shard again" allocator/ledger/reserve.go \
	' || s.reassignedToOtherHome(&allocator.Key{}, buyer)' ' || !s.newest() && s.reassignedToOtherHome(&allocator.Key{}, buyer)' "${protocol[@]}"

# Raft and time.
plant "a strong read does not wait for committed entries to be applied" shard/raftgroup/barrier.go \
	'b.raft.Barrier(raftEnqueueTimeout).Error()' 'b.raft.VerifyLeader().Error()' ./shard 'TestBarrierMeansApplied$'
plant "a new leader serves requests before it has applied earlier entries" shard/leadership.go \
	'if err := r.group.Barrier(ctx); err != nil {' 'if err := ctx.Err(); err != nil {' ./shard 'TestBarrierMeansApplied$'
plant "a follower treats its own uncommitted entries as committed" shard/raftgroup/rpc_filter.go \
	'req.LeaderCommitIndex = min(' '_ = min(' ./shard/raftgroup 'TestOnlySharedEntriesAreCommitted$'
plant "log time follows any jump of the wall clock" raftfsm/clock.go \
	'max(0, min(ahead, ppm(at-c.baseMonotonic, maxSlewPPM)))' 'max(0, ahead)' ./raftfsm TestClock
plant "new directory entries are not fsynced" internal/atomicfile/atomicfile.go \
	'return platform.SyncDir(parent)' 'return nil' ./shard 'TestPowerLoss$'

# Votes of replicas that lag.
voter=shard/raftgroup/lagging_voter.go
plant "election: a lagging replica rejects a new member" $voter \
	'g.skipMembershipCheck(candidate)' '_ = candidate' ./shard/raftgroup 'TestLaggingReplicaVotesForNewMember$'
plant "election: a removed member without a newer log gets a vote" $voter \
	'if g.logTracker.endsBefore(lastIndex, lastTerm) {' 'if true {' ./shard/raftgroup 'TestVotesForUnknownCandidates$'
plant "election: two candidates get a vote under one substitute address" $voter \
	'candidate.ID = []byte(servers[i].Name)' 'candidate.ID = []byte(servers[i].Name); candidate.Addr = candidate.ID' \
	./shard/raftgroup 'TestVotesForUnknownCandidates$'
keeps_leader=("election: a candidate never forgets a lost leader" $voter 'g.followKnownLeader()' '')
plant "${keeps_leader[@]}" ./shard/raftgroup 'TestCandidateForgetsLostLeader$'
plant "${keeps_leader[@]}" ./shard/raftgroup 'TestTransferTargetForgetsLostLeader$'
plant "election: the substitute heartbeat starts a new term" $voter \
	'term := g.raft.CurrentTerm()' 'term := g.raft.CurrentTerm() + 1' ./shard/raftgroup 'TestSubstituteHeartbeatKeepsTermAndLeader$'
plant "election: substitute heartbeats keep a follower with a lost leader" $voter \
	'g.raft.State() != raft.Candidate' 'g.raft.State() == raft.Leader' ./shard/raftgroup 'TestFollowerGetsNoSubstituteHeartbeat$'
plant "election: a replaced leader keeps its read lease" shard/raftgroup/read_lease.go \
	'return supporters > voters/2' 'return supporters > 0' ./shard/raftgroup 'TestReadLease$'

# Pre-orders and products.
plant "a SKU-wide shipment includes pre-orders whose units have not arrived" allocator/ledger/ship.go \
	'max(soldAt, progress.CountsAsSoldAt) < s.at' 'bugIf(s.newest(), soldAt, max(soldAt, progress.CountsAsSoldAt)) < s.at' ./allocator/ledger 'TestDays$'
plant "lines of one cart are not summed for a shared limit" allocator/ledger/limit_group.go \
	'totals[*group] = total + change' 'totals[*group] = total + bugIf(s.newest(), 0, change)' ./allocator/ledger 'TestDays$'
plant "an earlier SKU-wide shipment includes units added by an exchange" allocator/ledger/exchange.go \
	'l.detachFromShipmentCutoff(max(s.clock.now, 1))' 'l.detachFromShipmentCutoff(bugIf(s.newest(), 0, max(s.clock.now, 1)))' ./allocator/ledger 'TestDays$'

# The re-entry after a restore.
plant "re-entry: a repeated run ships an order again" cmd/stockade/reentry/orders.go \
	'IdempotencyKey: keyPrefix + o.ID + m.keySuffix' 'IdempotencyKey: ""' ./cmd/stockade/reentry 'TestSecondRunCompletesFirst$'

# Groups of commands.
plant "groups: a part of a response is lost" shard/transport/peernet/conn.go \
	'm.call.(PartHandler).HandlePart(m.body)' '' ./shard/shardrpc 'TestResponseToGroupComesInParts$'
plant "groups: a timeout ends a command that has its result" shard/shardrpc/dispatch_attempt.go \
	'if !a.hasLeft[i].Swap(true) {' 'if !a.hasLeft[i].Swap(true) || i > 0 {' ./shard/shardrpc 'TestDispatcherOutcomesUnderFaults$'
plant "groups: a sold-out rejection is shared with a different cart" shard/leader/prediction.go \
	'slices.Equal(p.soldOut.lines, p.Lines())' '!slices.Equal(p.soldOut.lines, nil)' ./shard/leader 'TestSoldOutRejectionIsSharedOnlyByEqualRequests$'
plant "groups: a retry gives its result to the first command" shard/shardrpc/proposal.go \
	'p.Done(first+index, r)' 'p.Done(index, r)' ./tests/clustersim 'TestRandomFaults$'

# Overload.
plant "the write queue is not fair across SKUs" raftfsm/queue.go \
	'% flowCount)' '% 1)' ./raftfsm '(TestHotSKUDoesNotDelayOthers|TestFlows)$'
plant "reads can use up a router's entire request capacity" router/admission.go \
	'r.inFlightLimit - r.inFlightLimit/2' 'r.inFlightLimit' ./router 'TestReadsAreRejectedFirst$'

# Bugs that need both a feature and a fault.
swarm=(./tests/clustersim 'TestRandomFaults$')
plant "swarm: a snapshot omits the counts of buyers" allocator/ledger/snapshot_read.go \
	'if e.units != 0 && e.buyer' 'if !s.newest() && e.units != 0 && e.buyer' "${swarm[@]}"
plant "swarm: a snapshot omits the number of waitlist entries" allocator/ledger/snapshot_read.go \
	'rec.Status == allocator.StatusWaiting {' 'rec.Status == allocator.StatusWaiting && !s.newest() {' "${swarm[@]}"
plant "swarm: a snapshot omits a draw" allocator/ledger/snapshot_read.go \
	'r.readBucket(&b)' 'r.readBucket(&b); if s.newest() { b.policy.DrawLength = 0 }' "${swarm[@]}"
plant "swarm: a snapshot omits a pause" allocator/ledger/snapshot_read.go \
	'r.readBucket(&b)' 'r.readBucket(&b); if s.newest() { b.policy.Paused = false }' "${swarm[@]}"
plant "swarm: a node deletes its audit log when it restarts" router/history/size_limit.go \
	'os.Remove(s.copyPath())' 'os.Remove(s.path)' "${swarm[@]}"
plant "swarm: an audit record that no node has stored is not reported" router/history/audit_sender.go \
	's.noteResult(writes, err == nil)' 's.noteResult(writes, err == nil || true)' "${swarm[@]}"


# The planner. Every path that changes a SKU must depend on it.
plant "planner: no objection rejects a change" router/plan/objections.go \
	'return !c.Allowed.Has(code) &&' 'return false && !c.Allowed.Has(code) &&' ./router/httpapi TestEveryPathHasTheSamePlan

# The tools that record stock.
shelf=(./tests/cli 'TestShelf$')
plant "tools: the restock route ignores the time of a delivery" router/skus.go \
	'At:          allocator.Millis(req.HappenedAt),' '' "${shelf[@]}"
plant "tools: a bulk change ignores the time of a delivery" router/bulk/delta.go \
	'Reference: a.reference, HappenedAt: a.happenedAt}' 'Reference: a.reference}' "${shelf[@]}"
plant "tools: a bulk change ignores the time of a pickup" router/bulk/action.go \
	'SoldBefore: a.soldBefore, HappenedAt: a.happenedAt}' 'SoldBefore: a.soldBefore}' "${shelf[@]}"
plant "tools: an undo reverts a movement that a count has included" router/bulk/opposite_movement.go \
	'min(cmp.Or(happenedAt, appliedAt), appliedAt)' 'cmp.Or(appliedAt, happenedAt)' "${shelf[@]}"
plant "tools: an import ignores the column happened_at" router/imports/restock.go \
	'if row.HappenedAt == 0 ||' 'if row.HappenedAt >= 0 ||' "${shelf[@]}"
plant "tools: an import's preview accepts a count in the future" router/imports/count.go \
	'im.validateTime(router.ValidatePastTime, "/counted_at", count.CountedAt)' 'im.validateTime(router.ValidatePastTime, "/counted_at", 0)' "${shelf[@]}"
plant "tools: the command line does not send the time of a bulk change" cmd/stockade/commands/skucmd/bulk.go \
	'cli.AddMovementTimeFlag(cmd, &body.HappenedAt,' 'cli.AddMovementTimeFlag(cmd, new(api.Time),' "${shelf[@]}"

if [[ $selected == 0 ]]; then
	echo "No bug's description contains \"$only\"." >&2
	exit 2
fi
exit $bad
