package leader

import (
	"context"
	"time"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/raftfsm"
	"stockade/shard/leader/outbox"
	"stockade/shard/shardrpc"
)

// deliveryTimeout bounds one attempt to hand messages to their destination. Together with the longest
// pause between two it is below the second in which units must stop being in transit after a fault has
// gone: an attempt may be waiting for a node that stands still.
const deliveryTimeout = 500 * time.Millisecond

// outboxSender delivers what this shard has for others, until they have it. run is one goroutine; it owns
// all fields.
type outboxSender struct {
	*Stock
	sender  *outbox.Courier
	results chan sendResult
}

// sendResult is the end of one step towards a destination.
type sendResult struct {
	send     outbox.Send
	response shardrpc.Response
}

func newOutboxSender(s *Stock) *outboxSender {
	// There is room for all steps that may be under way, so a Done never blocks, not even when nobody reads
	// any more.
	o := &outboxSender{Stock: s, results: make(chan sendResult, (outbox.MaxSending+1)*allocator.MaxShards)}
	o.sender = outbox.NewCourier(o)
	return o
}

// Destinations implements outbox.Outbox.
func (o *outboxSender) Destinations() (to []allocator.ShardID) {
	o.Replica.Read(func(st *ledger.State) { to = st.Destinations() })
	return to
}

// Head implements outbox.Outbox.
func (o *outboxSender) Head(to allocator.ShardID, after uint64, limit int) allocator.TransferIn {
	in := allocator.TransferIn{From: o.Shard}
	o.Replica.Read(func(st *ledger.State) { in.Messages, in.First = st.Outbox(to, after, limit) })
	return in
}

// run delivers until ctx ends.
func (o *outboxSender) run(ctx context.Context) {
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for {
		applied := o.Replica.Applied()
		sends, next := o.sender.Step(time.Now())
		for _, s := range sends {
			o.send(s)
		}
		timer.Reset(timerDuration(next))
		select {
		case <-ctx.Done():
			return
		case result := <-o.results:
			o.handleResult(result)
		case <-applied:
		case <-timer.C:
		}
	}
}

// send takes one step: towards the destination, or, when it has everything, in the log here.
func (o *outboxSender) send(s outbox.Send) {
	deadline := time.Now().Add(deliveryTimeout)
	done := func(r shardrpc.Response) { o.results <- sendResult{send: s, response: r} }
	if s.Ack {
		o.submit(nil, s.Command, deadline, func(r raftfsm.Completion) { done(o.responseFor(s.Command, r)) })
		return
	}
	o.Cluster.Propose(&shardrpc.Proposal{Shard: s.To, Command: s.Command, Deadline: deadline, Final: true, Done: done})
}

// handleResult notes the end of a step.
func (o *outboxSender) handleResult(result sendResult) {
	var res allocator.Result
	switch to := result.send.To; {
	case result.response.Outcome != shardrpc.Applied || allocator.DecodeResult(result.response.Result, &res) != nil:
		o.handleFailure(result.send, result.response.Reason.String())
	case res.Code != allocator.CodeOK:
		o.handleFailure(result.send, res.Code.String()) // a gap: an earlier message has not come yet
	case result.send.Ack:
		o.sender.Acked(to, res.Through)
	default:
		o.sender.Taken(to, res.Through)
	}
}

// handleFailure notes a step that will be retried.
func (o *outboxSender) handleFailure(s outbox.Send, reason string) {
	if since, persistent := o.sender.Failed(time.Now(), s); persistent {
		o.Log.Warn("cannot deliver stock transfers; the units remain in transit until delivery succeeds",
			"from", o.Shard, "to", s.To, "why", reason, "since", since)
	}
}
