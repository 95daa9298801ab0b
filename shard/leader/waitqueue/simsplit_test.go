package waitqueue

import (
	"stockade/allocator"
	"stockade/allocator/ledger"
)

// What a split adds to a simulated cluster. Shard 0 sells alone, until one entry in its log has all shards sell. The
// other leaders and the routers hear of it later.

// split applies that entry.
func (w *world) split() {
	first := w.homes[0]
	first.journal.entries = append(first.journal.entries, journalEntry{selling: w.plan.shards})
	first.state.Split(w.plan.shards)
	w.selling = w.plan.shards
	w.happened.splits++
	for _, h := range w.homes {
		w.after(w.upTo(levelLag), h.name("hears of the split"), func() {
			h.selling = w.selling
			if w.rand.IntN(3) > 0 { // else its node has no replica of shard 0
				h.former = first.replay()
			}
		})
	}
}

// route is the shard to which a router sends a reservation.
func (w *world) route(o *order) *home {
	if w.plan.split && (w.selling == 1 || w.rand.IntN(2) == 0) { // the router has not heard of it
		return w.homes[0]
	}
	return w.homes[o.newHome()]
}

// newHome is the shard that decides an order if shard 0 does not, for what it had before.
func (o *order) newHome() allocator.ShardID {
	return allocator.Home(o.key, o.buyer, o.home.w.plan.shards)
}

// elsewhere reports whether another shard decides a reservation, and which, as shard/leader/split.go does.
func (h *home) elsewhere(o *order, cleared bool) (to allocator.ShardID, moved bool) {
	switch {
	case cleared:
	case int(h.shard) >= h.selling:
		return h.shard, true // later
	case h.w.plan.split && h.selling > 1:
		return Moved(h.shard, func(look func(*ledger.State)) { look(h.state) }, h.asks, o.command)
	}
	return 0, false
}

// asks is the Former of a home: a replica that is as old as the day on which it heard of the split.
func (h *home) asks(look func(*ledger.State)) bool {
	if h.former != nil {
		look(h.former)
	}
	return h.former != nil
}

// moves sends an order on to the shard that decides it.
func (o *order) moves(to allocator.ShardID) {
	w, from := o.home.w, o.home
	w.happened.moved++
	o.retry()
	o.home, o.cleared = w.homes[to], from.shard == 0
}

// arrives has a reservation's request go through the log of the shard that decides it.
func (o *order) arrives(at *home, cleared bool) {
	to, moved := at.elsewhere(o, cleared)
	if !moved {
		o.settled = false // after a refusal it is a new request, as in receive, however long it was on its way
		r := at.apply(o.command)
		at.pump()
		if r.Code != allocator.CodeMoved {
			o.got(r)
			return
		}
		to = o.newHome()
	}
	w := at.w
	w.after(w.hop(), o.name("is sent on"), func() { o.arrives(w.homes[to], at.shard == 0) })
}

// gone reports whether a buyer has moved away from this shard, so that nothing counts for him here any more.
func (h *home) gone(o *order) bool {
	if h.shard != 0 || h.w.selling == 1 || !h.w.plan.split || o.newHome() == 0 {
		return false
	}
	for _, sku := range h.w.skus {
		if h.bought(o, sku) > 0 {
			return false
		}
	}
	return true
}
