package raftgroup

import (
	"sync"

	"github.com/hashicorp/raft"

	"stockade/allocator"
	"stockade/shard/shardrpc"
)

// A node whose disk was replaced by an older copy, or has forgotten what was synced, lacks entries that it
// acknowledged, and can't tell by itself. The others can: a leader knows what its followers have, and they
// know what it has called committed. So a replica that starts with something on its disk first asks them,
// for as long as an election would take. Until then it does not vote. If it lacks anything, it votes only for
// those who have that much, and does not stand for election until it has caught up.
//
// The others know it since their own start. When none of them is there who was there before, the replica
// can't find out; coldstart.go has what happens then.

// acknowledged is the last entry that a replica is known to have on its disk, and the term in which it said so.
type acknowledged struct{ term, index uint64 }

// after reports whether a was acknowledged later than b.
func (a acknowledged) after(b acknowledged) bool {
	return a.term > b.term || a.term == b.term && a.index > b.index
}

// remembered is what the other replicas of a group have had on their disks. The zero value knows nothing.
type remembered struct {
	mu  sync.Mutex
	all map[raft.ServerID]acknowledged
}

func (r *remembered) note(id raft.ServerID, has acknowledged) {
	if has.index == 0 { // a heartbeat says nothing of entries
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.all == nil {
		r.all = make(map[raft.ServerID]acknowledged)
	}
	if has.after(r.all[id]) {
		r.all[id] = has
	}
}

// tell gives it to other nodes.
func (r *remembered) tell() map[string]shardrpc.Position {
	r.mu.Lock()
	defer r.mu.Unlock()
	all := make(map[string]shardrpc.Position, len(r.all))
	for id, has := range r.all {
		all[string(id)] = shardrpc.Position{Term: has.term, Index: has.index}
	}
	return all
}

// lost gives what a replica has had by the word of other nodes, and one that knows it, if that is more than it has.
func lost(has acknowledged, self raft.ServerID, shard allocator.ShardID, others []shardrpc.Status) (had acknowledged, knows shardrpc.NodeID) {
	for _, node := range others {
		for _, s := range node.Shards {
			p := s.Had[string(self)]
			if theirs := (acknowledged{p.Term, p.Index}); s.Shard == shard && theirs.after(has) && theirs.after(had) {
				had, knows = theirs, node.Node
			}
		}
	}
	return had, knows
}
