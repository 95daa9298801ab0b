package ledger

import (
	"stockade/allocator"
	"stockade/allocator/internal/container"
	"stockade/allocator/internal/records"
)

// buyerCounter counts the units of one SKU that one buyer has reserved or bought, for the per-buyer limit. It
// outlives the records of the reservations, because the limit applies to the whole sale. A counter is freed when it
// reaches zero.
type buyerCounter struct {
	buyer       allocator.BuyerHash // Zero after a reset. See buyerCounters.reset.
	units       allocator.Quantity
	purgedUnits allocator.Quantity // The part of units whose records were purged.
	bucket      uint32
	// generationOrNextFreeRef is the generation of a counter in use (see buyer_resets.go). In a free counter, it is the
	// next free counter's index plus one.
	generationOrNextFreeRef uint32
}

// buyerCounters contains a counter for each pair of a buyer and a SKU with a per-buyer limit. Its methods identify
// a counter by a reference, which is the counter's index plus one. Zero means that there is no counter.
type buyerCounters struct {
	entries          container.PagedArray[buyerCounter]
	byBuyer          buyerIndex
	firstFreeRef     uint32 // The head of the list of free counters.
	copyOnWriteEpoch uint64

	resets     buyerResets
	grownLines container.SortedList[grownLine]

	// keepsBuyersAfterSplit is set in the shard that was the only active one before a split. See reassignedToOtherHome.
	keepsBuyersAfterSplit bool
}

func newBuyerCounters() buyerCounters {
	return buyerCounters{byBuyer: newBuyerIndex(), resets: buyerResets{byBuyerAndBucket: container.NewIndex()}}
}

func (c *buyerCounters) freeze() buyerCounters {
	return buyerCounters{
		entries:      c.entries.Freeze(),
		firstFreeRef: c.firstFreeRef,
		resets:       c.resets.freeze(),
		grownLines:   c.grownLines.Freeze(),
	}
}

func hashBuyerAndBucket(buyer *allocator.BuyerHash, bucket uint32) uint64 {
	return container.HashKey(buyer) ^ container.MultiplyFold(uint64(bucket)+container.HashSeed, container.HashConstant1)
}

func (c *buyerCounters) units(ref uint32) allocator.Quantity {
	if ref == 0 {
		return 0
	}
	return c.entries.At(ref - 1).units
}

// existsAndNotReset reports whether ref refers to a counter that is neither reset nor outdated.
func (c *buyerCounters) existsAndNotReset(ref uint32) bool {
	if ref == 0 {
		return false
	}
	e := c.entries.At(ref - 1)
	return e.buyer != (allocator.BuyerHash{}) && !c.isOutdated(e)
}

// add adds units to a counter and returns its reference. It creates the counter if ref is 0.
func (c *buyerCounters) add(ref uint32, buyer *allocator.BuyerHash, bucket uint32, q allocator.Quantity) uint32 {
	if ref == 0 {
		ref = c.createCounter(buyer, bucket)
	}
	c.entries.Edit(ref-1, c.copyOnWriteEpoch).units += q
	return ref
}

func (c *buyerCounters) createCounter(buyer *allocator.BuyerHash, bucket uint32) uint32 {
	index := c.firstFreeRef - 1
	if c.firstFreeRef == 0 {
		index = c.entries.AppendZero(c.copyOnWriteEpoch)
	} else {
		c.firstFreeRef = c.entries.At(index).generationOrNextFreeRef
	}
	generation := c.resets.ofBucket(bucket).generation
	*c.entries.Edit(index, c.copyOnWriteEpoch) = buyerCounter{buyer: *buyer, bucket: bucket, generationOrNextFreeRef: generation}
	c.addToIndex(index)
	return index + 1
}

// subtract removes units from a counter, and frees the counter if it reaches zero.
func (c *buyerCounters) subtract(ref uint32, q allocator.Quantity) {
	e := c.entries.Edit(ref-1, c.copyOnWriteEpoch)
	e.units -= q
	if e.units > 0 {
		return
	}
	if e.buyer != (allocator.BuyerHash{}) {
		c.removeFromIndex(ref - 1)
	}
	*e = buyerCounter{generationOrNextFreeRef: c.firstFreeRef}
	c.firstFreeRef = ref
}

// markPurged records that q units of a counter no longer have a record. If the counter was reset, it removes the
// units instead.
func (c *buyerCounters) markPurged(ref uint32, q allocator.Quantity) {
	if !c.existsAndNotReset(ref) {
		c.subtract(ref, q)
		return
	}
	c.entries.Edit(ref-1, c.copyOnWriteEpoch).purgedUnits += q
}

// dropPurgedUnits removes all purged units from a counter.
func (c *buyerCounters) dropPurgedUnits(ref uint32) {
	e := c.entries.Edit(ref-1, c.copyOnWriteEpoch)
	q := e.purgedUnits
	e.purgedUnits = 0
	c.subtract(ref, q)
}

// subtractPurgedUnits removes up to q purged units from a buyer's counter, for the return of a sale that has no
// record.
func (c *buyerCounters) subtractPurgedUnits(buyer *allocator.BuyerHash, bucket uint32, q allocator.Quantity) {
	ref := c.find(buyer, bucket)
	if ref == 0 {
		return
	}
	e := c.entries.Edit(ref-1, c.copyOnWriteEpoch)
	q = min(q, e.purgedUnits)
	e.purgedUnits -= q
	c.subtract(ref, q)
}

// reset restarts a buyer's count at zero. Records may still refer to the old counter, so the counter stays until
// they are purged, but find no longer returns it.
func (c *buyerCounters) reset(ref uint32) {
	e := c.entries.Edit(ref-1, c.copyOnWriteEpoch)
	c.removeFromIndex(ref - 1)
	e.buyer = allocator.BuyerHash{}
	c.dropPurgedUnits(ref)
}

// estimateMemory returns the approximate number of bytes that the counters use.
func (c *buyerCounters) estimateMemory() int64 {
	const entryBytes, grownLineBytes = 40, 24
	return int64(c.entries.Cap())*entryBytes + c.byBuyer.estimateMemory() +
		c.resets.estimateMemory() + int64(c.grownLines.Len())*grownLineBytes
}

// readOrResetBuyerCountIdempotently applies an allocator.CountBuyerUnits. Its key outlives the SKU, because this shard
// may learn of a deletion only after the reset of the SKU's successor.
func (s *State) readOrResetBuyerCountIdempotently(cmd *allocator.CountBuyerUnits) error {
	op := idempotentOp{kind: allocator.KindCountBuyerUnits, key: cmd.Key, fingerprint: cmd.Fingerprint, keyTime: cmd.KeyTime, sku: cmd.SKU}
	op.keyOutlivesSKU = true
	return s.applyIdempotently(op, func() bool {
		s.readOrResetBuyerCount(cmd)
		return s.result.Code != allocator.CodeHomeShardChanged // Shard 0 must not learn a key of another home shard.
	})
}

// readOrResetBuyerCount sets the result to the units that count against a buyer's limit for a SKU and its limit
// group. It also resets the counters if the command asks for that.
func (s *State) readOrResetBuyerCount(cmd *allocator.CountBuyerUnits) {
	if s.reassignedToOtherHome(&allocator.Key{}, &cmd.Buyer) {
		s.result.Code = allocator.CodeHomeShardChanged
		return
	}
	s.result.UnitCount += s.buyerUnitsInGroup(&cmd.Buyer, &cmd.LimitGroup)
	if bucketNo, ok := s.findSKUOutsideGroup(cmd.SKU, &cmd.LimitGroup); ok {
		s.result.UnitCount += s.buyerUnits(&cmd.Buyer, bucketNo)
	}
	if !cmd.Reset {
		return
	}
	for _, bucketNo := range s.bucketsOfSKUAndGroup(cmd.SKU, cmd.LimitGroup) {
		if counterRef := s.buyerCounters.find(&cmd.Buyer, bucketNo); counterRef != 0 {
			s.buyerCounters.reset(counterRef)
		}
		if s.usesRules7() {
			s.buyerCounters.recordBuyerReset(buyerReset{buyer: cmd.Buyer, bucket: bucketNo, lastSeq: s.records.LastSeq()})
		}
	}
}

// chargeBuyer counts units that an existing reservation gains for its buyer. It returns the reference of the counter
// that the line must refer to, or zero if there is none.
func (s *State) chargeBuyer(buyer *allocator.BuyerHash, bucket uint32, seq uint64, units allocator.Quantity) uint32 {
	switch {
	case s.buyerCounters.predatesReset(buyer, bucket, seq):
		s.countAddedUnits(buyer, bucket, seq, units)
	case s.stock.at(bucket).policy.MaxPerBuyer != 0 && *buyer != (allocator.BuyerHash{}):
		return s.addToBuyerCounter(buyer, bucket, units)
	}
	return 0
}

// isInCurrentCounter reports whether a buyer's current counter includes the units of a line.
func (c *buyerCounters) isInCurrentCounter(buyer *allocator.BuyerHash, bucket uint32, l *records.RecordLine) bool {
	return l.BuyerCounterPlusOne != 0 && l.BuyerCounterPlusOne == c.find(buyer, bucket)
}

// detachLine removes all units of a line from the counter that includes them, if there is one.
func (c *buyerCounters) detachLine(l *records.RecordLine) {
	if l.BuyerCounterPlusOne != 0 {
		c.subtract(l.BuyerCounterPlusOne, allocator.Quantity(l.Units))
		l.BuyerCounterPlusOne = 0
	}
}
