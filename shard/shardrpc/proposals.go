package shardrpc

import (
	"errors"
	"fmt"
	"time"

	"stockade/allocator"
	"stockade/internal/trace"
	"stockade/shard/transport/peernet"
)

// Each proposal is a peernet request. Concurrent ones are sent with one write, together with Raft's
// messages.

// attempt is a proposal sent by a Client.
type attempt struct {
	client *Client
	p      *Proposal
	now    time.Time // when it is sent
}

// Propose implements Node.
func (c *Client) Propose(p *Proposal) {
	a := &attempt{client: c, p: p, now: time.Now()}
	conn := c.peer.Current()
	switch {
	case len(p.Command) > allocator.MaxCommandLen || p.Shard >= allocator.MaxShards:
		p.Done(Response{Outcome: NotApplied, Reason: ReasonInvalid, Shard: p.Shard})
	case p.Deadline.Sub(a.now) < time.Millisecond: // less than the format's resolution
		p.Done(Response{Outcome: NotApplied, Reason: ReasonDeadline, Shard: p.Shard})
	case conn == nil:
		p.Done(Response{Outcome: NotApplied, Reason: ReasonUnreachable, Shard: p.Shard, Since: c.peer.Down()})
	case c.underWay.Load() >= maxClientPending && !p.Final:
		p.Done(Response{Outcome: NotApplied, Reason: ReasonOverloaded, Shard: p.Shard})
	default:
		c.underWay.Add(1)
		conn.Call(peernet.Header{Kind: peernet.KindPropose, Shard: uint16(p.Shard)}, a, p.Deadline, 0, a)
	}
}

// Size implements peernet.Message.
func (a *attempt) Size() int { return a.item().size() }

// AppendTo implements peernet.Message.
func (a *attempt) AppendTo(b []byte) []byte { return a.item().appendTo(b) }

func (a *attempt) item() requestItem {
	item := requestItem{
		final: a.p.Final, cleared: a.p.Cleared, claims: a.p.Claims, command: a.p.Command, timeout: attemptDeadline(a.now, a.p.Deadline).Sub(a.now),
		span: a.p.Span.ID(),
	}
	if !a.p.WaitUntil.IsZero() {
		item.wait = a.p.WaitUntil.Sub(a.now)
	}
	return item
}

// Answered implements peernet.Caller.
func (a *attempt) Answered(answer []byte, err error) {
	a.client.underWay.Add(-1)
	now := time.Now()
	r := Response{Outcome: Unknown, Reason: ReasonUnreachable, Shard: a.p.Shard}
	switch {
	case err == nil:
		if r, err = decodeResponse(answer, now); err != nil {
			r = Response{Outcome: Unknown, Reason: ReasonInvalid, Shard: a.p.Shard}
		}
	case errors.Is(err, peernet.ErrTimeout):
		r.Reason = ReasonDeadline
	case errors.Is(err, peernet.ErrUnsent):
		r.Outcome, r.Since = NotApplied, now
	default:
		r.Since = now
	}
	a.p.Done(r)
}

// Serve makes an endpoint serve proposals and level streams for a node. It must be called before
// there are connections. traces gets the steps here of requests that are traced; it may be nil.
func Serve(e *peernet.Endpoint, node Node, traces *trace.Exporter) {
	e.Handle(peernet.KindPropose, func(r peernet.Request) error { return propose(node, traces, r) })
	levels := &levelServer{endpoint: e, node: node, open: make(map[*peernet.Conn][]*servedLevels)}
	e.Handle(peernet.KindLevels, levels.serve)
}

// propose passes a proposal to the node.
func propose(node Node, traces *trace.Exporter, r peernet.Request) error {
	item, err := decodeRequest(r.Keep())
	if err != nil {
		return fmt.Errorf("%w: %w", peernet.ErrFrame, err)
	}
	shard, from, call, now := allocator.ShardID(r.Shard), r.From, r.Call, time.Now()
	done := func(r Response) { from.Answer(call, toResponseItem(r, time.Now())) }
	switch {
	case shard >= allocator.MaxShards:
		done(Response{Outcome: NotApplied, Reason: ReasonInvalid})
		return nil
	case item.timeout <= 0:
		done(Response{Outcome: NotApplied, Reason: ReasonDeadline, Shard: shard})
		return nil
	case from.Open() > maxConnOpen && !item.final:
		done(Response{Outcome: NotApplied, Reason: ReasonOverloaded, Shard: shard})
		return nil
	}
	p := &Proposal{
		Shard: shard, Command: item.command, Deadline: now.Add(item.timeout), Final: item.final, Cleared: item.cleared, Claims: item.claims, Done: done,
	}
	if item.wait > 0 {
		p.WaitUntil, p.Unheard = now.Add(item.wait), from.Ended
	}
	if item.span != nil {
		p.Span = traces.Remote(item.span)
	}
	node.Propose(p)
	return nil
}
