package history

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"time"

	"stockade/router/api"
)

// The memory of a timeline depends on the SKU's activity, so it is known only when the nodes have responded.
const (
	// memoryPerResponseByte covers the JSON of a node's response, its decoded rows and their merged copy.
	memoryPerResponseByte = 12
	// memoryPerTimelineRow covers an api.HistoryRow while it is built, summed and sent.
	memoryPerTimelineRow = 1 << 10
)

// Timeline contains the sales and stock levels of a SKU in a time range.
type Timeline struct {
	Rows      []api.HistoryRow
	SoldOutAt int64 // The Unix time of the first sellout, or 0.
	Draw      Draw  // See Row.Draw.
	Completeness

	bySource map[string][]Row
}

// QueryTimeline returns the timeline of a SKU, merged from all nodes. now is the SKU's current state.
//
// It calls claimMemory with the total memory that it is about to use, and fails only with the error of that function.
func (r *Recorder) QueryTimeline(
	ctx context.Context, query RowQuery, now api.SKU, claimMemory func(totalBytes int64) error,
) (Timeline, error) {
	always := func(*api.SKU, map[string][]Row) bool { return true }
	timeline, err := r.readTimeline(ctx, query, now, always, claimMemory)
	if err != nil {
		return Timeline{}, err
	}
	timeline.SoldOutAt = r.searchTimelineForSellOut(ctx, &query, &timeline, &now)
	for _, rows := range timeline.bySource {
		for i := range rows {
			timeline.SoldOutAt = earliest(timeline.SoldOutAt, rows[i].SoldOutAt)
			timeline.Draw = laterDraw(timeline.Draw, rows[i].Draw)
		}
	}
	return timeline, nil
}

// readTimeline is like QueryTimeline, but does not set SoldOutAt and Draw. If needsRewind returns true for the rows, a
// second query reads all later changes, to derive the SKU's state at the end of the range.
func (r *Recorder) readTimeline(
	ctx context.Context, query RowQuery, now api.SKU,
	needsRewind func(*api.SKU, map[string][]Row) bool, claimMemory func(totalBytes int64) error,
) (Timeline, error) {
	var memory int64
	claimForResponses := func(jsonBytes int64) error {
		memory += memoryPerResponseByte * jsonBytes
		return claimMemory(memory)
	}
	rows, missing, err := r.queryRows(ctx, query, claimForResponses)
	if err != nil {
		return Timeline{}, err
	}
	memory += memoryPerTimelineRow * countIntervals(rows)
	if err := claimMemory(memory); err != nil {
		return Timeline{}, err
	}
	if len(rows) == 0 { // A nil Recorder has no rows either.
		return Timeline{Completeness: missing}, nil
	}
	origin, err := r.findStockOrigin(ctx, &query, rows, int64(now.CreatedAt)/1000, claimForResponses)
	if err != nil {
		return Timeline{}, err
	}
	now.OnHand = signedOnHand(&now.Sums)
	includesCreation := origin.createdAt+int64(query.Step/time.Second) >= query.From // That row's readings are ignored.
	if end := r.Now().Unix() + 1; query.To < end && (includesCreation || needsRewind(&now, rows)) {
		laterQuery := RowQuery{SKU: query.SKU, From: query.To, To: end, Step: day, SkipFlush: query.SkipFlush, SumsOnly: true}
		later, _, err := r.queryRows(ctx, laterQuery, claimForResponses)
		if err != nil {
			return Timeline{}, err
		}
		now = rewindSKU(now, later)
	}
	return Timeline{Rows: buildTimeline(rows, &now, origin), Completeness: missing, bySource: rows}, nil
}

// countIntervals returns the number of intervals for which any source has a row.
func countIntervals(rows map[string][]Row) int64 {
	starts := make(map[int64]bool)
	for _, series := range rows {
		for i := range series {
			starts[series[i].At] = true
		}
	}
	return int64(len(starts))
}

// rewindSKU returns the state that a SKU had before the given rows. The rows must extend to the present. Only
// the difference between the backorder limit and the safety stock is known, so the limit takes the changes of both.
func rewindSKU(now api.SKU, later map[string][]Row) api.SKU {
	now.Buckets = slices.Clone(now.Buckets)
	for i := range now.Buckets {
		b := &now.Buckets[i]
		for _, r := range later[strconv.Itoa(b.Shard)] {
			now.OnHand -= r.OnHandChange
			now.BackorderLimit -= r.PolicyDelta
			b.Reserved -= r.reservedChange()
			b.Committed -= r.committedChange()
		}
	}
	return now
}

// buildTimeline combines the rows of all sources into one time series with stock levels. now is the SKU's state
// after the last row, with the result of signedOnHand. The series includes the rows that have only stock movements.
func buildTimeline(rows map[string][]Row, now *api.SKU, origin stockOrigin) (data []api.HistoryRow) {
	byTime := make(map[int64]*api.HistoryRow)
	for _, series := range rows {
		for i := range series {
			r := &series[i]
			sum := byTime[r.At]
			if sum == nil {
				sum = &api.HistoryRow{At: api.Time(r.At * 1000), Answers: make(map[string]int64)}
				byTime[r.At] = sum
			}
			sum.Held += r.Reserved
			sum.Sold += r.Sold
			sum.Freed += r.Released
			sum.Returned += r.Returned
			sum.MissedDemand += r.MissedDemand()
			for code, n := range r.Responses {
				sum.Answers[code] += n
			}
		}
	}
	for _, t := range slices.Sorted(maps.Keys(byTime)) {
		data = append(data, *byTime[t])
	}
	addStockLevels(data, rows, now, origin)
	return data
}

// hasSalesActivity reports whether a row has requests, sales, releases or returns, rather than only stock movements.
func hasSalesActivity(r api.HistoryRow) bool {
	return r.Held+r.Sold+r.Freed+r.Returned+r.MissedDemand > 0 || len(r.Answers) > 0
}

// SumByInterval adds up the rows of each interval, and takes the stock levels from the interval's last row. It
// returns the intervals that have only stock movements separately. The step must not be shorter than the step of the rows.
func SumByInterval(rows []api.HistoryRow, step time.Duration) (sales, stockChanges []api.HistoryRow) {
	sums := []api.HistoryRow{}
	for _, r := range rows {
		r.At -= r.At % api.Time(step.Milliseconds())
		if n := len(sums); n > 0 && sums[n-1].At == r.At {
			sum := sums[n-1]
			r.Held += sum.Held
			r.Sold += sum.Sold
			r.Freed += sum.Freed
			r.Returned += sum.Returned
			r.MissedDemand += sum.MissedDemand
			for code, n := range r.Answers {
				sum.Answers[code] += n
			}
			r.Answers = sum.Answers
			sums[n-1] = r
			continue
		}
		sums = append(sums, r)
	}
	sales = sums[:0]
	for _, r := range sums {
		if hasSalesActivity(r) {
			sales = append(sales, r)
		} else {
			stockChanges = append(stockChanges, r)
		}
	}
	return sales, stockChanges
}
