package ledger_test

// This part of the reference model covers shipments, returns, inventory counts and the deletion of SKUs.

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"stockade/allocator"
)

func (m *model) setReturnWindow(span allocator.Millis) {
	if m.returnWindow == 0 {
		m.lastSeqBeforeReceipts = m.lastSeq
		for _, b := range m.buckets {
			if b.IsAnchor && b.Available+b.Reserved == 0 {
				b.alertLevel = 2
				if m.cfg.Shards > 1 {
					b.alertLevel = 3
				}
			}
		}
	}
	m.returnWindow = span
}

// netShipped returns the units of a line that were shipped and not returned.
func (h *modelReservation) netShipped(sku allocator.SKU) allocator.Quantity {
	if !h.shippedByCutoff[sku] {
		return h.shipped[sku] - h.returnedShipped[sku]
	}
	for _, l := range h.Lines {
		if l.SKU == sku {
			return l.Quantity
		}
	}
	return 0
}

// returnWindowExpired reports whether the return window of a sale has ended. After a shipment, and for a receipt,
// the window may end up to a second late. Within that second, the model follows the implementation.
func (m *model) returnWindowExpired(h *modelReservation, got allocator.Result) bool {
	if _, lacks := h.firstBackorderedLine(); lacks {
		return false
	}
	ends := max(h.Ended, h.shippedAt, h.readyAt) + m.returnWindow
	if got.Code != allocator.CodeReturnPeriodOver {
		ends = h.latestReturnWindowEnd()
	}
	return m.returnWindow != 0 && ends < m.now
}

// findSale finds a reservation by its record or its receipt. show adds the reservation to a result.
func (m *model) findSale(
	id allocator.ReservationID,
) (h *modelReservation, show func(allocator.Result) allocator.Result) {
	if h = m.findReservation(id); h != nil {
		return h, func(r allocator.Result) allocator.Result { r.Reservation = h.asResult(); return r }
	}
	if h = m.receipts[id]; h != nil && !h.receiptPurged {
		return h, func(r allocator.Result) allocator.Result { return m.withReceipt(h, r) }
	}
	return nil, nil
}

func (m *model) applyReturn(c *allocator.Return, got allocator.Result) allocator.Result {
	if m.keyMayHaveBeenPurged(c.Kind(), c.KeyTime) {
		return allocator.Result{Code: allocator.CodeKeyExpired}
	}
	if c.From != allocator.FromEither || c.WriteOff {
		m.ensureReceiptsEnabled()
	}
	h, show := m.findSale(c.ID)
	if !c.AllowPurged && m.findReservation(c.ID) == nil && (m.format5Since == 0 || h == nil) {
		return allocator.Result{Code: allocator.CodeReservationNotFound}
	}
	ignoresWindow := h != nil && c.From != allocator.FromShipped && h.outlastsReturnWindow()
	if r, gone := m.resultIfReceiptPurged(h, got); gone && !ignoresWindow {
		return r
	}
	switch {
	case h == nil:
		return m.returnUnitsSoldBeforeReceipts(c)
	case h.Status != allocator.StatusConfirmed:
		return resultWithReservation(h, allocator.CodeReservationNotConfirmed)
	case !ignoresWindow && m.returnWindowExpired(h, got):
		return show(allocator.Result{Code: allocator.CodeReturnPeriodOver})
	}
	unshipped, shipped, refusal := h.selectReturnedUnits(c)
	if refusal != nil {
		return show(*refusal)
	}
	if c.WithoutClientKey && h.mayRepeatReturn(shipped) {
		return show(allocator.Result{Code: allocator.CodeKeyRequired})
	}
	m.returnSelectedUnits(h, unshipped, shipped, c)
	return show(allocator.Result{})
}

// resultIfReceiptPurged returns the rejection for a sale whose receipt has been purged. Receipts are purged in
// whole pages, so the model follows the implementation once a purge is allowed.
func (m *model) resultIfReceiptPurged(h *modelReservation, got allocator.Result) (r allocator.Result, ok bool) {
	mayBe := m.returnWindow != 0 && (h == nil || m.receipts[h.ID] != nil && h.returnWindowEnded)
	return allocator.Result{Code: got.Code, Reservation: got.Reservation}, mayBe && got.Code == allocator.CodeReturnPeriodOver
}

// selectReturnedUnits returns the unshipped and the shipped units that a return takes from each line.
func (h *modelReservation) selectReturnedUnits(
	c *allocator.Return,
) (unshipped, shipped map[allocator.SKU]allocator.Quantity, refusal *allocator.Result) {
	if refusal = h.earlyReturnResult(c); refusal != nil {
		return nil, nil, refusal
	}
	has := map[allocator.SKU]allocator.Quantity{}
	for _, l := range h.Lines {
		switch c.From {
		case allocator.FromEither:
			has[l.SKU] = l.Quantity
		case allocator.FromShipped:
			has[l.SKU] = h.netShipped(l.SKU)
		case allocator.FromUnshipped:
			has[l.SKU] = l.Quantity - h.netShipped(l.SKU)
		}
	}
	back, refusal := h.selectUnitsFrom(has, c.Lines)
	if refusal != nil {
		return nil, nil, refusal
	}
	unshipped, shipped = maps.Clone(back), map[allocator.SKU]allocator.Quantity{}
	for _, l := range h.Lines {
		sent, qty := h.netShipped(l.SKU), back[l.SKU]
		switch {
		case c.From == allocator.FromUnshipped || sent == 0 || qty == 0:
		case c.From == allocator.FromShipped || !h.m.usesRules12() && (sent == l.Quantity || qty == l.Quantity):
			shipped[l.SKU] = min(sent, qty)
			unshipped[l.SKU] = qty - shipped[l.SKU]
		default:
			return nil, nil, &allocator.Result{Code: allocator.CodeReturnSourceRequired, SKU: l.SKU}
		}
	}
	return unshipped, shipped, nil
}

// returnSelectedUnits applies a return to the lines of a reservation.
func (m *model) returnSelectedUnits(
	h *modelReservation, unshipped, shipped map[allocator.SKU]allocator.Quantity, c *allocator.Return,
) {
	for i, l := range h.Lines {
		qty, left := unshipped[l.SKU]+shipped[l.SKU], l.Quantity-h.netShipped(l.SKU)-unshipped[l.SKU]
		h.Lines[i].Quantity -= qty
		if qty > 0 {
			h.restartEndedReturnWindow()
		}
		if c.WriteOff && m.usesRules6() { // Backordered units are released instead (docs/reference/fulfillment.md).
			released := max(0, h.backordered[l.SKU]-left) // The units that have arrived are written off first.
			m.reduceLineBackordered(h, l.SKU, released, h.Lines[i].Quantity)
			m.restoreReturnedUnits(h.modelSKU(l.SKU), released, 0, false, c.At)
			unshipped[l.SKU] -= released
		} else if c.WriteOff && m.format5Since != 0 {
			m.capBackorderedAfterShipment(h, l.SKU, left)
		} else {
			m.reduceLineBackordered(h, l.SKU, unshipped[l.SKU], h.Lines[i].Quantity)
		}
		m.restoreReturnedUnits(h.modelSKU(l.SKU), unshipped[l.SKU], shipped[l.SKU], c.WriteOff, m.clampToSaleTime(h.soldAt, c.At))
		if m.receipts[h.ID] != nil && !h.predatesReset(l.SKU) {
			m.uncountPurgedUnits(buyerAndSKU{h.buyer, h.modelSKU(l.SKU)}, qty)
		} else {
			m.uncount(h, l.SKU, qty)
		}
		if m.returnWindow != 0 {
			h.returned[l.SKU] += qty
			h.returnedShipped[l.SKU] += shipped[l.SKU]
		}
	}
}

// restoreReturnedUnits makes returned units available again, or writes them off.
func (m *model) restoreReturnedUnits(
	sku allocator.SKU, unshipped, shipped allocator.Quantity, writeOff bool, at allocator.Millis,
) {
	b := m.buckets[sku]
	if writeOff {
		b.markShipped(unshipped)
	} else {
		b.Committed -= unshipped
		b.Shipped -= shipped
		b.Available += unshipped + shipped
		if m.usesRules6() && shipped > 0 && !b.IsAnchor && !b.Policy.Deleted {
			m.sendReturnToAnchor(b, shipped, at)
		}
	}
	m.reportShippedUnits(b, at)
}

// returnUnitsSoldBeforeReceipts returns units that were sold before receipts were enabled.
func (m *model) returnUnitsSoldBeforeReceipts(c *allocator.Return) allocator.Result {
	if len(c.Lines) == 0 || c.WithoutClientKey {
		return allocator.Result{Code: allocator.CodeReservationNotFound}
	}
	old := m.returnWindow == 0 || c.ID.Seq <= m.lastSeqBeforeReceipts
	for _, l := range c.Lines {
		has := m.purgedSold[l.SKU]
		switch {
		case !old:
			has = 0
		case c.From == allocator.FromShipped:
			has = m.purgedShipped[l.SKU]
		case c.From == allocator.FromUnshipped:
			has -= m.purgedShipped[l.SKU]
		}
		if l.Quantity > has {
			return allocator.Result{Code: allocator.CodeLinesExceedReservation, SKU: l.SKU, Requested: l.Quantity, Available: has}
		}
	}
	for _, l := range c.Lines {
		if m.usesRules12() && c.From == allocator.FromEither && m.purgedShipped[l.SKU] > 0 {
			return allocator.Result{Code: allocator.CodeReturnSourceRequired, SKU: l.SKU}
		}
	}
	for _, l := range c.Lines {
		shipped := min(l.Quantity, m.purgedShipped[l.SKU])
		m.purgedSold[l.SKU] -= l.Quantity
		m.purgedShipped[l.SKU] -= shipped
		m.restoreReturnedUnits(l.SKU, l.Quantity-shipped, shipped, c.WriteOff, c.At)
		if c.ID.Seq > m.buckets[l.SKU].lastSeqAtReset[c.Buyer] {
			m.uncountPurgedUnits(buyerAndSKU{c.Buyer, l.SKU}, l.Quantity)
		}
	}
	return allocator.Result{Reservation: allocator.Reservation{ID: c.ID, Status: allocator.StatusConfirmed}}
}

func (m *model) ship(c *allocator.Ship, got allocator.Result) allocator.Result {
	if m.keyMayHaveBeenPurged(c.Kind(), c.KeyTime) {
		return allocator.Result{Code: allocator.CodeKeyExpired}
	}
	m.ensureReceiptsEnabled()
	h, show := m.findSale(c.ID)
	if r, gone := m.resultIfReceiptPurged(h, got); gone {
		return r
	}
	if (h == nil || h.returnWindowEnded) && m.format5Since != 0 && len(c.Lines) > 0 && got.Reservation.Created == 0 && (got.Code == allocator.CodeOK || got.Code == allocator.CodeLinesExceedReservation) {
		return m.shipWithoutReceipt(c, got)
	}
	switch {
	case h == nil:
		return allocator.Result{Code: allocator.CodeReservationNotFound}
	case h.Status != allocator.StatusConfirmed:
		return resultWithReservation(h, allocator.CodeReservationNotConfirmed)
	case m.format5Since == 0 && m.returnWindowExpired(h, got):
		return show(allocator.Result{Code: allocator.CodeReturnPeriodOver})
	}
	if order := h.asRead(); m.usesRules12() && len(order.Shipped)+len(order.Unshipped) == 0 {
		return show(allocator.Result{Code: allocator.CodeReservationCanceled})
	}
	if l, lacks := h.firstBackorderedLine(); lacks && len(c.Lines) == 0 {
		return show(allocator.Result{Code: allocator.CodeReservationBackordered, SKU: l.SKU, Requested: l.Quantity})
	}
	has := map[allocator.SKU]allocator.Quantity{}
	for _, l := range h.Lines {
		has[l.SKU] = l.Quantity
		if m.format5Since == 0 || !h.shippedByCutoff[l.SKU] { // Otherwise, the shipment cutoff covers the line.
			has[l.SKU] -= h.netShipped(l.SKU)
		}
	}
	shipped, refusal := h.selectUnitsFrom(has, c.Lines)
	if refusal != nil {
		return show(*refusal)
	}
	r := allocator.Result{Replayed: c.Key == allocator.Key{}}
	for _, l := range h.Lines {
		if qty := shipped[l.SKU]; qty > 0 && (m.format5Since == 0 || !h.shippedByCutoff[l.SKU]) {
			m.shipLine(h, l.SKU, qty, m.clampToSaleTime(h.soldAt, c.At))
			r.Replayed = false
		}
	}
	return show(r)
}

// shipWithoutReceipt ships units of purged receipts, oldest first. Only the implementation's result reveals how
// many such units exist.
func (m *model) shipWithoutReceipt(c *allocator.Ship, got allocator.Result) allocator.Result {
	if got.Code != allocator.CodeOK {
		return allocator.Result{Code: got.Code, SKU: got.SKU, Requested: got.Requested, Available: min(got.Available, got.Requested-1)}
	}
	for _, l := range c.Lines {
		left := min(l.Quantity, m.purgedSold[l.SKU]-m.purgedShipped[l.SKU])
		m.purgedShipped[l.SKU] += left
		left = l.Quantity - left
		for _, h := range slices.SortedFunc(maps.Values(m.receipts), func(a, b *modelReservation) int { return cmp.Compare(a.ID.Seq, b.ID.Seq) }) {
			for _, has := range h.Lines {
				if h.receiptPurged && h.modelSKU(has.SKU) == l.SKU {
					q := min(left, has.Quantity-h.netShipped(has.SKU))
					h.shipped[has.SKU] += q
					left -= q
				}
			}
		}
		if left > 0 {
			return allocator.Result{Code: allocator.CodeLinesExceedReservation, SKU: l.SKU, Requested: l.Quantity, Available: l.Quantity - left}
		}
		b := m.buckets[l.SKU]
		b.markShipped(l.Quantity)
		b.ShipmentsReported, m.shipsOrders = true, m.usesRules13()
		m.reportShippedUnits(b, c.At)
	}
	return allocator.Result{Reservation: allocator.Reservation{ID: c.ID, Status: allocator.StatusConfirmed}}
}

func (m *model) ensureReceiptsEnabled() {
	if m.returnWindow == 0 {
		m.setReturnWindow(allocator.MaxReturnWindow)
	}
}

// shipLine ships units of a line.
func (m *model) shipLine(h *modelReservation, sku allocator.SKU, qty allocator.Quantity, at allocator.Millis) {
	b := m.buckets[h.modelSKU(sku)]
	b.markShipped(qty)
	b.ShipmentsReported, m.shipsOrders = true, m.usesRules13()
	h.shipped[sku] += qty
	h.shippedAt = m.now
	m.capBackorderedAfterShipment(h, sku, quantityOf(h.Lines, sku)-h.netShipped(sku))
	m.reportShippedUnits(b, at)
}

// shipUnitsSoldBefore applies a shipment cutoff. The cutoff must not be within a second of a sale that has only a
// receipt, because a receipt stores its time only to the second.
func (m *model) shipUnitsSoldBefore(c *allocator.ShipSoldBefore) allocator.Result {
	b := m.buckets[c.SKU]
	if b == nil {
		return allocator.Result{}
	}
	m.ensureReceiptsEnabled()
	before := min(c.Before, m.now)
	b.ShipmentsReported = true
	for _, h := range slices.Concat(m.reservations, slices.Collect(maps.Values(m.receipts))) {
		for _, l := range h.Lines {
			switch {
			case h.modelSKU(l.SKU) != c.SKU || h.Status != allocator.StatusConfirmed:
			case h.isUnfilledPreorder && !h.receiptPurged:
			case max(h.Ended, h.readyAt) < before:
				b.markShipped(l.Quantity - h.netShipped(l.SKU))
				h.shippedByCutoff[c.SKU] = true
			}
		}
	}
	if before == m.now {
		b.markShipped(m.purgedSold[c.SKU] - m.purgedShipped[c.SKU])
		m.purgedShipped[c.SKU] = m.purgedSold[c.SKU]
	}
	m.reportShippedUnits(b, m.clampToSaleTime(before, c.At))
	return allocator.Result{}
}

// markShipped moves committed units to the shipped total.
func (b *modelBucket) markShipped(qty allocator.Quantity) {
	b.Committed -= qty
	b.Shipped += qty
}

// reportShippedUnits reports the change of the shipped total to the anchor. A zero time means now.
func (m *model) reportShippedUnits(b *modelBucket, at allocator.Millis) {
	units := b.Shipped - b.shippedReported
	switch {
	case b.Policy.Deleted || m.format5Since == 0 && b.shipmentReportsInFlight > 0:
		return
	case b.IsAnchor:
		m.recordStockMovement(b, -units, at, false)
	case m.format5Since != 0:
		b.logMovement(m.effectiveTime(at), units)
		m.sendMovements(b)
	case units != 0:
		b.shipmentReportsInFlight++
		m.send(int(allocator.AnchorShard(b.SKU, m.cfg.Shards)), modelMessage{kind: allocator.MessageShipped, sku: b.SKU, name: b.SKU, qty: units})
	}
	b.shippedReported = b.Shipped
}

// applyInventoryCount corrects the on-hand stock to the counted units. Missing units reduce the available units
// first.
func (m *model) applyInventoryCount(c *allocator.InventoryCount, got allocator.Result) allocator.Result {
	b := m.buckets[c.SKU]
	switch {
	case m.keyMayHaveBeenPurged(c.Kind(), c.KeyTime):
		return allocator.Result{Code: allocator.CodeKeyExpired}
	case c.ReplayOnly:
		return allocator.Result{Code: allocator.CodePreconditionFailed, SKU: c.SKU}
	case b == nil:
		return allocator.Result{Code: allocator.CodeSKUNotFound, SKU: c.SKU}
	case b.Policy.IsBundle:
		return bundleRejection(c.SKU)
	}
	m.ensureReceiptsEnabled()
	booked := c.Booked
	switch at := m.countTime(b, c.At); {
	case c.At == 0:
		if r, refused := m.validateBookInventory(b, c, got); refused {
			return r
		}
	case at < m.format5Since || at < m.now-threeDays:
		return allocator.Result{Code: allocator.CodeCountTooOld, SKU: c.SKU}
	case at < b.lastCountAt:
		return b.resultWithStock()
	default:
		booked = b.bookInventoryAt(at)
	}
	change := c.Counted - booked - b.CountCorrection
	if r, needed := b.needsUnitsOfOtherShards(change, c.ClusterAvailable); needed {
		return r
	}
	if c.At != 0 {
		m.recordCountTime(b, c.At)
	}
	if c.At != 0 || m.usesRules6() { // Older rules keep no trace of a count without a time.
		b.hasUndatedStock = false
	}
	m.applyCountCorrection(b, change)
	return m.finishCorrection(b)
}

// needsUnitsOfOtherShards returns the rejection for a count or a loss whose missing units another shard may have.
func (b *modelBucket) needsUnitsOfOtherShards(change allocator.Quantity, left allocator.ClusterAvailable) (allocator.Result, bool) {
	missing := b.NotInWarehouse - b.Policy.BackorderLimit - change
	shortage := allocator.Shortage{SKU: b.SKU, Requested: missing, Available: b.Available, HasBucket: true}
	return belowReservedResult(shortage), missing > b.Available && left.SKU != b.SKU
}

// finishCorrection returns the result of a count or a loss. For a shortfall, it asks the other shards for their units.
func (m *model) finishCorrection(b *modelBucket) allocator.Result {
	if m.format5Since != 0 && m.cfg.Shards > 1 && b.Policy.AnchorNeedsStock && b.shortfall() > 0 {
		b.Updated = m.now
		m.broadcastPolicy(b.SKU)
	}
	m.reconcile([]allocator.SKU{b.SKU})
	return b.resultWithStock()
}

// applyCountCorrection changes the on-hand stock without changing the book inventory.
func (m *model) applyCountCorrection(b *modelBucket, change allocator.Quantity) {
	limit := b.Policy.BackorderLimit
	missing := b.NotInWarehouse - limit - change
	taken := min(missing, b.Available)
	m.takeOffSale(b, taken)
	b.NetAdjustment -= taken
	b.CountCorrection, b.NotInWarehouse = b.CountCorrection+change, limit+max(0, missing-taken)
}

func (b *modelBucket) stock() allocator.SKUStock {
	booked := b.InitialAndRestocked + b.NetAdjustment - b.CountCorrection - b.NotInWarehouse - b.Shipped - b.ShippedElsewhere
	return allocator.SKUStock{OnHand: max(0, booked+b.CountCorrection), Booked: booked, Shortfall: b.shortfall()}
}

// reconcile decides where the available units of the given SKUs go after a change.
func (m *model) reconcile(skus []allocator.SKU) {
	for _, b := range m.buckets {
		if b.Policy.Deleted {
			m.writeOffDeletedStock(b)
		}
		if !b.IsAnchor {
			b.NotInWarehouse, b.pulled = min(b.NotInWarehouse, b.Available), min(b.pulled, b.Available)
		}
	}
	for _, sku := range skus {
		if b := m.buckets[sku]; b != nil && !b.Policy.Deleted && (b.IsAnchor || b.keepsStockAtAnchor()) {
			m.reconcileBucket(b)
		}
	}
}

// reconcileBucket covers the shortfall and serves the waitlist and the backorders at the anchor. In another shard,
// it sends the surplus to the anchor.
func (m *model) reconcileBucket(b *modelBucket) {
	if !b.IsAnchor {
		m.sendSurplusToAnchor(b, true)
		return
	}
	b.releaseSetAsideUnits()
	more := max(b.Policy.BackorderLimit-b.NotInWarehouse, -b.Available)
	b.NotInWarehouse += more
	m.takeOffSale(b, -more)
	b.NetAdjustment += more
	m.serveWaitlist(b)
	m.serveBackorderTickets(b)
	waits := len(b.waitlist)+len(b.tickets[allocator.MessageBackorderSold])+len(b.tickets[allocator.MessageBackorderReserved]) > 0
	if short := b.NotInWarehouse > b.Policy.BackorderLimit || (waits || b.shortfall() > 0) && m.cfg.Shards > 1; b.Policy.AnchorNeedsStock != short {
		b.Policy.AnchorNeedsStock = short
		if m.usesRules6() { // The version that clients see stays the same.
			b.Policy.InternalChanges++
		}
		b.Policy.Version++
		m.broadcastPolicy(b.SKU)
	}
}

func (m *model) deleteSKU(c *allocator.DeleteSKU) allocator.Result {
	b := m.buckets[c.SKU]
	switch {
	case b == nil:
		return allocator.Result{Code: allocator.CodeSKUNotFound, SKU: c.SKU}
	case c.IfMatch != 0 && c.IfMatch != b.Policy.PublicVersion():
		return allocator.Result{Code: allocator.CodePreconditionFailed, SKU: c.SKU}
	case !b.Policy.Paused && (b.Policy.SaleEnds == 0 || m.now < b.Policy.SaleEnds):
		return allocator.Result{Code: allocator.CodeSKUOnSale, SKU: c.SKU}
	case len(b.ReceivedAllocations) > 0 && b.Available > b.NotInWarehouse:
		return allocator.Result{Code: allocator.CodePreconditionFailed, SKU: c.SKU}
	}
	m.ensureReceiptsEnabled()
	b.Policy.Version++
	m.closeWaitlist(b)
	b.ReceivedAllocations = nil
	m.broadcastPolicy(c.SKU)
	m.maxDeletedVersion, m.maxDeletedIncarnation = max(m.maxDeletedVersion, b.Policy.Version), max(m.maxDeletedIncarnation, b.Policy.Incarnation)
	m.maxDeletedPublicVersion = max(m.maxDeletedPublicVersion, b.Policy.PublicVersion())
	m.retireBucket(b)
	m.scheduleLimitBackfill(b, b.Policy.MaxPerBuyer)
	return b.result()
}

// retireBucket marks a SKU as deleted. The model stores it under another name from then on, so that a new SKU of
// the same name is unrelated to it.
func (m *model) retireBucket(b *modelBucket) {
	name, buried := b.SKU, b.markDeleted()
	delete(m.buckets, name)
	m.buckets[buried] = b
	m.purgedSold[buried], m.purgedShipped[buried] = m.purgedSold[name], m.purgedShipped[name]
	delete(m.purgedSold, name)
	delete(m.purgedShipped, name)
	for _, all := range []map[buyerAndSKU]allocator.Quantity{m.bought, m.purgedBought} {
		for who, qty := range maps.Clone(all) {
			if who.sku == name {
				delete(all, who)
				all[buyerAndSKU{who.buyer, buried}] = qty
			}
		}
	}
	for _, h := range slices.Concat(m.reservations, slices.Collect(maps.Values(m.receipts))) {
		if h.deletedSKUNames[name] == "" && slices.ContainsFunc(h.Lines, func(l allocator.Line) bool { return l.SKU == name }) {
			h.deletedSKUNames[name] = buried
		}
	}
	for _, box := range m.outbox {
		for i := range box {
			if box[i].sku == name {
				box[i].sku = buried
			}
		}
	}
	m.writeOffDeletedStock(b)
}

// markDeleted marks the bucket's policy as deleted, and returns the model's name for the deleted SKU.
func (b *modelBucket) markDeleted() allocator.SKU {
	b.Policy.Paused = true
	b.Policy.Deleted = true
	b.Policy.HasOwnMetrics = false
	b.Policy.AnchorNeedsStock = false
	return allocator.SKU(fmt.Sprint(b.SKU, " of ", b.Policy.Incarnation))
}

// modelName returns the name under which the model stores a bucket.
func (b *modelBucket) modelName() allocator.SKU {
	if b.Policy.Deleted {
		return b.markDeleted()
	}
	return b.SKU
}

// modelSKU returns the model's name for the SKU of a line, which differs if the SKU was deleted.
func (h *modelReservation) modelSKU(name allocator.SKU) allocator.SKU {
	if buried := h.deletedSKUNames[name]; buried != "" {
		return buried
	}
	return name
}

// writeOffDeletedStock removes the available units and the safety stock of a deleted SKU.
func (m *model) writeOffDeletedStock(b *modelBucket) {
	b.releaseSetAsideUnits()
	b.Shipped += b.Available + b.SafetyStock
	b.Available, b.SafetyStock = 0, 0
}

// findOrCreateBucket returns the bucket that a message is for. It creates a missing bucket, unless the
// message is a notification. Of two incarnations of a SKU, the older one is deleted.
func (m *model) findOrCreateBucket(msg allocator.Message) *modelBucket {
	for _, b := range m.buckets {
		if b.SKU == msg.SKU && b.Policy.Incarnation == msg.Policy.Incarnation {
			return b
		}
	}
	if isNotification(msg.Kind) {
		return nil
	}
	live := m.buckets[msg.SKU]
	switch {
	case live != nil && live.Policy.Incarnation < msg.Policy.Incarnation:
		m.retireBucket(live)
	case live != nil:
		b := m.createBucket(msg.SKU, msg.Policy) // Nothing in this shard refers to the older incarnation.
		m.buckets[b.markDeleted()], m.buckets[msg.SKU] = b, live
		return b
	}
	b := m.createBucket(msg.SKU, msg.Policy)
	if msg.Policy.Deleted {
		m.retireBucket(b)
	}
	return b
}
