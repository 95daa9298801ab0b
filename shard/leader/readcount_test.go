package leader

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"stockade/allocator"
	"stockade/shard/leader/waitqueue"
	"stockade/shard/shardrpc"
)

// readCountingCluster counts the reads of all shards.
type readCountingCluster struct {
	Cluster
	reads *atomic.Int64
}

func (l readCountingCluster) ReadReachableStock(ctx context.Context, query shardrpc.StockQuery) []shardrpc.SKUReadResult {
	l.reads.Add(1)
	return l.Cluster.ReadReachableStock(ctx, query)
}

// TestRejectedCartsShareReads rejects many carts at once. The carts share the reads for their other lines.
func TestRejectedCartsShareReads(t *testing.T) {
	var n atomic.Int64
	runCluster(t, 3, 1, func(t *testing.T, c *simCluster) {
		c.createSKU(t, "gone", 1)
		c.createSKU(t, "other", 1)
		n.Store(0)
		needs := []waitqueue.Need{{SKU: "gone", Quantity: 2}, {SKU: "other", Quantity: 2}}
		var carts sync.WaitGroup
		for range 1000 {
			carts.Add(1)
			res := allocator.Result{Code: allocator.CodeInsufficientStock, SKU: "gone", Requested: 2}
			c.shards[0].frontend.rejectOutOfStock(needs, res, time.Now().Add(time.Second), func(shardrpc.Response) { carts.Done() })
		}
		carts.Wait()
	}, func(_ *simShard, cfg *Config) { cfg.Cluster = readCountingCluster{cfg.Cluster, &n} })
	if n.Load() == 0 || n.Load() > 2 {
		t.Errorf("got %d reads of all shards, want 1 or 2", n.Load())
	}
}

// TestStockAtTheAnchorNeedsNoRead sells carts of three random SKUs through all shards. The anchors have enough
// units, so no leader may read all shards, which would make a large catalog slow.
func TestStockAtTheAnchorNeedsNoRead(t *testing.T) {
	const skus, buyers, carts = 200, 8, 20
	var n atomic.Int64
	runCluster(t, 6, 1, func(t *testing.T, c *simCluster) {
		for i := range skus {
			c.createSKU(t, allocator.SKU(fmt.Sprintf("c-%03d", i)), 30)
		}
		var wg sync.WaitGroup
		for b := range buyers {
			wg.Go(func() {
				r := rand.New(rand.NewPCG(uint64(b), 0))
				for i := range carts {
					cmd := newReserve(b*carts+i, "", 1)
					cmd.Lines = nil
					for part := range 3 {
						sku := allocator.SKU(fmt.Sprintf("c-%03d", part*skus/3+r.IntN(skus/3)))
						cmd.Lines = append(cmd.Lines, allocator.Line{SKU: sku, Quantity: 1})
					}
					if res, got := c.shards[r.IntN(6)].proposeAndWait(t, cmd, time.Minute); res.Code != allocator.CodeOK {
						t.Errorf("a cart returned reason %v and code %v, want success", got.Reason, res.Code)
					}
				}
			})
		}
		wg.Wait()
	}, func(_ *simShard, cfg *Config) { cfg.Cluster = readCountingCluster{cfg.Cluster, &n} })
	if n.Load() > 0 {
		t.Errorf("got %d reads of all shards, want 0", n.Load())
	}
}
