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

// courier delivers what this shard has for others, until they have it. run is one goroutine; it owns
// all fields.
type courier struct {
	*Stock
	plan   *outbox.Courier
	events chan delivered
}

// delivered is the end of one step towards a destination.
type delivered struct {
	send     outbox.Send
	response shardrpc.Response
}

func newCourier(s *Stock) *courier {
	// There is room for all steps that may be under way, so a Done never blocks, not even when nobody reads
	// any more.
	c := &courier{Stock: s, events: make(chan delivered, (outbox.MaxSending+1)*allocator.MaxShards)}
	c.plan = outbox.NewCourier(c)
	return c
}

// Destinations implements outbox.Outbox.
func (c *courier) Destinations() (to []allocator.ShardID) {
	c.Replica.Read(func(st *ledger.State) { to = st.Destinations() })
	return to
}

// Head implements outbox.Outbox.
func (c *courier) Head(to allocator.ShardID, after uint64, limit int) allocator.TransferIn {
	in := allocator.TransferIn{From: c.Shard}
	c.Replica.Read(func(st *ledger.State) { in.Messages, in.First = st.Outbox(to, after, limit) })
	return in
}

// run delivers until ctx ends.
func (c *courier) run(ctx context.Context) {
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for {
		applied := c.Replica.Applied()
		sends, next := c.plan.Step(time.Now())
		for _, s := range sends {
			c.send(s)
		}
		timer.Reset(untilNext(next))
		select {
		case <-ctx.Done():
			return
		case e := <-c.events:
			c.handle(e)
		case <-applied:
		case <-timer.C:
		}
	}
}

// send takes one step: towards the destination, or, when it has everything, in the log here.
func (c *courier) send(s outbox.Send) {
	deadline := time.Now().Add(deliveryTimeout)
	done := func(r shardrpc.Response) { c.events <- delivered{send: s, response: r} }
	if s.Ack {
		c.commit(nil, s.Command, deadline, func(r raftfsm.Completion) { done(c.response(s.Command, r)) })
		return
	}
	c.Cluster.Propose(&shardrpc.Proposal{Shard: s.To, Command: s.Command, Deadline: deadline, Final: true, Done: done})
}

// handle notes the end of a step.
func (c *courier) handle(e delivered) {
	var res allocator.Result
	switch to := e.send.To; {
	case e.response.Outcome != shardrpc.Applied || allocator.DecodeResult(e.response.Result, &res) != nil:
		c.failed(e.send, e.response.Reason.String())
	case res.Code != allocator.CodeOK:
		c.failed(e.send, res.Code.String()) // a gap: an earlier message has not come yet
	case e.send.Ack:
		c.plan.Acked(to, res.Through)
	default:
		c.plan.Taken(to, res.Through)
	}
}

// failed notes a step that will be retried.
func (c *courier) failed(s outbox.Send, why string) {
	if since, long := c.plan.Failed(time.Now(), s); long {
		c.Log.Warn("cannot deliver stock transfers; the units remain in transit until delivery succeeds",
			"from", c.Shard, "to", s.To, "why", why, "since", since)
	}
}
