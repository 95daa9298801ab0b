package leader

import (
	"sync"
	"sync/atomic"
	"time"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/internal/trace"
	"stockade/shard/leader/waitqueue"
	"stockade/shard/shardrpc"
)

// request is a proposal from outside that waits in line.
type request struct {
	*shardrpc.Proposal
	refusal allocator.Result // what the log said last; zero: it was not proposed yet
	since   time.Time
	needs   []waitqueue.Need // when it came
	waits   *trace.Span      // nil: it is not traced
}

// lines are the requests that wait for units here: a waitqueue.Desk that many may use at once. What it
// wants done a puller does.
type lines struct {
	*Stock
	wake chan struct{} // there may be something to do

	// busy is false while there is no line and no SKU is scarce, so that the usual reservation does
	// not need mu.
	busy atomic.Bool

	// mu guards what follows. The state is read under it, nothing else is called.
	mu      sync.Mutex
	desk    *waitqueue.Desk
	scarce  waitqueue.Scarcity
	sampled int  // how many of the waiting requests are traced
	over    bool // the term has ended
}

func newLines(s *Stock) *lines {
	l := &lines{Stock: s, wake: make(chan struct{}, 1)}
	l.desk = waitqueue.NewDesk(s.Shard, s.Anchors(), l)
	return l
}

// Level implements waitqueue.Local.
func (l *lines) Level(sku allocator.SKU) (r allocator.BucketReport) {
	l.Replica.Read(func(s *ledger.State) { r = s.Level(sku) })
	return r
}

// tell tells the desk some news, and wakes the puller.
func (l *lines) tell(news func(*waitqueue.Desk)) {
	l.mu.Lock()
	news(l.desk)
	l.mu.Unlock()
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

// add puts a request into the lines of the SKUs that it needs, or answers that this can't be.
func (l *lines) add(r *request, a waitqueue.Arrival) {
	r.since = time.Now()
	r.needs, r.waits = a.Needs, r.Span.Start("wait")
	a.Request, a.At, a.Deadline, a.WaitUntil = r, r.since, r.Deadline, r.WaitUntil
	a.Of, _ = allocator.ChoiceKey(r.Command)
	var refusal *shardrpc.Response
	l.tell(func(d *waitqueue.Desk) {
		refusal = l.park(d, r, a)
		l.busy.Store(true)
		if a.Of != (allocator.Key{}) && l.knows(r.Command) { // a sibling was served a moment ago
			d.Served(a.Of)
		}
	})
	if refusal != nil {
		l.answer(r.Proposal, *refusal)
		return
	}
	l.Metrics.parked.Inc()
}

// park has the desk take a request in; else it gives the answer to it. l.mu is held.
func (l *lines) park(d *waitqueue.Desk, r *request, a waitqueue.Arrival) *shardrpc.Response {
	var no shardrpc.Response
	if l.over {
		no = l.notApplied(shardrpc.ReasonNotLeader)
	} else if anchor, ok := d.Stranded(a.At, a.Needs); ok {
		no = shardrpc.Response{Outcome: shardrpc.NotApplied, Reason: shardrpc.ReasonStockUnreachable, Shard: anchor}
	} else if _, ok := d.Park(a); !ok {
		no = l.notApplied(shardrpc.ReasonOverloaded)
	} else {
		if r.waits != nil {
			l.sampled++
		}
		return nil
	}
	return &no
}

// knows reports whether the log has something under the key of a reservation.
func (l *lines) knows(command []byte) (known bool) {
	l.Replica.Read(func(s *ledger.State) { _, known = s.FirstOf(command) })
	return known
}

// served ends the waiting of all attempts of a reservation of which one has got units.
func (l *lines) served(command []byte) {
	if key, ok := allocator.ChoiceKey(command); ok && l.busy.Load() {
		l.tell(func(d *waitqueue.Desk) { d.Served(key) })
	}
}

// arriving tells the lines what an encoded TransferIn brings them, and gives the requests that are to be proposed now.
func (l *lines) arriving(command []byte) (proposals []waitqueue.Action) {
	if !l.busy.Load() {
		return nil
	}
	cmd, err := allocator.DecodeCommand(command)
	in, ok := cmd.(*allocator.TransferIn)
	if err != nil || !ok {
		return nil
	}
	l.tell(func(d *waitqueue.Desk) {
		for _, m := range in.Messages {
			if m.Kind.Units() {
				d.Arriving(m.SKU, in.From, m.Quantity)
			}
		}
		proposals = d.Proposals(time.Now())
	})
	return proposals
}

// left notes that a request waits no longer.
func (l *lines) left(r *request) {
	l.Metrics.left(r.since)
	if r.waits == nil {
		return
	}
	r.waits.End()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.sampled--
}

// traced is the span to which a pull of a SKU is added as a step. A pull is for all who wait, so that is the wait of
// the first request that is traced; nil: none is.
func (l *lines) traced(sku allocator.SKU) *trace.Span {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.sampled == 0 {
		return nil
	}
	for waiting := range l.desk.Requests(sku) {
		if r := waiting.(*request); r.waits != nil {
			return r.waits
		}
	}
	return nil
}

// short puts a request back to its place, which the log found short of units once more. False: the
// term has ended.
func (l *lines) short(id waitqueue.ID, needs []waitqueue.Need, blind bool) (ok bool) {
	l.tell(func(d *waitqueue.Desk) {
		if ok = !l.over; ok {
			d.Short(id, needs, blind)
		}
	})
	return ok
}

// levelsChanged tells that levels of other shards have changed.
func (l *lines) levelsChanged(skus []allocator.SKU) {
	if !l.busy.Load() {
		return
	}
	l.tell(func(d *waitqueue.Desk) {
		for _, sku := range skus {
			d.Changed(sku)
		}
	})
}

// applied tells the desk which buckets have changed here.
func (l *lines) applied() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.Replica.Read(func(s *ledger.State) { l.desk.Applied(s.LevelMark) })
}

// step asks the desk what is to be done.
func (l *lines) step() ([]waitqueue.Action, time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.desk.Step(time.Now())
}

// empty reports whether nobody waits.
func (l *lines) empty() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	empty := l.desk.Len() == 0
	if empty && l.scarce.Empty(time.Now()) {
		l.busy.Store(false)
	}
	return empty
}

// close ends the lines with the term, and gives the requests that the log will not answer.
func (l *lines) close() []any {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.over = true
	return l.desk.Close()
}

// grant decides how much of what another shard pulls it gets; false: nothing.
func (l *lines) grant(ask waitqueue.Asked) (allocator.Quantity, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.desk.Give(ask)
}

// distribute plans the distribution of a SKU. See waitqueue.Desk.Distribute.
func (l *lines) distribute(sku allocator.SKU, reports allocator.Cut, now allocator.Millis, maxNewBuckets int) waitqueue.Distribution {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.desk.Distribute(sku, reports, now, maxNewBuckets)
}

// waiting counts who waits for a SKU, and looks at something meanwhile: nobody joins or leaves the
// line until look returns.
func (l *lines) waiting(sku allocator.SKU, look func()) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	look()
	return l.desk.Waiting(sku)
}

// claimed reports whether a waiting request has a claim on the units of a SKU. See waitqueue.Desk.Claimed.
func (l *lines) claimed(sku allocator.SKU) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.desk.Claimed(sku)
}

// lastWait is until when somebody waits in line for units of a SKU to come back; zero: nobody does.
func (l *lines) lastWait(sku allocator.SKU) time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.desk.LastWait(sku)
}

// markScarce remembers that somebody was refused a SKU: for a while requests for it are looked at
// before the log.
func (l *lines) markScarce(sku allocator.SKU) {
	l.Levels.Want(sku)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.scarce.Add(sku, time.Now())
	l.busy.Store(true)
}

// watched reports whether anybody waits for a SKU of a reservation, and whether one was refused
// lately.
func (l *lines) watched(preview *ledger.Preview) (lined, scarce bool) {
	if !l.busy.Load() {
		return false, false
	}
	now := time.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	for sku := range preview.SKUs() {
		lined = lined || l.desk.Lined(sku)
		scarce = scarce || l.scarce.Has(sku, now)
	}
	return lined, scarce
}
