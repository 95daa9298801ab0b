package history

// This file derives the stock levels of a timeline from the readings and the counted changes in its rows.

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"time"

	"stockade/allocator"
	"stockade/router/api"
)

// stockOrigin identifies the rows that describe the stock of the present SKU.
type stockOrigin struct {
	anchor string // The source of the anchor shard. The zero in another shard's reading of the stock on hand means nothing.
	// creationRow is the start of the interval in which the SKU was created. Earlier rows belong to a deleted SKU of the
	// same name, because rows record neither a deletion nor the initial stock.
	creationRow int64
	createdAt   int64 // In Unix seconds.
	// A shard may have no reading of the deleted SKU within the timeline. rowsBefore and rowsAfter therefore have the
	// deleted SKU's rows around the timeline, by source.
	rowsBefore, rowsAfter map[string][]Row
}

// findStockOrigin returns the origin for the result of a query. createdAt is in Unix seconds.
func (r *Recorder) findStockOrigin(
	ctx context.Context, query *RowQuery, rows map[string][]Row, createdAt int64, claimMemory func(jsonBytes int64) error,
) (stockOrigin, error) {
	anchor := allocator.AnchorShard(allocator.SKU(query.SKU), r.cfg.Cluster().AnchorShards)
	origin := stockOrigin{anchor: strconv.Itoa(int(anchor)), creationRow: findCreationRow(rows, query, createdAt, r.Now()), createdAt: createdAt}
	hasDeletedSKU := false
	for _, series := range rows {
		hasDeletedSKU = hasDeletedSKU || len(series) > 0 && series[0].At < origin.creationRow
	}
	if !hasDeletedSKU {
		return origin, nil
	}
	// read returns the rows of a period, and places them outside the timeline at the time at.
	read := func(period Period, at int64) (map[string][]Row, error) {
		if period.isEmpty() {
			return nil, nil
		}
		around, _, err := r.queryRows(ctx, RowQuery{SKU: query.SKU, From: period.From, To: period.To, Step: time.Hour, SkipFlush: true}, claimMemory)
		for _, series := range around {
			for i := range series {
				series[i].At = at
			}
		}
		return around, err
	}
	var err error
	origin.rowsBefore, err = read(Period{max(0, query.From-int64(historyRetention/time.Second)), query.From}, 0)
	if err != nil {
		return origin, err
	}
	origin.rowsAfter, err = read(Period{query.To, origin.creationRow}, query.To)
	return origin, err
}

// findCreationRow returns stockOrigin.creationRow for the result of a query. createdAt is in Unix seconds.
func findCreationRow(rows map[string][]Row, query *RowQuery, createdAt int64, now time.Time) int64 {
	// A row at the start of a minute covers the whole minute if it was compacted, or counted in a large catalog.
	// It is taken to include the creation, unless it is recent and another row proves that there was an earlier SKU.
	minute := roundDown(createdAt, secondsPerMinute)
	start := minute
	if now.Sub(time.Unix(minute, 0)) < secondRowsRetention {
		for _, series := range rows {
			if slices.ContainsFunc(series, func(r Row) bool { return r.At != minute && r.At < createdAt }) {
				start = createdAt
			}
		}
	}
	if createdAt >= query.To { // The last interval ends with the query.
		return max(start, query.To)
	}
	return roundDown(start, max(1, int64(query.Step/time.Second)))
}

// signedOnHand returns the stock on hand as the readings and changes count it. It is negative if more units have left than
// have arrived, while the API reports zero.
func signedOnHand(levels *api.Sums) int64 {
	if levels.OnHand > 0 {
		return levels.OnHand
	}
	return min(0, levels.Reserved+levels.Committed+levels.SafetyStock-levels.Short-levels.Backordered)
}

// emptyBucketsOf returns an empty bucket for each shard that has rows.
func emptyBucketsOf(rows map[string][]Row) (buckets []api.Bucket) {
	for source := range rows {
		if shard, err := strconv.Atoi(source); err == nil {
			buckets = append(buckets, api.Bucket{Shard: shard})
		}
	}
	return buckets
}

// addStockLevels sets the stock levels of a sorted timeline. The other arguments are those of buildTimeline.
func addStockLevels(data []api.HistoryRow, rows map[string][]Row, now *api.SKU, origin stockOrigin) {
	deletedRows := make(map[string][]Row)
	presentRows := make(map[string][]Row)
	maps.Copy(deletedRows, origin.rowsBefore)
	for source, series := range rows {
		for _, r := range series {
			// The reading may precede the creation. An old row keeps it, because the changes of old formats are incomplete.
			if origin.creationRow <= r.At && r.At <= origin.createdAt && !hasUncheckedReservations(r) {
				r.Stock = nil
			}
			if r.At < origin.creationRow {
				deletedRows[source] = append(deletedRows[source], r)
			} else {
				presentRows[source] = append(presentRows[source], r)
			}
		}
	}
	for source, series := range origin.rowsAfter {
		deletedRows[source] = append(deletedRows[source], series...)
	}
	earlier := 0
	for earlier < len(data) && data[earlier].At < api.Time(origin.creationRow*1000) {
		earlier++
	}
	// The deleted SKU's last state is unknown, and is taken to be empty.
	deleted := &api.SKU{Buckets: emptyBucketsOf(deletedRows)}
	addReservedAndCommitted(data[:earlier], deletedRows, deleted)
	addReservedAndCommitted(data[earlier:], presentRows, now)
	if !api.IsTracked(now.Tracked) {
		for i := range data {
			data[i].Available = now.Available
		}
		return
	}
	addOnHandAndAvailable(data[:earlier], withoutPolicyChanges(deletedRows[origin.anchor]), deleted)
	addOnHandAndAvailable(data[earlier:], presentRows[origin.anchor], now)
}

// withoutPolicyChanges returns a copy of a deleted SKU's rows. Its policy is unknown, so undoing a change would invent units.
func withoutPolicyChanges(series []Row) []Row {
	series = slices.Clone(series)
	for i := range series {
		series[i].PolicyDelta = 0
	}
	return series
}

// addReservedAndCommitted adds up these levels of all shards. last is the SKU's state after the rows.
func addReservedAndCommitted(data []api.HistoryRow, rows map[string][]Row, last *api.SKU) {
	for _, b := range last.Buckets {
		for i, s := range stockAfterEachInterval(data, rows[strconv.Itoa(b.Shard)], ShardStock{Reserved: b.Reserved, Committed: b.Committed}) {
			data[i].Reserved += max(0, s.Reserved)
			data[i].Committed += max(0, s.Committed)
		}
	}
}

// addOnHandAndAvailable completes intervals that have their reserved and committed units. last is the SKU's state after
// the anchor's rows.
func addOnHandAndAvailable(data []api.HistoryRow, anchorRows []Row, last *api.SKU) {
	stock := stockAfterEachInterval(data, anchorRows, ShardStock{OnHand: last.OnHand})
	addedByPolicy := last.BackorderLimit - last.SafetyStock
	for i := range slices.Backward(data) {
		r := &data[i]
		for len(anchorRows) > 0 && api.Time(anchorRows[len(anchorRows)-1].At*1000) > r.At {
			addedByPolicy -= anchorRows[len(anchorRows)-1].PolicyDelta
			anchorRows = anchorRows[:len(anchorRows)-1]
		}
		r.OnHand = max(0, stock[i].OnHand)
		r.Available = max(0, stock[i].OnHand+addedByPolicy-r.Reserved-r.Committed)
	}
}

// stockAfterEachInterval returns a shard's stock at the end of each interval. last is the stock after the shard's rows.
func stockAfterEachInterval(data []api.HistoryRow, series []Row, last ShardStock) []ShardStock {
	all := make([]ShardStock, len(data))
	s := stockBeforeRows(series, last)
	for i := range data {
		for len(series) > 0 && api.Time(series[0].At*1000) <= data[i].At {
			s.applyRow(&series[0])
			series = series[1:]
		}
		all[i] = s
	}
	return all
}

// stockBeforeRows returns a shard's stock before its first row. It takes the first stock reading in the rows, and
// undoes the changes up to that reading. If no row has a reading, it starts from last, the stock after the last row.
func stockBeforeRows(series []Row, last ShardStock) ShardStock {
	var since ShardStock
	for i := range series {
		since.OnHand += series[i].OnHandChange
		since.Reserved += series[i].reservedChange()
		since.Committed += series[i].committedChange()
		if s := series[i].Stock; s != nil {
			last = *s
			break
		}
	}
	return ShardStock{
		OnHand:    last.OnHand - since.OnHand,
		Reserved:  last.Reserved - since.Reserved,
		Committed: last.Committed - since.Committed,
	}
}

// applyRow updates the stock to the end of a row.
func (s *ShardStock) applyRow(r *Row) {
	if r.Stock != nil {
		*s = *r.Stock
		return
	}
	s.OnHand += r.OnHandChange
	s.Reserved += r.reservedChange()
	s.Committed += r.committedChange()
}
