package router

import (
	"context"
	"time"

	"stockade/allocator"
	"stockade/shard/shardrpc"
)

// A shard's rejection does not say whether a sale has ended or is yet to start, and its bytes are part of the state hash. The
// router therefore looks up the sale window like a view, so that a crowd at a closed sale shares its reads.

// needsSaleWindow reports whether a rejection concerns the closed sale of one SKU, and has no time yet.
func (e *Rejection) needsSaleWindow() bool {
	return e.Code == allocator.CodeSaleNotOpen && e.Turn == 0 && len(e.AnyOf) == 0
}

// addSaleWindowAsync sets SaleEndedAt or SaleOpensAt of a rejection, and then calls done. It does not block. It sets neither if
// the SKU cannot be read well before the request's deadline. The caller must hold a permit.
func (r *stockOps) addSaleWindowAsync(rejection *Rejection, deadline time.Time, done func()) {
	if r.rejectViewIfShardDown(context.Background(), r.activeShardCount()) != nil {
		done()
		return
	}
	reused, view := r.hotSKUs.beginView(rejection.SKU)
	if reused != nil {
		r.addSaleWindow(rejection, reused)
		done()
		return
	}
	asOf := r.logTime()
	ctx, cancel := context.WithTimeout(context.Background(), min(r.defaultTimeout, time.Until(deadline))/4)
	r.cutReads.readAsync(ctx, rejection.SKU, func(cut shardrpc.SKUReadResult, ok bool) {
		cancel()
		level, _ := r.levelFromBatch(cut, ok, asOf)
		r.hotSKUs.endView(view, level)
		if level != nil {
			r.addSaleWindow(rejection, level)
		}
		done()
	})
}

func (r *stockOps) addSaleWindow(rejection *Rejection, level *stockLevel) {
	switch now := allocator.Millis(r.logTime().UnixMilli()); {
	case level.policy.HasSaleEnded(now):
		rejection.SaleEndedAt = level.policy.SaleEnds
	case now < level.policy.SaleStarts:
		rejection.SaleOpensAt = level.policy.SaleStarts
	}
}
