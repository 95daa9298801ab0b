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

// termPollDuration is how long a node that was polled for levels goes on polling the others for their
// terms. Those who want levels come every pollInterval.
const termPollDuration = time.Second

// sequence orders the events of this process: an earlier event has a lower one. No clock is read
// for it, so none can be wrong.
type sequence uint64

// peerTerms is what the nodes said of the terms of their replicas, for the proof that a leader here is
// the only one (DESIGN.md).
type peerTerms struct {
	lastSequence atomic.Uint64 // moment
	pollUntil    atomic.Int64  // until which instant nodes are polled for their terms

	mu      sync.Mutex
	replies map[shardrpc.NodeID]termReply
}

// termReply is one node's last answer. Its terms are never changed.
type termReply struct {
	sentSeq sequence // when the question was sent, or before
	terms   []shardrpc.ShardTerm
}

// nextSequence gives the present moment, later than all before it.
func (t *peerTerms) nextSequence() sequence { return sequence(t.lastSequence.Add(1)) }

// pollForTerms has the nodes polled for their terms until termPollDuration from now.
func (t *Table) pollForTerms() {
	now := t.now()
	if until := t.terms.pollUntil.Swap(int64(now + instant(termPollDuration))); instant(until) <= now {
		signal(t.wake)
	}
}

func (t *peerTerms) record(node shardrpc.NodeID, reply termReply) {
	slices.SortFunc(reply.terms, func(a, b shardrpc.ShardTerm) int { return cmp.Compare(a.Shard, b.Shard) })
	t.mu.Lock()
	defer t.mu.Unlock()
	t.replies[node] = reply
}

// lastConfirmed is the latest moment at which a node's term in a shard was surely not above term: when the question was
// sent that it answered with this term. 0: its last answer named another term, or there is none.
func (t *peerTerms) lastConfirmed(node shardrpc.NodeID, shard allocator.ShardID, term uint64) sequence {
	t.mu.Lock()
	reply := t.replies[node]
	t.mu.Unlock()
	at, ok := slices.BinarySearchFunc(reply.terms, shard, func(t shardrpc.ShardTerm, id allocator.ShardID) int { return cmp.Compare(t.Shard, id) })
	if !ok || reply.terms[at].Term != term {
		return 0
	}
	return reply.sentSeq
}
