package leader

import (
	"context"
	"slices"
	"time"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/raftfsm"
	"stockade/shard/leader/waitqueue"
	"stockade/shard/shardrpc"
)

const (
	// slowReadTimeout is how long a read of other shards may delay a decision that does not need all of them.
	slowReadTimeout = 250 * time.Millisecond

	// pullTimeout bounds one pull. If it is applied later the units arrive all the same, and the
	// next look finds them.
	pullTimeout = 500 * time.Millisecond
)

// puller does what the lines of a shard want done, on one goroutine: it proposes requests whose units
// are here, pulls units for others, and refuses those for which there are none. What arriving gives does
// not wait for it.
type puller struct {
	*Stock
	queues    *waitQueues
	demand    *demandTracker
	existence *existenceChecker
}

// run works until ctx ends. Then it answers whoever is left.
func (pl *puller) run(ctx context.Context) {
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	var applied <-chan struct{}
	for {
		// Take the channel before reading the state and keep it until it is closed, or a change in
		// between is missed.
		if applied == nil {
			applied = pl.Replica.Applied()
		}
		actions, next := pl.queues.step()
		for _, a := range actions {
			pl.execute(a)
		}
		if pl.queues.checkEmpty() {
			applied = nil
		}
		timer.Reset(timerDuration(next))
		select {
		case <-ctx.Done():
			pl.rejectRemaining()
			return
		case <-applied:
			applied = pl.Replica.Applied()
			pl.queues.onApplied()
		case <-pl.queues.wake:
		case <-timer.C:
		}
	}
}

func timerDuration(next time.Time) time.Duration {
	if next.IsZero() {
		return time.Hour // until something happens
	}
	return time.Until(next)
}

// rejectRemaining answers everybody when the term is over: the next leader can pull. Those whose command is in
// the log are answered by it, because it may be applied yet.
func (pl *puller) rejectRemaining() {
	for _, r := range pl.queues.close() {
		pl.respondQueued(r.(*queuedRequest), pl.notApplied(shardrpc.ReasonNotLeader))
	}
}

// execute carries out one action.
func (pl *puller) execute(a waitqueue.Action) {
	r, _ := a.Request.(*queuedRequest)
	switch a.Kind {
	case waitqueue.Propose:
		if pl.checkConnected(a.ID, r) {
			pl.Replica.Submit(pl.logItem(a.ID, r))
		}
	case waitqueue.Refuse:
		pl.rejectOrRecheck(r, a)
	case waitqueue.Late:
		if len(a.Missing) > 0 { // a shard kept it from a verdict
			pl.respondQueued(r, shardrpc.Response{Outcome: shardrpc.NotApplied, Reason: shardrpc.ReasonStockUnreachable, Shard: a.Missing[0]})
			return
		}
		pl.respondQueued(r, pl.notApplied(shardrpc.ReasonDeadline))
	case waitqueue.Shed:
		pl.respondQueued(r, pl.notApplied(shardrpc.ReasonOverloaded))
	case waitqueue.Look:
		pl.refreshView(a.SKU)
	case waitqueue.Pull:
		pl.pull(a)
	case waitqueue.Unsound:
		pl.Metrics.badViews.Inc()
	}
}

// logItem is for a request whose units are here.
func (pl *puller) logItem(id waitqueue.ID, r *queuedRequest) *raftfsm.Item {
	return newLogItem(r.Span, r.Command, r.Deadline, func(c raftfsm.Completion) { pl.onLogResult(id, r, pl.responseFor(r.Command, c)) })
}

// itemsServedByTransfer tells the lines what an encoded TransferIn brings them, and gives the requests that can be served with it.
func (pl *puller) itemsServedByTransfer(command []byte) (served []*raftfsm.Item) {
	for _, a := range pl.queues.onIncomingTransfer(command) {
		if r := a.Request.(*queuedRequest); pl.checkConnected(a.ID, r) {
			served = append(served, pl.logItem(a.ID, r))
		}
	}
	return served
}

// checkConnected reports whether somebody can hear that a request is served. Else it leaves the line, so that those behind it get the units.
func (pl *puller) checkConnected(id waitqueue.ID, r *queuedRequest) bool {
	if r.Unheard == nil || !r.Unheard() {
		return true
	}
	pl.onLogResult(id, r, pl.notApplied(shardrpc.ReasonDeadline))
	return false
}

// respondQueued answers a request that waited.
func (pl *puller) respondQueued(r *queuedRequest, resp shardrpc.Response) {
	pl.queues.recordDeparture(r)
	pl.respond(r.Proposal, resp)
}

// onLogResult answers a request as the log has decided it. If the log found too few units after all, the request
// waits again.
func (pl *puller) onLogResult(id waitqueue.ID, r *queuedRequest, resp shardrpc.Response) {
	if resp.Outcome == shardrpc.Applied && allocator.ResultHasShortages(resp.Result) && allocator.DecodeResult(resp.Result, &r.lastResult) == nil {
		needs, policyUnchecked := waitqueue.Needs(r.Command, &r.lastResult)
		if pl.queues.requeue(id, needs, policyUnchecked) {
			return
		}
		resp = pl.notApplied(shardrpc.ReasonNotLeader) // nothing was taken, and the next leader can pull
	}
	pl.queues.update(func(s *waitqueue.Desk) { s.Done(id) })
	pl.respondQueued(r, resp)
}

// rejectOrRecheck answers a request for which there are too few units in all shards. If the log has something
// else to say to it by now, such as the first answer to its key, it gets that instead.
func (pl *puller) rejectOrRecheck(r *queuedRequest, a waitqueue.Action) {
	preview := previewPool.Get().(*ledger.Preview)
	defer previewPool.Put(preview)
	var outcome ledger.Outlook
	isReserve, now := preview.Read(r.Command), pl.Replica.Now()
	if isReserve {
		pl.Replica.Read(func(s *ledger.State) { outcome = preview.Reserve(s, now) })
	}
	if waitqueue.OnlyShort(outcome, isReserve) {
		pl.rejectForShortage(r, a)
		return
	}
	command := r.Command
	if k := allocator.CommandKind(command); !isReserve && k != allocator.KindWait && k != allocator.KindTurn {
		// The log keeps such a refusal, with what there is in all shards.
		command = allocator.Left{SKU: a.SKU, Units: a.Units}.AppendTo(slices.Clip(command))
	}
	pl.submit(r.Span, command, r.Deadline, func(c raftfsm.Completion) { pl.onRecheckResult(r, a, pl.responseFor(command, c)) })
}

// onRecheckResult takes the log's last word on a request that is to be refused. When it is short of the same
// SKU, the refusal stands; when it is short of another by now, it waits anew.
func (pl *puller) onRecheckResult(r *queuedRequest, a waitqueue.Action, resp shardrpc.Response) {
	if resp.Outcome != shardrpc.Applied || allocator.DecodeResult(resp.Result, &r.lastResult) != nil {
		pl.respondQueued(r, resp)
		return
	}
	if !allocator.ResultHasShortages(resp.Result) {
		if r.lastResult.Code == allocator.CodeInsufficientStock { // a change
			pl.Stock.rejectOutOfStock(r.needs, r.lastResult, r.Deadline, func(resp shardrpc.Response) { pl.respondQueued(r, resp) })
		} else {
			pl.respondQueued(r, resp)
		}
		return
	}
	if slices.ContainsFunc(r.lastResult.Shortages, func(s allocator.Shortage) bool { return s.SKU == a.SKU }) {
		pl.rejectForShortage(r, a)
		return
	}
	pl.queues.recordDeparture(r)
	pl.enqueueAfterShortage(r.Proposal, resp.Result)
}

// rejectForShortage answers a request that there are too few units for it.
func (pl *puller) rejectForShortage(r *queuedRequest, a waitqueue.Action) {
	pl.Metrics.rejections.Inc()
	pl.queues.markScarce(a.SKU)
	pl.Stock.rejectOutOfStock(r.needs, pl.shortageResult(r, a), r.Deadline, func(resp shardrpc.Response) { pl.respondQueued(r, resp) })
}

// shortageResult is the answer of the whole cluster where the shard alone could only say that it is short.
func (pl *puller) shortageResult(r *queuedRequest, a waitqueue.Action) allocator.Result {
	res := r.lastResult
	if res.Code == allocator.CodeOK { // it was never proposed
		res.Code = allocator.CodeInsufficientStock
		res.At = pl.Replica.Now()
	}
	if a.Unknown && (res.Code == allocator.CodeSKUUnknown || res.Code == allocator.CodeInsufficientStock) {
		res.Code = allocator.CodeSKUNotFound
	} else if res.Code == allocator.CodeSKUUnknown {
		res.Code = allocator.CodeInsufficientStock
	}
	res.SKU, res.Requested, res.Available = a.SKU, a.Quantity, a.Units
	res.Shortages = nil
	return res
}

// refreshView reports the stock of a SKU in all shards to the desk. If this shard has no bucket of the SKU, look first asks
// the anchor whether the SKU exists.
func (pl *puller) refreshView(sku allocator.SKU) {
	known := false
	pl.Replica.Read(func(s *ledger.State) { known = s.Knows(sku) })
	if known {
		pl.readAllShards(sku)
		return
	}
	pl.existence.check(sku, time.Now().Add(slowReadTimeout), func(e existenceResult) {
		anchor := allocator.Anchor(sku, pl.Anchors())
		switch e {
		case skuExists, existenceTimedOut: // A read of all shards also works if the anchor is slow.
			pl.readAllShards(sku)
		case skuAbsent:
			anchorOnly := allocator.Cut{{Shard: anchor, Shards: pl.Selling()}}
			pl.queues.update(func(s *waitqueue.Desk) { s.Picture(sku, time.Now(), anchorOnly, nil, true) })
		default:
			pl.queues.update(func(s *waitqueue.Desk) { s.Picture(sku, time.Now(), nil, []allocator.ShardID{anchor}, false) })
		}
	})
}

// readAllShards reports the stock of a SKU to the desk, from the level table if its entry is recent, and otherwise from
// a linearizable read. Both sources can justify a rejection.
func (pl *puller) readAllShards(sku allocator.SKU) {
	if pl.demand.sellsQuickly(sku) || !pl.queues.latestWaitUntil(sku).IsZero() {
		pl.Levels.Keep(sku) // The SKU sells quickly, or a request waits for stock to return.
	}
	if cut, asOf, ok := pl.Levels.Cut(sku); ok && time.Since(asOf) <= waitqueue.UsefulPictureAge {
		canReject := pl.isCaughtUp(cut)
		pl.queues.update(func(s *waitqueue.Desk) { s.Picture(sku, asOf, cut, nil, canReject) })
		return
	}
	queued := pl.Reader.read(readRequest{
		sku:    sku,
		strong: true,
		done: func(asOf time.Time, stock shardrpc.Gathered) {
			canReject := pl.isCaughtUp(stock.Cut)
			pl.queues.update(func(s *waitqueue.Desk) { s.Picture(sku, asOf, stock.Cut, stock.Missing, canReject) })
		},
		doneLate: func(asOf time.Time, stock shardrpc.Gathered) {
			canReject := pl.isCaughtUp(stock.Cut)
			pl.queues.update(func(s *waitqueue.Desk) { s.CompletePicture(sku, asOf, stock.Cut, canReject) })
		},
	})
	if !queued { // The desk tries again after a pause.
		pl.queues.update(func(s *waitqueue.Desk) { s.Picture(sku, time.Now(), nil, nil, false) })
	}
}

// isCaughtUp reports whether this replica has applied everything that its shard's report in cut includes. If not,
// another node leads the shard and may have served a key that looks unused here, so this replica must not reject.
func (pl *puller) isCaughtUp(cut allocator.Cut) bool {
	var applied uint64
	pl.Replica.Read(func(s *ledger.State) { applied = s.Applied() })
	return waitqueue.Current(cut, pl.Shard, applied)
}

// pull asks a shard for the missing units. That shard decides how many more it adds.
func (pl *puller) pull(a waitqueue.Action) {
	began := time.Now()
	out := allocator.TransferOut{SKU: a.SKU, To: pl.Shard, Quantity: min(a.Quantity, allocator.MaxQuantity), Open: a.Open}
	span := pl.queues.firstWaitSpan(a.SKU).Start("pull")
	pl.Cluster.Propose(&shardrpc.Proposal{
		Shard:    a.Giver,
		Command:  out.AppendTo(nil),
		Deadline: began.Add(pullTimeout),
		Final:    true,
		Once:     true, // a retry would move more units than needed
		Claims:   encodeClaims(a),
		Span:     span,
		Done: func(r shardrpc.Response) {
			span.End()
			pl.Metrics.pullDuration.Observe(time.Since(began).Seconds())
			pl.queues.update(func(s *waitqueue.Desk) {
				if r.Outcome != shardrpc.Applied {
					s.Unanswered(time.Now(), a.Giver)
				}
				s.Granted(time.Now(), a.SKU, a.Giver, grantedUnits(r))
			})
		},
	})
}

// All claims of a desk fit into a pull.
const _ = uint(shardrpc.MaxClaims - waitqueue.MaxClaims)

// encodeClaims is what a pull is for, as other nodes read it. One for a bucket alone has an empty claim,
// which marks it as a pull.
func encodeClaims(a waitqueue.Action) []shardrpc.Claim {
	claims := make([]shardrpc.Claim, max(len(a.Claims), 1))
	for i, c := range a.Claims {
		claims[i] = shardrpc.Claim(c)
	}
	return claims
}

// grantedUnits is how many units an answered pull sent. An unknown outcome counts as none: if it was
// applied, the units arrive all the same, and the next look finds them.
func grantedUnits(r shardrpc.Response) allocator.Quantity {
	var res allocator.Result
	if r.Outcome != shardrpc.Applied || allocator.DecodeResult(r.Result, &res) != nil {
		return 0
	}
	return res.Granted
}
