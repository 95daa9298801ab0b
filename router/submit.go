package router

import (
	"context"

	"stockade/allocator"
	"stockade/shard/shardrpc"
)

// This file sends single requests. Each is a batch with one item.

// newPendingCommand returns an empty pendingCommand for a single request.
func newPendingCommand() *pendingCommand {
	return &pendingCommand{command: make([]byte, 0, typicalCommandLen)}
}

// submit admits an encoded request with the class of its command and the given number of cart lines, and sends it. It calls done
// exactly once, on any goroutine, possibly before it returns. done must not block. The request gets the deadline of ctx. If ctx
// is canceled later, the caller must abandon the request.
func (r *core) submit(ctx context.Context, p *pendingCommand, lines int, done func(allocator.Result, error)) PendingRequest {
	var needed permits
	needed.addRequest(p.maxWait)
	needed.addCartLines(lines, p.maxWait)
	receiver := &singleItemReceiver{done: func(outcome EncodedOutcome) { done(outcome.Decode()) }}
	b, ok := r.admitBatch(ctx, allocator.CommandClass(p.command), needed, receiver)
	if !ok {
		return PendingRequest{}
	}
	b.add(ctx, p)
	return b.sendRest()
}

// submitAndWait is like submit, but waits for the result. It returns an unknown outcome at once if ctx is canceled.
func (r *core) submitAndWait(ctx context.Context, p *pendingCommand, lines int) (allocator.Result, error) {
	ended := make(chan Outcome, 1)
	pending := r.submit(ctx, p, lines, func(res allocator.Result, err error) { ended <- Outcome{res, err} })
	stop := context.AfterFunc(ctx, func() { pending.AbandonIfCanceled(ctx) })
	defer stop()
	outcome := <-ended
	return outcome.Result, outcome.Err
}

// propose applies a command and waits for its result.
func (r *core) propose(ctx context.Context, shard allocator.ShardID, command allocator.Command) (allocator.Result, error) {
	return r.submitAndWait(ctx, &pendingCommand{home: shard, command: encodeCommand(command)}, 0)
}

// proposeAdmitted sends one command of a request that already has its permits, and waits for the response.
func (r *core) proposeAdmitted(p shardrpc.Proposal, command []byte) shardrpc.Response {
	responses := make(chan shardrpc.Response, 1)
	r.dispatcher.Propose(p.WithCommand(command, func(resp shardrpc.Response) { responses <- resp }))
	return <-responses
}

// singleItemReceiver is the BatchReceiver of a batch with one item. It calls done after the permits have been released.
type singleItemReceiver struct {
	outcome EncodedOutcome
	done    func(EncodedOutcome)
}

func (s *singleItemReceiver) Receive(_ int, outcome EncodedOutcome) { s.outcome = outcome }

func (s *singleItemReceiver) Finish(err error) {
	if err != nil {
		s.outcome.Err = err
	}
	s.done(s.outcome)
}
