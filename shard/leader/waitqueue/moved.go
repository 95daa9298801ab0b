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
func Moved(shard allocator.ShardID, own func(look func(*ledger.State)), former Former, command []byte) (home allocator.ShardID, moved bool) {
	here, stays := true, true
	if shard == 0 {
		own(func(st *ledger.State) { here, home = st.Decides(command) })
	} else if !former(func(st *ledger.State) { stays, _ = st.Decides(command) }) || stays {
		own(func(st *ledger.State) { here = st.KnowsKey(command) })
	}
	return home, !here
}
