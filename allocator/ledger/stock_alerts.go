package ledger

import "stockade/allocator"

// Stock alerts are the events that report when a SKU runs low, sells out or is back in stock. They are based on the
// available plus the reserved units, so that a canceled or expired reservation changes nothing.
//
// The anchor stores the level that it reported last, so that each event is emitted once, whichever replica is the
// leader. The anchor's state does not include the units of other shards. Its leader therefore asks those shards,
// and proposes an allocator.ReportStockLevel when the level has changed.
//
// If returns and sales alternate, a SKU can sell out many times per minute. An improvement of the level is
// therefore reported only after a quiet period since the last alert, or after a restock.

// stockAlertLevel classifies how many units of a SKU are left to sell. A greater value means fewer units.
type stockAlertLevel uint8

const (
	alertLevelInStock stockAlertLevel = iota
	alertLevelLow
	alertLevelSoldOut
	alertLevelUnknown // The first update sets the level without emitting an event.
	numAlertLevels
)

// alertQuietPeriod is how long after a stock alert no other alert reports an improvement.
const alertQuietPeriod allocator.Millis = 60_000

// alertLevelFor returns the alert level of a SKU with the given number of unsold units.
func alertLevelFor(p *allocator.Policy, unsold allocator.Quantity) stockAlertLevel {
	switch {
	case p.Untracked:
		return alertLevelInStock
	case unsold == 0:
		return alertLevelSoldOut
	case unsold <= p.LowAt:
		return alertLevelLow
	}
	return alertLevelInStock
}

// availablePlusReserved returns the available plus the reserved units of a bucket.
func (b *bucket) availablePlusReserved() allocator.Quantity {
	return b.accounts[accountAvailable] + b.accounts[accountReserved]
}

// isAlertDue reports whether the alert level must change now, given the SKU's number of unsold units.
func (b *bucket) isAlertDue(unsold allocator.Quantity, now allocator.Millis) bool {
	next := alertLevelFor(&b.policy, unsold)
	return next > b.reportedAlertLevel || next < b.reportedAlertLevel && now >= b.alertQuietUntil
}

// initAlertLevels sets the initial alert levels when a cluster enables stock alerts, so that a SKU that sold out
// long ago causes no event. With several active shards, the level of an empty bucket is unknown until the leader
// has asked the other shards.
func (s *State) initAlertLevels() {
	empty := alertLevelSoldOut
	if s.cfg.InUse > 1 {
		empty = alertLevelUnknown
	}
	for bucketNo := range uint32(s.stock.buckets.Len()) {
		if b := s.stock.at(bucketNo); b.isAnchor && b.availablePlusReserved() == 0 {
			s.stock.buckets.Edit(bucketNo, s.stock.copyOnWriteEpoch).reportedAlertLevel = empty
		}
	}
}

// updateStockAlertLevel stores a SKU's new alert level and emits the events for the change.
func (s *State) updateStockAlertLevel(cmd *allocator.ReportStockLevel) {
	bucketNo, ok := s.findAnchoredSKUOrReject(cmd.SKU)
	if !ok {
		return
	}
	s.ensureReceiptsEnabled()
	b := s.stock.at(bucketNo)
	unsold := max(cmd.Unsold, b.availablePlusReserved()) // Units may have arrived since the leader asked the other shards.
	if !b.isAlertDue(unsold, s.clock.now) {
		return
	}
	oldLevel, newLevel := b.reportedAlertLevel, alertLevelFor(&b.policy, unsold)
	b = s.stock.edit(bucketNo)
	b.reportedAlertLevel = newLevel
	if oldLevel == alertLevelUnknown {
		return
	}
	b.alertQuietUntil = s.clock.now + alertQuietPeriod
	if low := b.policy.LowAt; low > 0 && oldLevel == alertLevelInStock && unsold <= low {
		s.emitSKUEvent(allocator.EventSKULow, bucketNo, unsold, "")
	}
	if newLevel == alertLevelSoldOut {
		s.emitSKUEvent(allocator.EventSKUSoldOut, bucketNo, 0, "")
	} else if oldLevel == alertLevelSoldOut {
		s.emitSKUEvent(allocator.EventSKUBackInStock, bucketNo, unsold, "")
	}
}

// StockAlertCandidates lists up to maxResults SKUs of this anchor whose alert level would change if no other shard had
// units. Each line contains the SKU's unsold units in this shard. It examines maxBuckets buckets, starting at from, and
// returns the bucket to continue with. The caller passes now, because the state's log time may be long ago.
func (s *persistentState) StockAlertCandidates(
	from, maxBuckets, maxResults int, now allocator.Millis,
) (lines []allocator.Line, next int) {
	now = max(now, s.clock.now)
	return s.scanAnchoredSKUs(from, maxBuckets, maxResults, func(b *bucket) bool {
		return b.isAlertDue(b.availablePlusReserved(), now)
	})
}

// PossiblyBackInStock is like StockAlertCandidates, but lists the SKUs that were last reported as low or sold out and
// have buckets in other shards. A return can make units available there without changing the anchor's bucket.
func (s *persistentState) PossiblyBackInStock(
	from, maxBuckets, maxResults int, now allocator.Millis,
) (lines []allocator.Line, next int) {
	now = max(now, s.clock.now)
	return s.scanAnchoredSKUs(from, maxBuckets, maxResults, func(b *bucket) bool {
		return b.reportedAlertLevel != alertLevelInStock && b.firstFlowRef != 0 && now >= b.alertQuietUntil
	})
}

// scanAnchoredSKUs lists up to maxResults anchored SKUs that match, each with its unsold units in this shard. It
// examines maxBuckets buckets, starting at from, and returns the bucket to continue with.
func (s *persistentState) scanAnchoredSKUs(
	from, maxBuckets, maxResults int, matches func(*bucket) bool,
) (lines []allocator.Line, next int) {
	if s.records.Receipts.ReturnWindow == 0 { // A state of format 3 cannot store stock alerts.
		return nil, 0
	}
	next = min(from+maxBuckets, s.stock.buckets.Len())
	for bucketNo := from; bucketNo < next; bucketNo++ {
		b := s.stock.at(uint32(bucketNo))
		if !b.isAnchor || b.policy.Deleted || !matches(b) {
			continue
		}
		if len(lines) == maxResults {
			return lines, bucketNo
		}
		lines = append(lines, allocator.Line{SKU: b.sku().Clone(), Quantity: b.availablePlusReserved()})
	}
	if next == s.stock.buckets.Len() {
		next = 0
	}
	return lines, next
}

// StockAlertDue reports whether the alert level of a SKU that this shard anchors must change now, given the unsold
// units of all shards together.
func (s *persistentState) StockAlertDue(sku allocator.SKU, unsold allocator.Quantity, now allocator.Millis) bool {
	bucketNo, ok := s.stock.find(sku)
	return ok && s.stock.at(bucketNo).isAlertDue(unsold, max(now, s.clock.now))
}
