package console

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"stockade/allocator"
	"stockade/internal/testutil/simtime"
	"stockade/router"
	"stockade/router/api"
	"stockade/shard/shardrpc"
)

const (
	// rankingTimePerSKU is the virtual time that a sellingNode needs to rank one SKU.
	rankingTimePerSKU = 500 * time.Nanosecond
	// unitsPerSecond is the demand for each SKU of a sellingNode.
	unitsPerSecond = 20
)

// sellingNode is a node on which a catalog sells. It counts the work that its recorder causes.
type sellingNode struct {
	watch  *Aggregator
	ranked atomic.Int64 // SKUs, summed over all rankings.
	reads  atomic.Int64
}

// startSellingNode starts a recorder, and returns in the middle of a second.
func startSellingNode(t *testing.T, skus int) *sellingNode {
	t.Helper()
	names := make([]allocator.SKU, skus)
	for i := range names {
		names[i] = allocator.SKU(fmt.Sprint("sku-", i))
	}
	recorder := new(Recorder)
	node := &sellingNode{watch: &Aggregator{Nodes: func() map[shardrpc.NodeID]shardrpc.Node {
		return map[shardrpc.NodeID]shardrpc.Node{"a": fakeNode{Recorder: recorder}}
	}}}
	start := time.Now()
	source := new(fakeCounters).source()
	source.BusySKUs = func() []allocator.SKU {
		node.ranked.Add(int64(skus))
		time.Sleep(time.Duration(skus) * rankingTimePerSKU)
		return names
	}
	source.Stock = func(ctx context.Context, sku string, strong bool) (router.Stock, error) {
		node.reads.Add(1)
		stock, err := new(fakeRouter).Stock(ctx, sku, strong)
		stock.Cut[0].DemandRate = 0
		stock.Cut[1].DemandRate = unitsPerSecond
		stock.Cut[1].RequestedUnits = unitsPerSecond * int64(time.Since(start)/time.Second)
		return stock, err
	}
	go recorder.Run(source, t.Context().Done())
	time.Sleep(time.Second / 2)
	return node
}

// expectLittleWork checks the work of the next ten minutes against bounds that do not depend on the catalog.
func (n *sellingNode) expectLittleWork(t *testing.T) {
	t.Helper()
	const seconds = 600
	n.ranked.Store(0)
	n.reads.Store(0)
	time.Sleep(seconds * time.Second)
	if ranked := n.ranked.Load() / seconds; ranked > 2500 {
		t.Errorf("expected at most 2500 SKUs to be ranked per second, got %d", ranked)
	}
	if reads := n.reads.Load() / seconds; reads > 2 {
		t.Errorf("expected at most 2 stock reads per second, got %d", reads)
	}
}

func TestSamplingIsCheapWhileNoConsoleIsOpen(t *testing.T) {
	for _, skus := range []int{100, 20_000, 200_000} {
		t.Run(fmt.Sprint(skus, " SKUs"), func(t *testing.T) {
			simtime.Test(t, func(t *testing.T) {
				node := startSellingNode(t, skus)
				node.expectLittleWork(t)

				node.watch.BusySKUs(t.Context(), new(fakeRouter)) // A console is opened, and closed again.
				time.Sleep(time.Minute)
				node.expectLittleWork(t)
			})
		})
	}
}

func TestOpenedConsoleShowsDataImmediately(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		node := startSellingNode(t, 20_000)
		time.Sleep(95 * time.Second)
		last := new(ViewerState)
		for update := range 90 {
			moment, err := node.watch.NextUpdate(t.Context(), new(fakeRouter), "", last)
			if err != nil {
				t.Fatal(err)
			}
			if len(moment.Busy) != maxSampledSKUs {
				t.Fatalf("update %d: expected %d busy SKUs, got %d", update, maxSampledSKUs, len(moment.Busy))
			}
			for _, sku := range moment.Busy {
				if sku.Rate != unitsPerSecond {
					t.Fatalf("update %d: expected a rate of %d for %s, got %v", update, unitsPerSecond, sku.SKU, sku.Rate)
				}
			}
			if update == 0 && (len(moment.Seconds) != 95 || slices.ContainsFunc(moment.Seconds, lacksStock)) {
				t.Fatalf("expected the stock of the busiest SKU in each of the past 95 seconds, got %+v", moment.Seconds)
			}
		}
	})
}

func lacksStock(second api.Second) bool { return second.Stock == nil }
