package bulk

import (
	"cmp"
	"context"

	"stockade/allocator"
	"stockade/router"
	"stockade/router/api"
)

// oppositeMovement is the adjustment that undoes a stock movement of a bulk change or of an import. It removes units
// even if buyers have taken some of them, which then become a shortfall. A rejection would instead leave the others on
// sale, although they do not exist.
type oppositeMovement struct {
	key           string   // The idempotency key.
	originalDelta int64    // The units that the original movement added.
	originalAt    api.Time // The time of the original movement.
	undoStartedAt api.Time
}

// movementTime returns the time at which the ledger has recorded a movement, given its stated time, which may be zero. The
// undo must use this time. Otherwise, it would revert a dated movement that a count has already included.
func movementTime(happenedAt, appliedAt api.Time) api.Time {
	return min(cmp.Or(happenedAt, appliedAt), appliedAt)
}

// send applies the adjustment with the time of the original movement. A count that is reported afterward then includes
// either both movements or neither.
func (m oppositeMovement) send(ctx context.Context, r *router.Router, sku string, effects *commandEffects) error {
	request := api.AdjustRequest{Delta: -m.originalDelta, Reason: "undone", HappenedAt: m.originalAt, AllowNegative: true}
	result, err := r.UndoMovement(ctx, sku, m.key, &request, m.undoStartedAt)
	if hasCode(err, allocator.CodeKeyReused) {
		// Earlier releases undid a bulk change without AllowNegative. Only the same request replays such an undo.
		request.AllowNegative = false
		result, err = r.UndoMovement(ctx, sku, m.key, &request, m.undoStartedAt)
	}
	effects.sentRevert = effects.sentRevert || !result.Replayed && !isRejection(err)
	effects.recordStockChange(&result, request.Delta)
	switch {
	case hasCode(err, allocator.CodePreconditionFailed):
		return countedAfterChangeError(sku)
	case hasCode(err, allocator.CodeKeyExpired):
		return outcomePurgedError("an earlier undo", sku, inventoryCountAdvice)
	}
	return err
}

// forecast applies to a forecast what send would do, and returns the rejection that send would return.
func (m oppositeMovement) forecast(f *forecast) error {
	anchor := f.stock.Anchor
	at := allocator.Millis(m.originalAt)
	if max(anchor.Counts.TimedAt, anchor.Counts.UntimedAt) >= at || anchor.Created > at {
		return countedAfterChangeError(f.sku())
	}
	f.addUnits(-m.originalDelta)
	return nil
}
