package router

import (
	"fmt"
	"sync"
	"testing"
	"testing/synctest"

	"stockade/internal/testutil/fakeshards"
	"stockade/internal/testutil/simtime"
	"stockade/raftfsm/format"
	"stockade/router/api"
	"stockade/shard/shardrpc"
)

func TestShipSoldLimitsCommandsInFlight(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newFakeCluster(t, 1)
		r := c.router(t, func(r *Router) { r.members.Cluster().Format = format.Newest })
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
