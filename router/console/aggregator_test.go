package console

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"stockade/allocator"
	"stockade/internal/testutil/simtime"
	"stockade/router"
	"stockade/router/api"
	"stockade/shard/shardrpc"
)

// fakeCounters simulates the request counters of a process.
type fakeCounters struct {
	mu        sync.Mutex
	requests  ReserveOutcomes
	durations LatencyHistogram
}

// sell counts ten successful reservations and the given number of sold-out rejections.
func (c *fakeCounters) sell(soldOut int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.requests.Reserved += 10
	c.requests.SoldOut += uint64(soldOut)
	c.durations[1000] += 9
	c.durations[8000]++
}

func (c *fakeCounters) source(busy ...allocator.SKU) SampleSource {
	return SampleSource{
		Requests: func() ReserveOutcomes {
			c.mu.Lock()
			defer c.mu.Unlock()
			return c.requests
		},
		Durations: func() LatencyHistogram {
			c.mu.Lock()
			defer c.mu.Unlock()
			return maps.Clone(c.durations)
		},
		BusySKUs: func() []allocator.SKU { return busy },
		Stock:    new(fakeRouter).Stock,
	}
}

// fakeNode responds with the samples of a recorder.
type fakeNode struct {
	shardrpc.Node
	*Recorder
}

func (n fakeNode) ReadConsoleSamples(_ context.Context, after int64) ([]byte, error) {
	return n.SamplesSince(after), nil
}

// fakeRouter reports an empty cluster, and counts the requests for its status.
type fakeRouter struct{ clusterCalls int }

func (r *fakeRouter) Cluster(context.Context) (v api.Cluster, _ error) {
	r.clusterCalls++
	return v, nil
}
func (*fakeRouter) PendingOperations(*api.Cluster) (o api.Operations) { return o }

// Stock returns ten units in two shards. Two of the units are in transit from shard 0 to shard 1.
func (*fakeRouter) Stock(_ context.Context, sku string, _ bool) (s router.Stock, _ error) {
	s.Cut = allocator.Cut{
		{
			SKU: allocator.SKU(sku), Shard: 0, ActiveShards: 2, HasBucket: true, InitialAndRestocked: 10, Available: 5, DemandRate: 3, RequestedUnits: 3,
			Flows:  []allocator.TransferFlow{{Peer: 1, Sent: 5, Received: 0}},
			Outbox: []allocator.InTransitMessage{{To: 1, Seq: 1, Quantity: 3}, {To: 1, Seq: 2, Quantity: 2}}, TransferVector: allocator.TransferVector{LastSentSeq: []uint64{0, 2}, LastAckedSeq: []uint64{0, 0}, LastReceivedSeq: []uint64{0, 0}},
		},
		{
			SKU: allocator.SKU(sku), Shard: 1, ActiveShards: 2, HasBucket: true, Reserved: 3, DemandRate: 40, RequestedUnits: 4,
			Flows: []allocator.TransferFlow{{Peer: 0, Received: 3}}, TransferVector: allocator.TransferVector{LastSentSeq: []uint64{0, 0}, LastAckedSeq: []uint64{0, 0}, LastReceivedSeq: []uint64{1, 0}},
		},
	}
	s.Anchor = &s.Cut[0]
	return s, nil
}

// TestAggregator runs a sale on two nodes. A viewer that connects later must get the sum of both nodes for each second,
// and concurrent viewers must share one query.
func TestAggregator(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		stop := make(chan struct{})
		defer close(stop)
		var sells [2]fakeCounters
		nodes := make(map[shardrpc.NodeID]shardrpc.Node)
		for i := range sells {
			r := new(Recorder)
			sells[i].durations = make(LatencyHistogram)
			nodes[shardrpc.NodeID([]string{"a", "b"}[i])] = fakeNode{Recorder: r}
			go r.Run(sells[i].source([][]allocator.SKU{{"shoes"}, nil}[i]...), stop)
		}
		time.Sleep(time.Second / 2) // The recorders take their samples at full seconds.
		for range 5 {
			for i := range sells {
				sells[i].sell(i)
			}
			time.Sleep(time.Second)
		}
		w := &Aggregator{Nodes: func() map[shardrpc.NodeID]shardrpc.Node {
			return map[shardrpc.NodeID]shardrpc.Node{"a": nodes["a"], "b": nodes["b"]}
		}}
		r := new(fakeRouter)
		last := new(ViewerState)
		m, err := w.NextUpdate(t.Context(), r, "", last)
		if err != nil || len(m.Seconds) < 4 || m.Name != "shoes" || m.SKU == nil || len(m.Busy) != 1 {
			t.Fatalf("the first update is %+v (error %v), want at least 4 seconds and shoes as the only busy SKU", m, err)
		}
		s := m.Seconds[2]
		if s.Reserved != 20 || s.SoldOut != 1 || s.P50 != 1 || s.P99 != 8 {
			t.Errorf("the sum of both nodes is %+v, want 20 reserved, 1 sold out, p50 of 1 ms and p99 of 8 ms", s)
		}
		if b := m.Busy[0]; b.Rate != 0 || b.OnHand != 10 || b.Oversold != 0 || b.Stranded != 2 {
			t.Errorf("the busy SKU is %+v, want a rate of 0, 10 on hand, 0 oversold and 2 stranded", b)
		}
		asked := r.clusterCalls
		for range 2 {
			also := ViewerState{LastUpdateAt: last.LastUpdateAt, SKU: last.SKU}
			go func() { _, _ = w.NextUpdate(t.Context(), r, "", &also) }()
		}
		m, _ = w.NextUpdate(t.Context(), r, "", last)
		synctest.Wait()
		if len(m.Seconds) != lateSampleToleranceSeconds+1 || r.clusterCalls != asked+1 {
			t.Errorf("the next update has %d seconds and caused %d queries, want %d and 1",
				len(m.Seconds), r.clusterCalls-asked, lateSampleToleranceSeconds+1)
		}
		time.Sleep(SampleRetention + 10*time.Second)
		if m, _ = w.NextUpdate(t.Context(), r, "", new(ViewerState)); len(m.Seconds) > int(SampleRetention/time.Second) {
			t.Errorf("%d seconds were retained, want at most %v", len(m.Seconds), SampleRetention)
		}
	})
}

// TestQuietSKUKeepsItsLastLevels opens the page of a SKU that was last sampled some seconds ago.
func TestQuietSKUKeepsItsLastLevels(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		agg := &Aggregator{Nodes: func() map[shardrpc.NodeID]shardrpc.Node { return nil }}
		lastSale := []api.BusySKU{{SKU: "hat", Sums: api.Sums{OnHand: 7}}}
		for _, skus := range [][]api.BusySKU{nil, lastSale, nil, nil, nil} {
			agg.addSample(&Sample{At: time.Now().Unix(), SKUs: skus})
			time.Sleep(time.Second)
		}
		m, err := agg.NextUpdate(t.Context(), new(fakeRouter), "hat", new(ViewerState))
		if err != nil {
			t.Fatal(err)
		}
		onHand := make([]int64, len(m.Seconds))
		for i, s := range m.Seconds {
			if s.Stock != nil {
				onHand[i] = s.Stock.OnHand
			}
		}
		if want := []int64{0, 7, 7, 7, 10}; !slices.Equal(onHand, want) {
			t.Errorf("the chart has %v units on hand, want %v", onHand, want)
		}
	})
}

// TestProblems checks how the problems in the samples combine with those in the cluster's status.
func TestProblems(t *testing.T) {
	leader := "a"
	nodes := []api.Node{{ID: "a", Alive: true}, {ID: "b"}}
	led, leaderless := api.Shard{Leader: &leader}, api.Shard{}
	failed := []api.Second{{Reserved: 9, Failed: 1}}
	for name, c := range map[string]struct {
		m    api.Moment
		want []bool // Whether each problem is severe.
	}{
		"none":                     {api.Moment{Cluster: api.Cluster{Shards: []api.Shard{led}, Nodes: nodes[:1]}}, nil},
		"requests":                 {api.Moment{Seconds: failed}, []bool{false}},
		"requests, for one reason": {api.Moment{Seconds: failed, Cluster: api.Cluster{Shards: []api.Shard{leaderless}, Nodes: nodes}}, []bool{true}},
		"wrong sums":               {api.Moment{Busy: []api.BusySKU{{SKU: "a", Stranded: 1, Oversold: 1}}, Cluster: api.Cluster{Nodes: nodes}}, []bool{true, false, false}},
	} {
		got := findProblems(&c.m)
		for i, p := range got {
			if p.What == "" || p.Do == "" || p.Command == "" || i < len(c.want) && p.Severe != c.want[i] {
				t.Errorf("%s: problem %d is %+v, want all texts set and the severities %v", name, i, p, c.want)
			}
		}
		if len(got) != len(c.want) {
			t.Errorf("%s: got the problems %+v, want %d", name, got, len(c.want))
		}
	}
}

// TestDemandRate checks that a single order for three units does not appear as a high rate.
func TestDemandRate(t *testing.T) {
	first := api.BusySKU{SKU: "hat", Rate: 31, Asked: 3}
	seconds := []clusterSecond{{}, {skus: []api.BusySKU{first}}, {skus: []api.BusySKU{{SKU: "hat", Rate: 1, Asked: 3}}}}
	if got := listBusySKUs(seconds)[0].Rate; got != .3 {
		t.Errorf("after one order, the rate is %v units per second, want 0.3", got)
	}
	seconds[2].skus[0].Asked = 103 // 100 more units are requested, and then the leader changes.
	seconds = append(seconds, clusterSecond{skus: []api.BusySKU{{SKU: "hat", Asked: 7}}})
	if got := listBusySKUs(seconds)[0].Rate; got != 10.3 {
		t.Errorf("after a leader change, the rate is %v units per second, want 10.3", got)
	}
}

// TestDescribeSaleState checks each status line of a SKU.
func TestDescribeSaleState(t *testing.T) {
	now := time.UnixMilli(1_000_000_000)
	at := func(d time.Duration) api.Time { return api.TimeOf(now.Add(d)) }
	// sale returns a sale of 100 units, with the given available units in each second.
	sale := func(left ...int64) (seconds []api.Second) {
		for i, n := range left {
			seconds = append(seconds, api.Second{At: int64(i + 1), Stock: &api.Sums{OnHand: 100, Available: n, Reserved: 100 - n}})
		}
		return seconds
	}
	idle := append(sale(100, 95, 90, 85, 80, 75), api.Second{At: 10})
	for want, c := range map[string]struct {
		sku     api.SKU
		seconds []api.Second
	}{
		"Paused":                                {api.SKU{Paused: true}, nil},
		"Sale starts in 5 min":                  {api.SKU{Policy: api.Policy{SaleStartsAt: at(5 * time.Minute)}}, nil},
		"Sale ended":                            {api.SKU{Policy: api.Policy{SaleEndsAt: at(0)}}, nil},
		"Out of stock":                          {api.SKU{}, nil},
		"On sale":                               {api.SKU{Sums: api.Sums{OnHand: 100, Available: 75}}, idle},
		"Sold out: a component is out of stock": {api.SKU{Components: []api.Component{{}}}, nil},
		"Sells out in about 15 s":               {api.SKU{Sums: api.Sums{OnHand: 100, Available: 75}}, sale(100, 95, 90, 85, 80, 75)},
		"Sold out. 7 reserved units may be released": {api.SKU{Sums: api.Sums{OnHand: 100, Reserved: 7}}, sale(100, 60, 20, 0, 1, 0)},
		"Sold out": {api.SKU{Sums: api.Sums{OnHand: 100, Committed: 100}}, sale(50, 0)},
	} {
		c.sku.AsOf = api.TimeOf(now)
		if got := describeSaleState(&api.Moment{SKU: &c.sku, Seconds: c.seconds}); got != want {
			t.Errorf("describeSaleState returned %q, want %q", got, want)
		}
	}
}

// TestExplainMissingData checks that an outage is distinguished from a period without sales.
func TestExplainMissingData(t *testing.T) {
	leader := "a"
	led, leaderless := api.Shard{Leader: &leader}, api.Shard{Shard: 1}
	failed := []api.Second{{Failed: 3}}
	late := &router.Unavailable{}
	for _, c := range []struct {
		m    api.Moment
		err  error
		want string
	}{
		{api.Moment{Cluster: api.Cluster{Shards: []api.Shard{led}}}, nil, ""},
		{api.Moment{SKU: new(api.SKU), Seconds: failed}, nil, ""},
		{api.Moment{Name: "none"}, &router.Rejection{}, ""},
		{api.Moment{Cluster: api.Cluster{Shards: []api.Shard{led, leaderless}}}, nil, "shard 1 has no leader"},
		{api.Moment{Cluster: api.Cluster{Shards: []api.Shard{led, leaderless, leaderless}}}, late, "2 of 3 shards have no leader"},
		{api.Moment{Cluster: api.Cluster{Shards: []api.Shard{leaderless, leaderless}}}, late, "no shard has a leader"},
		{api.Moment{Cluster: api.Cluster{Shards: []api.Shard{led, {Shard: 1, Idle: true}}}}, late, "the shards did not respond in time"},
		{api.Moment{Cluster: api.Cluster{Shards: []api.Shard{led}}}, late, "the shards did not respond in time"},
		{api.Moment{Seconds: failed}, nil, "reservation requests are failing"},
	} {
		if got := explainUncountedSales(&c.m, c.err); got != c.want {
			t.Errorf("explainUncountedSales returned %q, want %q", got, c.want)
		}
	}
}

// TestHealthSummary checks the status line of a cluster without problems, in singular and plural.
func TestHealthSummary(t *testing.T) {
	up, down := api.Node{Alive: true}, api.Node{}
	for want, cluster := range map[string]api.Cluster{
		"Healthy: 1 of 1 node up, 1 active shard. ": {Nodes: []api.Node{up}, Shards: []api.Shard{{}, {Idle: true}}},
		"Healthy: 4 of 5 nodes up, 2 active shards. Can tolerate 1 node failure.": {
			Nodes: []api.Node{up, up, up, up, down}, Shards: []api.Shard{{}, {}}, FailureTolerance: 1,
		},
	} {
		if got := summarizeHealth(&api.Moment{Cluster: cluster}); got.What+" "+got.Do != want {
			t.Errorf("got %q %q, want %q", got.What, got.Do, want)
		}
	}
}

// TestEmptyRecorder checks that a recorder without samples returns valid JSON.
func TestEmptyRecorder(t *testing.T) {
	if text := new(Recorder).SamplesSince(0); !json.Valid(text) {
		t.Errorf("an empty recorder returned %q, want valid JSON", text)
	}
}

func TestUntrackedSKURanksBelowProducts(t *testing.T) {
	postage := api.BusySKU{SKU: "postage", Rate: 100, Sums: api.Sums{Available: 1e9}, Tracked: new(false)}
	mug := api.BusySKU{SKU: "mug", Rate: 2, Sums: api.Sums{Available: 5}}
	if got := busiestSKU([]clusterSecond{{skus: []api.BusySKU{postage, mug}}}); got != "mug" {
		t.Errorf("the busiest SKU is %q, want mug", got)
	}
}

// probingRouter reports one node. Like the real router, it reports the node as down if the request was canceled.
type probingRouter struct{ fakeRouter }

func (*probingRouter) Cluster(ctx context.Context) (api.Cluster, error) {
	return api.Cluster{Nodes: []api.Node{{ID: "a", Alive: ctx.Err() == nil}}}, nil
}

// TestDisconnectDoesNotAffectOtherViewers disconnects the viewer whose query the other viewers share.
func TestDisconnectDoesNotAffectOtherViewers(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		agg := &Aggregator{Nodes: func() map[shardrpc.NodeID]shardrpc.Node { return nil }}
		disconnected, disconnect := context.WithCancel(t.Context())
		disconnect()
		_, _ = agg.NextUpdate(disconnected, new(probingRouter), "", new(ViewerState)) // Nobody reads this update.
		m, err := agg.NextUpdate(t.Context(), new(probingRouter), "", new(ViewerState))
		if err != nil {
			t.Fatal(err)
		}
		if !m.Cluster.Nodes[0].Alive {
			t.Error("the next viewer sees the node as down, want it alive")
		}
	})
}

// TestSaleStateOfDraw follows a draw of ten minutes, whose sales would be enough for a forecast.
func TestSaleStateOfDraw(t *testing.T) {
	start := time.UnixMilli(1_000_000_000)
	var seconds []api.Second
	for i := range int64(6) {
		seconds = append(seconds, api.Second{At: i + 1, Stock: &api.Sums{OnHand: 100, Available: 100 - 5*i, Reserved: 5 * i}})
	}
	for _, c := range []struct {
		sinceStart  time.Duration
		available   int64
		want        string
		hasForecast bool
	}{
		{-5 * time.Minute, 75, "Draw starts in 5 min", false},
		{-90 * time.Second, 75, "Draw starts in 1 min 30 s", false},
		{-25 * time.Hour, 75, "Draw starts in 1 day 1 h", false},
		{0, 75, "Draw ends in 10 min", false},
		{time.Minute, 0, "Sold out", false},
		{10 * time.Minute, 75, "Sells out in about 15 s", true},
	} {
		policy := api.Policy{SaleStartsAt: api.TimeOf(start), DrawSeconds: 600}
		m := &api.Moment{SKU: &api.SKU{Policy: policy, Sums: api.Sums{OnHand: 100, Available: c.available}}, Seconds: seconds}
		m.SKU.AsOf = api.TimeOf(start.Add(c.sinceStart))
		if got := describeSaleState(m); got != c.want || (m.GoneAt != 0) != c.hasForecast {
			t.Errorf("after %v, the state is %q with the sell-out time %v, want %q", c.sinceStart, got, m.GoneAt, c.want)
		}
	}
}

// TestBusySKUsHaveNoForecastDuringDraw samples a SKU that sells steadily, during its draw and afterwards.
func TestBusySKUsHaveNoForecastDuringDraw(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		start := time.Now()
		for sinceStart, wantForecast := range map[time.Duration]bool{time.Minute: false, time.Hour: true} {
			r := new(fakeRouter)
			stock, _ := r.Stock(t.Context(), "shoes", false) // The fake never fails.
			stock.Anchor.Policy.SaleStarts = allocator.Millis(start.UnixMilli())
			stock.Anchor.Policy.DrawLength = 600_000
			stock.AsOf = start.Add(sinceStart)
			agg := &Aggregator{Nodes: func() map[shardrpc.NodeID]shardrpc.Node { return nil }}
			for second := range int64(10) {
				sku := summarizeStock(&stock)
				sku.Sums = api.Sums{OnHand: 1000, Available: 1000 - 10*second, Reserved: 10 * second}
				agg.addSample(&Sample{At: start.Unix() - 10 + second, SKUs: []api.BusySKU{sku}})
			}
			m, err := agg.NextUpdate(t.Context(), r, "", new(ViewerState))
			if err != nil {
				t.Fatal(err)
			}
			if len(m.Busy) != 1 || (m.Busy[0].GoneAt != 0) != wantForecast {
				t.Errorf("after %v, the busy SKUs are %+v, want one, with a forecast: %t", sinceStart, m.Busy, wantForecast)
			}
		}
	})
}
