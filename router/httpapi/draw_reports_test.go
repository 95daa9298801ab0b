package httpapi

import (
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"stockade/allocator"
	"stockade/internal/testutil/simtime"
	"stockade/internal/testutil/suite"
	"stockade/router/api"
	"stockade/router/console"
	"stockade/router/history"
)

// createMinuteDraw creates a SKU with ten units and a draw of 60 seconds.
func (h *harness) createMinuteDraw(sku string, start time.Time) {
	body := fmt.Sprintf(`{"on_hand":10,"sale_starts_at":%q,"draw_seconds":60}`, start.Format(time.RFC3339))
	h.do("PUT", "/v1/skus/"+sku, body).wantStatus(http.StatusCreated)
}

func TestConsoleListsDraws(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		h := newHarness(t)
		expectDraws := func(want ...string) {
			t.Helper()
			var list console.DrawList
			h.do("GET", "/console/draws", "").wantStatus(http.StatusOK).decode(&list)
			var got []string
			for i := range list.Data {
				got = append(got, list.Data[i].SKU)
			}
			if !slices.Equal(got, want) {
				t.Errorf("the listed draws are %v, want %v", got, want)
			}
		}
		expectDraws()
		for sku, hours := range map[string]int{"old": -25, "recent": -23, "running": 0, "scheduled": 1} {
			h.createMinuteDraw(sku, h.shards.Now().Add(time.Duration(hours)*time.Hour))
		}
		expectDraws() // Viewers share one search.
		time.Sleep(30 * time.Second)
		expectDraws("recent", "running", "scheduled")
	})
}

func TestFinishedDrawsDoNotHideAScheduledDraw(t *testing.T) {
	suite.Require(t, suite.Slow)
	simtime.Test(t, func(t *testing.T) {
		h := newHarness(t)
		for i := range 1000 {
			h.createMinuteDraw(fmt.Sprint("finished-", i), h.shards.Now().Add(-time.Hour))
		}
		h.createMinuteDraw("scheduled", h.shards.Now().Add(time.Hour))
		var list console.DrawList
		h.do("GET", "/console/draws", "").wantStatus(http.StatusOK).decode(&list)
		if len(list.Data) != 1 || list.Data[0].SKU != "scheduled" || list.Truncated {
			t.Errorf("the list has %d SKUs (truncated: %t), want only the scheduled one", len(list.Data), list.Truncated)
		}
	})
}

func TestConsoleListsDrawsSoonAfterAnOutage(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		h := newHarness(t)
		h.shards.SetDown(h.shards.Leader(0), true)
		h.do("GET", "/console/draws", "").wantStatus(http.StatusServiceUnavailable)
		h.shards.SetDown(h.shards.Leader(0), false)
		time.Sleep(3 * time.Second)
		h.do("GET", "/console/draws", "").wantStatus(http.StatusOK)
	})
}

func TestReportsEstimateTheMissedDemandOfADraw(t *testing.T) {
	t.Run("stored with the sellout", func(t *testing.T) { checkDrawEstimates(t, true) })
	t.Run("only in the current policy", func(t *testing.T) { checkDrawEstimates(t, false) })
}

// checkDrawEstimates reads all reports of a draw that sold out. If the draw is stored, the SKU already has its next one.
func checkDrawEstimates(t *testing.T, isStored bool) {
	simtime.Test(t, func(t *testing.T) {
		h := newHarness(t)
		start := time.Now().Truncate(time.Hour).Add(-20*time.Minute + 15*time.Second)
		soldOutAt := start.Unix() + 30
		var draw history.Draw
		if isStored {
			draw = history.Draw{StartMillis: start.UnixMilli(), Seconds: 60}
			h.createMinuteDraw("shoe", start.Add(24*time.Hour))
		} else {
			h.createMinuteDraw("shoe", start)
		}
		h.loadSalesHistory([]history.Series{{
			Key: history.Key{SKU: "shoe", Source: "0"},
			Rows: []history.Row{
				{At: soldOutAt, Reserved: 10, CheckedReserved: 10, SoldOutAt: soldOutAt, Draw: draw},
				{At: soldOutAt + 300, Reserved: 90, CheckedReserved: 90, SoldOutAt: soldOutAt + 300},
			},
		}}, 0)
		for offset, want := range map[time.Duration]int64{-time.Minute: 580, -1000 * time.Hour: 580, 2 * time.Minute: 0} {
			query := "?since=" + start.Add(offset).UTC().Format(time.RFC3339)
			var timeline api.History
			var report api.SalesPage
			h.do("GET", "/v1/skus/shoe/history"+query, "").wantStatus(http.StatusOK).decode(&timeline)
			h.do("GET", "/v1/sales"+query, "").wantStatus(http.StatusOK).decode(&report)
			sale := report.Data[0]
			if timeline.EstimatedMissedDemand != want || sale.EstimatedMissedDemand != want || sale.MissedDemand != 0 {
				t.Errorf("with %s, the history estimates %d and the report has %+v, want %d and an unchanged count",
					query, timeline.EstimatedMissedDemand, sale, want)
			}
		}
		for _, path := range []string{"/v1/sales", "/v1/skus/shoe/history"} {
			_, rows := h.getWorkbook(path)
			if column := slices.Index(rows[1], "580"); column < 0 || rows[0][column] != estimateHeading {
				t.Errorf("the workbook of %s is %q, want 580 under %q", path, rows, estimateHeading)
			}
		}
	})
}

// TestDrawStockIsLiveAfterAFailover lets the search for draws wait for a leader, so that its names are reused for long.
func TestDrawStockIsLiveAfterAFailover(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		h := newHarness(t)
		h.createMinuteDraw("shoe", h.shards.Now())
		h.shards.SetDown(h.shards.Leader(0), true)
		time.AfterFunc(time.Second/2, func() { h.shards.SetDown(h.shards.Leader(0), false) })
		h.do("GET", "/console/draws", "").wantStatus(http.StatusOK)
		h.do("POST", "/v1/bulk", `{"skus":["shoe"],"delta":1}`, "Idempotency-Key: restock").wantStatus(http.StatusOK)
		h.do("POST", "/v1/skus/shoe/pause", "").wantStatus(http.StatusOK)
		time.Sleep(2 * time.Second)
		var list console.DrawList
		h.do("GET", "/console/draws", "").wantStatus(http.StatusOK).decode(&list)
		if sku := list.Data[0]; *sku.Available != 11 || !sku.Paused {
			t.Errorf("the draw has %d available units (paused: %t), want 11 and a pause", *sku.Available, sku.Paused)
		}
	})
}

// TestDrawsAreListedDuringTransfers lets one shard's reports lag behind a transfer, so that no cut is exact.
func TestDrawsAreListedDuringTransfers(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		h := newHarness(t)
		h.createMinuteDraw("shoe", h.shards.Now())
		h.shards.TransferAllAvailableTo(0, "shoe")
		beforeTransfer := h.shards.Ledgers[0].FullBucketReport("shoe")
		h.shards.TransferAllAvailableTo(1, "shoe")
		h.shards.AlterBucketReport = func(report *allocator.BucketReport) {
			if report.Shard == 0 {
				*report = beforeTransfer
			}
		}
		var list console.DrawList
		h.do("GET", "/console/draws", "").wantStatus(http.StatusOK).decode(&list)
		if len(list.Data) != 1 || *list.Data[0].Available != 10 {
			t.Errorf("the list is %+v, want one SKU with 10 available units", list.Data)
		}
	})
}
