package leader

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"stockade/allocator"
	"stockade/internal/testutil/simtime"
	"stockade/shard/shardrpc"
)

// TestNonexistentSKUsCostNoLogEntry floods one shard with requests for SKUs that do not exist.
func TestNonexistentSKUsCostNoLogEntry(t *testing.T) {
	runCluster(t, 4, 1, func(t *testing.T, c *simCluster) {
		c.createSKU(t, "real", 40)
		<-time.After(distributionTime)
		home := c.shards[1]
		before := c.appliedCommands()
		var wg sync.WaitGroup
		for i := range 2000 {
			wg.Go(func() {
				sku := allocator.SKU(fmt.Sprintf("made-up-%d", i))
				res, r := home.proposeAndWait(t, newReserve(i, sku, 1), time.Minute)
				if r.Outcome != shardrpc.Applied || res.Code != allocator.CodeSKUNotFound || res.SKU != sku {
					t.Errorf("a request for %s returned %v with result %v, want SKU not found", sku, r, res)
				}
			})
		}
		wg.Wait()
		if after := c.appliedCommands(); after != before {
			t.Errorf("nonexistent SKUs took %d log entries, want 0", after-before)
		}
		if res, _ := home.proposeAndWait(t, newReserve(9999, "real", 1), time.Minute); res.Code != allocator.CodeOK {
			t.Errorf("a request for an existing SKU returned %v, want success", res.Code)
		}
	})
}

// TestUnreachableAnchorIsNamed checks that a request is neither served nor rejected if the leader cannot find out
// whether its SKU exists.
func TestUnreachableAnchorIsNamed(t *testing.T) {
	runCluster(t, 2, 1, func(t *testing.T, c *simCluster) {
		anchor := allocator.AnchorShard("far", 2)
		c.shards[anchor].setDown(true)
		_, r := c.shards[1-anchor].proposeAndWait(t, newReserve(1, "far", 1), 2*time.Second)
		if r.Outcome != shardrpc.NotApplied || r.Reason != shardrpc.ReasonStockUnreachable || r.Shard != anchor {
			t.Errorf("the request returned %+v, want not applied because shard %d is unreachable", r, anchor)
		}
	})
}

// blockingAnchors records each existence request, and replies that no SKU exists once the test releases it.
type blockingAnchors struct {
	Cluster
	release  chan struct{}
	mu       sync.Mutex
	requests [][]allocator.SKU
}

func (a *blockingAnchors) SKUsExist(_ context.Context, anchor allocator.ShardID, skus []allocator.SKU) ([]bool, error) {
	a.mu.Lock()
	a.requests = append(a.requests, skus)
	a.mu.Unlock()
	<-a.release
	return make([]bool, len(skus)), nil
}

func (a *blockingAnchors) requestCount() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return len(a.requests)
}

// TestExistenceChecksAreBatched checks that only one request to an anchor is in flight, and that checks that arrive
// in the meantime share the next one. It also checks the cache of nonexistent SKUs and the limit on pending checks.
func TestExistenceChecksAreBatched(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		a := &blockingAnchors{Cluster: new(simCluster), release: make(chan struct{})}
		checker := newExistenceChecker(t.Context(), 1, a)
		responses, rejected := 0, 0
		ask := func(sku allocator.SKU) {
			checker.check(sku, time.Now().Add(time.Hour), func(e existenceResult) {
				switch e {
				case skuAbsent:
					responses++
				case existenceOverloaded:
					rejected++
				default:
					t.Errorf("the check of %s returned %d, want absent or overloaded", sku, e)
				}
			})
		}
		ask("first") // This check is sent at once.
		synctest.Wait()
		for i := range 999 {
			ask(allocator.SKU(fmt.Sprint("sku-", i)))
		}
		ask("sku-0") // a duplicate
		a.release <- struct{}{}
		a.release <- struct{}{}
		synctest.Wait()
		if responses != 1001 || a.requestCount() != 2 || len(a.requests[1]) != 999 {
			t.Errorf("got %d results from %d requests, want 1001 from 2 with 999 SKUs in the second", responses, a.requestCount())
		}
		ask("sku-7")
		synctest.Wait()
		if responses != 1002 || a.requestCount() != 2 {
			t.Errorf("after checking a cached SKU, got %d results from %d requests, want 1002 from 2", responses, a.requestCount())
		}
		<-time.After(absentCacheTTL)
		ask("sku-7")
		<-time.After(2 * minExistenceQueryInterval)
		if a.requestCount() != 3 {
			t.Errorf("after the cache entry expired, got %d requests, want 3", a.requestCount())
		}
		for i := range maxExistenceWaiters + 10 {
			ask(allocator.SKU(fmt.Sprint("more-", i)))
		}
		if rejected != 10 {
			t.Errorf("%d checks were rejected as overload, want 10", rejected)
		}
		close(a.release)
	})
}

// unresponsiveAnchors never replies to existence requests.
type unresponsiveAnchors struct{ Cluster }

func (unresponsiveAnchors) SKUsExist(ctx context.Context, anchor allocator.ShardID, skus []allocator.SKU) ([]bool, error) {
	<-ctx.Done()
	return nil, &shardrpc.UnavailableError{Shard: anchor}
}

// TestUnresponsiveAnchorIsNamedByTheDeadline lets many requests wait for an anchor that does not respond. Each must
// be reported as not applied by its own deadline.
func TestUnresponsiveAnchorIsNamedByTheDeadline(t *testing.T) {
	runCluster(t, 2, 1, func(t *testing.T, c *simCluster) {
		anchor := allocator.AnchorShard("far", 2)
		home := c.shards[1-anchor]
		c.shards[anchor].setDown(true)
		began := time.Now()
		var wg sync.WaitGroup
		ask := func(n int, sku allocator.SKU, timeout time.Duration) {
			wg.Go(func() {
				_, r := home.proposeAndWait(t, newReserve(n, sku, 1), timeout)
				if r.Outcome != shardrpc.NotApplied || r.Reason != shardrpc.ReasonStockUnreachable || r.Shard != anchor {
					t.Errorf("the request for %s returned %+v, want not applied because shard %d is unreachable", sku, r, anchor)
				}
				if took := time.Since(began); took > timeout {
					t.Errorf("the request for %s took %v, want at most %v", sku, took, timeout)
				}
			})
		}
		for n := range 1_000 {
			if sku := allocator.SKU(fmt.Sprint("far-", n)); allocator.AnchorShard(sku, 2) == anchor {
				ask(n, sku, time.Second)
			}
		}
		ask(20_000, "far", 100*time.Millisecond)
		wg.Wait()
	}, func(_ *simShard, cfg *Config) { cfg.Cluster = unresponsiveAnchors{cfg.Cluster} })
}

// constantAnchors gives the same reply for every SKU.
type constantAnchors struct {
	Cluster
	exist bool
}

func (a constantAnchors) SKUsExist(_ context.Context, anchor allocator.ShardID, skus []allocator.SKU) ([]bool, error) {
	return slices.Repeat([]bool{a.exist}, len(skus)), nil
}

// TestChecksOfAbsentSKUsAreRateLimited checks 6,000 SKUs at once. The rate limit must apply to nonexistent SKUs
// only.
func TestChecksOfAbsentSKUsAreRateLimited(t *testing.T) {
	for exist, limit := range map[bool]int{false: absentSKUBurst + 2*absentSKUsPerSecond, true: 6000} {
		simtime.Test(t, func(t *testing.T) {
			checker := newExistenceChecker(t.Context(), 1, constantAnchors{Cluster: new(simCluster), exist: exist})
			var responses atomic.Int64
			for i := range 6000 {
				checker.check(allocator.SKU(fmt.Sprint("sku-", i)), time.Now().Add(time.Hour), func(existenceResult) { responses.Add(1) })
			}
			<-time.After(time.Second)
			if n := int(responses.Load()); n > limit || exist && n != 6000 || n < absentSKUBurst {
				t.Errorf("exist=%v: got %d results in the first second, want %d to %d, and all for existing SKUs",
					exist, n, absentSKUBurst, limit)
			}
			<-time.After(6 * time.Second)
			if n := responses.Load(); n != 6000 {
				t.Errorf("exist=%v: got %d results in total, want 6000", exist, n)
			}
		})
	}
}
