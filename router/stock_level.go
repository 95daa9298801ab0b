package router

import (
	"context"
	"time"

	"stockade/allocator"
	"stockade/router/api"
	"stockade/shard/shardrpc"
)

// stockLevel is the sum of a cut, with the settings that decide whether the SKU is on sale. Its size and the cost of
// using it do not depend on the number of shards. It is immutable, and the views of all buyers share it.
type stockLevel struct {
	policy     allocator.Policy // Only the fields that shardrpc.StockRequest.WithPolicies lists may be used.
	components []api.Component  // The components of a bundle.

	// The first two quantities count no unit twice, even if the cut is inexact.
	available            allocator.Quantity
	inWarehouse          allocator.Quantity // The part of availableOrInTransit that needs no backorder.
	availableOrInTransit allocator.Quantity
	reserved             allocator.Quantity
	waitlistEntries      int64

	canProveSellout bool
	asOf            time.Time // The log time before which all changes are included.
}

// stockLevelOf sums up the shards' reports on a SKU. It returns nil if no anchor shard knows the SKU.
func stockLevelOf(cut shardrpc.SKUReadResult, asOf time.Time) *stockLevel {
	anchor := anchorReportIn(cut.Cut)
	if anchor == nil {
		return nil
	}
	countedTwice := unitsCountedTwice(cut.Cut)
	l := &stockLevel{
		policy:               anchor.Policy,
		available:            max(0, cut.Available()-countedTwice),
		availableOrInTransit: cut.AvailableOrInTransit(),
		reserved:             cut.Reserved(),
		canProveSellout:      canProveSellout(cut),
		asOf:                 asOf,
	}
	l.inWarehouse = max(0, l.availableOrInTransit-countedTwice-anchor.NotInWarehouse)
	l.components, _ = ComponentsAndMetadata(anchor)
	for i := range cut.Cut {
		l.waitlistEntries += int64(cut.Cut[i].WaitlistEntries)
	}
	return l
}

// availableSets returns how many sets of the given number of units are available, whether or not the SKU is on sale.
func (l *stockLevel) availableSets(units allocator.Quantity) int64 {
	switch {
	case l == nil:
		return 0
	case l.policy.Untracked:
		return allocator.UntrackedAvailable
	}
	return int64(l.available / units)
}

// stockLevels holds the levels that one request has read. The level of a SKU that does not exist is nil.
type stockLevels map[allocator.SKU]*stockLevel

// levelReader reads the levels of SKUs, and adds them to levels.
type levelReader func(ctx context.Context, skus []allocator.SKU, levels stockLevels) error

// readWithComponents returns the levels of SKUs, and of the components of the bundles among them.
func readWithComponents(ctx context.Context, skus []allocator.SKU, read levelReader) (stockLevels, error) {
	levels := make(stockLevels, len(skus))
	if err := read(ctx, skus, levels); err != nil {
		return nil, err
	}
	return levels, levels.readComponents(ctx, read)
}

// readComponents adds the levels that the bundles need.
func (levels stockLevels) readComponents(ctx context.Context, read levelReader) error {
	var missing []allocator.SKU
	for _, level := range levels {
		if level == nil {
			continue
		}
		for _, c := range level.components {
			sku := allocator.SKU(c.SKU)
			if _, isListed := levels[sku]; !isListed {
				levels[sku] = nil
				missing = append(missing, sku)
			}
		}
	}
	return read(ctx, missing, levels)
}

// readCurrentLevels is a levelReader that sends its own requests to the shards.
func (r *core) readCurrentLevels(ctx context.Context, skus []allocator.SKU, levels stockLevels) error {
	return r.forEachCut(ctx, skus, func(sku allocator.SKU, cut shardrpc.SKUReadResult, asOf time.Time) {
		levels[sku] = stockLevelOf(cut, asOf)
	})
}

// readStrongLevels is a linearizable levelReader. Only its levels take waiting requests into account.
func (r *core) readStrongLevels(ctx context.Context, skus []allocator.SKU, levels stockLevels) error {
	asOf := r.logTime()
	for _, sku := range skus {
		cut, err := r.readExactCut(ctx, sku, true)
		if err != nil {
			return err
		}
		levels[sku] = stockLevelOf(cut, asOf)
	}
	return nil
}
