package router

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"stockade/allocator"
	"stockade/router/api"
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

// TestLongCommandLeavesTheArena starts a batch with a command that is longer than the memory for all of its commands.
func TestLongCommandLeavesTheArena(t *testing.T) {
	r := newFakeCluster(t, 1).router(t)
	sku := strings.Repeat("a", allocator.MaxSKULen)
	mustCreateSKU(t, r, sku, 2)
	reqs := numberedRequests(sku, 2)
	reqs[0].BuyerID = strings.Repeat("b", allocator.MaxBuyerIDLen)
	reqs[0].Reference = strings.Repeat("r", allocator.MaxReferenceLen)
	outcomes, err := collectOutcomes(t.Context(), r.ReserveBatchAsync, reqs)
	if err != nil {
		t.Fatal(err)
	}
	for i, o := range outcomes {
		if o.Err != nil || o.Reservation.Reference != reqs[i].Reference {
			t.Errorf("item %d returned %+v, want its own reservation", i, o)
		}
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

func TestGroupSharesOnlySmallRejections(t *testing.T) {
	r := newFakeCluster(t, 1).router(t)
	var lines []api.Line
	for i := range 20 {
		sku := fmt.Sprint(strings.Repeat("a", 60), i)
		mustCreateSKU(t, r, sku, 0)
		lines = append(lines, api.Line{SKU: sku, Quantity: 1})
	}
	for count, wantShared := range map[int]bool{2: true, len(lines): false} {
		reqs := make([]api.ReserveBatchItem, 2)
		for i := range reqs {
			reqs[i].IdempotencyKey, reqs[i].Lines = fmt.Sprint(count, "-", i), lines[:count]
		}
		outcomes, _ := collectOutcomes(t.Context(), r.ReserveBatchAsync, reqs)
		first, _ := errors.AsType[*Rejection](outcomes[0].Err)
		second, _ := errors.AsType[*Rejection](outcomes[1].Err)
		if first == nil || second == nil || (first == second) != wantShared {
			t.Errorf("carts of %d lines returned %p and %p, want rejections with shared=%t", count, first, second, wantShared)
		}
	}
}
