package ledger_test

// These actions of a random program age the data and report events from the past.

import (
	"pgregory.net/rapid"

	"stockade/allocator"
	"stockade/raftfsm/format"
	"stockade/raftfsm/format/formattest"
)

// drawFormat draws the newest format in half of the cases, and otherwise an older one.
func drawFormat(t *rapid.T) format.Version {
	if !rapid.Bool().Draw(t, "older format") {
		return format.Newest
	}
	formats := formattest.Supported()
	return rapid.SampledFrom(formats[:len(formats)-1]).Draw(t, "format")
}

// upgrade upgrades one shard, so that shards with different rules exchange messages.
func (w *modelCluster) upgrade() { w.upgradeShard(w.pick(len(w.shards), "shard"), drawFormat(w.T)) }

func (w *modelCluster) upgradeShard(shard int, to format.Version) {
	for _, command := range formattest.UpgradeCommands(to) {
		w.applyAndCheck(shard, command)
	}
}

// drawMovementKeyTime sometimes draws a time for the key of a stock movement, if the shard's rules allow one.
func (w *modelCluster) drawMovementKeyTime(shard int) allocator.Millis {
	if !w.shards[shard].model.usesRules6() || w.pick(4, "keyTells") < 3 {
		return 0
	}
	return w.drawKeyTime(shard)
}

// drawEventTime draws the time of a physical event, which is often zero for now. A non-zero time enables format 5,
// so it is rare before that format is enabled.
func (w *modelCluster) drawEventTime(shard int) allocator.Millis {
	m := w.shards[shard].model
	if m.format5Since == 0 && w.pick(30, "first") < 29 || w.pick(2, "dated") == 0 {
		return 0
	}
	return max(1, m.now-rapid.SampledFrom([]allocator.Millis{0, 300, 1000, 2500, -1500, 1, -2500}).Draw(w.T, "ago"))
}

// drawClusterAvailable sometimes returns the statement that all shards together have at most one unit of a SKU.
func (w *modelCluster) drawClusterAvailable(sku allocator.SKU) (l allocator.ClusterAvailable) {
	if w.pick(4, "left") == 3 {
		l = allocator.ClusterAvailable{SKU: sku, Units: allocator.Quantity(w.pick(2, "units"))}
	}
	return l
}

// receiptOnlySales returns the sales that no longer have a record.
func (w *modelCluster) receiptOnlySales() (old []allocator.ReservationID) {
	for _, id := range w.ids {
		if w.shards[w.shardOf(id)].model.receipts[id] != nil {
			old = append(old, id)
		}
	}
	return old
}

// fillPage creates enough reservations to fill most of a page, and cancels most
// of them at once, so that few units are needed.
func (w *modelCluster) fillPage(shard int) {
	sku := w.drawSKU()
	ttl := w.drawDuration("ttl")
	ids := len(w.ids)
	for i := range 240 {
		c := &allocator.Reserve{Key: w.newKey(), TTL: ttl, Lines: []allocator.Line{{SKU: sku, Quantity: 1}}}
		got := w.applyAndCompare(shard, c)
		if got.Code == allocator.CodeOK && i%20 > 0 {
			w.applyAndCompare(shard, &allocator.Cancel{ID: got.Reservation.ID})
		}
	}
	w.ids = w.ids[:min(len(w.ids), ids+2)]
	w.check(shard)
}

// purgeAndRetry lets the records be purged, so that only receipts remain. It then retries some earlier commands.
func (w *modelCluster) purgeAndRetry() {
	for range 2 {
		// Before format 6, only full pages are purged.
		if shard := w.pick(len(w.shards), "shard"); !w.shards[shard].model.usesRules6() {
			w.fillPage(shard)
		}
	}
	w.advancePastRetention()
	for range 5 {
		w.retryOneOfLast(len(w.keyedCommands))
	}
}
