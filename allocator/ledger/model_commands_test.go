package ledger_test

// This part of the reference model covers the commands for reservations, with one function per command.

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"stockade/allocator"
)

// reserve reserves all lines atomically. id is the reservation ID that the implementation chose.
func (m *model) reserve(c *allocator.Reserve, id allocator.ReservationID) allocator.Result {
	if m.tooOld(c.Kind(), c.KeyTime) {
		return allocator.Result{Code: allocator.CodeKeyExpired}
	}
	v := m.verdictOn(c.Choice, c.Lines, nil)
	ttl := m.ttl(c)
	for i, l := range c.Lines {
		m.judge(v, c.Buyer, l)
		m.judgeTTL(v, l.SKU, ttl)
		m.judgeThere(v, l, c.InStock>>i&1 != 0)
		if b := m.buckets[l.SKU]; b != nil && b.Policy.RequireToken && (!c.Token || c.KeyTime+1000 < b.Policy.Born) {
			v.refuse(allocator.Result{Code: allocator.CodeTokenRequired, SKU: l.SKU})
		}
	}
	if v.Code != allocator.CodeOK {
		return v.result()
	}
	h := m.newHold(c, id, allocator.StatusReserved, ttl)
	for _, l := range c.Lines {
		m.take(h, l)
		m.claim(allocator.MessageHeldAhead, h, l.SKU, h.backordered[l.SKU])
	}
	return allocator.Result{Reservation: h.view()}
}

func (m *model) newHold(c *allocator.Reserve, id allocator.ReservationID, status allocator.Status, ttl allocator.Millis) *modelHold {
	h := &modelHold{
		m:   m,
		key: c.Key, buyer: c.Buyer, firstBuyer: c.Buyer, counted: map[allocator.SKU]bool{}, shipped: map[allocator.SKU]allocator.Quantity{},
		returned: map[allocator.SKU]allocator.Quantity{}, back: map[allocator.SKU]allocator.Quantity{},
		allAway: map[allocator.SKU]bool{}, buried: map[allocator.SKU]allocator.SKU{}, chosen: c.Choice,
		backordered: map[allocator.SKU]allocator.Quantity{},
	}
	h.Reservation = allocator.Reservation{
		ID: id, Status: status, Lines: slices.Clone(c.Lines),
		BuyerID: c.BuyerID, Reference: c.Reference, Created: m.now, Expires: m.now + ttl,
	}
	m.holds, m.newest = append(m.holds, h), id.Seq
	return h
}

// newRejectionSet starts the validation of lines. has contains the units that the reservation already has.
func (m *model) verdictOn(choice bool, lines, has []allocator.Line) *verdict {
	v := &verdict{lacks: map[allocator.SKU]bool{}}
	for _, l := range lines {
		b := m.buckets[l.SKU]
		v.lacks[l.SKU] = choice && b != nil && !b.Policy.Composed && l.Quantity-heldOf(has, l.SKU) > b.Available
	}
	return v
}

func (m *model) ttl(c *allocator.Reserve) allocator.Millis {
	ttl := c.TTL
	for _, l := range c.Lines {
		if b := m.buckets[l.SKU]; b != nil && c.TTL == 0 && (ttl == 0 || b.Policy.DefaultTTL < ttl) {
			ttl = b.Policy.DefaultTTL
		}
	}
	return ttl
}

// validateLine collects the reasons to reject one line.
func (m *model) judge(v *verdict, buyer allocator.Buyer, l allocator.Line) {
	b := m.buckets[l.SKU]
	if b == nil {
		m.judgeUnknown(v, l)
		return
	}
	m.judgeSale(v, buyer, l, b.Policy)
	m.judgeBuyer(v, buyer, l, 0)
	m.judgeStock(v, l)
}

// validatePolicy checks the rules of a policy that do not depend on other reservations.
func (m *model) judgeSale(v *verdict, buyer allocator.Buyer, l allocator.Line, p allocator.Policy) {
	if p.BuyerRequired && buyer == (allocator.Buyer{}) {
		v.refuse(allocator.Result{Code: allocator.CodeBuyerRequired, SKU: l.SKU})
	}
	if p.Paused {
		v.refuse(allocator.Result{Code: allocator.CodeSKUPaused, SKU: l.SKU})
	}
	if m.now < p.SaleStarts || p.SaleEnds != 0 && m.now >= p.SaleEnds {
		v.refuse(allocator.Result{Code: allocator.CodeSaleNotOpen, SKU: l.SKU})
	}
	if p.MaxPerReservation > 0 && l.Quantity > p.MaxPerReservation {
		v.refuse(allocator.Result{Code: allocator.CodeQuantityLimitExceeded, SKU: l.SKU,
			Limit: p.MaxPerReservation, Requested: l.Quantity})
	}
}

func (m *model) judgeUnknown(v *verdict, l allocator.Line) {
	code := allocator.CodeSKUUnknown
	if m.anchors(l.SKU) {
		code = allocator.CodeSKUNotFound
	}
	v.refuse(allocator.Result{Code: code, SKU: l.SKU})
	v.short = append(v.short, allocator.Shortage{SKU: l.SKU, Requested: l.Quantity})
}

// validateInStock rejects a line that must not be backordered if too few units are in stock.
func (m *model) judgeThere(v *verdict, l allocator.Line, only bool) {
	if b := m.buckets[l.SKU]; only && b != nil && l.Quantity > b.Available-b.Short && l.Quantity <= b.Available {
		v.refuse(allocator.Result{Code: allocator.CodeNotThere, SKU: l.SKU, Requested: l.Quantity, Available: max(0, b.Available-b.Short)})
	}
}

func (m *model) judgeTTL(v *verdict, sku allocator.SKU, ttl allocator.Millis) {
	if b := m.buckets[sku]; b != nil && ttl > b.Policy.MaxTTL {
		v.refuse(allocator.Result{Code: allocator.CodeTTLLimitExceeded, SKU: b.SKU,
			Limit: allocator.Quantity(b.Policy.MaxTTL), Requested: allocator.Quantity(ttl)})
	}
}

// validateBuyerLimit checks a line against the per-buyer limit. uncounted is the number of the buyer's units that
// the counter does not include yet.
func (m *model) judgeBuyer(v *verdict, buyer allocator.Buyer, l allocator.Line, uncounted allocator.Quantity) {
	limit := m.buckets[l.SKU].Policy.MaxPerBuyer
	if limit == 0 || buyer == (allocator.Buyer{}) {
		return
	}
	has := m.bought[buyerAndSKU{buyer, l.SKU}] + uncounted
	if has+l.Quantity > limit {
		v.refuse(allocator.Result{Code: allocator.CodeBuyerLimitExceeded, SKU: l.SKU,
			Limit: limit, Requested: l.Quantity, Available: max(0, limit-has)})
	}
}

func (m *model) judgeStock(v *verdict, l allocator.Line) {
	has := m.buckets[l.SKU].Available
	if l.Quantity <= has {
		return
	}
	if m.buckets[l.SKU].Policy.Composed {
		v.refuse(composed(l.SKU))
		return
	}
	v.refuse(allocator.Result{Code: allocator.CodeInsufficientStock, SKU: l.SKU, Requested: l.Quantity, Available: has})
	v.short = append(v.short, allocator.Shortage{SKU: l.SKU, Requested: l.Quantity, Available: has, Known: true})
}

// takeUnits moves the units of one line from available to reserved.
func (m *model) take(h *modelHold, l allocator.Line) {
	b := m.buckets[l.SKU]
	b.Available -= l.Quantity
	b.Reserved += l.Quantity
	h.backordered[l.SKU] = m.handOut(b, l.Quantity)
	m.countLine(h, l)
}

func (m *model) countLine(h *modelHold, l allocator.Line) {
	h.counted[l.SKU] = h.buyer != (allocator.Buyer{}) && m.buckets[l.SKU].Policy.MaxPerBuyer > 0
	if h.counted[l.SKU] {
		m.bought[buyerAndSKU{h.buyer, l.SKU}] += l.Quantity
	}
}

// selectUnits converts the lines of a confirm or return command to a quantity for each line of the reservation. No
// lines means all units. A rejection names the first line that exceeds the reservation.
func (h *modelHold) choose(lines []allocator.Line) (map[allocator.SKU]allocator.Quantity, *allocator.Result) {
	held := map[allocator.SKU]allocator.Quantity{}
	for _, l := range h.Lines {
		held[l.SKU] = l.Quantity
	}
	return h.chooseOf(held, lines)
}

// selectUnitsFrom is like selectUnits, but selects only from the given units.
func (h *modelHold) chooseOf(held map[allocator.SKU]allocator.Quantity, lines []allocator.Line) (map[allocator.SKU]allocator.Quantity, *allocator.Result) {
	if len(lines) == 0 {
		return held, nil
	}
	chosen := map[allocator.SKU]allocator.Quantity{}
	for _, l := range lines {
		if l.Quantity > held[l.SKU] {
			r := about(h, allocator.CodeLinesExceedReservation)
			r.SKU, r.Requested, r.Available = l.SKU, l.Quantity, held[l.SKU]
			return nil, &r
		}
		chosen[l.SKU] = l.Quantity
	}
	return chosen, nil
}

func (m *model) confirm(c *allocator.Confirm) allocator.Result {
	h := m.hold(c.ID)
	switch {
	case h == nil:
		r := m.sold(c.ID)
		if r.Code == allocator.CodeReservationConfirmed {
			return m.confirmAgain(m.receipts[c.ID], c, r)
		}
		return r
	case h.Status == allocator.StatusCanceled:
		return about(h, allocator.CodeReservationCanceled)
	case h.Status == allocator.StatusWaiting:
		return about(h, allocator.CodeReservationWaiting)
	case h.Status == allocator.StatusConfirmed && m.facts != 0:
		return m.confirmAgain(h, c, about(h, allocator.CodeOK))
	case c.IfMatch != 0 && c.IfMatch != max(1, h.Revision):
		return about(h, allocator.CodePreconditionFailed)
	case h.Status == allocator.StatusConfirmed:
		return m.confirmAgain(h, c, about(h, allocator.CodeOK))
	}
	sold, refusal := h.choose(c.Lines)
	if refusal != nil {
		return *refusal
	}
	held, _ := h.choose(nil)
	if h.Status == allocator.StatusExpired {
		if refusal = m.retake(h, sold); refusal != nil {
			r := settled(*refusal, c.Left)
			h.refused = len(r.Shortages) == 0 && r.Code != allocator.CodeSKUPaused
			return r
		}
	}
	for i, l := range h.Lines {
		b, qty := m.buckets[h.sku(l.SKU)], sold[l.SKU]
		h.part = h.part || m.facts != 0 && qty < held[l.SKU]
		b.Reserved -= l.Quantity
		b.Committed += qty
		b.Available += l.Quantity - qty
		m.uncount(h, l.SKU, l.Quantity-qty)
		h.Lines[i].Quantity = qty
		m.giveUp(h, l.SKU, l.Quantity-qty, qty)
	}
	m.end(h, allocator.StatusConfirmed)
	m.sellAhead(h)
	return allocator.Result{Reservation: h.view()}
}

// confirmExpired takes the units of an expired reservation again. It returns a rejection, or nil on success.
func (m *model) retake(h *modelHold, sold map[allocator.SKU]allocator.Quantity) *allocator.Result {
	refusal := about(h, allocator.CodeReservationExpired)
	if h.refused {
		return &refusal
	}
	v, paused := &verdict{}, allocator.SKU("")
	for _, l := range h.Lines {
		p := m.buckets[h.sku(l.SKU)].Policy
		if sold[l.SKU] == 0 {
			continue
		}
		if p.Paused && (m.facts == 0 || p.Deleted) || p.LateConfirm != allocator.LateConfirmRetake {
			return &refusal
		}
		if p.Paused {
			paused = cmp.Or(paused, l.SKU)
		}
		want := allocator.Line{SKU: l.SKU, Quantity: sold[l.SKU]}
		m.judgeBuyer(v, h.buyer, want, 0)
		m.judgeStock(v, want)
	}
	if paused != "" && (v.Code == allocator.CodeOK || v.Code == allocator.CodeInsufficientStock) {
		refusal.Code, refusal.SKU = allocator.CodeSKUPaused, paused
		return &refusal
	}
	if v.Code == allocator.CodeInsufficientStock { // No rejection has higher precedence, so only units are missing.
		refusal.Shortages = v.short
	}
	if v.Code != allocator.CodeOK {
		return &refusal
	}
	for i, l := range h.Lines {
		h.Lines[i].Quantity = sold[l.SKU]
		h.counted[l.SKU] = false
		if sold[l.SKU] > 0 {
			m.take(h, h.Lines[i])
		}
	}
	m.stats.Retaken++
	return nil
}

func (m *model) cancel(c *allocator.Cancel) allocator.Result {
	h := m.hold(c.ID)
	switch {
	case h == nil:
		return m.sold(c.ID)
	case h.Status == allocator.StatusConfirmed:
		return about(h, allocator.CodeReservationConfirmed)
	case h.Status == allocator.StatusWaiting:
		m.stopWaiting(h, allocator.StatusCanceled)
		return allocator.Result{Reservation: h.view()}
	case h.Status == allocator.StatusCanceled || h.Status == allocator.StatusExpired && m.facts == 0:
		return allocator.Result{Replayed: true, Reservation: h.view()}
	case h.Status == allocator.StatusReserved:
		m.release(h)
	}
	over := h.Status == allocator.StatusExpired
	m.end(h, allocator.StatusCanceled)
	if over {
		m.stats.EndedBy[allocator.StatusCanceled]--
	}
	return allocator.Result{Replayed: over, Reservation: h.view()}
}

// modelRejectionByStatus contains the code that rejects an extension or a change in each status.
var notReserved = map[allocator.Status]allocator.Code{
	allocator.StatusCanceled: allocator.CodeReservationCanceled, allocator.StatusConfirmed: allocator.CodeReservationConfirmed,
	allocator.StatusExpired: allocator.CodeReservationExpired, allocator.StatusWaiting: allocator.CodeReservationWaiting,
}

func (m *model) extend(c *allocator.Extend) allocator.Result {
	h := m.hold(c.ID)
	switch {
	case h == nil:
		return m.sold(c.ID)
	case h.Status != allocator.StatusReserved:
		return about(h, notReserved[h.Status])
	}
	v := &verdict{}
	for _, l := range h.Lines {
		if l.Quantity > 0 { // Skip a line that a change has removed.
			m.judgeTTL(v, h.sku(l.SKU), c.TTL)
		}
	}
	if v.Code != allocator.CodeOK {
		v.Reservation = h.view()
		return v.result()
	}
	h.Expires = max(h.Expires, m.now+c.TTL)
	return allocator.Result{Reservation: h.view()}
}

// change replaces the lines, the buyer, the reference or the TTL of an open reservation.
func (m *model) change(c *allocator.Change) allocator.Result {
	h := m.hold(c.ID)
	switch {
	case m.tooOld(c.Kind(), c.KeyTime):
		return allocator.Result{Code: allocator.CodeKeyExpired}
	case h == nil:
		return m.sold(c.ID)
	case h.Status != allocator.StatusReserved:
		return about(h, notReserved[h.Status])
	case c.IfMatch != 0 && c.IfMatch != max(1, h.Revision):
		return about(h, allocator.CodePreconditionFailed)
	}
	for _, l := range h.Lines {
		if l.Quantity == 0 && m.buckets[l.SKU] != nil { // The SKU of a removed line may have been deleted and recreated.
			delete(h.buried, l.SKU)
		}
	}
	lines := c.Lines
	if len(lines) == 0 {
		lines = slices.DeleteFunc(slices.Clone(h.Lines), func(l allocator.Line) bool { return l.Quantity == 0 })
	}
	moves := c.Buyer != (allocator.Buyer{}) && c.Buyer != h.buyer
	if refusal := m.refuseChange(h, c, lines, moves); refusal.Code != allocator.CodeOK {
		refusal.Reservation = h.view()
		return refusal
	}
	m.shrink(h, lines, moves)
	if moves {
		h.buyer = c.Buyer
		h.BuyerID = c.BuyerID
		h.moved = !m.countsAll()
	}
	m.grow(h, lines)
	if moves && m.countsAll() {
		for _, l := range h.Lines {
			if l.Quantity > 0 && !h.counted[l.SKU] {
				m.countLine(h, l)
			}
		}
	}
	if c.HasReference {
		h.Reference = c.Reference
	}
	if c.TTL != 0 {
		h.Expires = max(h.Expires, m.now+c.TTL)
	}
	h.Revision = max(1, h.Revision) + 1
	return allocator.Result{Reservation: h.view()}
}

// validateChange fully validates the lines that grow. It validates the other lines only against the TTL and the
// buyer.
func (m *model) refuseChange(h *modelHold, c *allocator.Change, lines []allocator.Line, moves bool) allocator.Result {
	v, buyer := m.verdictOn(c.Choice, lines, h.Lines), h.buyer
	if moves {
		buyer = c.Buyer
	}
	for i, l := range lines {
		b, has := m.buckets[l.SKU], heldOf(h.Lines, l.SKU)
		if b == nil {
			m.judgeUnknown(v, l)
			continue
		}
		if b.Policy.Deleted { // An earlier change removed the line.
			m.judgeSale(v, buyer, l, b.Policy)
			if b.Policy.RequireToken {
				v.refuse(allocator.Result{Code: allocator.CodeTokenRequired, SKU: l.SKU})
			}
			continue
		}
		more := allocator.Line{SKU: l.SKU, Quantity: l.Quantity - has}
		unknown := b.Policy.MaxPerBuyer != 0 && !m.countsAll() && (moves || h.moved && more.Quantity > 0)
		switch {
		case unknown && m.facts == 0:
			v.refuse(allocator.Result{Code: allocator.CodeBuyerLimitExceeded, SKU: l.SKU, Limit: b.Policy.MaxPerBuyer, Requested: l.Quantity})
		case unknown:
			v.refuse(allocator.Result{Code: allocator.CodeBuyerElsewhere, SKU: l.SKU})
		case moves && more.Quantity <= 0:
			m.judgeBuyer(v, buyer, l, 0)
		}
		if more.Quantity <= 0 {
			// The rejection reports the resulting TTL, which can be longer after a waitlist offer.
			if c.TTL > b.Policy.MaxTTL {
				m.judgeTTL(v, l.SKU, max(h.Expires-m.now, c.TTL))
			}
			continue
		}
		if b.Policy.RequireToken && has == 0 {
			v.refuse(allocator.Result{Code: allocator.CodeTokenRequired, SKU: l.SKU})
		}
		uncounted := has
		if h.counted[l.SKU] && !moves {
			uncounted = 0
		}
		m.judgeSale(v, buyer, l, b.Policy)
		m.judgeTTL(v, l.SKU, max(h.Expires-m.now, c.TTL))
		if !unknown {
			m.judgeBuyer(v, buyer, more, uncounted)
		}
		m.judgeThere(v, more, c.InStock>>i&1 != 0)
		m.judgeStock(v, more)
	}
	return v.result()
}

func heldOf(lines []allocator.Line, sku allocator.SKU) allocator.Quantity {
	for _, l := range lines {
		if l.SKU == sku {
			return l.Quantity
		}
	}
	return 0
}

// shrinkLines releases the units that a change removes. If the buyer changes, it also removes all units from the
// old buyer's counters.
func (m *model) shrink(h *modelHold, lines []allocator.Line, moves bool) {
	for i, l := range h.Lines {
		if l.Quantity == 0 {
			continue
		}
		b, wants := m.buckets[l.SKU], min(l.Quantity, heldOf(lines, l.SKU))
		b.Reserved -= l.Quantity - wants
		b.Available += l.Quantity - wants
		m.uncount(h, l.SKU, l.Quantity-wants)
		m.giveUp(h, l.SKU, l.Quantity-wants, wants)
		h.Lines[i].Quantity = wants
		if moves {
			m.uncount(h, l.SKU, wants)
		}
		h.counted[l.SKU] = h.counted[l.SKU] && wants > 0 && !moves
	}
}

// growLines reserves the units that a change adds. A line that grows then counts entirely against the buyer's
// limit.
func (m *model) grow(h *modelHold, lines []allocator.Line) {
	for _, l := range lines {
		b, has := m.buckets[l.SKU], heldOf(h.Lines, l.SKU)
		if l.Quantity == has {
			continue
		}
		b.Available -= l.Quantity - has
		b.Reserved += l.Quantity - has
		backordered := m.handOut(b, l.Quantity-has)
		h.backordered[l.SKU] += backordered
		m.claim(allocator.MessageHeldAhead, h, l.SKU, backordered)
		switch who := (buyerAndSKU{h.buyer, l.SKU}); {
		case h.counted[l.SKU]:
			m.bought[who] += l.Quantity - has
		case h.buyer != (allocator.Buyer{}) && b.Policy.MaxPerBuyer > 0:
			h.counted[l.SKU] = true
			m.bought[who] += l.Quantity
		}
		h.Lines = slices.DeleteFunc(h.Lines, func(old allocator.Line) bool { return old.SKU == l.SKU })
		h.Lines = append(h.Lines, l)
	}
	slices.SortFunc(h.Lines, func(a, b allocator.Line) int { return strings.Compare(string(a.SKU), string(b.SKU)) })
}

// uncountPurgedUnits removes up to qty units of purged records from a buyer's counter.
func (m *model) uncountOnce(who buyerAndSKU, qty allocator.Quantity) {
	counted := min(qty, m.boughtOnce[who])
	m.boughtOnce[who] -= counted
	m.bought[who] -= counted
}

func (m *model) countBuyer(c *allocator.CountBuyer) allocator.Result {
	who := buyerAndSKU{c.Buyer, c.SKU}
	r := allocator.Result{Granted: m.bought[who]}
	if c.Reset {
		delete(m.bought, who)
		delete(m.boughtOnce, who)
		for _, h := range m.holds {
			if h.buyer == c.Buyer && h.sku(c.SKU) == c.SKU {
				h.counted[c.SKU] = false
			}
		}
	}
	return r
}

// eraseBuyer removes a buyer's identity. It takes the number of erased records from the implementation's result.
func (m *model) eraseBuyer(c *allocator.EraseBuyer, got allocator.Result) allocator.Result {
	for _, h := range m.holds {
		if h.open() && h.buyer == c.Buyer {
			return allocator.Result{Code: allocator.CodeBuyerHolds}
		}
	}
	for _, sku := range slices.Collect(maps.Keys(m.buckets)) {
		delete(m.bought, buyerAndSKU{c.Buyer, sku})
		delete(m.boughtOnce, buyerAndSKU{c.Buyer, sku})
	}
	for _, h := range slices.Concat(m.holds, slices.Collect(maps.Values(m.receipts))) {
		if h.buyer == c.Buyer {
			h.buyer, h.BuyerID = allocator.Buyer{}, ""
			clear(h.counted)
		}
	}
	for _, rec := range m.keys {
		if rec.hold == nil && rec.first.Reservation.BuyerID == c.BuyerID {
			rec.first.Reservation.BuyerID = ""
		}
	}
	return allocator.Result{Granted: got.Granted, Through: 1, Reservation: allocator.Reservation{BuyerID: c.BuyerID}}
}
