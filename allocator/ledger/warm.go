package ledger

import "stockade/allocator/internal/records"

// WarmBatch is how many commands Warm handles at once.
const WarmBatch = records.WarmBatch

// Warm prefetches the memory that a batch of commands will use: index slots of
// their keys, and records of their ids. With millions of records these are not
// in the processor's cache, and fetching them one by one takes Apply longer than
// everything else. Here the reads are independent, so that they overlap.
//
// Call it with up to WarmBatch commands before they are applied; it ignores
// more. Commands may be invalid. It needs exclusive access like Apply, and has
// no visible effect.
func (s *State) Warm(cmds [][]byte) {
	s.prefetchSink ^= s.records.Warm(cmds)
}
