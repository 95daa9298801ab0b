package levels

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"stockade/allocator"
	"stockade/shard/shardrpc"
)

// termPollDuration is how long a node keeps polling the other nodes for their terms after it was polled for levels.
// An active subscriber renews this time every pollInterval.
const termPollDuration = time.Second

// eventSeq is a counter value that orders the events of this process. An earlier event has a lower value. It does
// not depend on a clock, so a faulty clock cannot reverse the order.
type eventSeq uint64

// peerTerms stores the Raft terms that the nodes have reported for their replicas. A local leader uses them to
// prove that it has not been deposed (see DESIGN.md).
type peerTerms struct {
	lastSequence atomic.Uint64 // the last sequence number issued
	pollUntil    atomic.Int64  // the instant until which nodes are polled for their terms

	mu      sync.Mutex
	replies map[shardrpc.NodeID]reportedTerms
}

// reportedTerms holds the terms from one node's last reply. The slice is immutable once it is recorded.
type reportedTerms struct {
	pollSentSeq eventSeq // taken just before the poll was sent
	terms       []shardrpc.ShardTerm
}

// nextSequence returns a sequence number that is higher than all earlier ones.
func (t *peerTerms) nextSequence() eventSeq { return eventSeq(t.lastSequence.Add(1)) }

// extendTermPolling makes the Table poll all nodes for their terms during the next termPollDuration.
func (t *Table) extendTermPolling() {
	now := t.now()
	if until := t.terms.pollUntil.Swap(int64(now + instant(termPollDuration))); instant(until) <= now {
		signal(t.wake)
	}
}

// record stores the terms of a node's reply, sorted by shard.
func (t *peerTerms) record(node shardrpc.NodeID, reply reportedTerms) {
	slices.SortFunc(reply.terms, func(a, b shardrpc.ShardTerm) int { return cmp.Compare(a.Shard, b.Shard) })
	t.mu.Lock()
	defer t.mu.Unlock()
	t.replies[node] = reply
}

// lastSeqConfirmedInTerm returns the latest sequence number at which a node's replica of a shard was certainly not
// beyond the given term. That is when the poll was sent that the node last replied to. It returns 0 if that reply had a
// different term, or if there is no reply.
func (t *peerTerms) lastSeqConfirmedInTerm(node shardrpc.NodeID, shard allocator.ShardID, term uint64) eventSeq {
	t.mu.Lock()
	reply := t.replies[node]
	t.mu.Unlock()
	byShard := func(t shardrpc.ShardTerm, id allocator.ShardID) int { return cmp.Compare(t.Shard, id) }
	at, ok := slices.BinarySearchFunc(reply.terms, shard, byShard)
	if !ok || reply.terms[at].Term != term {
		return 0
	}
	return reply.pollSentSeq
}
