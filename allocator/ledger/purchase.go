package ledger

import (
	"stockade/allocator"
	"stockade/allocator/internal/container"
)

// buyerCounter counts the units of one SKU that one buyer has reserved or bought, for the per-buyer limit. It
// outlives the records of the reservations, because the limit applies to the whole sale. A counter is freed when it
// reaches zero.
type purchase struct {
	buyer     allocator.Buyer // Zero after a reset. See buyerCounters.reset.
	units     allocator.Quantity
	forgotten allocator.Quantity // The part of units whose records were purged.
	bucket    uint32
	next      uint32 // In a free counter: the next free counter's index plus one.
}

// buyerCounters contains a counter for each pair of a buyer and a SKU with a per-buyer limit. Its methods identify
// a counter by a reference, which is the counter's index plus one. Zero means that there is no counter.
type purchases struct {
	entries container.Paged[purchase]
	byPair  container.Index
	free    uint32 // The head of the list of free counters.
	epoch   uint64

	// skuCountByBuyer contains the number of SKUs of which each buyer has units. It is nil unless the cluster was split.
	buyers map[allocator.Buyer]uint32
}

func newPurchases() purchases { return purchases{byPair: container.NewIndex()} }

func (p *purchases) freeze() purchases { return purchases{entries: p.entries.Freeze(), free: p.free} }

func hashPurchase(buyer *allocator.Buyer, bucket uint32) uint64 {
	return container.HashKey(buyer) ^ container.Fold(uint64(bucket)+container.HashSeed, container.HashFirst)
}

// find returns the reference of the counter for a buyer and a bucket, or 0 if there is none.
func (p *purchases) find(buyer *allocator.Buyer, bucket uint32) uint32 {
	probe := p.byPair.Probe(hashPurchase(buyer, bucket))
	for no, ok := probe.Next(); ok; no, ok = probe.Next() {
		if e := p.entries.At(no); e.bucket == bucket && e.buyer == *buyer {
			return no + 1
		}
	}
	return 0
}

func (p *purchases) units(slot uint32) allocator.Quantity {
	if slot == 0 {
		return 0
	}
	return p.entries.At(slot - 1).units
}

// isActive reports whether ref refers to a counter that has not been reset.
func (p *purchases) counts(slot uint32) bool {
	return slot != 0 && p.entries.At(slot-1).buyer != (allocator.Buyer{})
}

// add adds units to a counter and returns its reference. It creates the counter if ref is 0.
func (p *purchases) add(slot uint32, buyer *allocator.Buyer, bucket uint32, q allocator.Quantity) uint32 {
	if slot == 0 {
		slot = p.open(buyer, bucket)
	}
	p.entries.Edit(slot-1, p.epoch).units += q
	return slot
}

func (p *purchases) open(buyer *allocator.Buyer, bucket uint32) uint32 {
	no := p.free - 1
	if p.free == 0 {
		no = p.entries.Grow(p.epoch)
	} else {
		p.free = p.entries.At(no).next
	}
	*p.entries.Edit(no, p.epoch) = purchase{buyer: *buyer, bucket: bucket}
	p.byPair.Insert(hashPurchase(buyer, bucket), no)
	p.has(buyer, 1)
	return no + 1
}

// subtract removes units from a counter, and frees the counter if it reaches zero.
func (p *purchases) sub(slot uint32, q allocator.Quantity) {
	e := p.entries.Edit(slot-1, p.epoch)
	e.units -= q
	if e.units > 0 {
		return
	}
	if e.buyer != (allocator.Buyer{}) {
		p.byPair.Remove(hashPurchase(&e.buyer, e.bucket), slot-1)
		p.has(&e.buyer, ^uint32(0))
	}
	*e = purchase{next: p.free}
	p.free = slot
}

// markPurged records that q units of a counter no longer have a record. If the counter was reset, it removes the
// units instead.
func (p *purchases) forget(slot uint32, q allocator.Quantity) {
	e := p.entries.Edit(slot-1, p.epoch)
	if e.buyer == (allocator.Buyer{}) {
		p.sub(slot, q)
		return
	}
	e.forgotten += q
}

// subtractPurgedUnits removes up to q purged units from a buyer's counter, for the return of a sale that has no
// record.
func (p *purchases) returnLate(buyer *allocator.Buyer, bucket uint32, q allocator.Quantity) {
	slot := p.find(buyer, bucket)
	if slot == 0 {
		return
	}
	e := p.entries.Edit(slot-1, p.epoch)
	q = min(q, e.forgotten)
	e.forgotten -= q
	p.sub(slot, q)
}

// reset restarts a buyer's count at zero. Records may still refer to the old counter, so the counter stays until
// they are purged, but find no longer returns it.
func (p *purchases) reset(slot uint32) {
	e := p.entries.Edit(slot-1, p.epoch)
	p.byPair.Remove(hashPurchase(&e.buyer, e.bucket), slot-1)
	p.has(&e.buyer, ^uint32(0))
	q := e.forgotten
	e.buyer = allocator.Buyer{}
	e.forgotten = 0
	p.sub(slot, q)
}

// estimateMemory returns the approximate number of bytes that the counters use.
func (p *purchases) bytes() int64 {
	const entryBytes = 40
	return int64(p.entries.Cap())*entryBytes + p.byPair.Bytes()
}
