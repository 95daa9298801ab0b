package waitqueue

import (
	"stockade/allocator"
	"stockade/allocator/ledger"
)

// Former looks at a replica of shard 0 that is at hand. False: there is none that has applied the split.
type Former func(look func(*ledger.State)) bool

// Moved reports whether another shard decides a reservation since the cluster was split (allocator/ledger/split.go has the
// rule), and which. Shard 0 knows that itself. Another one asks a replica of shard 0, which costs little; without one
// shard 0's leader shall say it. own looks at the state of the shard that asks.
func Moved(shard allocator.ShardID, readLocal func(look func(*ledger.State)), readShard0 Former, command []byte) (home allocator.ShardID, moved bool) {
	decidedHere, staysAtShard0 := true, true
	if shard == 0 {
		readLocal(func(st *ledger.State) { decidedHere, home = st.Decides(command) })
	} else if !readShard0(func(st *ledger.State) { staysAtShard0, _ = st.Decides(command) }) || staysAtShard0 {
		readLocal(func(st *ledger.State) { decidedHere = st.KnowsKey(command) })
	}
	return home, !decidedHere
}
