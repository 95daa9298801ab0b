package ledger_test

// These tests run random programs against the reference model of model_test.go. A modelCluster has one real State
// and one model per shard, and a network that loses, duplicates, delays and reorders messages.
//
// After every step, the result, the buckets, the reservations, the outboxes and the totals must equal the model's,
// all invariants must hold, and a snapshot must be readable. The units of the whole cluster must add up, both now and in
// any exact cut of older reports.

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/internal/testutil/suite"
	"stockade/internal/testutil/testseed"
	"stockade/raftfsm/format"
	"stockade/tests/harness/ledgertest"
)

const retention = 400 // A short period lets records be purged within one program.

var modelSKUs = []allocator.SKU{"apple", "bread", "corn", "dates", "eggs"}

// shardPair is one shard as the implementation and as the model.
type shardPair struct {
	real  *ledger.State
	model *model
	// frozen is an earlier view, and frozenSnapshot is the snapshot that it produced then. The snapshot must never
	// change.
	frozen         *ledger.View
	frozenSnapshot []byte
	pastReports    map[allocator.SKU][]allocator.BucketReport
}

// packet is a command between shards. It stays on the network after its delivery, so that it can be duplicated.
type packet struct {
	to  int
	cmd allocator.Command
}

type modelCluster struct {
	*rapid.T
	shards        []*shardPair
	network       []packet
	ids           []allocator.ReservationID
	keyedCommands []allocator.Command // The commands with an idempotency key, for retries.
	lastCount     *allocator.InventoryCount
	keys          uint32
	lastSeq       []uint64 // The last reservation sequence number of each shard.
	deleted       map[allocator.SKU]bool
	stalePolicies map[allocator.SKU]allocator.Policy // See drawKnownPolicy.
	drained       bool                               // All messages have been delivered.
}

func TestModelOneShard(t *testing.T) {
	t.Parallel()
	testseed.Check(t, func(t *rapid.T) { runRandomProgram(t, 1) })
}

func TestModelCluster(t *testing.T) {
	t.Parallel()
	testseed.Check(t, func(t *rapid.T) { runRandomProgram(t, rapid.IntRange(2, 4).Draw(t, "shards")) })
}

func runRandomProgram(t *rapid.T, shards int) {
	w := newModelCluster(t, shards)
	w.createInitialSKUs()
	actions := w.actions()
	rounds := 3 // Repeat takes 30 steps on average.
	if !suite.Includes(suite.Full) {
		rounds = 1
	}
	for range rounds {
		t.Repeat(actions)
	}
	w.drain()
}

func newModelCluster(t *rapid.T, shards int) *modelCluster {
	w := &modelCluster{T: t, lastSeq: make([]uint64, shards), deleted: make(map[allocator.SKU]bool), stalePolicies: make(map[allocator.SKU]allocator.Policy)}
	first := drawFormat(t)
	expiries := rapid.SampledFrom([]int{1, 2, 5, 1000}).Draw(t, "expiriesPerStamp")
	for i := range shards {
		cfg := ledger.Config{Shard: allocator.ShardID(i), Shards: shards, Retention: retention, ExpiryPerStamp: expiries}
		// The model must see the commands that set the format, so the ledger starts without them.
		s := ledgertest.NewInFormat(t, cfg, format.OldestReleased)
		pair := &shardPair{real: s, model: newModel(cfg), pastReports: map[allocator.SKU][]allocator.BucketReport{}}
		pair.model.actualAvailable = func(sku allocator.SKU) allocator.Quantity { return pair.real.BriefBucketReport(sku).Available }
		w.shards = append(w.shards, pair)
		w.begin(i, 1000)
		w.upgradeShard(i, first)
	}
	return w
}

// actions returns the possible steps of a program. Earlier steps are drawn more often (see pick), and so are steps
// with a higher weight.
func (w *modelCluster) actions() map[string]func(*rapid.T) {
	acts := map[string]func(*rapid.T){"": func(*rapid.T) { w.checkCluster() }}
	add := func(weight int, name string, do func()) {
		for range weight {
			acts[fmt.Sprintf("%02d %s", len(acts), name)] = func(*rapid.T) { do() }
		}
	}
	add(7, "reserve", w.reserve)
	add(3, "confirm", w.confirm)
	add(2, "wait", w.joinWaitlist)
	add(2, "pre-order", w.preorder)
	add(1, "turn", w.unblockWaitlistEntry)
	add(2, "change", w.change)
	add(2, "return", w.returnUnits)
	add(2, "return late", w.returnOldSale)
	add(2, "ship", w.ship)
	add(1, "ship sold", w.shipSoldBefore)
	add(2, "advance", w.advance)
	add(2, "deliver", w.deliverPacket)
	add(2, "transfer", w.transfer)
	add(2, "repeat", w.retry)
	add(2, "send", w.sendMessages)
	add(1, "cancel", w.cancel)
	add(1, "extend", w.extend)
	add(1, "count buyer", w.countBuyer)
	add(1, "erase buyer", w.eraseBuyer)
	add(1, "keep receipts", w.setReturnWindow)
	add(1, "upgrade", w.upgrade)
	add(1, "put", w.putSKU)
	add(2, "re-enter", w.reenterOrders)
	add(1, "pause", w.pause)
	add(1, "restock", w.restock)
	add(1, "supply", w.updateStockAlerts)
	add(1, "adjust", w.adjust)
	add(2, "count", w.count)
	add(2, "move", w.move)
	add(1, "end allocations", w.endDueAllocations)
	add(1, "delete", w.deleteSKU)
	add(1, "acknowledge", w.acknowledge)
	add(1, "restart", w.restart)
	add(1, "freeze", w.freeze)
	add(1, "audit", w.verifyHash)
	add(1, "burst", func() { w.fillPage(w.pick(len(w.shards), "shard")) })
	add(2, "leap", w.advancePastRetention)
	add(2, "grow old", w.purgeAndRetry)
	return acts
}

// applyAndCheck applies one command to the state and the model of a shard, and compares everything.
func (w *modelCluster) applyAndCheck(shard int, cmd allocator.Command) allocator.Result {
	got := w.applyAndCompare(shard, cmd)
	w.check(shard)
	return got
}

// applyAndCompare applies one command to the state and the model of a shard, and compares only the results.
func (w *modelCluster) applyAndCompare(shard int, cmd allocator.Command) allocator.Result {
	m := w.shards[shard]
	got := w.apply(m.real, cmd)
	w.checkID(shard, cmd, got)
	want := m.model.apply(cmd, got)
	if !sameResult(got, want) {
		w.Fatalf("shard %d, %T%+v:\n got %+v\nwant %+v", shard, cmd, cmd, got, want)
	}
	return got
}

// apply encodes a command and applies it to a state. It also checks the prediction for a new reservation.
func (w *modelCluster) apply(s *ledger.State, cmd allocator.Command) allocator.Result {
	wire := cmd.AppendTo(nil)
	if err := ledger.ValidateCommand(wire); err != nil {
		w.Fatalf("ValidateCommand(%T%+v): %v", cmd, cmd, err)
	}
	prefix := []byte("before")
	var preview ledger.Preview
	var outlook ledger.Prediction
	previewed := preview.DecodeReserve(wire) || preview.DecodeJoinWaitlist(wire)
	if previewed {
		outlook = preview.Predict(s, s.LogTime())
		outlook.ClosedSKU = outlook.ClosedSKU.Clone() // The command is overwritten after it has been applied.
	}
	out, err := s.Apply(wire, prefix)
	if err != nil {
		w.Fatalf("Apply(%T%+v): %v", cmd, cmd, err)
	}
	for i := range wire { // The state must not retain the command's memory.
		wire[i] = '?'
	}
	if !bytes.HasPrefix(out, prefix) {
		w.Fatalf("Apply did not append to its output: %q", out)
	}
	var r allocator.Result
	if err := allocator.DecodeResult(out[len(prefix):], &r); err != nil {
		w.Fatalf("DecodeResult of %T%+v: %v", cmd, cmd, err)
	}
	if cmd.Kind().CreatesReservation() != previewed || previewed && !predictionMatches(outlook, r) {
		w.Fatalf("the prediction for %+v was %+v (decoded: %v), want it to match the result %+v",
			cmd, outlook, previewed, r)
	}
	return r
}

// predictionMatches reports whether a prediction agrees with the actual result.
func predictionMatches(o ledger.Prediction, r allocator.Result) bool {
	if o.KeySeen {
		return r.Replayed || r.Code == allocator.CodeKeyReused
	}
	if o.Code == allocator.CodeSaleNotOpen && (r.SKU != o.ClosedSKU || r.Turn() != o.Turn) {
		return false
	}
	return !r.Replayed && r.Code == o.Code
}

// checkID checks that the ID of a new reservation has the shard's number and a higher sequence number than before.
func (w *modelCluster) checkID(shard int, cmd allocator.Command, got allocator.Result) {
	if !cmd.Kind().CreatesReservation() || got.Code != allocator.CodeOK || got.Replayed {
		return
	}
	id := got.Reservation.ID
	if id.Shard != allocator.ShardID(shard) || id.Seq <= w.lastSeq[shard] && len(w.shards[shard].model.reservations) > 0 {
		w.Fatalf("shard %d issued the ID %v, want its own shard and a sequence number above %d", shard, id, w.lastSeq[shard])
	}
	if back, err := allocator.IDSalt(0).Parse(id.String()); err != nil || back != id {
		w.Fatalf("Parse(%q) = %v, %v; want the same ID", id, back, err)
	}
	w.lastSeq[shard] = id.Seq
	w.ids = append(w.ids, id)
}

// begin advances a shard's time in the state and the model.
func (w *modelCluster) begin(shard int, stamp allocator.Millis) {
	m := w.shards[shard]
	receipts := map[allocator.ReservationID]bool{}
	for id := range m.model.receipts {
		_, receipts[id] = m.real.ReservationOrReceipt(id)
	}
	if err := m.real.BeginBatch(stamp); err != nil {
		w.Fatalf("Begin(%d): %v", stamp, err)
	}
	m.model.begin(stamp, func(id allocator.ReservationID) bool { return receipts[id] })
	early, ok := m.model.purgeRecords(func(id allocator.ReservationID) bool { _, found := m.real.ReservationFromRecord(id); return !found })
	if !ok {
		w.Fatalf("shard %d at %d: reservation %v was purged before its retention period ended", shard, m.real.LogTime(), early)
	}
	for id, h := range m.model.receipts {
		if sale, there := m.real.ReservationOrReceipt(id); there {
			h.soldAt = sale.Ended
			w.followPurgeOfBuyer(m, h)
		} else if !h.receiptPurged {
			h.receiptPurged = true
			if h.outlastsReturnWindow() {
				w.Fatalf("shard %d at %d: the receipt of %v was purged with unshipped units", shard, m.real.LogTime(), id)
			}
			if max(h.Ended, h.shippedAt, h.readyAt)+m.model.returnWindow >= m.model.now {
				w.Fatalf("shard %d at %d: the receipt of %v was purged within its return window", shard, m.real.LogTime(), id)
			}
		}
	}
	w.check(shard)
}

// check compares everything that can be read from a shard.
func (w *modelCluster) check(shard int) {
	m := w.shards[shard]
	if err := m.real.CheckInvariants(); err != nil {
		w.Fatalf("shard %d: invariants: %v", shard, err)
	}
	if err := m.real.CheckSettledBuckets(); err != nil {
		w.Fatalf("shard %d: %v", shard, err)
	}
	if err := readBack(m.real); err != nil {
		w.Fatalf("shard %d: snapshot: %v", shard, err)
	}
	if m.real.LogTime() != m.model.now || m.real.AppliedCommands() != m.model.applied {
		w.Fatalf("shard %d: now %d, applied %d; want %d, %d", shard, m.real.LogTime(), m.real.AppliedCommands(), m.model.now, m.model.applied)
	}
	w.checkOutbox(m)
	for _, sku := range modelSKUs {
		w.checkBucket(m, sku)
	}
	for _, h := range m.model.reservations {
		got, ok := m.real.ReservationFromRecord(h.ID)
		if want := h.asRead(); !ok || !sameReservation(got, want) {
			w.Fatalf("shard %d: reservation %v:\n got %+v, %v\nwant %+v", shard, h.ID, got, ok, want)
		}
	}
	for _, h := range m.model.receipts {
		w.checkSale(m, h)
	}
	w.checkTotals(m)
	w.checkNextDue(m)
}

// checkSale compares a sale that has only a receipt with the model.
func (w *modelCluster) checkSale(m *shardPair, h *modelReservation) {
	got, ok := m.real.ReservationOrReceipt(h.ID)
	want := h.asRead()
	if m.model.format5Since == 0 {
		want.Backordered = nil
	}
	want.BuyerID, want.Reference = "", ""
	if !h.receiptHasKey {
		want.Revision = 0
	}
	want.Created = got.Created
	want.Expires = got.Ended
	want.Ended = got.Ended
	rounding := got.Ended - h.Ended
	wrongTimes := rounding < 0 || rounding > 999 || h.receiptHasKey && got.Created != h.Created
	if ok == h.receiptPurged || ok && (!sameReservation(got, want) || wrongTimes) {
		w.Fatalf("sale %v (receipt purged: %v):\n got %+v, %v\nwant %+v", h.ID, h.receiptPurged, got, ok, want)
	}
}

func (w *modelCluster) checkBucket(m *shardPair, sku allocator.SKU) {
	got, want := m.real.FullBucketReport(sku), m.model.report(sku)
	if got.StateHash != m.real.Hash() || got.Updated < got.Created || got.Updated > m.model.now {
		w.Fatalf("bucket %s: hash %x, want %x; created %d, updated %d, want them in order and not in the future",
			sku, got.StateHash, m.real.Hash(), got.Created, got.Updated)
	}
	want.SKU, want.StateHash, want.Updated = sku, got.StateHash, got.Updated
	// These fields serve only the undo of a count, which the model does not have.
	want.Counts.Chain = got.Counts.Chain
	want.Counts.UntimedAt, want.Counts.PreviousTimedAt = got.Counts.UntimedAt, got.Counts.PreviousTimedAt
	if !want.HasBucket {
		want.SKU = got.SKU // The report of an unknown SKU need not contain the name.
	}
	level := m.real.BriefBucketReport(sku)
	lean := want
	lean.Outbox = nil
	lean.ReceivedAllocations = nil
	lean.Metadata = nil
	lean.TransferVector = allocator.TransferVector{}
	lean.SKU = sku
	if !sameReport(&level, &lean) {
		w.Fatalf("level of %s:\n got %+v\nwant %+v", sku, level, lean)
	}
	if !sameReport(&got, &want) {
		w.Fatalf("bucket %s:\n got %+v\nwant %+v", sku, got, want)
	}
	if past := m.pastReports[sku]; len(past) == 0 || past[len(past)-1].AppliedCommands != got.AppliedCommands {
		m.pastReports[sku] = append(past, got)
	}
}

func (w *modelCluster) checkOutbox(m *shardPair) {
	var pending []allocator.ShardID
	for to := range allocator.ShardID(len(w.shards)) {
		after := m.model.vector.LastAckedSeq[to]
		got, first := m.real.OutboxMessages(to, after, allocator.MaxMessagesPerTransfer)
		want := m.model.messages(to, after, allocator.MaxMessagesPerTransfer)
		if !slices.Equal(got, want) || len(want) > 0 && first != after+1 {
			w.Fatalf("outbox to %d after %d:\n got %d: %+v\nwant %d: %+v", to, after, first, got, after+1, want)
		}
		if len(want) > 0 {
			pending = append(pending, to)
		}
	}
	if got := m.real.ShardsWithPendingMessages(); !slices.Equal(got, pending) {
		w.Fatalf("destinations %v, want %v", got, pending)
	}
	if got := m.real.TransferVector(); !sameVector(got, m.model.vector) {
		w.Fatalf("vector %+v, want %+v", got, m.model.vector)
	}
}

func (w *modelCluster) checkTotals(m *shardPair) {
	got, want := m.real.Stats(), m.model.totals()
	if got.Records < len(m.model.reservations) {
		w.Fatalf("Stats reports %d records, want at least %d", got.Records, len(m.model.reservations))
	}
	want.Records = got.Records
	want.Receipts = got.Receipts
	want.OverdueOrders = got.OverdueOrders
	want.MemoryBytes = got.MemoryBytes
	want.ExpiryLag = got.ExpiryLag
	if got != want {
		w.Fatalf("stats:\n got %+v\nwant %+v", got, want)
	}
}

// checkNextDue checks that NextDueTime is not later than the next expiry.
func (w *modelCluster) checkNextDue(m *shardPair) {
	var next allocator.Millis
	for _, h := range m.model.reservations {
		if h.Status == allocator.StatusReserved && (next == 0 || h.Expires < next) {
			next = h.Expires
		}
	}
	if next == 0 {
		return
	}
	if due, ok := m.real.NextDueTime(); !ok || due > max(next, m.model.now+1) {
		w.Fatalf("the next due time is %d, %v; want no later than the expiry at %d", due, ok, next)
	}
}
