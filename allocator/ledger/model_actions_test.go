package ledger_test

// This file contains the actions of a random program (see model_program_test.go): commands from clients and
// administrators, the network between the shards, restarts, and old views.

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"

	"pgregory.net/rapid"

	"stockade/allocator"
	"stockade/allocator/ledger"
)

// pick draws a number from 0 to n-1. Low numbers are slightly more likely, so rare choices use the highest number.
func (w *modelCluster) pick(n int, label string) int { return rapid.IntRange(0, n-1).Draw(w.T, label) }

// drawSKU draws a SKU. It rarely draws the last one, which does not exist at first.
func (w *modelCluster) drawSKU() allocator.SKU {
	return modelSKUs[min(w.pick(16, "sku")*4/15, len(modelSKUs)-1)]
}

func (w *modelCluster) drawDuration(label string) allocator.Millis {
	return rapid.SampledFrom([]allocator.Millis{1, 5, 20, 100, 300}).Draw(w.T, label)
}

func (w *modelCluster) anchor(sku allocator.SKU) int {
	return int(allocator.AnchorShard(sku, len(w.shards)))
}

// shardOf returns the shard of a reservation ID. It maps the ID of a nonexistent shard to an existing one.
func (w *modelCluster) shardOf(id allocator.ReservationID) int { return int(id.Shard) % len(w.shards) }

func (w *modelCluster) newKey() allocator.Key {
	w.keys++
	var k allocator.Key
	binary.LittleEndian.PutUint32(k[:], w.keys)
	return k
}

// drawID draws a recent reservation, preferably in one of the given states.
func (w *modelCluster) drawID(prefer ...allocator.Status) allocator.ReservationID {
	if len(w.ids) == 0 || w.pick(30, "madeUp") == 29 {
		return allocator.ReservationID{Shard: allocator.ShardID(w.pick(2, "idShard")), Seq: uint64(1 + w.pick(5000, "idSeq"))}
	}
	var likely []allocator.ReservationID
	for _, id := range slices.Backward(w.ids) {
		h := w.shards[w.shardOf(id)].model.findReservation(id)
		if len(likely) < 6 && h != nil && slices.Contains(prefer, h.Status) {
			likely = append(likely, id)
		}
	}
	if len(likely) == 0 || w.pick(5, "unlikely") == 4 {
		likely = w.ids[max(0, len(w.ids)-12):]
	}
	if old := w.receiptOnlySales(); len(old) > 0 && w.pick(6, "old") == 5 {
		likely = old
	}
	return likely[w.pick(len(likely), "id")]
}

// sometimesMaxQuantity returns q, or occasionally the largest quantity of a command.
func (w *modelCluster) sometimesMaxQuantity(q allocator.Quantity) allocator.Quantity {
	if w.pick(12, "largest") == 11 {
		return allocator.MaxQuantity
	}
	return q
}

func (w *modelCluster) drawLines(atMost int, qty allocator.Quantity) []allocator.Line {
	qty = w.sometimesMaxQuantity(qty)
	var lines []allocator.Line
	for i, sku := range modelSKUs {
		often := 3 + i/4*9 // but the last one seldom
		if len(lines) < atMost && w.pick(often, "inCart") == often-1 {
			lines = append(lines, allocator.Line{SKU: sku, Quantity: allocator.Quantity(rapid.Int64Range(1, int64(qty)).Draw(w.T, "quantity"))})
		}
	}
	return lines
}

func (w *modelCluster) reserve() {
	shard := w.pick(len(w.shards), "shard")
	c := &allocator.Reserve{Key: w.newKey(), Fingerprint: allocator.Fingerprint(w.pick(2, "body"))}
	c.Lines = w.drawLines(3, 8)
	if len(c.Lines) == 0 {
		c.Lines = []allocator.Line{{SKU: w.drawSKU(), Quantity: 1}}
	}
	if w.pick(2, "ownTTL") > 0 {
		c.TTL = w.drawDuration("ttl")
	}
	if who := w.pick(3, "buyer"); who > 0 {
		c.Buyer, c.BuyerID = allocator.BuyerHash{byte(who)}, string([]byte{'b', byte('0' + who)})
	}
	if w.pick(3, "reference") > 0 {
		c.Reference = "order-" + string(c.Lines[0].SKU)
	}
	if w.pick(4, "keyTells") == 3 {
		c.KeyTime = w.drawKeyTime(shard)
	}
	c.HasPurchaseToken = len(c.Lines) == 1 && w.pick(4, "token") > 0
	c.HasAlternatives = w.pick(4, "choice") == 3
	if c.HasAlternatives {
		c.NoBackorder = lineSetOfBits(w.pick(4, "inStock"))
	}
	w.keyedCommands = append(w.keyedCommands, c)
	w.applyAndCheck(shard, c)
}

// joinWaitlist puts a buyer on a waitlist.
func (w *modelCluster) joinWaitlist() {
	shard, who := w.pick(len(w.shards), "shard"), 1+w.pick(2, "buyer")
	c := &allocator.JoinWaitlist{
		Key: w.newKey(), Fingerprint: allocator.Fingerprint(w.pick(2, "body")), TTL: w.drawDuration("ttl"), HasPurchaseToken: w.pick(4, "token") > 0,
		Buyer: allocator.BuyerHash{byte(who)}, BuyerID: string([]byte{'b', byte('0' + who)}),
		Lines: []allocator.Line{{SKU: w.drawSKU(), Quantity: allocator.Quantity(1 + w.pick(4, "quantity"))}},
	}
	if m := w.shards[shard].model; m.format5Since != 0 && w.pick(3, "inLine") == 2 {
		c.EligibleAt = m.now + w.drawDuration("behind")
	}
	w.keyedCommands = append(w.keyedCommands, c)
	w.applyAndCheck(shard, c)
}

func (w *modelCluster) unblockWaitlistEntry() {
	id := w.drawID(allocator.StatusWaiting)
	w.applyAndCheck(w.shardOf(id), &allocator.ActivateWaitlistEntry{ID: id})
}

// preorder reserves more units of a SKU than a shard has in stock, if the SKU allows backorders, and usually
// confirms the reservation.
func (w *modelCluster) preorder() {
	shard, sku := w.pick(len(w.shards), "shard"), w.drawSKU()
	b := w.shards[shard].model.buckets[sku]
	if b == nil || b.Available == 0 {
		return
	}
	qty := min(b.Available, max(0, b.Available-b.NotInWarehouse)+allocator.Quantity(1+w.pick(4, "ahead")), allocator.MaxQuantity)
	r := w.applyAndCheck(shard, &allocator.Reserve{Key: w.newKey(), Lines: []allocator.Line{{SKU: sku, Quantity: qty}}})
	if r.Code == allocator.CodeOK && w.pick(4, "buys") > 0 {
		w.applyAndCheck(shard, &allocator.Confirm{ID: r.Reservation.ID})
	}
}

func (w *modelCluster) drawKeyTime(shard int) allocator.Millis {
	age := rapid.SampledFrom([]allocator.Millis{0, -50, retention - 1, retention, retention + 1, 3 * retention}).Draw(w.T, "keyAge")
	return max(1, w.shards[shard].model.now-age)
}

// drawPartOfReservation draws some lines of a reservation. It sometimes draws too many units, or a SKU that the
// reservation does not have.
func (w *modelCluster) drawPartOfReservation(id allocator.ReservationID) []allocator.Line {
	h := w.shards[w.shardOf(id)].model.findReservation(id)
	if h == nil || w.pick(2, "part") == 0 {
		return nil
	}
	var lines []allocator.Line
	for _, l := range h.Lines {
		qty := l.Quantity - allocator.Quantity(w.pick(4, "less")) + allocator.Quantity(w.pick(8, "more")/7)
		if qty > 0 && qty <= allocator.MaxQuantity && w.pick(4, "leaveOut") < 3 {
			lines = append(lines, allocator.Line{SKU: l.SKU, Quantity: qty})
		}
	}
	if w.pick(12, "stranger") == 11 {
		lines = append(lines, allocator.Line{SKU: "zebra", Quantity: 1})
	}
	return lines
}

func (w *modelCluster) cancel() {
	id := w.drawID(allocator.StatusReserved, allocator.StatusWaiting)
	w.applyAndCheck(w.shardOf(id), &allocator.Cancel{ID: id})
}

func (w *modelCluster) confirm() {
	id := w.drawID(allocator.StatusReserved, allocator.StatusExpired)
	if w.pick(4, "again") == 3 {
		id = w.drawID(allocator.StatusConfirmed)
	}
	c := &allocator.Confirm{ID: id, Lines: w.drawPartOfReservation(id), ClusterAvailable: w.drawClusterAvailable(w.drawSKU())}
	if h := w.shards[w.shardOf(id)].model.findReservation(id); h != nil && w.pick(4, "ifMatch") == 3 {
		c.IfMatch = max(1, h.Revision) + uint64(w.pick(3, "stale")/2)
	}
	w.applyAndCheck(w.shardOf(id), c)
}

func (w *modelCluster) extend() {
	id := w.drawID(allocator.StatusReserved)
	w.applyAndCheck(w.shardOf(id), &allocator.Extend{ID: id, TTL: w.drawDuration("ttl")})
}

// change replaces the cart of a reservation, and sometimes its TTL, buyer or reference.
func (w *modelCluster) change() {
	id := w.drawID(allocator.StatusReserved)
	c := &allocator.Change{Key: w.newKey(), Fingerprint: allocator.Fingerprint(w.pick(2, "body")), ID: id, ClusterAvailable: w.drawClusterAvailable(w.drawSKU())}
	if w.pick(4, "lines") > 0 {
		c.Lines = w.drawLines(4, 9)
		c.HasAlternatives = w.pick(4, "choice") == 3
		if c.HasAlternatives && len(c.Lines) > 0 {
			c.NoBackorder = lineSetOfBits(w.pick(4, "inStock"))
		}
	}
	if w.pick(4, "ownTTL") == 3 {
		c.TTL = w.drawDuration("ttl")
	}
	if who := w.pick(6, "buyer"); who > 3 {
		c.NewBuyer, c.NewBuyerID = allocator.BuyerHash{byte(who - 3)}, string([]byte{'b', byte('0' + who - 3)})
	}
	c.HasNewReference = w.pick(4, "reference") == 3
	if c.HasNewReference {
		c.NewReference = rapid.SampledFrom([]string{"", "order-2"}).Draw(w.T, "text")
	}
	if h := w.shards[w.shardOf(id)].model.findReservation(id); h != nil && w.pick(4, "ifMatch") == 3 {
		c.IfMatch = max(1, h.Revision) + uint64(w.pick(2, "stale"))
	}
	if w.pick(6, "keyTells") == 5 {
		c.KeyTime = w.drawKeyTime(w.shardOf(id))
	}
	w.keyedCommands = append(w.keyedCommands, c)
	w.applyAndCheck(w.shardOf(id), c)
}

func (w *modelCluster) returnUnits() {
	id := w.drawID(allocator.StatusConfirmed)
	c := &allocator.Return{Key: w.newKey(), Fingerprint: allocator.Fingerprint(w.pick(2, "body")), ID: id, Lines: w.drawPartOfReservation(id)}
	if w.pick(2, "late") > 0 {
		c.AllowPurged = true
		c.WithoutClientKey = w.pick(2, "unkeyed") > 0
		w.drawReturnOptions(c)
	}
	w.keyedCommands = append(w.keyedCommands, c)
	w.applyAndCheck(w.shardOf(id), c)
}

// drawReturnOptions draws which units a return takes, whether they are written off, and the time of the return.
func (w *modelCluster) drawReturnOptions(c *allocator.Return) {
	c.From = allocator.ReturnSource(w.pick(3, "from"))
	c.WriteOff = w.pick(3, "writeOff") == 2
	c.At = w.drawEventTime(w.shardOf(c.ID))
}

// ship ships a reservation, or a part of it.
func (w *modelCluster) ship() {
	if len(w.ids) == 0 {
		return
	}
	id := w.drawID(allocator.StatusConfirmed)
	if w.pick(3, "old") == 2 {
		id = w.ids[w.pick(len(w.ids), "id")]
	}
	c := &allocator.Ship{ID: id, Lines: w.drawPartOfReservation(id), At: w.drawEventTime(w.shardOf(id))}
	if len(c.Lines) > 0 || w.pick(4, "keyed") == 3 {
		c.Key = w.newKey()
		w.keyedCommands = append(w.keyedCommands, c)
	}
	if w.pick(6, "keyTells") == 5 {
		c.KeyTime = w.drawKeyTime(w.shardOf(id))
	}
	w.applyAndCheck(w.shardOf(id), c)
}

// shipSoldBefore ships all units of a SKU that were sold until now, or before the end of some reservation.
func (w *modelCluster) shipSoldBefore() {
	shard, sku := w.pick(len(w.shards), "shard"), w.drawSKU()
	m := w.shards[shard].model
	before := m.now + allocator.Millis(w.pick(2, "future"))
	if len(m.reservations) > 0 && len(m.receipts) == 0 && m.purgedSold[sku] == m.purgedShipped[sku] && w.pick(2, "some") > 0 {
		before = m.reservations[w.pick(len(m.reservations), "hold")].Ended
	}
	for _, h := range m.receipts {
		if max(h.Ended, h.shippedAt, h.readyAt)+1000 > m.now {
			return
		}
	}
	c := &allocator.ShipSoldBefore{SKU: sku, Before: before, At: w.drawEventTime(shard)}
	if m.usesRules7() && before > m.now {
		c.Before = allocator.MaxLogTime
		c.Key = allocator.Key{15: sku[0]} // The next future cutoff for the SKU is a retry.
	}
	w.applyAndCheck(shard, c)
}

// returnOldSale returns units of an old reservation, whose record may have been purged.
func (w *modelCluster) returnOldSale() {
	if len(w.ids) == 0 {
		return
	}
	id := w.ids[w.pick(len(w.ids), "id")]
	c := &allocator.Return{Key: w.newKey(), ID: id, AllowPurged: true, Lines: w.drawLines(2, 4), WithoutClientKey: w.pick(4, "unkeyed") == 3}
	if h := w.shards[w.shardOf(id)].model.receipts[id]; h != nil && w.pick(2, "ofReceipt") > 0 {
		c.Lines = h.Lines[:w.pick(len(h.Lines), "lines")] // No lines means all remaining units.
		c.Lines = slices.DeleteFunc(slices.Clone(c.Lines), func(l allocator.Line) bool { return l.Quantity == 0 })
	}
	if who := w.pick(3, "buyer"); who > 0 {
		c.Buyer = allocator.BuyerHash{byte(who)}
	}
	if w.pick(4, "keyTells") == 3 {
		c.KeyTime = w.drawKeyTime(w.shardOf(id))
	}
	w.drawReturnOptions(c)
	w.keyedCommands = append(w.keyedCommands, c)
	w.applyAndCheck(w.shardOf(id), c)
}

// setReturnWindow enables receipts, or changes the return window.
func (w *modelCluster) setReturnWindow() {
	span := rapid.SampledFrom([]allocator.Millis{60_000, 3000, 1}).Draw(w.T, "returnsFor")
	w.applyAndCheck(w.pick(len(w.shards), "shard"), &allocator.SetReturnWindow{Window: span})
}

func (w *modelCluster) countBuyer() {
	c := &allocator.CountBuyerUnits{SKU: w.drawSKU(), Buyer: allocator.BuyerHash{byte(1 + w.pick(2, "buyer"))}, Reset: w.pick(3, "reset") == 2}
	shard := w.pick(len(w.shards), "shard")
	if c.Reset && w.shards[shard].model.usesRules12() && w.pick(3, "keyed") > 0 {
		c.Key = w.newKey()
		w.keyedCommands = append(w.keyedCommands, c)
	}
	w.applyAndCheck(shard, c)
}

func (w *modelCluster) eraseBuyer() {
	who := byte(1 + w.pick(2, "buyer"))
	w.applyAndCheck(w.pick(len(w.shards), "shard"), &allocator.EraseBuyer{Buyer: allocator.BuyerHash{who}, BuyerID: string([]byte{'b', '0' + who})})
}

// retry sends an earlier command with an idempotency key again, sometimes with another fingerprint.
func (w *modelCluster) retry() {
	young := min(len(w.keyedCommands), 12)
	if w.pick(3, "anyAge") == 2 {
		young = len(w.keyedCommands)
	}
	w.retryOneOfLast(young)
}

// retryOneOfLast retries one of the given number of most recent commands with an idempotency key.
func (w *modelCluster) retryOneOfLast(last int) {
	if last == 0 {
		return
	}
	cmd := w.keyedCommands[len(w.keyedCommands)-1-w.pick(last, "which")]
	other := w.pick(4, "otherBody") / 3
	switch c := cmd.(type) {
	case *allocator.Reserve:
		again := *c
		again.Fingerprint += allocator.Fingerprint(other)
		w.applyAndCheck(w.pick(len(w.shards), "shard"), &again)
	case *allocator.JoinWaitlist:
		again := *c
		again.Fingerprint += allocator.Fingerprint(other)
		w.applyAndCheck(w.pick(len(w.shards), "shard"), &again)
	case *allocator.ReenterOrder:
		again := *c
		again.Fingerprint += allocator.Fingerprint(other)
		w.retryReenteredOrder(&again)
	case *allocator.Change:
		again := *c
		again.Fingerprint += allocator.Fingerprint(other)
		w.applyAndCheck(w.shardOf(c.ID), &again)
	case *allocator.Return:
		again := *c
		again.Fingerprint += allocator.Fingerprint(other)
		w.applyAndCheck(w.shardOf(c.ID), &again)
	case *allocator.Ship:
		again := *c
		again.Fingerprint += allocator.Fingerprint(other)
		w.applyAndCheck(w.shardOf(c.ID), &again)
	case *allocator.PutSKU:
		again := *c
		again.Fingerprint += allocator.Fingerprint(other)
		again.PlannedVersion = w.drawPlannedVersion(c.SKU)
		w.applyAndCheck(w.anchor(c.SKU), &again)
	case *allocator.SetPaused:
		again := *c
		again.Fingerprint += allocator.Fingerprint(other)
		again.PlannedVersion = w.drawPlannedVersion(c.SKU)
		w.applyAndCheck(w.anchor(c.SKU), &again)
	case *allocator.CountBuyerUnits:
		again := *c
		again.Fingerprint += allocator.Fingerprint(other)
		w.applyAndCheck(w.pick(len(w.shards), "shard"), &again)
	case *allocator.Restock:
		again := *c
		again.Fingerprint += allocator.Fingerprint(other)
		w.applyAndCheck(w.anchor(c.SKU), &again)
	case *allocator.InventoryCount:
		again := *c
		again.Fingerprint += allocator.Fingerprint(other)
		w.applyAndCheck(w.anchor(c.SKU), &again)
	case *allocator.MoveStock:
		again := *c
		again.Fingerprint += allocator.Fingerprint(other)
		w.applyAndCheck(w.anchor(c.SKU), &again)
	case *allocator.Adjust:
		again := *c
		again.Fingerprint += allocator.Fingerprint(other)
		w.applyAndCheck(w.anchor(c.SKU), &again)
	}
}

func (w *modelCluster) advance() {
	shard := w.pick(len(w.shards), "shard")
	by := rapid.SampledFrom([]allocator.Millis{1, 0, 4, 30, 120, -7}).Draw(w.T, "by")
	w.begin(shard, w.shards[shard].model.now+by)
}

// advancePastRetention advances every shard beyond the retention period, so that whole pages are purged.
func (w *modelCluster) advancePastRetention() {
	days := allocator.Millis(w.pick(12, "days")/11) * threeDays / 2
	for i, m := range w.shards {
		w.begin(i, m.model.now+retention+1+days)
		w.begin(i, m.model.now+1)
	}
}

// createInitialSKUs creates all SKUs except the last one, and transfers their units to most shards.
func (w *modelCluster) createInitialSKUs() {
	for _, sku := range modelSKUs[:len(modelSKUs)-1] {
		c := w.drawPut(sku, true)
		c.Policy.SafetyStock = min(c.Policy.SafetyStock, c.OnHand)
		from := w.anchor(sku)
		if r := w.applyAndCheck(from, c); r.Code != allocator.CodeOK {
			continue
		}
		for to := range w.shards {
			if to != from && w.pick(4, "spread") > 0 {
				w.applyAndCheck(from, &allocator.TransferOut{SKU: sku, To: allocator.ShardID(to), Quantity: c.OnHand / 4, OpenBucket: true})
			}
		}
	}
	for from, m := range w.shards {
		for _, to := range m.real.ShardsWithPendingMessages() {
			w.drainOutbox(from, to)
		}
	}
}

func (w *modelCluster) drawPut(sku allocator.SKU, create bool) *allocator.PutSKU {
	c := &allocator.PutSKU{Key: w.newKey(), SKU: sku, HasOnHand: create}
	if w.pick(4, "noKey") == 3 {
		c.Key = allocator.Key{}
	}
	m := w.shards[w.anchor(sku)].model
	c.Policy = w.drawPolicy(m.now)
	if m.rules >= allocator.Rules10 && w.pick(4, "hasDraw") == 3 {
		c.Policy.SaleStarts = cmp.Or(c.Policy.SaleStarts, max(1, m.now))
		c.Policy.DrawLength = w.drawDuration("drawLength")
	}
	if create {
		c.OnHand = allocator.Quantity(rapid.SampledFrom([]int{60, 400, 10, 1, 0}).Draw(w.T, "onHand"))
		c.OnHand = w.sometimesMaxQuantity(c.OnHand)
		c.Paused = w.pick(16, "beginsPaused") == 15
	}
	if b := m.buckets[sku]; w.pick(12, "composed") == 11 || b != nil && b.Policy.IsBundle && w.pick(4, "still") > 0 {
		c.Policy.IsBundle, c.Policy.SafetyStock, c.Policy.BackorderLimit, c.OnHand = true, 0, 0, 0
	}
	if create && !c.Policy.IsBundle && m.usesRules13() {
		c.CountedAt = w.drawEventTime(w.anchor(sku))
	}
	if w.pick(2, "metadata") > 0 {
		c.Metadata = []byte(`{"colour":"red"}`)
	}
	return c
}

func (w *modelCluster) drawPolicy(now allocator.Millis) allocator.Policy {
	p := allocator.Policy{
		Version:              uint64(w.pick(3, "ignored")),
		SafetyStock:          allocator.Quantity(rapid.SampledFrom([]int{0, 0, 1, 7}).Draw(w.T, "safety")),
		MaxPerReservation:    allocator.Quantity(rapid.SampledFrom([]int{0, 0, 0, 7, 4}).Draw(w.T, "maxPerReservation")),
		MaxPerBuyer:          allocator.Quantity(rapid.SampledFrom([]int{0, 12, 6}).Draw(w.T, "maxPerBuyer")),
		DefaultTTL:           w.drawDuration("defaultTTL"),
		LateConfirm:          allocator.LateConfirmMode(w.pick(4, "late") / 3),
		HasOwnMetrics:        w.pick(2, "watch") > 0,
		RequirePurchaseToken: w.pick(6, "requireToken") == 5,
		BuyerRequired:        w.pick(6, "buyerRequired") == 5,
		Paused:               w.pick(2, "paused") > 0,
		LowAt:                allocator.Quantity(rapid.SampledFrom([]int{0, 0, 5}).Draw(w.T, "lowAt")),
		BackorderLimit:       allocator.Quantity(rapid.SampledFrom([]int{0, 0, 3, 12}).Draw(w.T, "backorderLimit")),
	}
	p.MaxTTL = max(p.DefaultTTL, w.drawDuration("maxTTL"))
	switch w.pick(12, "window") {
	case 4:
		p.SaleStarts = now + w.drawDuration("starts")
	case 5:
		p.SaleEnds = now + w.drawDuration("ends")
	case 11:
		p.RestockExpectedAt = now + 1
	}
	return p
}

func (w *modelCluster) putSKU() {
	sku := w.drawSKU()
	c := w.drawPut(sku, w.pick(3, "create") == 0)
	if c.OnHand > 0 && w.shards[w.anchor(sku)].model.usesRules6() && w.pick(3, "negative") == 2 {
		c.OnHand, c.Policy.SafetyStock = -5, 0
	}
	c.IfNoneMatch = w.pick(6, "ifNoneMatch") == 5
	if !c.IfNoneMatch && w.pick(3, "ifMatch") == 2 {
		c.IfMatch = uint64(rapid.IntRange(1, 4).Draw(w.T, "version"))
	}
	c.ClusterAvailable = w.drawClusterAvailable(sku)
	c.PlannedVersion = w.drawPlannedVersion(sku)
	if m := w.shards[w.anchor(sku)].model; m.usesRules13() {
		c.PlannedAbsent = c.PlannedVersion == 0 && w.pick(3, "absent") == 2
		c.OnlyIfChanged = w.pick(2, "ifChanged") == 1
		if b := m.buckets[sku]; b != nil && !c.HasOnHand && w.pick(3, "same") == 2 {
			c.Policy, c.Metadata = b.Policy, b.Metadata
		}
	}
	if c.Key != (allocator.Key{}) {
		w.keyedCommands = append(w.keyedCommands, c)
	}
	w.applyAndCheck(w.anchor(sku), c)
}

// drawPlannedVersion sometimes draws the current version of a SKU or another one, if the anchor's rules allow that.
func (w *modelCluster) drawPlannedVersion(sku allocator.SKU) uint64 {
	m := w.shards[w.anchor(sku)].model
	if !m.usesRules12() || w.pick(2, "planned") == 0 {
		return 0
	}
	if b := m.buckets[sku]; b != nil && w.pick(3, "outdated") < 2 {
		return b.Policy.PublicVersion()
	}
	return 1
}

func (w *modelCluster) pause() {
	sku := w.drawSKU()
	c := &allocator.SetPaused{SKU: sku, Paused: w.pick(4, "paused") == 3, PlannedVersion: w.drawPlannedVersion(sku)}
	m := w.shards[w.anchor(sku)].model
	if c.Paused && m.usesRules13() {
		c.Job = uint64(w.pick(3, "job"))
		c.StoppedSince = []allocator.Millis{0, 1, m.now + 1}[w.pick(3, "stop")]
	}
	if m.usesRules12() && w.pick(2, "keyed") > 0 {
		c.Key = w.newKey()
		w.keyedCommands = append(w.keyedCommands, c)
	}
	w.applyAndCheck(w.anchor(sku), c)
}

// updateStockAlerts proposes the pending stock alerts as a leader would, sometimes with units in other shards.
func (w *modelCluster) updateStockAlerts() {
	shard := w.pick(len(w.shards), "shard")
	m := w.shards[shard]
	turned, _ := m.real.StockAlertCandidates(0, 100, 100, m.real.LogTime())
	for _, l := range turned {
		b := m.model.buckets[l.SKU]
		if b == nil || l.Quantity != b.Available+b.Reserved || alertLevelFor(b.Policy, l.Quantity) == b.alertLevel {
			w.Fatalf("shard %d: the pending stock alert %+v does not match the model's bucket %+v", shard, l, b)
		}
		w.applyAndCheck(shard, &allocator.ReportStockLevel{SKU: l.SKU, Unsold: l.Quantity + allocator.Quantity(w.pick(3, "elsewhere"))})
	}
}

func (w *modelCluster) restock() {
	c := &allocator.Restock{Key: w.newKey(), SKU: w.drawSKU(), Quantity: allocator.Quantity(1 + w.pick(30, "quantity")>>w.pick(4, "small")), Reference: "truck"}
	c.Quantity = w.sometimesMaxQuantity(c.Quantity)
	c.KeyTime = w.drawMovementKeyTime(w.anchor(c.SKU))
	c.At = w.drawEventTime(w.anchor(c.SKU))
	w.keyedCommands = append(w.keyedCommands, c)
	w.applyAndCheck(w.anchor(c.SKU), c)
}

func (w *modelCluster) adjust() {
	c := &allocator.Adjust{Key: w.newKey(), SKU: w.drawSKU(), Delta: allocator.Quantity(w.pick(40, "delta") - 20), Reason: "counted"}
	if c.Delta == 0 {
		c.Delta = 1
	}
	c.KeyTime = w.drawMovementKeyTime(w.anchor(c.SKU))
	c.AllowNegative = c.Delta < 0 && w.shards[w.anchor(c.SKU)].model.usesRules6() && w.pick(2, "allowNegative") > 0
	c.ClusterAvailable, c.At = w.drawClusterAvailable(c.SKU), w.drawEventTime(w.anchor(c.SKU))
	w.keyedCommands = append(w.keyedCommands, c)
	w.applyAndCheck(w.anchor(c.SKU), c)
}

func (w *modelCluster) count() {
	c := &allocator.InventoryCount{Key: w.newKey(), SKU: w.drawSKU(), Counted: allocator.Quantity(w.pick(60, "counted")), Reason: "night"}
	if b := w.shards[w.anchor(c.SKU)].model.buckets[c.SKU]; b != nil && w.pick(4, "near") > 0 {
		c.Booked = b.stock().Booked
		c.Counted = max(0, b.stock().OnHand-allocator.Quantity(w.pick(12, "lost"))+allocator.Quantity(w.pick(6, "found")))
	}
	c.ClusterAvailable, c.ReplayOnly = w.drawClusterAvailable(c.SKU), w.pick(8, "repeat") == 7
	c.At = w.drawEventTime(w.anchor(c.SKU))
	if last := w.lastCount; last != nil && last.At != 0 && w.pick(4, "recount") == 3 {
		c.SKU, c.At = last.SKU, last.At
		c.ClusterAvailable = w.drawClusterAvailable(c.SKU)
	}
	w.lastCount = c
	if c.At != 0 {
		c.Booked = 0
	} else if w.pick(12, "wrong") == 11 {
		c.Booked += allocator.Quantity(100 * w.pick(10, "far"))
	}
	w.keyedCommands = append(w.keyedCommands, c)
	w.applyAndCheck(w.anchor(c.SKU), c)
}

// deleteSKU deletes a SKU, and usually recreates it.
func (w *modelCluster) deleteSKU() {
	sku := w.drawSKU()
	if w.pick(4, "pause") > 0 {
		w.applyAndCheck(w.anchor(sku), &allocator.SetPaused{SKU: sku, Paused: true})
	}
	w.deliverAll()
	// Routers ensure that no units are reserved and that no other shard sells the SKU.
	for _, m := range w.shards {
		b := m.model.buckets[sku]
		if b != nil && (b.Reserved > 0 || !b.IsAnchor && !b.Policy.Paused && (b.Policy.SaleEnds == 0 || m.model.now < b.Policy.SaleEnds)) {
			return
		}
	}
	c := &allocator.DeleteSKU{SKU: sku, IfMatch: uint64(w.pick(6, "version") / 5 * 3)}
	if r := w.applyAndCheck(w.anchor(sku), c); r.Code == allocator.CodeOK {
		w.deleted[sku] = true
		if w.pick(4, "again") > 0 {
			w.applyAndCheck(w.anchor(sku), w.drawPut(sku, true))
		}
		for _, cmd := range slices.Clone(w.keyedCommands) { // The keys of the deleted SKU can be used again.
			if c, ok := cmd.(*allocator.Restock); ok && c.SKU == sku && w.pick(3, "anew") == 0 {
				w.applyAndCheck(w.anchor(sku), c)
			}
		}
	}
}

func (w *modelCluster) transfer() {
	if len(w.shards) == 1 {
		return
	}
	from := w.pick(len(w.shards), "from")
	to := (from + 1 + w.pick(len(w.shards)-1, "to")) % len(w.shards)
	w.applyAndCheck(from, &allocator.TransferOut{
		SKU: w.drawSKU(), To: allocator.ShardID(to), Quantity: allocator.Quantity(1 + w.pick(12, "quantity")),
		OpenBucket: w.pick(2, "open") > 0,
	})
}

// sendMessages puts some messages of an outbox on the network, starting at a random position.
func (w *modelCluster) sendMessages() {
	from, to := w.pick(len(w.shards), "from"), w.pick(len(w.shards), "to")
	m := w.shards[from]
	after := m.model.vector.LastAckedSeq[to] + uint64(w.pick(3, "after"))
	most := 1 + w.pick(6, "most")
	got, first := m.real.OutboxMessages(allocator.ShardID(to), after, most)
	want := m.model.messages(allocator.ShardID(to), after, most)
	if !slices.Equal(got, want) || len(want) > 0 && first != after+1 {
		w.Fatalf("outbox %d to %d after %d, %d at most:\n got %d: %+v\nwant %+v", from, to, after, most, first, got, want)
	}
	if len(got) > 0 {
		w.network = append(w.network, packet{to, &allocator.TransferIn{From: allocator.ShardID(from), FirstSeq: first, Messages: slices.Clone(got)}})
	}
}

// deliverPacket delivers a random recent packet. The packet stays on the network, so it can be delivered again.
func (w *modelCluster) deliverPacket() {
	if len(w.network) == 0 {
		return
	}
	p := w.network[len(w.network)-1-w.pick(min(len(w.network), 10), "packet")]
	r := w.applyAndCheck(p.to, p.cmd)
	in, ok := p.cmd.(*allocator.TransferIn)
	if ok && w.pick(3, "loseAnswer") < 2 {
		w.network = append(w.network, packet{int(in.From), &allocator.TransferAck{To: allocator.ShardID(p.to), ThroughSeq: r.TransferSeq()}})
	}
}

// acknowledge acknowledges all or some of the messages that a shard has received from another.
func (w *modelCluster) acknowledge() {
	from, to := w.pick(len(w.shards), "from"), w.pick(len(w.shards), "to")
	if from == to {
		return
	}
	through := w.shards[to].model.vector.LastReceivedSeq[from]
	through -= min(through, uint64(w.pick(3, "late")))
	w.applyAndCheck(from, &allocator.TransferAck{To: allocator.ShardID(to), ThroughSeq: through})
}

// restart replaces a state by its restored snapshot.
func (w *modelCluster) restart() {
	m := w.shards[w.pick(len(w.shards), "shard")]
	image := w.snapshotBytes(m.real.Freeze())
	back, err := ledger.Restore(bytes.NewReader(image))
	if err != nil {
		w.Fatalf("Restore failed: %v", err)
	}
	if again := w.snapshotBytes(back.Freeze()); !bytes.Equal(image, again) {
		w.Fatalf("the snapshot of %d bytes was restored and written again as %d different bytes, want equal bytes", len(image), len(again))
	}
	if back.Config() != m.real.Config() || back.Hash() != m.real.Hash() {
		w.Fatalf("restored %+v hash %x, want %+v hash %x", back.Config(), back.Hash(), m.real.Config(), m.real.Hash())
	}
	m.real = back
}

func (w *modelCluster) snapshotBytes(v *ledger.View) []byte {
	var b bytes.Buffer
	n, err := v.WriteTo(&b)
	if err != nil || n != int64(b.Len()) {
		w.Fatalf("WriteTo = %d, %v; wrote %d bytes", n, err, b.Len())
	}
	return b.Bytes()
}

// freeze takes a view, and checks that the previous one has not changed.
func (w *modelCluster) freeze() {
	m := w.shards[w.pick(len(w.shards), "shard")]
	if m.frozen != nil && !bytes.Equal(m.frozenSnapshot, w.snapshotBytes(m.frozen)) {
		w.Fatalf("the snapshot of a frozen view changed, want it unchanged")
	}
	m.frozen = m.real.Freeze()
	m.frozenSnapshot = w.snapshotBytes(m.frozen)
}

func (w *modelCluster) verifyHash() {
	shard := w.pick(len(w.shards), "shard")
	s := w.shards[shard].real
	w.applyAndCheck(shard, &allocator.VerifyStateHash{AppliedCommands: s.AppliedCommands(), Hash: s.Hash()})
}

// lineSetOfBits returns the set that contains position i if bit i is set.
func lineSetOfBits(bits int) (set allocator.LineSet) {
	for i := range allocator.MaxLinesFormat5 {
		if bits>>i&1 != 0 {
			set.Add(i)
		}
	}
	return set
}
