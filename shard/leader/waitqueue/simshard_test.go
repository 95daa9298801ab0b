package waitqueue

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/shard/leader/outbox"
)

const (
	levelInterval  = 10 * time.Millisecond  // how often a shard tells its levels, at the most
	maxLevelLag    = 40 * time.Millisecond  // how late they may arrive, so that units overtake them
	simPullTimeout = 250 * time.Millisecond // when an ask without an answer counts as one for nothing
)

// simShard is a shard with its leader: the state, and the desk and the courier of the present term.
type simShard struct {
	w             *simulation
	shard         allocator.ShardID
	state         *ledger.State
	scheduler     *Desk
	skew          time.Duration // of its log time
	nextStepAt    time.Time     // the next step that is planned
	stepScheduled bool
	sender        *outbox.Courier
	nextSendAt    time.Time // the next step of the courier that is planned
	scarce        Scarcity
	attempts      Attempts[*order]                      // of the replica, whoever leads it
	touched       map[allocator.SKU]bool                // changed since the last check
	levels        map[allocator.ShardID]publishedLevels // what others told
	log           replicaLog
	activeShards  int           // so many shards have units, as its node knows
	shard0Replica *ledger.State // a replica of shard 0 since the split; nil: none is at hand
}

// publishedLevels is what a shard told last.
type publishedLevels struct {
	at      time.Time
	reports map[allocator.SKU]allocator.BucketReport
	marks   map[allocator.SKU]ledger.LevelMark
}

func newSimShard(w *simulation, shard allocator.ShardID) *simShard {
	st, err := ledger.New(ledger.Config{Shard: shard, Shards: w.plan.shards, InUse: w.activeShards})
	if err != nil {
		panic(err)
	}
	h := &simShard{
		w: w, shard: shard, state: st, skew: w.randomDuration(20 * time.Millisecond),
		touched: map[allocator.SKU]bool{}, levels: map[allocator.ShardID]publishedLevels{}, activeShards: w.activeShards,
	}
	h.newTerm()
	return h
}

// newTerm begins with nothing but what is applied.
func (h *simShard) newTerm() {
	h.scheduler = NewDesk(h.shard, h.state.Config().InUse, h)
	if h.w.plan.narrowWindows {
		h.scheduler.initialWindow = 1
	}
	h.sender = outbox.NewCourier(h)
	h.scarce = Scarcity{}
	h.nextStepAt, h.nextSendAt = time.Time{}, time.Time{}
}

// Destinations implements outbox.Outbox.
func (h *simShard) Destinations() []allocator.ShardID { return h.state.Destinations() }

// Head implements outbox.Outbox.
func (h *simShard) Head(to allocator.ShardID, after uint64, limit int) allocator.TransferIn {
	messages, first := h.state.Outbox(to, after, limit)
	return allocator.TransferIn{From: h.shard, First: first, Messages: messages}
}

// Level implements Local.
func (h *simShard) Level(sku allocator.SKU) allocator.BucketReport { return h.state.Level(sku) }

func (h *simShard) label(what string) func() string {
	return func() string { return fmt.Sprintf("shard %d %s", h.shard, what) }
}

func (h *simShard) logTime() allocator.Millis {
	return allocator.Millis(h.w.now.Add(h.skew).UnixMilli())
}

// mustApply applies a command that can't fail.
func (h *simShard) mustApply(cmd allocator.Command) allocator.Result {
	r := h.apply(cmd.AppendTo(nil))
	if r.Code != allocator.CodeOK {
		panic(fmt.Sprintf("%+v: %v", cmd, r.Code))
	}
	return r
}

// apply applies a command and tells the desk and the courier.
func (h *simShard) apply(cmd []byte) (r allocator.Result) {
	before := h.beginEntry()
	h.log.add(cmd)
	out, err := h.state.Apply(cmd, nil)
	if err == nil {
		err = allocator.DecodeResult(out, &r)
	}
	if err != nil {
		panic(err)
	}
	after := h.skuStates()
	if addsAvailableUnits[allocator.CommandKind(cmd)] {
		h.countReturnedUnits(before, after)
	}
	h.checkNoPausedSale(before, after)
	for _, sku := range h.w.skus {
		h.touched[sku] = true
	}
	if sku, ok := LikelyToSell(cmd); ok && r.Code == allocator.CodeOK {
		h.queueDistribution(sku)
	}
	h.scheduler.Applied(h.state.LevelMark)
	h.stepSender()
	return r
}

// receive takes an order as a leader does: what need not enter the log now does
// not.
func (h *simShard) receive(o *order) {
	if o.outcome != "" {
		return
	}
	o.tries++
	if o.task != nil { // only reservations are looked at before the log
		h.propose(o)
		return
	}
	if to, moved := h.checkHomeAfterSplit(o, o.cleared); moved {
		o.redirect(to)
		return
	}
	if !h.attempts.Enter(o.key, o) {
		return
	}
	o.isActiveAttempt = true
	if b := o.firstAttempt(); b.rejected { // it comes after the refusal: a new request
		b.rejected = false
		h.w.counts.overtaken++
	}
	if !h.needsPreview(o) {
		h.propose(o)
		return
	}
	var p ledger.Preview
	p.Read(o.command)
	switch Receive(p.Reserve(h.state, h.state.Now()), h.hasQueue(o)) {
	case ToLog:
		h.propose(o)
	case ToLine:
		h.enqueue(o, false)
	case ToAnchor:
		h.enqueue(o, true)
	case Short:
		short, left, ok := SoldOut(h, p.Lines(), h.shard, h.state.Applied())
		if !ok || !o.waitUntil.IsZero() {
			h.enqueue(o, false)
			return
		}
		if left >= short.Quantity {
			h.w.violation = fmt.Sprintf("order %d is refused %d of %s, with %d left", o.number, short.Quantity, short.SKU, left)
		}
		h.scarce.Add(short.SKU, h.w.now)
		h.w.counts.earlyRejections++
		h.rejectForShortage(o, Need(short), h.w.continuouslyAvailable(short.SKU, o))
	}
}

// needsPreview reports whether an order is looked at before it is proposed.
func (h *simShard) needsPreview(o *order) bool {
	for _, n := range o.needs {
		if h.scheduler.Lined(n.SKU) || h.scarce.Has(n.SKU, h.w.now) || h.state.Available(n.SKU) < 5 {
			return true
		}
	}
	return false
}

func (h *simShard) hasQueue(o *order) bool {
	return slices.ContainsFunc(o.needs, func(n Need) bool { return h.scheduler.Lined(n.SKU) })
}

// propose sends an order through the log.
func (h *simShard) propose(o *order) {
	scheduler := h.scheduler
	h.w.after(o.drawCommitLatency(), o.label("is applied"), func() {
		if h.drawDroppedCommand(scheduler) {
			o.retry()
			return
		}
		r := h.apply(o.command)
		o.recordApplied(r)
		switch {
		case len(r.Shortages) == 0:
			o.onLogResult(r)
		case scheduler != h.scheduler:
			o.retry()
		default:
			h.enqueue(o, o.recordShortage(r))
		}
		h.scheduleStep()
	})
}

// enqueue puts an order into the lines.
func (h *simShard) enqueue(o *order, policyUnchecked bool) {
	id, ok := h.scheduler.Park(Arrival{
		Request: o, Needs: o.needs, Blind: policyUnchecked, Parked: h.logTime(), At: h.w.now, Deadline: o.deadline, WaitUntil: o.waitUntil,
	})
	if !ok {
		o.retry()
		return
	}
	o.id, o.scheduler = id, h.scheduler
	h.scheduleStep()
}

// scheduleStep does what the desk says, after the event at hand.
func (h *simShard) scheduleStep() {
	if h.stepScheduled {
		return
	}
	h.stepScheduled = true
	h.w.after(0, h.label("steps"), func() {
		h.stepScheduled = false
		actions, next := h.scheduler.Step(h.w.now)
		if slices.ContainsFunc(h.scheduler.windows, func(w *pullWindow) bool { return len(w.backlog) > 0 }) {
			h.w.counts.backlogs++
		}
		for _, a := range actions {
			h.w.addTrace(func() string { return fmt.Sprintf("    shard %d: %s", h.shard, describeAction(a)) })
			h.execute(a)
		}
		if !next.IsZero() && (h.nextStepAt.IsZero() || !h.nextStepAt.After(h.w.now) || next.Before(h.nextStepAt)) {
			h.nextStepAt = next
			h.w.after(max(0, next.Sub(h.w.now)), h.label("is woken"), h.scheduleStep)
		}
	})
}

func describeAction(a Action) string {
	kinds := [...]string{Propose: "propose", Refuse: "refuse", Late: "late", Look: "look", Unsound: "unsound", Pull: "pull", Shed: "shed"}
	a.Request = nil
	return fmt.Sprintf("%s %+v", kinds[a.Kind], a)
}

func (h *simShard) execute(a Action) {
	switch a.Kind {
	case Propose:
		h.proposeQueued(a.Request.(*order))
	case Refuse:
		h.rejectOrRecheck(a.Request.(*order), a)
	case Late:
		a.Request.(*order).end(fmt.Sprintf("late, missing %v", a.Missing))
	case Shed:
		a.Request.(*order).retry()
	case Look:
		h.refreshView(a.SKU)
	case Unsound:
		h.w.violation = "a picture is unsound"
	case Pull:
		h.pull(a)
	}
}

// proposeQueued proposes an order whose units are here.
func (h *simShard) proposeQueued(o *order) {
	scheduler, id := h.scheduler, o.id
	h.w.after(o.drawCommitLatency(), o.label("is applied again"), func() {
		if h.drawDroppedCommand(scheduler) {
			o.retry()
			return
		}
		r := h.apply(o.command)
		o.recordApplied(r)
		if scheduler != h.scheduler {
			o.retry() // the term ended: nobody knows
			return
		}
		if len(r.Shortages) > 0 {
			policyUnchecked := o.recordShortage(r)
			scheduler.Short(id, o.needs, policyUnchecked)
		} else {
			scheduler.Done(id)
			o.onLogResult(r)
		}
		h.scheduleStep()
	})
}

// rejectOrRecheck ends an order, or proposes it once more if the log has something else to
// say to it by now.
func (h *simShard) rejectOrRecheck(o *order, a Action) {
	if a.Unknown {
		h.w.violation = fmt.Sprintf("order %d: %s is said to be unknown", o.number, a.SKU)
	}
	var p ledger.Preview
	available := h.w.continuouslyAvailable(a.SKU, o)
	if p.Read(o.command) && OnlyShort(p.Reserve(h.state, h.state.Now()), true) {
		h.scarce.Add(a.SKU, h.w.now)
		h.rejectForShortage(o, Need{a.SKU, a.Quantity}, available)
		return
	}
	scheduler, command := h.scheduler, o.command
	if o.task != nil {
		command = allocator.Left{SKU: a.SKU, Units: a.Units}.AppendTo(slices.Clip(command))
	}
	h.w.after(o.drawCommitLatency(), o.label("is applied at last"), func() {
		if h.drawDroppedCommand(scheduler) {
			o.retry()
			return
		}
		r := h.apply(command)
		o.recordApplied(r)
		switch {
		case len(r.Shortages) > 0 && o.task != nil: // of another SKU by now
			if scheduler == h.scheduler {
				h.enqueue(o, o.recordShortage(r))
			} else {
				o.retry()
			}
		case len(r.Shortages) > 0, o.task != nil && r.Requested > 0 && !r.Replayed:
			h.scarce.Add(a.SKU, h.w.now)
			h.rejectForShortage(o, Need{a.SKU, a.Quantity}, available)
		default:
			o.onLogResult(r)
		}
		h.scheduleStep()
	})
}

// rejectForShortage ends an order without units, and checks that there were too few, that they
// are not lacking for another reason, and that nothing was done for its key. stayed is
// how many were there all the time until it was decided.
func (h *simShard) rejectForShortage(o *order, n Need, available allocator.Quantity) {
	if o.outcome == "" && o.firstAttempt().tookEffect() {
		h.w.violation = o.label("was refused what its key has")()
	}
	paused := func(n Need) bool { return h.state.Level(n.SKU).Policy.Paused }
	if o.task == nil && slices.ContainsFunc(o.needs, paused) {
		h.w.violation = o.label(fmt.Sprintf("was refused for lack of %s, while the sale is paused", n.SKU))()
	}
	if available >= n.Quantity {
		h.w.violation = fmt.Sprintf("order %d was refused %d units of %s, but there were %d all the time", o.number, n.Quantity, n.SKU, available)
	}
	h.reject(o, "refused")
}

// reject ends an order with a refusal, which is the answer to all its attempts that are
// under way here.
func (h *simShard) reject(o *order, outcome string) {
	if o.task != nil {
		h.w.counts.tasksRejected++
	}
	o.end(outcome)
}

// onLogResult ends an order that the log has an answer for.
func (o *order) onLogResult(r allocator.Result) {
	switch {
	case o.task != nil:
		o.respondToTask(r)
	case r.Code == allocator.CodeMoved:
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
		o.outcome, o.took = outcome, o.home.w.now.Sub(o.arrivedAt)
		o.home.w.openOrders--
	}
}

// finishAttempt gives the attempts that get the answer of this one.
func (o *order) finishAttempt() []*order {
	if !o.isActiveAttempt {
		return nil
	}
	o.isActiveAttempt = false
	return o.home.attempts.Answered(o.key)
}

// retry has the client ask again.
func (o *order) retry() {
	o.scheduler = nil
	for _, m := range o.finishAttempt() {
		m.retry()
	}
	if o.abandoned {
		o.end("nobody waits for it")
		return
	}
	o.home.w.after(o.home.w.drawLatency(), o.label("comes again"), func() {
		if !o.home.w.now.Before(o.deadline) {
			o.end("late")
			return
		}
		o.home.receive(o)
	})
}

// changeLeader gives the shard another leader, with a new desk. Who was in line asks again.
func (h *simShard) changeLeader() {
	old := h.scheduler
	h.newTerm()
	for _, r := range old.Close() {
		if o := r.(*order); o.outcome == "" {
			o.retry()
		}
	}
	h.scheduleStep()
	h.stepSender()
}

// stepSender does what the courier says.
func (h *simShard) stepSender() {
	sends, next := h.sender.Step(h.w.now)
	for _, s := range sends {
		h.send(h.sender, s)
	}
	if !next.IsZero() && (!h.nextSendAt.After(h.w.now) || next.Before(h.nextSendAt)) {
		h.nextSendAt = next
		h.w.after(next.Sub(h.w.now), h.label("delivers again"), h.stepSender)
	}
}

// send takes one step of a delivery, the arrival perhaps twice, and says how it
// ended to the courier that asked for it, if its term has not ended.
func (h *simShard) send(c *outbox.Courier, s outbox.Send) {
	at, name := h.w.shards[s.To], func() string { return fmt.Sprintf("units arrive at shard %d from shard %d", s.To, h.shard) }
	if s.Ack {
		at, name = h, func() string { return fmt.Sprintf("shard %d forgets what arrived at shard %d", h.shard, s.To) }
	}
	end := func(in time.Duration, what string, how func()) {
		h.w.after(in, h.label(what), func() {
			if c == h.sender {
				how()
				h.stepSender()
			}
		})
	}
	failed := func() { c.Failed(h.w.now, s) }
	if h.w.rand.Float64() < h.w.plan.duplicateDelivery {
		h.w.after(h.w.randomDuration(100*time.Millisecond), name, func() { at.apply(s.Command); at.scheduleStep() })
	}
	if !s.Ack && (h.w.drawLoss() || h.w.dead[s.To]) {
		end(h.w.randomDuration(20*time.Millisecond), "gives up a delivery", failed)
		return
	}
	h.w.after(h.w.drawLatency(), name, func() {
		if s.Ack && c != h.sender && h.w.rand.Float64() < h.w.plan.drop {
			return
		}
		if !s.Ack {
			at.announceTransfer(s.Command)
			if h.w.drawLoss() { // in the log
				end(h.w.randomDuration(20*time.Millisecond), "gives up a delivery", failed)
				return
			}
		}
		r := at.apply(s.Command)
		at.scheduleStep()
		switch {
		case h.w.drawLoss(), r.Code != allocator.CodeOK:
			end(h.w.randomDuration(20*time.Millisecond), "gives up a delivery", failed)
		case s.Ack:
			end(0, "has delivered", func() { c.Acked(s.To, r.Through) })
		default:
			end(h.w.drawLatency(), "hears of an arrival", func() { c.Taken(s.To, r.Through) })
		}
	})
}

// announceTransfer tells the desk of units that are on their way into the log.
func (h *simShard) announceTransfer(command []byte) {
	cmd, _ := allocator.DecodeCommand(command)
	in := cmd.(*allocator.TransferIn)
	for _, m := range in.Messages {
		h.scheduler.Arriving(m.SKU, in.From, m.Quantity)
	}
	h.scheduleStep()
}

// pull asks another shard, whose leader decides what it yields.
func (h *simShard) pull(a Action) {
	scheduler := h.scheduler
	outcome := func(in time.Duration, units allocator.Quantity) {
		h.w.after(in, func() string { return fmt.Sprintf("shard %d is granted %d by shard %d", h.shard, units, a.Giver) }, func() {
			if in >= simPullTimeout {
				scheduler.Unanswered(h.w.now, a.Giver)
			}
			scheduler.Granted(h.w.now, a.SKU, a.Giver, units)
			h.scheduleStep()
		})
	}
	if h.w.drawLoss() || h.w.dead[a.Giver] {
		outcome(h.w.randomDuration(simPullTimeout), 0)
		return
	}
	donor := h.w.shards[a.Giver]
	h.w.after(h.w.drawLatency(), func() string { return fmt.Sprintf("shard %d is asked by shard %d", a.Giver, h.shard) }, func() {
		grant, ok := donor.scheduler.Give(Asked{SKU: a.SKU, By: h.shard, Open: a.Open, Claims: a.Claims})
		if grant > a.Quantity {
			h.w.counts.extraGrants++
		}
		if !ok {
			outcome(h.w.drawLatency(), 0)
			return
		}
		if grant > 0 && !donor.state.HasExchanged(a.SKU, h.shard) {
			donor.queueDistribution(a.SKU)
		}
		out := (&allocator.TransferOut{SKU: a.SKU, To: h.shard, Quantity: grant, Open: a.Open}).AppendTo(nil)
		h.w.after(h.w.drawLatency(), func() string { return fmt.Sprintf("shard %d sends to shard %d", a.Giver, h.shard) }, func() {
			r := donor.apply(out)
			donor.scheduleStep()
			if r.Granted > 0 {
				h.w.transfers[a.SKU]++
			}
			if h.w.drawLoss() {
				outcome(simPullTimeout, 0)
				return
			}
			outcome(h.w.drawLatency(), r.Granted)
		})
	})
}

// refreshView takes a picture: of the levels if they are fresh, else by asking.
func (h *simShard) refreshView(sku allocator.SKU) {
	scheduler := h.scheduler
	if cut, asOf, ok := h.Cut(sku); ok && h.w.now.Sub(asOf) <= UsefulPictureAge {
		h.w.after(0, h.label("looks at levels"), func() {
			scheduler.Picture(sku, asOf, cut, nil, Current(cut, h.shard, h.state.Applied()))
			h.scheduleStep()
		})
		return
	}
	h.read(sku)
}

// read simulates a batched linearizable read, which waits for its batch and reads each shard at a different moment.
// If a shard is slow, the desk first gets a picture without that shard, and the complete picture later.
func (h *simShard) read(sku allocator.SKU) {
	scheduler := h.scheduler
	batching := h.w.randomDuration(h.w.plan.maxDelay)
	began := h.w.now.Add(batching)
	reports := make([]*allocator.BucketReport, h.activeShards)
	var slowest time.Duration
	for i, other := range h.w.shards[:h.activeShards] {
		if h.w.dead[other.shard] {
			continue
		}
		latency := h.w.drawLatency()
		if h.w.drawLoss() {
			if h.w.rand.IntN(4) > 0 {
				continue
			}
			latency += h.w.randomDuration(2 * simPullTimeout)
		}
		slowest = max(slowest, latency)
		h.w.after(batching+latency, other.label("is looked at"), func() {
			report := other.state.Level(sku)
			reports[i] = &report
		})
	}
	collect := func() (cut allocator.Cut, missing []allocator.ShardID) {
		for i, report := range reports {
			if report == nil {
				missing = append(missing, allocator.ShardID(i))
			} else {
				cut = append(cut, *report)
			}
		}
		return cut, missing
	}
	duration := slowest + h.w.drawLatency()
	h.w.after(batching+min(duration, simPullTimeout), h.label("has looked"), func() {
		cut, missing := collect()
		scheduler.Picture(sku, began, cut, missing, Current(cut, h.shard, h.state.Applied()))
		h.scheduleStep()
	})
	if duration <= simPullTimeout {
		return
	}
	h.w.after(batching+duration, h.label("completes a slow read"), func() {
		if cut, missing := collect(); len(missing) == 0 {
			h.w.counts.lateReads++
			scheduler.CompletePicture(sku, began, cut, Current(cut, h.shard, h.state.Applied()))
			h.scheduleStep()
		}
	})
}

// Cut implements Levels.
func (h *simShard) Cut(sku allocator.SKU) (cut allocator.Cut, asOf time.Time, ok bool) {
	asOf = h.w.now
	for i := range h.activeShards {
		l, ok := h.levels[allocator.ShardID(i)]
		if !ok {
			return nil, asOf, false
		}
		cut = append(cut, l.reports[sku])
		if l.at.Before(asOf) {
			asOf = l.at
		}
	}
	return cut, asOf, true
}

// SoldOut implements Levels.
func (h *simShard) SoldOut(sku allocator.SKU, units allocator.Quantity) bool {
	cut, asOf, ok := h.Cut(sku)
	return ok && h.w.now.Sub(asOf) <= MaxPictureAge && cut.Final() && cut.Units() < units
}

// publishLevels tells all shards what this one has, again and again.
func (h *simShard) publishLevels() {
	l := publishedLevels{h.w.now, map[allocator.SKU]allocator.BucketReport{}, map[allocator.SKU]ledger.LevelMark{}}
	for _, sku := range h.w.skus {
		r := h.state.Level(sku)
		r.Rate = h.w.rates[h.shard]
		l.reports[sku], l.marks[sku] = r, h.state.LevelMark(sku)
	}
	for _, o := range h.w.shards {
		lag := h.w.drawLatency()
		if h.w.rand.IntN(4) == 0 {
			lag += h.w.randomDuration(maxLevelLag)
		}
		h.w.after(lag, h.label("has told levels"), func() {
			before := o.levels[h.shard]
			if before.at.After(l.at) {
				return
			}
			now := publishedLevels{l.at, maps.Clone(l.reports), l.marks}
			o.levels[h.shard] = now
			for _, sku := range h.w.skus {
				if before.marks[sku] == l.marks[sku] { // then it is not sent
					now.reports[sku] = before.reports[sku]
					continue
				}
				o.scheduler.Changed(sku)
			}
			o.scheduleStep()
		})
	}
	h.w.after(time.Millisecond+h.w.randomDuration(levelInterval), h.label("tells levels"), h.publishLevels)
}

// quantityBetween draws a quantity.
func quantityBetween(low, high allocator.Quantity) func(r *rand.Rand) allocator.Quantity {
	return func(r *rand.Rand) allocator.Quantity { return low + allocator.Quantity(r.Int64N(int64(high-low+1))) }
}
