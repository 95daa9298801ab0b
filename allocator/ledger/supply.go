package ledger

import "stockade/allocator"

// Stock alerts are the events that report when a SKU runs low, sells out or is back in stock. They are based on the
// available plus the reserved units, so that a canceled or expired reservation changes nothing.
//
// The anchor stores the level that it reported last, so that each event is emitted once, whichever replica is the
// leader. The anchor's state does not include the units of other shards. Its leader therefore asks those shards,
// and proposes an allocator.NoteSupply when the level has changed.
//
// If returns and sales alternate, a SKU can sell out many times per minute. A higher level is therefore reported
// only after a quiet period since the last alert, or after a restock.

// stockAlertLevel classifies how many units of a SKU are left to sell. A greater value means fewer units.
type supply uint8

const (
	supplyGood supply = iota
	supplyLow
	supplyOut
	supplyUnknown // The first update sets the level without emitting an event.
	supplyEnd
)

// alertQuietPeriod is how long after a stock alert no other alert reports a higher level.
const supplyQuiet allocator.Millis = 60_000

// alertLevelFor returns the alert level of a SKU with the given number of unsold units.
func supplyOf(p *allocator.Policy, left allocator.Quantity) supply {
	switch {
	case left == 0:
		return supplyOut
	case left <= p.LowAt:
		return supplyLow
	}
	return supplyGood
}

// unsoldUnits returns the available plus the reserved units of a bucket.
func (b *bucket) left() allocator.Quantity {
	return b.accounts[accountAvailable] + b.accounts[accountReserved]
}

// alertDue reports whether the alert level must change now, given the SKU's number of unsold units.
func (b *bucket) turns(left allocator.Quantity, now allocator.Millis) bool {
	next := supplyOf(&b.policy, left)
	return next > b.supply || next < b.supply && now >= b.quiet
}

// initAlertLevels sets the initial alert levels when a cluster enables stock alerts, so that a SKU that sold out
// long ago causes no event. With several active shards, the level of an empty bucket is unknown until the leader
// has asked the other shards.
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

// updateStockAlertLevel stores a SKU's new alert level and emits the events for the change.
func (s *State) noteSupply(v *allocator.NoteSupply) {
	no, ok := s.anchored(v.SKU)
	if !ok {
		return
	}
	s.startReceipts()
	b := s.stock.at(no)
	left := max(v.Left, b.left()) // Units may have arrived since the leader asked the other shards.
	if !b.turns(left, s.clock.now) {
		return
	}
	was, newLevel := b.supply, supplyOf(&b.policy, left)
	b = s.stock.edit(no)
	b.supply = newLevel
	if was == supplyUnknown {
		return
	}
	b.quiet = s.clock.now + supplyQuiet
	if low := b.policy.LowAt; low > 0 && was == supplyGood && left <= low {
		s.tellSKU(allocator.EventSKULow, no, left, "")
	}
	if newLevel == supplyOut {
		s.tellSKU(allocator.EventSKUSoldOut, no, 0, "")
	} else if was == supplyOut {
		s.tellSKU(allocator.EventSKUBack, no, left, "")
	}
}

// PendingStockAlerts lists up to maxResults SKUs of this anchor whose alert level would change if no other shard had
// units. Each line contains the SKU's unsold units in this shard. It examines maxBuckets buckets, starting at from, and
// returns the bucket to continue with. The caller passes now, because the state's log time may be long ago.
func (s *data) Turned(
	from, limit, most int, now allocator.Millis,
) (turned []allocator.Line, next int) {
	now = max(now, s.clock.now)
	return s.scanSupply(from, limit, most, func(b *bucket) bool { return b.turns(b.left(), now) })
}

// PossiblyBackInStock is like PendingStockAlerts, but lists the SKUs that were last reported as low or sold out and
// have buckets in other shards. A return can make units available there without changing the anchor's bucket.
func (s *data) MayHaveRecovered(
	from, limit, most int, now allocator.Millis,
) (lines []allocator.Line, next int) {
	now = max(now, s.clock.now)
	return s.scanSupply(from, limit, most, func(b *bucket) bool {
		return b.supply != supplyGood && b.flows != 0 && now >= b.quiet
	})
}

// scanAnchoredSKUs lists up to maxResults anchored SKUs that match, each with its unsold units in this shard. It
// examines maxBuckets buckets, starting at from, and returns the bucket to continue with.
func (s *data) scanSupply(
	from, limit, most int, matches func(*bucket) bool,
) (lines []allocator.Line, next int) {
	if s.records.Receipts.Keep == 0 { // Clusters of format 3 have no stock alerts.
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

// StockAlertDue reports whether the alert level of a SKU that this shard anchors must change now, given the unsold
// units of all shards together.
func (s *data) Turns(sku allocator.SKU, left allocator.Quantity, now allocator.Millis) bool {
	no, ok := s.stock.find(sku)
	return ok && s.stock.at(no).turns(left, max(now, s.clock.now))
}
