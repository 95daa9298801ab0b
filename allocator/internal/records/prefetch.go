package records

import (
	"stockade/allocator"
	"stockade/allocator/internal/container"
)

// PrefetchBatchSize is the number of commands that Prefetch handles at once. It is large enough for the CPU's
// memory reads to overlap, and small enough for the data to stay in the cache.
const PrefetchBatchSize = 64

// Prefetch loads the key index slots and the records that up to PrefetchBatchSize encoded commands will need into
// the CPU cache. The result only keeps the compiler from removing the reads.
func (t *Table) Prefetch(cmds [][]byte) (sum uint64) {
	var hashes [PrefetchBatchSize]uint64
	var handles [PrefetchBatchSize]Handle
	keys, found := 0, 0
	for _, cmd := range cmds[:min(len(cmds), PrefetchBatchSize)] {
		if key := allocator.IdempotencyKeyOf(cmd); key != nil {
			hashes[keys] = container.HashKey(key)
			keys++
		} else if h, ok := t.FindBySeq(allocator.ReservationSeqOf(cmd)); ok {
			handles[found] = h
			found++
		}
	}
	sum = t.byKey.Prefetch(hashes[:keys])
	for _, h := range handles[:found] {
		p, r := t.At(h)
		sum ^= uint64(r.Status) ^ p.expires[h.RecordIndex]
	}
	return sum
}
