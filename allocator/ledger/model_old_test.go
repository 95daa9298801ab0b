package ledger_test

// Actions of a random program: what grows old, and what is told of former times.

import (
	"pgregory.net/rapid"

	"stockade/allocator"
)

func (w *world) beginFacts() { w.do(w.pick(len(w.shards), "shard"), &allocator.BeginFacts{}) }

// drawAt says when something has happened; mostly now. That begins facts, and so is seldom said before.
func (w *world) drawAt(shard int) allocator.Millis {
	m := w.shards[shard].model
	if m.facts == 0 && w.pick(30, "first") < 29 || w.pick(2, "dated") == 0 {
		return 0
	}
	return max(1, m.now-rapid.SampledFrom([]allocator.Millis{0, 300, 1000, 2500, -1500}).Draw(w.T, "ago"))
}

// drawLeft sometimes says that all shards together have at most one unit of a
// SKU.
func (w *world) drawLeft(sku allocator.SKU) (l allocator.Left) {
	if w.pick(4, "left") == 3 {
		l = allocator.Left{SKU: sku, Units: allocator.Quantity(w.pick(2, "units"))}
	}
	return l
}

// oldSales are those without a record.
func (w *world) oldSales() (old []allocator.ReservationID) {
	for _, id := range w.ids {
		if w.shards[w.at(id)].model.receipts[id] != nil {
			old = append(old, id)
		}
	}
	return old
}

// burst makes enough reservations to fill a good part of a page, since only full
// pages are dropped. It cancels most of them at once, so that one unit is
// enough.
func (w *world) burst() {
	shard, sku, ttl, ids := w.pick(len(w.shards), "shard"), w.drawSKU(), w.drawSpan("ttl"), len(w.ids)
	for i := range 240 {
		c := &allocator.Reserve{Key: w.newKey(), TTL: ttl, Lines: []allocator.Line{{SKU: sku, Quantity: 1}}}
		got := w.compare(shard, c)
		if got.Code == allocator.CodeOK && i%20 > 0 {
			w.compare(shard, &allocator.Cancel{ID: got.Reservation.ID})
		}
	}
	w.ids = w.ids[:min(len(w.ids), ids+2)]
	w.check(shard)
}

// growOld has a shard make so many records that those before are dropped, and only receipts of them are left. Then it repeats some
// of what was done.
func (w *world) growOld() {
	for range 2 {
		w.burst()
	}
	w.leap()
	for range 5 {
		w.repeatOne(len(w.keyed))
	}
}
