package raftgroup

import "github.com/hashicorp/raft"

// followKnownLeader turns a candidate that knows a leader into a follower of that leader. It must not be called while
// Raft handles a request.
//
// Raft grants no vote while it knows a leader, and only a follower forgets a silent leader. But a candidate that receives
// a snapshot of its own term records the leader and remains a candidate. So does the target of a leadership transfer that
// receives entries. If that leader is then lost, and the candidate lacks the entries to win, no election ever succeeds.
//
// The remedy is a heartbeat in the leader's name. It changes neither the term nor the log. The replica votes after one
// more heartbeat timeout, which the leader's read lease relies on.
func (g *Group) followKnownLeader() {
	// The state is read last, because a candidate that wins changes it before it records itself as the leader.
	term := g.Raft.CurrentTerm()
	address, id := g.Raft.LeaderWithID()
	if id == "" || g.Raft.State() != raft.Candidate {
		return
	}
	heartbeat := &raft.AppendEntriesRequest{
		RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(id), Addr: []byte(address)},
		Term:      term,
	}
	select {
	case g.transport.filter.toRaft <- raft.RPC{Command: heartbeat, RespChan: make(chan raft.RPCResponse, 1)}:
	case <-g.ctx.Done():
	}
}
