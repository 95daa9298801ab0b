package ledger_test

// This part of the reference model covers the rules of format 6 and later that clients can observe. Write a new rule
// from the manual, not from the ledger, and name the page that states it.

import (
	"cmp"
	"maps"
	"slices"

	"stockade/allocator"
)

const (
	immediateOfferTime allocator.Millis = 10_000 // See offerExpiry.
	futureCountLead    allocator.Millis = 2000   // See countTime.
)

func (m *model) usesRules6() bool { return m.rules >= allocator.Rules6 }
func (m *model) usesRules7() bool { return m.rules >= allocator.Rules7 }

func (m *model) usesRules12() bool { return m.rules >= allocator.Rules12 }

func (m *model) usesRules13() bool { return m.rules >= allocator.Rules13 }

// raiseRulesFor switches to the rules that a command needs.
func (m *model) raiseRulesFor(cmd allocator.Command) {
	if requiresFormat5(cmd) {
		m.enableFormat5()
	}
	if c, ok := cmd.(allocator.VersionedCommand); ok && c.RequiredRules() > m.rules {
		for _, b := range m.buckets {
			b.surplusMayStay = b.surplusMayStay || !m.usesRules6() && !b.Policy.AnchorNeedsStock
		}
		m.rules = c.RequiredRules()
		m.enableFormat5()
	}
}

// effectiveTime returns the time that applies to a count or a movement. A time that is zero or in the future means now
// (docs/reference/inventory.md). Format 5 uses the end of the second.
func (m *model) effectiveTime(at allocator.Millis) allocator.Millis {
	at = min(cmp.Or(at, m.now), m.now)
	if m.usesRules6() {
		return at
	}
	return at/1000*1000 + 999
}

// isRecordedAtArrival reports whether a count or a movement comes after all that arrived before it, even within one
// millisecond.
func (m *model) isRecordedAtArrival(stated allocator.Millis) bool {
	return m.usesRules6() && (stated == 0 || stated > m.now)
}

// movementTime returns the time that applies to a movement at the anchor.
func (m *model) movementTime(b *modelBucket, stated allocator.Millis) allocator.Millis {
	if m.isRecordedAtArrival(stated) {
		return max(m.now, b.lastCountAt+1)
	}
	return m.effectiveTime(stated)
}

// countTime returns the time that applies to a count. If a count was dated far ahead, a later count with the same date
// gets the same time (docs/reference/inventory.md). That applies only to the last such count.
func (m *model) countTime(b *modelBucket, stated allocator.Millis) allocator.Millis {
	if stated != 0 && stated == b.futureCount.stated {
		return b.futureCount.recorded
	}
	if !m.isRecordedAtArrival(stated) {
		return m.effectiveTime(stated)
	}
	at := max(m.now, b.lastCountAt)
	for _, movement := range b.movements {
		at = max(at, movement.at)
	}
	return at
}

// recordCountTime remembers the time of a count that stated one.
func (m *model) recordCountTime(b *modelBucket, stated allocator.Millis) {
	b.lastCountAt = m.countTime(b, stated)
	if m.usesRules7() && stated > m.now+futureCountLead {
		b.futureCount.stated, b.futureCount.recorded = stated, b.lastCountAt
	}
}

// recordLoss applies a negative adjustment that may leave a shortfall.
func (m *model) recordLoss(b *modelBucket, c *allocator.Adjust) allocator.Result {
	if r, needed := b.needsUnitsOfOtherShards(c.Delta, c.ClusterAvailable); needed && !m.includedInLastCount(b, c.At) {
		return r
	}
	m.recordRemoval(b, -c.Delta, c.At)
	return m.finishCorrection(b)
}

// recordRemoval records that units have left the shelf, whether or not they were available.
func (m *model) recordRemoval(b *modelBucket, units allocator.Quantity, at allocator.Millis) {
	if m.includedInLastCount(b, at) { // No unit is taken off sale. recordStockMovement reverses this change.
		b.Available -= units
		b.NetAdjustment -= units
	} else {
		m.takeLoss(b, units)
	}
	m.recordStockMovement(b, -units, at, true)
}

// initialStockAt returns the time before which incoming units are part of a SKU's initial stock, or zero (docs/guides/stock.md).
func (m *model) initialStockAt(b *modelBucket) allocator.Millis {
	if m.usesRules13() && b.hasUndatedStock {
		return b.Created
	}
	return 0
}

// mayRepeatReturn reports whether a return without a key would take shipped units after an earlier return of shipped units
// (docs/reference/fulfillment.md).
func (h *modelReservation) mayRepeatReturn(shipped map[allocator.SKU]allocator.Quantity) bool {
	return h.m.usesRules13() && len(h.toLines(shipped)) > 0 && len(h.toLines(h.returnedShipped)) > 0
}

// takeLoss records a loss that may exceed the available units. The rest becomes a shortfall (docs/guides/stock.md).
func (m *model) takeLoss(b *modelBucket, units allocator.Quantity) {
	m.applyCountCorrection(b, -units)
	b.CountCorrection += units // Unlike a count, a loss also changes the book inventory.
}

// offerExpiry returns when an offer expires. The SKU's TTL limit applies only to an offer that is made soon after the
// buyer joined (docs/selling/waitlists.md).
func (m *model) offerExpiry(h *modelReservation, p allocator.Policy) allocator.Millis {
	if m.usesRules6() && m.now-h.Created <= immediateOfferTime {
		return m.now + min(h.offerTTL, p.MaxTTL)
	}
	return m.now + h.offerTTL
}

// validateTurn rejects a line that would give units to a buyer before that buyer's turn in a draw
// (docs/reference/skus.md). TestTurnVectors checks the turn itself.
func (m *model) validateTurn(v *rejectionSet, buyer allocator.BuyerHash, sku allocator.SKU, p allocator.Policy) {
	if turn := p.OpensFor(&buyer); p.DrawLength > 0 && m.now < turn {
		v.reject(allocator.Result{Code: allocator.CodeSaleNotOpen, SKU: sku, Scalar: uint64(turn)})
	}
}

// offerExceedsBuyerLimit reports whether an entry must be canceled when its turn comes (docs/selling/waitlists.md).
func (m *model) offerExceedsBuyerLimit(h *modelReservation, b *modelBucket) bool {
	units := m.bought[buyerAndSKU{h.buyer, h.modelSKU(b.SKU)}]
	if !h.counted[b.SKU] {
		units += h.Lines[0].Quantity
	}
	return b.Policy.MaxPerBuyer > 0 && units > b.Policy.MaxPerBuyer
}

// exemptFromLimit applies a reset. The units that the buyer has now never count again (docs/reference/buyers.md).
func (m *model) exemptFromLimit(who buyerAndSKU) {
	m.buckets[who.sku].lastSeqAtReset[who.buyer] = m.lastSeq
	for _, h := range slices.Concat(m.reservations, slices.Collect(maps.Values(m.receipts))) {
		if h.buyer == who.buyer && h.modelSKU(who.sku) == who.sku {
			h.counted[who.sku] = false
			h.exempt[who.sku] = quantityOf(h.Lines, who.sku)
		}
	}
}

// predatesReset reports whether a reservation is older than the last reset of its buyer's count.
func (h *modelReservation) predatesReset(sku allocator.SKU) bool {
	return h.ID.Seq <= h.m.buckets[h.modelSKU(sku)].lastSeqAtReset[h.buyer]
}

// countsNewUnits reports whether the units that a line gains count for its buyer. After a reset, they count even while
// the SKU has no limit.
func (h *modelReservation) countsNewUnits(sku allocator.SKU) bool {
	return h.buyer != (allocator.BuyerHash{}) && (h.m.buckets[h.modelSKU(sku)].Policy.MaxPerBuyer > 0 || h.predatesReset(sku))
}

// countableUnits returns the units of a line that can count toward the buyer's limit.
func (h *modelReservation) countableUnits(sku allocator.SKU) allocator.Quantity {
	return quantityOf(h.Lines, sku) - h.exempt[sku]
}

// giveUpUnits returns how many of the units that a line gives up are countable. Units from before a reset go first,
// because returning them does not lower the new count (docs/reference/buyers.md).
func (h *modelReservation) giveUpUnits(sku allocator.SKU, units allocator.Quantity) allocator.Quantity {
	older := min(units, h.exempt[sku])
	h.exempt[sku] -= older
	return units - older
}

// replayedStatus returns the status in the replay of the request that created a reservation
// (docs/reference/waitlist.md).
func (h *modelReservation) replayedStatus() allocator.Status {
	showsOffer := h.offered && h.m.usesRules6()
	if h.waited && !showsOffer {
		return allocator.StatusWaiting
	}
	return allocator.StatusReserved
}

// statusNow returns the current status in that replay. An order whose units were all returned counts as canceled
// (docs/reference/objects.md).
func (h *modelReservation) statusNow() allocator.Status {
	hasUnits := slices.ContainsFunc(h.Lines, func(l allocator.Line) bool { return l.Quantity > 0 })
	if h.m.usesRules6() && h.Status == allocator.StatusConfirmed && !hasUnits {
		return allocator.StatusCanceled
	}
	return h.Status
}

// replaysCurrentState reports whether that replay shows the current lines instead of the original ones
// (docs/reference/reservations.md).
func (h *modelReservation) replaysCurrentState() bool {
	return h.Revision > 0 || h.hadAlternatives || h.waited || h.m.usesRules6() && h.Status == allocator.StatusConfirmed
}

// outdatedPlanResult returns the rejection of a change that was planned with another version of its SKU
// (allocator/DESIGN.md).
func (m *model) outdatedPlanResult(sku allocator.SKU, plannedVersion uint64) (r allocator.Result, isOutdated bool) {
	b := m.buckets[sku]
	if b == nil {
		return allocator.Result{Code: allocator.CodeSKUNotFound, SKU: sku}, plannedVersion != 0
	}
	return allocator.Result{Code: allocator.CodePreconditionFailed, SKU: sku}, plannedVersion != 0 && plannedVersion != b.Policy.PublicVersion()
}

// applyPlanned is applyIdempotently for a change with a planned version, whose conflict is not stored.
func (m *model) applyPlanned(op modelOp, plannedVersion uint64, got allocator.Result, do func() allocator.Result) allocator.Result {
	conflict, isOutdated := m.outdatedPlanResult(op.sku, plannedVersion)
	if isOutdated {
		op.replayOnly = true
		do = func() allocator.Result { return conflict }
	}
	return m.applyIdempotently(op, got, do)
}

// earlyReturnResult returns the rejection of a return of all shipped units that precedes the order's first shipment
// (docs/reference/fulfillment.md).
func (h *modelReservation) earlyReturnResult(c *allocator.Return) *allocator.Result {
	if !h.m.usesRules12() || c.From != allocator.FromShipped || len(c.Lines) > 0 || len(h.asRead().Shipped) > 0 {
		return nil
	}
	for _, l := range h.Lines {
		if l.Quantity > 0 {
			return &allocator.Result{Code: allocator.CodeLinesExceedReservation, SKU: l.SKU, Requested: l.Quantity}
		}
	}
	return nil
}
