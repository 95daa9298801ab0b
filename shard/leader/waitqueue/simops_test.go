package waitqueue

import (
	"fmt"
	"slices"
	"time"

	"stockade/allocator"
)

// This file simulates the requests other than reservations: restocks, adjustments, pauses and the commands for
// existing reservations. These commands go straight to the log, and wait in a queue if the log finds too few units.
// Like all requests, they can be retried, and their responses can be lost.

// task is a request other than a reservation. All its attempts share one task.
type task struct {
	description string
	onApplied   func(r allocator.Result) // called each time the command is applied
	onResponse  func(r allocator.Result) // called when the client gets the result; may be nil
	tookEffect  bool                     // set by onApplied
	storedCode  *allocator.Code          // the code that retries with the task's key must replay
	// The task got a rejection that the ledger does not store, so a later attempt may take effect.
	rejectionNotStored bool

	lastCommitAt time.Time // when the most recently proposed attempt is applied
}

// The keys of reservations and tasks differ in a byte that does not affect their home shard.
const (
	reserveKeyKind = 1
	taskKeyKind    = 2
)

func (o *order) keyOf(kind byte) allocator.Key {
	return allocator.Key{8: kind, byte(o.number), byte(o.number >> 8)}
}

// rejectionOutcomes lists the outcomes that mean that a request had no effect.
var rejectionOutcomes = map[string]bool{"out of stock": true, "paused": true, "limited": true, "no buyer": true, "reused": true}

// addsAvailableUnits lists the commands that can make more units available in the cluster. A transfer does not,
// because its units were available before.
var addsAvailableUnits = map[allocator.Kind]bool{
	allocator.KindConfirm: true, allocator.KindCancel: true, allocator.KindReturn: true,
	allocator.KindRestock: true, allocator.KindAdjust: true,
}

// newTaskOrder creates the order for a task. command builds the task's command from its key.
func (sim *simulation) newTaskOrder(sh *simShard, t *task, command func(key allocator.Key) allocator.Command) *order {
	o := &order{number: len(sim.orders) + 1, home: sh, task: t}
	o.command = command(o.keyOf(taskKeyKind)).AppendTo(nil)
	sim.orders = append(sim.orders, o)
	sim.openOrders++
	return o
}

// scheduleArrival schedules the arrival of a task at its shard.
func (o *order) scheduleArrival(delay time.Duration) {
	sim := o.home.sim
	sim.after(delay, o.label(o.task.description), func() {
		o.arrivedAt, o.deadline = sim.now, sim.now.Add(sim.plan.timeout)
		o.home.receive(o)
	})
}

// drawCommitLatency draws how long an order's command takes to be applied. The attempts of one task are applied in
// the order of their proposal, because the commands of an earlier term are applied before the next leader serves,
// or never. A reservation has only one attempt at a time.
func (o *order) drawCommitLatency() time.Duration {
	sim := o.home.sim
	delay := sim.drawLatency()
	if o.task == nil {
		return delay
	}
	delay = max(delay, o.task.lastCommitAt.Sub(sim.now))
	o.task.lastCommitAt = sim.now.Add(delay)
	return delay
}

// respondToTask ends a task with its result from the log. If the response is lost, the client retries instead.
func (o *order) respondToTask(r allocator.Result) {
	sim := o.home.sim
	switch {
	case o.outcome != "":
	case o.abandoned:
		o.end("abandoned")
	case sim.rand.Float64() < sim.plan.drop/2:
		sim.counts.lostResponses++
		o.retry()
	default:
		if o.task.onResponse != nil {
			o.task.onResponse(r)
		}
		if r.Code != allocator.CodeOK {
			o.firstAttempt().rejected = true
		}
		if o.scheduler != nil && r.Code == allocator.CodeOK && !r.Replayed {
			sim.counts.tasksServed++
		}
		o.end("served")
	}
}

// recordShortage stores the needs of a command for which the log found too few units. It reports whether one of the
// SKUs has no bucket in the shard.
func (o *order) recordShortage(r allocator.Result) (policyUnchecked bool) {
	o.needs, policyUnchecked = NeedsAfterShortage(o.command, &r)
	return policyUnchecked
}

// tookEffect reports whether any attempt of an order has changed the state.
func (o *order) tookEffect() bool {
	if o.task != nil {
		return o.task.tookEffect
	}
	return o.reservation != (allocator.ReservationID{})
}

// drawAdminDelay draws when a restock or an adjustment arrives. That is either while orders arrive, or while they
// wait and reservations expire.
func (sim *simulation) drawAdminDelay() time.Duration {
	delay := sim.randomDuration(sim.plan.arrivalSpread * 2)
	if sim.rand.IntN(2) == 0 {
		delay += sim.randomDuration(max(sim.plan.ttl, sim.plan.maxWait/2))
	}
	return delay
}

// scheduleAdminTasks schedules the plan's restocks, adjustments and pauses.
func (sim *simulation) scheduleAdminTasks() {
	for range sim.plan.restock {
		sim.restock(sim.skus[sim.rand.IntN(len(sim.skus))])
	}
	for range sim.plan.adjust {
		sim.adjust(sim.skus[sim.rand.IntN(len(sim.skus))])
	}
	for range sim.plan.pause {
		sim.setPaused(sim.skus[sim.rand.IntN(len(sim.skus))], true, sim.randomDuration(sim.plan.arrivalSpread*2))
	}
}

func (sim *simulation) anchor(sku allocator.SKU) *simShard {
	return sim.shards[allocator.AnchorShard(sku, sim.shards[0].state.Config().InUse)]
}

// stockChangeTask returns a task that must change a SKU's stock by delta at most once.
func (sim *simulation) stockChangeTask(sku allocator.SKU, delta allocator.Quantity, count *int) *task {
	t := &task{description: fmt.Sprintf("changes %s by %d", sku, delta)}
	t.onApplied = func(r allocator.Result) {
		if t.storedCode != nil {
			sim.expectResult(t.description, r, true, *t.storedCode)
			return
		}
		sim.expectResult(t.description, r, false, allocator.CodeOK, allocator.CodeTooFewAvailableToRemove)
		if r.Code != allocator.CodeOK && len(r.Shortages) == 0 {
			t.rejectionNotStored = true
		}
		if r.Code == allocator.CodeOK {
			t.storedCode = &r.Code
			t.tookEffect = true
			sim.onHand[sku] += delta
			*count++
		}
	}
	return t
}

// expectResult records a violation unless a result has one of the given codes. If replay is true, the result must
// be a replay with the first code. Otherwise it must not be a replay.
func (sim *simulation) expectResult(what string, r allocator.Result, replay bool, codes ...allocator.Code) {
	ok := replay == r.Replayed
	for i, c := range codes {
		if r.Code == c && ok && (!replay || i == 0) {
			return
		}
	}
	sim.violation = fmt.Sprintf("task %q returned %v (replayed: %v), want one of %v (replayed: %v)",
		what, r.Code, r.Replayed, codes, replay)
}

// restock schedules a restock of a SKU.
func (sim *simulation) restock(sku allocator.SKU) {
	units := 1 + allocator.Quantity(sim.rand.Int64N(int64(2*sim.plan.quantity)))
	t, anchor := sim.stockChangeTask(sku, units, &sim.counts.restocks), sim.anchor(sku)
	delay := sim.drawAdminDelay()
	o := sim.newTaskOrder(anchor, t, func(key allocator.Key) allocator.Command {
		return &allocator.Restock{Key: key, Fingerprint: 1, SKU: sku, Quantity: units}
	})
	o.scheduleArrival(delay)
	o.scheduleRetries(delay)
}

// adjust schedules an adjustment of a SKU. For a negative one, the anchor may have to pull units.
func (sim *simulation) adjust(sku allocator.SKU) {
	delta := 1 + allocator.Quantity(sim.rand.Int64N(int64(sim.plan.quantity)))
	count := &sim.counts.increases
	if sim.rand.IntN(3) > 0 {
		delta, count = -delta, &sim.counts.decreases
	}
	delay := sim.drawAdminDelay()
	t := sim.stockChangeTask(sku, delta, count)
	allowNegative := delta < 0 && sim.plan.allowNegative > 0 && sim.rand.Float64() < sim.plan.allowNegative
	if allowNegative {
		sim.expectLossToBeRecorded(t)
	}
	o := sim.newTaskOrder(sim.anchor(sku), t, func(key allocator.Key) allocator.Command {
		return &allocator.Adjust{Key: key, Fingerprint: 1, SKU: sku, Delta: delta, AllowNegative: allowNegative}
	})
	o.scheduleArrival(delay)
	o.scheduleRetries(delay)
}

// expectLossToBeRecorded makes it a violation if the task of an adjustment gets a final rejection.
func (sim *simulation) expectLossToBeRecorded(t *task) {
	recordChange := t.onApplied
	t.onApplied = func(r allocator.Result) {
		recordChange(r)
		if r.Code != allocator.CodeOK && len(r.Shortages) == 0 {
			sim.violation = fmt.Sprintf("task %q returned %v, want success with a shortfall", t.description, r.Code)
		}
		if r.Stock.Shortfall > 0 {
			sim.counts.shortfalls++
		}
	}
}

// maxPauseDuration is the longest time for which a SKU stays paused in all shards.
const maxPauseDuration = 60 * time.Millisecond

// pauseState is the part of a SKU's policy that the simulation tracks, as of the anchor.
type pauseState struct {
	version   uint64
	paused    bool
	effective time.Time // when all shards were seen to have this version; zero until then
}

// setPaused schedules a pause or a resume of a SKU. A paused SKU is resumed some time after all shards have the
// pause. These requests have no key, so they are retried only when no attempt is in flight. A duplicate pause that
// arrived after the resume would be a new pause.
func (sim *simulation) setPaused(sku allocator.SKU, paused bool, delay time.Duration) {
	t := &task{description: fmt.Sprintf("sets paused of %s to %v", sku, paused)}
	t.onApplied = func(r allocator.Result) {
		was := sim.policies[sku]
		want := was
		if was.paused != paused {
			want = pauseState{version: was.version + 1, paused: paused}
		}
		if r.Code != allocator.CodeOK || r.PolicyVersion != want.version {
			sim.violation = fmt.Sprintf("task %q returned %v with version %d, want success with version %d",
				t.description, r.Code, r.PolicyVersion, want.version)
		}
		sim.policies[sku] = want
	}
	t.onResponse = func(r allocator.Result) {
		sim.openOrders++ // Keep the run going until the change has taken effect.
		sim.awaitPolicyVersion(sku, r.PolicyVersion, func() {
			sim.openOrders--
			if paused {
				sim.counts.pauses++
				sim.setPaused(sku, false, sim.randomDuration(maxPauseDuration))
			}
		})
	}
	sim.newTaskOrder(sim.anchor(sku), t, func(allocator.Key) allocator.Command {
		return &allocator.SetPaused{SKU: sku, Paused: paused}
	}).scheduleArrival(delay)
}

// awaitPolicyVersion calls done once a single read has seen a version of a SKU's policy in all shards, as the
// router does. From then on, no shard may sell a paused SKU, or reject a resumed SKU as paused.
func (sim *simulation) awaitPolicyVersion(sku allocator.SKU, version uint64, done func()) {
	behind, longest := 0, time.Duration(0)
	for _, sh := range sim.shards {
		there := sim.drawLatency()
		longest = max(longest, there)
		lost := sim.drawLoss()
		sim.after(there, sh.label("reports its policy version"), func() {
			b := sh.state.BriefBucketReport(sku)
			if lost || b.HasBucket && b.Policy.Version < version || !b.HasBucket && version > 1 && sim.hasMessagesFor(sh) {
				behind++
			}
		})
	}
	sim.after(longest+sim.drawLatency(), func() string {
		return fmt.Sprintf("%d shards are behind version %d of %s",
			behind, version, sku)
	}, func() {
		if behind > 0 {
			sim.awaitPolicyVersion(sku, version, done)
			return
		}
		if p := sim.policies[sku]; p.version == version && p.effective.IsZero() {
			p.effective = sim.now
			sim.policies[sku] = p
		}
		done()
	})
}

// hasMessagesFor reports whether any shard has unacknowledged messages for h.
func (sim *simulation) hasMessagesFor(sh *simShard) bool {
	return slices.ContainsFunc(sim.shards, func(from *simShard) bool { return slices.Contains(from.state.ShardsWithPendingMessages(), sh.shard) })
}

// checkNoPausedSale records a violation if a command took units of a SKU that is paused in this shard, or whose
// pause has taken effect everywhere.
func (sh *simShard) checkNoPausedSale(before, after []skuState) {
	for i, sku := range sh.sim.skus {
		p := sh.sim.policies[sku]
		if after[i].taken > before[i].taken && (before[i].paused || p.paused && !p.effective.IsZero()) {
			sh.sim.violation = fmt.Sprintf("shard %d sells %s, which is paused", sh.shard, sku)
		}
	}
}

// checkPolicyRejection ends an order that the log rejected for a reason other than a shortage, and checks that the
// reason is true.
func (sh *simShard) checkPolicyRejection(o *order, r allocator.Result) {
	switch r.Code {
	case allocator.CodeSKUPaused:
		sh.sim.counts.paused++
		p := sh.sim.policies[r.SKU]
		if !sh.state.BriefBucketReport(r.SKU).Policy.Paused || !p.paused && !p.effective.IsZero() && !o.arrivedAt.Before(p.effective) {
			sh.sim.violation = o.label(fmt.Sprintf("was rejected as paused, but %s is not paused", r.SKU))()
		}
		sh.reject(o, "paused")
	case allocator.CodeBuyerLimitExceeded:
		sh.sim.counts.limited++
		if !sh.exceedsBuyerLimit(o, r.SKU) {
			sh.sim.violation = o.label(fmt.Sprintf("was rejected for the per-buyer limit of %s, but is within it", r.SKU))()
		}
		sh.reject(o, "limited")
	case allocator.CodeBuyerRequired:
		if !o.lacksRequiredBuyer() {
			sh.sim.violation = o.label("was rejected for lacking a buyer, but has one or needs none")()
		}
		sh.reject(o, "no buyer")
	case allocator.CodeKeyReused:
		sh.sim.counts.reused++
		if o.rival == nil || o.rival.reservation == (allocator.ReservationID{}) {
			sh.sim.violation = o.label("was rejected for key reuse, but no other cart has its key")()
		}
		sh.reject(o, "reused")
	default:
		panic(fmt.Sprintf("order %d: %v", o.number, r.Code))
	}
}
