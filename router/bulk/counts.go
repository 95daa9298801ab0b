package bulk

import (
	"context"

	"stockade/router"
	"stockade/router/api"
)

// CheckCounts adds to a result the SKUs whose last count includes the movement of an action, or may include it if the
// action has no time. For a restock, it also adds the waitlist entries, which need the same read. After a failed read, the
// result has the SKUs that were found so far.
func CheckCounts(ctx context.Context, r *router.Router, action Action, skus []string, result *api.BulkResult) error {
	if action.Delta == 0 && action.SoldBefore == 0 {
		return nil
	}
	return r.ForEachStock(ctx, asSKUNames(skus), func(stock *router.Stock) {
		if action.SoldBefore != 0 && stock.TotalLevels().Committed == 0 {
			return
		}
		counts, now := stock.Anchor.Counts, api.TimeOf(stock.AsOf)
		result.LastCount = LaterCount(result.LastCount, string(stock.Anchor.SKU), api.Time(counts.TimedAt))
		if router.IsIncludedInCount(action.HappenedAt, counts) {
			result.IncludedInCount++
		} else if action.Delta > 0 {
			result.WaitlistEntries += stock.WaitlistEntries()
		}
		if router.MayBeInUntimedCount(action.HappenedAt, counts, now) {
			result.UntimedCounts++
		}
		if countedAt := router.RecentCountTime(counts, now); countedAt != 0 && action.HappenedAt == 0 {
			result.RecentCounts = WithRecentCount(result.RecentCounts, string(stock.Anchor.SKU), countedAt)
		}
	})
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

// LaterCount returns the later of two counts. last may be nil, and countedAt may be zero.
func LaterCount(last *api.LastCount, sku string, countedAt api.Time) *api.LastCount {
	if countedAt == 0 || last != nil && last.CountedAt >= countedAt {
		return last
	}
	return &api.LastCount{SKU: sku, CountedAt: countedAt}
}
