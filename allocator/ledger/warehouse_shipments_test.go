package ledger_test

// This file adds canceled shipments to the warehouse simulation. A cancellation can be reported after inventory counts
// and after the events of other orders. It keeps its place among the events of its own order, because a shipment, its
// cancellation and a second shipment of the same units are not valid in every order.

import (
	"fmt"
	"slices"

	"stockade/allocator"
)

// drawSale picks a recent sale that matches, and reports its canceled shipment if that is still unreported. It returns
// nil if there is no such sale.
func (h *warehouse) drawSale(fits func(*simOrder) bool) *simOrder {
	o := h.drawOrder(func(o *simOrder) bool { return h.isRecentSale(o) && fits(o) })
	if o != nil && o.cancellation != nil && !o.cancellation.reported {
		h.mustReport(o.cancellation)
	}
	return o
}

func anySale(*simOrder) bool { return true }

func (h *warehouse) mustReport(f *physicalEvent) {
	h.report(f)
	if !f.reported {
		h.failf("", "the report %q was rejected, want success", f.description)
	}
}

// drawSaleToCancel picks a sale that matches, and reports all its events.
func (h *warehouse) drawSaleToCancel(fits func(*simOrder) bool) *simOrder {
	o := h.drawSale(fits)
	if o == nil {
		return nil
	}
	h.reportTrucks()
	for _, report := range []func(*physicalEvent){h.report, h.mustReport} { // An event may depend on a later one.
		for _, f := range h.events {
			if f.order == o && !f.reported {
				report(f)
			}
		}
	}
	return o
}

// receiveUndelivered puts shipped units back on the shelf, because they could not be delivered. The order stays sold.
func (h *warehouse) receiveUndelivered() {
	o := h.drawSaleToCancel(func(o *simOrder) bool { return len(o.shipped.lines()) > 0 })
	if o == nil {
		return
	}
	h.checkExcessiveCancellation(o)
	box := unitsBySKU{}
	everything := h.rnd.IntN(3) == 0
	for _, l := range o.shipped.lines() {
		box[l.SKU] = l.Quantity
		if !everything {
			box[l.SKU] -= allocator.Quantity(h.rnd.IntN(int(l.Quantity)))
		}
	}
	o.shipped.add(box, -1)
	c := &allocator.CancelShipment{Key: h.nextKey(), KeyTime: h.now, ID: o.id(), At: h.now}
	if !everything {
		c.Lines = box.lines()
	}
	h.recordCancellation(o, c, box, "is undeliverable")
	// In these cases, the effect of a late report would depend on the trucks that have left since.
	if (everything || box["mug"] > 0) && !o.cancellation.reported {
		h.mustReport(o.cancellation)
	}
}

// voidLabel reports a shipment that never leaves. The cancellation has the time of that shipment.
func (h *warehouse) voidLabel() {
	o := h.drawSaleToCancel(anySale)
	if o == nil {
		return
	}
	box := h.drawSubset(o.unshipped(), h.drawParcelSKUs()...)
	if len(box) == 0 {
		return
	}
	ship := &allocator.Ship{Key: h.nextKey(), KeyTime: h.now, ID: o.id(), Lines: box.lines(), At: h.now}
	label := &physicalEvent{
		simCommand: simCommand{description: fmt.Sprintf("%s gets a label: %v", o.name, ship.Lines), shard: o.shard, cmd: ship},
		order:      o, shelfChange: box.negated(), committedChange: box.negated(),
	}
	h.recordEvent(label)
	if !label.reported {
		h.mustReport(label)
	}
	c := &allocator.CancelShipment{Key: h.nextKey(), KeyTime: h.now, ID: o.id(), Lines: ship.Lines, At: h.now}
	h.recordCancellation(o, c, box, "has its label voided")
}

func (h *warehouse) recordCancellation(o *simOrder, c *allocator.CancelShipment, box unitsBySKU, what string) {
	o.cancellation = &physicalEvent{
		simCommand: simCommand{description: fmt.Sprintf("%s %s: %v", o.name, what, box.lines()), shard: o.shard, cmd: c},
		order:      o, shelfChange: box, committedChange: box,
	}
	h.recordEvent(o.cancellation)
}

// checkExcessiveCancellation checks that a cancellation is rejected as a whole if one line has a unit too many.
func (h *warehouse) checkExcessiveCancellation(o *simOrder) {
	lines := o.shipped.lines()
	lines[h.rnd.IntN(len(lines))].Quantity++
	before := h.allReports()
	r := h.apply(o.shard, &allocator.CancelShipment{Key: h.nextKey(), KeyTime: h.now, ID: o.id(), Lines: lines, At: h.now})
	if r.Code != allocator.CodeLinesExceedReservation {
		h.failf(o.name, "canceling the shipment of %v returned %v, want a rejection because only %v have shipped",
			lines, r.Code, o.shipped.lines())
	}
	h.checkUnchanged("an excessive cancellation", before)
}

func (h *warehouse) hasCanceledShipment(id allocator.ReservationID) bool {
	return slices.ContainsFunc(h.sales, func(o *simOrder) bool { return o.id() == id && o.cancellation != nil })
}
