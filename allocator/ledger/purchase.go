package ledger

import (
	"stockade/allocator"
	"stockade/allocator/internal/container"
)

// purchase counts what one buyer holds and has bought of one SKU. It outlives
// the reservations' records, because a limit applies to the whole sale, and is
// freed at zero.
type purchase struct {
	buyer     allocator.Buyer // zero after a reset: see purchases.reset
	units     allocator.Quantity
	forgotten allocator.Quantity // the part of units whose reservations' records were dropped
	bucket    uint32
	next      uint32 // while free: the next free entry, plus one
}

// purchases holds the counters of all (buyer, SKU) pairs that have a limit.
type purchases struct {
	entries container.Paged[purchase]
	byPair  container.Index
	free    uint32 // first free entry, plus one; 0: none
	epoch   uint64
	buyers  map[allocator.Buyer]uint32 // for how many SKUs each has units; nil: the cluster was not split
}

func newPurchases() purchases { return purchases{byPair: container.NewIndex()} }

func (p *purchases) freeze() purchases { return purchases{entries: p.entries.Freeze(), free: p.free} }

func hashPurchase(buyer *allocator.Buyer, bucket uint32) uint64 {
	return container.HashKey(buyer) ^ container.Fold(uint64(bucket)+container.HashSeed, container.HashFirst)
}

// find returns the number of a pair's counter plus one, or 0.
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

// counts reports whether there is a counter at slot that its buyer leads to.
func (p *purchases) counts(slot uint32) bool {
	return slot != 0 && p.entries.At(slot-1).buyer != (allocator.Buyer{})
}

// add adds units to the counter at slot, or to a new one if slot is 0, and
// returns its slot.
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

// sub subtracts units from a counter and frees it at zero.
func (p *purchases) sub(slot uint32, q allocator.Quantity) {
	e := p.entries.Edit(slot-1, p.epoch)
	if e.units -= q; e.units > 0 {
		return
	}
	if e.buyer != (allocator.Buyer{}) {
		p.byPair.Remove(hashPurchase(&e.buyer, e.bucket), slot-1)
		p.has(&e.buyer, ^uint32(0))
	}
	*e = purchase{next: p.free}
	p.free = slot
}

// forget counts units as forgotten, because the record that refers to the
// counter is dropped.
func (p *purchases) forget(slot uint32, q allocator.Quantity) {
	e := p.entries.Edit(slot-1, p.epoch)
	if e.buyer == (allocator.Buyer{}) {
		p.sub(slot, q)
		return
	}
	e.forgotten += q
}

// returnLate subtracts forgotten units from a buyer's counter, as many as it
// has.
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

// reset starts a buyer's count again at zero. Records may still refer to the old
// counter, so it stays until they are gone, but can't be found by its buyer.
func (p *purchases) reset(slot uint32) {
	e := p.entries.Edit(slot-1, p.epoch)
	p.byPair.Remove(hashPurchase(&e.buyer, e.bucket), slot-1)
	p.has(&e.buyer, ^uint32(0))
	q := e.forgotten
	e.buyer, e.forgotten = allocator.Buyer{}, 0
	p.sub(slot, q)
}

// bytes estimates the memory of the counters.
func (p *purchases) bytes() int64 {
	const entryBytes = 40
	return int64(p.entries.Cap())*entryBytes + p.byPair.Bytes()
}
