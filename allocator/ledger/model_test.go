package ledger_test

// The reference model: the stock of one shard as plain maps and slices, written
// from the specification for readability. It shares only the contract types with
// the implementation. model_program_test.go compares the two. The model uses the
// implementation's answer for two things only: the id of a new reservation, and
// whether a record past its retention is gone yet.

import (
	"maps"
	"slices"
	"sort"

	"stockade/allocator"
	"stockade/allocator/ledger"
)

// buyerCounter is what a buyer limit counts: one buyer, one SKU.
type buyerCounter struct {
	buyer allocator.Buyer
	sku   allocator.SKU
}

// modelBucket is one SKU's stock in one shard.
type modelBucket struct {
	allocator.BucketReport
	sent, acked, received map[allocator.ShardID]allocator.Quantity
	supply                int                // 3: nothing is known, 2: it was told last that the SKU is sold out, 1: that it runs low
	quiet                 allocator.Millis   // until then it is not told that there is more
	countedAt             allocator.Millis   // the time of the last count that told it
	booked                []modelBooking     // by time: at the anchor all since facts, elsewhere what that is to be told
	cameIn                allocator.Quantity // at the anchor: all units that ever did
	told                  allocator.Quantity // the part of Gone that the anchor was told of
	telling               bool
	pulled                allocator.Quantity // what the anchor had no use for although the SKU is short
	no                    int                // in the order of making
	list                  []modelTicket      // at the anchor: who waits
	gathers               bool               // what comes is kept for the first of them
	until                 allocator.Millis   // for so long
	kept                  allocator.Quantity
	promised              allocator.Quantity                      // at the anchor: handed out as not there
	tickets               map[allocator.MessageKind][]modelTicket // at the anchor: who lacks them
	m                     *model
}

// modelHold is a reservation with its internal state.
type modelHold struct {
	allocator.Reservation
	m       *model
	key     allocator.Key
	buyer   allocator.Buyer
	counted map[allocator.SKU]bool // lines that count against the buyer's limit
	refused bool                   // a late confirm was refused
	moved   bool                   // a change gave it another buyer, for whom another shard counts
	part    bool                   // only a part of what it held was sold
	keyed   bool                   // its receipt has its key
	gone    bool                   // so has its receipt
	sold    allocator.Millis       // when; a receipt has it up to a second late
	chosen  bool                   // its request allowed other lines

	firstBuyer allocator.Buyer // of its request
	over       bool            // its time for returns was over once, also if that is longer now

	shipped, returned, back map[allocator.SKU]allocator.Quantity // since it was sold; back: returned after it was shipped
	shippedAt               allocator.Millis
	backordered             map[allocator.SKU]allocator.Quantity // not come yet
	ahead                   bool                                 // it is sold, and lacks units
	ready                   allocator.Millis                     // when it got the last one
	allAway                 map[allocator.SKU]bool               // everything that was sold by then has left
	buried                  map[allocator.SKU]allocator.SKU

	waited bool             // it was on a waiting list
	ttl    allocator.Millis // how long it holds what comes for it
}

// modelRecord is what a key refers to.
type modelRecord struct {
	kind  allocator.Kind
	body  allocator.Fingerprint
	first allocator.Result
	hold  *modelHold // nil for keyed operations
	of    *modelBucket
	over  bool // it may be forgotten
}

// modelMessage is one entry of an outbox.
type modelMessage struct {
	seq  uint64
	kind allocator.MessageKind
	sku  allocator.SKU // as the model has it: see bury
	name allocator.SKU
	qty  allocator.Quantity

	ticket uint64
	from   allocator.SKU
	backAt allocator.Millis
}

// model is one shard.
type model struct {
	cfg     ledger.Config
	now     allocator.Millis
	budget  int // expiries left at this stamp
	buckets map[allocator.SKU]*modelBucket
	holds   []*modelHold // by id
	keys    map[allocator.Key]*modelRecord
	bought  map[buyerCounter]allocator.Quantity
	// Units sold by reservations whose records are gone, and how many of them
	// count against buyers' limits.
	soldOnce   map[allocator.SKU]allocator.Quantity
	awayOnce   map[allocator.SKU]allocator.Quantity // the part of them that was shipped
	boughtOnce map[buyerCounter]allocator.Quantity
	receipts   map[allocator.ReservationID]*modelHold // sold, without a record
	returnsFor allocator.Millis                       // 0: no receipts yet
	deleted    uint64                                 // the highest version of a SKU that was deleted
	bornLast   allocator.Millis                       // the latest of them
	lastOld    uint64                                 // highest sequence number before there were receipts
	newest     uint64                                 // highest sequence number so far
	outbox     [][]modelMessage                       // by destination
	facts      allocator.Millis                       // since when the shard goes by facts; 0: it does not
	restored   allocator.Millis                       // keys from before may have been used
	vector     allocator.Vector
	applied    uint64
	stats      allocator.Stats // the counters that only grow
}

func newModel(cfg ledger.Config) *model {
	return &model{
		cfg:     cfg,
		buckets: map[allocator.SKU]*modelBucket{},
		keys:    map[allocator.Key]*modelRecord{},
		bought:  map[buyerCounter]allocator.Quantity{},

		soldOnce:   map[allocator.SKU]allocator.Quantity{},
		awayOnce:   map[allocator.SKU]allocator.Quantity{},
		boughtOnce: map[buyerCounter]allocator.Quantity{},
		receipts:   map[allocator.ReservationID]*modelHold{},
		outbox:     make([][]modelMessage, cfg.Shards),
		vector: allocator.Vector{
			Sent:     make([]uint64, cfg.Shards),
			Acked:    make([]uint64, cfg.Shards),
			Received: make([]uint64, cfg.Shards),
		},
	}
}

// begin advances time and expires what is due, oldest first.
// has reports whether there is a receipt.
func (m *model) begin(stamp allocator.Millis, has func(allocator.ReservationID) bool) {
	advanced := stamp > m.now
	if advanced {
		m.now = stamp
		m.budget = m.cfg.ExpiryPerStamp
	}
	m.ageKeys()
	due := m.due()
	for _, h := range due[:min(len(due), m.budget)] {
		if h.Status == allocator.StatusWaiting {
			m.stopWaiting(h, allocator.StatusExpired)
		} else {
			m.release(h)
			m.end(h, allocator.StatusExpired)
		}
		m.settle(slices.DeleteFunc(slices.Clone(worldSKUs), func(sku allocator.SKU) bool { return heldOf(h.Lines, sku) == 0 }))
		m.budget--
	}
	m.openSales()
	for sku, b := range m.buckets {
		if advanced && b.Counting {
			b.Counting = false
			m.recount(sku, has)
		}
	}
}

// recount counts what buyers had of a SKU before it got a limit, and nothing of one that was deleted.
func (m *model) recount(sku allocator.SKU, has func(allocator.ReservationID) bool) {
	if m.buckets[sku].Policy.Deleted {
		mine := func(who buyerCounter, _ allocator.Quantity) bool { return who.sku == sku }
		maps.DeleteFunc(m.bought, mine)
		maps.DeleteFunc(m.boughtOnce, mine)
		for _, h := range m.holds {
			maps.DeleteFunc(h.counted, func(name allocator.SKU, _ bool) bool { return h.sku(name) == sku })
		}
		return
	}
	for who, units := range m.boughtOnce {
		if who.sku == sku {
			m.bought[who] -= units
			delete(m.boughtOnce, who)
		}
	}
	for id, h := range m.receipts {
		if units := heldOf(h.Lines, sku); h.buyer != (allocator.Buyer{}) && h.sku(sku) == sku && has(id) {
			m.bought[buyerCounter{h.buyer, sku}] += units
			m.boughtOnce[buyerCounter{h.buyer, sku}] += units
		}
	}
	for _, h := range m.holds {
		open := h.open() || h.Status == allocator.StatusConfirmed
		if units := heldOf(h.Lines, sku); open && units > 0 && h.sku(sku) == sku && h.buyer != (allocator.Buyer{}) && !h.counted[sku] && !m.elsewhere(h) {
			h.counted[sku] = true
			m.bought[buyerCounter{h.buyer, sku}] += units
		}
	}
}

// limited has buyers counted at the next stamp if a SKU has a limit now and had none, or is deleted.
func (m *model) limited(b *modelBucket, before allocator.Quantity) {
	b.Counting = b.Counting || (before == 0 || b.Policy.Deleted) && b.Policy.MaxPerBuyer != 0 && m.returnsFor != 0
}

// due lists the overdue reservations by (time, id).
func (m *model) due() []*modelHold {
	var due []*modelHold
	for _, h := range m.holds {
		if h.open() && h.Expires <= m.now {
			due = append(due, h)
		}
	}
	sort.SliceStable(due, func(i, j int) bool { return due[i].Expires < due[j].Expires })
	return due
}

func (m *model) end(h *modelHold, s allocator.Status) {
	h.Status, h.Ended, h.sold = s, m.now, m.now
	m.stats.EndedBy[s]++
}

// release makes all units of an open reservation available again; its lines keep
// their quantities, for display.
func (m *model) release(h *modelHold) {
	for _, l := range h.Lines {
		b := m.buckets[h.sku(l.SKU)]
		b.Reserved -= l.Quantity
		b.Available += l.Quantity
		m.uncount(h, l.SKU, l.Quantity)
		m.giveUp(h, l.SKU, l.Quantity, 0)
	}
}

func (m *model) uncount(h *modelHold, sku allocator.SKU, qty allocator.Quantity) {
	if h.counted[sku] {
		m.bought[buyerCounter{h.buyer, h.sku(sku)}] -= qty
	}
}

// apply is the state machine. got is the answer of the implementation.
func (m *model) apply(cmd allocator.Command, got allocator.Result) allocator.Result {
	m.applied++
	known := slices.Clone(m.vector.Received)
	r := m.decide(cmd, got)
	r.At = m.now
	switch c := cmd.(type) { // in this order
	case *allocator.TransferIn:
		for i, msg := range c.Messages {
			if c.First+uint64(i) > known[c.From] {
				m.settle([]allocator.SKU{msg.SKU})
			}
		}
	case *allocator.MoveStock:
		m.settle([]allocator.SKU{c.SKU, c.To})
	}
	m.settle(worldSKUs)
	return r
}

func (m *model) decide(cmd allocator.Command, got allocator.Result) allocator.Result {
	if newerThanFacts(cmd) {
		m.beginFacts()
	}
	switch c := cmd.(type) {
	case *allocator.Reserve:
		return m.keyed(keyOf(c, c.Key, c.Body), got, func() allocator.Result { return m.reserve(c, got.Reservation.ID) })
	case *allocator.Wait:
		return m.keyed(keyOf(c, c.Key, c.Body), got, func() allocator.Result { return m.wait(c, got.Reservation.ID) })
	case *allocator.Return:
		return m.keyed(keyOf(c, c.Key, c.Body), got, func() allocator.Result { return m.giveBack(c, got) })
	case *allocator.Change:
		return m.keyed(keyOf(c, c.Key, c.Body), got, func() allocator.Result { return settled(m.change(c), c.Left) })
	case *allocator.PutSKU:
		return m.keyed(keyOf(c, c.Key, c.Body), got, func() allocator.Result { return settled(m.putSKU(c), c.Left) })
	case *allocator.Restock:
		return m.keyed(keyOf(c, c.Key, c.Body), got, func() allocator.Result { return m.deposit(c) })
	case *allocator.Adjust:
		return m.keyed(keyOf(c, c.Key, c.Body), got, func() allocator.Result { return settled(m.adjust(c), c.Left) })
	case *allocator.MoveStock:
		return m.keyed(keyOf(c, c.Key, c.Body), got, func() allocator.Result { return settled(m.moveStock(c), c.Left) })
	case *allocator.Ship:
		return m.keyed(keyOf(c, c.Key, c.Body), got, func() allocator.Result { return m.ship(c, got) })
	case *allocator.ShipSold:
		return m.shipSold(c)
	case *allocator.Count:
		return m.keyed(keyOf(c, c.Key, c.Body), got, func() allocator.Result { return m.count(c, got) })
	case *allocator.KeepReceipts:
		m.keepReceipts(c.For)
		return allocator.Result{}
	case *allocator.BeginFacts:
		m.beginFacts()
		return allocator.Result{}
	case *allocator.Turn:
		m.turn(c.ID)
	case *allocator.CountBuyer:
		return m.countBuyer(c)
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
		return m.setPaused(c)
	case *allocator.NoteSupply:
		return m.noteSupply(c)
	case *allocator.TransferOut:
		return m.transferOut(c)
	case *allocator.TransferIn:
		return m.transferIn(c)
	case *allocator.TransferAck:
		return m.transferAck(c)
	}
	return allocator.Result{}
}

// requestKey is the idempotency part of a command.
type requestKey struct {
	sku  allocator.SKU           // that is changed
	id   allocator.ReservationID // that it is about
	key  allocator.Key
	kind allocator.Kind
	body allocator.Fingerprint
	open bool // other attempts follow when it is refused

	fromShipped bool // a return, which may be possible later
	onlyRepeat  bool // a count or a move
}

func keyOf(c allocator.Command, k allocator.Key, b allocator.Fingerprint) requestKey {
	r := requestKey{key: k, kind: c.Kind(), body: b}
	switch c := c.(type) {
	case *allocator.Change:
		r.open, r.id = c.Choice, c.ID
	case *allocator.PutSKU:
		r.sku = c.SKU
	case *allocator.Restock:
		r.sku = c.SKU
	case *allocator.Adjust:
		r.sku = c.SKU
	case *allocator.MoveStock:
		r.sku, r.onlyRepeat = c.SKU, c.Repeat
	case *allocator.Count:
		r.sku, r.onlyRepeat = c.SKU, c.Repeat
	case *allocator.Return:
		r.fromShipped, r.id = c.From == allocator.FromShipped, c.ID
	case *allocator.Ship:
		r.id = c.ID
	}
	return r
}

// settled makes a lack of units final if left says so.
func settled(r allocator.Result, left allocator.Left) allocator.Result {
	for _, s := range r.Shortages {
		if s.SKU == left.SKU {
			ahead := allocator.Quantity(0) // units for sale that are not there
			if r.Code == allocator.CodeBelowReserved {
				ahead = s.Requested - r.Requested
			}
			r.SKU, r.Limit, r.Requested, r.Available, r.Shortages = left.SKU, 0, s.Requested-ahead, max(0, left.Units-ahead), nil
		}
	}
	return r
}

// keyed repeats the answer of a known key. For a new one it does the work, and
// remembers the answer if it was OK, or if it is a refusal that a delayed
// duplicate must not undo.
func (m *model) keyed(k requestKey, got allocator.Result, do func() allocator.Result) allocator.Result {
	if rec := m.recordOf(k.key, got); rec != nil {
		if rec.kind != k.kind || rec.body != k.body {
			return allocator.Result{Code: allocator.CodeKeyReused}
		}
		if r, ok := m.repeatLate(rec, k, got); ok {
			return r
		}
		first := rec.first
		first.Replayed = true
		if rec.hold != nil {
			if rec.hold.Revision > 0 || rec.hold.chosen || rec.hold.waited {
				first.Reservation = rec.hold.view()
				first.Reservation.Status, first.Reservation.Ended = allocator.StatusReserved, 0
				if rec.hold.Revision == 0 && !rec.hold.waited {
					first.Reservation.Expires = rec.first.Reservation.Expires
				}
			}
			if rec.hold.waited {
				first.Reservation.Status = allocator.StatusWaiting
			}
			first.Reservation.StatusNow, first.Reservation.Backordered = rec.hold.Status, rec.hold.view().Backordered
			first.Reservation.Ready = rec.hold.view().Ready
		}
		return first
	}
	r := do()
	keep := r.Code == allocator.CodeOK || r.Code == allocator.CodeReservationNotConfirmed
	switch k.kind {
	case allocator.KindReturn:
		keep = keep || k.fromShipped && r.Code == allocator.CodeLinesExceedReservation
	case allocator.KindReserve, allocator.KindWait, allocator.KindShip:
	case allocator.KindChange: // what may be otherwise later
		keep = r.Code == allocator.CodeOK || r.Code >= allocator.CodeSKUNotFound && r.Code != allocator.CodePreconditionFailed && r.Code != allocator.CodeSKUComposed && len(r.Shortages) == 0 && !k.open
	default:
		keep = len(r.Shortages) == 0 && !k.onlyRepeat
	}
	keep = keep && (r.Code == allocator.CodeOK || m.facts == 0 || !isFact[k.kind])
	if keep && k.key != (allocator.Key{}) {
		rec := &modelRecord{kind: k.kind, body: k.body, first: r}
		rec.first.At = m.now
		if m.returnsFor != 0 {
			rec.of = m.buckets[k.sku]
		}
		if k.kind == allocator.KindReserve || k.kind == allocator.KindWait {
			rec.hold = m.holds[len(m.holds)-1]
		}
		m.keys[k.key] = rec
	}
	return r
}

// recordOf finds what a key refers to. Of a keyed operation it is known how long that lives at least; only the answer shows
// whether it is gone after that.
func (m *model) recordOf(k allocator.Key, got allocator.Result) *modelRecord {
	rec := m.keys[k]
	if rec != nil && rec.of != nil && rec.of.Policy.Deleted {
		delete(m.keys, k)
		return nil
	}
	if rec == nil || rec.hold != nil && !rec.hold.gone || rec.hold == nil && !rec.over {
		return rec
	}
	if rec.hold == nil && (got.Replayed || got.Code == allocator.CodeKeyReused) {
		return rec
	}
	delete(m.keys, k)
	return nil
}

// forget drops the finished reservations that are gone, and returns the id of
// one that went before the end of its retention, if any.
func (m *model) forget(gone func(allocator.ReservationID) bool) (early allocator.ReservationID, ok bool) {
	kept := m.holds[:0:0]
	ok = true
	for _, h := range m.holds {
		switch {
		case !gone(h.ID):
			kept = append(kept, h)
		case h.open() || h.Ended+m.cfg.Retention > m.now:
			early, ok = h.ID, false
		default:
			if h.keyed = m.facts != 0 && h.Status == allocator.StatusConfirmed; !h.keyed {
				delete(m.keys, h.key)
			}
			m.remember(h)
		}
	}
	m.holds = kept
	for _, h := range m.receipts {
		h.over = h.over || max(h.Ended, h.shippedAt, h.ready)+m.returnsFor < m.now
	}
	return early, ok
}

// remember keeps what a sold reservation whose record is gone has sold: by itself if there are receipts,
// else in the totals.
func (m *model) remember(h *modelHold) {
	if h.Status != allocator.StatusConfirmed {
		return
	}
	if m.returnsFor != 0 {
		m.receipts[h.ID] = h
	}
	for _, l := range h.Lines {
		if m.returnsFor == 0 {
			m.soldOnce[h.sku(l.SKU)] += l.Quantity
		}
		if h.counted[l.SKU] {
			m.boughtOnce[buyerCounter{h.buyer, h.sku(l.SKU)}] += l.Quantity
		}
	}
}

func (m *model) hold(id allocator.ReservationID) *modelHold {
	for _, h := range m.holds {
		if h.ID == id {
			return h
		}
	}
	return nil
}

// read copies a reservation as who looks it up sees it now.
func (h *modelHold) read() allocator.Reservation {
	r, shipped := h.Reservation, map[allocator.SKU]allocator.Quantity{}
	for _, l := range h.Lines {
		shipped[l.SKU] = h.away(l.SKU) + h.back[l.SKU]
	}
	r.Lines = slices.Clone(h.Lines)
	r.Shipped, r.Returned, r.Backordered = h.listed(shipped), h.listed(h.returned), h.listed(h.backordered)
	if len(r.Backordered) == 0 {
		r.Ready = h.ready
	}
	return r
}

// view is read for answers. Before facts they don't show what has left with everything that was sold before a time.
func (h *modelHold) view() allocator.Reservation {
	r := h.read()
	if h.m.facts == 0 {
		r.Shipped = h.listed(h.shipped)
	}
	return r
}

// listed turns quantities into lines, in the order of the reservation's.
func (h *modelHold) listed(all map[allocator.SKU]allocator.Quantity) (lines []allocator.Line) {
	for _, l := range h.Lines {
		if qty := all[l.SKU]; qty > 0 {
			lines = append(lines, allocator.Line{SKU: l.SKU, Quantity: qty})
		}
	}
	return lines
}

// about refuses with the reservation that the command concerns.
func about(h *modelHold, code allocator.Code) allocator.Result {
	return allocator.Result{Code: code, Reservation: h.view()}
}

// verdict collects refusals and keeps the one with the highest precedence, of
// the first line that has it.
type verdict struct {
	allocator.Result
	short []allocator.Shortage
	lacks map[allocator.SKU]bool // of a choice: a lack of units comes before the limits of these
}

func (v *verdict) refuse(r allocator.Result) {
	if v.lacks[r.SKU] && r.Code > allocator.CodeSaleNotOpen && r.Code < allocator.CodeInsufficientStock {
		return
	}
	if v.Code == allocator.CodeOK || r.Code < v.Code {
		v.Result = r
	}
}

// result is the refusal, with the shortages if a transfer could help.
func (v *verdict) result() allocator.Result {
	r := v.Result
	if r.Code == allocator.CodeSKUUnknown || r.Code == allocator.CodeInsufficientStock {
		r.Shortages = v.short
	}
	return r
}
