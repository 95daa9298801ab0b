package allocator

import (
	"cmp"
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
		stock: s.stock.freeze(), records: s.records.freeze(), receipts: s.receipts.freeze(), purchases: s.purchases.freeze(),
		recount: s.recount.freeze(), loans: slices.Clone(s.loans), waits: waitlists{slices.Clone(s.waits.lists), s.waits.due},
		outboxes: slices.Clone(s.outboxes), received: slices.Clone(s.received),
	}
	v.facts, v.behind, v.turnOfSales = s.facts, s.behind, s.turnOfSales
	if s.facts != 0 || s.restored+s.cfg.Retention >= s.clock.now { // else all such keys are too old
		v.restored = s.restored
	}
	s.setEpoch(s.records.epoch + 1)
	return v
}

// sortedPages returns the pages in order of their numbers, because slots may
// differ between replicas.
func (v *View) sortedPages() []*page {
	pages := make([]*page, 0, len(v.records.pages))
	for _, p := range v.records.pages {
		if p != nil {
			pages = append(pages, p)
		}
	}
	slices.SortFunc(pages, func(a, b *page) int { return cmp.Compare(a.number, b.number) })
	return pages
}
