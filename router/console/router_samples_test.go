package console

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"stockade/internal/testutil/simtime"
	"stockade/shard/shardrpc"
)

// receivingNode is a node that passes the samples of routers to a function.
type receivingNode struct {
	fakeNode
	receive func(node *Recorder, samples []byte) error
}

func (n receivingNode) AddConsoleSamples(_ context.Context, samples []byte) error {
	return n.receive(n.Recorder, samples)
}

// startIdleNodes starts the recorders of three nodes that get no reservation requests.
func startIdleNodes(t *testing.T, receive func(*Recorder, []byte) error) func() map[shardrpc.NodeID]shardrpc.Node {
	t.Helper()
	recorders := map[shardrpc.NodeID]*Recorder{"a": {}, "b": {}, "c": {}}
	for _, recorder := range recorders {
		go recorder.Run(new(fakeCounters).source(), t.Context().Done())
	}
	return func() map[shardrpc.NodeID]shardrpc.Node {
		nodes := make(map[shardrpc.NodeID]shardrpc.Node)
		for id, recorder := range recorders {
			nodes[id] = receivingNode{fakeNode{Recorder: recorder}, receive}
		}
		return nodes
	}
}

// startRouter starts the recorder of a standalone router.
func startRouter(t *testing.T, id string, nodes func() map[shardrpc.NodeID]shardrpc.Node) (*Recorder, *fakeCounters) {
	t.Helper()
	counters := &fakeCounters{durations: make(LatencyHistogram)}
	source := counters.source()
	source.Router = id
	source.BusySKUs = nil
	recorder := new(Recorder)
	go recorder.Run(source, t.Context().Done())
	go recorder.SendToNodes(nodes, t.Context().Done())
	return recorder, counters
}

// countReserved refreshes an Aggregator, and returns the successful reservations of all its seconds.
func countReserved(t *testing.T, agg *Aggregator) uint64 {
	t.Helper()
	return watchReserved(t, agg, 1)
}

// watchReserved merges the updates of one viewer, as a chart does, and returns the successful reservations.
func watchReserved(t *testing.T, agg *Aggregator, updates int) (total uint64) {
	t.Helper()
	var viewer ViewerState
	bySecond := make(map[int64]uint64)
	for range updates {
		update, err := agg.NextUpdate(t.Context(), new(fakeRouter), "", &viewer)
		if err != nil {
			t.Error(err)
			return 0
		}
		for _, second := range update.Seconds {
			bySecond[second.At] = second.Reserved
		}
	}
	for _, reserved := range bySecond {
		total += reserved
	}
	return total
}

func TestEveryConsoleCountsEachRouterOnce(t *testing.T) {
	errFailed := errors.New("the request failed")
	// Each case handles the requests of the first five seconds.
	for name, receive := range map[string]func(*Recorder, []byte) error{
		"no fault":      (*Recorder).AddRouterSamples,
		"lost requests": func(*Recorder, []byte) error { return errFailed },
		"lost responses": func(node *Recorder, samples []byte) error {
			return errors.Join(node.AddRouterSamples(samples), errFailed)
		},
		"arrival after the query": func(node *Recorder, samples []byte) error {
			time.Sleep(700 * time.Millisecond)
			return node.AddRouterSamples(samples)
		},
	} {
		t.Run(name, func(t *testing.T) {
			simtime.Test(t, func(t *testing.T) {
				start := time.Now()
				nodes := startIdleNodes(t, func(node *Recorder, samples []byte) error {
					if time.Since(start) < 5*time.Second {
						return receive(node, samples)
					}
					return node.AddRouterSamples(samples)
				})
				firstRouter, first := startRouter(t, "first", nodes)
				_, second := startRouter(t, "second", nodes)
				consoles := map[string]*Aggregator{"a node": {Nodes: nodes}, "a router": {Nodes: nodes, LocalRecorder: firstRouter}}
				time.Sleep(time.Second / 2)
				var viewers sync.WaitGroup
				for process, agg := range consoles {
					viewers.Go(func() {
						if got := watchReserved(t, agg, 12); got != 160 {
							t.Errorf("the open console of %s counts %d reservations, want 160", process, got)
						}
					})
				}
				for range 8 {
					first.sell(0)
					second.sell(0)
					time.Sleep(time.Second)
				}
				viewers.Wait()
				if got := countReserved(t, &Aggregator{Nodes: nodes}); got != 160 {
					t.Errorf("a console that is opened later counts %d reservations, want 160", got)
				}
			})
		})
	}
}

func TestRouterResendsTheSamplesOfAFailedNode(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		const seconds = 2 * maxSamplesPerSend
		failsAt := time.Now().Add(seconds * time.Second)
		var firstNode *Recorder
		nodes := startIdleNodes(t, func(node *Recorder, samples []byte) error {
			if firstNode == nil {
				firstNode = node
			}
			if node != firstNode || time.Now().Before(failsAt) {
				return node.AddRouterSamples(samples)
			}
			node.mu.Lock()
			defer node.mu.Unlock()
			node.routerSamples = nil
			return errors.New("the node has restarted")
		})
		_, counters := startRouter(t, "router", nodes)
		time.Sleep(time.Second / 2)
		for range seconds {
			counters.sell(0)
			time.Sleep(time.Second)
		}
		time.Sleep(5 * time.Second)
		if got := countReserved(t, &Aggregator{Nodes: nodes}); got != 10*seconds {
			t.Errorf("the console counts %d reservations, want %d", got, 10*seconds)
		}
	})
}

func TestIdleRouterSendsNoSamples(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		var requests atomic.Int64
		_, counters := startRouter(t, "router", startIdleNodes(t, func(*Recorder, []byte) error {
			requests.Add(1)
			return nil
		}))
		time.Sleep(time.Second / 2)
		counters.sell(0)
		time.Sleep(time.Minute)
		if got := requests.Load(); got != 1 {
			t.Errorf("one busy second in a minute caused %d requests, want 1", got)
		}
	})
}

// TestSampleOfFastRouterWaitsForItsSecond matters because the busy SKUs come from the newest seconds.
func TestSampleOfFastRouterWaitsForItsSecond(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		nodes := startIdleNodes(t, (*Recorder).AddRouterSamples)
		agg := &Aggregator{Nodes: nodes}
		early := Sample{At: time.Now().Unix() + 10, Router: "fast", Requests: ReserveOutcomes{Reserved: 1}}
		if err := nodes()["a"].AddConsoleSamples(t.Context(), encodeSamples([]Sample{early})); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second / 2)
		for _, want := range []uint64{0, 1} {
			time.Sleep(6 * time.Second)
			if got := countReserved(t, agg); got != want {
				t.Errorf("%d seconds after the sample's time, the console counts %d reservations, want %d", time.Now().Unix()-early.At, got, want)
			}
		}
	})
}
