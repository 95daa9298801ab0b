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
	"stockade/allocator/ledger"
	"stockade/internal/sleep"
	"stockade/shard/leader/waitqueue"
	"stockade/shard/shardrpc"
	"stockade/tests/harness/ledgertest"
)

// slowCluster delays the linearizable reads of one shard, and records the most calls that were running at once.
type slowCluster struct {
	Cluster
	shard                allocator.ShardID
	delay                time.Duration
	running, mostRunning atomic.Int64
}

func (c *slowCluster) ReadStock(ctx context.Context, r shardrpc.StockRequest) ([]allocator.BucketReport, error) {
	if r.Shard == c.shard && r.Strong {
		c.mostRunning.Store(max(c.mostRunning.Load(), c.running.Add(1)))
		defer c.running.Add(-1)
		sleep.For(ctx, c.delay)
	}
	return c.Cluster.ReadStock(ctx, r)
}

// wrapAtShard0 is an option that sends the reads of shard 0 through c.
func (c *slowCluster) wrapAtShard0(s *simShard, cfg *Config) {
	if s.shard == 0 {
		c.Cluster = cfg.Cluster
		cfg.Cluster = c
	}
}

// placeUnits creates a SKU that has a bucket in every shard, and all its units in one shard.
func (c *simCluster) placeUnits(sku allocator.SKU, holder allocator.ShardID, units allocator.Quantity) {
	anchor := c.anchorOf(sku)
	key := allocator.Key{2}
	copy(key[1:], sku)
	anchor.apply((&allocator.PutSKU{Key: key, SKU: sku, HasOnHand: true, OnHand: units}).AppendTo(nil))
	for _, s := range c.shards {
		out := allocator.TransferOut{SKU: sku, To: s.shard, OpenBucket: true}
		if s.shard == holder {
			out.Quantity = units
		}
		if s != anchor {
			anchor.apply(out.AppendTo(nil))
		}
	}
}

func TestSlowShardDelaysOnlyRejections(t *testing.T) {
	const skus = 40
	slow := &slowCluster{shard: 2, delay: 3 * time.Second}
	runCluster(t, 3, 1, func(t *testing.T, c *simCluster) {
		for i := range skus {
			c.placeUnits(allocator.SKU(fmt.Sprint("sku-", i)), 1, 1)
		}
		<-time.After(time.Second)
		home := c.shards[0]
		for i := range skus {
			began := time.Now()
			result, _ := home.proposeAndWait(t, newReserve(i, allocator.SKU(fmt.Sprint("sku-", i)), 1), time.Minute)
			if took := time.Since(began); result.Code != allocator.CodeOK || took > 2*waitqueue.SlowReadTimeout {
				t.Fatalf("request %d returned %v after %v, want success without waiting for the slow shard", i, result.Code, took)
			}
		}
		for _, timeout := range []time.Duration{100 * time.Millisecond, time.Second} {
			_, response := home.proposeAndWait(t, newReserve(100, "sku-0", 1), timeout)
			if response.Reason != shardrpc.ReasonStockUnreachable || response.Shard != slow.shard {
				t.Errorf("a request with a timeout of %v returned %+v, want the slow shard named as unreachable", timeout, response)
			}
		}
		if result, _ := home.proposeAndWait(t, newReserve(101, "sku-0", 1), time.Minute); result.Code != allocator.CodeInsufficientStock {
			t.Errorf("a request with a long timeout returned %v, want insufficient stock", result.Code)
		}
		if got := slow.mostRunning.Load(); got != 1 {
			t.Errorf("the slow shard had %d calls at once, want 1", got)
		}
	}, slow.wrapAtShard0)
}

// TestHopelessCartsShareReadsAndPullNothing sends many carts at once. Their first line is in another shard, and the
// other two are short in the whole cluster.
func TestHopelessCartsShareReadsAndPullNothing(t *testing.T) {
	var sent traffic
	runCluster(t, 3, 1, func(t *testing.T, c *simCluster) {
		c.placeUnits("a", 1, 5000)
		c.placeUnits("b", 1, 0)
		c.placeUnits("c", 2, 1)
		<-time.After(1100 * time.Millisecond) // The next scan for stock alerts comes after the carts.
		sent.reads.Store(0)
		var responses []<-chan shardrpc.Response
		for n := range 1000 {
			cart := newReserve(n, "a", 2)
			cart.Lines = append(cart.Lines, allocator.Line{SKU: "b", Quantity: 2}, allocator.Line{SKU: "c", Quantity: 2})
			responses = append(responses, c.shards[0].propose(cart, time.Second, 0))
		}
		want := fmt.Sprint([]allocator.Shortage{
			{SKU: "b", Requested: 2, HasBucket: true}, {SKU: "c", Requested: 2, Available: 1, HasBucket: true},
		})
		for _, response := range responses {
			if result := decodeApplied(t, <-response); result.SKU != "b" || fmt.Sprint(result.Shortages) != want {
				t.Fatalf("a cart returned %v for %s with the shortages %v, want b and %s", result.Code, result.SKU, result.Shortages, want)
			}
		}
		if reads, pulls := sent.reads.Load(), sent.pulls.Load(); reads > 2 || pulls > 0 {
			t.Errorf("got %d reads and %d pulls, want at most 2 reads and no pull", reads, pulls)
		}
	}, sent.record)
}

func TestRejectedCartListsShortagesFromSeveralCalls(t *testing.T) {
	runCluster(t, 2, 1, func(t *testing.T, c *simCluster) {
		cart := c.createCart(allocator.MaxLines, 1)
		for i := range cart.Lines {
			cart.Lines[i].Quantity++
		}
		result := decodeApplied(t, <-c.shards[0].propose(cart, time.Minute, 0))
		if len(result.Shortages) != allocator.MaxLines {
			t.Errorf("the cart returned %v with %d shortages, want all %d lines", result.Code, len(result.Shortages), allocator.MaxLines)
		}
	})
}

// TestStockAtTheAnchorNeedsNoRead sells carts of three SKUs that were never distributed. No leader may read all
// shards for the first request for a SKU, which would make a large catalog slow.
func TestStockAtTheAnchorNeedsNoRead(t *testing.T) {
	const carts = 100
	var sent traffic
	runCluster(t, 6, 1, func(t *testing.T, c *simCluster) {
		lines := c.createCart(3*carts, 30).Lines
		random := rand.New(rand.NewPCG(1, 0))
		var buyers sync.WaitGroup
		for n := range carts {
			home := c.shards[random.IntN(len(c.shards))]
			cart := newReserve(n, "", 0)
			cart.Lines = nil
			for _, line := range lines[3*n : 3*n+3] {
				cart.Lines = append(cart.Lines, allocator.Line{SKU: line.SKU, Quantity: 1})
			}
			buyers.Go(func() {
				if result, response := home.proposeAndWait(t, cart, time.Minute); result.Code != allocator.CodeOK {
					t.Errorf("a cart returned reason %v and code %v, want success", response.Reason, result.Code)
				}
			})
		}
		buyers.Wait()
		if reads := sent.reads.Load(); reads > 0 {
			t.Errorf("got %d reads of all shards, want 0", reads)
		}
	}, sent.record)
}

// successorCluster routes reads to a newer leader of the only shard, as the directory does after an election.
type successorCluster struct {
	Cluster
	successor *simShard
}

func (c successorCluster) ReadStock(_ context.Context, r shardrpc.StockRequest) ([]allocator.BucketReport, error) {
	return c.successor.stock(r.SKUs)
}

// TestDeposedLeaderDoesNotRejectAKeyThatItsSuccessorServed retries a successful reservation at a deposed leader. That
// leader has seen neither the restock nor the reservation, and a read correctly shows that the SKU is sold out.
func TestDeposedLeaderDoesNotRejectAKeyThatItsSuccessorServed(t *testing.T) {
	state := ledgertest.New(t, ledger.Config{Shards: 1, Retention: allocator.DefaultRetention, ExpiryPerStamp: 4096})
	successor := &simShard{state: state, nextApply: make(chan struct{})}
	readFromSuccessor := func(_ *simShard, cfg *Config) { cfg.Cluster = successorCluster{cfg.Cluster, successor} }
	runCluster(t, 1, 1, func(t *testing.T, c *simCluster) {
		deposed := c.shards[0]
		create := &allocator.PutSKU{Key: allocator.Key{2}, SKU: "cup", HasOnHand: true}
		restock := &allocator.Restock{Key: allocator.Key{3}, SKU: "cup", Quantity: 1}
		deposed.apply(create.AppendTo(nil))
		for _, command := range []allocator.Command{create, restock, newReserve(1, "cup", 1)} {
			if code := allocator.ResultCode(successor.apply(command.AppendTo(nil)).Result); code != allocator.CodeOK {
				t.Fatalf("expected the successor to apply %T, got %v", command, code)
			}
		}
		if result, response := deposed.proposeAndWait(t, newReserve(1, "cup", 1), time.Second); response.Outcome == shardrpc.Applied {
			t.Errorf("expected no decision from the deposed leader, got %v", result.Code)
		}
	}, readFromSuccessor)
}

// addUnit makes a unit available in one shard, as a cancellation there does. The shard must be the SKU's anchor.
func (s *simShard) addUnit(sku allocator.SKU, n int) {
	s.apply((&allocator.Restock{Key: allocator.Key{3, byte(n)}, SKU: sku, Quantity: 1}).AppendTo(nil))
}

// TestWaitingBuyersGetUnitsOfOtherShards releases units at different moments between two polls.
func TestWaitingBuyersGetUnitsOfOtherShards(t *testing.T) {
	const buyers = 20
	for _, shards := range []int{2, 10} {
		runCluster(t, shards, 1, func(t *testing.T, c *simCluster) {
			var skus []allocator.SKU
			var responses []<-chan shardrpc.Response
			for n := range buyers {
				sku := skuAnchoredAt(1, shards, fmt.Sprint("sku-", n))
				c.placeUnits(sku, 1, 0)
				time.Sleep(37 * time.Millisecond)
				skus = append(skus, sku)
				responses = append(responses, c.shards[0].propose(newReserve(n, sku, 1), time.Hour, time.Minute))
			}
			time.Sleep(time.Second)
			before := c.barrierCount()
			time.Sleep(time.Second)
			if barriers := c.barrierCount() - before; barriers > 0 {
				t.Errorf("with %d shards, a second of waiting cost %d barriers, want 0", shards, barriers)
			}
			for n, response := range responses {
				time.Sleep(time.Duration(n) * 3 * time.Millisecond)
				c.shards[1].addUnit(skus[n], n)
				released := time.Now()
				result := decodeApplied(t, <-response)
				if took := time.Since(released); result.Code != allocator.CodeOK || took > 100*time.Millisecond {
					t.Errorf("with %d shards, buyer %d got %v after %v, want success within 100ms", shards, n, result.Code, took)
				}
			}
		})
	}
}

// TestStalenessOfRejections releases a unit in another shard right after a rejection, whose read the leader retains.
func TestStalenessOfRejections(t *testing.T) {
	sku := skuAnchoredAt(1, 2, "cup")
	runCluster(t, 2, 1, func(t *testing.T, c *simCluster) {
		c.placeUnits(sku, 1, 0)
		time.Sleep(time.Second)
		if result, _ := c.shards[0].proposeAndWait(t, newReserve(1, sku, 1), time.Second); result.Code != allocator.CodeInsufficientStock {
			t.Fatalf("the first request returned %v, want insufficient stock", result.Code)
		}
		c.shards[1].addUnit(sku, 0)
		time.Sleep(50 * time.Millisecond)
		if result, _ := c.shards[0].proposeAndWait(t, newReserve(2, sku, 1), time.Second); result.Code != allocator.CodeOK {
			t.Errorf("a request 50 ms after the release returned %v, want success", result.Code)
		}
	})
}

// TestSoleShardRejectsManySKUsFromOneRead requests a different sold-out SKU every millisecond.
func TestSoleShardRejectsManySKUsFromOneRead(t *testing.T) {
	const skus = 500
	runCluster(t, 1, 1, func(t *testing.T, c *simCluster) {
		cart := c.createCart(skus, 1)
		before := c.barrierCount()
		for n, line := range cart.Lines {
			began := time.Now()
			result, _ := c.shards[0].proposeAndWait(t, newReserve(n, line.SKU, 2), time.Second)
			if result.Code != allocator.CodeInsufficientStock || result.SKU != line.SKU || result.Available != 1 {
				t.Fatalf("request %d returned %+v, want insufficient stock with 1 available unit", n, result)
			}
			if took := time.Since(began); n > 0 && took > 0 {
				t.Fatalf("request %d took %v, want a rejection from memory", n, took)
			}
			time.Sleep(time.Millisecond)
		}
		if barriers := c.barrierCount() - before; barriers > skus/20 {
			t.Errorf("%d rejections cost %d barriers, want at most %d", skus, barriers, skus/20)
		}
	})
}
