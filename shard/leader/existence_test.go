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

// TestNonexistentSKUsCostNoLogEntry floods one shard with SKUs that nobody has.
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
					t.Errorf("%s: %v %v", sku, r, res)
				}
			})
		}
		wg.Wait()
		if after := c.appliedCommands(); after != before {
			t.Errorf("%d log entries for SKUs that do not exist", after-before)
		}
		if res, _ := home.proposeAndWait(t, newReserve(9999, "real", 1), time.Minute); res.Code != allocator.CodeOK {
			t.Errorf("the real one: %v", res.Code)
		}
	})
}

// TestUnreachableAnchorIsNamed: whether the SKU exists can't be known, so
// the answer is neither a sale nor a refusal.
func TestUnreachableAnchorIsNamed(t *testing.T) {
	runCluster(t, 2, 1, func(t *testing.T, c *simCluster) {
		anchor := allocator.Anchor("far", 2)
		c.shards[anchor].setDown(true)
		_, r := c.shards[1-anchor].proposeAndWait(t, newReserve(1, "far", 1), 2*time.Second)
		if r.Outcome != shardrpc.NotApplied || r.Reason != shardrpc.ReasonStockUnreachable || r.Shard != anchor {
			t.Errorf("%+v", r)
		}
	})
}

// blockingAnchors answers when it is let, and notes what it was asked.
type blockingAnchors struct {
	Cluster
	release  chan struct{}
	mu       sync.Mutex
	requests [][]allocator.SKU
}

func (a *blockingAnchors) Exist(_ context.Context, r shardrpc.ExistRequest) ([]bool, error) {
	a.mu.Lock()
	a.requests = append(a.requests, r.SKUs)
	a.mu.Unlock()
	<-a.release
	return make([]bool, len(r.SKUs)), nil
}

func (a *blockingAnchors) requestCount() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return len(a.requests)
}

// TestExistenceChecksAreBatched: one question is under way, and who comes
// meanwhile shares the next; what is known to be absent is not asked for again
// for a second; and the number of those who wait is bounded.
func TestExistenceChecksAreBatched(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		a := &blockingAnchors{release: make(chan struct{})}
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
					t.Errorf("%s: %d", sku, e)
				}
			})
		}
		ask("first") // asked at once
		synctest.Wait()
		for i := range 999 {
			ask(allocator.SKU(fmt.Sprint("sku-", i)))
		}
		ask("sku-0") // twice the same
		a.release <- struct{}{}
		a.release <- struct{}{}
		synctest.Wait()
		if responses != 1001 || a.requestCount() != 2 || len(a.requests[1]) != 999 {
			t.Errorf("%d answers, %d questions", responses, a.requestCount())
		}
		ask("sku-7")
		if synctest.Wait(); responses != 1002 || a.requestCount() != 2 {
			t.Errorf("it was asked again: %d answers, %d questions", responses, a.requestCount())
		}
		<-time.After(absentCacheTTL)
		ask("sku-7")
		if <-time.After(2 * minExistenceInterval); a.requestCount() != 3 {
			t.Error("it was not asked again after a second")
		}
		for i := range maxExistenceWaiters + 10 {
			ask(allocator.SKU(fmt.Sprint("more-", i)))
		}
		if rejected != 10 {
			t.Errorf("%d are refused, not 10", rejected)
		}
		close(a.release)
	})
}

// unresponsiveAnchors never answer.
type unresponsiveAnchors struct{ Cluster }

func (unresponsiveAnchors) Exist(ctx context.Context, r shardrpc.ExistRequest) ([]bool, error) {
	<-ctx.Done()
	return nil, &shardrpc.UnavailableError{Shard: r.Shard}
}

// TestUnresponsiveAnchorIsNamedByTheDeadline: an anchor does not answer, and many wait for it.
// Each is told in its own time, and that nothing was done.
func TestUnresponsiveAnchorIsNamedByTheDeadline(t *testing.T) {
	runCluster(t, 2, 1, func(t *testing.T, c *simCluster) {
		anchor := allocator.Anchor("far", 2)
		home := c.shards[1-anchor]
		c.shards[anchor].setDown(true)
		began := time.Now()
		var wg sync.WaitGroup
		ask := func(n int, sku allocator.SKU, timeout time.Duration) {
			wg.Go(func() {
				_, r := home.proposeAndWait(t, newReserve(n, sku, 1), timeout)
				if r.Outcome != shardrpc.NotApplied || r.Reason != shardrpc.ReasonStockUnreachable || r.Shard != anchor {
					t.Errorf("%s: %+v", sku, r)
				}
				if took := time.Since(began); took > timeout {
					t.Errorf("%s: after %v of %v", sku, took, timeout)
				}
			})
		}
		for n := range 1_000 {
			if sku := allocator.SKU(fmt.Sprint("far-", n)); allocator.Anchor(sku, 2) == anchor {
				ask(n, sku, time.Second)
			}
		}
		ask(20_000, "far", 100*time.Millisecond)
		wg.Wait()
	}, func(_ *simShard, cfg *Config) { cfg.Cluster = unresponsiveAnchors{cfg.Cluster} })
}

// constantAnchors says the same of every SKU.
type constantAnchors struct {
	Cluster
	exist bool
}

func (a constantAnchors) Exist(_ context.Context, r shardrpc.ExistRequest) ([]bool, error) {
	return slices.Repeat([]bool{a.exist}, len(r.SKUs)), nil
}

// TestChecksOfAbsentSKUsAreRateLimited asks for 6,000 SKUs at once. Those that don't exist are
// answered at a bounded rate, those that do as fast as questions go.
func TestChecksOfAbsentSKUsAreRateLimited(t *testing.T) {
	for exist, limit := range map[bool]int{false: absentSKUBurst + 2*absentSKUsPerSecond, true: 6000} {
		simtime.Test(t, func(t *testing.T) {
			checker := newExistenceChecker(t.Context(), 1, constantAnchors{exist: exist})
			var responses atomic.Int64
			for i := range 6000 {
				checker.check(allocator.SKU(fmt.Sprint("sku-", i)), time.Now().Add(time.Hour), func(existenceResult) { responses.Add(1) })
			}
			<-time.After(time.Second)
			if n := int(responses.Load()); n > limit || exist && n != 6000 || n < absentSKUBurst {
				t.Errorf("exist %v: %d answers in a second", exist, n)
			}
			<-time.After(6 * time.Second)
			if n := responses.Load(); n != 6000 {
				t.Errorf("exist %v: %d answers in the end", exist, n)
			}
		})
	}
}
