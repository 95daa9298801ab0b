package allocator

import (
	"cmp"
	"slices"
	"strings"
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
	v.facts, v.behind = s.facts, s.behind
	if s.facts != 0 || s.restored+s.cfg.Retention >= s.clock.now { // else all such keys are too old
		v.restored = s.restored
	}
	s.setEpoch(s.records.epoch + 1)
	return v
}

// SKUs lists up to limit SKUs anchored at this shard whose names begin with
// prefix and follow after, in order. It reads every bucket: a few milliseconds
// for a hundred thousand.
func (v *View) SKUs(prefix string, after SKU, limit int) []SKUSummary {
	if limit <= 0 {
		return nil
	}
	var found []uint32
	for no := range uint32(v.stock.buckets.n) {
		b := v.stock.buckets.at(no)
		if !b.anchor || b.policy.Deleted || !strings.HasPrefix(string(b.sku()), prefix) || b.sku() <= after {
			continue
		}
		if found = append(found, no); len(found) >= 2*limit {
			found = v.firstNames(found, limit)
		}
	}
	found = v.firstNames(found, limit)
	all := make([]SKUSummary, len(found))
	for i, no := range found {
		b := v.stock.buckets.at(no)
		all[i] = SKUSummary{SKU: b.sku().clone(), Policy: b.policy, Created: b.created, Updated: b.updated, SKUStock: (*data)(v).stockOf(b)}
	}
	return all
}

// firstNames sorts buckets by name and returns the first ones.
func (v *View) firstNames(found []uint32, limit int) []uint32 {
	slices.SortFunc(found, func(a, b uint32) int {
		return cmp.Compare(v.stock.buckets.at(a).sku(), v.stock.buckets.at(b).sku())
	})
	return found[:min(limit, len(found))]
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
