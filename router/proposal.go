package router

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"stockade/allocator"
	"stockade/internal/trace"
	"stockade/shard/shardrpc"
)

// proposal is a request for a shard, from its encoding to its answer.
type proposal struct {
	shardrpc.Proposal
	wait time.Duration    // how long it may wait for units
	cart bool             // a reservation that was asked for with lines
	want []allocator.Line // of a reservation that any shard may decide: levels of these choose the next one's shard

	choice *choice                // what its lines leave open; nil: nothing
	may    func(sku string) error // see WithParts; nil: everything

	r      *core
	places places                        // given back with the answer
	done   func(allocator.Result, error) // called by whoever sets over
	over   atomic.Bool                   // it has its answer, or its client has left
}

// Pending is a request that waits for its shard. The zero value is a request that has ended already.
type Pending struct{ proposal *proposal }

// Abandon ends the request at once with an unknown outcome, because its client has left. No further attempt is made,
// because the client may learn the outcome otherwise. Abandon does nothing if the request has ended.
func (pending Pending) Abandon() {
	if p := pending.proposal; p != nil && p.over.CompareAndSwap(false, true) {
		p.end(allocator.Result{}, &UnknownOutcome{Shard: p.Shard, Reason: shardrpc.ReasonDeadline})
	}
}

// AbandonIfCanceled calls Abandon if ctx was canceled. At its deadline a request ends by itself, with a better reason.
func (pending Pending) AbandonIfCanceled(ctx context.Context) {
	if errors.Is(ctx.Err(), context.Canceled) {
		pending.Abandon()
	}
}

// commandRoom fits most commands.
const commandRoom = 256

func encode(command allocator.Command) []byte {
	return command.AppendTo(make([]byte, 0, commandRoom))
}

// newProposal makes one for a command.
func newProposal(shard allocator.ShardID, command allocator.Command) *proposal {
	return &proposal{Proposal: shardrpc.Proposal{Shard: shard, Command: encode(command)}}
}

// ask admits a proposal and sends it. done is called exactly once, on any goroutine, possibly before ask
// returns; it must not block. The deadline of ctx is the proposal's. If ctx is canceled later, the caller must
// abandon the request.
func (r *core) ask(ctx context.Context, of rank, p *proposal, done func(allocator.Result, error)) Pending {
	p.places.add(p.wait)
	if err := r.enter(ctx, of, p.places); err != nil {
		done(allocator.Result{}, err)
		return Pending{}
	}
	p.prepare(ctx, r, done)
	r.dispatch.Propose(&p.Proposal)
	return Pending{p}
}

// askAndWait admits a proposal, sends it and waits for its result. It returns an unknown outcome at once if ctx is
// canceled.
func (r *core) askAndWait(ctx context.Context, of rank, p *proposal) (allocator.Result, error) {
	ended := make(chan Outcome, 1)
	pending := r.ask(ctx, of, p, func(res allocator.Result, err error) { ended <- Outcome{res, err} })
	stop := context.AfterFunc(ctx, func() { pending.AbandonIfCanceled(ctx) })
	defer stop()
	outcome := <-ended
	return outcome.Result, outcome.Err
}

// prepare completes a proposal, which must be sent then.
func (p *proposal) prepare(ctx context.Context, r *core, done func(allocator.Result, error)) {
	p.r, p.done = r, done
	p.may, _ = ctx.Value(partsKey{}).(func(string) error)
	p.Abandoned, p.Done, p.Span = &p.over, p.answered, trace.From(ctx)
	p.Deadline, p.WaitUntil = times(ctx, time.Now(), p.wait)
	if p.choice != nil {
		p.choice.until, p.WaitUntil = p.WaitUntil, time.Time{}
	}
	if p.wait > 0 {
		r.waiting.open.Add(1)
	}
}

func (p *proposal) answered(resp shardrpc.Response) {
	if p.goesOn(resp) {
		return
	}
	if !p.closes() {
		if p.Unkeyed {
			p.r.giveBack(resp)
		}
		return
	}
	res, err := decided(resp)
	if res.Code == allocator.CodeKeyReused {
		p.differs(err)
	}
	if p.choice != nil {
		p.choice.explain(err)
	}
	if p.r.helped(res.Code) {
		p.r.want(p.want)
	}
	if res.Replayed {
		p.r.metrics.replays.Inc()
	}
	p.end(res, err)
}

// closes ends the wait for an answer; false: the client has left.
func (p *proposal) closes() bool {
	if p.wait > 0 {
		p.r.waiting.open.Add(-1)
	}
	return p.over.CompareAndSwap(false, true)
}

// fails ends the request without another answer of its shard.
func (p *proposal) fails(err error) {
	if p.closes() {
		p.end(allocator.Result{}, err)
	}
}

func (p *proposal) end(res allocator.Result, err error) {
	p.r.leave(p.places)
	p.done(res, err)
}

// propose applies a command and waits for its result.
func (r *core) propose(ctx context.Context, shard allocator.ShardID, command allocator.Command) (allocator.Result, error) {
	return r.askAndWait(ctx, anyOther, newProposal(shard, command))
}
