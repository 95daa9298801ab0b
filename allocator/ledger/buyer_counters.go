package ledger

import (
	"slices"

	"stockade/allocator"
	"stockade/allocator/internal/container"
)

// buyerCounter counts the units of one SKU that one buyer has reserved or bought, for the per-buyer limit. It
// outlives the records of the reservations, because the limit applies to the whole sale. A counter is freed when it
// reaches zero.
type buyerCounter struct {
	buyer       allocator.Buyer // Zero after a reset. See buyerCounters.reset.
	units       allocator.Quantity
	purgedUnits allocator.Quantity // The part of units whose records were purged.
	bucket      uint32
	nextFreeRef uint32 // In a free counter: the next free counter's index plus one.
}

// buyerCounters contains a counter for each pair of a buyer and a SKU with a per-buyer limit. Its methods identify
// a counter by a reference, which is the counter's index plus one. Zero means that there is no counter.
type buyerCounters struct {
	entries          container.Paged[buyerCounter]
	byBuyerAndBucket container.Index
	firstFreeRef     uint32 // The head of the list of free counters.
	epoch            uint64

	// skuCountByBuyer contains the number of SKUs of which each buyer has units. It is nil unless the cluster was
	// split.
	skuCountByBuyer map[allocator.Buyer]uint32
}

func newBuyerCounters() buyerCounters { return buyerCounters{byBuyerAndBucket: container.NewIndex()} }

func (p *buyerCounters) freeze() buyerCounters {
	return buyerCounters{entries: p.entries.Freeze(), firstFreeRef: p.firstFreeRef}
}

func hashBuyerAndBucket(buyer *allocator.Buyer, bucket uint32) uint64 {
	return container.HashKey(buyer) ^ container.Fold(uint64(bucket)+container.HashSeed, container.HashFirst)
}

// find returns the reference of the counter for a buyer and a bucket, or 0 if there is none.
func (p *buyerCounters) find(buyer *allocator.Buyer, bucket uint32) uint32 {
	probe := p.byBuyerAndBucket.Probe(hashBuyerAndBucket(buyer, bucket))
	for index, ok := probe.Next(); ok; index, ok = probe.Next() {
		if e := p.entries.At(index); e.bucket == bucket && e.buyer == *buyer {
			return index + 1
		}
	}
	return 0
}

func (p *buyerCounters) units(ref uint32) allocator.Quantity {
	if ref == 0 {
		return 0
	}
	return p.entries.At(ref - 1).units
}

// isActive reports whether ref refers to a counter that has not been reset.
func (p *buyerCounters) isActive(ref uint32) bool {
	return ref != 0 && p.entries.At(ref-1).buyer != (allocator.Buyer{})
}

// add adds units to a counter and returns its reference. It creates the counter if ref is 0.
func (p *buyerCounters) add(ref uint32, buyer *allocator.Buyer, bucket uint32, q allocator.Quantity) uint32 {
	if ref == 0 {
		ref = p.createCounter(buyer, bucket)
	}
	p.entries.Edit(ref-1, p.epoch).units += q
	return ref
}

func (p *buyerCounters) createCounter(buyer *allocator.Buyer, bucket uint32) uint32 {
	index := p.firstFreeRef - 1
	if p.firstFreeRef == 0 {
		index = p.entries.Grow(p.epoch)
	} else {
		p.firstFreeRef = p.entries.At(index).nextFreeRef
	}
	*p.entries.Edit(index, p.epoch) = buyerCounter{buyer: *buyer, bucket: bucket}
	p.byBuyerAndBucket.Insert(hashBuyerAndBucket(buyer, bucket), index)
	p.adjustSKUCount(buyer, 1)
	return index + 1
}

// subtract removes units from a counter, and frees the counter if it reaches zero.
func (p *buyerCounters) subtract(ref uint32, q allocator.Quantity) {
	e := p.entries.Edit(ref-1, p.epoch)
	e.units -= q
	if e.units > 0 {
		return
	}
	if e.buyer != (allocator.Buyer{}) {
		p.byBuyerAndBucket.Remove(hashBuyerAndBucket(&e.buyer, e.bucket), ref-1)
		p.adjustSKUCount(&e.buyer, ^uint32(0))
	}
	*e = buyerCounter{nextFreeRef: p.firstFreeRef}
	p.firstFreeRef = ref
}

// markPurged records that q units of a counter no longer have a record. If the counter was reset, it removes the
// units instead.
func (p *buyerCounters) markPurged(ref uint32, q allocator.Quantity) {
	e := p.entries.Edit(ref-1, p.epoch)
	if e.buyer == (allocator.Buyer{}) {
		p.subtract(ref, q)
		return
	}
	e.purgedUnits += q
}

// subtractPurgedUnits removes up to q purged units from a buyer's counter, for the return of a sale that has no
// record.
func (p *buyerCounters) subtractPurgedUnits(buyer *allocator.Buyer, bucket uint32, q allocator.Quantity) {
	ref := p.find(buyer, bucket)
	if ref == 0 {
		return
	}
	e := p.entries.Edit(ref-1, p.epoch)
	q = min(q, e.purgedUnits)
	e.purgedUnits -= q
	p.subtract(ref, q)
}

// reset restarts a buyer's count at zero. Records may still refer to the old counter, so the counter stays until
// they are purged, but find no longer returns it.
func (p *buyerCounters) reset(ref uint32) {
	e := p.entries.Edit(ref-1, p.epoch)
	p.byBuyerAndBucket.Remove(hashBuyerAndBucket(&e.buyer, e.bucket), ref-1)
	p.adjustSKUCount(&e.buyer, ^uint32(0))
	q := e.purgedUnits
	e.buyer = allocator.Buyer{}
	e.purgedUnits = 0
	p.subtract(ref, q)
}

// estimateMemory returns the approximate number of bytes that the counters use.
func (p *buyerCounters) estimateMemory() int64 {
	const entryBytes = 40
	return int64(p.entries.Cap())*entryBytes + p.byBuyerAndBucket.Bytes()
}

// readOrResetBuyerCount sets the result to the units that count against a buyer's limit for a SKU and its limit
// group. It also resets the counters if the command asks for that.
func (s *State) readOrResetBuyerCount(cmd *allocator.CountBuyer) {
	if s.belongsToOtherHome(&allocator.Key{}, &cmd.Buyer) {
		s.result.Code = allocator.CodeMoved
		return
	}
	buckets := s.stock.limitGroups[cmd.Group]
	counted := allocator.Quantity(0)
	// If this shard has no bucket of the SKU, it has never sold any of its units.
	if bucketNo, known := s.stock.find(cmd.SKU); known && !slices.Contains(buckets, bucketNo) {
		buckets = append([]uint32{bucketNo}, buckets...)
	}
	for _, bucketNo := range buckets {
		counterRef := s.buyerCounters.find(&cmd.Buyer, bucketNo)
		counted += s.buyerCounters.units(counterRef)
		if cmd.Reset && counterRef != 0 {
			s.buyerCounters.reset(counterRef)
		}
	}
	s.result.Granted = counted
}
