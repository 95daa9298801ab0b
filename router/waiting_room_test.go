package router

import (
	"context"
	"sync"
	"testing"
	"time"

	"stockade/allocator"
	"stockade/internal/testutil/simtime"
	"stockade/router/api"
	"stockade/shard/shardrpc"
)

// TestVisitorAdmission covers the admission response for each state of a sale.
func TestVisitorAdmission(t *testing.T) {
	for _, row := range []struct {
		a     api.Availability
		admit int64
		later bool
	}{
		{api.Availability{Status: api.SaleOn, Available: 7}, 7, true},
		{api.Availability{Status: api.SaleOn, Available: 7, DrawEndsAt: 5, AsOf: 4}, 0, true},
		{api.Availability{Status: api.SaleNotOpen}, 0, true},
		{api.Availability{Status: api.SaleNotOpen, OpensAt: 1, SoldOut: true}, 0, true},
		{api.Availability{Status: api.SalePaused, OpensAt: 1, SoldOut: true}, 0, true},
		{api.Availability{Status: api.SalePaused}, 0, true},
		{api.Availability{Status: api.SaleSoldOut, SoldOut: true, MayReturn: true}, 0, true},
		{api.Availability{Status: api.SaleSoldOut, SoldOut: true}, 0, false},
		{api.Availability{Status: api.SalePaused, SoldOut: true}, 0, false},
		{api.Availability{Status: api.SaleEnded, EndsAt: 5, AsOf: 4}, 0, false},
		{api.Availability{Status: api.SalePaused, EndsAt: 5, AsOf: 4}, 0, true},
		{api.Availability{Status: api.SalePaused, EndsAt: 5, AsOf: 5}, 0, false},
	} {
		if got := toAPIAdmission(&row.a); got.Admit != row.admit || got.MoreLater != row.later {
			t.Errorf("the availability %+v gives %+v, want admit %d and more_later %t", row.a, got, row.admit, row.later)
		}
	}
}

// TestVisitorsShareReadsOfAllocatedUnits checks that the load on the shards does not grow with the number of visitors.
func TestVisitorsShareReadsOfAllocatedUnits(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newFakeCluster(t, 1)
		r := c.router(t)
		r.cutReads.fetch = func(ctx context.Context, skus []allocator.SKU) []shardrpc.SKUReadResult {
			time.Sleep(time.Millisecond)
			return r.readCuts(ctx, skus)
		}
		source := allocator.Cut{{GrantedAllocations: []allocator.TemporaryAllocation{{SKU: "a", Units: 1}, {SKU: "b", Units: 2}}}}
		var visitors sync.WaitGroup
		for range 100 {
			visitors.Go(func() {
				if units, err := r.countReturningUnits(t.Context(), source, 0); units != 3 || err != nil {
					t.Errorf("got %d, %v, want the 3 overdue units", units, err)
				}
			})
		}
		visitors.Wait()
		if limit := maxConcurrentCutBatches + 1; c.BucketReads > limit {
			t.Errorf("the shard was read %d times, want at most %d", c.BucketReads, limit)
		}
	})
}
