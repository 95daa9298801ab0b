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

// proposal tracks a command from its submission to a shard until the request is complete.
type proposal struct {
	shardrpc.Proposal
	wait time.Duration // How long the request may wait for units.
	cart bool          // The reserve request used the lines field instead of sku and quantity.
	// The lines whose levels can route later requests. It is set only if any shard may process the request.
	want []allocator.Line

	choice *choice                // It is nil unless the cart has flexible lines or bundles.
	may    func(sku string) error // See WithComponentCheck. If it is nil, all SKUs are allowed.

	r      *core
	places places                        // They are released when the request completes.
	done   func(allocator.Result, error) // The goroutine that sets finished calls it.
	over   atomic.Bool                   // The request has its result, or its client has disconnected.
}

// Pending is a handle for a request that awaits its shard's response. The zero value is a request that has already
// ended.
type Pending struct{ proposal *proposal }

// Abandon ends the request immediately with an unknown outcome, because its client has disconnected. No further
// attempt is sent, because the client may learn the outcome through another router. Abandon does nothing if the
// request has ended.
func (pending Pending) Abandon() {
	if p := pending.proposal; p != nil && p.over.CompareAndSwap(false, true) {
		p.end(allocator.Result{}, &UnknownOutcome{Shard: p.Shard, Reason: shardrpc.ReasonDeadline})
	}
}

// AbandonIfCanceled calls Abandon if ctx was canceled. It ignores an expired deadline, at which the request ends by
// itself with a more precise reason.
func (pending Pending) AbandonIfCanceled(ctx context.Context) {
	if errors.Is(ctx.Err(), context.Canceled) {
		pending.Abandon()
	}
}

// commandBufferSize is an initial buffer size that fits most encoded commands.
const commandRoom = 256

func encode(command allocator.Command) []byte {
	return command.AppendTo(make([]byte, 0, commandRoom))
}

func newProposal(shard allocator.ShardID, command allocator.Command) *proposal {
	return &proposal{Proposal: shardrpc.Proposal{Shard: shard, Command: encode(command)}}
}

// submit admits a proposal and sends it. It calls done exactly once, on any goroutine, possibly before it returns.
// done must not block. The proposal gets the deadline of ctx. If ctx is canceled later, the caller must abandon the
// request.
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

// prepare sets the deadline and the callbacks of an admitted proposal. The caller must then send it.
func (p *proposal) prepare(ctx context.Context, r *core, done func(allocator.Result, error)) {
	p.r, p.done = r, done
	p.may, _ = ctx.Value(partsKey{}).(func(string) error)
	p.Abandoned = &p.over
	p.Done = p.answered
	p.Span = trace.From(ctx)
	p.Deadline, p.WaitUntil = times(ctx, time.Now(), p.wait)
	if p.choice != nil {
		// A cart search waits only after it has tried all candidates.
		p.choice.until = p.WaitUntil
		p.WaitUntil = time.Time{}
	}
	if p.wait > 0 {
		r.waiting.open.Add(1)
	}
}

// onResponse handles a shard's response. It either sends another attempt or completes the request.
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

// claimCompletion marks the request as finished. It returns false if the client has already abandoned it.
// Otherwise, the caller must call complete.
func (p *proposal) closes() bool {
	if p.wait > 0 {
		p.r.waiting.open.Add(-1)
	}
	return p.over.CompareAndSwap(false, true)
}

// fail completes the request with an error that did not come from the shard's response.
func (p *proposal) fails(err error) {
	if p.closes() {
		p.end(allocator.Result{}, err)
	}
}

// complete releases the request's permits and passes the result to its callback.
func (p *proposal) end(res allocator.Result, err error) {
	p.r.leave(p.places)
	p.done(res, err)
}

// propose applies a command and waits for its result.
func (r *core) propose(ctx context.Context, shard allocator.ShardID, command allocator.Command) (allocator.Result, error) {
	return r.askAndWait(ctx, anyOther, newProposal(shard, command))
}
