package history

// This file derives the stock levels of a timeline from the readings and the counted changes in its rows.

import (
	"context"
	"slices"
	"strconv"
	"time"

	"stockade/allocator"
	"stockade/router/api"
)

// stockOrigin identifies the rows that describe the stock on hand of the present SKU.
type stockOrigin struct {
	anchor string // The source of the anchor shard. The zero in another shard's reading of the stock on hand means nothing.
	// creationRow is the start of the interval in which the SKU was created. Earlier rows belong to a deleted SKU of the
	// same name, because rows record neither a deletion nor the initial stock.
	creationRow int64
	// laterRowsOfDeleted are the anchor's rows between the end of the timeline and creationRow.
	laterRowsOfDeleted []Row
}

// findStockOrigin returns the origin for the result of a query. createdAt is in Unix seconds.
func (r *Recorder) findStockOrigin(
	ctx context.Context, query *RowQuery, rows map[string][]Row, createdAt int64, claimMemory func(jsonBytes int64) error,
) (stockOrigin, error) {
	anchor := allocator.AnchorShard(allocator.SKU(query.SKU), r.cfg.Cluster().AnchorShards)
	origin := stockOrigin{anchor: strconv.Itoa(int(anchor)), creationRow: findCreationRow(rows, query, createdAt, r.Now())}
	if origin.creationRow <= query.To {
		return origin, nil
	}
	laterQuery := RowQuery{SKU: query.SKU, From: query.To, To: origin.creationRow, Step: time.Hour, SkipFlush: query.SkipFlush}
	later, _, err := r.queryRows(ctx, laterQuery, claimMemory)
	for _, row := range later[origin.anchor] {
		row.At = max(row.At, query.To) // The first hour can start before the query.
		origin.laterRowsOfDeleted = append(origin.laterRowsOfDeleted, row)
	}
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

// withBucketsOfRows adds an empty bucket for each shard that has rows but no bucket, as the shards of a deleted SKU can.
func withBucketsOfRows(buckets []api.Bucket, rows map[string][]Row) []api.Bucket {
	buckets = slices.Clone(buckets)
	for source := range rows {
		shard, err := strconv.Atoi(source)
		if err == nil && !slices.ContainsFunc(buckets, func(b api.Bucket) bool { return b.Shard == shard }) {
			buckets = append(buckets, api.Bucket{Shard: shard})
		}
	}
	return buckets
}

// addStockLevels sets the stock levels of a sorted timeline. The other arguments are those of buildTimeline.
func addStockLevels(data []api.HistoryRow, rows map[string][]Row, now *api.SKU, origin stockOrigin) {
	// A SKU is deleted without reserved or committed units, so these levels continue across a deletion.
	for _, b := range now.Buckets {
		last := ShardStock{Reserved: b.Reserved, Committed: b.Committed}
		for i, s := range stockAfterEachInterval(data, rows[strconv.Itoa(b.Shard)], last) {
			data[i].Reserved += s.Reserved
			data[i].Committed += s.Committed
		}
	}
	if !api.IsTracked(now.Tracked) {
		for i := range data {
			data[i].Available = now.Available
		}
		return
	}
	var earlierRows, presentRows []Row
	for _, r := range rows[origin.anchor] {
		if r.At == origin.creationRow {
			r.Stock = nil // The reading may precede the creation.
		}
		if r.At < origin.creationRow {
			earlierRows = append(earlierRows, r)
		} else {
			presentRows = append(presentRows, r)
		}
	}
	earlier := 0
	for earlier < len(data) && data[earlier].At < api.Time(origin.creationRow*1000) {
		earlier++
	}
	// The deleted SKU's last state is unknown, and is taken to be empty.
	addOnHandAndAvailable(data[:earlier], append(earlierRows, origin.laterRowsOfDeleted...), &api.SKU{})
	addOnHandAndAvailable(data[earlier:], presentRows, now)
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
		if len(series) > 0 && api.Time(series[0].At*1000) == data[i].At {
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
		Reserved:  max(0, last.Reserved-since.Reserved),
		Committed: max(0, last.Committed-since.Committed),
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
