package ledger_test

// This part of the reference model covers backorders and pre-orders.

import (
	"cmp"
	"maps"
	"slices"

	"stockade/allocator"
)

// issueBackorderedUnits returns how many of the units that were just taken are not in stock. In-stock units are
// taken first.
func (m *model) handOut(b *modelBucket, taken allocator.Quantity) allocator.Quantity {
	backordered := min(taken, max(0, b.Short-b.Available))
	if m.facts != 0 {
		m.handBack(b, -backordered)
	}
	return backordered
}

func (m *model) handBack(b *modelBucket, backordered allocator.Quantity) {
	if !b.Anchor {
		b.Short += backordered
	} else if m.facts != 0 {
		b.promised -= backordered
	}
}

// notifyAnchor sends a message without units to the anchor.
func (m *model) toAnchor(b *modelBucket, kind allocator.MessageKind, qty allocator.Quantity, seq uint64) {
	m.send(int(allocator.Anchor(b.SKU, m.cfg.Shards)), modelMessage{kind: kind, sku: m.nameOf(b), name: b.SKU, qty: qty, ticket: seq})
}

func (m *model) promise(b *modelBucket, qty allocator.Quantity) {
	if b.Anchor {
		b.promised += qty
	} else if qty != 0 && !b.Policy.Deleted {
		m.toAnchor(b, allocator.MessagePromised, qty, 0)
	}
}

// unassignedInStock returns the units that are in stock and belong to no reservation.
func (b *modelBucket) spare() allocator.Quantity { return b.Available + b.kept + b.promised - b.Short }

func (b *modelBucket) missing() allocator.Quantity {
	switch {
	case !b.Anchor:
		return 0
	case b.m.facts == 0:
		return max(0, b.Short-b.Policy.BackorderLimit)
	}
	return max(0, -b.spare())
}

// reduceLineBackordered updates the backordered units of a line that releases some units and keeps the rest.
func (m *model) giveUp(h *modelHold, sku allocator.SKU, less, rest allocator.Quantity) {
	backordered := max(0, h.backordered[sku]-rest)
	if m.facts != 0 {
		backordered = min(less, h.backordered[sku])
	}
	m.handBack(m.buckets[h.sku(sku)], backordered)
	m.lackLess(h, sku, backordered)
}

// capBackorderedAfterShipment ensures that a line has no more backordered units than unshipped units.
func (m *model) believe(h *modelHold, sku allocator.SKU, house allocator.Quantity) {
	if backordered := h.backordered[sku] - house; backordered > 0 && m.facts != 0 {
		m.promise(m.buckets[h.sku(sku)], -backordered)
		m.lackLess(h, sku, backordered)
	}
}

func (m *model) lackLess(h *modelHold, sku allocator.SKU, qty allocator.Quantity) {
	h.backordered[sku] -= qty
	if _, lacks := h.lacks(); h.ahead && !lacks {
		h.ahead, h.ready = false, m.now
	}
}

// firstBackorderedLine returns the first line that has backordered units.
func (h *modelHold) lacks() (l allocator.Line, ok bool) {
	if all := h.listed(h.backordered); len(all) > 0 && h.m.facts != 0 {
		return all[0], true
	}
	return l, false
}

func (m *model) claim(kind allocator.MessageKind, h *modelHold, sku allocator.SKU, qty allocator.Quantity) {
	switch b := m.buckets[h.sku(sku)]; {
	case qty == 0 || m.facts == 0 || b.Policy.Deleted:
	case b.Anchor:
		b.tickets[kind] = append(b.tickets[kind], modelTicket{id: h.ID, qty: qty})
	default:
		m.toAnchor(b, kind, qty, h.ID.Seq)
	}
}

// createPreorder turns a sale with backordered units into a pre-order.
func (m *model) sellAhead(h *modelHold) {
	_, h.ahead = h.lacks()
	for _, l := range h.Lines {
		m.claim(allocator.MessageSoldAhead, h, l.SKU, h.backordered[l.SKU])
	}
}

// serveBackorderTickets gives the unassigned in-stock units first to confirmed reservations, and then to open ones.
func (m *model) allot(b *modelBucket) {
	for _, kind := range []allocator.MessageKind{allocator.MessageSoldAhead, allocator.MessageHeldAhead} {
		for len(b.tickets[kind]) > 0 && b.spare() > 0 {
			t := &b.tickets[kind][0]
			qty := min(t.qty, b.spare())
			got := qty
			if t.id.Shard == m.cfg.Shard {
				got = m.fill(b, t.id.Seq, qty)
			} else {
				m.send(int(t.id.Shard), modelMessage{kind: allocator.MessageCame, sku: b.SKU, name: b.SKU, qty: qty, ticket: t.id.Seq})
			}
			b.promised -= got
			t.qty -= qty
			if t.qty == 0 || got < qty {
				b.tickets[kind] = b.tickets[kind][1:]
			}
		}
	}
}

func (m *model) fill(b *modelBucket, seq uint64, qty allocator.Quantity) allocator.Quantity {
	h, _ := m.sale(allocator.ReservationID{Shard: m.cfg.Shard, Seq: seq})
	if h == nil || m.buckets[h.sku(b.SKU)] != b {
		return 0
	}
	qty = min(qty, h.backordered[b.SKU])
	m.lackLess(h, b.SKU, qty)
	return qty
}

func (m *model) hearAhead(b *modelBucket, from allocator.ShardID, msg allocator.Message) {
	switch {
	case b.Policy.Deleted:
	case msg.Kind == allocator.MessageCame:
		m.promise(b, msg.Quantity-m.fill(b, msg.Ticket, msg.Quantity))
	case msg.Kind == allocator.MessagePromised:
		b.promised += msg.Quantity
	default:
		b.tickets[msg.Kind] = append(b.tickets[msg.Kind], modelTicket{id: allocator.ReservationID{Shard: from, Seq: msg.Ticket}, qty: msg.Quantity})
	}
}

// issueTicketsForLegacyBackorders gives tickets to all lines that were backordered before format 5.
func (m *model) beginBacklogs() {
	promised := map[*modelBucket]allocator.Quantity{}
	all := slices.Concat(m.holds, slices.Collect(maps.Values(m.receipts)))
	slices.SortFunc(all, func(a, b *modelHold) int { return cmp.Or(cmp.Compare(a.sold, b.sold), cmp.Compare(a.ID.Seq, b.ID.Seq)) })
	for _, h := range all {
		lines := slices.Clone(h.Lines)
		slices.SortFunc(lines, func(a, b allocator.Line) int { return m.buckets[h.sku(a.SKU)].no - m.buckets[h.sku(b.SKU)].no })
		for _, l := range lines {
			if h.gone {
				continue
			}
			if h.Status == allocator.StatusConfirmed {
				h.backordered[l.SKU] = min(h.backordered[l.SKU], l.Quantity-h.away(l.SKU))
			} else {
				m.claim(allocator.MessageHeldAhead, h, l.SKU, h.backordered[l.SKU])
			}
			promised[m.buckets[h.sku(l.SKU)]] += h.backordered[l.SKU]
		}
		if !h.gone && h.Status == allocator.StatusConfirmed {
			m.sellAhead(h)
		}
	}
	for _, b := range m.inOrder() {
		if !b.Anchor {
			promised[b] += b.Short
		}
		m.promise(b, promised[b])
	}
}

// bucketsInCreationOrder returns all buckets, oldest first.
func (m *model) inOrder() []*modelBucket {
	return slices.SortedFunc(maps.Values(m.buckets), func(a, b *modelBucket) int { return a.no - b.no })
}

// checkIssuedBackorders checks that the anchor's issued backorders equal the backordered units of all shards. All
// messages must have been delivered.
func (w *world) checkPromised(sku allocator.SKU) {
	var lacking allocator.Quantity
	for _, s := range w.shards {
		if s.model.facts == 0 {
			return
		}
		if b := s.model.buckets[sku]; b != nil {
			for _, h := range slices.Concat(s.model.holds, slices.Collect(maps.Values(s.model.receipts))) {
				if got, _ := s.real.Sale(h.ID); h.sku(sku) == sku {
					lacking += heldOf(got.Backordered, sku)
				}
			}
			if !b.Anchor {
				lacking += b.Short
			}
		}
	}
	if b := w.shards[w.anchor(sku)].model.buckets[sku]; b != nil && b.promised != lacking {
		w.Fatalf("%s: the anchor has issued %d backorders, want %d as in all shards", sku, b.promised, lacking)
	}
}
