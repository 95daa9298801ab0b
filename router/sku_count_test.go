package router

import (
	"fmt"
	"testing"

	"stockade/internal/testutil/simtime"
	"stockade/router/api"
	"stockade/shard/shardrpc"
)

// TestCountBySoldOut checks the counts, and that the router reads only the SKUs that their anchor shard cannot decide.
func TestCountBySoldOut(t *testing.T) {
	// Each of three anchor shards has more than one page of sold-out SKUs.
	const inStock, soldOut, bundles = 20, 3*shardrpc.MaxSKUsPerListOrLookup + 300, 2
	for _, test := range []struct {
		name    string
		shards  int
		maxRows int
	}{
		{"one shard", 1, bundles},
		{"three shards", 3, soldOut + bundles},
	} {
		t.Run(test.name, func(t *testing.T) {
			simtime.Test(t, func(t *testing.T) {
				c := newFakeCluster(t, test.shards)
				r := c.router(t)
				for i := range inStock {
					mustCreateSKU(t, r, fmt.Sprint("full-", i), 30)
				}
				for i := range soldOut {
					mustCreateSKU(t, r, fmt.Sprint("empty-", i), 0)
				}
				for _, part := range []string{"full-0", "empty-0"} {
					mustCreateSKU(t, r, "bundle-of-"+part, 0, func(req *api.PatchSKURequest) {
						req.Components = []api.Component{{SKU: part, Quantity: 2}}
					})
				}
				expectCount := func(filter shardrpc.SKUFilter, want int) {
					c.ListedSKUs = 0
					got, err := r.CountSKUs(t.Context(), SKUSelection{SKUFilter: filter})
					if got != want || err != nil || c.ListedSKUs > test.maxRows {
						t.Errorf("the count with %+v is %d (error %v) after %d rows, want %d after at most %d rows",
							filter, got, err, c.ListedSKUs, want, test.maxRows)
					}
				}
				expectCount(shardrpc.SKUFilter{ExcludedFlags: shardrpc.FlagSoldOut}, inStock+1)
				expectCount(shardrpc.SKUFilter{RequiredFlags: shardrpc.FlagSoldOut}, soldOut+1)
			})
		})
	}
}
