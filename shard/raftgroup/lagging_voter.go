package raftgroup

import (
	"slices"

	"github.com/hashicorp/raft"

	"stockade/shard/cluster/placement"
)

// When only a quorum of the replicas remains, one that lags cannot win the election, but its vote is needed. In two
// cases, hashicorp/raft would withhold that vote until the old leader returns: the replica has an outdated leader, or an
// outdated list of members.
//
// The corrections rely on behavior that the library does not document. library_test.go checks that behavior.

// prepareVote corrects both cases before Raft receives a request for a vote or a pre-vote. lastIndex and lastTerm
// identify the candidate's last entry. It must not be called while Raft handles another request.
func (g *Group) prepareVote(candidate *raft.RPCHeader, lastIndex, lastTerm uint64) {
	g.followKnownLeader()
	// Only a newer log can have newer members. For other candidates, Raft's membership check keeps removed servers
	// from disrupting the group.
	if g.logTracker.endsBefore(lastIndex, lastTerm) {
		g.skipMembershipCheck(candidate)
	}
}

// skipMembershipCheck makes Raft consider a candidate that may have become a voter in entries that this replica lacks.
//
// A server must vote without consulting its configuration (Ongaro's dissertation, section 4.1), but the library rejects
// candidates that it does not know as voters. The library uses the ID in the request only for that check, and records
// the vote for the address. A pre-vote with an empty ID is rejected, so the ID is replaced with that of any voter.
func (g *Group) skipMembershipCheck(candidate *raft.RPCHeader) {
	servers := g.Servers()
	if i := slices.IndexFunc(servers, func(s placement.Server) bool { return s.Voter }); i >= 0 {
		candidate.ID = []byte(servers[i].Name)
	}
}

// followKnownLeader turns this replica into a follower if it is a candidate that knows a leader.
//
// Raft rejects other candidates while it knows a leader, and only a follower forgets a silent leader. But a candidate that
// receives a snapshot of its own term records the leader and remains a candidate. The same happens when the target of a
// leadership transfer receives entries. Such a target becomes a follower only after its first election has timed out.
//
// The remedy is a heartbeat in the leader's name, which changes neither the term nor the log. The replica rejects other
// candidates for one more heartbeat timeout, so the read lease remains valid. If the replica was about to win, the
// heartbeat costs one more election.
func (g *Group) followKnownLeader() {
	// The state is read last, because a candidate that wins changes it before it records itself as the leader.
	term := g.raft.CurrentTerm()
	address, id := g.raft.LeaderWithID()
	if id == "" || g.raft.State() != raft.Candidate {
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
