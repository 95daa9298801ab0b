package ledger_test

// The reference model represents one shard as plain maps and slices, and is written for readability. It shares only
// the command and result types with the implementation. model_program_test.go compares the two.
//
// The model takes from the implementation's result only what the specification leaves open, such as the ID of a new
// reservation and whether an expired record or receipt has been purged yet. It covers the rules of all formats.

import (
	"maps"
	"math"
	"slices"
	"sort"

	"stockade/allocator"
	"stockade/allocator/ledger"
)

// buyerAndSKU identifies a per-buyer counter.
type buyerAndSKU struct {
	buyer allocator.BuyerHash
	sku   allocator.SKU
}

// modelBucket is one SKU's stock in one shard.
type modelBucket struct {
	allocator.BucketReport
	sent, acked, received   map[allocator.ShardID]allocator.Quantity
	alertLevel              int                                         // The last alert level. See alertLevelFor.
	alertQuietUntil         allocator.Millis                            // No alert reports a higher level before this time.
	lastCountAt             allocator.Millis                            // The time of the last count that stated its time.
	futureCount             struct{ stated, recorded allocator.Millis } // See countTime.
	lastSeqAtReset          map[allocator.BuyerHash]uint64
	movements               []modelMovement    // Sorted by time. A non-anchor shard keeps only the unsent movements.
	cameIn                  allocator.Quantity // Anchor only: all units that ever came in.
	shippedReported         allocator.Quantity // The shipped units that were reported to the anchor.
	shipmentReportsInFlight int
	pulled                  allocator.Quantity // The requested units that stay in a non-anchor shard.
	index                   int                // The position in the order of creation.
	waitlist                []modelTicket      // Only the anchor has a waitlist.
	setsAsideUnits          bool               // Incoming units are set aside for the first entry.
	setAsideDeadline        allocator.Millis
	setAsideUnits           allocator.Quantity
	issuedBackorders        allocator.Quantity                      // Anchor only.
	tickets                 map[allocator.MessageKind][]modelTicket // The anchor's backorder tickets.
	m                       *model

	// surplusMayStay is set by the upgrade to format 6, which does not itself send any units to the anchor. The model
	// follows the implementation in which later command does that.
	surplusMayStay bool

	// hasUndatedStock means that the SKU was created with units but without a count time, and has not been counted since.
	hasUndatedStock bool
}

// modelReservation is a reservation together with its internal state.
type modelReservation struct {
	allocator.Reservation
	m                   *model
	key                 allocator.Key
	buyer               allocator.BuyerHash
	counted             map[allocator.SKU]bool               // The lines that count against the per-buyer limit.
	exempt              map[allocator.SKU]allocator.Quantity // The units from before a reset of the buyer's count.
	lateConfirmRejected bool                                 // A late confirmation was rejected.
	buyerOnOtherShard   bool                                 // A change replaced the buyer with one whom another shard counts.
	partiallyConfirmed  bool
	receiptHasKey       bool
	receiptPurged       bool
	soldAt              allocator.Millis // A receipt rounds this time up by at most a second.
	hadAlternatives     bool             // The request allowed alternative SKUs.

	firstBuyer        allocator.BuyerHash // The buyer in the original request.
	returnWindowEnded bool                // The return window has ended once, even if it was extended later.

	// returnedShipped is the part of returned that had been shipped.
	shipped, returned, returnedShipped map[allocator.SKU]allocator.Quantity
	shippedAt                          allocator.Millis
	mayHaveRestartedAt                 allocator.Millis // The time of a return that may have come after the return window.
	backordered                        map[allocator.SKU]allocator.Quantity
	isUnfilledPreorder                 bool
	readyAt                            allocator.Millis                // When the last backordered unit arrived.
	shippedByCutoff                    map[allocator.SKU]bool          // The lines that the shipment cutoff covers.
	deletedSKUNames                    map[allocator.SKU]allocator.SKU // The model's names for the deleted SKUs of the lines.

	waited   bool // The reservation started on a waitlist.
	offered  bool
	offerTTL allocator.Millis
}

// modelRecord is the record that an idempotency key refers to.
type modelRecord struct {
	kind        allocator.Kind
	body        allocator.Fingerprint
	result      allocator.Result
	reservation *modelReservation // It is nil for commands that create no reservation.
	bucket      *modelBucket
	purgeable   bool
}

// modelMessage is one entry of an outbox.
type modelMessage struct {
	seq  uint64
	kind allocator.MessageKind
	sku  allocator.SKU // The model's name for the SKU. See retireBucket.
	name allocator.SKU
	qty  allocator.Quantity

	ticket uint64
	from   allocator.SKU
	backAt allocator.Millis
}

// model is the reference model of one shard.
type model struct {
	cfg          ledger.Config
	now          allocator.Millis
	expiryBudget int // The expiries that are still allowed at this timestamp.
	buckets      map[allocator.SKU]*modelBucket
	reservations []*modelReservation // Sorted by ID.
	keys         map[allocator.Key]*modelRecord
	bought       map[buyerAndSKU]allocator.Quantity
	// These fields count the sold units whose records have been purged.
	purgedSold              map[allocator.SKU]allocator.Quantity
	purgedShipped           map[allocator.SKU]allocator.Quantity // The shipped part of purgedSold.
	purgedBought            map[buyerAndSKU]allocator.Quantity
	receipts                map[allocator.ReservationID]*modelReservation // The sales without a record.
	returnWindow            allocator.Millis                              // Zero until receipts are enabled.
	maxDeletedVersion       uint64
	maxDeletedPublicVersion uint64
	maxDeletedIncarnation   allocator.Millis
	lastSeqBeforeReceipts   uint64
	lastSeq                 uint64           // The highest sequence number so far.
	outbox                  [][]modelMessage // Indexed by destination.
	format5Since            allocator.Millis // Zero until format 5 is enabled.
	rules                   allocator.RulesVersion
	salesGeneration         allocator.SalesGeneration
	keysUncertainUntil      allocator.Millis // Keys up to this time may have been used.
	vector                  allocator.TransferVector
	applied                 uint64
	stats                   allocator.Stats // Only the cumulative counters.
	shipsOrders             bool

	actualAvailable func(allocator.SKU) allocator.Quantity // Reads the implementation. See surplusMayStay.
}

func newModel(cfg ledger.Config) *model {
	return &model{
		cfg:     cfg,
		buckets: map[allocator.SKU]*modelBucket{},
		keys:    map[allocator.Key]*modelRecord{},
		bought:  map[buyerAndSKU]allocator.Quantity{},

		purgedSold:    map[allocator.SKU]allocator.Quantity{},
		purgedShipped: map[allocator.SKU]allocator.Quantity{},
		purgedBought:  map[buyerAndSKU]allocator.Quantity{},
		receipts:      map[allocator.ReservationID]*modelReservation{},
		outbox:        make([][]modelMessage, cfg.Shards),
		vector: allocator.TransferVector{
			LastSentSeq:     make([]uint64, cfg.Shards),
			LastAckedSeq:    make([]uint64, cfg.Shards),
			LastReceivedSeq: make([]uint64, cfg.Shards),
		},
	}
}

// begin advances the time and expires the due reservations, oldest first. hasReceipt reports whether the
// implementation has the receipt of a sale.
func (m *model) begin(stamp allocator.Millis, hasReceipt func(allocator.ReservationID) bool) {
	advanced := stamp > m.now
	if advanced {
		m.now = stamp
		m.expiryBudget = m.cfg.ExpiryPerStamp
	}
	m.markPurgeableKeys()
	due := m.overdueReservations()
	for _, h := range due[:min(len(due), m.expiryBudget)] {
		if h.Status == allocator.StatusWaiting {
			m.endWaitlistEntry(h, allocator.StatusExpired)
		} else {
			m.release(h)
			m.end(h, allocator.StatusExpired)
		}
		m.reconcile(slices.DeleteFunc(slices.Clone(modelSKUs), func(sku allocator.SKU) bool { return quantityOf(h.Lines, sku) == 0 }))
		m.expiryBudget--
	}
	m.serveAllWaitlists()
	for sku, b := range m.buckets {
		if advanced && b.BuyerLimitBackfillRunning {
			b.BuyerLimitBackfillRunning = false
			m.backfillLimit(sku, hasReceipt)
		}
	}
}

// backfillLimit counts the units that buyers had of a SKU before it got a limit. For a deleted SKU, it removes the
// counters.
func (m *model) backfillLimit(sku allocator.SKU, hasReceipt func(allocator.ReservationID) bool) {
	if m.buckets[sku].Policy.Deleted {
		mine := func(who buyerAndSKU, _ allocator.Quantity) bool { return who.sku == sku }
		maps.DeleteFunc(m.bought, mine)
		maps.DeleteFunc(m.purgedBought, mine)
		for _, h := range slices.Concat(m.reservations, slices.Collect(maps.Values(m.receipts))) {
			maps.DeleteFunc(h.counted, func(name allocator.SKU, _ bool) bool { return h.modelSKU(name) == sku })
		}
		return
	}
	for who, units := range m.purgedBought {
		if who.sku == sku {
			m.bought[who] -= units
			delete(m.purgedBought, who)
		}
	}
	for id, h := range m.receipts {
		if units := quantityOf(h.Lines, sku); h.buyer != (allocator.BuyerHash{}) && h.modelSKU(sku) == sku && hasReceipt(id) && !h.predatesReset(sku) {
			m.bought[buyerAndSKU{h.buyer, sku}] += units
			m.purgedBought[buyerAndSKU{h.buyer, sku}] += units
		}
	}
	for _, h := range m.reservations {
		open := h.isOpen() || h.Status == allocator.StatusConfirmed
		if units := quantityOf(h.Lines, sku); open && units > 0 && h.modelSKU(sku) == sku && h.buyer != (allocator.BuyerHash{}) && !h.counted[sku] && !m.buyerCountedElsewhere(h) && !h.predatesReset(sku) {
			h.counted[sku] = true
			m.bought[buyerAndSKU{h.buyer, sku}] += units
		}
	}
}

// scheduleLimitBackfill schedules a backfill for the next timestamp if a SKU has just received a limit, or was
// deleted with one.
func (m *model) scheduleLimitBackfill(b *modelBucket, before allocator.Quantity) {
	b.BuyerLimitBackfillRunning = b.BuyerLimitBackfillRunning || (before == 0 || b.Policy.Deleted) && b.Policy.MaxPerBuyer != 0 && m.returnWindow != 0
}

// overdueReservations returns the overdue reservations, sorted by expiry time and ID.
func (m *model) overdueReservations() []*modelReservation {
	var due []*modelReservation
	for _, h := range m.reservations {
		if h.isOpen() && h.Expires <= m.now {
			due = append(due, h)
		}
	}
	sort.SliceStable(due, func(i, j int) bool { return due[i].Expires < due[j].Expires })
	return due
}

func (m *model) end(h *modelReservation, s allocator.Status) {
	h.Status = s
	h.Ended = m.now
	h.soldAt = m.now
	m.stats.EndedByStatus[s]++
}

// release makes all units of an open reservation available again. The lines keep their quantities, for display.
func (m *model) release(h *modelReservation) {
	for _, l := range h.Lines {
		b := m.buckets[h.modelSKU(l.SKU)]
		b.Reserved -= l.Quantity
		b.Available += l.Quantity
		m.uncount(h, l.SKU, l.Quantity)
		m.reduceLineBackordered(h, l.SKU, l.Quantity, 0)
	}
}

func (m *model) uncount(h *modelReservation, sku allocator.SKU, qty allocator.Quantity) {
	qty = h.giveUpUnits(sku, qty)
	if h.counted[sku] {
		m.bought[buyerAndSKU{h.buyer, h.modelSKU(sku)}] -= qty
	}
}

// apply applies a command and returns the expected result. got is the implementation's result.
func (m *model) apply(cmd allocator.Command, got allocator.Result) allocator.Result {
	m.applied++
	known := slices.Clone(m.vector.LastReceivedSeq)
	r := m.dispatch(cmd, got)
	r.At = m.now
	switch c := cmd.(type) { // Reconcile the SKUs in the same order as the implementation.
	case *allocator.TransferIn:
		for i, msg := range c.Messages {
			if c.FirstSeq+uint64(i) > known[c.From] {
				m.reconcile([]allocator.SKU{msg.SKU})
			}
		}
	case *allocator.MoveStock:
		m.reconcile([]allocator.SKU{c.SKU, c.To})
	}
	m.reconcile(modelSKUs)
	return r
}

func (m *model) dispatch(cmd allocator.Command, got allocator.Result) allocator.Result {
	m.raiseRulesFor(cmd)
	switch c := cmd.(type) {
	case *allocator.Reserve:
		return m.applyIdempotently(newModelOp(c, c.Key, c.Fingerprint), got, func() allocator.Result { return m.reserve(c, got.Reservation.ID) })
	case *allocator.JoinWaitlist:
		return m.applyIdempotently(newModelOp(c, c.Key, c.Fingerprint), got, func() allocator.Result { return m.joinWaitlist(c, got.Reservation.ID) })
	case *allocator.ReenterOrder:
		return m.reenterOrder(c, got)
	case *allocator.SetSalesState:
		m.setSalesState(c)
	case *allocator.Return:
		return m.applyIdempotently(newModelOp(c, c.Key, c.Fingerprint), got, func() allocator.Result { return m.applyReturn(c, got) })
	case *allocator.Change:
		return m.applyIdempotently(newModelOp(c, c.Key, c.Fingerprint), got, func() allocator.Result { return finalizeResult(m.change(c), c.ClusterAvailable) })
	case *allocator.PutSKU:
		put := func() allocator.Result { return finalizeResult(m.putSKU(c), c.ClusterAvailable) }
		plannedVersion := c.PlannedVersion
		if c.PlannedAbsent && m.buckets[c.SKU] != nil {
			plannedVersion = math.MaxUint64 // Every version conflicts with the plan.
		}
		return m.applyPlanned(newModelOp(c, c.Key, c.Fingerprint), plannedVersion, got, put)
	case *allocator.Restock:
		return m.applyIdempotently(newModelOp(c, c.Key, c.Fingerprint), got, func() allocator.Result { return m.restock(c) })
	case *allocator.Adjust:
		return m.applyIdempotently(newModelOp(c, c.Key, c.Fingerprint), got, func() allocator.Result { return finalizeResult(m.adjust(c), c.ClusterAvailable) })
	case *allocator.MoveStock:
		return m.applyIdempotently(newModelOp(c, c.Key, c.Fingerprint), got, func() allocator.Result { return finalizeResult(m.moveStock(c), c.ClusterAvailable) })
	case *allocator.Ship:
		return m.applyIdempotently(newModelOp(c, c.Key, c.Fingerprint), got, func() allocator.Result { return m.ship(c, got) })
	case *allocator.ShipSoldBefore:
		op := modelOp{key: c.Key, kind: c.Kind(), sku: c.SKU, replayOnly: c.Before <= m.now} // Only a future cutoff needs its key.
		return m.applyIdempotently(op, got, func() allocator.Result { return m.shipUnitsSoldBefore(c) })
	case *allocator.InventoryCount:
		return m.applyIdempotently(newModelOp(c, c.Key, c.Fingerprint), got, func() allocator.Result { return m.applyInventoryCount(c, got) })
	case *allocator.SetReturnWindow:
		m.setReturnWindow(c.Window)
		return allocator.Result{}
	case *allocator.EnableFormat5:
		m.enableFormat5()
		return allocator.Result{}
	case *allocator.ActivateWaitlistEntry:
		m.unblockWaitlistEntry(c.ID)
	case *allocator.CountBuyerUnits:
		return m.applyIdempotently(newModelOp(c, c.Key, c.Fingerprint), got, func() allocator.Result { return m.countBuyer(c) })
	case *allocator.EraseBuyer:
		return m.eraseBuyer(c, got)
	case *allocator.Confirm:
		return m.confirm(c)
	case *allocator.Cancel:
		return m.cancel(c)
	case *allocator.Extend:
		return m.extend(c)
	case *allocator.DeleteSKU:
		return m.deleteSKU(c)
	case *allocator.SetPaused:
		return m.applyPlanned(newModelOp(c, c.Key, c.Fingerprint), c.PlannedVersion, got, func() allocator.Result { return m.setPaused(c) })
	case *allocator.ReportStockLevel:
		return m.updateStockAlertLevel(c)
	case *allocator.TransferOut:
		return m.transferOut(c)
	case *allocator.TransferIn:
		return m.transferIn(c)
	case *allocator.TransferAck:
		return m.transferAck(c)
	}
	return allocator.Result{}
}

// modelOp contains the parts of a command that determine its idempotency.
type modelOp struct {
	sku             allocator.SKU           // The SKU that the command changes, if any.
	id              allocator.ReservationID // The reservation that the command changes, if any.
	key             allocator.Key
	kind            allocator.Kind
	body            allocator.Fingerprint
	hasAlternatives bool // Attempts with other lines follow if this one is rejected.

	returnsStock bool // The result contains the stock levels.
	fromShipped  bool // The command returns shipped units, which may become possible later.
	replayOnly   bool // The command may replay a stored result, but stores none.
	isDatedMove  bool
}

func newModelOp(c allocator.Command, k allocator.Key, b allocator.Fingerprint) modelOp {
	r := modelOp{key: k, kind: c.Kind(), body: b}
	switch c := c.(type) {
	case *allocator.Change:
		r.hasAlternatives, r.id = c.HasAlternatives, c.ID
	case *allocator.PutSKU:
		r.sku = c.SKU
	case *allocator.SetPaused:
		r.sku = c.SKU
	case *allocator.CountBuyerUnits:
		r.sku = c.SKU
	case *allocator.Restock:
		r.sku = c.SKU
	case *allocator.Adjust:
		r.sku, r.returnsStock = c.SKU, c.AllowNegative
	case *allocator.MoveStock:
		r.sku, r.replayOnly = c.SKU, c.ReplayOnly
		r.returnsStock, r.isDatedMove = c.At != 0, c.At != 0
	case *allocator.InventoryCount:
		r.returnsStock = true
		r.sku, r.replayOnly = c.SKU, c.ReplayOnly
	case *allocator.Return:
		r.fromShipped, r.id = c.From == allocator.FromShipped, c.ID
	case *allocator.Ship:
		r.id = c.ID
	}
	return r
}

// finalizeResult makes a rejection for missing units final if left contains the cluster-wide stock of
// the SKU.
func finalizeResult(r allocator.Result, left allocator.ClusterAvailable) allocator.Result {
	for _, s := range r.Shortages {
		if s.SKU == left.SKU {
			ahead := allocator.Quantity(0) // Available units that are not in stock.
			if r.Code == allocator.CodeTooFewAvailableToRemove {
				ahead = s.Requested - r.Requested
			}
			r.SKU = left.SKU
			r.Limit = 0
			r.Requested = s.Requested - ahead
			r.Available = max(0, left.Units-ahead)
			r.Shortages = nil
		}
	}
	return r
}

// applyIdempotently replays the result of a known key. For a new key, it applies the command. It stores the result
// if the command succeeded, or if a delayed duplicate must not override the rejection.
func (m *model) applyIdempotently(k modelOp, got allocator.Result, do func() allocator.Result) allocator.Result {
	if rec := m.recordOf(k.key, got); rec != nil {
		if rec.kind != k.kind || rec.body != k.body {
			return allocator.Result{Code: allocator.CodeKeyReused}
		}
		if r, ok := m.replayFromReceipt(rec, k, got); ok {
			return r
		}
		first := rec.result
		first.Replayed = true
		if rec.reservation != nil {
			if rec.reservation.replaysCurrentState() {
				first.Reservation = rec.reservation.asResult()
				first.Reservation.Status, first.Reservation.Ended = rec.reservation.replayedStatus(), 0
				if rec.reservation.Revision == 0 && !rec.reservation.waited {
					first.Reservation.Expires = rec.result.Reservation.Expires
				}
			}
			first.Reservation.CurrentStatus, first.Reservation.Backordered = rec.reservation.statusNow(), rec.reservation.asResult().Backordered
			first.Reservation.PreorderFilledAt = rec.reservation.asResult().PreorderFilledAt
		}
		return first
	}
	r := do()
	keep := r.Code == allocator.CodeOK || r.Code == allocator.CodeReservationNotConfirmed
	switch k.kind {
	case allocator.KindReturn:
		keep = keep || k.fromShipped && r.Code == allocator.CodeLinesExceedReservation
	case allocator.KindReserve, allocator.KindJoinWaitlist, allocator.KindReenterOrder, allocator.KindShip, allocator.KindSetPaused:
	case allocator.KindChange: // Store the rejections that a later attempt might not get.
		keep = r.Code == allocator.CodeOK || r.Code >= allocator.CodeSKUNotFound && r.Code != allocator.CodePreconditionFailed && r.Code != allocator.CodeSKUHasComponents && len(r.Shortages) == 0 && !k.hasAlternatives
	default:
		keep = len(r.Shortages) == 0 && !k.replayOnly
	}
	keep = keep && (r.Code == allocator.CodeOK || m.format5Since == 0 || !reportsPhysicalEvent[k.kind] && !k.isDatedMove)
	if keep && k.key != (allocator.Key{}) {
		rec := &modelRecord{kind: k.kind, body: k.body, result: r}
		rec.result.At = m.now
		if m.returnWindow != 0 && k.kind != allocator.KindShipSoldBefore && k.kind != allocator.KindCountBuyerUnits {
			rec.bucket = m.buckets[k.sku]
		}
		if k.kind.CreatesReservation() {
			rec.reservation = m.reservations[len(m.reservations)-1]
		}
		m.keys[k.key] = rec
	}
	return r
}

// recordOf returns the record of a key, or nil if there is none. The model knows only the minimum lifetime of a key
// that created no reservation. After that, it follows the implementation's result.
func (m *model) recordOf(k allocator.Key, got allocator.Result) *modelRecord {
	rec := m.keys[k]
	if rec != nil && rec.bucket != nil && rec.bucket.Policy.Deleted {
		delete(m.keys, k)
		return nil
	}
	if rec == nil || rec.reservation != nil && !rec.reservation.receiptPurged || rec.reservation == nil && !rec.purgeable {
		return rec
	}
	if rec.reservation == nil && (got.Replayed || got.Code == allocator.CodeKeyReused) {
		return rec
	}
	delete(m.keys, k)
	return nil
}

// purgeRecords removes the reservations that the implementation has purged. If one was purged before its retention
// period ended, purgeRecords returns its ID and false.
func (m *model) purgeRecords(gone func(allocator.ReservationID) bool) (early allocator.ReservationID, ok bool) {
	kept := m.reservations[:0:0]
	ok = true
	for _, h := range m.reservations {
		switch {
		case !gone(h.ID):
			kept = append(kept, h)
		case h.isOpen() || h.Ended+m.cfg.Retention > m.now:
			early, ok = h.ID, false
		default:
			h.receiptHasKey = m.format5Since != 0 && h.Status == allocator.StatusConfirmed
			if !h.receiptHasKey {
				delete(m.keys, h.key)
			}
			m.keepPurgedSale(h)
		}
	}
	m.reservations = kept
	for _, h := range m.receipts {
		h.returnWindowEnded = h.returnWindowEnded || max(h.Ended, h.shippedAt, h.readyAt)+m.returnWindow < m.now
	}
	return early, ok
}

// keepPurgedSale keeps the units of a sale whose record was purged, as a receipt or, before receipts are enabled,
// in the totals.
func (m *model) keepPurgedSale(h *modelReservation) {
	if h.Status != allocator.StatusConfirmed {
		return
	}
	if m.returnWindow != 0 {
		m.receipts[h.ID] = h
	}
	for _, l := range h.Lines {
		if m.returnWindow == 0 {
			m.purgedSold[h.modelSKU(l.SKU)] += l.Quantity
		}
		if h.counted[l.SKU] && !h.predatesReset(l.SKU) {
			m.purgedBought[buyerAndSKU{h.buyer, h.modelSKU(l.SKU)}] += l.Quantity
		}
	}
}

func (m *model) findReservation(id allocator.ReservationID) *modelReservation {
	for _, h := range m.reservations {
		if h.ID == id {
			return h
		}
	}
	return nil
}

// asRead returns a copy of the reservation as a read returns it.
func (h *modelReservation) asRead() allocator.Reservation {
	r, shipped := h.Reservation, map[allocator.SKU]allocator.Quantity{}
	for _, l := range h.Lines {
		shipped[l.SKU] = h.netShipped(l.SKU) + h.returnedShipped[l.SKU]
	}
	r.Lines = slices.Clone(h.Lines)
	r.Shipped = h.toLines(shipped)
	r.Returned = h.toLines(h.returned)
	if r.Status == allocator.StatusConfirmed {
		unshipped := map[allocator.SKU]allocator.Quantity{}
		for _, l := range h.Lines {
			unshipped[l.SKU] = l.Quantity - h.netShipped(l.SKU)
		}
		r.Unshipped, r.UnshippedKnown = h.toLines(unshipped), true
	}
	r.NeverOffered = h.waited && !h.offered && !h.isOpen()
	r.Backordered = h.toLines(h.backordered)
	if len(r.Backordered) == 0 {
		r.PreorderFilledAt = h.readyAt
	}
	return r
}

// asResult returns a copy of the reservation as a command's result contains it. Before format 5, a result omits the
// units that were shipped by a cutoff. Before format 9, it omits the unshipped units.
func (h *modelReservation) asResult() allocator.Reservation {
	r := h.asRead()
	r.NeverOffered = false
	if h.m.rules < allocator.Rules9 {
		r.OmitUnshipped()
	}
	if h.m.format5Since == 0 {
		r.Shipped = h.toLines(h.shipped)
	}
	return r
}

// toLines converts quantities to lines, in the order of the reservation's lines.
func (h *modelReservation) toLines(all map[allocator.SKU]allocator.Quantity) (lines []allocator.Line) {
	for _, l := range h.Lines {
		if qty := all[l.SKU]; qty > 0 {
			lines = append(lines, allocator.Line{SKU: l.SKU, Quantity: qty})
		}
	}
	return lines
}

// resultWithReservation returns a result that contains a reservation.
func resultWithReservation(h *modelReservation, code allocator.Code) allocator.Result {
	return allocator.Result{Code: code, Reservation: h.asResult()}
}

// rejectionSet collects rejections. It keeps the one with the highest precedence, for the first line that has it.
type rejectionSet struct {
	allocator.Result
	shortages []allocator.Shortage
	// For a request with alternatives: the SKUs whose lack of units outranks their limits.
	lacksUnits map[allocator.SKU]bool
}

func (v *rejectionSet) reject(r allocator.Result) {
	if v.lacksUnits[r.SKU] && r.Code > allocator.CodeSaleNotOpen && r.Code < allocator.CodeInsufficientStock {
		return
	}
	if v.Code == allocator.CodeOK || r.Code < v.Code {
		v.Result = r
	}
}

// result returns the rejection, with the shortages if a transfer could resolve it.
func (v *rejectionSet) result() allocator.Result {
	r := v.Result
	if r.Code == allocator.CodeNoBucket || r.Code == allocator.CodeInsufficientStock {
		r.Shortages = v.shortages
	}
	return r
}
