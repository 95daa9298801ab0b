package ledger

import "stockade/allocator/internal/records"

// PrefetchBatchSize is the maximum number of commands that Prefetch handles in one call.
const PrefetchBatchSize = records.PrefetchBatchSize

// Prefetch loads the memory that a batch of commands will use into the CPU cache: the index slots of their keys and
// the records of their IDs. With millions of records, these cache misses take longer than everything else in Apply.
// The reads in Prefetch are independent of each other, so their cache misses overlap.
//
// Call it with up to PrefetchBatchSize commands before applying them. It ignores any further commands, and
// tolerates invalid ones. It needs exclusive access like Apply, and has no visible effect.
func (s *State) Prefetch(cmds [][]byte) {
	s.prefetchSink ^= s.records.Prefetch(cmds)
}
