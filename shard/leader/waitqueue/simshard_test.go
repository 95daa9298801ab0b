package waitqueue

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/shard/leader/outbox"
	"stockade/tests/harness/ledgertest"
)

const (
	maxSplitLag    = 40 * time.Millisecond  // the longest time until a shard learns of a split
	simPullTimeout = 250 * time.Millisecond // after which a pull without a response counts as empty
)

// simShard is a simulated shard. It has a ledger, and the Scheduler and Sender of the current term.
type simShard struct {
	sim           *simulation
	shard         allocator.ShardID
	state         *ledger.State
	scheduler     *Scheduler
	skew          time.Duration // the offset of the shard's log time
	nextStepAt    time.Time     // when the next step of the scheduler is scheduled
	stepScheduled bool
	sender        *outbox.Sender
	nextSendAt    time.Time                        // when the next step of the sender is scheduled
	attempts      Attempts[*order]                 // outlives terms, as in a real replica
	touched       map[allocator.SKU]bool           // SKUs that changed since the last check
	readsInFlight map[allocator.ShardID]*Scheduler // the sender of the unanswered call to each shard
	log           replicaLog
	activeShards  int                // the number of active shards, as far as this node knows
	splitFilter   ledger.SplitFilter // the filter of shard 0 from after the split, or nil
}

func newSimShard(sim *simulation, shard allocator.ShardID) *simShard {
	st := ledgertest.New(sim.t, ledger.Config{Shard: shard, Shards: sim.plan.shards, InUse: sim.activeShards})
	sh := &simShard{
		sim: sim, shard: shard, state: st, skew: sim.randomDuration(20 * time.Millisecond),
		touched: map[allocator.SKU]bool{}, activeShards: sim.activeShards,
		readsInFlight: map[allocator.ShardID]*Scheduler{},
	}
	sh.newTerm()
	return sh
}

// newTerm discards all leader state. Only the applied state remains.
func (sh *simShard) newTerm() {
	sh.scheduler = NewScheduler(sh.shard, sh.state.Config().InUse, sh)
	if sh.sim.plan.narrowWindows {
		sh.scheduler.initialWindowSize = 1
	}
	sh.sender = outbox.NewSender(sh)
	sh.nextStepAt, sh.nextSendAt = time.Time{}, time.Time{}
}

// Destinations implements outbox.Outbox.
func (sh *simShard) Destinations() []allocator.ShardID { return sh.state.ShardsWithPendingMessages() }

// MessagesAfter implements outbox.Outbox.
func (sh *simShard) MessagesAfter(to allocator.ShardID, after uint64, limit int) allocator.TransferIn {
	messages, first := sh.state.OutboxMessages(to, after, limit)
	return allocator.TransferIn{From: sh.shard, FirstSeq: first, Messages: messages}
}

// BriefBucketReport implements LocalState.
func (sh *simShard) BriefBucketReport(sku allocator.SKU) allocator.BucketReport {
	return sh.state.BriefBucketReport(sku)
}

// ActiveShards implements LocalState.
func (sh *simShard) ActiveShards() int { return sh.state.ActiveShards() }

// UsableUnits implements LocalState.
func (sh *simShard) UsableUnits(sku allocator.SKU) allocator.Quantity {
	return UsableUnitsIn(sh.state, sku)
}

func (sh *simShard) label(what string) func() string {
	return func() string { return fmt.Sprintf("shard %d %s", sh.shard, what) }
}

func (sh *simShard) logTime() allocator.Millis {
	return allocator.Millis(sh.sim.now.Add(sh.skew).UnixMilli())
}

// mustApply applies a command that must succeed.
func (sh *simShard) mustApply(cmd allocator.Command) allocator.Result {
	r := sh.apply(cmd.AppendTo(nil))
	if r.Code != allocator.CodeOK {
		panic(fmt.Sprintf("%+v: %v", cmd, r.Code))
	}
	return r
}

// apply applies a command, and notifies the scheduler and the sender.
func (sh *simShard) apply(cmd []byte) (r allocator.Result) {
	before := sh.beginEntry()
	sh.log.add(cmd)
	out, err := sh.state.Apply(cmd, nil)
	if err == nil {
		err = allocator.DecodeResult(out, &r)
	}
	if err != nil {
		panic(err)
	}
	after := sh.skuStates()
	if addsAvailableUnits[allocator.CommandKind(cmd)] {
		sh.countReturnedUnits(before, after)
	}
	sh.checkNoPausedSale(before, after)
	for _, sku := range sh.sim.skus {
		sh.touched[sku] = true
	}
	if sku, ok := SKUToDistribute(cmd); ok && r.Code == allocator.CodeOK {
		sh.queueDistribution(sku)
	}
	sh.scheduler.OnApplied(sh.state.LevelFingerprint)
	sh.stepSender()
	return r
}

// receive handles a new order as a leader does. It rejects or queues a reservation without a log entry where
// possible.
func (sh *simShard) receive(o *order) {
	if o.outcome != "" {
		return
	}
	o.tries++
	if o.task != nil { // Only reservations are checked before the log.
		sh.propose(o)
		return
	}
	if to, moved := sh.checkHomeAfterSplit(o, o.cleared); moved {
		o.redirect(to)
		return
	}
	if !sh.attempts.Begin(o.key, o) {
		return
	}
	o.isActiveAttempt = true
	if b := o.firstAttempt(); b.rejected { // An attempt that arrives after the rejection is a new request.
		b.rejected = false
		sh.sim.counts.overtaken++
	}
	if !sh.needsPreview(o) {
		sh.propose(o)
		return
	}
	var p ledger.Preview
	p.DecodeReserve(o.command)
	switch Decide(p.Predict(sh.state, sh.state.LogTime()), sh.hasQueue(o)) {
	case DecisionPropose:
		sh.propose(o)
	case DecisionEnqueue:
		if sh.scheduler.TryPassQueues(o.needs) {
			sh.sim.counts.passedQueues++
			sh.propose(o)
			return
		}
		sh.enqueue(o, false)
	case DecisionAskAnchor:
		sh.enqueue(o, true)
	case DecisionShortage:
		shortages, _ := sh.scheduler.KnownShortages(o.needs, sh.sim.now, sh.state.AppliedCommands(), sh.sim.now)
		sh.scheduleStep()
		if len(shortages) == 0 || !o.waitUntil.IsZero() {
			sh.enqueue(o, false)
			return
		}
		sh.checkShortages(o, shortages)
		sh.sim.counts.earlyRejections++
		short := shortages[0]
		sh.rejectForShortage(o, Need{short.SKU, short.Requested}, sh.sim.continuouslyAvailable(short.SKU, o))
	}
}

// checkShortages checks that every line that a rejection lists was short at some time.
func (sh *simShard) checkShortages(o *order, shortages []allocator.Shortage) {
	for _, short := range shortages {
		if available := sh.sim.continuouslyAvailable(short.SKU, o); max(available, short.Available) >= short.Requested {
			sh.sim.violation = fmt.Sprintf("the rejection of order %d lists %+v, but %d units were available throughout",
				o.number, short, available)
		}
	}
}

// needsPreview reports whether the leader predicts an order's outcome before proposing it.
func (sh *simShard) needsPreview(o *order) bool {
	for _, n := range o.needs {
		if sh.scheduler.HasQueue(n.SKU) || sh.state.Available(n.SKU) < 5 {
			return true
		}
	}
	return false
}

func (sh *simShard) hasQueue(o *order) bool {
	return slices.ContainsFunc(o.needs, func(n Need) bool { return sh.scheduler.HasQueue(n.SKU) })
}

// propose sends an order through the log.
func (sh *simShard) propose(o *order) {
	scheduler := sh.scheduler
	sh.sim.after(o.drawCommitLatency(), o.label("is applied"), func() {
		if sh.drawDroppedCommand(scheduler) {
			o.retry()
			return
		}
		r := sh.apply(o.command)
		o.recordApplied(r)
		switch {
		case len(r.Shortages) == 0:
			o.onLogResult(r)
		case scheduler != sh.scheduler:
			o.retry()
		default:
			sh.enqueue(o, o.recordShortage(r))
		}
		sh.scheduleStep()
	})
}

// enqueue adds an order to the wait queues, or makes the client retry if they are full.
func (sh *simShard) enqueue(o *order, policyUnchecked bool) {
	o.joinedQueues = false
	id, ok := sh.scheduler.Enqueue(Arrival{
		Request: o, Needs: o.needs, PolicyUnchecked: policyUnchecked, QueuedAt: sh.logTime(), LocalArrivalTime: sh.sim.now, Deadline: o.deadline, WaitUntil: o.waitUntil,
		ReadFirst: o.task == nil, OnQueued: func() { o.joinedQueues = true },
	})
	if !ok {
		o.retry()
		return
	}
	o.id, o.scheduler = id, sh.scheduler
	sh.scheduleStep()
}

// scheduleStep schedules a step of the scheduler right after the current event, and executes its actions.
func (sh *simShard) scheduleStep() {
	if sh.stepScheduled {
		return
	}
	sh.stepScheduled = true
	sh.sim.after(0, sh.label("steps"), func() {
		sh.stepScheduled = false
		actions, next := sh.scheduler.Step(sh.sim.now)
		if slices.ContainsFunc(sh.scheduler.pullWindows, func(w *pullWindow) bool { return w.backlogLen() > 0 }) {
			sh.sim.counts.backlogs++
		}
		for _, a := range actions {
			sh.sim.addTrace(func() string { return fmt.Sprintf("    shard %d: %s", sh.shard, describeAction(a)) })
			sh.execute(a)
		}
		reads, nextRead := sh.scheduler.StartReads(sh.sim.now)
		for _, read := range reads {
			sh.readShard(read)
		}
		if next.IsZero() || !nextRead.IsZero() && nextRead.Before(next) {
			next = nextRead
		}
		if !next.IsZero() && (sh.nextStepAt.IsZero() || !sh.nextStepAt.After(sh.sim.now) || next.Before(sh.nextStepAt)) {
			sh.nextStepAt = next
			sh.sim.after(max(0, next.Sub(sh.sim.now)), sh.label("is woken"), sh.scheduleStep)
		}
	})
}

func describeAction(a Action) string {
	kinds := [...]string{ActionPropose: "propose", ActionRejectOutOfStock: "refuse", ActionTimeOut: "late", ActionReadStock: "look", ActionReportLostUnits: "unsound", ActionPull: "pull", ActionShed: "shed"}
	a.Request = nil
	return fmt.Sprintf("%s %+v", kinds[a.Kind], a)
}

func (sh *simShard) execute(a Action) {
	switch a.Kind {
	case ActionPropose:
		sh.proposeQueued(a.Request.(*order))
	case ActionRejectOutOfStock:
		sh.rejectOrRecheck(a.Request.(*order), a)
	case ActionTimeOut:
		a.Request.(*order).end(fmt.Sprintf("late, missing %v", a.MissingShards))
	case ActionShed:
		a.Request.(*order).retry()
	case ActionReadStock:
		sh.scheduler.ReadInNextRound(a.SKU)
	case ActionReportLostUnits:
		sh.sim.violation = "a consistent view lacks units"
	case ActionPull:
		sh.pull(a)
	}
}

// proposeQueued proposes a queued order whose units are in this shard.
func (sh *simShard) proposeQueued(o *order) {
	scheduler, id := sh.scheduler, o.id
	sh.sim.after(o.drawCommitLatency(), o.label("is applied again"), func() {
		if sh.drawDroppedCommand(scheduler) {
			o.retry()
			return
		}
		r := sh.apply(o.command)
		o.recordApplied(r)
		if scheduler != sh.scheduler {
			o.retry() // The term has ended, so the outcome is unknown.
			return
		}
		if len(r.Shortages) > 0 {
			policyUnchecked := o.recordShortage(r)
			scheduler.Requeue(id, o.needs, policyUnchecked)
		} else {
			scheduler.OnFinalLogResult(id)
			o.onLogResult(r)
		}
		sh.scheduleStep()
	})
}

// rejectOrRecheck rejects an order as out of stock, or proposes it once more if the log may have a different
// result.
func (sh *simShard) rejectOrRecheck(o *order, a Action) {
	if a.SKUNotFound {
		sh.sim.violation = fmt.Sprintf("order %d: %s is reported as not found, but it exists", o.number, a.SKU)
	}
	if !o.joinedQueues {
		sh.sim.counts.screenedOut++
	}
	sh.checkShortages(o, a.Shortages)
	var p ledger.Preview
	available := sh.sim.continuouslyAvailable(a.SKU, o)
	if p.DecodeReserve(o.command) && CanRejectWithoutLog(p.Predict(sh.state, sh.state.LogTime()), true) {
		sh.rejectForShortage(o, Need{a.SKU, a.Quantity}, available)
		return
	}
	scheduler, command := sh.scheduler, o.command
	if o.task != nil {
		command = allocator.ClusterAvailable{SKU: a.SKU, Units: a.Available}.AppendTo(slices.Clip(command))
	}
	sh.sim.after(o.drawCommitLatency(), o.label("is applied for a final check"), func() {
		if sh.drawDroppedCommand(scheduler) {
			o.retry()
			return
		}
		r := sh.apply(command)
		o.recordApplied(r)
		switch {
		case len(r.Shortages) > 0 && o.task != nil: // The task is now short of a different SKU.
			if scheduler == sh.scheduler {
				sh.enqueue(o, o.recordShortage(r))
			} else {
				o.retry()
			}
		case len(r.Shortages) > 0, o.task != nil && r.Requested > 0 && !r.Replayed:
			sh.rejectForShortage(o, Need{a.SKU, a.Quantity}, available)
		default:
			o.onLogResult(r)
		}
		sh.scheduleStep()
	})
}

// rejectForShortage rejects an order as out of stock. It checks that there were too few units, that no other
// rejection takes precedence, and that no attempt with the order's key took effect. available is the result of
// continuouslyAvailable at the time of the decision.
func (sh *simShard) rejectForShortage(o *order, n Need, available allocator.Quantity) {
	if o.outcome == "" && o.firstAttempt().tookEffect() {
		sh.sim.violation = o.label("was rejected although an attempt with its key took effect")()
	}
	paused := func(n Need) bool { return sh.state.BriefBucketReport(n.SKU).Policy.Paused }
	if o.task == nil && slices.ContainsFunc(o.needs, paused) {
		sh.sim.violation = o.label(fmt.Sprintf("was rejected for a shortage of %s, want a rejection as paused", n.SKU))()
	}
	if available >= n.Quantity {
		sh.sim.violation = fmt.Sprintf("order %d was denied %d units of %s, but %d were available throughout",
			o.number, n.Quantity, n.SKU, available)
	}
	sh.reject(o, "out of stock")
}

// reject ends an order with a rejection, which also applies to its other attempts in this shard.
func (sh *simShard) reject(o *order, outcome string) {
	if o.task != nil {
		sh.sim.counts.tasksRejected++
	}
	o.end(outcome)
}

// onLogResult ends or redirects an order according to its result from the log.
func (o *order) onLogResult(r allocator.Result) {
	switch {
	case o.task != nil:
		o.respondToTask(r)
	case r.Code == allocator.CodeHomeShardChanged:
		o.redirect(o.homeAfterSplit())
	case r.Code != allocator.CodeOK:
		o.home.checkPolicyRejection(o, r)
	default:
		if o.outcome == "" {
			o.scheduleFollowUps()
		}
		o.end("served")
	}
}

func (o *order) end(outcome string) {
	for _, m := range o.finishAttempt() {
		if allocator.SameRequest(o.command, m.command) {
			m.end(outcome)
		} else {
			m.home.receive(m)
		}
	}
	if rejectionOutcomes[outcome] && !o.abandoned {
		o.firstAttempt().rejected = true
	}
	if o.outcome == "" {
		o.outcome, o.took = outcome, o.home.sim.now.Sub(o.arrivedAt)
		o.home.sim.openOrders--
	}
}

// finishAttempt ends the running attempt of a key, and returns the attempts that waited for it.
func (o *order) finishAttempt() []*order {
	if !o.isActiveAttempt {
		return nil
	}
	o.isActiveAttempt = false
	return o.home.attempts.Finish(o.key)
}

// retry makes the client send the order again, unless it has abandoned the order.
func (o *order) retry() {
	o.scheduler = nil
	for _, m := range o.finishAttempt() {
		m.retry()
	}
	if o.abandoned {
		o.end("abandoned")
		return
	}
	o.home.sim.after(o.home.sim.drawLatency(), o.label("arrives again"), func() {
		if !o.home.sim.now.Before(o.deadline) {
			o.end("late")
			return
		}
		o.home.receive(o)
	})
}

// changeLeader starts a new term with a new scheduler. The queued orders are retried.
func (sh *simShard) changeLeader() {
	old := sh.scheduler
	sh.newTerm()
	for _, r := range old.Close() {
		if o := r.(*order); o.outcome == "" {
			o.retry()
		}
	}
	sh.scheduleStep()
	sh.stepSender()
}

// stepSender runs one step of the outbox sender and starts its deliveries.
func (sh *simShard) stepSender() {
	sends, next := sh.sender.Step(sh.sim.now)
	for _, s := range sends {
		sh.send(sh.sender, s)
	}
	if !next.IsZero() && (!sh.nextSendAt.After(sh.sim.now) || next.Before(sh.nextSendAt)) {
		sh.nextSendAt = next
		sh.sim.after(next.Sub(sh.sim.now), sh.label("delivers again"), sh.stepSender)
	}
}

// send simulates one delivery or acknowledgement, which may be lost or duplicated. It reports the outcome to the
// sender, unless that sender's term has ended.
func (sh *simShard) send(c *outbox.Sender, s outbox.Proposal) {
	at, name := sh.sim.shards[s.To], func() string { return fmt.Sprintf("units arrive at shard %d from shard %d", s.To, sh.shard) }
	if s.IsAck {
		at, name = sh, func() string { return fmt.Sprintf("shard %d acknowledges the delivery to shard %d", sh.shard, s.To) }
	}
	end := func(in time.Duration, what string, how func()) {
		sh.sim.after(in, sh.label(what), func() {
			if c == sh.sender {
				how()
				sh.stepSender()
			}
		})
	}
	failed := func() { c.OnFailed(sh.sim.now, s) }
	if sh.sim.rand.Float64() < sh.sim.plan.duplicateDelivery {
		sh.sim.after(sh.sim.randomDuration(100*time.Millisecond), name, func() {
			at.apply(s.Command)
			at.scheduleStep()
		})
	}
	if !s.IsAck && (sh.sim.drawLoss() || sh.sim.dead[s.To]) {
		end(sh.sim.randomDuration(20*time.Millisecond), "gives up a delivery", failed)
		return
	}
	sh.sim.after(sh.sim.drawLatency(), name, func() {
		if s.IsAck && c != sh.sender && sh.sim.rand.Float64() < sh.sim.plan.drop {
			return
		}
		if !s.IsAck {
			at.announceTransfer(s.Command)
			if sh.sim.drawLoss() { // The log entry is lost.
				end(sh.sim.randomDuration(20*time.Millisecond), "gives up a delivery", failed)
				return
			}
		}
		r := at.apply(s.Command)
		at.scheduleStep()
		switch {
		case sh.sim.drawLoss(), r.Code != allocator.CodeOK:
			end(sh.sim.randomDuration(20*time.Millisecond), "gives up a delivery", failed)
		case s.IsAck:
			end(0, "has delivered", func() { c.OnAckApplied(s.To, r.TransferSeq()) })
		default:
			end(sh.sim.drawLatency(), "gets the response to a delivery", func() { c.OnDelivered(s.To, r.TransferSeq()) })
		}
	})
}

// announceTransfer reports the units of a proposed TransferIn to the scheduler.
func (sh *simShard) announceTransfer(command []byte) {
	cmd, _ := allocator.DecodeCommand(command)
	in := cmd.(*allocator.TransferIn)
	for _, m := range in.Messages {
		sh.scheduler.OnIncomingTransfer(m.SKU, in.From, m.Quantity)
	}
	sh.scheduleStep()
}

// pull requests units from another shard, whose leader decides how many to grant.
func (sh *simShard) pull(a Action) {
	scheduler := sh.scheduler
	outcome := func(in time.Duration, units allocator.Quantity) {
		sh.sim.after(in, func() string { return fmt.Sprintf("shard %d is granted %d by shard %d", sh.shard, units, a.Donor) }, func() {
			if in >= simPullTimeout {
				scheduler.OnPullFailed(sh.sim.now, a.Donor)
			}
			scheduler.OnPullFinished(sh.sim.now, a.SKU, a.Donor, units)
			sh.scheduleStep()
		})
	}
	if sh.sim.drawLoss() || sh.sim.dead[a.Donor] {
		outcome(sh.sim.randomDuration(simPullTimeout), 0)
		return
	}
	donor := sh.sim.shards[a.Donor]
	sh.sim.after(sh.sim.drawLatency(), func() string {
		return fmt.Sprintf("shard %d is asked by shard %d",
			a.Donor, sh.shard)
	}, func() {
		grant, ok := donor.scheduler.UnitsToGrant(PullRequest{
			SKU: a.SKU, Requester: sh.shard, OpenBucket: a.OpenBucket, Claims: a.Claims, ArrivedAt: sh.sim.now,
		})
		donor.scheduleStep()
		if grant > a.Quantity {
			sh.sim.counts.extraGrants++
		}
		if !ok {
			outcome(sh.sim.drawLatency(), 0)
			return
		}
		if grant > 0 && !donor.state.HasTransferredWith(a.SKU, sh.shard) {
			donor.queueDistribution(a.SKU)
		}
		out := (&allocator.TransferOut{SKU: a.SKU, To: sh.shard, Quantity: grant, OpenBucket: a.OpenBucket}).AppendTo(nil)
		sh.sim.after(sh.sim.drawLatency(), func() string {
			return fmt.Sprintf("shard %d sends to shard %d",
				a.Donor, sh.shard)
		}, func() {
			r := donor.apply(out)
			donor.scheduleStep()
			if r.UnitCount > 0 {
				sh.sim.transfers[a.SKU]++
			}
			if sh.sim.drawLoss() {
				outcome(simPullTimeout, 0)
				return
			}
			outcome(sh.sim.drawLatency(), r.UnitCount)
		})
	})
}

// readShard simulates one call of a read round. The call may fail, or take longer than SlowReadTimeout.
func (sh *simShard) readShard(read ShardRead) {
	scheduler, other := sh.scheduler, sh.sim.shards[read.Shard]
	if sh.readsInFlight[read.Shard] == scheduler {
		sh.sim.violation = sh.label(fmt.Sprintf("has two calls to shard %d, want at most one", read.Shard))()
	}
	sh.readsInFlight[read.Shard] = scheduler
	respond := func(in time.Duration, reports []allocator.BucketReport) {
		sh.sim.after(in, sh.label(fmt.Sprintf("gets %d reports from shard %d", len(reports), read.Shard)), func() {
			if sh.readsInFlight[read.Shard] == scheduler {
				delete(sh.readsInFlight, read.Shard)
			}
			scheduler.OnShardRead(sh.sim.now, read.Shard, reports)
			sh.scheduleStep()
		})
	}
	latency := sh.sim.drawLatency()
	lost := sh.sim.drawLoss()
	switch {
	case sh.sim.dead[read.Shard], lost && sh.sim.rand.IntN(4) > 0:
		respond(latency, nil)
		return
	case lost:
		latency += sh.sim.randomDuration(2 * SlowReadTimeout)
	}
	if latency > SlowReadTimeout {
		sh.sim.counts.overdueReads++
	}
	readAfter := sh.sim.randomDuration(latency)
	sh.sim.after(readAfter, other.label("is read"), func() {
		reports := make([]allocator.BucketReport, len(read.SKUs))
		for i, sku := range read.SKUs {
			reports[i] = other.state.BriefBucketReport(sku)
		}
		respond(latency-readAfter+sh.sim.drawLatency(), reports)
	})
}

// quantityBetween returns a function that draws a quantity from low to high, inclusive.
func quantityBetween(low, high allocator.Quantity) func(r *rand.Rand) allocator.Quantity {
	return func(r *rand.Rand) allocator.Quantity { return low + allocator.Quantity(r.Int64N(int64(high-low+1))) }
}
