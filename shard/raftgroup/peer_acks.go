package raftgroup

import (
	"sync"

	"github.com/hashicorp/raft"

	"stockade/allocator"
	"stockade/shard/shardrpc"
)

// A replica lacks acknowledged entries if its disk was replaced by an older copy or lost fsynced writes. The
// replica cannot detect this itself, but its peers can. A leader knows what its followers acknowledged, and
// followers know the leader's commit index.
//
// A replica that starts with stored state therefore asks its peers first, for up to one election timeout, and does
// not vote meanwhile. If it turns out to lack entries, it votes only for candidates that have those entries, and
// does not start an election until it has caught up.
//
// Peers keep this knowledge only in memory, and followers know nothing about each other. If the peers that knew are
// down or have restarted, the loss goes undetected, and coldstart.go limits the damage.

// ackPosition is the last log index that a replica is known to have on disk, with the term in which it was
// acknowledged.
type ackPosition struct{ term, index uint64 }

// after reports whether a was acknowledged later than b.
func (a ackPosition) after(b ackPosition) bool {
	return a.term > b.term || a.term == b.term && a.index > b.index
}

// peerAcks records the last log position that each other replica is known to have had on disk. The zero value is
// ready to use.
type peerAcks struct {
	mu       sync.Mutex
	byServer map[raft.ServerID]ackPosition
}

// record stores ack for a server, unless a later position is already known.
func (a *peerAcks) record(id raft.ServerID, ack ackPosition) {
	if ack.index == 0 { // A heartbeat proves nothing about the log.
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

// positions returns the recorded positions by server ID, for the node's status.
func (a *peerAcks) positions() map[string]shardrpc.AckedPosition {
	a.mu.Lock()
	defer a.mu.Unlock()
	all := make(map[string]shardrpc.AckedPosition, len(a.byServer))
	for id, ack := range a.byServer {
		all[string(id)] = shardrpc.AckedPosition{Term: ack.term, Index: ack.index}
	}
	return all
}

// findLostAck searches the statuses of other nodes for a position that this replica acknowledged but no longer has
// on disk. It returns the latest such position and the node that reported it, or zero values if nothing was lost.
func findLostAck(
	onDisk ackPosition, self raft.ServerID, shard allocator.ShardID, others []shardrpc.Status,
) (acked ackPosition, witness shardrpc.NodeID) {
	for _, node := range others {
		for _, s := range node.Shards {
			p := s.PeerAcks[string(self)]
			theirs := ackPosition{p.Term, p.Index}
			if s.Shard == shard && theirs.after(onDisk) && theirs.after(acked) {
				acked, witness = theirs, node.Node
			}
		}
	}
	return acked, witness
}
