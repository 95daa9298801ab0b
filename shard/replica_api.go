package shard

import (
	"slices"

	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/raftfsm"
	"stockade/raftfsm/format"
	"stockade/shard/leader"
	"stockade/shard/levels"
	"stockade/shard/shardrpc"
)

// What packages stock and levels ask of a replica.

var (
	_ leader.Replica = (*replica)(nil)
	_ levels.Replica = (*replica)(nil)
)

// Shard is the shard of the replica.
func (r *replica) Shard() allocator.ShardID { return r.shard }

// VotingTerm is the current term, if the replica can tell that it has not voted in a later one.
// While it is being rebuilt it can't.
func (r *replica) VotingTerm() (term uint64, ok bool) {
	return r.group.Raft.CurrentTerm(), !r.group.Rebuilding()
}

// Rate is how many units of a SKU a second were asked for here lately.
func (r *replica) Rate(sku allocator.SKU) float64 { return r.stock.Rate(sku) }

// Read looks at the applied state.
func (r *replica) Read(read func(*ledger.State)) { r.fsm.Read(read) }

// AppliedIndex is the last log entry applied.
func (r *replica) AppliedIndex() uint64 { return r.fsm.Progress().Index }

// Applied is closed when the next log entry has been applied.
func (r *replica) Applied() <-chan struct{} { return r.appliedSignal.nextSignal() }

// Now implements leader.Replica.
func (r *replica) Now() allocator.Millis {
	now, _ := r.logTime.clock.Reading()
	return now
}

// Submit puts a command into the log, if the replica leads.
func (r *replica) Submit(item *raftfsm.Item) { r.proposer.Submit(item) }

// Response is a completion as other nodes read it.
func (r *replica) Response(c raftfsm.Completion) shardrpc.Response {
	resp := shardrpc.Response{Outcome: c.Outcome, Reason: c.Reason, Shard: r.shard, Result: c.Result}
	if c.Outcome == shardrpc.Applied {
		return resp
	}
	leader, since := r.group.Leader()
	if c.Reason == shardrpc.ReasonNotLeader && leader != r.env.cfg.NodeID {
		resp.Leader = leader
	}
	if leader == "" {
		resp.Since = since
	}
	return resp
}

// memoryFullFormat is the first format whose nodes know ReasonMemoryFull.
const memoryFullFormat format.Version = 4

// NoRoom implements leader.Replica. While there is room it costs no lock.
func (r *replica) NoRoom() shardrpc.Reason {
	memory := r.env.memory
	localFull, fullPeers := memory.localUsage() >= 1, memory.fullPeers.Load()
	if !localFull && fullPeers == nil {
		return shardrpc.ReasonNone
	}
	cluster := r.env.cluster()
	isFull := func(host string) bool { return slices.Contains(*fullPeers, host) }
	switch {
	case !localFull && !slices.ContainsFunc(cluster.Hosts[r.shard], isFull):
		return shardrpc.ReasonNone
	case cluster.Format < memoryFullFormat:
		return shardrpc.ReasonOverloaded
	}
	return shardrpc.ReasonMemoryFull
}
