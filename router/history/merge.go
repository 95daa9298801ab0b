package history

import (
	"cmp"
	"maps"
	"slices"
)

// mergeCopies combines the rows that several nodes have of one SKU, by source. The rows of each node must be sorted
// by time.
func mergeCopies(nodes []map[string][]Row) map[string][]Row {
	type sourceMinute struct {
		source string
		minute int64
	}
	copies := make(map[sourceMinute][][]Row)
	for _, node := range nodes {
		for source, rows := range node {
			for minute, part := range byMinute(rows) {
				key := sourceMinute{source, minute}
				copies[key] = append(copies[key], part)
			}
		}
	}
	merged := make(map[string][]Row)
	for key, all := range copies {
		merged[key.source] = append(merged[key.source], mergeMinute(all)...)
	}
	for _, rows := range merged {
		sortRows(rows)
	}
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
		return cmp.Or(cmp.Compare(totalActivity(a), totalActivity(b)), cmp.Compare(len(a), len(b)))
	})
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

func totalActivity(rows []Row) (total int64) {
	for i := range rows {
		total += rows[i].totalRequestsAndUnits()
	}
	return total
}

// totalRequestsAndUnits returns the number of requests and units that the row counts.
func (r *Row) totalRequestsAndUnits() int64 {
	total := r.Reserved + r.Sold + r.Released + r.Returned + r.RemovedFromCommitted + max(r.OnHandChange, -r.OnHandChange) + max(r.WaitlistSetAsideDelta, -r.WaitlistSetAsideDelta)
	for _, requests := range r.Responses {
		total += requests
	}
	return total
}

// moreCompleteThan compares two copies of a row. Of two copies with equal activity, the one with stock levels wins.
func (r *Row) moreCompleteThan(other *Row) bool {
	if r.totalRequestsAndUnits() != other.totalRequestsAndUnits() {
		return r.totalRequestsAndUnits() > other.totalRequestsAndUnits()
	}
	return r.Stock != nil && other.Stock == nil
}
