package bulk

import (
	"context"
	"maps"
	"slices"

	"stockade/allocator"
	"stockade/router"
	"stockade/router/api"
	"stockade/shard/shardrpc"
)

// maxListedPreorderSKUs is the number of SKUs with ready pre-orders that a result names.
const maxListedPreorderSKUs = 100

// shortfalls contains, for the SKUs of one round, the removed units that buyers had already taken. It omits the SKUs
// without such units.
type shortfalls map[allocator.SKU]int64

// set stores the shortfall of a SKU, if it has one.
func (s shortfalls) set(sku string, units int64) {
	if units > 0 {
		s[allocator.SKU(sku)] = units
	}
}

// reportRemaining adds what is left of the shortfalls to the result. The safety stock covers a shortfall first, and a
// restock or a canceled reservation may have covered more since the change or the undo. happenedAt is the time of a dated loss,
// or zero. A loss that a count has already included causes no shortfall.
func (s shortfalls) reportRemaining(ctx context.Context, r *router.Router, happenedAt api.Time, progress *Progress) {
	remaining := make(shortfalls)
	err := r.ForEachStock(ctx, slices.Collect(maps.Keys(s)), func(stock *router.Stock) {
		if !r.AnchorState(stock.Anchor).Includes(happenedAt, false) {
			levels := stock.TotalLevels()
			remaining.set(string(stock.Anchor.SKU), min(s[stock.Anchor.SKU], levels.Short-levels.SafetyStock))
		}
	})
	if err != nil { // The result then overstates the shortfall at worst.
		remaining = s
	}
	remaining.report(ctx, r, progress)
}

// report adds the shortfalls to the result, and names their SKUs that have ready pre-orders. Such pre-orders stay
// ready, because nothing records which units have filled them, and the warehouse has already received their event.
func (s shortfalls) report(ctx context.Context, r *router.Router, progress *Progress) {
	result := &progress.Result
	for _, units := range s {
		result.Shortfall += units
	}
	room := maxListedPreorderSKUs - len(result.ReadyPreorderSKUs)
	if len(s) == 0 || room == 0 {
		return
	}
	affected, err := s.withReadyPreorders(ctx, r)
	if err != nil { // Any of the SKUs may have such a pre-order.
		affected = s
	}
	for _, sku := range slices.Sorted(maps.Keys(affected))[:min(len(affected), room)] {
		result.ReadyPreorderSKUs = append(result.ReadyPreorderSKUs, string(sku))
	}
}

// withReadyPreorders returns the shortfalls of the SKUs that are in a ready pre-order. It lists the ready pre-orders of
// all SKUs, because each search reads all pre-orders.
func (s shortfalls) withReadyPreorders(ctx context.Context, r *router.Router) (shortfalls, error) {
	affected := make(shortfalls)
	query := router.ReservationQuery{IncludeSold: true, Preorders: allocator.PreordersReady, Limit: shardrpc.MaxSearchResults}
	for {
		page, err := r.SearchReservations(ctx, query)
		if err != nil {
			return nil, err
		}
		for i := range page.Reservations {
			for _, line := range page.Reservations[i].Lines {
				affected.set(string(line.SKU), s[line.SKU])
			}
		}
		if page.NextCursor == "" || len(affected) == len(s) {
			return affected, nil
		}
		query.Cursor = page.NextCursor
	}
}
