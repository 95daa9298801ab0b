package bulk

import (
	"context"

	"stockade/router"
	"stockade/router/api"
)

// FindRecentCounts returns the recently counted SKUs whose stock an action moves without a time, or nil if there are
// none. After a failed read, it returns the SKUs that it has found so far together with the error.
func FindRecentCounts(ctx context.Context, r *router.Router, action Action, skus []string) (found *api.RecentCounts, err error) {
	if action.HappenedAt != 0 || action.Delta == 0 && action.SoldBefore == 0 {
		return nil, nil
	}
	err = r.ForEachStock(ctx, asSKUNames(skus), func(stock *router.Stock) {
		countedAt := router.RecentCountTime(stock.Anchor.Counts, api.TimeOf(stock.AsOf))
		movesStock := action.Delta != 0 || stock.TotalLevels().Committed > 0
		if countedAt != 0 && movesStock {
			found = WithRecentCount(found, string(stock.Anchor.SKU), countedAt)
		}
	})
	return found, err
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
