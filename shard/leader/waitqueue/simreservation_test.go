package waitqueue

import (
	"fmt"
	"slices"
	"time"

	"stockade/allocator"
)

// What becomes of a simulated reservation: it is extended, confirmed in part or whole,
// canceled, returned. Beside the state each order keeps what its reservation must be by
// the commands that were applied, whether or not anybody heard of them.

// expectedReservation is a reservation by what was applied to it.
type expectedReservation struct {
	createdAt, expires allocator.Millis // until: when it ends if it is not confirmed
	initialExpires     allocator.Millis // what until was at first
	lines              []allocator.Line // held or sold; after its end, what it was
	sold               bool
	canceled           bool
	confirmRejected    bool // it was to be sold late, and that was refused
}

// recordReservation notes a reservation as it is made.
func (o *order) recordReservation(r allocator.Result) {
	v := &r.Reservation
	o.expected = expectedReservation{createdAt: r.At, expires: v.Expires, initialExpires: v.Expires, lines: slices.Clone(v.Lines)}
	if r.Replayed {
		o.home.w.violation = o.label("is told of a reservation that was made before, and it was not")()
	}
	for _, l := range v.Lines {
		if limit := o.home.w.plan.buyerLimit; limit > 0 && o.buyer != (allocator.Buyer{}) && o.home.w.buyerUnits(o, l.SKU)+l.Quantity > limit {
			o.home.w.violation = o.label("is more than its buyer may have")()
		}
	}
}

// reservationShard is the shard that has an order's reservation.
func (o *order) reservationShard() *simShard { return o.home.w.shards[o.reservation.Shard] }

// status is what a reservation is at a moment.
func (h *expectedReservation) status(now allocator.Millis) allocator.Status {
	switch {
	case h.sold:
		return allocator.StatusConfirmed
	case h.canceled:
		return allocator.StatusCanceled
	case now >= h.expires:
		return allocator.StatusExpired
	}
	return allocator.StatusReserved
}

// buyerUnits is what the buyer of an order holds and has of a SKU here, that order aside.
func (h *simShard) buyerUnits(o *order, sku allocator.SKU) (sum allocator.Quantity) {
	now := h.state.Now()
	for _, b := range h.w.orders {
		if b == o.firstAttempt() || b.buyer != o.buyer || b.reservation == (allocator.ReservationID{}) || b.reservationShard() != h {
			continue
		}
		if s := b.expected.status(now); s == allocator.StatusReserved || s == allocator.StatusConfirmed {
			sum += unitsOf(b.expected.lines, sku)
		}
	}
	return sum
}

// buyerUnits is what the buyer of an order holds and has of a SKU anywhere, that order aside.
func (w *simulation) buyerUnits(o *order, sku allocator.SKU) (sum allocator.Quantity) {
	for _, h := range w.shards {
		sum += h.buyerUnits(o, sku)
	}
	return sum
}

// exceedsBuyerLimit reports whether an order asks for more of a SKU than its buyer may have.
func (h *simShard) exceedsBuyerLimit(o *order, sku allocator.SKU) bool {
	for _, n := range o.needs {
		if n.SKU == sku {
			return o.buyer != (allocator.Buyer{}) && h.buyerUnits(o, sku)+n.Quantity > h.w.plan.buyerLimit
		}
	}
	return false
}

func unitsOf(lines []allocator.Line, sku allocator.SKU) (sum allocator.Quantity) {
	for _, l := range lines {
		if l.SKU == sku {
			sum += l.Quantity
		}
	}
	return sum
}

// checkReservedUnits compares what is held and sold at a shard with its reservations.
func (w *simulation) checkReservedUnits(h *simShard) {
	reserved, committed := map[allocator.SKU]allocator.Quantity{}, map[allocator.SKU]allocator.Quantity{}
	for _, o := range w.orders {
		if o.reservation == (allocator.ReservationID{}) || o.reservationShard() != h {
			continue
		}
		into := reserved
		switch o.expected.status(h.state.Now()) {
		case allocator.StatusConfirmed:
			into = committed
		case allocator.StatusReserved:
		default:
			continue
		}
		for _, l := range o.expected.lines {
			into[l.SKU] += l.Quantity
		}
	}
	for sku := range h.touched {
		if b := h.state.Level(sku); b.Reserved != reserved[sku] || b.Committed != committed[sku] {
			w.violation = fmt.Sprintf("shard %d has %d of %s reserved and %d committed, by what was applied %d and %d",
				h.shard, b.Reserved, sku, b.Committed, reserved[sku], committed[sku])
		}
	}
}

// scheduleFollowUps has a client do something with what it was served.
func (o *order) scheduleFollowUps() {
	w := o.home.w
	hold := w.plan.ttl
	if w.plan.extend > 0 && w.rand.Float64() < w.plan.extend {
		for range 1 + w.rand.IntN(2) {
			o.extend(w.randomDuration(hold * 5 / 4))
		}
	}
	switch {
	case w.rand.Float64() < w.plan.cancel:
		o.cancel(w.randomDuration(50 * time.Millisecond))
	case w.rand.Float64() < w.plan.confirm:
		delay := w.randomDuration(hold * 3 / 2)
		o.confirm(delay)
		if w.plan.returns > 0 && w.rand.Float64() < w.plan.returns {
			for range 1 + w.rand.IntN(2) {
				o.returnUnits(delay + w.randomDuration(50*time.Millisecond))
			}
		}
	}
}

// sendFollowUp sends a command about an order's reservation.
func (o *order) sendFollowUp(delay time.Duration, t *task, command func(key allocator.Key) allocator.Command) {
	t.description += fmt.Sprintf(" order %d", o.firstAttempt().number)
	next := o.home.w.newTaskOrder(o.firstAttempt().reservationShard(), t, command)
	next.scheduleArrival(delay)
	next.scheduleRetries(delay)
}

// extend has it held for some time from then on.
func (o *order) extend(delay time.Duration) {
	w, b := o.home.w, o.firstAttempt()
	ttl := 1 + allocator.Millis(w.randomDuration(max(w.plan.ttl*2, time.Second)).Milliseconds())
	t := &task{description: "extends"}
	t.onApplied = func(r allocator.Result) {
		want := map[allocator.Status]allocator.Code{
			allocator.StatusReserved: allocator.CodeOK, allocator.StatusExpired: allocator.CodeReservationExpired,
			allocator.StatusCanceled: allocator.CodeReservationCanceled, allocator.StatusConfirmed: allocator.CodeReservationConfirmed,
		}[b.expected.status(r.At)]
		w.expectResult(t.description, r, false, want)
		if r.Code == allocator.CodeOK {
			t.tookEffect = true
			b.expected.expires = max(b.expected.expires, r.At+ttl)
		}
		if r.Reservation.Expires != b.expected.expires {
			w.violation = fmt.Sprintf("order %d ends at %d, by what was applied at %d", b.number, r.Reservation.Expires, b.expected.expires)
		}
	}
	t.onResponse = func(r allocator.Result) {
		if r.Code == allocator.CodeOK {
			w.counts.extensions++
		}
	}
	o.sendFollowUp(delay, t, func(allocator.Key) allocator.Command { return &allocator.Extend{ID: b.reservation, TTL: ttl} })
}

// cancel gives it back.
func (o *order) cancel(delay time.Duration) {
	w, b := o.home.w, o.firstAttempt()
	t := &task{description: "cancels"}
	t.onApplied = func(r allocator.Result) {
		switch b.expected.status(r.At) {
		case allocator.StatusReserved:
			w.expectResult(t.description, r, false, allocator.CodeOK)
			t.tookEffect, b.expected.canceled = true, true
		case allocator.StatusConfirmed:
			w.expectResult(t.description, r, false, allocator.CodeReservationConfirmed)
		default:
			w.expectResult(t.description, r, true, allocator.CodeOK)
		}
	}
	o.sendFollowUp(delay, t, func(allocator.Key) allocator.Command { return &allocator.Cancel{ID: b.reservation} })
}

// confirm confirms what an order was served, or a part of it, perhaps after its hold ended.
func (o *order) confirm(delay time.Duration) {
	w, b := o.home.w, o.firstAttempt()
	c := &allocator.Confirm{ID: b.reservation}
	if w.plan.partialConfirm > 0 && w.rand.Float64() < w.plan.partialConfirm {
		c.Lines = w.drawPartialLines(b.needs)
	}
	t := &task{description: "confirms"}
	t.onApplied = func(r allocator.Result) {
		switch status := b.expected.status(r.At); status {
		case allocator.StatusConfirmed:
			w.expectResult(t.description, r, true, allocator.CodeOK)
			t.tookEffect = true
			return
		case allocator.StatusCanceled:
			w.expectResult(t.description, r, false, allocator.CodeReservationCanceled)
		case allocator.StatusExpired:
			w.expectResult(t.description, r, false, allocator.CodeOK, allocator.CodeReservationExpired)
			canReject := r.Code == allocator.CodeReservationExpired && len(r.Shortages) == 0
			switch {
			case b.expected.confirmRejected && !canReject:
				w.violation = fmt.Sprintf("order %d was refused for good, and the log says %v", b.number, r.Code)
			case canReject && !b.expected.confirmRejected && r.SKU == "" && !b.reservationShard().forbidsLateConfirm(b, c):
				w.violation = fmt.Sprintf("order %d is not taken again, and nothing speaks against it", b.number)
			case r.Code == allocator.CodeOK && b.reservationShard().forbidsLateConfirm(b, c):
				w.violation = fmt.Sprintf("order %d is taken again, in spite of a pause or a limit", b.number)
			}
			b.expected.confirmRejected = canReject
		default:
			w.expectResult(t.description, r, false, allocator.CodeOK)
		}
		if r.Code == allocator.CodeOK {
			t.tookEffect = true
			b.recordConfirm(c.Lines)
		}
	}
	t.onResponse = func(r allocator.Result) {
		w.counts.confirms++
		b.confirmed = b.confirmed || r.Code == allocator.CodeOK
	}
	o.sendFollowUp(delay, t, func(allocator.Key) allocator.Command { return c })
}

// recordConfirm notes that so much of a reservation was confirmed; nil: all.
func (o *order) recordConfirm(lines []allocator.Line) {
	o.expected.sold = true
	if len(lines) > 0 {
		o.home.w.counts.partialConfirms++
		for i := range o.expected.lines {
			l := &o.expected.lines[i]
			l.Quantity = unitsOf(lines, l.SKU)
		}
	}
}

// forbidsLateConfirm reports whether anything but a lack of units speaks against a late confirmation.
func (h *simShard) forbidsLateConfirm(o *order, c *allocator.Confirm) bool {
	lines := c.Lines
	if len(lines) == 0 {
		lines = o.expected.lines
	}
	return slices.ContainsFunc(lines, func(l allocator.Line) bool {
		limited := h.w.plan.buyerLimit > 0 && o.buyer != (allocator.Buyer{}) && (h.w.buyerUnits(o, l.SKU)+l.Quantity > h.w.plan.buyerLimit || h.hasBuyerMoved(o))
		return limited || h.state.Level(l.SKU).Policy.Paused
	})
}

// drawPartialLines draws a part of what is needed; nil, which stands for all of it, rather than
// nothing.
func (w *simulation) drawPartialLines(needs []Need) (lines []allocator.Line) {
	for _, n := range needs {
		if q := allocator.Quantity(w.rand.Int64N(int64(n.Quantity) + 1)); q > 0 {
			lines = append(lines, allocator.Line{SKU: n.SKU, Quantity: q})
		}
	}
	return lines
}

// returnUnits returns a part of what was sold, or all that is left of it. It may come before
// the confirmation, and ask for more than there is.
func (o *order) returnUnits(delay time.Duration) {
	w, b := o.home.w, o.firstAttempt()
	back := w.drawPartialLines(b.needs)
	t := &task{description: "returns"}
	t.onApplied = func(r allocator.Result) {
		switch {
		case t.storedCode != nil:
			w.expectResult(t.description, r, true, *t.storedCode)
			return
		case !b.expected.sold:
			w.expectResult(t.description, r, false, allocator.CodeReservationNotConfirmed)
			t.storedCode = &r.Code
			return
		case slices.ContainsFunc(back, func(l allocator.Line) bool { return l.Quantity > unitsOf(b.expected.lines, l.SKU) }):
			w.expectResult(t.description, r, false, allocator.CodeLinesExceedReservation)
			return
		}
		w.expectResult(t.description, r, false, allocator.CodeOK)
		t.tookEffect, t.storedCode = true, &r.Code
		w.counts.returns++
		for i := range b.expected.lines {
			l := &b.expected.lines[i]
			if n := unitsOf(back, l.SKU); len(back) > 0 {
				l.Quantity -= n
			} else {
				l.Quantity = 0
			}
		}
	}
	o.sendFollowUp(delay, t, func(key allocator.Key) allocator.Command {
		return &allocator.Return{Key: key, Body: 1, ID: b.reservation, Lines: back}
	})
}
