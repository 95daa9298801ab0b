package waitqueue

import (
	"stockade/allocator"
	"stockade/allocator/ledger"
)

// Shard0Reader calls read with the state of this node's replica of shard 0. It returns false, and does not call read,
// if the node has no such replica or the replica has not applied the cluster split.
type Shard0Reader func(read func(*ledger.State)) bool

// HomeAfterSplit reports whether a shard must redirect a reservation after a cluster split, and to which shard. The
// rule is in allocator/ledger/split.go. readLocal reads the state of the shard that received the reservation.
//
// Shard 0 decides from its own state. Any other shard consults this node's replica of shard 0, which is cheap. If that
// replica says that the reservation stays with shard 0, or if there is no replica, the shard redirects the reservation
// to shard 0, unless it already has a record of the key.
func HomeAfterSplit(
	shard allocator.ShardID, readLocal func(read func(*ledger.State)), readShard0 Shard0Reader, command []byte,
) (home allocator.ShardID, moved bool) {
	decidedHere := true
	if shard == 0 {
		readLocal(func(st *ledger.State) { decidedHere, home = st.IsHomeFor(command) })
		return home, !decidedHere
	}
	staysAtShard0 := true
	hasReplica := readShard0(func(st *ledger.State) { staysAtShard0, _ = st.IsHomeFor(command) })
	if !hasReplica || staysAtShard0 {
		readLocal(func(st *ledger.State) { decidedHere = st.HasSeenKeyOfReserve(command) })
	}
	return home, !decidedHere
}
