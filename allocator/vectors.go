package allocator

import "slices"

// Behind names the shards whose state is too old to stand beside those of the others: the vectors
// are of all shards, in their order. States among which there is none are one state of the cluster.
// For each message from one shard to another
//
//   - that was taken in, the sender's state must have it as sent, or its units would be there twice;
//   - that was acknowledged, the receiver's state must have it as taken in, or its units would be
//     nowhere.
//
// What was sent and not taken in is in the sender's outbox, and is delivered later.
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

// ahead reports whether the state of shard self has exchanged something with shard peer that the state
// of that one does not know of.
func (v *Vector) ahead(self int, of *Vector, peer int) bool {
	return v.Received[peer] > of.Sent[self] || v.Acked[peer] > of.Received[self]
}

// Equal reports whether two vectors are the same.
func (v *Vector) Equal(w *Vector) bool {
	return slices.Equal(v.Sent, w.Sent) && slices.Equal(v.Acked, w.Acked) && slices.Equal(v.Received, w.Received)
}

// Newest chooses the newest states of all shards among which none is behind. had has, by shard, the
// vectors of the states that it had, the oldest first; chosen are their places there. False: there are
// no such states.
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
