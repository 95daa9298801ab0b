package router

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"stockade/allocator"
	"stockade/internal/testutil/simtime"
	"stockade/router/api"
	"stockade/shard/shardrpc"
	"stockade/tests/harness/fakeshards"
)

// numberedRequests returns requests for one unit, whose keys and references are their indexes.
func numberedRequests(sku string, count int) (reqs []api.ReserveBatchItem) {
	for i := range count {
		req := singleRequest(sku, 1, fmt.Sprint(i))
		req.Reference = req.IdempotencyKey
		reqs = append(reqs, req)
	}
	return reqs
}

func TestBatchNeedsOneProposalPerShard(t *testing.T) {
	const items = 300
	for name, tc := range map[string]struct {
		shards    int
		change    func(middle *api.ReserveBatchItem)
		proposals int64
	}{
		"one shard":             {1, func(*api.ReserveBatchItem) {}, 1},
		"four shards":           {4, func(*api.ReserveBatchItem) {}, 4},
		"a long command":        {1, func(r *api.ReserveBatchItem) { r.BuyerID = fmt.Sprintf("%0128d", 1) }, 1},
		"an item that may wait": {1, func(r *api.ReserveBatchItem) { r.WaitMS = 100 }, 3},
		"an item without a key": {1, func(r *api.ReserveBatchItem) { r.IdempotencyKey = "" }, 3},
	} {
		t.Run(name, func(t *testing.T) {
			c := newFakeCluster(t, tc.shards)
			r := c.router(t)
			mustCreateSKU(t, r, "a", items)
			reqs := numberedRequests("a", items)
			tc.change(&reqs[items/2])
			before := c.Proposals.Load()
			outcomes, err := collectOutcomes(t.Context(), r.ReserveBatchAsync, reqs)
			if got := c.Proposals.Load() - before; err != nil || got != tc.proposals {
				t.Fatalf("the batch took %d proposals and returned %v, want %d proposals", got, err, tc.proposals)
			}
			for i, o := range outcomes {
				if o.Err != nil || o.Reservation.Reference != reqs[i].Reference {
					t.Errorf("item %d returned %+v, want its own reservation", i, o)
				}
			}
		})
	}
}

// TestGroupAfterSellout repeats a batch that has sold the last units, with a different body for one of its keys.
func TestGroupAfterSellout(t *testing.T) {
	r := newFakeCluster(t, 1).router(t)
	mustCreateSKU(t, r, "a", 2)
	reqs := numberedRequests("a", 5)
	reqs[3].Quantity = 7
	first, _ := collectOutcomes(t.Context(), r.ReserveBatchAsync, reqs)
	reqs[0].Reference = "other"
	again, _ := collectOutcomes(t.Context(), r.ReserveBatchAsync, reqs)

	if !isRejectedWith(again[0].Err, allocator.CodeKeyReused) {
		t.Errorf("the changed item returned %v, want CodeKeyReused", again[0].Err)
	}
	if o := again[1]; o.Err != nil || !o.Replayed || o.Reservation.ID != first[1].Reservation.ID {
		t.Errorf("the retry returned %+v, want a replay of %+v", o, first[1])
	}
	for i := 2; i < len(reqs); i++ {
		rejection, ok := errors.AsType[*Rejection](again[i].Err)
		if !ok || rejection.Code != allocator.CodeInsufficientStock || int64(rejection.Requested) != reqs[i].Quantity {
			t.Errorf("item %d returned %v, want too little stock for its %d units", i, again[i].Err, reqs[i].Quantity)
		}
	}
}

func TestAbandonedGroupIsNotRetried(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newFakeCluster(t, 1)
		r := c.router(t)
		mustCreateSKU(t, r, "a", 10)
		c.InjectFaults(func(*shardrpc.Proposal) fakeshards.Fault { return fakeshards.LostRequest })
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		outcomes, _ := collectOutcomes(ctx, r.ReserveBatchAsync, numberedRequests("a", 10))
		synctest.Wait()
		c.InjectFaults(func(*shardrpc.Proposal) fakeshards.Fault { return fakeshards.NoFault })
		time.Sleep(2 * shardrpc.DefaultTimeout)
		for i, o := range outcomes {
			if _, ok := errors.AsType[*UnknownOutcome](o.Err); !ok {
				t.Errorf("item %d returned %v, want an unknown outcome", i, o.Err)
			}
		}
		if units := c.TotalReservedUnits("a"); units != 0 {
			t.Errorf("%d units are reserved, want none", units)
		}
	})
}
