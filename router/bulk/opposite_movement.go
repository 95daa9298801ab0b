package bulk

import (
	"cmp"
	"context"

	"stockade/allocator"
	"stockade/router"
	"stockade/router/api"
	"stockade/router/plan"
)

// oppositeMovement is the adjustment that undoes a stock movement of a bulk change or of an import. It removes units
// even if buyers have taken some of them, which then become a shortfall. A rejection would instead leave the others on
// sale, although they do not exist.
type oppositeMovement struct {
	key           string   // The idempotency key.
	originalDelta int64    // The units that the original movement added.
	originalAt    api.Time // The time of the original movement.
	skuExistedAt  api.Time // A time at which the SKU of the original movement existed, or zero if none is known.
	undoStartedAt api.Time
	// isDated means that originalAt is the time that the original stated, and that the job has jobHeader.HasDatedUndo. The stock
	// then includes the undo exactly if it includes the original.
	isDated bool
}

// originalSentAt returns allocator.Adjust.OriginalSentAt.
func (m oppositeMovement) originalSentAt() api.Time {
	if m.isDated {
		return m.skuExistedAt
	}
	return 0
}

// movementTime returns the time at which the ledger has recorded a movement, given its stated time, which may be zero. The
// undo must use this time. Otherwise, it would revert a dated movement that a count has already included.
func movementTime(happenedAt, appliedAt api.Time) api.Time {
	return min(cmp.Or(happenedAt, appliedAt), appliedAt)
}

// timeFor returns the time of the adjustment, which is normally that of the original movement. For a job from before
// format 13, the ledger undoes nothing from before a SKU's creation, so such a delivery is undone at the creation instead. A
// count from in between then leaves too little stock. For a loss, it would leave too much, so the ledger's rejection stays.
func (m oppositeMovement) timeFor(anchor *allocator.BucketReport) api.Time {
	created := api.Time(anchor.Created)
	isSameSKU := created <= m.skuExistedAt
	if !m.isDated && m.originalDelta > 0 && isSameSKU && lastCountTime(anchor) < m.originalAt {
		return max(m.originalAt, created)
	}
	return m.originalAt
}

// lastCountTime returns the time of a SKU's last count, or the time of its arrival if it stated none.
func lastCountTime(anchor *allocator.BucketReport) api.Time {
	return api.Time(max(anchor.Counts.TimedAt, anchor.Counts.UntimedAt))
}

// send applies the adjustment with the time of the original movement. A count that is reported afterward then includes
// either both movements or neither.
func (m oppositeMovement) send(ctx context.Context, r *router.Router, sku string, effects *commandEffects) error {
	request := api.AdjustRequest{Delta: -m.originalDelta, Reason: "undone", HappenedAt: m.originalAt, AllowNegative: true}
	undo := router.MovementUndo{FirstAttemptAt: m.undoStartedAt, OriginalSentAt: m.originalSentAt()}
	if !m.isDated && m.originalAt < m.skuExistedAt { // The movement may precede the SKU.
		anchor, err := r.ReadAtAnchor(ctx, sku)
		if err != nil {
			return err
		}
		request.HappenedAt = m.timeFor(&anchor)
	}
	result, err := r.UndoMovement(ctx, sku, m.key, &request, undo)
	if hasCode(err, allocator.CodeKeyReused) {
		// The stored key can belong to an undo by an earlier release, without AllowNegative. Only the same request replays it.
		request.AllowNegative = false
		result, err = r.UndoMovement(ctx, sku, m.key, &request, undo)
	}
	effects.sentRevert = effects.sentRevert || !result.Replayed && !isRejection(err)
	if result.Shortfall > 0 && m.isIncludedInStock(ctx, r, sku) { // The shortfall has another cause.
		result.Shortfall = 0
	}
	effects.recordStockChange(&result, request.Delta)
	switch {
	case hasCode(err, allocator.CodePreconditionFailed):
		return countedAfterChangeError(sku)
	case hasCode(err, allocator.CodeKeyExpired):
		return outcomePurgedError("an earlier undo", sku, inventoryCountAdvice)
	}
	return err
}

// isIncludedInStock reports whether the undo leaves the stock on hand as it is. It returns false if the SKU cannot be read.
func (m oppositeMovement) isIncludedInStock(ctx context.Context, r *router.Router, sku string) bool {
	if !m.isDated {
		return false
	}
	anchor, err := r.ReadAtAnchor(ctx, sku)
	return err == nil && r.AnchorState(&anchor).Includes(m.originalAt, m.originalDelta > 0)
}

// addTo adds to a reversal what send would do, and returns the rejection that send would return.
func (m oppositeMovement) addTo(u *reversal) error {
	anchor := u.stock.Anchor
	at := m.timeFor(anchor)
	command := allocator.Adjust{At: allocator.Millis(at), OriginalSentAt: allocator.Millis(m.originalSentAt())}
	if command.IsStaleUndo(anchor.Created, anchor.Counts) {
		return countedAfterChangeError(u.change.SKU)
	}
	u.revertsMovement = true
	sku := plan.State{Counts: anchor.Counts, InitialStockAt: api.Time(anchor.InitialStockAt)}
	if !sku.Includes(at, m.originalDelta > 0) {
		u.change.RevertedUnits -= m.originalDelta
	}
	return nil
}
