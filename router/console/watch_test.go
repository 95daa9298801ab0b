package console

import (
	"context"
	"encoding/json"
	"maps"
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

// fakeCounters are a process's, and its clients.
type fakeCounters struct {
	mu        sync.Mutex
	requests  Outcomes
	durations Durations
}

// sell counts ten reservations, and refusals.
func (c *fakeCounters) sell(soldOut int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.requests.Reserved += 10
	c.requests.SoldOut += uint64(soldOut)
	c.durations[1000] += 9
	c.durations[8000]++
}

func (c *fakeCounters) source(busy ...allocator.SKU) Source {
	return Source{
		Requests: func() Outcomes {
			c.mu.Lock()
			defer c.mu.Unlock()
			return c.requests
		},
		Durations: func() Durations {
			c.mu.Lock()
			defer c.mu.Unlock()
			return maps.Clone(c.durations)
		},
		Busy:  func() []allocator.SKU { return busy },
		Stock: new(fakeRouter).Stock,
	}
}

// fakeNode answers with the samples of a recorder.
type fakeNode struct {
	shardrpc.Node
	*Recorder
}

func (n fakeNode) Samples(_ context.Context, after int64) ([]byte, error) { return n.Since(after), nil }

// fakeRouter knows no node.
type fakeRouter struct{ clusterCalls int }

func (r *fakeRouter) Cluster(context.Context) (v api.Cluster, _ error) {
	r.clusterCalls++
	return v, nil
}
func (*fakeRouter) Operations(*api.Cluster) (o api.Operations) { return o }

// Stock is ten units in two shards, two of which are on their way from 0 to 1.
func (*fakeRouter) Stock(_ context.Context, sku string, _ bool) (s router.Stock, _ error) {
	s.Cut = allocator.Cut{
		{
			SKU: allocator.SKU(sku), Shard: 0, Shards: 2, Known: true, Deposited: 10, Available: 5, Rate: 3, Asked: 3,
			Flows:  []allocator.Flow{{Peer: 1, Sent: 5, Received: 0}},
			Outbox: []allocator.InTransit{{To: 1, Seq: 1, Quantity: 3}, {To: 1, Seq: 2, Quantity: 2}}, Vector: allocator.Vector{Sent: []uint64{0, 2}, Acked: []uint64{0, 0}, Received: []uint64{0, 0}},
		},
		{
			SKU: allocator.SKU(sku), Shard: 1, Shards: 2, Known: true, Reserved: 3, Rate: 40, Asked: 4,
			Flows: []allocator.Flow{{Peer: 0, Received: 3}}, Vector: allocator.Vector{Sent: []uint64{0, 0}, Acked: []uint64{0, 0}, Received: []uint64{1, 0}},
		},
	}
	s.Anchor = &s.Cut[0]
	return s, nil
}

// TestWatch has two nodes sell for some seconds. Who looks later sees all of them, added up; two who look
// at the same time cost one question.
func TestWatch(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		stop := make(chan struct{})
		defer close(stop)
		var sells [2]fakeCounters
		nodes := make(map[shardrpc.NodeID]shardrpc.Node)
		for i := range sells {
			r := new(Recorder)
			sells[i].durations = make(Durations)
			nodes[shardrpc.NodeID([]string{"a", "b"}[i])] = fakeNode{Recorder: r}
			go r.Run(sells[i].source([][]allocator.SKU{{"shoes"}, nil}[i]...), stop)
		}
		time.Sleep(time.Second / 2) // the recorders wake at full seconds
		for range 5 {
			for i := range sells {
				sells[i].sell(i)
			}
			time.Sleep(time.Second)
		}
		w := &Watch{Nodes: func() map[shardrpc.NodeID]shardrpc.Node {
			return map[shardrpc.NodeID]shardrpc.Node{"a": nodes["a"], "b": nodes["b"]}
		}}
		r := new(fakeRouter)
		last := new(Last)
		m, err := w.Next(t.Context(), r, "", last)
		if err != nil || len(m.Seconds) < 4 || m.Name != "shoes" || m.SKU == nil || len(m.Busy) != 1 {
			t.Fatalf("%+v, %v", m, err)
		}
		s := m.Seconds[2]
		if s.Reserved != 20 || s.SoldOut != 1 || s.P50 != 1 || s.P99 != 8 {
			t.Errorf("a second of both nodes: %+v", s)
		}
		if b := m.Busy[0]; b.Rate != 0 || b.OnHand != 10 || b.Oversold != 0 || b.Stranded != 2 {
			t.Errorf("what sells: %+v", b)
		}
		asked := r.clusterCalls
		for range 2 {
			also := Last{At: last.At, SKU: last.SKU}
			go func() { _, _ = w.Next(t.Context(), r, "", &also) }()
		}
		m, _ = w.Next(t.Context(), r, "", last)
		synctest.Wait()
		if len(m.Seconds) != resendSeconds+1 || r.clusterCalls != asked+1 {
			t.Errorf("the next second: %d seconds, asked %d times", len(m.Seconds), r.clusterCalls-asked)
		}
		time.Sleep(History + 10*time.Second)
		if m, _ = w.Next(t.Context(), r, "", new(Last)); len(m.Seconds) > int(History/time.Second) {
			t.Errorf("%d seconds are kept", len(m.Seconds))
		}
	})
}

// TestProblems has what only samples show, beside what the cluster says of itself.
func TestProblems(t *testing.T) {
	leader := "a"
	nodes := []api.Node{{ID: "a", Alive: true}, {ID: "b"}}
	led, leaderless := api.Shard{Leader: &leader}, api.Shard{}
	failed := []api.Second{{Reserved: 9, Failed: 1}}
	for name, c := range map[string]struct {
		m    api.Moment
		want []bool // severe or not
	}{
		"none":                     {api.Moment{Cluster: api.Cluster{Shards: []api.Shard{led}, Nodes: nodes[:1]}}, nil},
		"requests":                 {api.Moment{Seconds: failed}, []bool{false}},
		"requests, for one reason": {api.Moment{Seconds: failed, Cluster: api.Cluster{Shards: []api.Shard{leaderless}, Nodes: nodes}}, []bool{true}},
		"wrong sums":               {api.Moment{Busy: []api.BusySKU{{SKU: "a", Stranded: 1, Oversold: 1}}, Cluster: api.Cluster{Nodes: nodes}}, []bool{true, false, false}},
	} {
		got := findProblems(&c.m)
		for i, p := range got {
			if p.What == "" || p.Do == "" || p.Command == "" || i < len(c.want) && p.Severe != c.want[i] {
				t.Errorf("%s: problem %d is %+v", name, i, p)
			}
		}
		if len(got) != len(c.want) {
			t.Errorf("%s: %d problems: %+v", name, len(got), got)
		}
	}
}

// TestDemandRate has the first order of a day, for three units: that is no flood.
func TestDemandRate(t *testing.T) {
	first := api.BusySKU{SKU: "hat", Rate: 31, Asked: 3}
	seconds := []clusterSecond{{}, {skus: []api.BusySKU{first}}, {skus: []api.BusySKU{{SKU: "hat", Rate: 1, Asked: 3}}}}
	if got := listBusySKUs(seconds)[0].Rate; got != .3 {
		t.Errorf("%v units a second", got)
	}
	seconds[2].skus[0].Asked = 103 // and then comes one, and another leader
	seconds = append(seconds, clusterSecond{skus: []api.BusySKU{{SKU: "hat", Asked: 7}}})
	if got := listBusySKUs(seconds)[0].Rate; got != 10.3 {
		t.Errorf("%v units a second", got)
	}
}

// TestDescribeSaleState covers what is said of a SKU's sale.
func TestDescribeSaleState(t *testing.T) {
	now := time.UnixMilli(1_000_000_000)
	at := func(d time.Duration) api.Time { return api.TimeOf(now.Add(d)) }
	// sale is one of a hundred units, of which so many were left in each second.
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
		"Sale starts in about 5 min":            {api.SKU{Policy: api.Policy{SaleStartsAt: at(5 * time.Minute)}}, nil},
		"Sale ended":                            {api.SKU{Policy: api.Policy{SaleEndsAt: at(0)}}, nil},
		"Out of stock":                          {api.SKU{}, nil},
		"On sale":                               {api.SKU{Sums: api.Sums{OnHand: 100, Available: 75}}, idle},
		"Sold out: a component is out of stock": {api.SKU{Components: []api.Component{{}}}, nil},
		"Sells out in about 15 s":               {api.SKU{Sums: api.Sums{OnHand: 100, Available: 75}}, sale(100, 95, 90, 85, 80, 75)},
		"Sold out after 3 s. 7 reserved units may be released": {api.SKU{Sums: api.Sums{OnHand: 100, Reserved: 7}}, sale(100, 60, 20, 0, 1, 0)},
		"Sold out. 3 reserved units may be released":           {api.SKU{Sums: api.Sums{OnHand: 100, Reserved: 3}}, sale(98, 60, 0)}, // it began five minutes ago
		"Sold out": {api.SKU{Sums: api.Sums{OnHand: 100, Committed: 100}}, sale(50, 0)},
	} {
		if got := describeSaleState(&api.Moment{SKU: &c.sku, Seconds: c.seconds}, now); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

// TestExplainMissingData tells calm from an outage.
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
		{api.Moment{Name: "none"}, &router.Refusal{}, ""},
		{api.Moment{Cluster: api.Cluster{Shards: []api.Shard{led, leaderless}}}, nil, "shard 1 has no leader"},
		{api.Moment{Cluster: api.Cluster{Shards: []api.Shard{led, leaderless, leaderless}}}, late, "2 of 3 shards have no leader"},
		{api.Moment{Cluster: api.Cluster{Shards: []api.Shard{leaderless, leaderless}}}, late, "no shard has a leader"},
		{api.Moment{Cluster: api.Cluster{Shards: []api.Shard{led, {Shard: 1, Idle: true}}}}, late, "the shards did not respond in time"},
		{api.Moment{Cluster: api.Cluster{Shards: []api.Shard{led}}}, late, "the shards did not respond in time"},
		{api.Moment{Seconds: failed}, nil, "reservation requests are failing"},
	} {
		if got := explainMissingData(&c.m, c.err); got != c.want {
			t.Errorf("%q, want %q", got, c.want)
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
	if text := new(Recorder).Since(0); !json.Valid(text) {
		t.Errorf("no samples: %s", text)
	}
}
