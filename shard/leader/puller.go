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
	// askTimeout is how long a read of other shards may delay a decision that does not need all of them.
	askTimeout = 250 * time.Millisecond

	// pullTimeout bounds one pull. If it is applied later the units arrive all the same, and the
	// next look finds them.
	pullTimeout = 500 * time.Millisecond
)

// puller does what the lines of a shard want done, on one goroutine: it proposes requests whose units
// are here, pulls units for others, and refuses those for which there are none. What arriving gives does
// not wait for it.
type puller struct {
	*Stock
	lines   *lines
	demand  *demand
	anchors *anchors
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
		actions, next := pl.lines.step()
		for _, a := range actions {
			pl.do(a)
		}
		if pl.lines.empty() {
			applied = nil
		}
		timer.Reset(untilNext(next))
		select {
		case <-ctx.Done():
			pl.end()
			return
		case <-applied:
			applied = pl.Replica.Applied()
			pl.lines.applied()
		case <-pl.lines.wake:
		case <-timer.C:
		}
	}
}

func untilNext(next time.Time) time.Duration {
	if next.IsZero() {
		return time.Hour // until something happens
	}
	return time.Until(next)
}

// end answers everybody when the term is over: the next leader can pull. Those whose command is in
// the log are answered by it, because it may be applied yet.
func (pl *puller) end() {
	for _, r := range pl.lines.close() {
		pl.leave(r.(*request), pl.notApplied(shardrpc.ReasonNotLeader))
	}
}

// do carries out one action.
func (pl *puller) do(a waitqueue.Action) {
	r, _ := a.Request.(*request)
	switch a.Kind {
	case waitqueue.Propose:
		if pl.heard(a.ID, r) {
			pl.Replica.Submit(pl.proposal(a.ID, r))
		}
	case waitqueue.Refuse:
		pl.refuse(r, a)
	case waitqueue.Late:
		if len(a.Missing) > 0 { // a shard kept it from a verdict
			pl.leave(r, shardrpc.Response{Outcome: shardrpc.NotApplied, Reason: shardrpc.ReasonStockUnreachable, Shard: a.Missing[0]})
			return
		}
		pl.leave(r, pl.notApplied(shardrpc.ReasonDeadline))
	case waitqueue.Shed:
		pl.leave(r, pl.notApplied(shardrpc.ReasonOverloaded))
	case waitqueue.Look:
		pl.look(a.SKU)
	case waitqueue.Pull:
		pl.pull(a)
	case waitqueue.Unsound:
		pl.Metrics.falseRefusals.Inc()
	}
}

// proposal is for a request whose units are here.
func (pl *puller) proposal(id waitqueue.ID, r *request) *raftfsm.Item {
	return item(r.Span, r.Command, r.Deadline, func(c raftfsm.Completion) { pl.decided(id, r, pl.response(r.Command, c)) })
}

// arriving tells the lines what an encoded TransferIn brings them, and gives the requests that can be served with it.
func (pl *puller) arriving(command []byte) (served []*raftfsm.Item) {
	for _, a := range pl.lines.arriving(command) {
		if r := a.Request.(*request); pl.heard(a.ID, r) {
			served = append(served, pl.proposal(a.ID, r))
		}
	}
	return served
}

// heard reports whether somebody can hear that a request is served. Else it leaves the line, so that those behind it get the units.
func (pl *puller) heard(id waitqueue.ID, r *request) bool {
	if r.Unheard == nil || !r.Unheard() {
		return true
	}
	pl.decided(id, r, pl.notApplied(shardrpc.ReasonDeadline))
	return false
}

// leave answers a request that waited.
func (pl *puller) leave(r *request, resp shardrpc.Response) {
	pl.lines.left(r)
	pl.answer(r.Proposal, resp)
}

// decided answers a request as the log has decided it. If the log found too few units after all, the request
// waits again.
func (pl *puller) decided(id waitqueue.ID, r *request, resp shardrpc.Response) {
	if resp.Outcome == shardrpc.Applied && allocator.ResultHasShortages(resp.Result) && allocator.DecodeResult(resp.Result, &r.refusal) == nil {
		needs, blind := waitqueue.Needs(r.Command, &r.refusal)
		if pl.lines.short(id, needs, blind) {
			return
		}
		resp = pl.notApplied(shardrpc.ReasonNotLeader) // nothing was taken, and the next leader can pull
	}
	pl.lines.tell(func(d *waitqueue.Desk) { d.Done(id) })
	pl.leave(r, resp)
}

// refuse answers a request for which there are too few units in all shards. If the log has something
// else to say to it by now, such as the first answer to its key, it gets that instead.
func (pl *puller) refuse(r *request, a waitqueue.Action) {
	preview := previews.Get().(*ledger.Preview)
	defer previews.Put(preview)
	var outlook ledger.Outlook
	reserve, now := preview.Read(r.Command), pl.Replica.Now()
	if reserve {
		pl.Replica.Read(func(s *ledger.State) { outlook = preview.Reserve(s, now) })
	}
	if waitqueue.OnlyShort(outlook, reserve) {
		pl.refused(r, a)
		return
	}
	command := r.Command
	if k := allocator.CommandKind(command); !reserve && k != allocator.KindWait && k != allocator.KindTurn {
		// The log keeps such a refusal, with what there is in all shards.
		command = allocator.Left{SKU: a.SKU, Units: a.Units}.AppendTo(slices.Clip(command))
	}
	pl.commit(r.Span, command, r.Deadline, func(c raftfsm.Completion) { pl.refusalChecked(r, a, pl.response(command, c)) })
}

// refusalChecked takes the log's last word on a request that is to be refused. When it is short of the same
// SKU, the refusal stands; when it is short of another by now, it waits anew.
func (pl *puller) refusalChecked(r *request, a waitqueue.Action, resp shardrpc.Response) {
	if resp.Outcome != shardrpc.Applied || allocator.DecodeResult(resp.Result, &r.refusal) != nil {
		pl.leave(r, resp)
		return
	}
	if !allocator.ResultHasShortages(resp.Result) {
		if r.refusal.Code == allocator.CodeInsufficientStock { // a change
			pl.Stock.refuse(r.needs, r.refusal, r.Deadline, func(resp shardrpc.Response) { pl.leave(r, resp) })
		} else {
			pl.leave(r, resp)
		}
		return
	}
	if slices.ContainsFunc(r.refusal.Shortages, func(s allocator.Shortage) bool { return s.SKU == a.SKU }) {
		pl.refused(r, a)
		return
	}
	pl.lines.left(r)
	pl.park(r.Proposal, resp.Result)
}

// refused answers a request that there are too few units for it.
func (pl *puller) refused(r *request, a waitqueue.Action) {
	pl.Metrics.refused.Inc()
	pl.lines.markScarce(a.SKU)
	pl.Stock.refuse(r.needs, pl.refusal(r, a), r.Deadline, func(resp shardrpc.Response) { pl.leave(r, resp) })
}

// refusal is the answer of the whole cluster where the shard alone could only say that it is short.
func (pl *puller) refusal(r *request, a waitqueue.Action) allocator.Result {
	res := r.refusal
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

// look reports the stock of a SKU in all shards to the desk. If this shard has no bucket of the SKU, look first asks
// the anchor whether the SKU exists.
func (pl *puller) look(sku allocator.SKU) {
	known := false
	pl.Replica.Read(func(s *ledger.State) { known = s.Knows(sku) })
	if known {
		pl.lookAround(sku)
		return
	}
	pl.anchors.ask(sku, time.Now().Add(askTimeout), func(e existence) {
		anchor := allocator.Anchor(sku, pl.Anchors())
		switch e {
		case exists, unanswered: // A read of all shards also works if the anchor is slow.
			pl.lookAround(sku)
		case absent:
			nowhere := allocator.Cut{{Shard: anchor, Shards: pl.Selling()}}
			pl.lines.tell(func(d *waitqueue.Desk) { d.Picture(sku, time.Now(), nowhere, nil, true) })
		default:
			pl.lines.tell(func(d *waitqueue.Desk) { d.Picture(sku, time.Now(), nil, []allocator.ShardID{anchor}, false) })
		}
	})
}

// lookAround reports the stock of a SKU to the desk, from the level table if its entry is recent, and otherwise from
// a linearizable read. Both sources can justify a rejection.
func (pl *puller) lookAround(sku allocator.SKU) {
	if pl.demand.sellsQuickly(sku) || !pl.lines.lastWait(sku).IsZero() {
		pl.Levels.Keep(sku) // The SKU sells quickly, or a request waits for stock to return.
	}
	if cut, asOf, ok := pl.Levels.Cut(sku); ok && time.Since(asOf) <= waitqueue.UsefulPictureAge {
		final := pl.upToDate(cut)
		pl.lines.tell(func(d *waitqueue.Desk) { d.Picture(sku, asOf, cut, nil, final) })
		return
	}
	queued := pl.Reader.read(readRequest{
		sku:    sku,
		strong: true,
		done: func(asOf time.Time, stock shardrpc.Gathered) {
			final := pl.upToDate(stock.Cut)
			pl.lines.tell(func(d *waitqueue.Desk) { d.Picture(sku, asOf, stock.Cut, stock.Missing, final) })
		},
		doneLate: func(asOf time.Time, stock shardrpc.Gathered) {
			final := pl.upToDate(stock.Cut)
			pl.lines.tell(func(d *waitqueue.Desk) { d.CompletePicture(sku, asOf, stock.Cut, final) })
		},
	})
	if !queued { // The desk tries again after a pause.
		pl.lines.tell(func(d *waitqueue.Desk) { d.Picture(sku, time.Now(), nil, nil, false) })
	}
}

// upToDate reports whether this replica has applied everything that its shard's report in cut includes. If not,
// another node leads the shard and may have served a key that looks unused here, so this replica must not reject.
func (pl *puller) upToDate(cut allocator.Cut) bool {
	var applied uint64
	pl.Replica.Read(func(s *ledger.State) { applied = s.Applied() })
	return waitqueue.Current(cut, pl.Shard, applied)
}

// pull asks a shard for the missing units. That shard decides how many more it adds.
func (pl *puller) pull(a waitqueue.Action) {
	began := time.Now()
	out := allocator.TransferOut{SKU: a.SKU, To: pl.Shard, Quantity: min(a.Quantity, allocator.MaxQuantity), Open: a.Open}
	span := pl.lines.traced(a.SKU).Start("pull")
	pl.Cluster.Propose(&shardrpc.Proposal{
		Shard:    a.Giver,
		Command:  out.AppendTo(nil),
		Deadline: began.Add(pullTimeout),
		Final:    true,
		Once:     true, // a retry would move more units than needed
		Claims:   claimsOf(a),
		Span:     span,
		Done: func(r shardrpc.Response) {
			span.End()
			pl.Metrics.pulls.Observe(time.Since(began).Seconds())
			pl.lines.tell(func(d *waitqueue.Desk) {
				if r.Outcome != shardrpc.Applied {
					d.Unanswered(time.Now(), a.Giver)
				}
				d.Granted(time.Now(), a.SKU, a.Giver, granted(r))
			})
		},
	})
}

// All claims of a desk fit into a pull.
const _ = uint(shardrpc.MaxClaims - waitqueue.MaxClaims)

// claimsOf is what a pull is for, as other nodes read it. One for a bucket alone has an empty claim,
// which marks it as a pull.
func claimsOf(a waitqueue.Action) []shardrpc.Claim {
	claims := make([]shardrpc.Claim, max(len(a.Claims), 1))
	for i, c := range a.Claims {
		claims[i] = shardrpc.Claim(c)
	}
	return claims
}

// granted is how many units an answered pull sent. An unknown outcome counts as none: if it was
// applied, the units arrive all the same, and the next look finds them.
func granted(r shardrpc.Response) allocator.Quantity {
	var res allocator.Result
	if r.Outcome != shardrpc.Applied || allocator.DecodeResult(r.Result, &res) != nil {
		return 0
	}
	return res.Granted
}
