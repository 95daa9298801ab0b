package router

import (
	"errors"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"

	"stockade/allocator"
	"stockade/internal/testutil/simtime"
	"stockade/router/api"
	"stockade/shard/shardrpc"
	"stockade/tests/harness/fakeshards"
)

func TestShipSoldLimitsCommandsInFlight(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newFakeCluster(t, 1)
		r := c.router(t)
		const skus = 3 * maxShipSoldInFlight
		for i := range skus {
			mustCreateSKU(t, r, fmt.Sprint("sku-", i), 1)
		}
		pending := 0
		c.InjectFaults(func(*shardrpc.Proposal) fakeshards.Fault {
			pending++
			return fakeshards.HoldProposal
		})
		var requests sync.WaitGroup
		for i := range skus {
			requests.Go(func() {
				if _, err := r.ShipSold(t.Context(), fmt.Sprint("sku-", i), &api.ShipSKURequest{SoldBefore: 1}); err != nil {
					t.Errorf("SKU %d: got %v, want success", i, err)
				}
			})
		}
		synctest.Wait()
		c.InjectFaults(nil)
		if pending != maxShipSoldInFlight {
			t.Errorf("%d commands are pending, want %d", pending, maxShipSoldInFlight)
		}
		c.ApplyHeldProposals()
		requests.Wait()
	})
}

// TestRetryWithFutureCutoff sells units on all shards between the attempts, also on shards that had no bucket at first.
func TestRetryWithFutureCutoff(t *testing.T) {
	const sales, minute = 12, 60_000
	c := newFakeCluster(t, 3)
	r := c.router(t)
	mustCreateSKU(t, r, "mug", 100)
	soon := api.Time(c.LogTime + minute)
	for i, step := range []struct {
		key      string
		cutoff   api.Time
		replayed bool
	}{
		{"k", soon, false},
		{"k", soon, true},
		{"k", soon + 1, false},
		{"other", soon, false},
		{"", soon, false},
		{"", soon, false},
	} {
		for n := range sales {
			id := mustReserve(t, r, singleRequest("mug", 1, fmt.Sprint(i, "-", n))).Reservation.ID
			if _, err := r.Confirm(t.Context(), id); err != nil {
				t.Fatal(err)
			}
			if i == 0 {
				break // One sale leaves a shard without a bucket.
			}
		}
		c.AdvanceTime(1)
		res, _, err := r.ShipSKU(t.Context(), "mug", step.key, &api.ShipSKURequest{SoldBefore: step.cutoff})
		if err != nil || res.Replayed != step.replayed {
			t.Fatalf("step %d returned %+v, %v, want success with Replayed=%t", i, res, err, step.replayed)
		}
		var want int64
		if step.replayed {
			want = sales
		}
		if stock, err := r.Stock(t.Context(), "mug", true); err != nil || stock.TotalLevels().Committed != want {
			t.Errorf("after step %d, the stock is %+v (error %v), want %d unshipped units", i, stock.TotalLevels(), err, want)
		}
	}
}

// TestRetryOfFarCutoffIsReplayed retries a shipment that an earlier release has accepted.
func TestRetryOfFarCutoffIsReplayed(t *testing.T) {
	const farFuture = 4_000_000_000_000
	r := newFakeCluster(t, 3).router(t)
	mustCreateSKU(t, r, "mug", 10)
	first := &allocator.ShipSoldBefore{SKU: "mug", Before: farFuture, Key: r.hasher.sum(domainShipSold, "mug", "old", fmt.Sprint(farFuture))}
	if _, err := r.broadcast(t.Context(), first, r.propose); err != nil {
		t.Fatal(err)
	}
	for key, isRetry := range map[string]bool{"old": true, "new": false, "": false} {
		_, _, err := r.ShipSKU(t.Context(), "mug", key, &api.ShipSKURequest{SoldBefore: farFuture})
		if _, isInvalid := errors.AsType[*Invalid](err); isRetry && err != nil || !isRetry && !isInvalid {
			t.Errorf("the key %q returned %v, want success only for the retry", key, err)
		}
	}
}
