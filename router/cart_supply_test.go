package router

import (
	"context"
	"fmt"
	"testing"

	"stockade/allocator"
	"stockade/raftfsm/format"
	"stockade/router/api"
	"stockade/shard/shardrpc"
)

// TestShortagesAreBoundedAndDistinct rejects a cart whose lines share one candidate.
func TestShortagesAreBoundedAndDistinct(t *testing.T) {
	var search cartSearch
	var unfilled []*cartLine
	for i := range allocator.MaxLines {
		unfilled = append(unfilled, new(newCartLine(anyOf(1, fmt.Sprint("a", i), "shared", fmt.Sprint("b", i)))))
	}
	shortages := search.shortagesOfCandidates(unfilled, []allocator.Shortage{{SKU: "other", Requested: 1}})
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
	r := c.routerWithFormat(t, format.Newest)
	lines := make([]cartLine, batches*shardrpc.MaxSKUsPerBucketsRequest)
	for i := range lines {
		lines[i] = newCartLine(api.Line{SKU: fmt.Sprint("sku-", i), Quantity: 1})
	}
	var supply cartSupply
	for range batches {
		ctx, cancel := context.WithCancel(t.Context())
		c.AlterBucketReport = func(*allocator.BucketReport) { cancel() }
		r.readSupply(ctx, lines, &supply)
		cancel()
	}
	if perRead := maxConcurrentSupplyReads * shardrpc.MaxSKUsPerBucketsRequest; len(supply.bySKU) <= perRead {
		t.Errorf("the reads reached %d SKUs, want more than the %d that one read can reach", len(supply.bySKU), perRead)
	}
}

// TestPlainBundleReadsOnlyItsAnchor checks that other shards cannot delay the sale or the rejection of a bundle.
func TestPlainBundleReadsOnlyItsAnchor(t *testing.T) {
	c := newFakeCluster(t, 3)
	r := c.routerWithFormat(t, format.Newest)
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
