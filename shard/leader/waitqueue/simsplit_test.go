package waitqueue

import (
	"stockade/allocator"
	"stockade/allocator/ledger"
)

// This file simulates a cluster split. Shard 0 is the only active shard until one entry in its log activates all
// shards. The other leaders and the routers learn of the split later.

// split applies the log entry that activates all shards.
func (sim *simulation) split() {
	first := sim.shards[0]
	first.log.entries = append(first.log.entries, logEntry{activeShards: sim.plan.shards})
	first.state.SetActiveShardCount(sim.plan.shards)
	sim.activeShards = sim.plan.shards
	sim.counts.splits++
	for _, sh := range sim.shards {
		sim.after(sim.randomDuration(maxSplitLag), sh.label("learns of the split"), func() {
			sh.activeShards = sim.activeShards
			if sim.rand.IntN(3) > 0 { // Otherwise its node never gets the filter.
				sh.splitFilter = first.replay().Freeze().SplitFilter()
			}
		})
	}
}

// route returns the shard to which a router sends a reservation.
func (sim *simulation) route(o *order) *simShard {
	if sim.plan.split && (sim.activeShards == 1 || sim.rand.IntN(2) == 0) { // The router has not learned of the split.
		return sim.shards[0]
	}
	return sim.shards[o.homeAfterSplit()]
}

// homeAfterSplit returns an order's home shard when all shards are active. Shard 0 still decides the orders of keys
// and buyers that it already knows.
func (o *order) homeAfterSplit() allocator.ShardID {
	return allocator.HomeShard(o.key, o.buyer, o.home.sim.plan.shards)
}

// checkHomeAfterSplit reports whether a reservation must be redirected, and to which shard, as
// shard/leader/split.go does.
func (sh *simShard) checkHomeAfterSplit(o *order, cleared bool) (to allocator.ShardID, moved bool) {
	switch {
	case cleared:
	case int(sh.shard) >= sh.activeShards:
		return sh.shard, true // Retry here later.
	case sh.sim.plan.split && sh.activeShards > 1:
		return HomeAfterSplit(sh.shard, func(look func(*ledger.State)) { look(sh.state) }, sh.splitFilter, o.command)
	}
	return 0, false
}

// redirect makes the client retry an order at another shard.
func (o *order) redirect(to allocator.ShardID) {
	sim, from := o.home.sim, o.home
	sim.counts.moved++
	o.retry()
	o.home, o.cleared = sim.shards[to], from.shard == 0
}

// applyAtHome applies a duplicate of a reservation, and follows redirects to the shard that decides it.
func (o *order) applyAtHome(at *simShard, cleared bool) {
	to, moved := at.checkHomeAfterSplit(o, cleared)
	if !moved {
		o.rejected = false // After a rejection, the duplicate is a new request, as in receive.
		r := at.apply(o.command)
		at.scheduleStep()
		if r.Code != allocator.CodeHomeShardChanged {
			o.recordApplied(r)
			return
		}
		to = o.homeAfterSplit()
	}
	sim := at.sim
	sim.after(sim.drawLatency(), o.label("is redirected"), func() { o.applyAtHome(sim.shards[to], at.shard == 0) })
}

// hasBuyerMoved reports whether a split has moved an order's buyer away from this shard, so that the shard no
// longer counts units for that buyer.
func (sh *simShard) hasBuyerMoved(o *order) bool {
	if sh.shard != 0 || sh.sim.activeShards == 1 || !sh.sim.plan.split || o.homeAfterSplit() == 0 {
		return false
	}
	for _, sku := range sh.sim.skus {
		if sh.buyerUnits(o, sku) > 0 {
			return false
		}
	}
	return true
}
