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

// queuedRequest is a proposal from outside that waits in line.
type queuedRequest struct {
	*shardrpc.Proposal
	lastResult allocator.Result // what the log said last; zero: it was not proposed yet
	queuedAt   time.Time
	needs      []waitqueue.Need // when it came
	waitSpan   *trace.Span      // nil: it is not traced
}

// waitQueues are the requests that wait for units here: a waitqueue.Desk that many may use at once. What it
// wants done a puller does.
type waitQueues struct {
	*Stock
	wake chan struct{} // there may be something to do

	// inUse is false while there is no line and no SKU is scarce, so that the usual reservation does
	// not need mu.
	inUse atomic.Bool

	// mu guards what follows. The state is read under it, nothing else is called.
	mu          sync.Mutex
	scheduler   *waitqueue.Desk
	scarce      waitqueue.Scarcity
	tracedCount int  // how many of the waiting requests are traced
	closed      bool // the term has ended
}

func newWaitQueues(s *Stock) *waitQueues {
	w := &waitQueues{Stock: s, wake: make(chan struct{}, 1)}
	w.scheduler = waitqueue.NewDesk(s.Shard, s.Anchors(), w)
	return w
}

// Level implements waitqueue.Local.
func (w *waitQueues) Level(sku allocator.SKU) (r allocator.BucketReport) {
	w.Replica.Read(func(s *ledger.State) { r = s.Level(sku) })
	return r
}

// update tells the desk some news, and wakes the puller.
func (w *waitQueues) update(change func(*waitqueue.Desk)) {
	w.mu.Lock()
	change(w.scheduler)
	w.mu.Unlock()
	select {
	case w.wake <- struct{}{}:
	default:
	}
}

// add puts a request into the lines of the SKUs that it needs, or answers that this can't be.
func (w *waitQueues) add(r *queuedRequest, a waitqueue.Arrival) {
	r.queuedAt = time.Now()
	r.needs, r.waitSpan = a.Needs, r.Span.Start("wait")
	a.Request, a.At, a.Deadline, a.WaitUntil = r, r.queuedAt, r.Deadline, r.WaitUntil
	a.Of, _ = allocator.ChoiceKey(r.Command)
	var rejection *shardrpc.Response
	w.update(func(s *waitqueue.Desk) {
		rejection = w.enqueueLocked(s, r, a)
		w.inUse.Store(true)
		if a.Of != (allocator.Key{}) && w.isKeyUsed(r.Command) { // a sibling was served a moment ago
			s.Served(a.Of)
		}
	})
	if rejection != nil {
		w.respond(r.Proposal, *rejection)
		return
	}
	w.Metrics.queuedRequests.Inc()
}

// enqueueLocked has the desk take a request in; else it gives the answer to it. l.mu is held.
func (w *waitQueues) enqueueLocked(s *waitqueue.Desk, r *queuedRequest, a waitqueue.Arrival) *shardrpc.Response {
	var rejection shardrpc.Response
	if w.closed {
		rejection = w.notApplied(shardrpc.ReasonNotLeader)
	} else if anchor, ok := s.Stranded(a.At, a.Needs); ok {
		rejection = shardrpc.Response{Outcome: shardrpc.NotApplied, Reason: shardrpc.ReasonStockUnreachable, Shard: anchor}
	} else if _, ok := s.Park(a); !ok {
		rejection = w.notApplied(shardrpc.ReasonOverloaded)
	} else {
		if r.waitSpan != nil {
			w.tracedCount++
		}
		return nil
	}
	return &rejection
}

// isKeyUsed reports whether the log has something under the key of a reservation.
func (w *waitQueues) isKeyUsed(command []byte) (known bool) {
	w.Replica.Read(func(s *ledger.State) { _, known = s.FirstOf(command) })
	return known
}

// onServed ends the waiting of all attempts of a reservation of which one has got units.
func (w *waitQueues) onServed(command []byte) {
	if key, ok := allocator.ChoiceKey(command); ok && w.inUse.Load() {
		w.update(func(s *waitqueue.Desk) { s.Served(key) })
	}
}

// onIncomingTransfer tells the lines what an encoded TransferIn brings them, and gives the requests that are to be proposed now.
func (w *waitQueues) onIncomingTransfer(command []byte) (proposals []waitqueue.Action) {
	if !w.inUse.Load() {
		return nil
	}
	cmd, err := allocator.DecodeCommand(command)
	in, ok := cmd.(*allocator.TransferIn)
	if err != nil || !ok {
		return nil
	}
	w.update(func(s *waitqueue.Desk) {
		for _, m := range in.Messages {
			if m.Kind.Units() {
				s.Arriving(m.SKU, in.From, m.Quantity)
			}
		}
		proposals = s.Proposals(time.Now())
	})
	return proposals
}

// recordDeparture notes that a request waits no longer.
func (w *waitQueues) recordDeparture(r *queuedRequest) {
	w.Metrics.recordDeparture(r.queuedAt)
	if r.waitSpan == nil {
		return
	}
	r.waitSpan.End()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.tracedCount--
}

// firstWaitSpan is the span to which a pull of a SKU is added as a step. A pull is for all who wait, so that is the wait of
// the first request that is traced; nil: none is.
func (w *waitQueues) firstWaitSpan(sku allocator.SKU) *trace.Span {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.tracedCount == 0 {
		return nil
	}
	for waiting := range w.scheduler.Requests(sku) {
		if r := waiting.(*queuedRequest); r.waitSpan != nil {
			return r.waitSpan
		}
	}
	return nil
}

// requeue puts a request back to its place, which the log found short of units once more. False: the
// term has ended.
func (w *waitQueues) requeue(id waitqueue.ID, needs []waitqueue.Need, policyUnchecked bool) (ok bool) {
	w.update(func(s *waitqueue.Desk) {
		if ok = !w.closed; ok {
			s.Short(id, needs, policyUnchecked)
		}
	})
	return ok
}

// onLevelsChanged tells that levels of other shards have changed.
func (w *waitQueues) onLevelsChanged(skus []allocator.SKU) {
	if !w.inUse.Load() {
		return
	}
	w.update(func(s *waitqueue.Desk) {
		for _, sku := range skus {
			s.Changed(sku)
		}
	})
}

// onApplied tells the desk which buckets have changed here.
func (w *waitQueues) onApplied() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.Replica.Read(func(s *ledger.State) { w.scheduler.Applied(s.LevelMark) })
}

// step asks the desk what is to be done.
func (w *waitQueues) step() ([]waitqueue.Action, time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.scheduler.Step(time.Now())
}

// checkEmpty reports whether nobody waits.
func (w *waitQueues) checkEmpty() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	empty := w.scheduler.Len() == 0
	if empty && w.scarce.Empty(time.Now()) {
		w.inUse.Store(false)
	}
	return empty
}

// close ends the lines with the term, and gives the requests that the log will not answer.
func (w *waitQueues) close() []any {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.closed = true
	return w.scheduler.Close()
}

// grant decides how much of what another shard pulls it gets; false: nothing.
func (w *waitQueues) grant(pull waitqueue.Asked) (allocator.Quantity, bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.scheduler.Give(pull)
}

// planDistribution plans the distribution of a SKU. See waitqueue.Desk.Distribute.
func (w *waitQueues) planDistribution(sku allocator.SKU, reports allocator.Cut, now allocator.Millis, maxNewBuckets int) waitqueue.Distribution {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.scheduler.Distribute(sku, reports, now, maxNewBuckets)
}

// queueLenDuring counts who waits for a SKU, and looks at something meanwhile: nobody joins or leaves the
// line until look returns.
func (w *waitQueues) queueLenDuring(sku allocator.SKU, read func()) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	read()
	return w.scheduler.Waiting(sku)
}

// hasClaim reports whether a waiting request has a claim on the units of a SKU. See waitqueue.Desk.Claimed.
func (w *waitQueues) hasClaim(sku allocator.SKU) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.scheduler.Claimed(sku)
}

// latestWaitUntil is until when somebody waits in line for units of a SKU to come back; zero: nobody does.
func (w *waitQueues) latestWaitUntil(sku allocator.SKU) time.Time {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.scheduler.LastWait(sku)
}

// markScarce remembers that somebody was refused a SKU: for a while requests for it are looked at
// before the log.
func (w *waitQueues) markScarce(sku allocator.SKU) {
	w.Levels.Want(sku)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.scarce.Add(sku, time.Now())
	w.inUse.Store(true)
}

// queuedOrScarce reports whether anybody waits for a SKU of a reservation, and whether one was refused
// lately.
func (w *waitQueues) queuedOrScarce(preview *ledger.Preview) (hasQueue, scarce bool) {
	if !w.inUse.Load() {
		return false, false
	}
	now := time.Now()
	w.mu.Lock()
	defer w.mu.Unlock()
	for sku := range preview.SKUs() {
		hasQueue = hasQueue || w.scheduler.Lined(sku)
		scarce = scarce || w.scarce.Has(sku, now)
	}
	return hasQueue, scarce
}
