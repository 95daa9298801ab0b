package waitqueue

import (
	"stockade/allocator"
	"stockade/allocator/ledger"
)

// What a split adds to a simulated cluster. Shard 0 sells alone, until one entry in its log has all shards sell. The
// other leaders and the routers hear of it later.

// split applies that entry.
func (w *simulation) split() {
	first := w.shards[0]
	first.log.entries = append(first.log.entries, logEntry{activeShards: w.plan.shards})
	first.state.Split(w.plan.shards)
	w.activeShards = w.plan.shards
	w.counts.splits++
	for _, h := range w.shards {
		w.after(w.randomDuration(maxLevelLag), h.label("hears of the split"), func() {
			h.activeShards = w.activeShards
			if w.rand.IntN(3) > 0 { // else its node has no replica of shard 0
				h.shard0Replica = first.replay()
			}
		})
	}
}

// route is the shard to which a router sends a reservation.
func (w *simulation) route(o *order) *simShard {
	if w.plan.split && (w.activeShards == 1 || w.rand.IntN(2) == 0) { // the router has not heard of it
		return w.shards[0]
	}
	return w.shards[o.homeAfterSplit()]
}

// homeAfterSplit is the shard that decides an order if shard 0 does not, for what it had before.
func (o *order) homeAfterSplit() allocator.ShardID {
	return allocator.Home(o.key, o.buyer, o.home.w.plan.shards)
}

// checkHomeAfterSplit reports whether another shard decides a reservation, and which, as shard/leader/split.go does.
func (h *simShard) checkHomeAfterSplit(o *order, cleared bool) (to allocator.ShardID, moved bool) {
	switch {
	case cleared:
	case int(h.shard) >= h.activeShards:
		return h.shard, true // later
	case h.w.plan.split && h.activeShards > 1:
		return Moved(h.shard, func(look func(*ledger.State)) { look(h.state) }, h.readShard0, o.command)
	}
	return 0, false
}

// readShard0 is the Former of a home: a replica that is as old as the day on which it heard of the split.
func (h *simShard) readShard0(look func(*ledger.State)) bool {
	if h.shard0Replica != nil {
		look(h.shard0Replica)
	}
	return h.shard0Replica != nil
}

// redirect sends an order on to the shard that decides it.
func (o *order) redirect(to allocator.ShardID) {
	w, from := o.home.w, o.home
	w.counts.moved++
	o.retry()
	o.home, o.cleared = w.shards[to], from.shard == 0
}

// applyAtHome has a reservation's request go through the log of the shard that decides it.
func (o *order) applyAtHome(at *simShard, cleared bool) {
	to, moved := at.checkHomeAfterSplit(o, cleared)
	if !moved {
		o.rejected = false // after a refusal it is a new request, as in receive, however long it was on its way
		r := at.apply(o.command)
		at.scheduleStep()
		if r.Code != allocator.CodeMoved {
			o.recordApplied(r)
			return
		}
		to = o.homeAfterSplit()
	}
	w := at.w
	w.after(w.drawLatency(), o.label("is sent on"), func() { o.applyAtHome(w.shards[to], at.shard == 0) })
}

// hasBuyerMoved reports whether a buyer has moved away from this shard, so that nothing counts for him here any more.
func (h *simShard) hasBuyerMoved(o *order) bool {
	if h.shard != 0 || h.w.activeShards == 1 || !h.w.plan.split || o.homeAfterSplit() == 0 {
		return false
	}
	for _, sku := range h.w.skus {
		if h.buyerUnits(o, sku) > 0 {
			return false
		}
	}
	return true
}
