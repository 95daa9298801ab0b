package missing

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"stockade/router/api"
)

// A movement that a count or the initial stock already included is absorbed: the ledger follows its event with a count that
// reverses it. The event lacks the time at which the movement happened, so the restored cluster would not absorb it again.
//
// This file removes such pairs. A real count can look like a reversal, but the two changes then cancel each other too, so the
// stock still equals that of the source. An absorbed shipment or return must be repeated for its order, so its count stays listed.

// maxMoveDelay is how far the times of a move and of its arrival in another shard may differ. After a longer delay, the
// reversal stays listed as a count.
const maxMoveDelay = time.Minute

// sourceChange is a stock change as the sources have it.
type sourceChange struct {
	StockChange
	event   EventID // It is zero if a shop has chosen the ID.
	isEvent bool
	// isAbsorbed means that the change is an absorbed movement or its reversal. For a move, it describes the source SKU.
	isAbsorbed         bool
	isAbsorbedByTarget bool
}

// isArrival reports whether the change is the second half of a move. Only the first half is listed. If the backup has that
// half, the restored cluster completes the move.
func (s *sourceChange) isArrival() bool { return s.isEvent && s.Kind == KindMove && s.Units > 0 }

func (s *sourceChange) mayBeReversal() bool {
	return s.isEvent && s.Kind == KindCount && s.Reference == "" && !s.isAbsorbed
}

// findAbsorbedMovements returns all stock changes except arrivals, and marks the absorbed ones. The result does not depend on
// the order of the files, so each run skips the same movements.
func findAbsorbedMovements(byID map[string]StockChange) []sourceChange {
	var all []sourceChange
	for _, change := range byID {
		next := sourceChange{StockChange: change}
		if id, ok := parseEventID(change.ID); ok {
			next.event, next.isEvent = id, true
		}
		if !next.isArrival() {
			all = append(all, next)
		}
	}
	slices.SortFunc(all, func(a, b sourceChange) int {
		return cmp.Or(cmp.Compare(a.event.Cluster, b.event.Cluster), cmp.Compare(a.event.Shard, b.event.Shard),
			comparePositions(a.event.Position, b.event.Position), strings.Compare(a.ID, b.ID))
	})
	for i := 1; i < len(all); i++ {
		if movement, count := &all[i-1], &all[i]; count.reverses(movement) {
			movement.isAbsorbed, count.isAbsorbed = true, true
		}
	}
	markAbsorbedArrivals(all)
	return all
}

// reverses reports whether s takes back the preceding change of its log entry.
func (s *sourceChange) reverses(previous *sourceChange) bool {
	isSameLog := previous.isEvent && s.event.Cluster == previous.event.Cluster && s.event.Shard == previous.event.Shard
	isSameEntry := isSameLog && s.event.Position.Index == previous.event.Position.Index
	isMovement := previous.canBeRepeated() || previous.Kind == KindMove
	return s.mayBeReversal() && isSameEntry && isMovement && s.SKU == previous.SKU && s.Units == -previous.Units
}

// markAbsorbedArrivals finds the moves that their target SKU has absorbed. The target can belong to another shard, so only
// the units and the time connect its reversal with the move.
func markAbsorbedArrivals(all []sourceChange) {
	type reversalKey struct {
		sku   string
		units int64
	}
	reversals := make(map[reversalKey][]*sourceChange)
	for i := range all {
		if count := &all[i]; count.mayBeReversal() {
			key := reversalKey{count.SKU, count.Units}
			reversals[key] = append(reversals[key], count)
		}
	}
	for i := range all {
		move := &all[i]
		if !move.isEvent || move.Kind != KindMove {
			continue
		}
		for _, count := range reversals[reversalKey{move.Reference, move.Units}] {
			if !count.isAbsorbed && isWithinMoveDelay(move.At, count.At) {
				move.isAbsorbedByTarget, count.isAbsorbed = true, true
				break
			}
		}
	}
}

func isWithinMoveDelay(a, b api.Time) bool { return a.Time().Sub(b.Time()).Abs() <= maxMoveDelay }

// changesNothing reports whether the change has left the stock of all its SKUs as it was.
func (s *sourceChange) changesNothing() bool {
	return s.isAbsorbed && (s.Kind != KindMove || s.isAbsorbedByTarget)
}
