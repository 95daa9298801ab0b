package plan

import (
	"cmp"
	"time"

	"stockade/allocator"
	"stockade/router/api"
)

// recentCountAge is how long after a count an undated movement may still be one that the count includes.
const recentCountAge = 7 * 24 * time.Hour

// CountNotes say how the last inventory count of a SKU affects a movement or a shipment.
type CountNotes struct {
	CountedAt api.Time // The time of the last count that had one, or zero.
	// IncludesMovement means that the stock on hand does not change, because the count has already included the movement.
	IncludesMovement bool
	// IsRecent means that the movement has no time, and could well have come before the count.
	IsRecent bool
	// MayBeUntimed means that the movement may have come before a count that had only a book inventory. Such a count includes
	// no movement that is reported later, so the stock then changes twice, whatever the movement's time.
	MayBeUntimed bool
}

// countNotes returns the notes for a movement. A zero time means now.
func countNotes(happenedAt api.Time, counts allocator.CountState, now api.Time) CountNotes {
	countedAt := api.Time(counts.TimedAt)
	isIncluded := IsIncludedInCount(happenedAt, counts)
	earliest := cmp.Or(happenedAt, api.TimeOf(now.Time().Add(-recentCountAge)))
	return CountNotes{
		CountedAt:        countedAt,
		IncludesMovement: isIncluded,
		IsRecent:         happenedAt == 0 && countedAt != 0 && countedAt >= earliest,
		MayBeUntimed:     !isIncluded && counts.UntimedAt > counts.TimedAt && earliest <= api.Time(counts.UntimedAt),
	}
}

// IsIncludedInCount reports whether the last count of a SKU has already included a movement. A zero time means now.
func IsIncludedInCount(happenedAt api.Time, counts allocator.CountState) bool {
	return happenedAt != 0 && happenedAt <= api.Time(counts.TimedAt)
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
