package router

import (
	"bytes"
	"context"
	"sync/atomic"
	"time"

	"stockade/internal/trace"
	"stockade/shard/shardrpc"
)

// group holds the commands of a batch that go to their shard in one proposal. A command's further steps have their own proposals.
type group struct {
	shardrpc.Proposal
	router         *core
	batch          *batch
	members        []*pendingCommand
	checkSKUAccess func(sku string) error // See WithComponentAccessCheck. If it is nil, all SKUs are allowed.
	withdraw       context.CancelFunc     // It cancels Proposal.Caller, and is nil if that is nil.
	lastError      atomic.Pointer[decodedError]
}

// needsOwnGroup reports whether a command has its own deadlines, or needs other steps before its proposal.
func (p *pendingCommand) needsOwnGroup() bool { return p.maxWait > 0 || p.restocks != nil }

// newGroup returns an empty group with the deadlines and options of its first command.
func (b *batch) newGroup(ctx context.Context, first *pendingCommand) *group {
	g := &group{router: b.router, batch: b}
	g.Shard = first.home
	g.UnkeyedReservation = first.isUnkeyed
	g.Abandoned = &b.isAbandoned
	g.Span = trace.FromContext(ctx)
	g.checkSKUAccess, _ = ctx.Value(componentAccessCheckKey{}).(func(string) error)
	g.Deadline, g.WaitQueueDeadline = b.router.proposalDeadlines(ctx, time.Now(), first.maxWait)
	if first.maxWait > 0 {
		b.router.waitLimiter.outstandingProposals.Add(1)
		g.Caller, g.withdraw = context.WithCancel(context.Background())
	}
	if first.search != nil {
		// A cart search waits only if no candidate has the units.
		first.search.waitUntil = g.WaitQueueDeadline
		g.WaitQueueDeadline = time.Time{}
	}
	return g
}

// accepts reports whether a command for the group's shard can join the group.
func (g *group) accepts(p *pendingCommand) bool {
	return !p.needsOwnGroup() && !g.members[0].needsOwnGroup() && p.isUnkeyed == g.UnkeyedReservation
}

// send starts the proposal. It does not block.
func (g *group) send() {
	g.Commands = make([][]byte, len(g.members))
	for i, p := range g.members {
		g.Commands[i] = p.command
	}
	g.Done = func(index int, resp shardrpc.Response) { g.members[index].onResponse(resp) }
	g.WaitsForDownShards = !g.MayFailEarly(time.Now())
	if first := g.members[0]; first.restocks != nil {
		go first.returnAndRestock()
		return
	}
	g.router.dispatcher.Propose(&g.Proposal)
}

// decodedError is the error for an encoded result.
type decodedError struct {
	result []byte
	err    error
}

// sharedErrorOf returns the error for an applied command's rejection. Commands with equal results get the same value, so it must
// not be modified. After a sellout, that saves most of the decoding.
func (g *group) sharedErrorOf(resp shardrpc.Response) error {
	if last := g.lastError.Load(); last != nil && bytes.Equal(last.result, resp.Result) {
		return last.err
	}
	_, err := decodeResponse(resp)
	g.lastError.Store(&decodedError{bytes.Clone(resp.Result), err})
	return err
}
