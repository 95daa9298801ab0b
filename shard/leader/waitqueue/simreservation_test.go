package waitqueue

import (
	"fmt"
	"slices"
	"time"

	"stockade/allocator"
)

// This file simulates extensions, confirmations, cancellations and returns. Independently of the ledger, each order
// tracks the expected state of its reservation from the applied commands, whether or not the client saw their
// results.

// expectedReservation is the state that a reservation must have according to the applied commands.
type expectedReservation struct {
	createdAt, expires allocator.Millis
	initialExpires     allocator.Millis // the expiry before any extension
	lines              []allocator.Line // the reserved or sold lines, which remain set after the reservation ends
	soldLines          []allocator.Line // the lines that were confirmed, regardless of returns
	sold               bool
	canceled           bool
	confirmRejected    bool // A late confirmation was finally rejected.
}

// recordReservation starts tracking a new reservation, and checks it against the per-buyer limit.
func (o *order) recordReservation(r allocator.Result) {
	v := &r.Reservation
	o.expected = expectedReservation{createdAt: r.At, expires: v.Expires, initialExpires: v.Expires, lines: slices.Clone(v.Lines)}
	o.checkCartExtras(o.home.sim.shards[v.ID.Shard])
	if r.Replayed {
		o.home.sim.violation = o.label("got a replay, want a new reservation")()
	}
	if o.lacksRequiredBuyer() {
		o.home.sim.violation = o.label("was served without the buyer that the limit requires")()
	}
	for _, l := range v.Lines {
		if limit := o.home.sim.plan.buyerLimit; limit > 0 && o.home.sim.buyerUnits(o, l.SKU)+l.Quantity > limit {
			o.home.sim.violation = o.label("was served beyond the per-buyer limit")()
		}
	}
}

// lacksRequiredBuyer reports whether an order has no buyer although the SKUs have a per-buyer limit.
func (o *order) lacksRequiredBuyer() bool {
	return o.home.sim.plan.buyerLimit > 0 && o.buyer == (allocator.BuyerHash{})
}

// reservationShard returns the shard that stores an order's reservation.
func (o *order) reservationShard() *simShard { return o.home.sim.shards[o.reservation.Shard] }

// status returns the expected status of the reservation at a log time.
func (sh *expectedReservation) status(now allocator.Millis) allocator.Status {
	switch {
	case sh.sold:
		return allocator.StatusConfirmed
	case sh.canceled:
		return allocator.StatusCanceled
	case now >= sh.expires:
		return allocator.StatusExpired
	}
	return allocator.StatusReserved
}

// buyerUnits returns the units of a SKU that the order's buyer has reserved or bought in this shard, excluding that
// order.
func (sh *simShard) buyerUnits(o *order, sku allocator.SKU) (sum allocator.Quantity) {
	now := sh.state.LogTime()
	for _, b := range sh.sim.orders {
		if b == o.firstAttempt() || b.buyer != o.buyer || b.reservation == (allocator.ReservationID{}) || b.reservationShard() != sh {
			continue
		}
		if s := b.expected.status(now); s == allocator.StatusReserved || s == allocator.StatusConfirmed {
			sum += unitsOf(b.expected.lines, sku)
		}
	}
	return sum
}

// buyerUnits returns the units of a SKU that the order's buyer has reserved or bought in all shards, excluding that
// order.
func (sim *simulation) buyerUnits(o *order, sku allocator.SKU) (sum allocator.Quantity) {
	for _, sh := range sim.shards {
		sum += sh.buyerUnits(o, sku)
	}
	return sum
}

// exceedsBuyerLimit reports whether an order would take its buyer beyond the per-buyer limit of a SKU.
func (sh *simShard) exceedsBuyerLimit(o *order, sku allocator.SKU) bool {
	for _, n := range o.needs {
		if n.SKU == sku {
			return o.buyer != (allocator.BuyerHash{}) && sh.buyerUnits(o, sku)+n.Quantity > sh.sim.plan.buyerLimit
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

// checkReservedUnits compares a shard's reserved and committed units with its expected reservations.
func (sim *simulation) checkReservedUnits(sh *simShard) {
	reserved, committed := map[allocator.SKU]allocator.Quantity{}, map[allocator.SKU]allocator.Quantity{}
	for _, o := range sim.orders {
		if o.reservation == (allocator.ReservationID{}) || o.reservationShard() != sh {
			continue
		}
		into := reserved
		switch o.expected.status(sh.state.LogTime()) {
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
	for sku := range sh.touched {
		if b := sh.state.BriefBucketReport(sku); b.Reserved != reserved[sku] || b.Committed != committed[sku] {
			sim.violation = fmt.Sprintf("shard %d has %d of %s reserved and %d committed, want %d and %d",
				sh.shard, b.Reserved, sku, b.Committed, reserved[sku], committed[sku])
		}
	}
}

// scheduleFollowUps randomly schedules what the client does with a served order.
func (o *order) scheduleFollowUps() {
	sim := o.home.sim
	hold := sim.plan.ttl
	if sim.plan.extend > 0 && sim.rand.Float64() < sim.plan.extend {
		for range 1 + sim.rand.IntN(2) {
			o.extend(sim.randomDuration(hold * 5 / 4))
		}
	}
	switch {
	case sim.rand.Float64() < sim.plan.cancel:
		o.cancel(sim.randomDuration(50 * time.Millisecond))
	case sim.rand.Float64() < sim.plan.confirm:
		delay := sim.randomDuration(hold * 3 / 2)
		o.confirm(delay)
		if sim.plan.returns > 0 && sim.rand.Float64() < sim.plan.returns {
			for range 1 + sim.rand.IntN(2) {
				o.returnUnits(delay + sim.randomDuration(50*time.Millisecond))
			}
		}
	}
}

// sendFollowUp schedules a command for an order's reservation.
func (o *order) sendFollowUp(delay time.Duration, t *task, command func(key allocator.Key) allocator.Command) {
	t.description += fmt.Sprintf(" order %d", o.firstAttempt().number)
	next := o.home.sim.newTaskOrder(o.firstAttempt().reservationShard(), t, command)
	next.scheduleArrival(delay)
	next.scheduleRetries(delay)
}

// extend schedules an extension of the order's reservation.
func (o *order) extend(delay time.Duration) {
	sim, b := o.home.sim, o.firstAttempt()
	ttl := 1 + allocator.Millis(sim.randomDuration(max(sim.plan.ttl*2, time.Second)).Milliseconds())
	t := &task{description: "extends"}
	t.onApplied = func(r allocator.Result) {
		want := map[allocator.Status]allocator.Code{
			allocator.StatusReserved: allocator.CodeOK, allocator.StatusExpired: allocator.CodeReservationExpired,
			allocator.StatusCanceled: allocator.CodeReservationCanceled, allocator.StatusConfirmed: allocator.CodeReservationConfirmed,
		}[b.expected.status(r.At)]
		sim.expectResult(t.description, r, false, want)
		if r.Code == allocator.CodeOK {
			t.tookEffect = true
			b.expected.expires = max(b.expected.expires, r.At+ttl)
		}
		if r.Reservation.Expires != b.expected.expires {
			sim.violation = fmt.Sprintf("order %d expires at %d, want %d", b.number, r.Reservation.Expires, b.expected.expires)
		}
	}
	t.onResponse = func(r allocator.Result) {
		if r.Code == allocator.CodeOK {
			sim.counts.extensions++
		}
	}
	o.sendFollowUp(delay, t, func(allocator.Key) allocator.Command { return &allocator.Extend{ID: b.reservation, TTL: ttl} })
}

// cancel schedules a cancellation of the order's reservation.
func (o *order) cancel(delay time.Duration) {
	sim, b := o.home.sim, o.firstAttempt()
	t := &task{description: "cancels"}
	t.onApplied = func(r allocator.Result) {
		switch b.expected.status(r.At) {
		case allocator.StatusReserved:
			sim.expectResult(t.description, r, false, allocator.CodeOK)
			t.tookEffect, b.expected.canceled = true, true
		case allocator.StatusConfirmed:
			sim.expectResult(t.description, r, false, allocator.CodeReservationConfirmed)
		default:
			sim.expectResult(t.description, r, true, allocator.CodeOK)
			b.expected.canceled = true
		}
	}
	o.sendFollowUp(delay, t, func(allocator.Key) allocator.Command { return &allocator.Cancel{ID: b.reservation} })
}

// confirm schedules a full or partial confirmation, which may arrive after the reservation has expired.
func (o *order) confirm(delay time.Duration) {
	sim, b := o.home.sim, o.firstAttempt()
	c := &allocator.Confirm{ID: b.reservation}
	if sim.plan.partialConfirm > 0 && sim.rand.Float64() < sim.plan.partialConfirm {
		c.Lines = sim.drawPartialLines(b.lines)
	}
	t := &task{description: "confirms"}
	t.onApplied = func(r allocator.Result) {
		switch status := b.expected.status(r.At); status {
		case allocator.StatusConfirmed:
			want := b.expectedCodeOfRepeatedConfirm(c)
			sim.expectResult(t.description, r, want == allocator.CodeOK, want)
			t.tookEffect = t.tookEffect || want == allocator.CodeOK
			return
		case allocator.StatusCanceled:
			sim.expectResult(t.description, r, false, allocator.CodeReservationCanceled)
		case allocator.StatusExpired:
			if state := b.reservationShard().state; r.Code == allocator.CodeSKUPaused && state.BriefBucketReport(r.SKU).Policy.Paused {
				t.rejectionNotStored = true
				return
			}
			sim.expectResult(t.description, r, false, allocator.CodeOK, allocator.CodeReservationExpired)
			canReject := r.Code == allocator.CodeReservationExpired && len(r.Shortages) == 0
			switch {
			case b.expected.confirmRejected && !canReject:
				sim.violation = fmt.Sprintf("the confirmation of order %d returned %v, want its earlier final rejection",
					b.number, r.Code)
			case canReject && !b.expected.confirmRejected && r.SKU == "" && !b.reservationShard().forbidsLateConfirm(b, c):
				sim.violation = fmt.Sprintf("the late confirmation of order %d was rejected without a reason, want success", b.number)
			case r.Code == allocator.CodeOK && b.reservationShard().forbidsLateConfirm(b, c):
				sim.violation = fmt.Sprintf("the late confirmation of order %d succeeded, want a rejection for a pause or a limit",
					b.number)
			}
			b.expected.confirmRejected = canReject
		default:
			sim.expectResult(t.description, r, false, allocator.CodeOK)
		}
		if r.Code == allocator.CodeOK {
			t.tookEffect = true
			b.recordConfirm(c.Lines)
		}
	}
	t.onResponse = func(r allocator.Result) {
		sim.counts.confirms++
		b.confirmed = b.confirmed || r.Code == allocator.CodeOK
	}
	o.sendFollowUp(delay, t, func(allocator.Key) allocator.Command { return c })
}

// expectedCodeOfRepeatedConfirm returns the result of confirming a confirmed reservation. The ledger rejects
// the command if all units were returned, or if it names other units than were sold.
func (o *order) expectedCodeOfRepeatedConfirm(c *allocator.Confirm) allocator.Code {
	requested := c.Lines
	if len(requested) == 0 {
		requested = o.lines
	}
	hasUnits := slices.ContainsFunc(o.expected.lines, func(l allocator.Line) bool { return l.Quantity > 0 })
	switch {
	case !hasUnits:
		return allocator.CodeReservationCanceled
	case !slices.Equal(requested, o.expected.soldLines):
		return allocator.CodeReservationConfirmed
	}
	return allocator.CodeOK
}

// recordConfirm records the confirmed lines of a reservation. No lines means the whole reservation.
func (o *order) recordConfirm(lines []allocator.Line) {
	o.expected.sold = true
	o.expected.soldLines = o.lines
	if len(lines) > 0 {
		o.expected.soldLines = lines
		o.home.sim.counts.partialConfirms++
		for i := range o.expected.lines {
			l := &o.expected.lines[i]
			l.Quantity = unitsOf(lines, l.SKU)
		}
	}
}

// forbidsLateConfirm reports whether a pause or the per-buyer limit rules out a late confirmation.
func (sh *simShard) forbidsLateConfirm(o *order, c *allocator.Confirm) bool {
	lines := c.Lines
	if len(lines) == 0 {
		lines = o.expected.lines
	}
	return slices.ContainsFunc(lines, func(l allocator.Line) bool {
		hasLimit := sh.sim.plan.buyerLimit > 0 && o.buyer != (allocator.BuyerHash{})
		limited := hasLimit && (sh.sim.buyerUnits(o, l.SKU)+l.Quantity > sh.sim.plan.buyerLimit || sh.hasBuyerMoved(o))
		return limited || sh.state.BriefBucketReport(l.SKU).Policy.Paused
	})
}

// drawPartialLines draws a random part of an order's lines. If the part is empty, it returns nil, which commands
// treat as all lines.
func (sim *simulation) drawPartialLines(cart []allocator.Line) (lines []allocator.Line) {
	for _, n := range cart {
		if q := allocator.Quantity(sim.rand.Int64N(int64(n.Quantity) + 1)); q > 0 {
			lines = append(lines, allocator.Line{SKU: n.SKU, Quantity: q})
		}
	}
	return lines
}

// returnUnits schedules a return of some or all remaining units. The return may arrive before the confirmation, and
// may exceed the units that were sold.
func (o *order) returnUnits(delay time.Duration) {
	sim, b := o.home.sim, o.firstAttempt()
	back := sim.drawPartialLines(b.lines)
	t := &task{description: "returns"}
	t.onApplied = func(r allocator.Result) {
		switch {
		case t.storedCode != nil:
			sim.expectResult(t.description, r, true, *t.storedCode)
			return
		case !b.expected.sold:
			sim.expectResult(t.description, r, false, allocator.CodeReservationNotConfirmed)
			t.rejectionNotStored = true
			return
		case slices.ContainsFunc(back, func(l allocator.Line) bool { return l.Quantity > unitsOf(b.expected.lines, l.SKU) }):
			sim.expectResult(t.description, r, false, allocator.CodeLinesExceedReservation)
			return
		}
		sim.expectResult(t.description, r, false, allocator.CodeOK)
		t.tookEffect, t.storedCode = true, &r.Code
		sim.counts.returns++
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
		return &allocator.Return{Key: key, Fingerprint: 1, ID: b.reservation, Lines: back}
	})
}
