package ledger

import (
	"slices"
)

// View is a frozen, read-only copy of a State. It shares memory with the live state, which copies data before
// modifying it. Its methods are safe for concurrent use. Memory that only the view uses is freed together with the
// view.
type View persistentState

// Freeze returns a view of the current state. It copies the lists of pages but no records, which takes well under a
// millisecond for ten million reservations. It must not run concurrently with any other method of the state.
func (s *State) Freeze() *View {
	v := &View{
		cfg:                 s.cfg,
		clock:               s.clock,
		stateHash:           s.stateHash,
		stock:               s.stock.freeze(),
		records:             s.records.Freeze(),
		buyerCounters:       s.buyerCounters.freeze(),
		limitBackfill:       s.limitBackfill.freeze(),
		allocations:         slices.Clone(s.allocations),
		waitlists:           waitlists{lists: s.waitlists.lists.Freeze(), nextDueAt: s.waitlists.nextDueAt},
		bulkJobs:            s.bulkJobs.freeze(),
		outboxes:            slices.Clone(s.outboxes),
		lastReceivedSeq:     slices.Clone(s.lastReceivedSeq),
		numActiveShards:     s.numActiveShards,
		rules:               s.rules,
		format5Since:        s.format5Since,
		hasDeferredTickets:  s.hasDeferredTickets,
		salesStopGeneration: s.salesStopGeneration,
		shipsOrders:         s.shipsOrders,
		departures:          s.departures,
	}
	// Before format 5, keysPossiblyLostUntil stops mattering after one retention period, because all keys from before
	// that time are then too old anyway.
	if s.format5Since != 0 || s.keysPossiblyLostUntil+s.cfg.Retention >= s.clock.now {
		v.keysPossiblyLostUntil = s.keysPossiblyLostUntil
	}
	s.setCopyOnWriteEpoch(s.stock.copyOnWriteEpoch + 1)
	s.releaseReusedBuffers()
	return v
}

// releaseReusedBuffers replaces the buffers that point into the state, for example to SKU names. Each old item in their
// spare capacity would keep a whole page in memory after a write has replaced that page.
func (s *State) releaseReusedBuffers() {
	s.commandScratch = commandScratch{}
	s.stock.unitChanges.list = slices.Clone(s.stock.unitChanges.list) // EncodedEventsOfBatch may still need the changes.
}
