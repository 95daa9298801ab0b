package leader

import (
	"stockade/allocator"
	"stockade/allocator/ledger"
	"stockade/raftfsm"
	"stockade/shard/leader/waitqueue"
	"stockade/shard/shardrpc"
)

// checkHomeAfterSplit tells why this shard does not decide a proposal since the cluster was split, and who does; ReasonNone: it
// decides. What shard 0's leader sends on comes cleared.
func (f *Stock) checkHomeAfterSplit(term *termState, p *shardrpc.Proposal) (reason shardrpc.Reason, home allocator.ShardID) {
	activeShards := f.Selling()
	switch {
	case !allocator.Moves(p.Command), p.Cleared:
	case int(f.Shard) >= activeShards: // this node has not heard of the split yet
		return shardrpc.ReasonNotReady, f.Shard
	case term != nil && activeShards == term.anchorShards, term == nil && activeShards == f.Anchors(): // it was not split
	default:
		if home, moved := waitqueue.Moved(f.Shard, f.Replica.Read, f.Former, p.Command); moved {
			return shardrpc.ReasonMoved, home
		}
	}
	return shardrpc.ReasonNone, 0
}

// responseFor says how a command ended. What another shard decides was not applied.
func (f *Stock) responseFor(command []byte, c raftfsm.Completion) shardrpc.Response {
	r := f.Replica.Response(c)
	if r.Outcome != shardrpc.Applied {
		return r
	}
	switch allocator.ResultCode(r.Result) {
	case allocator.CodeMoved:
		r = f.notApplied(shardrpc.ReasonMoved)
		r.Shard = f.homeOf(command)
	case allocator.CodeKeyReused:
		r.Result = f.withOriginalReservation(command, r.Result)
	}
	return r
}

// homeOf is the shard that decides a command since a split.
func (f *Stock) homeOf(command []byte) (home allocator.ShardID) {
	f.Replica.Read(func(st *ledger.State) { _, home = st.Decides(command) })
	return home
}
