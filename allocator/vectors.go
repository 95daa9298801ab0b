package allocator

import "slices"

// StaleShards returns the shards whose state is too old to be combined with the states of the others. The argument
// has one vector per shard, in the order of ShardID. If no shard is stale, the states form a consistent snapshot of
// the cluster. Two conditions must hold for each message:
//   - If the receiver has accepted it, the sender must have sent it. Otherwise its units would exist twice.
//   - If the sender has seen it acknowledged, the receiver must have accepted it. Otherwise its units would be
//     lost.
//
// A message that was sent but not accepted is in the sender's outbox, and is delivered later.
func Behind(all []Vector) (behind []ShardID) {
	for shard := range all {
		for peer := range all {
			if all[peer].ahead(peer, &all[shard], shard) {
				behind = append(behind, ShardID(shard))
				break
			}
		}
	}
	return behind
}

// isAheadOf reports whether v, the vector of shard self, includes a message or an acknowledgement that is missing
// from other, the vector of shard peer.
func (v *Vector) ahead(self int, of *Vector, peer int) bool {
	return v.Received[peer] > of.Sent[self] || v.Acked[peer] > of.Received[self]
}

// Equal reports whether two vectors are the same.
func (v *Vector) Equal(w *Vector) bool {
	return slices.Equal(v.Sent, w.Sent) && slices.Equal(v.Acked, w.Acked) && slices.Equal(v.Received, w.Received)
}

// NewestConsistentStates chooses one state per shard so that no shard is stale (see StaleShards), and prefers the
// newest states. For each shard, candidates lists the vectors of its states, oldest first. The result contains the
// index of the chosen state for each shard. It returns false if no combination is consistent.
func Newest(had [][]Vector) (chosen []int, ok bool) {
	for shard := range had {
		chosen = append(chosen, len(had[shard])-1)
	}
	for again := true; again; {
		again = false
		for shard := range had {
			for peer := range had {
				for had[peer][chosen[peer]].ahead(peer, &had[shard][chosen[shard]], shard) {
					if chosen[peer] == 0 {
						return nil, false
					}
					chosen[peer]--
					again = true
				}
			}
		}
	}
	return chosen, true
}
