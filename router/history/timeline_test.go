package history

import (
	"testing"
	"time"

	"stockade/router/api"
)

// TestLevelsAtTheEndOfAnInterval checks that the levels include stock movements after the last request of a minute.
func TestLevelsAtTheEndOfAnInterval(t *testing.T) {
	sale := Row{At: 1, Reserved: 5, Sold: 5, Stock: &ShardStock{OnHand: 5, Committed: 5}}
	for name, c := range map[string]struct {
		later                        Row
		onHand, committed, available int64
	}{
		"restock":                    {Row{At: 30, OnHandChange: 10}, 15, 5, 10},
		"shipment":                   {Row{At: 30, OnHandChange: -2, RemovedFromCommitted: 2}, 3, 3, 0},
		"shipment of the last units": {Row{At: 30, OnHandChange: -5, RemovedFromCommitted: 5, Stock: &ShardStock{}}, 0, 0, 0},
		"return":                     {Row{At: 30, Returned: 2, RemovedFromCommitted: 2}, 5, 3, 2},
	} {
		restockInNextMinute := Row{At: 70, OnHandChange: 100}
		now := &api.SKU{Sums: api.Sums{OnHand: c.onHand + 100}, Buckets: []api.Bucket{{Committed: c.committed}}}
		got, stockChanges := SumByInterval(buildTimeline(map[string][]Row{"0": {sale, c.later, restockInNextMinute}}, now, stockOrigin{anchor: "0"}), time.Minute)
		if len(got) != 1 || got[0].OnHand != c.onHand || got[0].Committed != c.committed || got[0].Available != c.available {
			t.Errorf("%s: got %+v, want one row with %d on hand, %d committed and %d available",
				name, got, c.onHand, c.committed, c.available)
		}
		if len(stockChanges) != 1 || stockChanges[0].Available != c.available+100 {
			t.Errorf("%s: the stock changes are %+v, want one row with %d available", name, stockChanges, c.available+100)
		}
	}
}
