package ledger

import (
	"slices"
)

// View is a frozen, read-only copy of a State. It shares memory with the live state, which copies data before
// modifying it. Its methods are safe for concurrent use. Memory that only the view uses is freed together with the
// view.
type View data

// Freeze returns a view of the current state. It copies the lists of pages but no records, which takes well under a
// millisecond for ten million reservations. It must not run concurrently with any other method of the state.
func (s *State) Freeze() *View {
	v := &View{
		cfg:         s.cfg,
		clock:       s.clock,
		history:     s.history,
		stock:       s.stock.freeze(),
		records:     s.records.Freeze(),
		purchases:   s.purchases.freeze(),
		recount:     s.recount.freeze(),
		loans:       slices.Clone(s.loans),
		waits:       waitlists{slices.Clone(s.waits.lists), s.waits.due},
		bulkJobs:    s.bulkJobs.freeze(),
		outboxes:    slices.Clone(s.outboxes),
		received:    slices.Clone(s.received),
		rules:       s.rules,
		facts:       s.facts,
		behind:      s.behind,
		turnOfSales: s.turnOfSales,
	}
	// Before format 5, the time stops mattering after one retention period, because all such keys are then too old anyway.
	if s.facts != 0 || s.restored+s.cfg.Retention >= s.clock.now {
		v.restored = s.restored
	}
	s.setEpoch(s.stock.epoch + 1)
	return v
}
