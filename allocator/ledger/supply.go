package ledger

import "stockade/allocator"

// Who orders new units wants to know when a SKU runs low, runs out, and is back. What buyers hold is not sold yet: it
// counts as left, so that a hold that ends changes nothing. The anchor keeps what was told last, because events must
// come once, whoever leads. What other shards have left is not in its state: its leader asks them, and proposes a
// NoteSupply when something else is to be told.
//
// Where returns and sales alternate a SKU may be sold out many times a minute. So that there is more is told only some time
// after what was told last, or when units have come in.

// supply is how much is left of a SKU, as it was told last.
type supply uint8

const (
	supplyGood supply = iota
	supplyLow
	supplyOut
	supplyUnknown // the first look tells nothing
	supplyEnd
)

// supplyQuiet is how long after an event of a SKU's supply none tells that there is more.
const supplyQuiet allocator.Millis = 60_000

// supplyOf tells what so many units that are left mean.
func supplyOf(p *allocator.Policy, left allocator.Quantity) supply {
	switch {
	case left == 0:
		return supplyOut
	case left <= p.LowAt:
		return supplyLow
	}
	return supplyGood
}

// left is how many units here are not sold.
func (b *bucket) left() allocator.Quantity {
	return b.accounts[accountAvailable] + b.accounts[accountReserved]
}

// turns reports whether something else is to be told when so many units are left.
func (b *bucket) turns(left allocator.Quantity, now allocator.Millis) bool {
	next := supplyOf(&b.policy, left)
	return next > b.supply || next < b.supply && now >= b.quiet
}

// beginSupply takes what there is as told, when a cluster begins to tell it: what was sold out long ago is no news. What other
// shards have is found out later.
func (s *State) beginSupply() {
	empty := supplyOut
	if s.cfg.InUse > 1 {
		empty = supplyUnknown
	}
	for no := range uint32(s.stock.buckets.Len()) {
		if b := s.stock.at(no); b.anchor && b.left() == 0 {
			s.stock.buckets.Edit(no, s.stock.epoch).supply = empty
		}
	}
}

// noteSupply tells what has changed since it was told last.
func (s *State) noteSupply(v *allocator.NoteSupply) {
	no, ok := s.anchored(v.SKU)
	if !ok {
		return
	}
	s.startReceipts()
	b := s.stock.at(no)
	left := max(v.Left, b.left()) // some may have come in since the others were asked
	if !b.turns(left, s.clock.now) {
		return
	}
	was, now := b.supply, supplyOf(&b.policy, left)
	b = s.stock.edit(no)
	b.supply = now
	if was == supplyUnknown {
		return
	}
	b.quiet = s.clock.now + supplyQuiet
	if low := b.policy.LowAt; low > 0 && was == supplyGood && left <= low {
		s.tellSKU(allocator.EventSKULow, no, left, "")
	}
	switch supplyOut {
	case now:
		s.tellSKU(allocator.EventSKUSoldOut, no, 0, "")
	case was:
		s.tellSKU(allocator.EventSKUBack, no, left, "")
	}
}

// Turned lists SKUs that are anchored here and of which something else is to be told now, unless other shards have some
// left: most of them at most, with what is left here. It looks at limit buckets from a number on, and returns the one to go
// on with. The state's log time is that of its last entry, which may be long ago.
func (s *data) Turned(from, limit, most int, now allocator.Millis) (turned []allocator.Line, next int) {
	now = max(now, s.clock.now)
	return s.scanSupply(from, limit, most, func(b *bucket) bool { return b.turns(b.left(), now) })
}

// MayHaveRecovered is like Turned, but lists the SKUs that were last reported as low or sold out and have buckets in
// other shards. A return can make units available there without changing the anchor's bucket.
func (s *data) MayHaveRecovered(from, limit, most int, now allocator.Millis) (lines []allocator.Line, next int) {
	now = max(now, s.clock.now)
	return s.scanSupply(from, limit, most, func(b *bucket) bool {
		return b.supply != supplyGood && b.flows != 0 && now >= b.quiet
	})
}

// scanSupply lists up to most anchored SKUs that match, each with its unsold units in this shard. It examines limit
// buckets, starting at from, and returns the bucket to continue with.
func (s *data) scanSupply(from, limit, most int, matches func(*bucket) bool) (lines []allocator.Line, next int) {
	if s.records.Receipts.Keep == 0 { // Clusters of format 3 have no supply events.
		return nil, 0
	}
	next = min(from+limit, s.stock.buckets.Len())
	for no := from; no < next; no++ {
		b := s.stock.at(uint32(no))
		if !b.anchor || b.policy.Deleted || !matches(b) {
			continue
		}
		if len(lines) == most {
			return lines, no
		}
		lines = append(lines, allocator.Line{SKU: b.sku().Clone(), Quantity: b.left()})
	}
	if next == s.stock.buckets.Len() {
		next = 0
	}
	return lines, next
}

// Turns reports whether something else is to be told now of a SKU that is anchored here, of which all shards together have so many
// units left.
func (s *data) Turns(sku allocator.SKU, left allocator.Quantity, now allocator.Millis) bool {
	no, ok := s.stock.find(sku)
	return ok && s.stock.at(no).turns(left, max(now, s.clock.now))
}
