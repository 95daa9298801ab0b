package shardrpc

import (
	"context"
	"sync/atomic"
	"time"

	"stockade/allocator"
	"stockade/internal/trace"
)

// Response is the final result of one command of a proposal.
type Response struct {
	Outcome Outcome
	Reason  Reason
	// Leader is the shard's leader, if Reason is ReasonNotLeader and the leader is known.
	Leader NodeID
	// Shard is normally the shard that received the proposal. With ReasonStockUnreachable, it is the shard that could
	// not be reached. With ReasonHomeShardChanged, it is the shard to which the proposal must be sent instead.
	Shard allocator.ShardID
	// Result is an encoded allocator.Result, if Outcome is Applied.
	Result []byte
	// UnavailableSince is when the shard's outage began, if Outcome is not Applied. It is zero if that is unknown.
	UnavailableSince time.Time
}

// Proposal is a group of independent commands for one shard. They share their class, deadline and options, but each has its
// own response. A single request is a group of one, and so is every command that sets WaitQueueDeadline or WaitingRequests.
type Proposal struct {
	Shard allocator.ShardID
	// Commands has at least one encoded command. They must never be modified, because an abandoned attempt may still use
	// them after Done.
	Commands [][]byte
	// ReceivedAt is when a node received the proposal from another process. It is zero for a local proposal.
	ReceivedAt time.Time
	// Deadline limits all attempts together. If the command can't be proposed before it, the
	// outcome is NotApplied.
	Deadline time.Time
	// NoPull makes the leader return the result even if the shard has too few units. Without it, the leader first
	// pulls units from other shards. Internal commands such as transfers set it. They are also exempt from the
	// limits on proposals in flight, because other proposals wait for their units.
	NoPull bool
	// WaitQueueDeadline is the time until which the proposal may stay in the wait queue if no units are available. If
	// it is zero, the proposal is rejected immediately in that case. It must not be after Deadline.
	WaitQueueDeadline time.Time
	// Caller is canceled when the client or its router disconnects. The proposal then receives no units from the wait
	// queue. Caller is nil if the request does not wait for stock.
	Caller context.Context
	// WaitingRequests describes the waiting requests for which a TransferOut fetches units, oldest first. It has at
	// most MaxWaitingRequests elements. The donor shard keeps the units that its own older requests need.
	WaitingRequests []WaitingRequest
	// RedirectedFromShard0 is set after shard 0 has responded that, since a split, another shard handles this
	// proposal.
	RedirectedFromShard0 bool
	// NotIdempotent marks a command that is not idempotent. The Dispatcher does not retry it after an unknown outcome.
	// Nodes ignore this field.
	NotIdempotent bool
	// UnkeyedReservation marks a reservation without an idempotency key, which the client cannot retry. If such a
	// proposal may have been applied, the Dispatcher keeps retrying even after Abandoned is set, so that the
	// reservation can be canceled. Nodes ignore this field.
	UnkeyedReservation bool
	// WaitsForDownShards makes MayFailEarly return false. It carries that decision from the start of a request to its
	// later proposals, which have less time left. It is not sent to other processes.
	WaitsForDownShards bool
	// Abandoned is set when the caller has stopped waiting for the outcome. The current attempt is then the last
	// one. Abandoned may be nil. Nodes ignore this field.
	Abandoned *atomic.Bool
	// Span is the trace span of the request that caused the proposal. It is nil if the request is not traced.
	Span *trace.Span
	// Done is called exactly once for each index of Commands, on any goroutine, and possibly concurrently. It must not block.
	Done func(index int, r Response)
}

// WithCommand returns a copy of p for a group of one.
func (p Proposal) WithCommand(command []byte, done func(Response)) *Proposal {
	p.Commands = [][]byte{command}
	p.Done = func(_ int, r Response) { done(r) }
	return &p
}

// Only returns a group of one, whose response goes to p. It may return p itself.
func (p *Proposal) Only(index int) *Proposal { return p.slice(index, index+1) }

// slice returns the group of the commands from first to before end, whose responses go to p. It may return p itself.
func (p *Proposal) slice(first, end int) *Proposal {
	if end-first == len(p.Commands) {
		return p
	}
	part := *p
	part.Commands = p.Commands[first:end]
	part.Done = func(index int, r Response) { p.Done(first+index, r) }
	return &part
}

// RespondToAll gives every command the same response.
func (p *Proposal) RespondToAll(r Response) {
	for i := range p.Commands {
		p.Done(i, r)
	}
}

// Class returns the class of the commands.
func (p *Proposal) Class() allocator.Class { return allocator.CommandClass(p.Commands[0]) }

// CallerDisconnected reports whether p.Caller is canceled.
func (p *Proposal) CallerDisconnected() bool { return p.Caller != nil && p.Caller.Err() != nil }

// WaitingRequest describes a request in a wait queue: how many units it needs, and when it started to wait. The time
// is in the log time of the request's home shard.
type WaitingRequest struct {
	WaitingSince allocator.Millis
	Units        allocator.Quantity
}
