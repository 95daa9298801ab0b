package waitqueue

import (
	"slices"

	"stockade/allocator"
)

// minUnitsPerShare is the smallest share that is distributed. Smaller shares run out so soon that most reservations
// would have to search all shards, instead of pulling from the anchor.
const minUnitsPerShare = 2

// Distribution is the plan for distributing the stock of one SKU.
type Distribution struct {
	Transfers []allocator.TransferOut
	// NewBuckets counts the transfers to shards that have never exchanged units of the SKU with the anchor.
	NewBuckets int
}

// PlanDistribution plans how the anchor tops up the other shards with a SKU. A shard that has less than half of an
// equal share is topped up to a full share. The anchor keeps its own share and the units that its waiting requests
// claim. If its share does not exceed the SKU's LowAt, it keeps LowAt+1 units instead.
//
// reports has the levels of the shards that responded. It may be stale or incomplete, which only makes the shares less
// even. The plan opens at most maxNewBuckets buckets.
func (s *Scheduler) PlanDistribution(sku allocator.SKU, reports allocator.Cut, now allocator.Millis, maxNewBuckets int) Distribution {
	anchor := s.local.BriefBucketReport(sku)
	if !anchor.HasBucket || !anchor.IsAnchor || !isDistributable(&anchor.Policy, now) {
		return Distribution{}
	}
	unclaimed := max(0, anchor.Available-totalUnits(s.localClaims(sku)))
	others := slices.DeleteFunc(slices.Clone(reports), func(r allocator.BucketReport) bool {
		return r.Shard == s.home || int(r.Shard) >= anchor.ActiveShards
	})
	levels := make([]allocator.Quantity, len(others))
	total := unclaimed
	for i := range others {
		levels[i] = availablePlusIncoming(&others[i], &anchor, others)
		total += levels[i]
	}
	share := total / allocator.Quantity(anchor.ActiveShards)
	if share < minUnitsPerShare {
		return Distribution{}
	}

	var plan Distribution
	// If the anchor's bucket looked low while the whole stock is not, every stock alert scan would read all shards.
	surplus := unclaimed - max(share, anchor.Policy.LowAt+1)
	for i := range others {
		if surplus <= 0 {
			break
		}
		if 2*levels[i] >= share {
			continue
		}
		to := others[i].Shard
		if anchor.FlowWith(to) == (allocator.TransferFlow{}) {
			if plan.NewBuckets >= maxNewBuckets {
				continue
			}
			plan.NewBuckets++
		}
		units := min(share-levels[i], surplus, allocator.MaxQuantity)
		surplus -= units
		plan.Transfers = append(plan.Transfers, allocator.TransferOut{SKU: sku, To: to, Quantity: units})
	}
	return plan
}

// isDistributable reports whether other shards can sell units of a SKU, now or when its sale starts.
func isDistributable(policy *allocator.Policy, now allocator.Millis) bool {
	isForSale := !policy.Paused && !policy.HasSaleEnded(now) && !policy.Deleted
	return isForSale && !hasNoStock(policy) && !policy.KeepsStockAtAnchor()
}

// availablePlusIncoming returns the available units of a shard plus the units in transit to it.
func availablePlusIncoming(shard, anchor *allocator.BucketReport, others allocator.Cut) allocator.Quantity {
	inTransitFrom := func(source *allocator.BucketReport) allocator.Quantity {
		return max(0, source.FlowWith(shard.Shard).Sent-shard.FlowWith(source.Shard).Received)
	}
	level := shard.Available + inTransitFrom(anchor)
	for i := range others {
		level += inTransitFrom(&others[i])
	}
	return level
}

// SKUToDistribute returns the SKU of an encoded command whose success makes sales likely, so that the SKU should be
// distributed. It returns false for all other commands.
func SKUToDistribute(command []byte) (allocator.SKU, bool) {
	switch allocator.CommandKind(command) {
	case allocator.KindPutSKU, allocator.KindSetPaused, allocator.KindRestock, allocator.KindAdjust, allocator.KindInventoryCount:
	default: // Frequent commands, such as confirmations, are not decoded.
		return "", false
	}
	decoded, err := allocator.DecodeCommand(command)
	if err != nil {
		return "", false
	}
	switch c := decoded.(type) {
	case *allocator.PutSKU:
		return c.SKU, !hasNoStock(&c.Policy)
	case *allocator.SetPaused:
		return c.SKU, !c.Paused
	case *allocator.Restock:
		return c.SKU, true
	case *allocator.Adjust:
		return c.SKU, c.Delta > 0
	case *allocator.InventoryCount:
		return c.SKU, true
	}
	return "", false
}
