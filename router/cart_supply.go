package router

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"stockade/allocator"
	"stockade/router/cartplan"
	"stockade/shard/shardrpc"
)

const (
	// maxConcurrentSupplyReads limits the batches of SKUs that one request reads at the same time.
	maxConcurrentSupplyReads = 4

	// maxAnchorReads is the most SKUs that one request reads individually from their anchor shards.
	maxAnchorReads = 32
)

// cartSupply is the supply of a cart, with the state that reading it from the shards needs.
type cartSupply struct {
	cartplan.Supply

	readCounts map[allocator.SKU]int // How often a batched read of each SKU was started.

	// shardTime and salesStopped describe the home shard at its last rejection. They decide which SKUs are on sale,
	// because the router can learn before or after that shard that sales have opened.
	shardTime    allocator.Millis
	salesStopped bool

	// buyer decides which draws have admitted the request. It is nil if the router does not know the buyer.
	buyer *allocator.BuyerHash

	ignoresSaleEnd bool // The request is an exchange within a limit group, which can take units after the sale.

	skipsDownShards bool // The reads do not wait for a shard that is down.
}

// lowerByRejection restricts the supply to what a rejection has revealed.
func (c *cartSupply) lowerByRejection(rejection *Rejection) {
	// The bound is always below the requested units, so that the next plan differs from the rejected one.
	bound := func(requested, available allocator.Quantity) int64 { return int64(max(0, min(available, requested-1))) }
	sku := string(rejection.SKU)
	units := bound(rejection.Requested, rejection.Available)
	switch rejection.Code {
	case allocator.CodeWouldBackorder:
		c.Lower(sku, cartplan.SKUSupply{InStock: units, Available: cartplan.UnlimitedUnits})
	case allocator.CodeInsufficientStock:
		c.Lower(sku, cartplan.SKUSupply{InStock: units, Available: units})
		for _, short := range rejection.Shortages {
			units := bound(short.Requested, short.Available)
			c.Lower(string(short.SKU), cartplan.SKUSupply{InStock: units, Available: units})
		}
	case allocator.CodeSKUPaused:
		c.Lower(sku, cartplan.PausedSupply)
	default:
		c.Lower(sku, cartplan.NoSupply)
	}
}

// readSupply reads the candidates of all lines and the components of the bundles among them, and lowers the supply
// accordingly. A SKU that cannot be read before ctx ends keeps its supply.
func (r *core) readSupply(ctx context.Context, lines []cartplan.Line, supply *cartSupply) {
	listed := make(map[string]bool, len(lines))
	unlistedSKUs := func() (skus []allocator.SKU) {
		add := func(sku string) {
			if !listed[sku] {
				listed[sku] = true
				skus = append(skus, allocator.SKU(sku))
			}
		}
		for i := range lines {
			for _, candidate := range lines[i].Candidates {
				add(candidate)
				for _, part := range supply.Of(candidate).Components {
					add(part.SKU)
				}
			}
		}
		return skus
	}
	r.readSupplyOfSKUs(ctx, unlistedSKUs(), supply)
	r.readSupplyOfSKUs(ctx, unlistedSKUs(), supply) // The components of the bundles that the first read has found.
}

// readSupplyOfSKUs reads SKUs from all shards. It starts with those that were read least often, so that repeated reads
// reach every SKU even if each of them runs out of time. It reorders skus.
func (r *core) readSupplyOfSKUs(ctx context.Context, skus []allocator.SKU, supply *cartSupply) {
	if supply.readCounts == nil {
		supply.readCounts = make(map[allocator.SKU]int, len(skus))
	}
	slices.SortStableFunc(skus, func(a, b allocator.SKU) int {
		return cmp.Compare(supply.readCounts[a], supply.readCounts[b])
	})
	batches := slices.Collect(slices.Chunk(skus, shardrpc.MaxSKUsPerBucketsRequest))
	read := r.readCuts
	if supply.skipsDownShards {
		read = r.readReachableCuts
	}
	var mu sync.Mutex // It guards supply.
	_ = InParallel(maxConcurrentSupplyReads, len(batches), func(i int) error {
		if ctx.Err() != nil {
			return nil
		}
		cuts := read(ctx, batches[i])
		mu.Lock()
		defer mu.Unlock()
		for n, sku := range batches[i] {
			supply.readCounts[sku]++
			supply.Lower(string(sku), supply.inCut(cuts[n].Cut, allocator.AnchorShard(sku, r.anchorShardCount)))
		}
		return nil
	})
}

// readBundles finds out which of the lines are bundles, and lowers the supply accordingly. It asks only their anchor
// shards, so that the outage of another shard causes no delay. More than maxAnchorReads lines are read in batches from
// all shards instead.
func (r *core) readBundles(ctx context.Context, lines []allocator.Line, supply *cartSupply) {
	skus := make([]allocator.SKU, len(lines))
	for i := range lines {
		skus[i] = lines[i].SKU
	}
	if len(skus) > maxAnchorReads {
		r.readSupplyOfSKUs(ctx, skus, supply)
		return
	}
	var mu sync.Mutex // It guards supply.
	_ = InParallel(maxAnchorReads, len(skus), func(i int) error {
		anchor := allocator.AnchorShard(skus[i], r.anchorShardCount)
		if supply.skipsDownShards && r.dispatcher.IsShardDown(anchor) {
			return nil
		}
		reports, err := r.dispatcher.AwaitStock(ctx, shardrpc.StockRequest{Shard: anchor, SKUs: skus[i : i+1], WithPolicies: true})
		if err != nil {
			return err
		}
		mu.Lock()
		defer mu.Unlock()
		supply.Lower(string(skus[i]), supply.inAnchorReport(&reports[0]))
		return nil
	})
}

// inCut returns an upper bound on the supply of a SKU. The cut may be inexact or incomplete.
func (c *cartSupply) inCut(cut allocator.Cut, anchorShard allocator.ShardID) cartplan.SKUSupply {
	anchor := cut.ReportOf(anchorShard)
	if anchor == nil {
		return cartplan.UnlimitedSupply
	}
	s := c.inAnchorReport(anchor)
	if anchor.Policy.Untracked || !cut.IsComplete(len(cut)) {
		return s
	}
	units := int64(max(0, cut.AvailableOrInTransit()))
	s.Paused = min(s.Paused, units)
	if !s.NotForSale {
		s.Available = units
		s.InStock = max(0, units-int64(anchor.NotInWarehouse))
	}
	return s
}

// inAnchorReport returns the upper bound that follows from a SKU's settings alone.
func (c *cartSupply) inAnchorReport(anchor *allocator.BucketReport) cartplan.SKUSupply {
	s := cartplan.UnlimitedSupply
	policy := &anchor.Policy
	hasEnded := policy.HasSaleEnded(c.shardTime) && !c.ignoresSaleEnd
	opensAt := policy.SaleStarts // No buyer has an earlier turn.
	if c.buyer != nil {
		opensAt = policy.OpensFor(c.buyer)
	}
	switch {
	case !anchor.HasBucket || policy.Deleted || c.shardTime < opensAt || hasEnded:
		s = cartplan.NoSupply
	case policy.Paused || c.salesStopped:
		s = cartplan.PausedSupply
	}
	s.Components, _ = ComponentsAndMetadata(anchor)
	return s
}
