package history

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

// mergeParts combines the rows in the responses for consecutive parts of a period, by source.
func mergeParts(parts [][]response, step time.Duration) map[string][]Row {
	merged := make(map[string][]Row)
	for _, nodes := range parts {
		copies := make([]map[string][]Row, len(nodes))
		for i := range nodes {
			copies[i] = nodes[i].Rows
		}
		for source, rows := range mergeCopies(copies) {
			if earlier := merged[source]; earlier != nil {
				rows = sumByStep(append(earlier, rows...), max(step, time.Second))
			}
			merged[source] = rows
		}
	}
	return merged
}

// mergeCopies combines the rows that several nodes have of one SKU, by source. The rows of each node must be sorted
// by time.
func mergeCopies(nodes []map[string][]Row) map[string][]Row {
	copies := make(map[string][][]Row)
	for _, node := range nodes {
		for source, rows := range node {
			copies[source] = append(copies[source], rows)
		}
	}
	merged := make(map[string][]Row)
	for source, all := range copies {
		merged[source] = mergeSource(all)
	}
	return merged
}

// mergeSource combines the copies that the nodes have of one source.
func mergeSource(copies [][]Row) (merged []Row) {
	if len(copies) == 1 {
		return copies[0]
	}
	minutes := make(map[int64][][]Row)
	for _, rows := range copies {
		for minute, part := range byMinute(rows) {
			minutes[minute] = append(minutes[minute], part)
		}
	}
	for _, all := range minutes {
		rows := mergeMinute(all)
		keepSellOuts(rows, all)
		merged = append(merged, rows...)
	}
	sortRows(merged)
	return merged
}

// mergeMinute combines the copies that the nodes have of one source and minute. A node that was down has an incomplete
// copy, so the result has the most complete row of each second.
//
// Each node decides on its own when to add the seconds of a minute to the minute's first row. If the copies differ in
// that row, combining them could count a second twice. Only copies that agree in that row are therefore combined, and
// the most complete result wins.
func mergeMinute(copies [][]Row) []Row {
	groups := make(map[int64][][]Row)
	for _, rows := range copies {
		first := firstSecondActivity(rows)
		groups[first] = append(groups[first], rows)
	}
	var merged [][]Row
	for _, first := range slices.Sorted(maps.Keys(groups)) {
		merged = append(merged, mergeSeconds(groups[first]))
	}
	return slices.MaxFunc(merged, func(a, b []Row) int {
		return cmp.Or(compareCopies(a, b), cmp.Compare(len(a), len(b)))
	})
}

// keepSellOuts adds the sellouts of all copies of a minute to the merged rows, which it sorts. Each replica confirms a
// sellout on its own, so even the most complete copy may lack one.
func keepSellOuts(merged []Row, copies [][]Row) {
	sortRows(merged)
	for _, rows := range copies {
		for i := range rows {
			at := rows[i].SoldOutAt
			if at == 0 {
				continue
			}
			last := len(merged) - 1
			for last > 0 && merged[last].At > at {
				last--
			}
			merged[last].SoldOutAt = earliest(merged[last].SoldOutAt, at)
			merged[last].Draw = laterDraw(merged[last].Draw, rows[i].Draw)
		}
	}
}

// mergeSeconds combines copies that have the same resolution, by taking the most complete row of each second.
func mergeSeconds(copies [][]Row) []Row {
	best := make(map[int64]Row)
	for _, rows := range copies {
		for _, row := range rows {
			other, ok := best[row.At]
			if !ok || row.moreCompleteThan(&other) {
				best[row.At] = row
			}
		}
	}
	return slices.Collect(maps.Values(best))
}

// firstSecondActivity returns the activity in the first second of a minute. The minute must have at least one row.
func firstSecondActivity(rows []Row) int64 {
	if rows[0].At%60 != 0 {
		return 0
	}
	return rows[0].totalRequestsAndUnits()
}

// compareCopies returns a positive number if a is more complete than b. Sales decide first, because stock movements can
// cancel each other out, so that an incomplete copy has the larger sum.
func compareCopies(a, b []Row) int {
	return cmp.Or(cmp.Compare(totalSales(a), totalSales(b)), cmp.Compare(totalActivity(a), totalActivity(b)))
}

func totalSales(rows []Row) (total int64) {
	for i := range rows {
		total += rows[i].Reserved + rows[i].Sold + rows[i].Released + rows[i].Returned
	}
	return total
}

func totalActivity(rows []Row) (total int64) {
	for i := range rows {
		total += rows[i].totalRequestsAndUnits()
	}
	return total
}

// totalRequestsAndUnits returns the number of requests and units that the row counts.
func (r *Row) totalRequestsAndUnits() int64 {
	total := r.Reserved + r.Sold + r.Released + r.Returned + r.RemovedFromCommitted + max(r.OnHandChange, -r.OnHandChange) + max(r.WaitlistSetAsideDelta, -r.WaitlistSetAsideDelta)
	total += r.OtherMissedDemand + max(r.PolicyDelta, -r.PolicyDelta)
	for _, requests := range r.Responses {
		total += requests
	}
	return total
}

// moreCompleteThan compares two copies of a row. Of two copies with equal activity, the one with stock levels wins.
func (r *Row) moreCompleteThan(other *Row) bool {
	if order := compareCopies([]Row{*r}, []Row{*other}); order != 0 {
		return order > 0
	}
	return r.Stock != nil && other.Stock == nil
}
