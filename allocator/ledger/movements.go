package ledger

import (
	"cmp"
	"slices"

	"stockade/allocator"
)

// An inventory count can be reported hours after the shelf was counted. To account for the stock movements in between,
// a SKU's anchor logs every change of the book inventory with its time, for three days:
//
//	on hand == the counted units + the movements since the count
//
// A count therefore only needs to state its time. Conversely, the last count already includes every movement that
// happened before it. If such a movement is reported late, it changes the book inventory but not the on-hand stock.
// The initial stock can include a movement too (initial_stock.go).
//
// A non-anchor shard uses the same log for the movements that it has not sent to the anchor yet.

// movement is a change of a SKU's book inventory, as a command reports it.
type movement struct {
	units allocator.Quantity
	at    allocator.Millis // Zero means now.
	// isIncoming means that the movement brings units from outside the SKU, or reverts one that did. The units of the SKU's
	// own orders cannot be older than the SKU.
	isIncoming bool
}

// stockMovement is the logged change of a SKU's book inventory at one time.
type stockMovement struct {
	units allocator.Quantity
	at    allocator.Millis
}

// movementLog contains the stock movements of a SKU, sorted by time. Views share the entries, so the first write in
// a new epoch copies them.
type movementLog struct {
	entries          []stockMovement
	copyOnWriteEpoch uint64
}

// editMovementLog returns the movement log of a bucket for writing, and creates the log if needed.
func (s *stock) editMovementLog(bucketNo uint32) *movementLog {
	b := s.edit(bucketNo)
	if b.movementLogRef == 0 {
		b.movementLogRef = s.movementLogs.AppendZero(s.copyOnWriteEpoch) + 1
	}
	log := s.movementLogs.Edit(b.movementLogRef-1, s.copyOnWriteEpoch)
	if log.copyOnWriteEpoch != s.copyOnWriteEpoch {
		log.entries = slices.Clone(log.entries)
		log.copyOnWriteEpoch = s.copyOnWriteEpoch
	}
	return log
}

// movements returns the logged stock movements of a bucket, oldest first.
func (s *stock) movements(bucketNo uint32) []stockMovement {
	if b := s.at(bucketNo); b.movementLogRef != 0 {
		return s.movementLogs.At(b.movementLogRef - 1).entries
	}
	return nil
}

// firstMovementAfter returns the index of the first movement that is later than the given time, or len(all) if
// there is none.
func firstMovementAfter(all []stockMovement, at allocator.Millis) int {
	i, _ := slices.BinarySearchFunc(all, at, func(b stockMovement, at allocator.Millis) int {
		return cmp.Or(cmp.Compare(b.at, at), -1) // An equal time counts as earlier.
	})
	return i
}

// add inserts a movement, or merges it into the entry with the same time.
func (ml *movementLog) add(at allocator.Millis, units allocator.Quantity) {
	i := firstMovementAfter(ml.entries, at)
	if i > 0 && ml.entries[i-1].at == at {
		ml.entries[i-1].units += units
		return
	}
	ml.entries = slices.Insert(ml.entries, i, stockMovement{units, at})
}

// A movement log has one entry for each millisecond with a movement. These limits bound its memory and the work of
// an inventory count.
const (
	// numExactMovements is the number of newest entries that always keep their exact time.
	numExactMovements = 1 << 16
	// movementLogMergeThreshold is the length at which older entries are merged, about 6 MiB. It leaves room for the
	// exact entries and for one entry per second of allocator.MaxInventoryCountAge.
	movementLogMergeThreshold = 6 * numExactMovements
)

// appendToMovementLog adds a movement to the log of a bucket, and keeps the log within movementLogMergeThreshold.
func (s *State) appendToMovementLog(bucketNo uint32, at allocator.Millis, units allocator.Quantity) {
	log := s.stock.editMovementLog(bucketNo)
	previousLen := len(log.entries)
	log.add(at, units)
	// Unsent entries never expire, so merging may not shorten them. The next attempt then waits for more entries.
	grown := len(log.entries) > previousLen
	if grown && len(log.entries) >= movementLogMergeThreshold && len(log.entries)%numExactMovements == 0 && s.usesRules6() {
		log.mergeOlderEntriesBySecond(s.stock.at(bucketNo).lastTimedCountAt)
	}
}

// mergeOlderEntriesBySecond merges the older entries of each second into the last of them. It never merges entries
// from both sides of the last count, so that the same count still gives the same result.
func (ml *movementLog) mergeOlderEntriesBySecond(countedAt allocator.Millis) {
	older, exact := ml.entries[:len(ml.entries)-numExactMovements], ml.entries[len(ml.entries)-numExactMovements:]
	merged := older[:1]
	for _, next := range older[1:] {
		last := &merged[len(merged)-1]
		spansCount := last.at <= countedAt && countedAt < next.at
		if last.at/1000 != next.at/1000 || spansCount {
			merged = append(merged, next)
			continue
		}
		last.at = next.at
		last.units += next.units
	}
	merged = append(merged, exact...)
	ml.entries = merged
}

// recordStockMovement emits the event for a movement, and logs it. If the stock already included the movement, the on-hand
// stock stays as it was.
func (s *State) recordStockMovement(kind allocator.EventKind, bucketNo uint32, m movement, reference string) {
	s.emitSKUEvent(kind, bucketNo, m.units, reference)
	if s.format5Since == 0 || m.units == 0 {
		return
	}
	s.appendToMovementLog(bucketNo, s.recordedMovementTime(bucketNo, m.at), m.units)
	s.pruneMovementLog(bucketNo)
	if s.stockIncludes(bucketNo, m) {
		s.applyCountCorrection(bucketNo, -m.units)
		s.emitSKUEvent(allocator.EventStockCounted, bucketNo, -m.units, "")
	}
	s.preventUndoIfInEarlierStock(bucketNo, m)
}

// stockIncludes reports whether the last count of a SKU, or its initial stock, has already included a movement.
func (s *persistentState) stockIncludes(bucketNo uint32, m movement) bool {
	return s.includedInLastCount(bucketNo, m.at) || m.arrivedBefore(s.initialStockAt(s.stock.at(bucketNo)))
}

// capOverdueAllocations runs after a SKU has received units permanently. It caps the SKU's overdue allocations at
// the units that were available before, so that the new units do not move back to the source SKU.
func (s *State) capOverdueAllocations(bucketNo uint32, units allocator.Quantity) {
	if s.format5Since != 0 && units > 0 {
		s.allocations.capOverdue(bucketNo, s.clock.now, max(0, s.stock.at(bucketNo).availableInStock()-units))
	}
}

// includedInLastCount reports whether a movement at the given time happened before the SKU's last inventory count.
// It returns false for a zero time, which means now.
func (s *persistentState) includedInLastCount(bucketNo uint32, at allocator.Millis) bool {
	return at != 0 && s.recordedMovementTime(bucketNo, at) <= s.stock.at(bucketNo).lastTimedCountAt
}

// pruneMovementLog removes the movements of a SKU that are too old for any inventory count to need them.
func (s *State) pruneMovementLog(bucketNo uint32) {
	numExpired := firstMovementAfter(s.stock.movements(bucketNo), s.clock.now-allocator.MaxInventoryCountAge-1)
	if numExpired > 0 {
		log := s.stock.editMovementLog(bucketNo)
		log.entries = log.entries[numExpired:]
		if len(log.entries) == 0 {
			log.entries = nil
		}
	}
}

// pruneNextMovementLogAndReceiptPage removes expired data that no command would touch. Each second of log time selects
// one bucket in turn, whose movement log is pruned. Non-anchor buckets are skipped, because their logs contain unsent
// movements. Before format 13, each second also selects one page of receipts that was kept for a pre-order, which is purged
// if it is no longer needed.
func (s *State) pruneNextMovementLogAndReceiptPage() {
	if s.format5Since == 0 || s.stock.buckets.Len() == 0 {
		return
	}
	second := s.clock.now / 1000
	bucketNo := uint32(second % allocator.Millis(s.stock.buckets.Len()))
	if s.stock.at(bucketNo).isAnchor {
		s.pruneMovementLog(bucketNo)
	}
	if receipts := &s.records.Receipts; receipts.OverduePages > 0 && !s.usesRules13() {
		at := int(second % allocator.Millis(receipts.OverduePages))
		if s.returnWindowExpired(receipts.Pages[at].LastReturnWindowStart) && !s.hasUnfilledPreorder(receipts.Pages[at]) {
			s.purgeReceiptPage(at)
		}
	}
}

// clampToSaleTimeBeforeRules6 returns the time to record for a shipment or return of units that were sold at the given
// time. Zero means now. The rules of format 5 raise an earlier time to that of the sale. Later rules accept it, because
// a shipment can leave before its order is confirmed.
func (s *persistentState) clampToSaleTimeBeforeRules6(soldAt, at allocator.Millis) allocator.Millis {
	if at == 0 || s.usesRules6() {
		return at
	}
	return max(soldAt, at)
}

// timeOrLogTime returns the time of a count or movement. A time that is zero or in the future means log time. The
// rules of format 5 round the result up to the end of its second.
func (s *persistentState) timeOrLogTime(at allocator.Millis) allocator.Millis {
	if at == 0 || at > s.clock.now {
		at = s.clock.now
	}
	if s.usesRules6() {
		return at
	}
	return min(at/1000*1000+999, allocator.MaxLogTime)
}

// isOrderedByLogPosition reports whether a count or movement has no usable time of its own. It then happens after
// everything that precedes it in the log, even within one millisecond.
func (s *persistentState) isOrderedByLogPosition(at allocator.Millis) bool {
	return s.usesRules6() && (at == 0 || at > s.clock.now)
}

// recordedMovementTime returns the time at which a stock movement of a bucket is recorded. A count includes the
// movement exactly when this time is not later than the count's.
func (s *persistentState) recordedMovementTime(bucketNo uint32, at allocator.Millis) allocator.Millis {
	if !s.isOrderedByLogPosition(at) {
		return s.timeOrLogTime(at)
	}
	afterLastCount := min(s.stock.at(bucketNo).lastTimedCountAt+1, allocator.MaxLogTime)
	return max(s.clock.now, afterLastCount)
}

// recordedCountTime returns the time at which a count of a bucket is recorded.
func (s *persistentState) recordedCountTime(bucketNo uint32, at allocator.Millis) allocator.Millis {
	if earlier := s.stock.at(bucketNo).lastFutureCount; at != 0 && at == earlier.statedAt {
		return earlier.recordedAt
	}
	if !s.isOrderedByLogPosition(at) {
		return s.timeOrLogTime(at)
	}
	latest := max(s.clock.now, s.stock.at(bucketNo).lastTimedCountAt)
	if all := s.stock.movements(bucketNo); len(all) > 0 {
		latest = max(latest, all[len(all)-1].at)
	}
	return latest
}

// bookInventoryAt returns the book inventory that a SKU had at the given time.
func (s *persistentState) bookInventoryAt(bucketNo uint32, at allocator.Millis) allocator.Quantity {
	booked, all := s.stock.at(bucketNo).bookInventory(), s.stock.movements(bucketNo)
	for _, b := range all[firstMovementAfter(all, at):] {
		booked -= b.units
	}
	return booked
}

// maxPastBookInventory returns an upper bound for the book inventory that a SKU can have had. The bound is the
// total of all incoming units, or the peak in the movement log if that is higher.
func (s *persistentState) maxPastBookInventory(bucketNo uint32) allocator.Quantity {
	b := s.stock.at(bucketNo)
	booked := b.bookInventory()
	highest := max(booked, b.initialAndRestocked, booked+b.shipped+max(0, b.shippedElsewhereLessMovedIn))
	for _, movement := range slices.Backward(s.stock.movements(bucketNo)) {
		booked -= movement.units
		highest = max(highest, booked)
	}
	return highest
}
