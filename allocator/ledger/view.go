package ledger

import (
	"slices"
)

// View is a frozen state. It shares memory with the live state, which copies
// data before changing it. All methods only read, and may be called from any
// goroutine. Memory that only the view uses is freed with it.
type View data

// Freeze returns a view. It copies lists of pages but no records: well below a
// millisecond for ten million reservations. It must not run concurrently with
// any other method of the state.
func (s *State) Freeze() *View {
	v := &View{
		cfg: s.cfg, clock: s.clock, history: s.history,
		stock: s.stock.freeze(), records: s.records.Freeze(), purchases: s.purchases.freeze(),
		recount: s.recount.freeze(), loans: slices.Clone(s.loans), waits: waitlists{slices.Clone(s.waits.lists), s.waits.due},
		outboxes: slices.Clone(s.outboxes), received: slices.Clone(s.received),
	}
	v.rules = s.rules
	v.bulkJobs = s.bulkJobs.freeze()
	v.facts, v.behind, v.turnOfSales = s.facts, s.behind, s.turnOfSales
	if s.facts != 0 || s.restored+s.cfg.Retention >= s.clock.now { // else all such keys are too old
		v.restored = s.restored
	}
	s.setEpoch(s.stock.epoch + 1)
	return v
}
