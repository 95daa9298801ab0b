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
	if m.keyMayHaveBeenPurged(c.Kind(), c.KeyTime) {
		return allocator.Result{Code: allocator.CodeKeyExpired}
	}
	v := m.newRejectionSet(c.HasAlternatives, c.Lines, nil)
	ttl := m.ttl(c)
	for i, l := range c.Lines {
		m.validateLine(v, c.Buyer, l)
		m.validateTTL(v, l.SKU, ttl)
		m.validateInStock(v, l, c.NoBackorder.Has(i))
		if b := m.buckets[l.SKU]; b != nil && b.Policy.RequirePurchaseToken && (!c.HasPurchaseToken || c.KeyTime+1000 < b.Policy.Incarnation) {
			v.reject(allocator.Result{Code: allocator.CodeTokenRequired, SKU: l.SKU})
		}
	}
	if v.Code != allocator.CodeOK {
		return v.result()
	}
	h := m.newReservation(c, id, allocator.StatusReserved, ttl)
	for _, l := range c.Lines {
		m.takeUnits(h, l)
		m.requestBackorderTicket(allocator.MessageBackorderReserved, h, l.SKU, h.backordered[l.SKU])
	}
	return allocator.Result{Reservation: h.asResult()}
}

func (m *model) newReservation(
	c *allocator.Reserve, id allocator.ReservationID, status allocator.Status, ttl allocator.Millis,
) *modelReservation {
	h := &modelReservation{
		m:   m,
		key: c.Key, buyer: c.Buyer, firstBuyer: c.Buyer, counted: map[allocator.SKU]bool{}, shipped: map[allocator.SKU]allocator.Quantity{},
		returned: map[allocator.SKU]allocator.Quantity{}, returnedShipped: map[allocator.SKU]allocator.Quantity{},
		shippedByCutoff: map[allocator.SKU]bool{}, deletedSKUNames: map[allocator.SKU]allocator.SKU{}, hadAlternatives: c.HasAlternatives,
		backordered: map[allocator.SKU]allocator.Quantity{}, exempt: map[allocator.SKU]allocator.Quantity{},
	}
	h.Reservation = allocator.Reservation{
		ID: id, Status: status, Lines: slices.Clone(c.Lines),
		BuyerID: c.BuyerID, Reference: c.Reference, Created: m.now, Expires: m.now + ttl,
	}
	m.reservations, m.lastSeq = append(m.reservations, h), id.Seq
	return h
}

// newRejectionSet starts the validation of lines. has contains the units that the reservation already has.
func (m *model) newRejectionSet(choice bool, lines, has []allocator.Line) *rejectionSet {
	v := &rejectionSet{lacksUnits: map[allocator.SKU]bool{}}
	for _, l := range lines {
		b := m.buckets[l.SKU]
		v.lacksUnits[l.SKU] = choice && b != nil && !b.Policy.IsBundle && l.Quantity-quantityOf(has, l.SKU) > b.Available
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
func (m *model) validateLine(v *rejectionSet, buyer allocator.BuyerHash, l allocator.Line) {
	b := m.buckets[l.SKU]
	if b == nil {
		m.rejectUnknownSKU(v, l)
		return
	}
	m.validatePolicy(v, buyer, l, b.Policy)
	m.validateBuyerLimit(v, buyer, l, 0)
	m.validateAvailable(v, l)
}

// validatePolicy checks the rules of a policy that do not depend on other reservations.
func (m *model) validatePolicy(v *rejectionSet, buyer allocator.BuyerHash, l allocator.Line, p allocator.Policy) {
	if (p.BuyerRequired || p.MaxPerBuyer > 0 && m.usesRules12()) && buyer == (allocator.BuyerHash{}) {
		v.reject(allocator.Result{Code: allocator.CodeBuyerRequired, SKU: l.SKU})
	}
	if m.isPaused(&p) {
		v.reject(allocator.Result{Code: allocator.CodeSKUPaused, SKU: l.SKU})
	}
	m.validateTurn(v, buyer, l.SKU, p)
	if m.now < p.SaleStarts || p.SaleEnds != 0 && m.now >= p.SaleEnds {
		v.reject(allocator.Result{Code: allocator.CodeSaleNotOpen, SKU: l.SKU})
	}
	if p.MaxPerReservation > 0 && l.Quantity > p.MaxPerReservation {
		v.reject(allocator.Result{Code: allocator.CodeQuantityLimitExceeded, SKU: l.SKU,
			Limit: p.MaxPerReservation, Requested: l.Quantity})
	}
}

func (m *model) rejectUnknownSKU(v *rejectionSet, l allocator.Line) {
	code := allocator.CodeNoBucket
	if m.anchors(l.SKU) {
		code = allocator.CodeSKUNotFound
	}
	v.reject(allocator.Result{Code: code, SKU: l.SKU})
	v.shortages = append(v.shortages, allocator.Shortage{SKU: l.SKU, Requested: l.Quantity})
}

// validateInStock rejects a line that must not be backordered if too few units are in stock.
func (m *model) validateInStock(v *rejectionSet, l allocator.Line, only bool) {
	if b := m.buckets[l.SKU]; only && b != nil && l.Quantity > b.Available-b.NotInWarehouse && l.Quantity <= b.Available {
		v.reject(allocator.Result{Code: allocator.CodeWouldBackorder, SKU: l.SKU, Requested: l.Quantity, Available: max(0, b.Available-b.NotInWarehouse)})
	}
}

func (m *model) validateTTL(v *rejectionSet, sku allocator.SKU, ttl allocator.Millis) {
	if b := m.buckets[sku]; b != nil && ttl > b.Policy.MaxTTL {
		v.reject(allocator.Result{Code: allocator.CodeTTLLimitExceeded, SKU: b.SKU,
			Limit: allocator.Quantity(b.Policy.MaxTTL), Requested: allocator.Quantity(ttl)})
	}
}

// validateBuyerLimit checks a line against the per-buyer limit. uncounted is the number of the buyer's units that
// the counter does not include yet.
func (m *model) validateBuyerLimit(
	v *rejectionSet, buyer allocator.BuyerHash, l allocator.Line, uncounted allocator.Quantity,
) {
	limit := m.buckets[l.SKU].Policy.MaxPerBuyer
	if limit == 0 || buyer == (allocator.BuyerHash{}) {
		return
	}
	has := m.bought[buyerAndSKU{buyer, l.SKU}] + uncounted
	if has+l.Quantity > limit {
		v.reject(allocator.Result{Code: allocator.CodeBuyerLimitExceeded, SKU: l.SKU,
			Limit: limit, Requested: l.Quantity, Available: max(0, limit-has)})
	}
}

func (m *model) validateAvailable(v *rejectionSet, l allocator.Line) {
	has := m.buckets[l.SKU].Available
	if l.Quantity <= has {
		return
	}
	if m.buckets[l.SKU].Policy.IsBundle {
		v.reject(bundleRejection(l.SKU))
		return
	}
	v.reject(allocator.Result{Code: allocator.CodeInsufficientStock, SKU: l.SKU, Requested: l.Quantity, Available: has})
	v.shortages = append(v.shortages, allocator.Shortage{SKU: l.SKU, Requested: l.Quantity, Available: has, HasBucket: true})
}

// takeUnits moves the units of one line from available to reserved.
func (m *model) takeUnits(h *modelReservation, l allocator.Line) {
	b := m.buckets[l.SKU]
	b.reserve(l.Quantity)
	h.backordered[l.SKU] = m.issueBackorderedUnits(b, l.Quantity)
	m.countLine(h, l)
}

func (m *model) countLine(h *modelReservation, l allocator.Line) {
	delete(h.exempt, l.SKU)
	h.counted[l.SKU] = h.countsNewUnits(l.SKU)
	if h.counted[l.SKU] {
		m.bought[buyerAndSKU{h.buyer, l.SKU}] += l.Quantity
	}
}

// selectUnits converts the lines of a confirm or return command to a quantity for each line of the
// reservation. No lines means all units. A rejection names the first line that exceeds the reservation.
func (h *modelReservation) selectUnits(
	lines []allocator.Line,
) (map[allocator.SKU]allocator.Quantity, *allocator.Result) {
	held := map[allocator.SKU]allocator.Quantity{}
	for _, l := range h.Lines {
		held[l.SKU] = l.Quantity
	}
	return h.selectUnitsFrom(held, lines)
}

// selectUnitsFrom is like selectUnits, but selects only from the given units.
func (h *modelReservation) selectUnitsFrom(
	held map[allocator.SKU]allocator.Quantity, lines []allocator.Line,
) (map[allocator.SKU]allocator.Quantity, *allocator.Result) {
	if len(lines) == 0 {
		return held, nil
	}
	chosen := map[allocator.SKU]allocator.Quantity{}
	for _, l := range lines {
		if l.Quantity > held[l.SKU] {
			r := resultWithReservation(h, allocator.CodeLinesExceedReservation)
			r.SKU, r.Requested, r.Available = l.SKU, l.Quantity, held[l.SKU]
			return nil, &r
		}
		chosen[l.SKU] = l.Quantity
	}
	return chosen, nil
}

func (m *model) confirm(c *allocator.Confirm) allocator.Result {
	h := m.findReservation(c.ID)
	switch {
	case h == nil:
		r := m.rejectWithoutRecord(c.ID)
		if r.Code == allocator.CodeReservationConfirmed {
			return m.replayConfirm(m.receipts[c.ID], c, r)
		}
		return r
	case h.Status == allocator.StatusCanceled:
		return resultWithReservation(h, allocator.CodeReservationCanceled)
	case h.Status == allocator.StatusWaiting:
		return resultWithReservation(h, allocator.CodeReservationWaiting)
	case h.Status == allocator.StatusConfirmed && m.format5Since != 0:
		return m.replayConfirm(h, c, resultWithReservation(h, allocator.CodeOK))
	case c.IfMatch != 0 && c.IfMatch != max(1, h.Revision):
		return resultWithReservation(h, allocator.CodePreconditionFailed)
	case h.Status == allocator.StatusConfirmed:
		return m.replayConfirm(h, c, resultWithReservation(h, allocator.CodeOK))
	}
	sold, refusal := h.selectUnits(c.Lines)
	if refusal != nil {
		return *refusal
	}
	held, _ := h.selectUnits(nil)
	if h.Status == allocator.StatusExpired {
		if refusal = m.confirmExpired(h, sold); refusal != nil {
			r := finalizeResult(*refusal, c.ClusterAvailable)
			h.lateConfirmRejected = len(r.Shortages) == 0 && r.Code != allocator.CodeSKUPaused
			return r
		}
	}
	for i, l := range h.Lines {
		b, qty := m.buckets[h.modelSKU(l.SKU)], sold[l.SKU]
		h.partiallyConfirmed = h.partiallyConfirmed || m.format5Since != 0 && qty < held[l.SKU]
		b.Reserved -= l.Quantity
		b.Committed += qty
		b.Available += l.Quantity - qty
		m.uncount(h, l.SKU, l.Quantity-qty)
		h.Lines[i].Quantity = qty
		m.reduceLineBackordered(h, l.SKU, l.Quantity-qty, qty)
	}
	m.end(h, allocator.StatusConfirmed)
	m.createPreorder(h)
	return allocator.Result{Reservation: h.asResult()}
}

// confirmExpired takes the units of an expired reservation again. It returns a rejection, or nil on success.
func (m *model) confirmExpired(h *modelReservation, sold map[allocator.SKU]allocator.Quantity) *allocator.Result {
	refusal := resultWithReservation(h, allocator.CodeReservationExpired)
	if h.lateConfirmRejected {
		return &refusal
	}
	v, paused := &rejectionSet{}, allocator.SKU("")
	for _, l := range h.Lines {
		p := m.buckets[h.modelSKU(l.SKU)].Policy
		if sold[l.SKU] == 0 {
			continue
		}
		if m.isPaused(&p) && (m.format5Since == 0 || p.Deleted) || p.LateConfirm != allocator.LateConfirmIfAvailable {
			return &refusal
		}
		if m.isPaused(&p) {
			paused = cmp.Or(paused, l.SKU)
		}
		want := allocator.Line{SKU: l.SKU, Quantity: sold[l.SKU]}
		m.validateBuyerLimit(v, h.buyer, want, 0)
		m.validateAvailable(v, want)
	}
	if paused != "" && (v.Code == allocator.CodeOK || v.Code == allocator.CodeInsufficientStock) {
		refusal.Code, refusal.SKU = allocator.CodeSKUPaused, paused
		return &refusal
	}
	if v.Code == allocator.CodeInsufficientStock { // No rejection has higher precedence, so only units are missing.
		refusal.Shortages = v.shortages
	}
	if v.Code != allocator.CodeOK {
		return &refusal
	}
	for i, l := range h.Lines {
		h.Lines[i].Quantity = sold[l.SKU]
		h.counted[l.SKU] = false
		delete(h.exempt, l.SKU)
		if sold[l.SKU] > 0 {
			m.takeUnits(h, h.Lines[i])
		}
	}
	m.stats.LateConfirms++
	return nil
}

func (m *model) cancel(c *allocator.Cancel) allocator.Result {
	h := m.findReservation(c.ID)
	switch {
	case h == nil:
		return m.rejectWithoutRecord(c.ID)
	case h.Status == allocator.StatusConfirmed:
		return resultWithReservation(h, allocator.CodeReservationConfirmed)
	case h.Status == allocator.StatusWaiting:
		m.endWaitlistEntry(h, allocator.StatusCanceled)
		return allocator.Result{Reservation: h.asResult()}
	case h.Status == allocator.StatusCanceled || h.Status == allocator.StatusExpired && m.format5Since == 0:
		return allocator.Result{Replayed: true, Reservation: h.asResult()}
	case h.Status == allocator.StatusReserved:
		m.release(h)
	}
	over := h.Status == allocator.StatusExpired
	m.end(h, allocator.StatusCanceled)
	if over {
		m.stats.EndedByStatus[allocator.StatusCanceled]--
	}
	return allocator.Result{Replayed: over, Reservation: h.asResult()}
}

// modelRejectionByStatus contains the code that rejects an extension or a change in each status.
var modelRejectionByStatus = map[allocator.Status]allocator.Code{
	allocator.StatusCanceled: allocator.CodeReservationCanceled, allocator.StatusConfirmed: allocator.CodeReservationConfirmed,
	allocator.StatusExpired: allocator.CodeReservationExpired, allocator.StatusWaiting: allocator.CodeReservationWaiting,
}

func (m *model) extend(c *allocator.Extend) allocator.Result {
	h := m.findReservation(c.ID)
	switch {
	case h == nil:
		return m.rejectWithoutRecord(c.ID)
	case h.Status != allocator.StatusReserved:
		return resultWithReservation(h, modelRejectionByStatus[h.Status])
	}
	v := &rejectionSet{}
	for _, l := range h.Lines {
		if l.Quantity > 0 { // Skip a line that a change has removed.
			m.validateTTL(v, h.modelSKU(l.SKU), c.TTL)
		}
	}
	if v.Code != allocator.CodeOK {
		v.Reservation = h.asResult()
		return v.result()
	}
	h.Expires = max(h.Expires, m.now+c.TTL)
	return allocator.Result{Reservation: h.asResult()}
}

// change replaces the lines, the buyer, the reference or the TTL of an open reservation.
func (m *model) change(c *allocator.Change) allocator.Result {
	h := m.findReservation(c.ID)
	switch {
	case m.keyMayHaveBeenPurged(c.Kind(), c.KeyTime):
		return allocator.Result{Code: allocator.CodeKeyExpired}
	case h == nil:
		return m.rejectWithoutRecord(c.ID)
	case h.Status != allocator.StatusReserved:
		return resultWithReservation(h, modelRejectionByStatus[h.Status])
	case c.IfMatch != 0 && c.IfMatch != max(1, h.Revision):
		return resultWithReservation(h, allocator.CodePreconditionFailed)
	}
	for _, l := range h.Lines {
		if l.Quantity == 0 && m.buckets[l.SKU] != nil { // The SKU of a removed line may have been deleted and recreated.
			delete(h.deletedSKUNames, l.SKU)
		}
	}
	lines := c.Lines
	if len(lines) == 0 {
		lines = slices.DeleteFunc(slices.Clone(h.Lines), func(l allocator.Line) bool { return l.Quantity == 0 })
	}
	moves := c.NewBuyer != (allocator.BuyerHash{}) && c.NewBuyer != h.buyer
	if refusal := m.validateChange(h, c, lines, moves); refusal.Code != allocator.CodeOK {
		refusal.Reservation = h.asResult()
		return refusal
	}
	var shrunk []allocator.SKU
	for _, l := range h.Lines {
		if quantityOf(lines, l.SKU) < l.Quantity {
			shrunk = append(shrunk, l.SKU)
		}
	}
	defer m.reconcile(shrunk) // The implementation reconciles these SKUs first, which determines the order of messages.
	m.shrinkLines(h, lines, moves)
	if moves {
		h.buyer = c.NewBuyer
		h.BuyerID = c.NewBuyerID
		h.buyerOnOtherShard = !m.countsAllUnitsOfBuyer()
		for _, l := range h.Lines {
			if h.buyerOnOtherShard && h.predatesReset(l.SKU) {
				h.exempt[l.SKU] = l.Quantity
			}
		}
	}
	m.growLines(h, lines)
	if moves && m.countsAllUnitsOfBuyer() {
		for _, l := range h.Lines {
			if l.Quantity > 0 && !h.counted[l.SKU] {
				m.countLine(h, l)
			}
		}
	}
	if c.HasNewReference {
		h.Reference = c.NewReference
	}
	if c.TTL != 0 {
		h.Expires = max(h.Expires, m.now+c.TTL)
	}
	h.Revision = max(1, h.Revision) + 1
	return allocator.Result{Reservation: h.asResult()}
}

// validateChange fully validates the lines that grow. It validates the other lines only against the TTL and the
// buyer.
func (m *model) validateChange(
	h *modelReservation, c *allocator.Change, lines []allocator.Line, moves bool,
) allocator.Result {
	v, buyer := m.newRejectionSet(c.HasAlternatives, lines, h.Lines), h.buyer
	if moves {
		buyer = c.NewBuyer
	}
	ttl := c.TTL
	if !m.usesRules6() { // Older formats also validate the time that is left.
		ttl = max(ttl, h.Expires-m.now)
	}
	for i, l := range lines {
		b, has := m.buckets[l.SKU], quantityOf(h.Lines, l.SKU)
		if b == nil {
			m.rejectUnknownSKU(v, l)
			continue
		}
		if b.Policy.Deleted { // An earlier change removed the line.
			m.validatePolicy(v, buyer, l, b.Policy)
			if b.Policy.RequirePurchaseToken {
				v.reject(allocator.Result{Code: allocator.CodeTokenRequired, SKU: l.SKU})
			}
			continue
		}
		more := allocator.Line{SKU: l.SKU, Quantity: l.Quantity - has}
		unknown := b.Policy.MaxPerBuyer != 0 && !m.countsAllUnitsOfBuyer() && (moves || h.buyerOnOtherShard && more.Quantity > 0)
		switch {
		case unknown && m.format5Since == 0:
			v.reject(allocator.Result{Code: allocator.CodeBuyerLimitExceeded, SKU: l.SKU, Limit: b.Policy.MaxPerBuyer, Requested: l.Quantity})
		case unknown:
			v.reject(allocator.Result{Code: allocator.CodeBuyerCountedElsewhere, SKU: l.SKU})
		case moves && more.Quantity <= 0:
			m.validateBuyerLimit(v, buyer, l, 0)
		}
		if more.Quantity <= 0 {
			if moves {
				m.validateTurn(v, buyer, l.SKU, b.Policy)
			}
			if c.TTL > b.Policy.MaxTTL {
				m.validateTTL(v, l.SKU, ttl)
			}
			continue
		}
		if b.Policy.RequirePurchaseToken && has == 0 {
			v.reject(allocator.Result{Code: allocator.CodeTokenRequired, SKU: l.SKU})
		}
		uncounted := has
		switch {
		case moves:
		case h.counted[l.SKU]:
			uncounted = 0
		default:
			uncounted = h.countableUnits(l.SKU)
		}
		m.validatePolicy(v, buyer, l, b.Policy)
		m.validateTTL(v, l.SKU, ttl)
		switch {
		case unknown:
		case moves && m.usesRules13(): // The new buyer requests the whole line.
			m.validateBuyerLimit(v, buyer, l, 0)
		default:
			m.validateBuyerLimit(v, buyer, more, uncounted)
		}
		m.validateInStock(v, more, c.NoBackorder.Has(i))
		m.validateAvailable(v, more)
	}
	return v.result()
}

func quantityOf(lines []allocator.Line, sku allocator.SKU) allocator.Quantity {
	for _, l := range lines {
		if l.SKU == sku {
			return l.Quantity
		}
	}
	return 0
}

// shrinkLines releases the units that a change removes. If the buyer changes, it also removes all units from the
// old buyer's counters.
func (m *model) shrinkLines(h *modelReservation, lines []allocator.Line, moves bool) {
	for i, l := range h.Lines {
		if l.Quantity == 0 {
			continue
		}
		b, wants := m.buckets[l.SKU], min(l.Quantity, quantityOf(lines, l.SKU))
		b.Reserved -= l.Quantity - wants
		b.Available += l.Quantity - wants
		m.uncount(h, l.SKU, l.Quantity-wants)
		m.reduceLineBackordered(h, l.SKU, l.Quantity-wants, wants)
		h.Lines[i].Quantity = wants
		if moves {
			m.uncount(h, l.SKU, wants)
		}
		h.counted[l.SKU] = h.counted[l.SKU] && wants > 0 && !moves
	}
}

// growLines reserves the units that a change adds. A line that grows then counts entirely against the buyer's
// limit.
func (m *model) growLines(h *modelReservation, lines []allocator.Line) {
	for _, l := range lines {
		b, has := m.buckets[l.SKU], quantityOf(h.Lines, l.SKU)
		if l.Quantity == has {
			continue
		}
		h.Expires = min(h.Expires, m.now+b.Policy.MaxTTL) // Older formats have rejected a change that this shortens.
		b.reserve(l.Quantity - has)
		backordered := m.issueBackorderedUnits(b, l.Quantity-has)
		h.backordered[l.SKU] += backordered
		m.requestBackorderTicket(allocator.MessageBackorderReserved, h, l.SKU, backordered)
		switch who := (buyerAndSKU{h.buyer, l.SKU}); {
		case h.counted[l.SKU]:
			m.bought[who] += l.Quantity - has
		case h.countsNewUnits(l.SKU):
			h.counted[l.SKU] = true
			m.bought[who] += l.Quantity - h.exempt[l.SKU]
		}
		h.Lines = slices.DeleteFunc(h.Lines, func(old allocator.Line) bool { return old.SKU == l.SKU })
		h.Lines = append(h.Lines, l)
	}
	slices.SortFunc(h.Lines, func(a, b allocator.Line) int { return strings.Compare(string(a.SKU), string(b.SKU)) })
}

// uncountPurgedUnits removes up to qty units of purged records from a buyer's counter.
func (m *model) uncountPurgedUnits(who buyerAndSKU, qty allocator.Quantity) {
	counted := min(qty, m.purgedBought[who])
	m.purgedBought[who] -= counted
	m.bought[who] -= counted
}

func (m *model) countBuyer(c *allocator.CountBuyerUnits) allocator.Result {
	who := buyerAndSKU{c.Buyer, c.SKU}
	r := allocator.Result{UnitCount: m.bought[who]}
	if c.Reset {
		if m.usesRules7() && m.buckets[c.SKU] != nil {
			m.exemptFromLimit(who)
		}
		delete(m.bought, who)
		delete(m.purgedBought, who)
		for _, h := range m.reservations {
			if h.buyer == c.Buyer && h.modelSKU(c.SKU) == c.SKU {
				h.counted[c.SKU] = false
			}
		}
	}
	return r
}

// eraseBuyer removes a buyer's identity. It takes the number of erased records from the implementation's result.
func (m *model) eraseBuyer(c *allocator.EraseBuyer, got allocator.Result) allocator.Result {
	for _, h := range m.reservations {
		if h.isOpen() && h.buyer == c.Buyer {
			return allocator.Result{Code: allocator.CodeBuyerHasOpenReservations}
		}
	}
	for _, sku := range slices.Collect(maps.Keys(m.buckets)) {
		delete(m.buckets[sku].lastSeqAtReset, c.Buyer)
		delete(m.bought, buyerAndSKU{c.Buyer, sku})
		delete(m.purgedBought, buyerAndSKU{c.Buyer, sku})
	}
	for _, h := range slices.Concat(m.reservations, slices.Collect(maps.Values(m.receipts))) {
		if h.buyer == c.Buyer {
			h.buyer, h.BuyerID = allocator.BuyerHash{}, ""
			clear(h.counted)
		}
	}
	for _, rec := range m.keys {
		if rec.reservation == nil && rec.result.Reservation.BuyerID == c.BuyerID {
			rec.result.Reservation.BuyerID = ""
		}
	}
	return allocator.Result{UnitCount: got.UnitCount, Scalar: 1, Reservation: allocator.Reservation{BuyerID: c.BuyerID}}
}
