package ledger

import "stockade/allocator"

// SalesGeneration returns the highest generation of the cluster-wide stop of sales that the shard has applied. Each
// stop and each resume starts a new generation.
func (s *persistentState) SalesGeneration() allocator.SalesGeneration { return s.salesStopGeneration }

// isPaused reports whether a SKU is paused, either by its own policy or because all sales are stopped.
func (s *persistentState) isPaused(b *bucket) bool {
	return b.policy.Paused || s.salesStopGeneration.Stopped()
}

// setSalesGeneration stops or resumes all sales, unless the shard has already applied the same or a later
// generation. After a resume, the units that arrived in the meantime go to the waitlists first.
func (s *State) setSalesGeneration(generation allocator.SalesGeneration) {
	if generation <= s.salesStopGeneration {
		return
	}
	s.salesStopGeneration = generation
	for _, bucketNo := range s.unsettledBucketsWithWaitlist() {
		s.settleAvailableUnits(bucketNo)
	}
}
