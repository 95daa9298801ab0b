package history

import (
	"context"
	"encoding/binary"
	"math"
	"slices"
	"testing"
	"time"

	"stockade/allocator"
	"stockade/internal/testutil/simtime"
	"stockade/router/api"
	"stockade/shard/shardrpc"
)

// TestDrawEstimateMatchesTheCrowd sells to the first buyers by the ledger's own turns.
func TestDrawEstimateMatchesTheCrowd(t *testing.T) {
	const buyers, start = 50_000, 6_000_250
	stored := allocator.Policy{SaleStarts: start, DrawLength: 60_000}
	turns := make([]int64, buyers)
	for i := range turns {
		var buyer allocator.BuyerHash
		binary.LittleEndian.PutUint64(buyer[:], uint64(i+1))
		turns[i] = int64(stored.OpensFor(&buyer) / 1000)
	}
	slices.Sort(turns)
	for _, units := range []int{500, 5000, 20_000} {
		rows := make([]Row, units)
		for i := range rows {
			rows[i] = Row{At: turns[i], Reserved: 1}
		}
		rows[units-1].SoldOutAt = turns[units-1]
		got := estimateFromRows(Draw{start, 60}, rows).MissedUnits
		if want := float64(buyers - units); math.Abs(float64(got)-want) > .15*want {
			t.Errorf("the estimate for %d units is %d, want %v within 15%%", units, got, want)
		}
	}
}

func TestDrawEstimateWithOtherSales(t *testing.T) {
	sellOut := Row{At: 650, Reserved: 10, SoldOutAt: 650}
	for name, c := range map[string]struct {
		rows []Row
		want int64
	}{
		"a sellout":                {[]Row{sellOut}, 580},
		"an earlier sale":          {[]Row{{At: 610, Reserved: 99, SoldOutAt: 610}, sellOut}, 580},
		"a restock":                {[]Row{{At: 670, Reserved: 99, SoldOutAt: 670}, sellOut}, 480},
		"a restock for everyone":   {[]Row{{At: 670, Reserved: 600}, sellOut}, 0},
		"a sale after the draw":    {[]Row{{At: 680, Reserved: 99}, sellOut}, 580},
		"a sale on the minute":     {[]Row{{At: 600, Reserved: 99}, sellOut}, 580},
		"a row per minute":         {[]Row{{At: 600, Reserved: 10, SoldOutAt: 650}}, 580},
		"the last second":          {[]Row{{At: 679, Reserved: 10, SoldOutAt: 679}}, 1},
		"few units":                {[]Row{{At: 650, Reserved: 9, SoldOutAt: 650}}, 0},
		"few reservations":         {[]Row{sellOut, {At: 650, Responses: ResponseCounts{codeOK: 9}}}, 0},
		"enough reservations":      {[]Row{sellOut, {At: 651, Responses: ResponseCounts{codeOK: 10}}}, 580},
		"no sellout":               {[]Row{{At: 650, Reserved: 10}}, 0},
		"a sellout after the draw": {[]Row{{At: 660, Reserved: 10, SoldOutAt: 680}}, 0},
	} {
		if got := estimateFromRows(Draw{620_000, 60}, c.rows); got.MissedUnits != c.want {
			t.Errorf("the estimate with %s is %d, want %d", name, got.MissedUnits, c.want)
		}
	}
}

// TestEstimateSurvivesTheNextDraw sells out in a draw, schedules the next one, and lets the rows become daily totals.
func TestEstimateSurvivesTheNextDraw(t *testing.T) {
	for _, shards := range []int{1, 2} {
		simtime.Test(t, func(t *testing.T) {
			n := newSteppedNode(t)
			n.cluster.ActiveShards = shards
			n.cluster.AnchorShards = shards
			time.Sleep(time.Hour)
			start := time.Now()
			policy := allocator.Policy{SaleStarts: allocator.Millis(start.UnixMilli()), DrawLength: 60_000}
			n.cfg.ReadStock = func(_ context.Context, q shardrpc.StockRequest) ([]allocator.BucketReport, error) {
				report := allocator.BucketReport{SKU: "hat", Shard: q.Shard, HasBucket: true, Policy: policy}
				report.ActiveShards = shards
				return []allocator.BucketReport{report}, nil
			}
			time.Sleep(30 * time.Second)
			n.reserveLastUnits(10)
			n.flush()

			next := api.SKU{SKU: "hat", Policy: api.Policy{SaleStartsAt: api.TimeOf(start.Add(30 * day)), DrawSeconds: 10}}
			period := Period{start.Unix() - week, start.Unix() + week}
			for _, stage := range []string{"rows", "daily totals"} {
				page, err := n.QuerySales(t.Context(), period, "", 9)
				noError(t, err)
				total := n.Total(t.Context(), &page.Sales[0], &next, period)
				estimate := n.EstimateDraw(t.Context(), &next, period, SellOuts{total.SoldOutAt, total.Draw}, nil)
				if estimate.MissedUnits != 580 {
					t.Errorf("with %d shards, the estimate from %s is %d, want 580", shards, stage, estimate.MissedUnits)
				}
				time.Sleep(3 * day)
				n.flush()
				buildTotals(t, n.store, 10)
			}
		})
	}
}

func TestSellOutOfOneShardReadsTheLeaderOnlyForADraw(t *testing.T) {
	for _, hasDraw := range []bool{false, true} {
		simtime.Test(t, func(t *testing.T) {
			n := newSteppedNode(t)
			n.cluster.AnchorShards = 1
			n.cfg.MayHaveDraw = func(context.Context, allocator.ShardID, allocator.SKU) bool { return hasDraw }
			isRead := false
			n.cfg.ReadStock = func(context.Context, shardrpc.StockRequest) ([]allocator.BucketReport, error) {
				isRead = true
				return nil, nil
			}
			time.Sleep(time.Hour)
			n.reserveLastUnits(10)
			n.flush()
			if isRead != hasDraw {
				t.Errorf("the leader was read: %t, want %t", isRead, hasDraw)
			}
		})
	}
}

func TestMergedCopiesKeepTheDraw(t *testing.T) {
	draw := Draw{620_000, 60}
	moreComplete := []Row{{At: 650, Reserved: 10, SoldOutAt: 650}}
	withDraw := []Row{{At: 650, Reserved: 9, SoldOutAt: 650, Draw: draw}}
	if merged := mergeSource([][]Row{moreComplete, withDraw}); merged[0].Reserved != 10 || merged[0].Draw != draw {
		t.Errorf("the merged rows are %+v, want 10 reserved units and the draw %v", merged, draw)
	}
}

// forbiddenNode fails the test if it is queried.
type forbiddenNode struct {
	shardrpc.Node
	t *testing.T
}

func (n forbiddenNode) CallSalesHistory(context.Context, []byte) ([]byte, error) {
	n.t.Error("an unreachable node was queried again, want it skipped")
	return nil, shardrpc.ErrUnreachable
}

func TestDrawEstimateSkipsUnreachableNodes(t *testing.T) {
	nodes := map[shardrpc.NodeID]shardrpc.Node{"n1": forbiddenNode{t: t}}
	r := NewRecorder(Config{Nodes: func() map[shardrpc.NodeID]shardrpc.Node { return nodes }})
	sku := api.SKU{SKU: "shoe", Policy: api.Policy{SaleStartsAt: 620_000, DrawSeconds: 60}}
	r.EstimateDraw(t.Context(), &sku, Period{0, 1000}, SellOuts{FirstAt: 650}, []string{"n1"})
}
