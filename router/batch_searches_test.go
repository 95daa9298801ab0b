package router

import (
	"fmt"
	"testing"
	"time"

	"stockade/internal/testutil/simtime"
	"stockade/router/api"
)

// TestSearchWaitsForFreeSlots checks that the searches of a batch never exceed their limit together, and that a search
// that gives up keeps no slots.
func TestSearchWaitsForFreeSlots(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		var searches batchSearches
		acquire := func(n int) bool { return searches.acquire(n, time.Now().Add(time.Second)) }
		if !acquire(maxSearchedCandidates-1) || acquire(2) || !acquire(1) {
			t.Error("the slots were not granted exactly up to their limit")
		}
		time.AfterFunc(time.Millisecond, func() { searches.release(2) })
		if !acquire(2) {
			t.Error("a waiting search did not get the released slots")
		}
	})
}

// TestAllItemsOfBatchGetTheirTurn sends a batch whose searches do not all fit at once.
func TestAllItemsOfBatchGetTheirTurn(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		const candidates = 32
		const items = 2 * maxSearchedCandidates / candidates
		c := newFakeCluster(t, 1)
		r := c.routerWithNewestFormat(t)
		var skus []string
		for i := range candidates {
			skus = append(skus, fmt.Sprint("sku-", i))
		}
		c.mustStock(skus[candidates-1], items)
		var batch []api.ReserveBatchItem
		for i := range items {
			batch = append(batch, cartRequest(fmt.Sprint(i), anyOf(1, skus...)))
		}
		outcomes, err := collectOutcomes(t.Context(), r.ReserveBatchAsync, batch)
		if err != nil {
			t.Fatal(err)
		}
		for i := range outcomes {
			if outcomes[i].Err != nil {
				t.Fatalf("item %d returned %v, want a reservation", i, outcomes[i].Err)
			}
		}
	})
}
