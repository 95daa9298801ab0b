package imports

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"stockade/allocator"
	"stockade/internal/wording"
	"stockade/router"
	"stockade/router/api"
)

// readRemainingShortfalls corrects the shortfalls of the recorded counts. An anchor shard reports too many units until
// the other shards have returned their available ones. A failed read leaves those numbers.
//
// After a count that marks orders as shipped, the anchor may also lack the shipments of the other shards. That shortfall is therefore computed
// from the result of the count.
func (im *Import) readRemainingShortfalls(ctx context.Context) {
	steps := make(map[allocator.SKU]*step)
	for i, row := range im.File.Rows {
		if s := &im.steps[i]; s.applied.Counted && (s.Shortfall > 0 || s.shippedUnits() > 0) {
			steps[allocator.SKU(row.SKU)] = s
		}
	}
	_ = im.Router.ForEachStock(ctx, slices.Collect(maps.Keys(steps)), func(stock *router.Stock) {
		s, state := steps[stock.Anchor.SKU], im.Router.StateOf(stock)
		if s.shippedUnits() > 0 {
			state.Stock.OnHand = s.After - s.unitsBelowZero
		}
		s.Shortfall = state.BuyersShortfall()
	})
}

// summarizeShortfalls adds one warning for all rows that leave a shortfall.
func (im *Import) summarizeShortfalls(s *api.ImportSummary, resultOf ResultFunc) {
	var skus []string
	var units int64
	for i, row := range im.File.Rows {
		if shortfall := resultOf(i).Shortfall; shortfall > 0 {
			skus = append(skus, row.SKU)
			units += shortfall
		}
	}
	if len(skus) == 0 {
		return
	}
	s.Warnings = slices.Insert(s.Warnings, 0, api.ImportWarning{
		Code: api.ImportWarningShortfall,
		Detail: fmt.Sprintf("The import leaves %s with a shortfall of %s. These units are needed for reservations "+
			"or orders, but are not on hand. No order is canceled.", formatAffectedSKUs(skus), wording.Count(units, "unit")),
	})
}
