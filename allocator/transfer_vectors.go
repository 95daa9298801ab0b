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
func StaleShards(vectors []TransferVector) (stale []ShardID) {
	for shard := range vectors {
		for peer := range vectors {
			if vectors[peer].isAheadOf(peer, &vectors[shard], shard) {
				stale = append(stale, ShardID(shard))
				break
			}
		}
	}
	return stale
}

// isAheadOf reports whether v, the vector of shard self, includes a message or an acknowledgement that is missing
// from other, the vector of shard peer.
func (v *TransferVector) isAheadOf(self int, other *TransferVector, peer int) bool {
	return v.LastReceivedSeq[peer] > other.LastSentSeq[self] || v.LastAckedSeq[peer] > other.LastReceivedSeq[self]
}

// Equal reports whether two vectors are the same.
func (v *TransferVector) Equal(w *TransferVector) bool {
	return slices.Equal(v.LastSentSeq, w.LastSentSeq) && slices.Equal(v.LastAckedSeq, w.LastAckedSeq) && slices.Equal(v.LastReceivedSeq, w.LastReceivedSeq)
}

// NewestConsistentStates chooses one state per shard so that no shard is stale (see StaleShards), and prefers the
// newest states. For each shard, candidates lists the vectors of its states, oldest first. The result contains the
// index of the chosen state for each shard. It returns false if no combination is consistent.
func NewestConsistentStates(candidates [][]TransferVector) (chosen []int, ok bool) {
	for shard := range candidates {
		chosen = append(chosen, len(candidates[shard])-1)
	}
	for changed := true; changed; {
		changed = false
		for shard := range candidates {
			for peer := range candidates {
				for candidates[peer][chosen[peer]].isAheadOf(peer, &candidates[shard][chosen[shard]], shard) {
					if chosen[peer] == 0 {
						return nil, false
					}
					chosen[peer]--
					changed = true
				}
			}
		}
	}
	return chosen, true
}
