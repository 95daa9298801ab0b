package waitqueue

import (
	"bytes"
	"slices"
	"time"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/tests/harness/ledgertest"
)

// This file simulates a shard's log. It covers log time and expiry, commands with an unknown outcome, retries and
// duplicates, and replicas that restart from a snapshot and the log.

const (
	tickInterval      = 5 * time.Millisecond   // how often a leader proposes an empty entry
	maxOvertakeDelay  = 100 * time.Millisecond // how long an overtaken attempt is delayed
	maxDuplicateDelay = 200 * time.Millisecond // until a duplicate from the network arrives
	maxRetryDelay     = 30 * time.Millisecond  // until a client retries after a broken connection
)

// replicaLog is a snapshot and the log entries after it.
type replicaLog struct {
	snapshot     []byte // empty before the first snapshot
	activeShards int    // at the time of the snapshot
	entries      []logEntry
}

// logEntry is a timestamp, a command or a cluster split.
type logEntry struct {
	stamp        allocator.Millis
	command      []byte
	activeShards int
}

func (l *replicaLog) add(command []byte) {
	l.entries = append(l.entries, logEntry{command: bytes.Clone(command)})
}

// beginEntry applies the timestamp of the next log entry, which expires the reservations that are due. It returns
// the state of each SKU afterwards.
func (sh *simShard) beginEntry() []skuState {
	stamp, before := sh.logTime(), sh.skuStates()
	sh.log.entries = append(sh.log.entries, logEntry{stamp: stamp})
	if err := sh.state.BeginBatch(stamp); err != nil {
		panic(err)
	}
	after := sh.skuStates()
	sh.countReturnedUnits(before, after)
	return after
}

// tick applies a log entry without a command, and schedules the next one.
func (sh *simShard) tick() {
	sh.beginEntry()
	for _, sku := range sh.sim.skus {
		sh.touched[sku] = true
	}
	sh.scheduler.OnApplied(sh.state.LevelFingerprint)
	sh.scheduleStep()
	sh.stepSender() // An expiry can send units to the anchor, or end a shortfall.
	sh.sim.after(tickInterval, sh.label("ticks"), sh.tick)
}

// skuState summarizes one SKU's bucket in a shard.
type skuState struct {
	// available includes the units that were sent to other shards, because freed units may leave for the anchor at once.
	available allocator.Quantity
	taken     allocator.Quantity // the reserved and committed units
	paused    bool
}

// skuStates returns the state of each SKU in this shard.
func (sh *simShard) skuStates() []skuState {
	all := make([]skuState, len(sh.sim.skus))
	for i, sku := range sh.sim.skus {
		b := sh.state.BriefBucketReport(sku)
		all[i] = skuState{b.Available, b.Reserved + b.Committed, b.Policy.Paused}
		for _, flow := range b.Flows {
			all[i].available += flow.Sent
		}
	}
	return all
}

// countReturnedUnits counts the units that have become available. It runs when the command is applied, not when the
// client gets the response, because any later report includes those units.
func (sh *simShard) countReturnedUnits(before, after []skuState) {
	for i, sku := range sh.sim.skus {
		sh.sim.returned[sku] += max(0, after[i].available-before[i].available)
	}
}

// drawDroppedCommand randomly decides whether a command from an earlier term never reaches the log. term is the
// scheduler of the term that proposed the command.
func (sh *simShard) drawDroppedCommand(term *Scheduler) bool {
	dropped := term != sh.scheduler && sh.sim.rand.Float64() < sh.sim.plan.drop
	if dropped {
		sh.sim.counts.drops++
	}
	return dropped
}

// restart rebuilds the replica from a snapshot and the log, checks that its state is the same, and starts a new
// term. In half of the cases, it takes a new snapshot first.
func (sh *simShard) restart() {
	if sh.sim.rand.IntN(2) == 0 {
		sh.snapshot()
	}
	before, replica := sh.state, sh.replay()
	if replica.Hash() != before.Hash() || replica.AppliedCommands() != before.AppliedCommands() || replica.LogTime() != before.LogTime() {
		sh.sim.violation = "the replica that was rebuilt from a snapshot and the log differs from the original"
	}
	if err := replica.CheckInvariants(); err != nil {
		sh.sim.violation = err.Error()
	}
	sh.state = replica
	sh.sim.counts.restarts++
	sh.changeLeader()
}

func (sh *simShard) snapshot() {
	var b bytes.Buffer
	if _, err := sh.state.Freeze().WriteTo(&b); err != nil {
		panic(err)
	}
	sh.log = replicaLog{snapshot: b.Bytes(), activeShards: sh.sim.activeShards}
}

// replay builds a replica from the snapshot and the log.
func (sh *simShard) replay() *ledger.State {
	var err error
	st := ledgertest.New(sh.sim.t, sh.state.Config())
	if len(sh.log.snapshot) > 0 {
		st, err = ledger.Restore(bytes.NewReader(sh.log.snapshot))
		if sh.shard == 0 {
			st.SetActiveShardCount(sh.log.activeShards)
		}
	}
	for _, e := range sh.log.entries {
		switch {
		case err != nil:
			panic(err)
		case e.command != nil:
			_, err = st.Apply(e.command, nil)
		case e.activeShards > 0:
			st.SetActiveShardCount(e.activeShards)
		default:
			err = st.BeginBatch(e.stamp)
		}
	}
	if err != nil {
		panic(err)
	}
	return st
}

// recordApplied records a result from the log for an order. A key must always get the same reservation. A task
// checks its own results.
func (o *order) recordApplied(r allocator.Result) {
	b, sim := o.firstAttempt(), o.home.sim
	switch {
	case o.task != nil:
		acted := o.task.tookEffect
		o.task.onApplied(r)
		if !acted && o.task.tookEffect && b.rejected && !o.task.rejectionNotStored {
			sim.violation = o.label("took effect after its client got a rejection")()
		}
		return
	case r.Code != allocator.CodeOK:
		return
	case b.reservation == (allocator.ReservationID{}):
		if b.rejected {
			sim.violation = o.label("got a reservation after its client got a rejection")()
		}
		b.recordReservation(r)
	case b.reservation != r.Reservation.ID:
		sim.violation = o.label("got a second reservation")()
	}
	b.reservation = r.Reservation.ID
}

// firstAttempt returns the original order of a retry, or the order itself.
func (o *order) firstAttempt() *order {
	if o.original != nil {
		return o.original
	}
	return o
}

// retryInFlight makes the client retry while the order is in progress, as after a broken connection or a timeout.
// The client no longer receives the response to the first attempt.
func (o *order) retryInFlight() {
	if o.outcome != "" || o.rejected { // The client already knows the outcome.
		return
	}
	sim := o.home.sim
	sim.counts.retries++
	o.abandoned = true
	at := o.home
	if o.task == nil {
		at = sim.route(o)
	}
	again := &order{
		number:    o.number,
		home:      at,
		command:   o.command,
		key:       o.key,
		needs:     o.needs,
		waitUntil: o.waitUntil,
		arrivedAt: o.arrivedAt,
		deadline:  o.deadline,
		buyer:     o.buyer,
		task:      o.task,
		original:  o.firstAttempt(),
		rival:     o.rival,
	}
	sim.orders = append(sim.orders, again)
	sim.openOrders++
	at.receive(again)
}

// deliverAfterRetry delays an order so that the client's retry arrives first. If the leader has changed by the time
// the first attempt arrives, that attempt is not forwarded, because no client waits for it.
func (o *order) deliverAfterRetry() {
	sim, term := o.home.sim, o.home.scheduler
	way := sim.randomDuration(maxOvertakeDelay)
	sim.after(sim.randomDuration(way), o.label("is retried"), o.retryInFlight)
	sim.after(way, o.label("is overtaken"), func() {
		switch {
		case o.home.scheduler != term:
			o.retry()
		case !sim.now.Before(o.deadline):
			o.end("late")
		default:
			o.home.receive(o)
		}
	})
}

// deliverDuplicate applies an order's request once more, regardless of its earlier outcome.
func (o *order) deliverDuplicate() {
	sim := o.home.sim
	sim.counts.duplicates++
	if o.task == nil {
		o.applyAtHome(sim.route(o), false)
		return
	}
	o.recordApplied(o.home.apply(o.command))
	o.home.scheduleStep()
}

// checkReservations checks that the ledgers contain exactly the expected reservations. Each key has one
// reservation, each acknowledged confirmation is confirmed, and no reservation expired early.
func checkReservations(sim *simulation) error {
	want := map[allocator.SKU]allocator.Quantity{}
	for _, o := range sim.orders {
		if o.reservation == (allocator.ReservationID{}) {
			continue
		}
		sim.counts.reservations++
		state := o.reservationShard().state
		r, found := state.ReservationFromRecord(o.reservation)
		switch {
		case !found:
			return sim.failure("the reservation of order %d is missing", o.number)
		case o.confirmed && r.Status != allocator.StatusConfirmed:
			return sim.failure("order %d is %v, want confirmed", o.number, r.Status)
		case r.Status != o.expected.status(state.LogTime()) || !slices.Equal(r.Lines, o.expected.lines) || r.Expires != o.expected.expires:
			return sim.failure("order %d is %+v, want %+v", o.number, r, o.expected)
		case r.Status == allocator.StatusExpired && r.Ended < r.Expires:
			return sim.failure("order %d ended at %d, want no earlier than its expiry at %d", o.number, r.Ended, r.Expires)
		case r.Status == allocator.StatusExpired:
			sim.counts.expiries++
		case r.Status == allocator.StatusReserved || r.Status == allocator.StatusConfirmed:
			for _, l := range r.Lines {
				want[l.SKU] += l.Quantity
			}
		}
	}
	for _, sku := range sim.skus {
		var have allocator.Quantity
		for _, sh := range sim.shards {
			b := sh.state.FullBucketReport(sku)
			have += b.Reserved + b.Committed
		}
		if have != want[sku] {
			return sim.failure("%d units of %s are reserved or committed, want %d", have, sku, want[sku])
		}
	}
	return nil
}
