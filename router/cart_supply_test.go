package router

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"stockade/allocator"
	"stockade/internal/testutil/simtime"
	"stockade/router/api"
	"stockade/router/cartplan"
	"stockade/shard/shardrpc"
	"stockade/tests/harness/fakeshards"
)

// TestShortagesAreBoundedAndDistinct rejects a cart whose lines share one candidate.
func TestShortagesAreBoundedAndDistinct(t *testing.T) {
	var search cartSearch
	var unfilled []*cartplan.Line
	for i := range allocator.MaxLines {
		unfilled = append(unfilled, new(cartplan.NewLine(anyOf(1, fmt.Sprint("a", i), "shared", fmt.Sprint("b", i)))))
	}
	shortages, _ := search.shortagesOfCandidates(unfilled, []allocator.Shortage{{SKU: "other", Requested: 1}})
	distinct := make(map[allocator.SKU]bool)
	for _, short := range shortages {
		distinct[short.SKU] = true
	}
	if len(shortages) != allocator.MaxLines || len(distinct) != len(shortages) {
		t.Errorf("got %d shortages of %d SKUs, want %d of each", len(shortages), len(distinct), allocator.MaxLines)
	}
}

// TestInterruptedSupplyReadsMakeProgress ends each read of a large cart as soon as its first batches have started.
func TestInterruptedSupplyReadsMakeProgress(t *testing.T) {
	const batches = 3 * maxConcurrentSupplyReads
	c := newFakeCluster(t, 1)
	r := c.router(t)
	lines := make([]cartplan.Line, batches*shardrpc.MaxSKUsPerBucketsRequest)
	for i := range lines {
		lines[i] = cartplan.NewLine(api.Line{SKU: fmt.Sprint("sku-", i), Quantity: 1})
	}
	var supply cartSupply
	for range batches {
		ctx, cancel := context.WithCancel(t.Context())
		c.AlterBucketReport = func(*allocator.BucketReport) { cancel() }
		r.readSupply(ctx, lines, &supply)
		cancel()
	}
	if perRead := maxConcurrentSupplyReads * shardrpc.MaxSKUsPerBucketsRequest; len(supply.readCounts) <= perRead {
		t.Errorf("the reads reached %d SKUs, want more than the %d that one read can reach", len(supply.readCounts), perRead)
	}
}

// TestPlainBundleReadsOnlyItsAnchor checks that other shards cannot delay the sale or the rejection of a bundle.
func TestPlainBundleReadsOnlyItsAnchor(t *testing.T) {
	c := newFakeCluster(t, 3)
	r := c.router(t)
	mustCreateSKU(t, r, "part", 1)
	putBundle(t, r, "set", api.Component{SKU: "part", Quantity: 1})
	for _, want := range []string{"[{part 1}]", "insufficient-stock part"} {
		before := c.BucketReads
		got := linesOrRejection(r.Reserve(t.Context(), cartRequest("", api.Line{SKU: "set", Quantity: 1})))
		if reads := c.BucketReads - before; got != want || reads != 1 {
			t.Errorf("got %s after %d reads, want %s after one read", got, reads, want)
		}
	}
}

// TestUnreadableBundleEndsAtDeadline reserves a bundle at a home shard that knows its policy, while the anchor shard
// with the list of components is down. The home shard rejects every attempt immediately.
func TestUnreadableBundleEndsAtDeadline(t *testing.T) {
	const maxAttempts = 100
	simtime.Test(t, func(t *testing.T) {
		c := newFakeCluster(t, 3)
		r := c.router(t)
		mustCreateSKU(t, r, "part", 100)
		putBundle(t, r, "set", api.Component{SKU: "part", Quantity: 1})
		line := api.Line{SKU: "set", Quantity: 1}
		anchor := allocator.AnchorShard("set", len(c.Ledgers))
		var buyer string
		for i, home := 0, anchor; c.Leader(home) == c.Leader(anchor); i++ {
			buyer = fmt.Sprint("buyer-", i)
			home = mustReserve(t, r, withBuyer(buyer, cartRequest(buyer, line))).Reservation.ID.Shard
		}

		c.SetDown(c.Leader(anchor), true)
		attempts := 0
		c.InjectFaults(func(*shardrpc.Proposal) fakeshards.Fault {
			if attempts++; attempts > maxAttempts {
				return fakeshards.Overload // This ends a search that would otherwise spin.
			}
			return fakeshards.NoFault
		})
		_, err := r.Reserve(t.Context(), withBuyer(buyer, cartRequest("again", line)))
		if _, unavailable := errors.AsType[*Unavailable](err); !unavailable || attempts < 2 || attempts > maxAttempts {
			t.Errorf("got the error %v after %d attempts, want an *Unavailable after 2 to %d", err, attempts, maxAttempts)
		}
	})
}
