package ledger

import (
	"cmp"
	"slices"

	"stockade/allocator"
)

// A move reassigns units from one SKU to another, such as a partner's SKU. The anchor of the source SKU applies
// both sides in one log entry: its own bucket of the target SKU receives the units, and transfers them to the
// target's anchor. Every unit therefore belongs to exactly one SKU at all times, and travels like any other unit.
//
// A dated move is a report. Each of its SKUs compares the time with its own last count, and the source can get a shortfall.
//
// A move with a due time is an allocation: the unsold units go back to the source SKU at that time. The anchor of
// the target SKU stores the allocation. Its leader proposes the move back, because other shards may have the units
// by then.

// allocation describes units that a SKU has received from another SKU and must move back at moveBackAt.
type allocation struct {
	bucket     uint32
	moveBackAt allocator.Millis
	units      allocator.Quantity
	sourceSKU  allocator.SKU
}

// allocationList contains the allocations of all SKUs that this shard anchors, sorted by bucket.
type allocationList []allocation

// rangeForBucket returns the index range of a bucket's allocations. It uses a binary search, because thousands of
// SKUs can have allocations.
func (l allocationList) rangeForBucket(bucketNo uint32) (first, end int) {
	first, _ = slices.BinarySearchFunc(l, bucketNo, func(l allocation, bucketNo uint32) int {
		return cmp.Compare(l.bucket, bucketNo)
	})
	end = first
	for end < len(l) && l[end].bucket == bucketNo {
		end++
	}
	return first, end
}

// find returns the index of an allocation, or -1 if the allocation does not exist.
func (l allocationList) find(bucketNo uint32, sourceSKU allocator.SKU, dueAt allocator.Millis) int {
	for i, end := l.rangeForBucket(bucketNo); i < end; i++ {
		if l[i].moveBackAt == dueAt && l[i].sourceSKU == sourceSKU {
			return i
		}
	}
	return -1
}

// add inserts an allocation, or merges it into an existing one with the same SKUs and due time.
func (l *allocationList) add(added allocation) {
	if i := l.find(added.bucket, added.sourceSKU, added.moveBackAt); i >= 0 {
		(*l)[i].units += added.units
		return
	}
	_, end := l.rangeForBucket(added.bucket)
	*l = slices.Insert(*l, end, added)
}

// unitsFrom returns the total of a bucket's allocations from sourceSKU.
func (l allocationList) unitsFrom(bucketNo uint32, sourceSKU allocator.SKU) (units allocator.Quantity) {
	for i, end := l.rangeForBucket(bucketNo); i < end; i++ {
		if l[i].sourceSKU == sourceSKU {
			units += l[i].units
		}
	}
	return units
}

// deductMovedBack reduces the allocations from sourceSKU by units that a client has already moved back to that SKU.
func (l *allocationList) deductMovedBack(bucketNo uint32, sourceSKU allocator.SKU, units allocator.Quantity) {
	for i, end := l.rangeForBucket(bucketNo); i < end; i++ {
		if entry := &(*l)[i]; entry.sourceSKU == sourceSKU {
			deducted := min(entry.units, units)
			entry.units -= deducted
			units -= deducted
		}
	}
	l.removeEmpty(bucketNo)
}

// capOverdue limits the total of a bucket's overdue allocations to the given number of available units. Units that
// buyers have reserved then no longer move back. See capOverdueAllocations.
func (l *allocationList) capOverdue(bucketNo uint32, now allocator.Millis, available allocator.Quantity) {
	for i, end := l.rangeForBucket(bucketNo); i < end; i++ {
		if entry := &(*l)[i]; entry.moveBackAt <= now {
			entry.units = min(entry.units, available)
			available -= entry.units
		}
	}
	l.removeEmpty(bucketNo)
}

// removeEmpty removes the allocations of a bucket that have no units left.
func (l *allocationList) removeEmpty(bucketNo uint32) {
	first, end := l.rangeForBucket(bucketNo)
	remaining := slices.DeleteFunc((*l)[first:end], func(l allocation) bool { return l.units == 0 })
	*l = slices.Delete(*l, first+len(remaining), end)
}

// moveStock applies a command that moves units from one SKU to another, or that ends an allocation.
func (s *State) moveStock(cmd *allocator.MoveStock) {
	bucketNo, ok := s.findAnchoredStockOrReject(cmd.SKU)
	if !ok {
		return
	}
	s.ensureReceiptsEnabled()
	if cmd.EndsAllocation {
		s.endAllocation(bucketNo, cmd)
		return
	}
	if cmd.At != 0 {
		s.recordDatedMove(bucketNo, cmd)
		return
	}
	units := cmd.Quantity
	if cmd.OnlyAllocated {
		units = min(units, s.allocations.unitsFrom(bucketNo, cmd.To))
	}
	if units == 0 {
		return
	}
	to, ok := s.resolveMoveTarget(cmd)
	if !ok || s.rejectIfNotEnoughInStock(bucketNo, units) {
		return
	}
	s.moveUnitsToSKU(bucketNo, to, units, cmd.BackAt)
	s.allocations.deductMovedBack(bucketNo, cmd.To, units)
	s.setPolicyVersionResult(bucketNo)
}

// recordDatedMove applies a move that has already happened. If the target SKU is deleted while the units are in transit, they
// are written off, because they have left the source's shelf.
func (s *State) recordDatedMove(from uint32, cmd *allocator.MoveStock) {
	to, ok := s.resolveMoveTarget(cmd)
	removal := movement{units: -cmd.Quantity, at: cmd.At}
	if !ok || !s.changeUnitsOrReject(from, removal, true, cmd.ClusterAvailable) {
		return
	}
	s.recordStockMovement(allocator.EventStockMoved, from, removal, string(cmd.To))
	s.allocations.deductMovedBack(from, cmd.To, cmd.Quantity)
	s.stock.adjust(to, cmd.Quantity)
	if s.stock.at(to).isAnchor {
		s.onMovedUnitsReceived(to, movement{units: cmd.Quantity, at: cmd.At, isIncoming: true}, cmd.SKU, 0)
	} else {
		peer := allocator.AnchorShard(cmd.To, s.cfg.InUse)
		movedAt := max(1, s.timeOrLogTime(cmd.At))
		s.stock.sendToPeer(to, peer, cmd.Quantity)
		s.outboxes[peer].push(outboxEntry{
			kind: allocator.MessageStockMovedAt, bucket: to, sourceBucket: from, quantity: cmd.Quantity, ticketOrTime: uint64(movedAt),
		})
	}
	s.settlePossibleShortfall(from)
}

// resolveMoveTarget returns this shard's bucket of the SKU that receives a move. If another shard anchors that SKU,
// it creates a missing bucket from the policy in the command. If the move is impossible, it sets a rejection and
// returns false.
func (s *State) resolveMoveTarget(cmd *allocator.MoveStock) (bucketNo uint32, ok bool) {
	anchor := allocator.AnchorShard(cmd.To, s.cfg.InUse)
	if anchor == s.cfg.Shard {
		return s.findAnchoredStockOrReject(cmd.To)
	}
	bucketNo = s.findOrCreateBucketAndAdoptPolicy(cmd.To, cmd.Policy)
	switch {
	case s.stock.at(bucketNo).policy.Deleted:
		s.rejectWithSKU(allocator.CodeSKUNotFound, cmd.To)
	case s.rejectIfStockless(bucketNo), s.rejectIfExhausted(bucketNo):
	case s.outboxes[anchor].isFull():
		s.rejectWithSKU(allocator.CodeOutboxFull, cmd.To)
	default:
		return bucketNo, true
	}
	return 0, false
}

// moveUnitsToSKU moves available units from one bucket to the bucket of another SKU, and transfers them to that
// SKU's anchor. A non-zero backAt makes the move an allocation.
func (s *State) moveUnitsToSKU(from, to uint32, units allocator.Quantity, backAt allocator.Millis) {
	s.stock.adjust(from, -units)
	s.noteRemoval(from, units)
	s.stock.adjust(to, units)
	source, target := s.stock.at(from), s.stock.at(to)
	if !source.policy.Deleted {
		s.recordStockMovement(allocator.EventStockMoved, from, movement{units: -units}, string(target.sku()))
	}
	if target.isAnchor {
		s.onMovedUnitsReceived(to, movement{units: units}, source.sku(), backAt)
		return
	}
	peer := allocator.AnchorShard(target.sku(), s.cfg.InUse)
	s.stock.sendToPeer(to, peer, units)
	// The target's anchor needs the source SKU's policy in case it has to send the units back.
	s.outboxes[peer].push(outboxEntry{bucket: from})
	ticket := uint64(backAt/allocator.BackAtResolution)<<32 | uint64(from)
	s.outboxes[peer].push(outboxEntry{kind: allocator.MessageStockMoved, bucket: to, quantity: units, ticketOrTime: ticket})
}

// returnMovedUnitsToSource sends moved units back to their source SKU, because the target SKU was deleted while the
// units were in transit. If the source SKU was deleted too, the units stay here and are written off.
func (s *State) returnMovedUnitsToSource(bucketNo uint32, m *allocator.Message) {
	source, known := s.stock.findIncarnation(m.SourceSKU, allocator.Millis(m.ReservationSeqOrTime))
	if known && !s.stock.at(source).policy.Deleted {
		s.moveUnitsToSKU(bucketNo, source, m.Quantity, 0)
	}
}

// onMovedUnitsReceived records at the anchor of the target SKU that units have arrived from another SKU.
func (s *State) onMovedUnitsReceived(bucketNo uint32, m movement, from allocator.SKU, backAt allocator.Millis) {
	if backAt == 0 {
		s.capOverdueAllocations(bucketNo, m.units)
	} else {
		s.allocations.add(allocation{bucket: bucketNo, moveBackAt: backAt, units: m.units, sourceSKU: from.Clone()})
	}
	s.recordStockMovement(allocator.EventStockMoved, bucketNo, m, string(from))
}

// endAllocation moves the units of an allocation back to the source SKU, as far as they are available and in stock
// in this shard. The rest of the allocation remains while any shard has unsold units, such as reserved units or
// units in transit. If the source SKU was deleted, the units stay with the target SKU permanently.
func (s *State) endAllocation(bucketNo uint32, cmd *allocator.MoveStock) {
	i := s.allocations.find(bucketNo, cmd.To, cmd.BackAt)
	if i < 0 {
		return
	}
	units := min(s.allocations[i].units, cmd.ClusterAvailable.Units)
	movable := min(units, s.stock.at(bucketNo).availableInStock())
	if cmd.Policy.Deleted || cmd.Policy.Untracked { // An untracked SKU can only have replaced the deleted source.
		units, movable = 0, 0
	}
	if movable == 0 {
		s.allocations[i].units = units
		s.allocations.removeEmpty(bucketNo)
		return
	}
	if to, ok := s.resolveMoveTarget(cmd); ok {
		s.allocations[i].units = units - movable
		s.allocations.removeEmpty(bucketNo)
		s.moveUnitsToSKU(bucketNo, to, movable, 0) // This can change other allocations.
	}
}

// Allocations lists the allocations that a SKU anchored here has received and that are due at or before until. An
// empty sku selects all SKUs.
func (s *persistentState) Allocations(sku allocator.SKU, until allocator.Millis) (all []allocator.TemporaryAllocation) {
	first, end := 0, len(s.allocations)
	if sku != "" {
		bucketNo, ok := s.stock.find(sku)
		if !ok {
			return nil
		}
		first, end = s.allocations.rangeForBucket(bucketNo)
	}
	for _, l := range s.allocations[first:end] {
		if l.moveBackAt <= until {
			all = append(all, s.describeAllocation(l))
		}
	}
	return all
}

// AllocationsFrom lists the allocations that the SKUs anchored here have received from sourceSKU.
func (s *persistentState) AllocationsFrom(sourceSKU allocator.SKU) (all []allocator.TemporaryAllocation) {
	for _, l := range s.allocations {
		if l.sourceSKU == sourceSKU {
			all = append(all, s.describeAllocation(l))
		}
	}
	return all
}

func (s *persistentState) describeAllocation(l allocation) allocator.TemporaryAllocation {
	target := s.stock.at(l.bucket).sku().Clone()
	return allocator.TemporaryAllocation{SKU: target, SourceSKU: l.sourceSKU, BackAt: l.moveBackAt, Units: l.units}
}
