package router

import (
	"math/rand/v2"
	"slices"
	"time"

	"stockade/allocator"
	"stockade/router/api"
	"stockade/shard/levels"
)

// Decisions that a router makes from levels, without asking a shard: where to
// send a request that any shard may decide, and which requests to refuse at
// once. Only the log decides about sales.
//
// Both are only for requests without key and buyer. A buyer determines the home
// shard. A request with a key may be a retry, and only its home shard has the
// first answer. The leader there refuses new ones from memory too, so that the
// router would save only a call.

// Levels is what a router knows of the shards without asking them. *levels.Table
// implements it, also when nil.
type Levels interface {
	// Want keeps the levels of a SKU fresh for a while; false if there is no
	// room.
	Want(sku allocator.SKU) bool
	// Cut returns the levels of all shards if they are known, and the time up to
	// which they include everything.
	Cut(sku allocator.SKU) (cut allocator.Cut, asOf time.Time, ok bool)
	// Left is how many units are for sale or in transit, by the same levels.
	Left(sku allocator.SKU) (units allocator.Quantity, ok bool)
	// SoldOut reports whether fresh levels prove that all shards together have
	// fewer units for sale or in transit.
	SoldOut(sku allocator.SKU, units allocator.Quantity) bool
	// Stocked lists the shards with units for sale, the richest first.
	Stocked(sku allocator.SKU) []levels.ShardStock
}

var _ Levels = (*levels.Table)(nil)

// refuseByLevels refuses a request if levels prove a lack of units and no other
// reason could apply; nil leaves the decision to the shard.
func (r *reservations) refuseByLevels(cmd *allocator.Reserve) error {
	soldOut := func(l allocator.Line) bool { return r.levels.SoldOut(l.SKU, l.Quantity) }
	limited := func(l allocator.Line) bool { return !r.onlyStockMatters(cmd.TTL, &l) }
	if !slices.ContainsFunc(cmd.Lines, soldOut) || slices.ContainsFunc(cmd.Lines, limited) {
		return nil
	}
	short := r.lacking(cmd.Lines)
	if len(short) == 0 { // some have come back
		return nil
	}
	r.metrics.edge.Inc()
	r.want(cmd.Lines)
	refusal := &Refusal{Code: allocator.CodeInsufficientStock, SKU: short[0].SKU, Requested: short[0].Requested, Available: short[0].Available}
	if len(cmd.Lines) > 1 {
		refusal.Shortages = short
	}
	return refusal
}

// lacking lists the lines for which there are too few units by the levels.
func (r *reservations) lacking(lines []allocator.Line) (short []allocator.Shortage) {
	for _, l := range lines {
		if units, ok := r.levels.Left(l.SKU); ok && units < l.Quantity {
			short = append(short, allocator.Shortage{SKU: l.SKU, Requested: l.Quantity, Available: max(0, units)})
		}
	}
	return short
}

// onlyStockMatters reports whether the anchor's policy allows a line, so that only
// a lack of stock could refuse it. A wrong clock may change the reason of a
// refusal, but never refuse a possible sale.
func (r *reservations) onlyStockMatters(ttl allocator.Millis, l *allocator.Line) bool {
	cut, _, ok := r.levels.Cut(l.SKU)
	if !ok {
		return false
	}
	anchor := int(allocator.Anchor(l.SKU, r.inUse))
	if anchor >= len(cut) || !cut[anchor].Known {
		return false
	}
	p := &cut[anchor].Policy
	return saleStatus(p, allocator.Millis(r.now().UnixMilli())) == api.SaleOn && !p.RequireToken && !p.BuyerRequired && !p.Composed &&
		(p.MaxPerReservation == 0 || l.Quantity <= p.MaxPerReservation) &&
		(p.MaxTTL == 0 || ttl <= p.MaxTTL)
}

// helped reports whether levels could have decided a request that got this answer: to refuse it, or to choose among
// several shards. Those of SKUs that don't exist are not wanted, because clients can invent any number.
func (r *core) helped(by allocator.Code) bool {
	switch by {
	case allocator.CodeSKUNotFound, allocator.CodeSKUUnknown:
		return false
	case allocator.CodeInsufficientStock:
		return true
	}
	return r.selling() > 1
}

// want keeps the levels of all lines' SKUs fresh.
func (r *core) want(lines []allocator.Line) {
	for i := range lines {
		r.levels.Want(lines[i].SKU)
	}
}

// ample is the stock from which requests go to all shards alike. By stock they would all go to the anchor, which has it.
const ample = 10_000

// richHome picks a shard for a request that any may decide, at random by the
// stock of its scarcest SKU, so that few of the last units have to move. False
// if nothing is known, or there are ample units.
func (r *reservations) richHome(lines []allocator.Line) (allocator.ShardID, bool) {
	var stocked []levels.ShardStock
	var need, least allocator.Quantity
	for i := range lines {
		all := r.levels.Stocked(lines[i].SKU)
		if sum := sumStock(all); sum > 0 && (stocked == nil || sum < least) {
			stocked, need, least = all, lines[i].Quantity, sum
		}
	}
	if stocked == nil || least >= ample {
		return 0, false
	}
	enough := 0 // shards with enough units come first
	for enough < len(stocked) && stocked[enough].Available >= need {
		enough++
	}
	if enough > 0 {
		stocked = stocked[:enough]
	}
	return draw(stocked, rand.N(sumStock(stocked))), true
}

// draw returns the shard that has the unit with a number, counted from 0.
func draw(stocked []levels.ShardStock, unit allocator.Quantity) allocator.ShardID {
	for _, s := range stocked {
		if unit -= s.Available; unit < 0 {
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
