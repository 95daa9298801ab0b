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

// ackPosition is the last entry that a replica is known to have on its disk, and the term in which it said so.
type ackPosition struct{ term, index uint64 }

// after reports whether a was acknowledged later than b.
func (a ackPosition) after(b ackPosition) bool {
	return a.term > b.term || a.term == b.term && a.index > b.index
}

// peerAcks is what the other replicas of a group have had on their disks. The zero value knows nothing.
type peerAcks struct {
	mu       sync.Mutex
	byServer map[raft.ServerID]ackPosition
}

func (a *peerAcks) record(id raft.ServerID, ack ackPosition) {
	if ack.index == 0 { // a heartbeat says nothing of entries
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.byServer == nil {
		a.byServer = make(map[raft.ServerID]ackPosition)
	}
	if ack.after(a.byServer[id]) {
		a.byServer[id] = ack
	}
}

// positions gives it to other nodes.
func (a *peerAcks) positions() map[string]shardrpc.Position {
	a.mu.Lock()
	defer a.mu.Unlock()
	all := make(map[string]shardrpc.Position, len(a.byServer))
	for id, ack := range a.byServer {
		all[string(id)] = shardrpc.Position{Term: ack.term, Index: ack.index}
	}
	return all
}

// findLostAck gives what a replica has had by the word of other nodes, and one that knows it, if that is more than it has.
func findLostAck(onDisk ackPosition, self raft.ServerID, shard allocator.ShardID, others []shardrpc.Status) (acked ackPosition, witness shardrpc.NodeID) {
	for _, node := range others {
		for _, s := range node.Shards {
			p := s.Had[string(self)]
			if theirs := (ackPosition{p.Term, p.Index}); s.Shard == shard && theirs.after(onDisk) && theirs.after(acked) {
				acked, witness = theirs, node.Node
			}
		}
	}
	return acked, witness
}
