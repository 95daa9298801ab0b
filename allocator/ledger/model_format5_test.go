package ledger_test

// This part of the reference model covers the rules of format 5: long-lived idempotency keys, and the times of
// stock movements.

import (
	"cmp"
	"slices"

	"stockade/allocator"
)

// modelMovement is the change of a SKU's book inventory.
type modelMovement struct {
	at    allocator.Millis
	units allocator.Quantity
}

const threeDays = allocator.Millis(3 * 24 * 3600 * 1000)

func (m *model) enableFormat5() {
	if m.format5Since != 0 {
		return
	}
	m.ensureReceiptsEnabled()
	m.format5Since = 1
	if m.applied > 1 { // Otherwise, this is the shard's first command.
		m.format5Since, m.keysUncertainUntil = m.now, max(0, m.now-m.cfg.Retention)
	}
	for _, b := range m.bucketsInCreationOrder() {
		m.reportShippedUnits(b, 0)
	}
	m.issueTicketsForLegacyBackorders()
	for _, b := range m.bucketsInCreationOrder() {
		if b.IsAnchor && !b.Policy.Deleted && (len(b.waitlist)+len(b.tickets) > 0 || b.NotInWarehouse != 0) {
			m.reconcileBucket(b)
		}
	}
}

// reportsPhysicalEvent contains the kinds of commands that describe an event in the warehouse.
var reportsPhysicalEvent = map[allocator.Kind]bool{
	allocator.KindReturn: true, allocator.KindShip: true, allocator.KindRestock: true, allocator.KindAdjust: true, allocator.KindInventoryCount: true,
}

// requiresFormat5 reports whether a command uses a feature of format 5.
func requiresFormat5(cmd allocator.Command) bool {
	var at allocator.Millis
	switch c := cmd.(type) {
	case *allocator.Ship:
		at = c.At
	case *allocator.ShipSoldBefore:
		at = c.At
	case *allocator.Return:
		at = c.At
	case *allocator.Restock:
		at = c.At
	case *allocator.Adjust:
		at = c.At
	case *allocator.InventoryCount:
		at = c.At
	case *allocator.JoinWaitlist:
		at = c.EligibleAt
	case *allocator.PutSKU:
		at = c.Policy.RestockExpectedAt
	case *allocator.MoveStock:
		at = c.Policy.RestockExpectedAt
	}
	return at != 0
}

// keyMayHaveBeenPurged reports whether an unknown key is so old that it may have been used before.
func (m *model) keyMayHaveBeenPurged(kind allocator.Kind, made allocator.Millis) bool {
	if made == 0 {
		return false
	}
	forgets := m.format5Since == 0 || kind == allocator.KindChange
	return made <= m.keysUncertainUntil || forgets && made+m.cfg.Retention < m.now
}

// markPurgeableKeys marks the keys that the implementation may have purged by now. The key of a successful command
// lasts for the return window.
func (m *model) markPurgeableKeys() {
	for _, rec := range m.keys {
		ends := rec.result.At + m.cfg.Retention
		if m.format5Since != 0 && rec.result.Code == allocator.CodeOK && rec.kind != allocator.KindChange {
			ends = max(ends, rec.result.At+m.returnWindow)
		}
		rec.purgeable = rec.purgeable || ends < m.now
	}
}

// replayFromReceipt returns the replay for a key that has only a receipt, which shows the current state. It returns
// false if the key still has a record. For commands other than reservations, only the implementation's result
// reveals which is the case.
func (m *model) replayFromReceipt(rec *modelRecord, k modelOp, got allocator.Result) (r allocator.Result, ok bool) {
	r.Replayed = true
	if h := rec.reservation; h != nil {
		if m.findReservation(h.ID) != nil {
			return r, false
		}
		r = m.withReceipt(h, r)
		r.Reservation.Status = h.replayedStatus()
		r.Reservation.CurrentStatus = h.statusNow()
		r.Reservation.Ended = 0
		r.Reservation.BuyerID, r.Reservation.Reference = rec.result.Reservation.BuyerID, rec.result.Reservation.Reference
		if h.buyer != h.firstBuyer {
			r.Reservation.BuyerID = ""
		}
		return r, true
	}
	first := rec.result
	first.Replayed, first.At = true, m.now
	if m.format5Since == 0 || first.Code != allocator.CodeOK || k.kind == allocator.KindChange || rec.result.At+m.cfg.Retention >= m.now || sameResult(first, got) {
		return r, false
	}
	if k.sku != "" {
		if b := m.buckets[k.sku]; b != nil {
			r.PolicyVersion, r.InternalChanges = b.Policy.Version, b.Policy.InternalChanges
			if k.returnsStock {
				r.Stock = b.stock()
			}
		}
		return r, true
	}
	if h, show := m.findSale(k.id); h != nil {
		return show(r), true
	}
	r.Reservation = allocator.Reservation{ID: k.id, Status: allocator.StatusConfirmed}
	return r, true
}

// withReceipt adds a sale that has only a receipt to a result.
func (m *model) withReceipt(h *modelReservation, r allocator.Result) allocator.Result {
	now := h.asResult()
	r.Reservation = allocator.Reservation{ID: h.ID, Status: h.Status, Lines: now.Lines, Shipped: now.Shipped, Returned: now.Returned}
	if m.format5Since == 0 {
		return r
	}
	r.Reservation.Backordered, r.Reservation.PreorderFilledAt = now.Backordered, now.PreorderFilledAt
	r.Reservation.Unshipped, r.Reservation.UnshippedKnown = now.Unshipped, now.UnshippedKnown
	r.Reservation.Created = h.Created
	r.Reservation.Expires = h.soldAt
	r.Reservation.Ended = h.soldAt
	r.Reservation.Revision = h.Revision
	if !h.receiptHasKey {
		r.Reservation.Created, r.Reservation.Revision = h.soldAt, 0
	}
	return r
}

// rejectWithoutRecord returns the rejection for a command on a reservation that has no record.
func (m *model) rejectWithoutRecord(id allocator.ReservationID) allocator.Result {
	if h := m.receipts[id]; h != nil && m.format5Since != 0 && !h.receiptPurged {
		return m.withReceipt(h, allocator.Result{Code: allocator.CodeReservationConfirmed})
	}
	return allocator.Result{Code: allocator.CodeReservationNotFound}
}

// replayConfirm returns the result for a confirmation of a reservation that is already confirmed.
func (m *model) replayConfirm(h *modelReservation, c *allocator.Confirm, r allocator.Result) allocator.Result {
	requested := c.Lines
	if m.format5Since == 0 {
		r.Replayed = true
		return r
	}
	var sold []allocator.Line
	back := true
	for _, l := range h.Lines {
		if qty := l.Quantity + h.returned[l.SKU]; qty > 0 {
			sold = append(sold, allocator.Line{SKU: l.SKU, Quantity: qty})
		}
		back = back && l.Quantity == 0
	}
	switch {
	case back:
		r.Code = allocator.CodeReservationCanceled
	case c.IfMatch != 0 && c.IfMatch != max(1, h.Revision), len(requested) > 0 && !slices.Equal(requested, sold), len(requested) == 0 && h.partiallyConfirmed:
		r.Code = allocator.CodeReservationConfirmed
	default:
		r.Code, r.Replayed = allocator.CodeOK, true
	}
	return r
}

// countsAllUnitsOfBuyer reports whether this shard's counters include all units of every buyer.
func (m *model) countsAllUnitsOfBuyer() bool { return m.format5Since != 0 && m.cfg.Shards == 1 }

// buyerCountedElsewhere reports whether another shard counts the units of a reservation's buyer.
func (m *model) buyerCountedElsewhere(h *modelReservation) bool {
	return h.buyerOnOtherShard && !m.countsAllUnitsOfBuyer()
}

// clampToSaleTime returns the time of a shipment or return. Before format 6, it cannot precede the sale. Zero means now.
func (m *model) clampToSaleTime(sold, at allocator.Millis) allocator.Millis {
	if at == 0 || m.usesRules6() {
		return at
	}
	return max(sold, at)
}

// logMovement records a change of the book inventory.
func (b *modelBucket) logMovement(at allocator.Millis, units allocator.Quantity) {
	b.movements = append(b.movements, modelMovement{at, units})
	slices.SortStableFunc(b.movements, func(x, y modelMovement) int { return cmp.Compare(x.at, y.at) })
}

// recordStockMovement records at the anchor that units came in or went out. permanent is true if the SKU keeps
// incoming units, as opposed to an allocation.
func (m *model) recordStockMovement(b *modelBucket, units allocator.Quantity, at allocator.Millis, permanent bool) {
	b.cameIn += max(0, units)
	if m.format5Since == 0 || units == 0 {
		return
	}
	b.logMovement(m.movementTime(b, at), units)
	if before := max(0, b.Available-b.NotInWarehouse-units); permanent && units > 0 {
		for i := range b.ReceivedAllocations {
			if l := &b.ReceivedAllocations[i]; l.BackAt <= m.now {
				l.Units = min(l.Units, before)
				before -= l.Units
			}
		}
		b.removeEmptyAllocations()
	}
	if m.includedInLastCount(b, at) || permanent && units > 0 && at != 0 && at < m.initialStockAt(b) {
		m.applyCountCorrection(b, -units)
	}
}

// includedInLastCount reports whether a movement at the given time happened before the last inventory count.
func (m *model) includedInLastCount(b *modelBucket, at allocator.Millis) bool {
	return at != 0 && m.movementTime(b, at) <= b.lastCountAt
}

// bookInventoryAt returns the book inventory at a time.
func (b *modelBucket) bookInventoryAt(at allocator.Millis) allocator.Quantity {
	booked := b.stock().Booked
	for _, c := range b.movements {
		if c.at > at {
			booked -= c.units
		}
	}
	return booked
}

// sendMovements sends the anchor a batch of movements, once it has acknowledged the previous batch. Before format 6, a
// batch has only the oldest movement.
func (m *model) sendMovements(b *modelBucket) {
	if b.shipmentReportsInFlight > 0 {
		return
	}
	for len(b.movements) > 0 && (m.usesRules6() || b.shipmentReportsInFlight == 0) {
		at, units := b.movements[0].at, allocator.Quantity(0)
		for len(b.movements) > 0 && b.movements[0].at == at {
			units += b.movements[0].units
			b.movements = b.movements[1:]
		}
		if units != 0 {
			b.shipmentReportsInFlight++
			m.notifyAnchor(b, allocator.MessageShippedAt, units, uint64(at))
		}
	}
}

// validateBookInventory checks the book inventory that a count states. A value above all incoming units must be
// rejected, and a value that was reached recently must be accepted. In between, the model follows the
// implementation.
func (m *model) validateBookInventory(
	b *modelBucket, c *allocator.InventoryCount, got allocator.Result,
) (r allocator.Result, refused bool) {
	lately := b.stock().Booked
	for _, change := range b.movements {
		lately = max(lately, b.bookInventoryAt(change.at))
	}
	refused = c.Booked > b.cameIn || c.Booked > lately && got.Code == allocator.CodeBookedTooHigh
	return allocator.Result{Code: allocator.CodeBookedTooHigh, SKU: c.SKU, Requested: c.Booked, Limit: got.Limit}, m.format5Since != 0 && refused
}
