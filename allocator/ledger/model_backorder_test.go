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
func (m *model) issueBackorderedUnits(b *modelBucket, taken allocator.Quantity) allocator.Quantity {
	backordered := min(taken, max(0, b.NotInWarehouse-b.Available))
	if m.format5Since != 0 {
		m.releaseBackorderedUnits(b, -backordered)
	}
	return backordered
}

func (m *model) releaseBackorderedUnits(b *modelBucket, backordered allocator.Quantity) {
	if !b.IsAnchor {
		b.NotInWarehouse += backordered
	} else if m.format5Since != 0 {
		b.issuedBackorders -= backordered
	}
}

// notifyAnchor sends a message without units to the anchor.
func (m *model) notifyAnchor(b *modelBucket, kind allocator.MessageKind, qty allocator.Quantity, seq uint64) {
	m.send(int(allocator.AnchorShard(b.SKU, m.cfg.Shards)), modelMessage{kind: kind, sku: m.modelNameOf(b), name: b.SKU, qty: qty, ticket: seq})
}

func (m *model) adjustIssuedBackorders(b *modelBucket, qty allocator.Quantity) {
	if b.IsAnchor {
		b.issuedBackorders += qty
	} else if qty != 0 && !b.Policy.Deleted {
		m.notifyAnchor(b, allocator.MessageBackorderTotalChanged, qty, 0)
	}
}

// unassignedInStock returns the units that are in stock and belong to no reservation.
func (b *modelBucket) unassignedInStock() allocator.Quantity {
	return b.Available + b.setAsideUnits + b.issuedBackorders - b.NotInWarehouse
}

func (b *modelBucket) shortfall() allocator.Quantity {
	switch {
	case !b.IsAnchor:
		return 0
	case b.m.format5Since == 0:
		return max(0, b.NotInWarehouse-b.Policy.BackorderLimit)
	}
	return max(0, -b.unassignedInStock())
}

// reduceLineBackordered updates the backordered units of a line that releases some units and keeps the rest.
func (m *model) reduceLineBackordered(h *modelReservation, sku allocator.SKU, less, rest allocator.Quantity) {
	backordered := max(0, h.backordered[sku]-rest)
	if m.format5Since != 0 {
		backordered = min(less, h.backordered[sku])
	}
	m.releaseBackorderedUnits(m.buckets[h.modelSKU(sku)], backordered)
	m.subtractBackordered(h, sku, backordered)
}

// capBackorderedAfterShipment ensures that a line has no more backordered units than unshipped units.
func (m *model) capBackorderedAfterShipment(h *modelReservation, sku allocator.SKU, unshipped allocator.Quantity) {
	if backordered := h.backordered[sku] - unshipped; backordered > 0 && m.format5Since != 0 {
		m.adjustIssuedBackorders(m.buckets[h.modelSKU(sku)], -backordered)
		m.subtractBackordered(h, sku, backordered)
	}
}

func (m *model) subtractBackordered(h *modelReservation, sku allocator.SKU, qty allocator.Quantity) {
	h.backordered[sku] -= qty
	if _, lacks := h.firstBackorderedLine(); h.isUnfilledPreorder && !lacks {
		h.isUnfilledPreorder, h.readyAt = false, m.now
	}
}

// firstBackorderedLine returns the first line that has backordered units.
func (h *modelReservation) firstBackorderedLine() (l allocator.Line, ok bool) {
	if all := h.toLines(h.backordered); len(all) > 0 && h.m.format5Since != 0 {
		return all[0], true
	}
	return l, false
}

func (m *model) requestBackorderTicket(
	kind allocator.MessageKind, h *modelReservation, sku allocator.SKU, qty allocator.Quantity,
) {
	switch b := m.buckets[h.modelSKU(sku)]; {
	case qty == 0 || m.format5Since == 0 || b.Policy.Deleted:
	case b.IsAnchor:
		b.tickets[kind] = append(b.tickets[kind], modelTicket{id: h.ID, qty: qty})
	default:
		m.notifyAnchor(b, kind, qty, h.ID.Seq)
	}
}

// createPreorder turns a sale with backordered units into a pre-order.
func (m *model) createPreorder(h *modelReservation) {
	_, h.isUnfilledPreorder = h.firstBackorderedLine()
	for _, l := range h.Lines {
		m.requestBackorderTicket(allocator.MessageBackorderSold, h, l.SKU, h.backordered[l.SKU])
	}
}

// serveBackorderTickets gives the unassigned in-stock units first to confirmed reservations, and then to open ones.
func (m *model) serveBackorderTickets(b *modelBucket) {
	for _, kind := range []allocator.MessageKind{allocator.MessageBackorderSold, allocator.MessageBackorderReserved} {
		for len(b.tickets[kind]) > 0 && b.unassignedInStock() > 0 {
			t := &b.tickets[kind][0]
			qty := min(t.qty, b.unassignedInStock())
			got := qty
			if t.id.Shard == m.cfg.Shard {
				got = m.fillBackorder(b, t.id.Seq, qty)
			} else {
				m.send(int(t.id.Shard), modelMessage{kind: allocator.MessageBackorderFilled, sku: b.SKU, name: b.SKU, qty: qty, ticket: t.id.Seq})
			}
			b.issuedBackorders -= got
			t.qty -= qty
			if t.qty == 0 || got < qty {
				b.tickets[kind] = b.tickets[kind][1:]
			}
		}
	}
}

func (m *model) fillBackorder(b *modelBucket, seq uint64, qty allocator.Quantity) allocator.Quantity {
	h, _ := m.findSale(allocator.ReservationID{Shard: m.cfg.Shard, Seq: seq})
	if h == nil || m.buckets[h.modelSKU(b.SKU)] != b {
		return 0
	}
	qty = min(qty, h.backordered[b.SKU])
	m.subtractBackordered(h, b.SKU, qty)
	return qty
}

func (m *model) onBackorderMessage(b *modelBucket, from allocator.ShardID, msg allocator.Message) {
	switch {
	case b.Policy.Deleted:
	case msg.Kind == allocator.MessageBackorderFilled:
		m.adjustIssuedBackorders(b, msg.Quantity-m.fillBackorder(b, msg.ReservationSeqOrTime, msg.Quantity))
	case msg.Kind == allocator.MessageBackorderTotalChanged:
		b.issuedBackorders += msg.Quantity
	default:
		b.tickets[msg.Kind] = append(b.tickets[msg.Kind], modelTicket{id: allocator.ReservationID{Shard: from, Seq: msg.ReservationSeqOrTime}, qty: msg.Quantity})
	}
}

// issueTicketsForLegacyBackorders gives tickets to all lines that were backordered before format 5.
func (m *model) issueTicketsForLegacyBackorders() {
	promised := map[*modelBucket]allocator.Quantity{}
	all := slices.Concat(m.reservations, slices.Collect(maps.Values(m.receipts)))
	slices.SortFunc(all, func(a, b *modelReservation) int {
		return cmp.Or(cmp.Compare(a.soldAt, b.soldAt), cmp.Compare(a.ID.Seq, b.ID.Seq))
	})
	for _, h := range all {
		lines := slices.Clone(h.Lines)
		slices.SortFunc(lines, func(a, b allocator.Line) int {
			return m.buckets[h.modelSKU(a.SKU)].index - m.buckets[h.modelSKU(b.SKU)].index
		})
		for _, l := range lines {
			if h.receiptPurged {
				continue
			}
			if h.Status == allocator.StatusConfirmed {
				h.backordered[l.SKU] = min(h.backordered[l.SKU], l.Quantity-h.netShipped(l.SKU))
			} else {
				m.requestBackorderTicket(allocator.MessageBackorderReserved, h, l.SKU, h.backordered[l.SKU])
			}
			promised[m.buckets[h.modelSKU(l.SKU)]] += h.backordered[l.SKU]
		}
		if !h.receiptPurged && h.Status == allocator.StatusConfirmed {
			m.createPreorder(h)
		}
	}
	for _, b := range m.bucketsInCreationOrder() {
		if !b.IsAnchor {
			promised[b] += b.NotInWarehouse
		}
		m.adjustIssuedBackorders(b, promised[b])
	}
}

// bucketsInCreationOrder returns all buckets, oldest first.
func (m *model) bucketsInCreationOrder() []*modelBucket {
	return slices.SortedFunc(maps.Values(m.buckets), func(a, b *modelBucket) int { return a.index - b.index })
}

// checkIssuedBackorders checks that the anchor's issued backorders equal the backordered units of all shards. All
// messages must have been delivered.
func (w *modelCluster) checkIssuedBackorders(sku allocator.SKU) {
	var lacking allocator.Quantity
	for _, s := range w.shards {
		if s.model.format5Since == 0 {
			return
		}
		if b := s.model.buckets[sku]; b != nil {
			for _, h := range slices.Concat(s.model.reservations, slices.Collect(maps.Values(s.model.receipts))) {
				if got, _ := s.real.ReservationOrReceipt(h.ID); h.modelSKU(sku) == sku {
					lacking += quantityOf(got.Backordered, sku)
				}
			}
			if !b.IsAnchor {
				lacking += b.NotInWarehouse
			}
		}
	}
	if b := w.shards[w.anchor(sku)].model.buckets[sku]; b != nil && b.issuedBackorders != lacking {
		w.Fatalf("%s: the anchor has issued %d backorders, want %d as in all shards", sku, b.issuedBackorders, lacking)
	}
}
