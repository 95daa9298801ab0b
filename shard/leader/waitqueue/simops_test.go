package waitqueue

import (
	"fmt"
	"slices"
	"time"

	"stockade/allocator"
)

// What is asked of a simulated cluster beside reservations: deposits, corrections of
// the count, pauses, and what becomes of a reservation later. Their commands enter the
// log as they come; what is short of units there waits in line like a reservation.
// Like all requests they are repeated, and their answers get lost.

// task is what an order asks for that is no reservation.
type task struct {
	description string
	onApplied   func(r allocator.Result) // it was applied, once more perhaps
	onResponse  func(r allocator.Result) // and the client knows; nil: that is the end of it
	tookEffect  bool                     // got notes: it has had its effect
	storedCode  *allocator.Code          // of a keyed one: the answer that its key gives from now on

	lastCommitAt time.Time // when the last of its attempts that was proposed is applied
}

// Keys of different kinds of requests differ in a byte behind what decides of their home.
const (
	reserveKeyKind = 1
	taskKeyKind    = 2
)

func (o *order) keyOf(kind byte) allocator.Key {
	return allocator.Key{8: kind, byte(o.number), byte(o.number >> 8)}
}

// rejectionOutcomes are the answers that say that nothing was done.
var rejectionOutcomes = map[string]bool{"refused": true, "paused": true, "limited": true, "reused": true}

// addsAvailableUnits are the commands that may put units on sale. A transfer does not: they were
// for sale before.
var addsAvailableUnits = map[allocator.Kind]bool{
	allocator.KindConfirm: true, allocator.KindCancel: true, allocator.KindReturn: true,
	allocator.KindRestock: true, allocator.KindAdjust: true,
}

// newTaskOrder makes an order of a task. The command may need its key.
func (w *simulation) newTaskOrder(h *simShard, t *task, command func(key allocator.Key) allocator.Command) *order {
	o := &order{number: len(w.orders) + 1, home: h, task: t}
	o.command = command(o.keyOf(taskKeyKind)).AppendTo(nil)
	w.orders = append(w.orders, o)
	w.openOrders++
	return o
}

// scheduleArrival has a task come in.
func (o *order) scheduleArrival(delay time.Duration) {
	w := o.home.w
	w.after(delay, o.label(o.task.description), func() {
		o.arrivedAt, o.deadline = w.now, w.now.Add(w.plan.timeout)
		o.home.receive(o)
	})
}

// drawCommitLatency draws how long an order's command takes through the log. Attempts of one task are
// in it in the order in which they are proposed: those of an earlier term are applied
// before a later one serves, or never. Of a reservation there is one attempt at a time.
func (o *order) drawCommitLatency() time.Duration {
	w := o.home.w
	delay := w.drawLatency()
	if o.task == nil {
		return delay
	}
	delay = max(delay, o.task.lastCommitAt.Sub(w.now))
	o.task.lastCommitAt = w.now.Add(delay)
	return delay
}

// respondToTask ends a task that the log has an answer for, or has it asked again because the
// answer gets lost.
func (o *order) respondToTask(r allocator.Result) {
	w := o.home.w
	switch {
	case o.outcome != "":
	case o.abandoned:
		o.end("nobody waits for it")
	case w.rand.Float64() < w.plan.drop/2:
		w.counts.lostResponses++
		o.retry()
	default:
		if o.task.onResponse != nil {
			o.task.onResponse(r)
		}
		if r.Code != allocator.CodeOK {
			o.firstAttempt().rejected = true
		}
		if o.scheduler != nil && r.Code == allocator.CodeOK && !r.Replayed {
			w.counts.tasksServed++
		}
		o.end("served")
	}
}

// recordShortage notes what a command needs that is short, and reports whether a SKU has no bucket
// here.
func (o *order) recordShortage(r allocator.Result) (policyUnchecked bool) {
	o.needs, policyUnchecked = Needs(o.command, &r)
	return policyUnchecked
}

// tookEffect reports whether an order has had its effect.
func (o *order) tookEffect() bool {
	if o.task != nil {
		return o.task.tookEffect
	}
	return o.reservation != (allocator.ReservationID{})
}

// drawAdminDelay draws when something is done about stock: while orders come in, or while
// they wait and holds end.
func (w *simulation) drawAdminDelay() time.Duration {
	delay := w.randomDuration(w.plan.arrivalSpread * 2)
	if w.rand.IntN(2) == 0 {
		delay += w.randomDuration(max(w.plan.ttl, w.plan.maxWait/2))
	}
	return delay
}

// scheduleAdminTasks has things done about the stock of SKUs.
func (w *simulation) scheduleAdminTasks() {
	for range w.plan.restock {
		w.restock(w.skus[w.rand.IntN(len(w.skus))])
	}
	for range w.plan.adjust {
		w.adjust(w.skus[w.rand.IntN(len(w.skus))])
	}
	for range w.plan.pause {
		w.setPaused(w.skus[w.rand.IntN(len(w.skus))], true, w.randomDuration(w.plan.arrivalSpread*2))
	}
}

func (w *simulation) anchor(sku allocator.SKU) *simShard {
	return w.shards[allocator.Anchor(sku, w.shards[0].state.Config().InUse)]
}

// stockChangeTask is a task that changes what there is of a SKU, once.
func (w *simulation) stockChangeTask(sku allocator.SKU, delta allocator.Quantity, happened *int) *task {
	t := &task{description: fmt.Sprintf("changes %s by %d", sku, delta)}
	t.onApplied = func(r allocator.Result) {
		if t.storedCode != nil {
			w.expectResult(t.description, r, true, *t.storedCode)
			return
		}
		w.expectResult(t.description, r, false, allocator.CodeOK, allocator.CodeBelowReserved)
		if len(r.Shortages) == 0 {
			t.storedCode = &r.Code
		}
		if r.Code == allocator.CodeOK {
			t.tookEffect = true
			w.onHand[sku] += delta
			*happened++
		}
	}
	return t
}

// expectResult notes an answer of the log that is none of those that there may be. Once a command
// has had its effect there is but the first answer again.
func (w *simulation) expectResult(what string, r allocator.Result, replay bool, codes ...allocator.Code) {
	ok := replay == r.Replayed
	for i, c := range codes {
		if r.Code == c && ok && (!replay || i == 0) {
			return
		}
	}
	w.violation = fmt.Sprintf("the log says %v, again: %v, to what %s; done before: %v", r.Code, r.Replayed, what, replay)
}

// restock deposits units.
func (w *simulation) restock(sku allocator.SKU) {
	units := 1 + allocator.Quantity(w.rand.Int64N(int64(2*w.plan.quantity)))
	t, anchor := w.stockChangeTask(sku, units, &w.counts.restocks), w.anchor(sku)
	delay := w.drawAdminDelay()
	o := w.newTaskOrder(anchor, t, func(key allocator.Key) allocator.Command {
		return &allocator.Restock{Key: key, Body: 1, SKU: sku, Quantity: units}
	})
	o.scheduleArrival(delay)
	o.scheduleRetries(delay)
}

// adjust corrects the count. Units that are missing for that are brought to the anchor.
func (w *simulation) adjust(sku allocator.SKU) {
	delta := 1 + allocator.Quantity(w.rand.Int64N(int64(w.plan.quantity)))
	happened := &w.counts.increases
	if w.rand.IntN(3) > 0 {
		delta, happened = -delta, &w.counts.decreases
	}
	delay := w.drawAdminDelay()
	o := w.newTaskOrder(w.anchor(sku), w.stockChangeTask(sku, delta, happened), func(key allocator.Key) allocator.Command {
		return &allocator.Adjust{Key: key, Body: 1, SKU: sku, Delta: delta}
	})
	o.scheduleArrival(delay)
	o.scheduleRetries(delay)
}

// maxPauseDuration is how long a pause lasts, at most.
const maxPauseDuration = 60 * time.Millisecond

// pauseState is what the anchor of a SKU says of its sale.
type pauseState struct {
	version   uint64
	paused    bool
	effective time.Time // since when all shards surely go by it; zero: maybe not all do
}

// setPaused pauses or resumes the sale of a SKU. A pause is resumed some time after all
// shards go by it. These requests have no key, so they are repeated only when nothing of
// them is under way: a pause that comes again after the sale was resumed is a new one.
func (w *simulation) setPaused(sku allocator.SKU, paused bool, delay time.Duration) {
	t := &task{description: fmt.Sprintf("has the pause of %s be %v", sku, paused)}
	t.onApplied = func(r allocator.Result) {
		was := w.policies[sku]
		want := was
		if was.paused != paused {
			want = pauseState{version: was.version + 1, paused: paused}
		}
		if r.Code != allocator.CodeOK || r.Version != want.version {
			w.violation = fmt.Sprintf("the log says %v, version %d, to what %s; %d it should be", r.Code, r.Version, t.description, want.version)
		}
		w.policies[sku] = want
	}
	t.onResponse = func(r allocator.Result) {
		w.openOrders++ // until it is resumed
		w.awaitPolicyVersion(sku, r.Version, func() {
			w.openOrders--
			if paused {
				w.counts.pauses++
				w.setPaused(sku, false, w.randomDuration(maxPauseDuration))
			}
		})
	}
	w.newTaskOrder(w.anchor(sku), t, func(allocator.Key) allocator.Command {
		return &allocator.SetPaused{SKU: sku, Paused: paused}
	}).scheduleArrival(delay)
}

// awaitPolicyVersion waits until all shards were seen to go by a version of a SKU's policy, in one
// look, as router/effect.go does. Nothing is sold after that while it is paused, and nobody
// is told that it is once it is resumed.
func (w *simulation) awaitPolicyVersion(sku allocator.SKU, version uint64, done func()) {
	behind, longest := 0, time.Duration(0)
	for _, h := range w.shards {
		there := w.drawLatency()
		longest = max(longest, there)
		lost := w.drawLoss()
		w.after(there, h.label("is asked what it goes by"), func() {
			b := h.state.Level(sku)
			if lost || b.Known && b.Policy.Version < version || !b.Known && version > 1 && w.hasMessagesFor(h) {
				behind++
			}
		})
	}
	w.after(longest+w.drawLatency(), func() string { return fmt.Sprintf("%d shards are behind version %d of %s", behind, version, sku) }, func() {
		if behind > 0 {
			w.awaitPolicyVersion(sku, version, done)
			return
		}
		if p := w.policies[sku]; p.version == version && p.effective.IsZero() {
			p.effective = w.now
			w.policies[sku] = p
		}
		done()
	})
}

// hasMessagesFor reports whether anything is under way to a shard.
func (w *simulation) hasMessagesFor(h *simShard) bool {
	return slices.ContainsFunc(w.shards, func(from *simShard) bool { return slices.Contains(from.state.Destinations(), h.shard) })
}

// checkNoPausedSale looks whether anything was sold that is paused: here, or everywhere.
func (h *simShard) checkNoPausedSale(before, after []skuState) {
	for i, sku := range h.w.skus {
		p := h.w.policies[sku]
		if after[i].taken > before[i].taken && (before[i].paused || p.paused && !p.effective.IsZero()) {
			h.w.violation = fmt.Sprintf("shard %d sells %s, which is paused", h.shard, sku)
		}
	}
}

// checkPolicyRejection ends an order that the log refuses for another reason than a lack of units, which
// must be one.
func (h *simShard) checkPolicyRejection(o *order, r allocator.Result) {
	switch r.Code {
	case allocator.CodeSKUPaused:
		h.w.counts.paused++
		p := h.w.policies[r.SKU]
		if !h.state.Level(r.SKU).Policy.Paused || !p.paused && !p.effective.IsZero() && !o.arrivedAt.Before(p.effective) {
			h.w.violation = o.label(fmt.Sprintf("was told that %s is paused", r.SKU))()
		}
		h.reject(o, "paused")
	case allocator.CodeBuyerLimitExceeded:
		h.w.counts.limited++
		if !h.exceedsBuyerLimit(o, r.SKU) {
			h.w.violation = o.label(fmt.Sprintf("was told that its buyer has enough of %s", r.SKU))()
		}
		h.reject(o, "limited")
	case allocator.CodeKeyReused:
		h.w.counts.reused++
		if o.rival == nil || o.rival.reservation == (allocator.ReservationID{}) {
			h.w.violation = o.label("was told that its key stands for something else, and it does not")()
		}
		h.reject(o, "reused")
	default:
		panic(fmt.Sprintf("order %d: %v", o.number, r.Code))
	}
}
