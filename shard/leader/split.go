package leader

import (
	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/raftfsm"
	"stockade/shard/leader/waitqueue"
	"stockade/shard/shardrpc"
)

// elsewhere tells why this shard does not decide a proposal since the cluster was split, and who does; ReasonNone: it
// decides. What shard 0's leader sends on comes cleared.
func (s *Stock) elsewhere(l *leader, p *shardrpc.Proposal) (why shardrpc.Reason, home allocator.ShardID) {
	selling := s.Selling()
	switch {
	case !allocator.Moves(p.Command), p.Cleared:
	case int(s.Shard) >= selling: // this node has not heard of the split yet
		return shardrpc.ReasonNotReady, s.Shard
	case l != nil && selling == l.anchoring, l == nil && selling == s.Anchors(): // it was not split
	default:
		if home, moved := waitqueue.Moved(s.Shard, s.Replica.Read, s.Former, p.Command); moved {
			return shardrpc.ReasonMoved, home
		}
	}
	return shardrpc.ReasonNone, 0
}

// response says how a command ended. What another shard decides was not applied.
func (s *Stock) response(command []byte, c raftfsm.Completion) shardrpc.Response {
	r := s.Replica.Response(c)
	if r.Outcome != shardrpc.Applied {
		return r
	}
	switch allocator.ResultCode(r.Result) {
	case allocator.CodeMoved:
		r = s.notApplied(shardrpc.ReasonMoved)
		r.Shard = s.homeOf(command)
	case allocator.CodeKeyReused:
		r.Result = s.tellFirst(command, r.Result)
	}
	return r
}

// homeOf is the shard that decides a command since a split.
func (s *Stock) homeOf(command []byte) (home allocator.ShardID) {
	s.Replica.Read(func(st *ledger.State) { _, home = st.Decides(command) })
	return home
}
