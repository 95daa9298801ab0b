package httpapi

import (
	"context"
	"crypto/sha256"
	"fmt"
	"net/http"
	"strconv"
	"testing"
	"time"

	"stockade/allocator"
	"stockade/internal/testutil/simtime"
	"stockade/raftfsm/events"
	"stockade/router/api"
	"stockade/router/history"
	"stockade/shard/shardrpc"
)

// historyLatency is how long a sellingNode takes for a query.
const historyLatency = 100 * time.Millisecond

// sellingNode has one shard, which reserves units of the SKU demo in one log entry per second.
type sellingNode struct {
	historyNode
	unitsPerSecond allocator.Quantity
}

func (n sellingNode) CallSalesHistory(ctx context.Context, request []byte) ([]byte, error) {
	time.Sleep(historyLatency)
	return n.HandleRequest(ctx, request)
}

func (n sellingNode) ReadEvents(_ context.Context, q shardrpc.EventsRequest, emit func([]byte) error) (shardrpc.EventsResponse, error) {
	page := shardrpc.EventsResponse{Next: events.Position{Index: uint64(time.Now().Unix())}}
	if q.From == page.Next {
		return page, nil
	}
	changes := []allocator.UnitChange{{SKU: []byte("demo"), Reserved: n.unitsPerSecond}}
	return page, emit(events.AppendEntry(nil, q.From, allocator.AppendUnitChanges(nil, allocator.Millis(time.Now().UnixMilli()), changes)))
}

func (sellingNode) ReadBuckets(context.Context, shardrpc.BucketsRequest) ([]shardrpc.BucketResponse, error) {
	return nil, nil
}

// enableSalesHistory gives the admin port the history of a sellingNode, in which each of many SKUs has the given row.
func (h *harness) enableSalesHistory(skus int, row history.Row, unitsPerSecond allocator.Quantity) {
	row.At = time.Now().Unix()
	var all []history.Series
	for i := range skus {
		sku := fmt.Sprintf("%x", sha256.Sum256(fmt.Append(nil, i)))
		all = append(all, history.Series{Key: history.Key{SKU: sku, Source: "0"}, Rows: []history.Row{row}})
	}
	h.loadSalesHistory(all, unitsPerSecond)
}

// loadSalesHistory gives the admin port the history of a sellingNode. All rows must be in the same hour.
func (h *harness) loadSalesHistory(all []history.Series, unitsPerSecond allocator.Quantity) {
	port := h.admin.(*portHandler)
	store, err := history.OpenStore(h.t.TempDir(), port.Log)
	if err != nil {
		h.t.Fatal(err)
	}
	if err := store.LoadHour(all); err != nil {
		h.t.Fatal(err)
	}
	node := sellingNode{historyNode{Store: store}, unitsPerSecond}
	port.History = history.NewRecorder(history.Config{
		ShardCount: 1, LocalNode: node, Store: store, Log: port.Log,
		Nodes: func() map[shardrpc.NodeID]shardrpc.Node { return map[shardrpc.NodeID]shardrpc.Node{"n1": node} },
	})
	go port.History.Run(h.t.Context().Done())
	h.t.Cleanup(func() {
		port.History.Wait()
		_ = store.Close()
	})
}

// newHarnessWithOldSKUs advances the virtual time to a day after that of the shards. Rows from before a SKU's creation would
// belong to a deleted SKU.
func newHarnessWithOldSKUs(t *testing.T) *harness {
	time.Sleep(time.Until(time.UnixMilli(int64(fakeNow)).Add(24 * time.Hour)))
	return newHarness(t)
}

// TestSellOutIsTheSameInEveryRange sells two units, and removes the unsold units a minute later.
func TestSellOutIsTheSameInEveryRange(t *testing.T) {
	for _, unsold := range []int64{0, 8} {
		simtime.Test(t, func(t *testing.T) {
			h := newHarnessWithOldSKUs(t)
			h.createSKU("shoe", 2)
			h.sellUnits("shoe", 2, "ann")
			var sku api.SKU
			h.do("GET", "/v1/skus/shoe?consistency=strong", "").decode(&sku)
			soldAt := time.Now().Truncate(time.Hour).Add(-9 * time.Minute)
			h.loadSalesHistory([]history.Series{{
				Key:  history.Key{SKU: "shoe", Source: strconv.Itoa(sku.Buckets[0].Shard)},
				Rows: []history.Row{{At: soldAt.Unix(), Reserved: 2, Sold: 2}, {At: soldAt.Unix() + 60, OnHandChange: -unsold}},
			}}, 0)
			var want api.Time
			if unsold == 0 {
				want = api.TimeOf(soldAt)
			}
			for _, days := range []int{1, 2, 7, 60} {
				query := "?since=" + time.Now().AddDate(0, 0, -days).UTC().Format(time.RFC3339)
				var timeline api.History
				var report api.SalesPage
				h.do("GET", "/v1/skus/shoe/history"+query, "").wantStatus(http.StatusOK).decode(&timeline)
				h.do("GET", "/v1/sales"+query, "").wantStatus(http.StatusOK).decode(&report)
				if timeline.SoldOutAt != want || len(report.Data) != 1 || report.Data[0].SoldOutAt != want {
					t.Errorf("with %d unsold units, the history of %d days has the sellout %v and the report is %+v, want %v in both",
						unsold, days, timeline.SoldOutAt, report.Data, want)
				}
			}
		})
	}
}

func TestLongHistoryKeepsSellOutAfterRestock(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		h := newHarnessWithOldSKUs(t)
		h.createSKU("shoe", 7)
		h.sellUnits("shoe", 2, "ann")
		var sku api.SKU
		h.do("GET", "/v1/skus/shoe?consistency=strong", "").decode(&sku)
		soldAt := time.Now().Truncate(time.Hour).Add(-50 * time.Minute).UTC()
		h.loadSalesHistory([]history.Series{{
			Key:  history.Key{SKU: "shoe", Source: strconv.Itoa(sku.Buckets[0].Shard)},
			Rows: []history.Row{{At: soldAt.Unix(), Reserved: 2, Sold: 2}, {At: soldAt.Add(40 * time.Minute).Unix(), OnHandChange: 5}},
		}}, 0)
		since := soldAt.AddDate(0, 0, -2).Format(time.RFC3339)
		until := soldAt.Add(20 * time.Minute).Format(time.RFC3339)
		var timeline api.History
		h.do("GET", "/v1/skus/shoe/history?since="+since+"&until="+until, "").wantStatus(http.StatusOK).decode(&timeline)
		if timeline.SoldOutAt != api.TimeOf(soldAt) {
			t.Errorf("the history has the sellout %v, want %v", timeline.SoldOutAt, soldAt)
		}
	})
}

func TestSalesSummary(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		h := newHarness(t)
		responses := history.ResponseCounts{codeOK: 9, history.CodeInsufficientStock: 5, "paused": 6}
		h.enableSalesHistory(10, history.Row{Reserved: 1, Sold: 2, Released: 3, Returned: 4, Responses: responses, OtherMissedDemand: 2}, 0)
		var s api.SalesSummary
		h.do("GET", "/v1/sales/summary", "").wantStatus(http.StatusOK).decode(&s)
		want := [...]int64{10, 20, 30, 40, 50, 60, 70}
		if got := [...]int64{s.Held, s.Sold, s.Freed, s.Returned, s.RefusedGone, s.RefusedOther, s.MissedDemand}; got != want || len(s.Gaps) > 0 {
			t.Errorf("the summary is %+v, want the totals %v and no gaps", s, want)
		}
	})
}

func TestSalesExportPausesOnlyDuringLargeSale(t *testing.T) {
	for unitsPerSecond, wantPause := range map[allocator.Quantity]bool{1: false, 1000: true} {
		simtime.Test(t, func(t *testing.T) {
			h := newHarness(t)
			h.enableSalesHistory(exportPageSize, history.Row{Sold: 1}, unitsPerSecond)
			time.Sleep(3 * time.Second)
			start := time.Now()
			_, rows := h.getWorkbook("/v1/sales")
			paused := time.Since(start) > exportPauseFactor*historyLatency
			if wantRows := exportPageSize + 2; paused != wantPause || len(rows) != wantRows {
				t.Errorf("at %d units per second, paused is %t with %d rows, want %t with %d", unitsPerSecond, paused, len(rows), wantPause, wantRows)
			}
		})
	}
}

func TestSalesExportOfOnePagePauses(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		h := newHarness(t)
		h.enableSalesHistory(1, history.Row{Sold: 1}, 1000)
		time.Sleep(3 * time.Second)
		start := time.Now()
		h.getWorkbook("/v1/sales")
		if took, want := time.Since(start), exportPauseFactor*historyLatency; took < want {
			t.Errorf("the export took %v during a large sale, want at least %v", took, want)
		}
	})
}
