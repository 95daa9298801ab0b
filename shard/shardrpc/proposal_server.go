package shardrpc

import (
	"fmt"
	"time"

	"stockade/allocator"
	"stockade/internal/overload"
	"stockade/internal/trace"
	"stockade/shard/transport/peernet"
)

// RegisterPeernetHandlers makes an endpoint serve proposals, stock reads and short reads for a node. It must be
// called before the endpoint has connections. The spans of traced proposals go to traces, which may be nil.
func RegisterPeernetHandlers(e *peernet.Endpoint, node LocalNode, metrics *Metrics, traces *trace.Exporter) {
	reads := newShortReadServer(e, node, metrics)
	proposals := &proposalServer{node: node, metrics: metrics, traces: traces, reads: &reads.pending}
	e.Handle(peernet.KindPropose, proposals.handle)
	e.Prioritize(peernet.KindPropose, isUrgentRequest)
	e.Handle(peernet.KindWithdraw, proposals.callers.handleWithdrawal)
	e.Handle(peernet.KindStockRead, func(r peernet.Request) error { return serveStockRead(e, node, r) })
	e.Handle(peernet.KindShortRead, reads.handle)
	e.Prioritize(peernet.KindShortRead, isUrgentShortRead)
}

// maxDemandDelay is how long forwarded demand may wait for its handler. A busy leader rejects it after that, which costs
// much less than deciding it, because a full inbox would block Raft's messages too. The proposer's own limit does not
// cover this wait, and never sees the reservations for a sold-out SKU.
const maxDemandDelay = 500 * time.Millisecond

func isDelayedDemand(p *Proposal) bool {
	return p.Class() == allocator.ClassDemand && time.Since(p.ReceivedAt) > maxDemandDelay
}

// proposalServer serves the proposals of other processes.
type proposalServer struct {
	node    Node
	metrics *Metrics
	traces  *trace.Exporter
	reads   *pendingReads
	callers remoteCallers
}

// hasTooManyProposals reports whether the pending requests of a connection exceed maxPendingPerConn without its short
// reads. The first comparison spares most proposals the lock of s.reads.
func (s *proposalServer) hasTooManyProposals(conn *peernet.Conn) bool {
	requests := conn.PendingIncomingRequests()
	return requests > maxPendingPerConn && requests-s.reads.on(conn) > maxPendingPerConn
}

// handle decodes a proposal from another process and passes it to the node.
func (s *proposalServer) handle(r peernet.Request) error {
	item, err := decodeRequest(r.RetainBody())
	if err != nil {
		return fmt.Errorf("%w: %w", peernet.ErrCorruptFrame, err)
	}
	call := remoteCall{conn: r.From, id: r.CallID}
	isFull := s.hasTooManyProposals(r.From) // The commands of this request do not count yet.
	timeoutStart := r.ReceivedAt
	if item.noPull {
		// A late transfer is still useful, and every attempt to deliver it could expire while it waits for a busy node.
		timeoutStart = time.Now()
	}
	p := &Proposal{
		Shard:                allocator.ShardID(r.Shard),
		Commands:             item.commands,
		ReceivedAt:           r.ReceivedAt,
		Deadline:             timeoutStart.Add(item.timeout),
		NoPull:               item.noPull,
		RedirectedFromShard0: item.redirected,
		WaitingRequests:      item.waitingRequests,
		Done:                 call.responder(len(item.commands)),
	}
	if item.spanID != nil {
		p.Span = s.traces.RemoteSpan(item.spanID)
	}
	switch {
	case p.Shard >= allocator.MaxShards:
		p.RespondToAll(Response{Outcome: NotApplied, Reason: ReasonInvalid})
	case item.timeout <= 0:
		p.RespondToAll(Response{Outcome: NotApplied, Reason: ReasonDeadline, Shard: p.Shard})
	case isFull && !item.noPull:
		p.RespondToAll(s.metrics.rejectAtLimit(overload.IncomingCommands, p))
	case isDelayedDemand(p):
		p.RespondToAll(s.metrics.rejectAtLimit(overload.InboxDelay, p))
	case item.waitQueueTimeout > 0:
		p.WaitQueueDeadline = timeoutStart.Add(item.waitQueueTimeout)
		s.proposeWithCaller(p, call)
	default:
		s.node.Propose(p)
	}
	return nil
}

// proposeWithCaller passes on a proposal that may wait for units, so that its sender can withdraw it.
func (s *proposalServer) proposeWithCaller(p *Proposal, call remoteCall) {
	respond := p.Done
	p.Caller = s.callers.add(call)
	p.Done = func(index int, r Response) {
		s.callers.remove(call)
		respond(index, r)
	}
	s.node.Propose(p)
}
