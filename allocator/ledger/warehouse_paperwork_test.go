package ledger_test

// This file adds late paperwork to the warehouse simulation: movements from before the creation of their SKU, moves that
// are reported after they have happened, and movements that are entered by mistake and undone.

import (
	"fmt"
	"maps"

	"stockade/allocator"
)

// createSKUsOfRunningWarehouse creates the SKUs some hours after the first delivery. No movement of those hours has been
// reported yet. Each SKU is created with a count, with units that have no time, or empty.
func (h *warehouse) createSKUsOfRunningWarehouse() {
	for _, sku := range warehouseSKUs {
		h.delayReport(h.newDelivery(sku, 10))
	}
	h.moveGoodsWithoutReports()
	counted, countedAt := maps.Clone(h.shelf), h.now
	h.moveGoodsWithoutReports()
	for _, sku := range warehouseSKUs {
		c := &allocator.PutSKU{Key: h.nextKey(), SKU: sku, Policy: h.policy(sku), HasOnHand: true}
		creation := &physicalEvent{simCommand: simCommand{shard: h.anchor(sku), cmd: c, at: h.now}}
		needsUnits := sku == "stall" || sku == "shirt" // The stall fills pages, and shirts have safety stock.
		switch kind := h.rnd.IntN(3); {
		case kind == 0:
			c.OnHand, c.CountedAt = counted[sku], countedAt
			creation.isCount, creation.at = true, countedAt
		case kind == 1 || needsUnits:
			c.OnHand = h.shelf[sku]
			if sku == "outlet" && h.rnd.IntN(3) == 0 { // The previous system had wrong books.
				c.OnHand = -3
			}
			h.undatedStockAt[sku] = h.now
		}
		creation.description = fmt.Sprintf("the first %d %s, counted at %d", c.OnHand, sku, c.CountedAt)
		creation.shelfChange = unitsBySKU{sku: c.OnHand}
		h.events = append(h.events, creation)
		h.mustReport(creation)
	}
}

// moveGoodsWithoutReports lets two hours pass, with a delivery, a loss and a move in between. They leave units on every shelf.
func (h *warehouse) moveGoodsWithoutReports() {
	h.advanceTime(60 * minute)
	h.delayReport(h.newDelivery(h.drawSKU(), 3))
	h.delayReport(h.newAdjustment(h.drawSKU(), -1))
	h.delayReport(h.newMove(2))
	h.advanceTime(60 * minute)
}

// delayReport is recordEvent for a movement that cannot be reported yet.
func (h *warehouse) delayReport(f *physicalEvent) {
	h.events = append(h.events, f)
	h.shelf.add(f.shelfChange, 1)
	h.tracef("%s", f.description)
}

func (h *warehouse) newDelivery(sku allocator.SKU, units allocator.Quantity) *physicalEvent {
	c := &allocator.Restock{Key: h.nextKey(), SKU: sku, Quantity: units, At: h.now}
	delivery := simCommand{fmt.Sprintf("%d %s are delivered", units, sku), h.anchor(sku), c, h.now}
	return &physicalEvent{simCommand: delivery, shelfChange: unitsBySKU{sku: units}}
}

func (h *warehouse) newAdjustment(sku allocator.SKU, delta allocator.Quantity) *physicalEvent {
	c := &allocator.Adjust{Key: h.nextKey(), SKU: sku, Delta: delta, At: h.now, AllowNegative: delta < 0}
	adjustment := simCommand{fmt.Sprintf("%+d %s", delta, sku), h.anchor(sku), c, h.now}
	return &physicalEvent{simCommand: adjustment, shelfChange: unitsBySKU{sku: delta}}
}

// newMove returns a dated move between two random shelves, or nil if the source has too few units.
func (h *warehouse) newMove(units allocator.Quantity) *physicalEvent {
	order := h.rnd.Perm(3)
	from, to := warehouseSKUs[order[0]], warehouseSKUs[order[1]]
	if h.shelf[from] < units {
		return nil
	}
	c := &allocator.MoveStock{Key: h.nextKey(), SKU: from, To: to, Quantity: units, At: h.now}
	move := simCommand{fmt.Sprintf("%d %s are carried to %s", units, from, to), h.anchor(from), c, h.now}
	return &physicalEvent{simCommand: move, shelfChange: unitsBySKU{from: -units, to: units}}
}

// carryUnits moves units to another shelf without asking the ledger, even if buyers have reserved them.
func (h *warehouse) carryUnits() {
	if move := h.newMove(allocator.Quantity(1 + h.rnd.IntN(6))); move != nil {
		h.recordEvent(move)
	}
}

// enterMovementByMistake reports a movement of the last day that never happened. Its undo can follow any later count.
func (h *warehouse) enterMovementByMistake() {
	sku := h.drawSKU()
	delta := allocator.Quantity([]int{3, -2}[h.rnd.IntN(2)])
	at := h.now - allocator.Millis(h.rnd.Int64N(int64(day)))
	mistake, undo := h.newAdjustment(sku, delta), h.newAdjustment(sku, -delta)
	for _, f := range []*physicalEvent{mistake, undo} {
		f.at = at
		f.cmd.(*allocator.Adjust).At = at
		h.delayReport(f)
	}
	undo.isUndo = true
	c := undo.cmd.(*allocator.Adjust)
	c.FirstUndoAttemptAt, c.OriginalSentAt = h.now, h.now
	c.AllowNegative = true
	h.mustReport(mistake)
}
