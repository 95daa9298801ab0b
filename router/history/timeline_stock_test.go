package history

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"stockade/router/api"
)

func TestTimelineShowsOnlyStockThatExisted(t *testing.T) {
	rejection := func(at int64) Row { return Row{At: at, Responses: ResponseCounts{CodeInsufficientStock: 1}} }
	soldAndShipped := func(at, units int64, reading *ShardStock) Row {
		return Row{At: at, Reserved: units, CheckedReserved: units, Sold: units, RemovedFromCommitted: units, OnHandChange: -units, Stock: reading}
	}
	createdAgain := api.SKU{Sums: api.Sums{OnHand: 500}, Policy: api.Policy{BackorderLimit: 7}, Buckets: []api.Bucket{{}}, CreatedAt: 70_000}
	shippedEarly := api.SKU{
		Sums: api.Sums{Committed: 1, Short: 50, Backordered: 1}, Policy: api.Policy{BackorderLimit: 100}, Buckets: []api.Bucket{{Committed: 1}},
	}
	for name, c := range map[string]struct {
		rows          map[string][]Row
		now           api.SKU
		before, after map[string][]Row
		step          time.Duration
		age           time.Duration // The age of the rows.
		want          string        // The units on hand and the available units of each interval.
	}{
		"a reading of zero": {
			rows: map[string][]Row{"0": {soldAndShipped(1, 30, &ShardStock{}), {At: 2, OnHandChange: 4}}},
			now:  api.SKU{Sums: api.Sums{OnHand: 9}}, // A gap hides a later restock.
			want: "0/0 4/4",
		},
		"the zero of another shard": {
			rows: map[string][]Row{"1": {{At: 1, Reserved: 2, Stock: &ShardStock{Reserved: 2}}}},
			now:  api.SKU{Sums: api.Sums{OnHand: 9}, Buckets: []api.Bucket{{Shard: 1, Reserved: 2}}},
			want: "9/7",
		},
		"a shortfall": {
			rows: map[string][]Row{"0": {{At: 1, Reserved: 5, Sold: 5}}},
			now:  api.SKU{Sums: api.Sums{OnHand: 3, Committed: 5, Short: 2}, Buckets: []api.Bucket{{Committed: 5}}},
			want: "3/0",
		},
		"pre-orders that shipped early": {
			rows: map[string][]Row{"0": {soldAndShipped(1, 50, nil), {At: 2, Reserved: 1, Sold: 1}}},
			now:  shippedEarly,
			want: "0/50 0/49",
		},
		"a negative reading": {
			rows: map[string][]Row{"0": {soldAndShipped(1, 50, &ShardStock{OnHand: -50}), {At: 2, Reserved: 1, Sold: 1}}},
			now:  shippedEarly,
			want: "0/50 0/49",
		},
		"a deletion": {
			rows: map[string][]Row{"0": {soldAndShipped(1, 20, &ShardStock{OnHand: 10}), soldAndShipped(2, 10, nil)}, "n1": {rejection(60)}},
			now:  createdAgain,
			want: "10/10 0/0 0/0",
		},
		"a deletion without a reading": {
			rows: map[string][]Row{"0": {soldAndShipped(1, 30, nil), soldAndShipped(71, 1, nil)}},
			now:  createdAgain,
			want: "0/0 500/507",
		},
		"readings around the timeline": {
			before: map[string][]Row{"1": {{Reserved: 2, Sold: 2, Stock: &ShardStock{Committed: 2}}}},
			rows:   map[string][]Row{"n1": {rejection(1)}},
			after:  map[string][]Row{"0": {{At: 9, OnHandChange: 10, Stock: &ShardStock{OnHand: 60}}}},
			now:    createdAgain,
			want:   "50/48",
		},
		"a deleted SKU whose safety stock was raised": {
			rows: map[string][]Row{"0": {{At: 1, Reserved: 1, Sold: 1, Stock: &ShardStock{OnHand: 30, Committed: 1}}, {At: 2, PolicyDelta: -5}}},
			now:  createdAgain,
			want: "30/29 30/29",
		},
		"a deletion with sold units": {
			rows: map[string][]Row{"0": {{At: 1, Reserved: 20, Sold: 20, Stock: &ShardStock{OnHand: 30, Committed: 20}}}, "n1": {rejection(71)}},
			now:  createdAgain,
			want: "30/10 500/507",
		},
		"a deletion with sold units within a second": {
			rows: map[string][]Row{"0": {{At: 70, Reserved: 20, CheckedReserved: 20, Sold: 20, Stock: &ShardStock{OnHand: 30, Committed: 20}}}},
			now:  createdAgain,
			want: "500/507",
		},
		"a deletion with sold units within a step": {
			rows: map[string][]Row{"0": {{Reserved: 20, CheckedReserved: 20, Sold: 20, Stock: &ShardStock{OnHand: 30, Committed: 20}}}},
			now:  createdAgain,
			step: time.Hour,
			want: "500/507",
		},
		"a deletion within a step": {
			rows: map[string][]Row{"0": {soldAndShipped(0, 30, &ShardStock{})}},
			now:  createdAgain,
			step: time.Hour,
			want: "500/507",
		},
		"a deletion within a compacted minute": {
			rows: map[string][]Row{"0": {soldAndShipped(0, 20, &ShardStock{OnHand: 10}), soldAndShipped(60, 10, &ShardStock{})}},
			now:  createdAgain,
			age:  2 * secondRowsRetention,
			want: "10/10 500/507",
		},
		"a creation within the minute row of a large catalog": {
			rows: map[string][]Row{"0": {soldAndShipped(60, 1, nil)}, "n1": {rejection(75)}},
			now:  createdAgain,
			want: "500/507 500/507",
		},
	} {
		query := &RowQuery{To: secondsPerHour, Step: c.step}
		origin := stockOrigin{anchor: "0", creationRow: findCreationRow(c.rows, query, int64(c.now.CreatedAt)/1000, time.Unix(100, 0).Add(c.age))}
		origin.createdAt = int64(c.now.CreatedAt) / 1000
		origin.rowsBefore = c.before
		origin.rowsAfter = c.after
		c.now.OnHand = signedOnHand(&c.now.Sums)
		var levels []string
		for _, r := range buildTimeline(c.rows, &c.now, origin) {
			levels = append(levels, fmt.Sprint(r.OnHand, "/", r.Available))
		}
		if got := strings.Join(levels, " "); got != c.want {
			t.Errorf("%s: the levels are %s, want %s", name, got, c.want)
		}
	}
}
