package history

import (
	"cmp"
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

// QueryTimeline returns the sales and stock levels of a SKU in a time range, merged from all nodes. now is the
// SKU's current state.
//
// It calls claimMemory with the total memory that it is about to use, and fails only with the error of that function.
func (r *Recorder) QueryTimeline(
	ctx context.Context, query RowQuery, now api.SKU, claimMemory func(totalBytes int64) error,
) (data []api.HistoryRow, missing Completeness, err error) {
	var memory int64
	claimForResponses := func(jsonBytes int64) error {
		memory += memoryPerResponseByte * jsonBytes
		return claimMemory(memory)
	}
	rows, missing, err := r.queryRows(ctx, query, claimForResponses)
	if err != nil {
		return nil, missing, err
	}
	memory += memoryPerTimelineRow * countIntervals(rows)
	if err := claimMemory(memory); err != nil {
		return nil, missing, err
	}
	lacksStockReading := func(b api.Bucket) bool {
		return !slices.ContainsFunc(rows[strconv.Itoa(b.Shard)], func(r Row) bool { return r.Stock != nil })
	}
	// If a shard has no stock reading in the range, its levels are derived by undoing all later changes.
	if end := time.Now().Unix() + 1; query.To < end && slices.ContainsFunc(now.Buckets, lacksStockReading) {
		laterQuery := RowQuery{SKU: query.SKU, From: query.To, To: end, Step: day, SkipFlush: query.SkipFlush, SumsOnly: true}
		later, _, err := r.queryRows(ctx, laterQuery, claimForResponses)
		if err != nil {
			return nil, missing, err
		}
		now = rewindSKU(now, later)
	}
	return BuildTimeline(rows, &now), missing, nil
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

// rewindSKU returns the state that a SKU had before the given rows. The rows must extend to the present.
func rewindSKU(now api.SKU, later map[string][]Row) api.SKU {
	now.Buckets = slices.Clone(now.Buckets)
	for i := range now.Buckets {
		b := &now.Buckets[i]
		for _, r := range later[strconv.Itoa(b.Shard)] {
			now.OnHand -= r.OnHandChange
			b.Reserved -= r.reservedChange()
			b.Committed -= r.committedChange()
		}
	}
	return now
}

// BuildTimeline combines the rows of all sources into one time series with stock levels. now is the SKU's state
// after the last row. The series includes the rows that have only stock movements.
func BuildTimeline(rows map[string][]Row, now *api.SKU) (data []api.HistoryRow) {
	byTime := make(map[int64]*api.HistoryRow)
	onHandChanges := make(map[int64]int64)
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
			onHandChanges[r.At] += r.OnHandChange
			for code, n := range r.Responses {
				sum.Answers[code] += n
			}
		}
	}
	times := slices.Sorted(maps.Keys(byTime))
	for _, b := range now.Buckets {
		series := rows[strconv.Itoa(b.Shard)]
		s := stockBeforeRows(series, ShardStock{Reserved: b.Reserved, Committed: b.Committed})
		for _, t := range times {
			if len(series) > 0 && series[0].At == t {
				s.applyRow(&series[0])
				series = series[1:]
			}
			sum := byTime[t]
			sum.Reserved += s.Reserved
			sum.Committed += s.Committed
			sum.OnHand = max(sum.OnHand, s.OnHand)
		}
	}
	// A row without a reading of the stock on hand gets the next row's value, minus the change in between.
	onHand := now.OnHand + now.Short
	for _, t := range slices.Backward(times) {
		r := byTime[t]
		r.OnHand = cmp.Or(r.OnHand, max(0, onHand))
		r.Available = max(0, r.OnHand+now.BackorderLimit-r.Reserved-r.Committed-now.SafetyStock)
		onHand = r.OnHand - onHandChanges[t]
		if !api.IsTracked(now.Tracked) {
			r.OnHand = 0
			r.Available = now.Available
		}
		data = append(data, *r)
	}
	slices.Reverse(data)
	return data
}

// HasSalesActivity reports whether a row has requests, sales, releases or returns, rather than only stock movements.
func HasSalesActivity(r api.HistoryRow) bool {
	return r.Held+r.Sold+r.Freed+r.Returned > 0 || len(r.Answers) > 0
}

// SumByInterval adds up the rows of each interval, and takes the stock levels from the interval's last row. It
// omits the intervals that have only stock movements. The step must not be shorter than the step of the rows.
func SumByInterval(rows []api.HistoryRow, step time.Duration) []api.HistoryRow {
	sums := []api.HistoryRow{}
	for _, r := range rows {
		r.At -= r.At % api.Time(step.Milliseconds())
		if n := len(sums); n > 0 && sums[n-1].At == r.At {
			sum := sums[n-1]
			r.Held += sum.Held
			r.Sold += sum.Sold
			r.Freed += sum.Freed
			r.Returned += sum.Returned
			for code, n := range r.Answers {
				sum.Answers[code] += n
			}
			r.Answers = sum.Answers
			sums[n-1] = r
			continue
		}
		sums = append(sums, r)
	}
	return slices.DeleteFunc(sums, func(r api.HistoryRow) bool { return !HasSalesActivity(r) })
}

// stockBeforeRows returns a shard's stock before its first row. It takes the first stock reading in the rows, and
// undoes the changes up to that reading. If no row has a reading, it starts from now, the stock after the last row.
func stockBeforeRows(series []Row, now ShardStock) ShardStock {
	var since ShardStock
	var onHandChange int64
	for i := range series {
		since.Reserved += series[i].reservedChange()
		since.Committed += series[i].committedChange()
		onHandChange += series[i].OnHandChange
		if s := series[i].Stock; s != nil {
			now = *s
			break
		}
	}
	if now.OnHand != 0 {
		now.OnHand = max(0, now.OnHand-onHandChange)
	}
	return ShardStock{OnHand: now.OnHand, Reserved: max(0, now.Reserved-since.Reserved), Committed: max(0, now.Committed-since.Committed)}
}

// applyRow updates the stock to the end of a row. An OnHand of zero may mean that the value is unknown.
func (s *ShardStock) applyRow(r *Row) {
	if s.OnHand != 0 {
		s.OnHand = max(0, s.OnHand+r.OnHandChange)
	}
	s.Reserved += r.reservedChange()
	s.Committed += r.committedChange()
	if read := r.Stock; read != nil {
		*s = ShardStock{OnHand: cmp.Or(read.OnHand, s.OnHand), Reserved: read.Reserved, Committed: read.Committed}
	}
}
