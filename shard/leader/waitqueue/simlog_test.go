package waitqueue

import (
	"bytes"
	"slices"
	"time"

	"stockade/allocator"
	"stockade/allocator/ledger"
)

// What the log of a simulated shard adds to its desk: log time and what it
// expires, commands of which nobody knows whether they are in it, and replicas
// that come from a snapshot and what follows it.

const (
	tickInterval      = 5 * time.Millisecond   // how often a leader looks what is due
	maxOvertakeDelay  = 100 * time.Millisecond // by how much, at most
	maxDuplicateDelay = 200 * time.Millisecond // of a request that the network repeats
	maxRetryDelay     = 30 * time.Millisecond  // of a request whose connection breaks
)

// replicaLog is a snapshot and the log after it.
type replicaLog struct {
	snapshot     []byte // empty: none was taken yet
	activeShards int    // as many shards, then
	entries      []logEntry
}

// logEntry is a stamp, a command, or a split.
type logEntry struct {
	stamp        allocator.Millis
	command      []byte
	activeShards int
}

func (j *replicaLog) add(command []byte) {
	j.entries = append(j.entries, logEntry{command: bytes.Clone(command)})
}

// beginEntry stamps the next entry, which expires what is due. It tells what there is then.
func (h *simShard) beginEntry() []skuState {
	stamp, before := h.logTime(), h.skuStates()
	h.log.entries = append(h.log.entries, logEntry{stamp: stamp})
	if err := h.state.Begin(stamp); err != nil {
		panic(err)
	}
	after := h.skuStates()
	h.countReturnedUnits(before, after)
	return after
}

// tick is an entry without a command.
func (h *simShard) tick() {
	h.beginEntry()
	for _, sku := range h.w.skus {
		h.touched[sku] = true
	}
	h.scheduler.Applied(h.state.LevelMark)
	h.scheduleStep()
	h.w.after(tickInterval, h.label("ticks"), h.tick)
}

// skuState is what there is of one SKU here.
type skuState struct {
	available, taken allocator.Quantity // taken: held or sold
	paused           bool
}

// skuStates is what there is here, of each SKU.
func (h *simShard) skuStates() []skuState {
	all := make([]skuState, len(h.w.skus))
	for i, sku := range h.w.skus {
		b := h.state.Level(sku)
		all[i] = skuState{b.Available, b.Reserved + b.Committed, b.Policy.Paused}
	}
	return all
}

// countReturnedUnits counts units that were not for sale before. It is done when they are, not when
// somebody is told: a report of a later moment has them.
func (h *simShard) countReturnedUnits(before, after []skuState) {
	for i, sku := range h.w.skus {
		h.w.returned[sku] += max(0, after[i].available-before[i].available)
	}
}

// drawDroppedCommand draws whether a command that was proposed in an earlier term never gets into the log.
func (h *simShard) drawDroppedCommand(term *Desk) bool {
	dropped := term != h.scheduler && h.w.rand.Float64() < h.w.plan.drop
	if dropped {
		h.w.counts.drops++
	}
	return dropped
}

// restart replaces the replica by one that is made from a snapshot, which may be of
// now, and the log. It must be the same. Its leader is a new one.
func (h *simShard) restart() {
	if h.w.rand.IntN(2) == 0 {
		h.snapshot()
	}
	before, replica := h.state, h.replay()
	if replica.Hash() != before.Hash() || replica.Applied() != before.Applied() || replica.Now() != before.Now() {
		h.w.violation = "a replica from a snapshot and the log differs"
	}
	if err := replica.CheckInvariants(); err != nil {
		h.w.violation = err.Error()
	}
	h.state = replica
	h.w.counts.restarts++
	h.changeLeader()
}

func (h *simShard) snapshot() {
	var b bytes.Buffer
	if _, err := h.state.Freeze().WriteTo(&b); err != nil {
		panic(err)
	}
	h.log = replicaLog{snapshot: b.Bytes(), activeShards: h.w.activeShards}
}

// replay makes a replica from the journal.
func (h *simShard) replay() *ledger.State {
	st, err := ledger.New(h.state.Config())
	if len(h.log.snapshot) > 0 {
		st, err = ledger.Restore(bytes.NewReader(h.log.snapshot))
		if h.shard == 0 {
			st.Split(h.log.activeShards)
		}
	}
	for _, e := range h.log.entries {
		switch {
		case err != nil:
			panic(err)
		case e.command != nil:
			_, err = st.Apply(e.command, nil)
		case e.activeShards > 0:
			st.Split(e.activeShards)
		default:
			err = st.Begin(e.stamp)
		}
	}
	if err != nil {
		panic(err)
	}
	return st
}

// recordApplied notes what an order's key got in the log: always the same reservation. A task
// keeps its own book.
func (o *order) recordApplied(r allocator.Result) {
	b, w := o.firstAttempt(), o.home.w
	switch {
	case o.task != nil:
		acted := o.task.tookEffect
		o.task.onApplied(r)
		if !acted && o.task.tookEffect && b.rejected {
			w.violation = o.label("was done, and its client was refused")()
		}
		return
	case r.Code != allocator.CodeOK:
		return
	case b.reservation == (allocator.ReservationID{}):
		if b.rejected {
			w.violation = o.label("has a reservation, and its client was refused")()
		}
		b.recordReservation(r)
	case b.reservation != r.Reservation.ID:
		w.violation = o.label("got a second reservation")()
	}
	b.reservation = r.Reservation.ID
}

// firstAttempt is the order as it first came.
func (o *order) firstAttempt() *order {
	if o.original != nil {
		return o.original
	}
	return o
}

// retryInFlight has the client ask again while the order is under way: the connection broke,
// or its time is over while its command is in the log, and nobody knows what becomes
// of it. From now on the first attempt's answer goes nowhere.
func (o *order) retryInFlight() {
	if o.outcome != "" || o.rejected { // its client knows
		return
	}
	w := o.home.w
	w.counts.retries++
	o.abandoned = true
	at := o.home
	if o.task == nil {
		at = w.route(o)
	}
	again := &order{number: o.number, home: at, command: o.command, key: o.key, needs: o.needs, waitUntil: o.waitUntil, arrivedAt: o.arrivedAt, deadline: o.deadline, buyer: o.buyer, task: o.task, original: o.firstAttempt(), rival: o.rival}
	w.orders = append(w.orders, again)
	w.openOrders++
	at.receive(again)
}

// deliverAfterRetry has the client send the order again, because the connection broke, and that
// attempt arrive first. Who leads when the first one arrives is another one, maybe; then
// it is not sent on, because nobody waits for it.
func (o *order) deliverAfterRetry() {
	w, term := o.home.w, o.home.scheduler
	way := w.randomDuration(maxOvertakeDelay)
	w.after(w.randomDuration(way), o.label("is sent again"), o.retryInFlight)
	w.after(way, o.label("is overtaken"), func() {
		switch {
		case o.home.scheduler != term:
			o.retry()
		case !w.now.Before(o.deadline):
			o.end("late")
		default:
			o.home.receive(o)
		}
	})
}

// deliverDuplicate has an order's request arrive once more, whatever became of it.
func (o *order) deliverDuplicate() {
	w := o.home.w
	w.counts.duplicates++
	if o.task == nil {
		o.applyAtHome(w.route(o), false)
		return
	}
	o.recordApplied(o.home.apply(o.command))
	o.home.scheduleStep()
}

// checkReservations reports whether everything that was promised is in the states, and nothing
// else: one reservation for each key, confirmed ones confirmed, none ended early.
func checkReservations(w *simulation) error {
	want := map[allocator.SKU]allocator.Quantity{}
	for _, o := range w.orders {
		if o.reservation == (allocator.ReservationID{}) {
			continue
		}
		w.counts.reservations++
		state := o.reservationShard().state
		r, found := state.Reservation(o.reservation)
		switch {
		case !found:
			return w.failure("order %d: its reservation is gone", o.number)
		case o.confirmed && r.Status != allocator.StatusConfirmed:
			return w.failure("order %d was confirmed, and is %v", o.number, r.Status)
		case r.Status != o.expected.status(state.Now()) || !slices.Equal(r.Lines, o.expected.lines) || r.Expires != o.expected.expires:
			return w.failure("order %d is %+v, by what was applied %+v", o.number, r, o.expected)
		case r.Status == allocator.StatusExpired && r.Ended < r.Expires:
			return w.failure("order %d ended at %d, before its time, %d", o.number, r.Ended, r.Expires)
		case r.Status == allocator.StatusExpired:
			w.counts.expiries++
		case r.Status == allocator.StatusReserved || r.Status == allocator.StatusConfirmed:
			for _, l := range r.Lines {
				want[l.SKU] += l.Quantity
			}
		}
	}
	for _, sku := range w.skus {
		var have allocator.Quantity
		for _, h := range w.shards {
			b := h.state.Bucket(sku)
			have += b.Reserved + b.Committed
		}
		if have != want[sku] {
			return w.failure("%d units of %s are held or sold, by orders %d", have, sku, want[sku])
		}
	}
	return nil
}
