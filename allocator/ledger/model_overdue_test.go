package ledger_test

// This part of the reference model covers orders that are unshipped after their return window.

import (
	"slices"

	"stockade/allocator"
)

// outlastsReturnWindow reports whether a sale must stay, whatever its age. No program reaches allocator.MaxOverdueOrders.
func (h *modelReservation) outlastsReturnWindow() bool {
	return h.m.usesRules13() && slices.ContainsFunc(h.Lines, func(l allocator.Line) bool {
		return l.Quantity > h.netShipped(l.SKU) && !h.m.buckets[h.modelSKU(l.SKU)].Policy.Deleted
	})
}

// latestReturnWindowEnd returns an upper bound for the end of a sale's return window, whose start may be rounded up.
func (h *modelReservation) latestReturnWindowEnd() allocator.Millis {
	end := max(h.Ended, h.shippedAt, h.readyAt, h.mayHaveRestartedAt) + h.m.returnWindow
	if h.shippedAt > 0 || h.mayHaveRestartedAt > 0 || h.m.receipts[h.ID] != nil {
		end += 1000
	}
	return end
}

// restartEndedReturnWindow notes a return. After the return window, a return starts another window, as a shipment does.
func (h *modelReservation) restartEndedReturnWindow() {
	switch m := h.m; {
	case !m.usesRules13():
	case h.latestReturnWindowEnd() < m.now:
		h.shippedAt = m.now
	case max(h.Ended, h.shippedAt, h.readyAt)+m.returnWindow < m.now:
		h.mayHaveRestartedAt = m.now
	}
}

// followPurgeOfBuyer removes the buyer of a sale once the implementation has done so, and checks that this was allowed.
func (w *modelCluster) followPurgeOfBuyer(shard *shardPair, h *modelReservation) {
	if h.buyer == (allocator.BuyerHash{}) || shard.real.ReceiptHasBuyer(h.ID) {
		return
	}
	isLimited := slices.ContainsFunc(h.Lines, func(l allocator.Line) bool {
		policy := h.m.buckets[h.modelSKU(l.SKU)].Policy
		return l.Quantity > 0 && policy.MaxPerBuyer > 0 && !policy.Deleted && !h.predatesReset(l.SKU)
	})
	if isLimited || h.isUnfilledPreorder || !h.returnWindowEnded || !h.outlastsReturnWindow() {
		w.Fatalf("at %d: the sale %v has lost its buyer too early", h.m.now, h.ID)
	}
	h.buyer = allocator.BuyerHash{}
	clear(h.counted)
}
