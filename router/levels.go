package router

import (
	"math/rand/v2"
	"slices"
	"time"

	"stockade/allocator"
	"stockade/router/api"
	"stockade/shard/levels"
)

// This file contains the two decisions that a router makes from cached stock levels: which shard gets a request
// that any shard may process, and which requests the router rejects immediately. The router never accepts a
// reservation by itself. Only a command in a shard's log can do that.
//
// Both decisions apply only to requests without an idempotency key and without a buyer. A buyer determines the home
// shard. A request with a key may be a retry, and only its home shard has the first result. That shard's leader
// also rejects new requests from memory, so the router would save only one call.

// maxLinesToUseLevels limits the carts that subscribe to levels. A few large carts would otherwise fill the cache, and
// leave no room for the SKUs of a flash sale.
const maxLinesToUseLevels = allocator.MaxLinesFormat5

// Levels is the router's cache of the shards' stock levels. *levels.Table implements it, even if the pointer is
// nil.
type Levels interface {
	// RecordUse records a use of a SKU, so that the cache keeps its levels up to date for a while. It returns false
	// if the SKU is not tracked, because it is rarely used or the cache is full.
	RecordUse(sku allocator.SKU) bool
	// Cut returns the levels of all shards if they are cached. They include every change before asOf.
	Cut(sku allocator.SKU) (cut allocator.Cut, asOf time.Time, ok bool)
	// AvailableUnits returns the number of units that are available or in transit, according to the cached levels.
	AvailableUnits(sku allocator.SKU) (units allocator.Quantity, ok bool)
	// SoldOut reports whether fresh levels prove that fewer than the given units are available or in transit on all
	// shards together.
	SoldOut(sku allocator.SKU, units allocator.Quantity) bool
	// ShardsWithStock returns the shards that have available units, in descending order of units.
	ShardsWithStock(sku allocator.SKU) []levels.ShardStock
}

var _ Levels = (*levels.Table)(nil)

// rejectFromLevels returns a *Rejection if the cached levels prove that stock is insufficient and no other
// rejection could apply. It returns nil to leave the decision to the shard.
func (r *reservationOps) rejectFromLevels(cmd *allocator.Reserve) error {
	soldOut := func(l allocator.Line) bool { return r.levels.SoldOut(l.SKU, l.Quantity) && !r.isUntracked(l.SKU) }
	limited := func(l allocator.Line) bool { return !r.policyAllowsLine(cmd.TTL, &l) }
	if !slices.ContainsFunc(cmd.Lines, soldOut) || slices.ContainsFunc(cmd.Lines, limited) {
		return nil
	}
	shortages := r.shortagesFromLevels(cmd.Lines)
	if len(shortages) == 0 { // Units have become available since the first check.
		return nil
	}
	r.metrics.rejectionsFromCachedLevels.Inc()
	r.subscribeLevels(cmd.Lines)
	rejection := &Rejection{
		Code:      allocator.CodeInsufficientStock,
		SKU:       shortages[0].SKU,
		Requested: shortages[0].Requested,
		Available: shortages[0].Available,
	}
	if len(cmd.Lines) > 1 {
		rejection.Shortages = shortages
	}
	return rejection
}

// shortagesFromLevels returns the lines that have too few units according to the cached levels.
func (r *reservationOps) shortagesFromLevels(lines []allocator.Line) (shortages []allocator.Shortage) {
	for _, l := range lines {
		if units, ok := r.levels.AvailableUnits(l.SKU); ok && units < l.Quantity && !r.isUntracked(l.SKU) {
			shortages = append(shortages, allocator.Shortage{SKU: l.SKU, Requested: l.Quantity, Available: max(0, units)})
		}
	}
	return shortages
}

// policyAllowsLine reports whether the cached policy allows a line, so that only insufficient stock could reject
// it. A wrong clock can change the reason of a rejection, but never rejects a possible sale.
func (r *reservationOps) policyAllowsLine(ttl allocator.Millis, l *allocator.Line) bool {
	p := r.cachedPolicy(l.SKU)
	if p == nil {
		return false
	}
	return saleStatus(p, allocator.Millis(r.logTime().UnixMilli())) == api.SaleOn &&
		!p.RequirePurchaseToken && !p.BuyerRequired && !p.IsBundle &&
		(p.MaxPerReservation == 0 || l.Quantity <= p.MaxPerReservation) &&
		(p.MaxTTL == 0 || ttl <= p.MaxTTL)
}

// isUntracked reports whether the cached policy shows that a SKU never sells out, although its levels have no units.
func (r *reservationOps) isUntracked(sku allocator.SKU) bool {
	p := r.cachedPolicy(sku)
	return p != nil && p.Untracked
}

// cachedPolicy returns the policy in the cached levels of a SKU's anchor shard, or nil if there is none.
func (r *reservationOps) cachedPolicy(sku allocator.SKU) *allocator.Policy {
	cut, _, ok := r.levels.Cut(sku)
	anchor := int(allocator.AnchorShard(sku, r.anchorShardCount))
	if !ok || anchor >= len(cut) || !cut[anchor].HasBucket {
		return nil
	}
	return &cut[anchor].Policy
}

// cachedLevelsWouldHelp reports whether cached levels could have helped to reject or to route a request that ended with
// the given code. It returns false for SKUs that do not exist, because clients can invent any number of them.
func (r *core) cachedLevelsWouldHelp(code allocator.Code) bool {
	switch code {
	case allocator.CodeSKUNotFound, allocator.CodeNoBucket:
		return false
	case allocator.CodeInsufficientStock:
		return true
	}
	return r.activeShardCount() > 1
}

// subscribeLevels keeps the cached levels of the lines' SKUs up to date.
func (r *core) subscribeLevels(lines []allocator.Line) {
	for i := range lines {
		r.levels.RecordUse(lines[i].SKU)
	}
}

// ampleStockThreshold is the stock from which requests are spread evenly over the shards. Routing by stock would
// send them all to the anchor shard, which receives new stock.
const ampleStockThreshold = 10_000

// pickShardByStock chooses a shard for a request that any shard may process. The choice is random, weighted by each
// shard's stock of the cart's scarcest SKU, so that few of the last units need a transfer. It returns false if no
// levels are cached or stock is ample.
func (r *reservationOps) pickShardByStock(lines []allocator.Line) (allocator.ShardID, bool) {
	var stocked []levels.ShardStock
	var need, scarcest allocator.Quantity
	for i := range lines {
		all := r.levels.ShardsWithStock(lines[i].SKU)
		if sum := sumStock(all); sum > 0 && (stocked == nil || sum < scarcest) {
			stocked = all
			need = lines[i].Quantity
			scarcest = sum
		}
	}
	if stocked == nil || scarcest >= ampleStockThreshold {
		return 0, false
	}
	enough := 0 // The list is sorted, so shards with enough units come first.
	for enough < len(stocked) && stocked[enough].Available >= need {
		enough++
	}
	if enough > 0 {
		stocked = stocked[:enough]
	}
	return shardWithNthUnit(stocked, rand.N(sumStock(stocked))), true
}

// shardWithNthUnit numbers the available units of all shards from 0, and returns the shard that has the given unit.
func shardWithNthUnit(stocked []levels.ShardStock, unit allocator.Quantity) allocator.ShardID {
	for _, s := range stocked {
		unit -= s.Available
		if unit < 0 {
			return s.Shard
		}
	}
	return stocked[0].Shard
}

func sumStock(stocked []levels.ShardStock) (sum allocator.Quantity) {
	for _, s := range stocked {
		sum += s.Available
	}
	return sum
}
