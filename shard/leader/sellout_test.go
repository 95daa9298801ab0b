package leader

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"time"

	"stockade/allocator"
	"stockade/internal/sleep"
	"stockade/raftfsm"
	"stockade/shard/leader/waitqueue"
	"stockade/shard/shardrpc"
)

// These tests cover the rejections from views that a leader keeps fresh during a flood of requests.

// flood sends a shard reservations with unused keys.
type flood struct {
	home    *simShard
	lastKey atomic.Int64
}

func newFlood(home *simShard) *flood {
	f := &flood{home: home}
	f.lastKey.Store(1_000_000)
	return f
}

// reserve requests one unit of a SKU.
func (f *flood) reserve(sku allocator.SKU) <-chan shardrpc.Response {
	return f.home.propose(newReserve(int(f.lastKey.Add(1)), sku, 1), time.Second, 0)
}

// keepRequesting requests a SKU every millisecond until ctx ends.
func (f *flood) keepRequesting(ctx context.Context, sku allocator.SKU) {
	for sleep.For(ctx, time.Millisecond) {
		f.reserve(sku)
	}
}

// rejectFromRefreshedView rejects requests for a SKU until it has a view that only the requests for another SKU keep
// fresh. Those requests continue until the test ends.
func (f *flood) rejectFromRefreshedView(t *testing.T, sku allocator.SKU) {
	t.Helper()
	f.home.cluster.placeUnits("other", 0, 0)
	time.Sleep(time.Second)
	go f.keepRequesting(t.Context(), "other")
	for range 20 {
		<-f.reserve(sku)
	}
	time.Sleep(3 * waitqueue.MaxViewAgeToReject)
	response := f.reserve(sku)
	if len(response) == 0 {
		t.Fatal("the request waits, want a rejection from memory")
	}
	if code := decodeApplied(t, <-response).Code; code != allocator.CodeInsufficientStock {
		t.Fatalf("the request returned %v, want insufficient stock", code)
	}
}

// TestSoldOutSKUsShareTheirRefreshes requests 50 SKUs in bursts. The gaps between the bursts of one SKU are often
// longer than a view is valid.
func TestSoldOutSKUsShareTheirRefreshes(t *testing.T) {
	const shards, skus, bursts = 2, 50, 1000
	runCluster(t, shards, 1, func(t *testing.T, c *simCluster) {
		name := func(n int) allocator.SKU { return allocator.SKU(fmt.Sprint("sku-", n)) }
		for n := range skus {
			c.placeUnits(name(n), 0, 0)
		}
		time.Sleep(time.Second)
		requests := newFlood(c.shards[0])
		random := rand.New(rand.NewPCG(1, 0))
		sendBursts := func() (delayed int) {
			for range bursts {
				sku := name(random.IntN(skus))
				if len(requests.reserve(sku)) == 0 {
					delayed++
				}
				for range 9 {
					requests.reserve(sku)
				}
				time.Sleep(time.Millisecond)
			}
			return delayed
		}
		sendBursts()
		before := c.barrierCount()
		if delayed := sendBursts(); delayed > bursts/100 {
			t.Errorf("%d of %d bursts waited for a read, want at most 1%%", delayed, bursts)
		}
		if barriers, limit := c.barrierCount()-before, 45*shards; barriers > limit {
			t.Errorf("a second of rejections cost %d barriers, want at most %d", barriers, limit)
		}
		time.Sleep(waitqueue.MaxViewAgeToReject)
		before = c.barrierCount()
		time.Sleep(time.Second)
		if barriers := c.barrierCount() - before; barriers > 0 {
			t.Errorf("a second without requests cost %d barriers, want 0", barriers)
		}
	})
}

// TestReleasedUnitEndsRejections releases a unit right after a rejection. The request's own shard must sell the unit at
// once, and another shard after 50 ms, which is when a restock is acknowledged.
func TestReleasedUnitEndsRejections(t *testing.T) {
	const ttl = 5 * time.Second
	releases := map[string]func(holder *simShard, reservation allocator.Reservation){
		"restock": func(holder *simShard, r allocator.Reservation) { holder.addUnit(r.Lines[0].SKU, 0) },
		"cancel": func(holder *simShard, r allocator.Reservation) {
			holder.apply((&allocator.Cancel{ID: r.ID}).AppendTo(nil))
		},
		"expiry": func(holder *simShard, r allocator.Reservation) {
			holder.mu.Lock()
			defer holder.mu.Unlock()
			if err := holder.state.BeginBatch(r.Expires + 1); err != nil {
				panic(err)
			}
		},
	}
	for name, release := range releases {
		for _, layout := range []struct {
			shards        int
			holder        allocator.ShardID
			delay         time.Duration
			refreshesFail bool // during the delay
		}{
			{shards: 1},
			{shards: 2},
			{shards: 2, holder: 1, delay: waitqueue.MaxViewAgeToReject},
			{shards: 2, holder: 1, delay: waitqueue.MaxViewAgeToReject, refreshesFail: true},
		} {
			t.Run(fmt.Sprintf("%s %+v", name, layout), func(t *testing.T) {
				runCluster(t, layout.shards, 1, func(t *testing.T, c *simCluster) {
					holder := c.shards[layout.holder]
					sku := skuAnchoredAt(layout.holder, layout.shards, "cup")
					c.placeUnits(sku, layout.holder, 1)
					first := newReserve(1, sku, 1)
					first.TTL = allocator.Millis(ttl.Milliseconds())
					sold, _ := holder.proposeAndWait(t, first, time.Second)
					requests := newFlood(c.shards[0])
					requests.rejectFromRefreshedView(t, sku)

					release(holder, sold.Reservation)
					holder.setDown(layout.refreshesFail)
					time.Sleep(layout.delay)
					holder.setDown(false)
					for _, want := range []allocator.Code{allocator.CodeOK, allocator.CodeInsufficientStock} {
						if code := decodeApplied(t, <-requests.reserve(sku)).Code; code != want {
							t.Errorf("a request %v after the release returned %v, want %v", layout.delay, code, want)
						}
					}
				})
			})
		}
	}
}

// TestUnitInTransitEndsRejections sends a new unit between two other shards, and delays its delivery. No bucket has the
// unit in the meantime.
func TestUnitInTransitEndsRejections(t *testing.T) {
	var blocked atomic.Bool
	blockDeliveries := func(s *simShard, _ *Config) {
		s.intercept = func(item *raftfsm.Item) bool {
			if !blocked.Load() || allocator.CommandKind(item.Command) != allocator.KindTransferIn {
				return false
			}
			item.Complete(raftfsm.Completion{Outcome: shardrpc.NotApplied, Reason: shardrpc.ReasonOverloaded})
			return true
		}
	}
	runCluster(t, 3, 1, func(t *testing.T, c *simCluster) {
		sku := skuAnchoredAt(1, 3, "cup")
		c.placeUnits(sku, 1, 0)
		requests := newFlood(c.shards[0])
		requests.rejectFromRefreshedView(t, sku)

		blocked.Store(true)
		c.shards[1].addUnit(sku, 0)
		c.shards[1].apply((&allocator.TransferOut{SKU: sku, To: 2, Quantity: 1}).AppendTo(nil))
		time.Sleep(waitqueue.MaxViewAgeToReject)
		response := requests.reserve(sku)
		time.Sleep(waitqueue.MaxViewAgeToReject)
		blocked.Store(false)
		if code := decodeApplied(t, <-response).Code; code != allocator.CodeOK {
			t.Errorf("a request during the transfer returned %v, want success", code)
		}
	}, blockDeliveries)
}

// TestRefreshedViewLeavesOtherResultsToTheLog sends requests that have a result with a higher precedence.
func TestRefreshedViewLeavesOtherResultsToTheLog(t *testing.T) {
	for _, shards := range []int{1, 2} {
		runCluster(t, shards, 1, func(t *testing.T, c *simCluster) {
			home := c.shards[0]
			sku := skuAnchoredAt(0, shards, "cup")
			c.placeUnits(sku, 0, 1)
			home.proposeAndWait(t, newReserve(1, sku, 1), time.Second)
			newFlood(home).rejectFromRefreshedView(t, sku)

			home.expectCode(t, newReserve(1, sku, 1), allocator.CodeOK) // a retry
			different := newReserve(1, sku, 1)
			different.Fingerprint++
			home.expectCode(t, different, allocator.CodeKeyReused)
			home.apply((&allocator.SetPaused{SKU: sku, Paused: true}).AppendTo(nil))
			home.expectCode(t, newReserve(2, sku, 1), allocator.CodeSKUPaused)
		})
	}
}

// TestDeposedLeaderStopsRejectingDuringAFlood checks that the reads of a successor do not keep a view fresh.
func TestDeposedLeaderStopsRejectingDuringAFlood(t *testing.T) {
	var deposed atomic.Bool
	runCluster(t, 2, 1, func(t *testing.T, c *simCluster) {
		c.placeUnits("cup", 0, 0)
		requests := newFlood(c.shards[1])
		requests.rejectFromRefreshedView(t, "cup")

		deposed.Store(true)
		time.Sleep(waitqueue.MaxViewAgeToReject)
		if response := <-requests.reserve("cup"); response.Outcome != shardrpc.NotApplied {
			t.Errorf("the deposed leader returned %+v, want no decision", response)
		}
	}, func(_ *simShard, cfg *Config) { cfg.Cluster = succeededCluster{cfg.Cluster, &deposed} })
}
