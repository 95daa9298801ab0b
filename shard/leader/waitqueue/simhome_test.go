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
	levelEvery = 10 * time.Millisecond  // how often a shard tells its levels, at the most
	levelLag   = 40 * time.Millisecond  // how late they may arrive, so that units overtake them
	pullLimit  = 250 * time.Millisecond // when an ask without an answer counts as one for nothing
)

// home is a shard with its leader: the state, and the desk and the courier of the present term.
type home struct {
	w       *world
	shard   allocator.ShardID
	state   *ledger.State
	desk    *Desk
	skew    time.Duration // of its log time
	alarm   time.Time     // the next step that is planned
	pumping bool
	courier *outbox.Courier
	carries time.Time // the next step of the courier that is planned
	scarce  Scarcity
	under   Attempts[*order]            // of the replica, whoever leads it
	touched map[allocator.SKU]bool      // changed since the last check
	levels  map[allocator.ShardID]level // what others told
	journal journal
	selling int           // so many shards have units, as its node knows
	former  *ledger.State // a replica of shard 0 since the split; nil: none is at hand
}

// level is what a shard told last.
type level struct {
	at      time.Time
	reports map[allocator.SKU]allocator.BucketReport
	marks   map[allocator.SKU]ledger.LevelMark
}

func newHome(w *world, shard allocator.ShardID) *home {
	st, err := ledger.New(ledger.Config{Shard: shard, Shards: w.plan.shards, InUse: w.selling})
	if err != nil {
		panic(err)
	}
	h := &home{
		w: w, shard: shard, state: st, skew: w.upTo(20 * time.Millisecond),
		touched: map[allocator.SKU]bool{}, levels: map[allocator.ShardID]level{}, selling: w.selling,
	}
	h.newTerm()
	return h
}

// newTerm begins with nothing but what is applied.
func (h *home) newTerm() {
	h.desk = NewDesk(h.shard, h.state.Config().InUse, h)
	if h.w.plan.narrow {
		h.desk.initialWindow = 1
	}
	h.courier = outbox.NewCourier(h)
	h.scarce = Scarcity{}
	h.alarm, h.carries = time.Time{}, time.Time{}
}

// Destinations implements outbox.Outbox.
func (h *home) Destinations() []allocator.ShardID { return h.state.Destinations() }

// Head implements outbox.Outbox.
func (h *home) Head(to allocator.ShardID, after uint64, limit int) allocator.TransferIn {
	messages, first := h.state.Outbox(to, after, limit)
	return allocator.TransferIn{From: h.shard, First: first, Messages: messages}
}

// Level implements Local.
func (h *home) Level(sku allocator.SKU) allocator.BucketReport { return h.state.Level(sku) }

func (h *home) name(what string) func() string {
	return func() string { return fmt.Sprintf("shard %d %s", h.shard, what) }
}

func (h *home) logTime() allocator.Millis { return allocator.Millis(h.w.now.Add(h.skew).UnixMilli()) }

// must applies a command that can't fail.
func (h *home) must(cmd allocator.Command) allocator.Result {
	r := h.apply(cmd.AppendTo(nil))
	if r.Code != allocator.CodeOK {
		panic(fmt.Sprintf("%+v: %v", cmd, r.Code))
	}
	return r
}

// apply applies a command and tells the desk and the courier.
func (h *home) apply(cmd []byte) (r allocator.Result) {
	before := h.begin()
	h.journal.add(cmd)
	out, err := h.state.Apply(cmd, nil)
	if err == nil {
		err = allocator.DecodeResult(out, &r)
	}
	if err != nil {
		panic(err)
	}
	after := h.shelves()
	if broughtBy[allocator.CommandKind(cmd)] {
		h.cameBack(before, after)
	}
	h.sells(before, after)
	for _, sku := range h.w.skus {
		h.touched[sku] = true
	}
	if sku, ok := LikelyToSell(cmd); ok && r.Code == allocator.CodeOK {
		h.queueDistribution(sku)
	}
	h.desk.Applied(h.state.LevelMark)
	h.carry()
	return r
}

// receive takes an order as a leader does: what need not enter the log now does
// not.
func (h *home) receive(o *order) {
	if o.answer != "" {
		return
	}
	o.tries++
	if o.task != nil { // only reservations are looked at before the log
		h.propose(o)
		return
	}
	if to, moved := h.elsewhere(o, o.cleared); moved {
		o.moves(to)
		return
	}
	if !h.under.Enter(o.key, o) {
		return
	}
	o.entered = true
	if b := o.base(); b.settled { // it comes after the refusal: a new request
		b.settled = false
		h.w.happened.overtaken++
	}
	if !h.watched(o) {
		h.propose(o)
		return
	}
	var p ledger.Preview
	p.Read(o.command)
	switch Receive(p.Reserve(h.state, h.state.Now()), h.lined(o)) {
	case ToLog:
		h.propose(o)
	case ToLine:
		h.park(o, false)
	case ToAnchor:
		h.park(o, true)
	case Short:
		short, left, ok := SoldOut(h, p.Lines(), h.shard, h.state.Applied())
		if !ok || !o.wait.IsZero() {
			h.park(o, false)
			return
		}
		if left >= short.Quantity {
			h.w.wrong = fmt.Sprintf("order %d is refused %d of %s, with %d left", o.no, short.Quantity, short.SKU, left)
		}
		h.scarce.Add(short.SKU, h.w.now)
		h.w.happened.early++
		h.refused(o, Need(short), h.w.stayed(short.SKU, o))
	}
}

// watched reports whether an order is looked at before it is proposed.
func (h *home) watched(o *order) bool {
	for _, n := range o.needs {
		if h.desk.Lined(n.SKU) || h.scarce.Has(n.SKU, h.w.now) || h.state.Available(n.SKU) < 5 {
			return true
		}
	}
	return false
}

func (h *home) lined(o *order) bool {
	return slices.ContainsFunc(o.needs, func(n Need) bool { return h.desk.Lined(n.SKU) })
}

// propose sends an order through the log.
func (h *home) propose(o *order) {
	desk := h.desk
	h.w.after(o.commit(), o.name("is applied"), func() {
		if h.drops(desk) {
			o.retry()
			return
		}
		r := h.apply(o.command)
		o.got(r)
		switch {
		case len(r.Shortages) == 0:
			o.done(r)
		case desk != h.desk:
			o.retry()
		default:
			h.park(o, o.isShort(r))
		}
		h.pump()
	})
}

// park puts an order into the lines.
func (h *home) park(o *order, blind bool) {
	id, ok := h.desk.Park(Arrival{
		Request: o, Needs: o.needs, Blind: blind, Parked: h.logTime(), At: h.w.now, Deadline: o.deadline, WaitUntil: o.wait,
	})
	if !ok {
		o.retry()
		return
	}
	o.id, o.desk = id, h.desk
	h.pump()
}

// pump does what the desk says, after the event at hand.
func (h *home) pump() {
	if h.pumping {
		return
	}
	h.pumping = true
	h.w.after(0, h.name("steps"), func() {
		h.pumping = false
		actions, next := h.desk.Step(h.w.now)
		if slices.ContainsFunc(h.desk.windows, func(w *pullWindow) bool { return len(w.backlog) > 0 }) {
			h.w.happened.backlogs++
		}
		for _, a := range actions {
			h.w.note(func() string { return fmt.Sprintf("    shard %d: %s", h.shard, describe(a)) })
			h.do(a)
		}
		if !next.IsZero() && (h.alarm.IsZero() || !h.alarm.After(h.w.now) || next.Before(h.alarm)) {
			h.alarm = next
			h.w.after(max(0, next.Sub(h.w.now)), h.name("is woken"), h.pump)
		}
	})
}

func describe(a Action) string {
	kinds := [...]string{Propose: "propose", Refuse: "refuse", Late: "late", Look: "look", Unsound: "unsound", Pull: "pull", Shed: "shed"}
	a.Request = nil
	return fmt.Sprintf("%s %+v", kinds[a.Kind], a)
}

func (h *home) do(a Action) {
	switch a.Kind {
	case Propose:
		h.again(a.Request.(*order))
	case Refuse:
		h.refuse(a.Request.(*order), a)
	case Late:
		a.Request.(*order).end(fmt.Sprintf("late, missing %v", a.Missing))
	case Shed:
		a.Request.(*order).retry()
	case Look:
		h.look(a.SKU)
	case Unsound:
		h.w.wrong = "a picture is unsound"
	case Pull:
		h.pull(a)
	}
}

// again proposes an order whose units are here.
func (h *home) again(o *order) {
	desk, id := h.desk, o.id
	h.w.after(o.commit(), o.name("is applied again"), func() {
		if h.drops(desk) {
			o.retry()
			return
		}
		r := h.apply(o.command)
		o.got(r)
		if desk != h.desk {
			o.retry() // the term ended: nobody knows
			return
		}
		if len(r.Shortages) > 0 {
			blind := o.isShort(r)
			desk.Short(id, o.needs, blind)
		} else {
			desk.Done(id)
			o.done(r)
		}
		h.pump()
	})
}

// refuse ends an order, or proposes it once more if the log has something else to
// say to it by now.
func (h *home) refuse(o *order, a Action) {
	if a.Unknown {
		h.w.wrong = fmt.Sprintf("order %d: %s is said to be unknown", o.no, a.SKU)
	}
	var p ledger.Preview
	stayed := h.w.stayed(a.SKU, o)
	if p.Read(o.command) && OnlyShort(p.Reserve(h.state, h.state.Now()), true) {
		h.scarce.Add(a.SKU, h.w.now)
		h.refused(o, Need{a.SKU, a.Quantity}, stayed)
		return
	}
	desk, command := h.desk, o.command
	if o.task != nil {
		command = allocator.Left{SKU: a.SKU, Units: a.Units}.AppendTo(slices.Clip(command))
	}
	h.w.after(o.commit(), o.name("is applied at last"), func() {
		if h.drops(desk) {
			o.retry()
			return
		}
		r := h.apply(command)
		o.got(r)
		switch {
		case len(r.Shortages) > 0 && o.task != nil: // of another SKU by now
			if desk == h.desk {
				h.park(o, o.isShort(r))
			} else {
				o.retry()
			}
		case len(r.Shortages) > 0, o.task != nil && r.Requested > 0 && !r.Replayed:
			h.scarce.Add(a.SKU, h.w.now)
			h.refused(o, Need{a.SKU, a.Quantity}, stayed)
		default:
			o.done(r)
		}
		h.pump()
	})
}

// refused ends an order without units, and checks that there were too few, that they
// are not lacking for another reason, and that nothing was done for its key. stayed is
// how many were there all the time until it was decided.
func (h *home) refused(o *order, n Need, stayed allocator.Quantity) {
	if o.answer == "" && o.base().acted() {
		h.w.wrong = o.name("was refused what its key has")()
	}
	paused := func(n Need) bool { return h.state.Level(n.SKU).Policy.Paused }
	if o.task == nil && slices.ContainsFunc(o.needs, paused) {
		h.w.wrong = o.name(fmt.Sprintf("was refused for lack of %s, while the sale is paused", n.SKU))()
	}
	if stayed >= n.Quantity {
		h.w.wrong = fmt.Sprintf("order %d was refused %d units of %s, but there were %d all the time", o.no, n.Quantity, n.SKU, stayed)
	}
	h.deny(o, "refused")
}

// deny ends an order with a refusal, which is the answer to all its attempts that are
// under way here.
func (h *home) deny(o *order, answer string) {
	if o.task != nil {
		h.w.happened.lacking++
	}
	o.end(answer)
}

// done ends an order that the log has an answer for.
func (o *order) done(r allocator.Result) {
	switch {
	case o.task != nil:
		o.isTold(r)
	case r.Code == allocator.CodeMoved:
		o.moves(o.newHome())
	case r.Code != allocator.CodeOK:
		o.home.denied(o, r)
	default:
		if o.answer == "" {
			o.goesOn()
		}
		o.end("served")
	}
}

func (o *order) end(answer string) {
	for _, m := range o.leave() {
		if allocator.SameRequest(o.command, m.command) {
			m.end(answer)
		} else {
			m.home.receive(m)
		}
	}
	if refusals[answer] && !o.left {
		o.base().settled = true
	}
	if o.answer == "" {
		o.answer, o.took = answer, o.home.w.now.Sub(o.came)
		o.home.w.open--
	}
}

// leave gives the attempts that get the answer of this one.
func (o *order) leave() []*order {
	if !o.entered {
		return nil
	}
	o.entered = false
	return o.home.under.Answered(o.key)
}

// retry has the client ask again.
func (o *order) retry() {
	o.desk = nil
	for _, m := range o.leave() {
		m.retry()
	}
	if o.left {
		o.end("nobody waits for it")
		return
	}
	o.home.w.after(o.home.w.hop(), o.name("comes again"), func() {
		if !o.home.w.now.Before(o.deadline) {
			o.end("late")
			return
		}
		o.home.receive(o)
	})
}

// elect gives the shard another leader, with a new desk. Who was in line asks again.
func (h *home) elect() {
	old := h.desk
	h.newTerm()
	for _, r := range old.Close() {
		if o := r.(*order); o.answer == "" {
			o.retry()
		}
	}
	h.pump()
	h.carry()
}

// carry does what the courier says.
func (h *home) carry() {
	sends, next := h.courier.Step(h.w.now)
	for _, s := range sends {
		h.send(h.courier, s)
	}
	if !next.IsZero() && (!h.carries.After(h.w.now) || next.Before(h.carries)) {
		h.carries = next
		h.w.after(next.Sub(h.w.now), h.name("delivers again"), h.carry)
	}
}

// send takes one step of a delivery, the arrival perhaps twice, and says how it
// ended to the courier that asked for it, if its term has not ended.
func (h *home) send(c *outbox.Courier, s outbox.Send) {
	at, name := h.w.homes[s.To], func() string { return fmt.Sprintf("units arrive at shard %d from shard %d", s.To, h.shard) }
	if s.Ack {
		at, name = h, func() string { return fmt.Sprintf("shard %d forgets what arrived at shard %d", h.shard, s.To) }
	}
	end := func(in time.Duration, what string, how func()) {
		h.w.after(in, h.name(what), func() {
			if c == h.courier {
				how()
				h.carry()
			}
		})
	}
	failed := func() { c.Failed(h.w.now, s) }
	if h.w.rand.Float64() < h.w.plan.repeat {
		h.w.after(h.w.upTo(100*time.Millisecond), name, func() { at.apply(s.Command); at.pump() })
	}
	if !s.Ack && (h.w.lost() || h.w.dead[s.To]) {
		end(h.w.upTo(20*time.Millisecond), "gives up a delivery", failed)
		return
	}
	h.w.after(h.w.hop(), name, func() {
		if s.Ack && c != h.courier && h.w.rand.Float64() < h.w.plan.drop {
			return
		}
		if !s.Ack {
			at.announce(s.Command)
			if h.w.lost() { // in the log
				end(h.w.upTo(20*time.Millisecond), "gives up a delivery", failed)
				return
			}
		}
		r := at.apply(s.Command)
		at.pump()
		switch {
		case h.w.lost(), r.Code != allocator.CodeOK:
			end(h.w.upTo(20*time.Millisecond), "gives up a delivery", failed)
		case s.Ack:
			end(0, "has delivered", func() { c.Acked(s.To, r.Through) })
		default:
			end(h.w.hop(), "hears of an arrival", func() { c.Taken(s.To, r.Through) })
		}
	})
}

// announce tells the desk of units that are on their way into the log.
func (h *home) announce(command []byte) {
	cmd, _ := allocator.DecodeCommand(command)
	in := cmd.(*allocator.TransferIn)
	for _, m := range in.Messages {
		h.desk.Arriving(m.SKU, in.From, m.Quantity)
	}
	h.pump()
}

// pull asks another shard, whose leader decides what it yields.
func (h *home) pull(a Action) {
	desk := h.desk
	answer := func(in time.Duration, units allocator.Quantity) {
		h.w.after(in, func() string { return fmt.Sprintf("shard %d is granted %d by shard %d", h.shard, units, a.Giver) }, func() {
			if in >= pullLimit {
				desk.Unanswered(h.w.now, a.Giver)
			}
			desk.Granted(h.w.now, a.SKU, a.Giver, units)
			h.pump()
		})
	}
	if h.w.lost() || h.w.dead[a.Giver] {
		answer(h.w.upTo(pullLimit), 0)
		return
	}
	giver := h.w.homes[a.Giver]
	h.w.after(h.w.hop(), func() string { return fmt.Sprintf("shard %d is asked by shard %d", a.Giver, h.shard) }, func() {
		grant, ok := giver.desk.Give(Asked{SKU: a.SKU, By: h.shard, Open: a.Open, Claims: a.Claims})
		if grant > a.Quantity {
			h.w.happened.ample++
		}
		if !ok {
			answer(h.w.hop(), 0)
			return
		}
		if grant > 0 && !giver.state.HasExchanged(a.SKU, h.shard) {
			giver.queueDistribution(a.SKU)
		}
		out := (&allocator.TransferOut{SKU: a.SKU, To: h.shard, Quantity: grant, Open: a.Open}).AppendTo(nil)
		h.w.after(h.w.hop(), func() string { return fmt.Sprintf("shard %d sends to shard %d", a.Giver, h.shard) }, func() {
			r := giver.apply(out)
			giver.pump()
			if r.Granted > 0 {
				h.w.moved[a.SKU]++
			}
			if h.w.lost() {
				answer(pullLimit, 0)
				return
			}
			answer(h.w.hop(), r.Granted)
		})
	})
}

// look takes a picture: of the levels if they are fresh, else by asking.
func (h *home) look(sku allocator.SKU) {
	desk := h.desk
	if cut, asOf, ok := h.Cut(sku); ok && h.w.now.Sub(asOf) <= UsefulPictureAge {
		h.w.after(0, h.name("looks at levels"), func() {
			desk.Picture(sku, asOf, cut, nil, Current(cut, h.shard, h.state.Applied()))
			h.pump()
		})
		return
	}
	h.read(sku)
}

// read simulates a batched linearizable read, which waits for its batch and reads each shard at a different moment.
// If a shard is slow, the desk first gets a picture without that shard, and the complete picture later.
func (h *home) read(sku allocator.SKU) {
	desk := h.desk
	batching := h.w.upTo(h.w.plan.delay)
	began := h.w.now.Add(batching)
	reports := make([]*allocator.BucketReport, h.selling)
	var slowest time.Duration
	for i, other := range h.w.homes[:h.selling] {
		if h.w.dead[other.shard] {
			continue
		}
		latency := h.w.hop()
		if h.w.lost() {
			if h.w.rand.IntN(4) > 0 {
				continue
			}
			latency += h.w.upTo(2 * pullLimit)
		}
		slowest = max(slowest, latency)
		h.w.after(batching+latency, other.name("is looked at"), func() {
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
	duration := slowest + h.w.hop()
	h.w.after(batching+min(duration, pullLimit), h.name("has looked"), func() {
		cut, missing := collect()
		desk.Picture(sku, began, cut, missing, Current(cut, h.shard, h.state.Applied()))
		h.pump()
	})
	if duration <= pullLimit {
		return
	}
	h.w.after(batching+duration, h.name("completes a slow read"), func() {
		if cut, missing := collect(); len(missing) == 0 {
			h.w.happened.lateReads++
			desk.CompletePicture(sku, began, cut, Current(cut, h.shard, h.state.Applied()))
			h.pump()
		}
	})
}

// Cut implements Levels.
func (h *home) Cut(sku allocator.SKU) (cut allocator.Cut, asOf time.Time, ok bool) {
	asOf = h.w.now
	for i := range h.selling {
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
func (h *home) SoldOut(sku allocator.SKU, units allocator.Quantity) bool {
	cut, asOf, ok := h.Cut(sku)
	return ok && h.w.now.Sub(asOf) <= MaxPictureAge && cut.Final() && cut.Units() < units
}

// tellLevels tells all shards what this one has, again and again.
func (h *home) tellLevels() {
	l := level{h.w.now, map[allocator.SKU]allocator.BucketReport{}, map[allocator.SKU]ledger.LevelMark{}}
	for _, sku := range h.w.skus {
		r := h.state.Level(sku)
		r.Rate = h.w.rates[h.shard]
		l.reports[sku], l.marks[sku] = r, h.state.LevelMark(sku)
	}
	for _, o := range h.w.homes {
		lag := h.w.hop()
		if h.w.rand.IntN(4) == 0 {
			lag += h.w.upTo(levelLag)
		}
		h.w.after(lag, h.name("has told levels"), func() {
			before := o.levels[h.shard]
			if before.at.After(l.at) {
				return
			}
			now := level{l.at, maps.Clone(l.reports), l.marks}
			o.levels[h.shard] = now
			for _, sku := range h.w.skus {
				if before.marks[sku] == l.marks[sku] { // then it is not sent
					now.reports[sku] = before.reports[sku]
					continue
				}
				o.desk.Changed(sku)
			}
			o.pump()
		})
	}
	h.w.after(time.Millisecond+h.w.upTo(levelEvery), h.name("tells levels"), h.tellLevels)
}

// between draws a quantity.
func between(low, high allocator.Quantity) func(r *rand.Rand) allocator.Quantity {
	return func(r *rand.Rand) allocator.Quantity { return low + allocator.Quantity(r.Int64N(int64(high-low+1))) }
}
