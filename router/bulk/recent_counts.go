package bulk

import (
	"context"

	"stockade/router"
	"stockade/router/api"
)

// FindRecentCounts returns the recently counted SKUs whose stock an action moves without a time, or nil if there are
// none. The result is only a warning, so a failed read is not an error and leaves it incomplete.
func FindRecentCounts(ctx context.Context, r *router.Router, action Action, skus []string) (found *api.RecentCounts) {
	if action.HappenedAt != 0 || action.Delta == 0 && action.SoldBefore == 0 {
		return nil
	}
	_ = r.ForEachStock(ctx, asSKUNames(skus), func(stock *router.Stock) {
		countedAt := router.RecentCountTime(stock.Anchor.Counts, api.TimeOf(stock.AsOf))
		movesStock := action.Delta != 0 || stock.TotalLevels().Committed > 0
		if countedAt != 0 && movesStock {
			found = WithRecentCount(found, string(stock.Anchor.SKU), countedAt)
		}
	})
	return found
}

// WithRecentCount adds a SKU to a report, and returns the report. It creates the report if that is nil.
func WithRecentCount(report *api.RecentCounts, sku string, countedAt api.Time) *api.RecentCounts {
	if report == nil {
		report = new(api.RecentCounts)
	}
	report.SKUs++
	if countedAt > report.CountedAt {
		report.SKU = sku
		report.CountedAt = countedAt
	}
	return report
}
