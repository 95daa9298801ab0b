package records

import (
	"stockade/allocator"
	"stockade/allocator/internal/container"
)

// WarmBatch is how many commands Warm handles at once: enough to keep the
// processor's reads overlapping, few enough to stay in its cache.
const WarmBatch = 64

// Warm reads the index slots of the keys of up to WarmBatch encoded commands, and the records that they name. The sum of what it read
// keeps the compiler from removing the reads.
func (t *Table) Warm(cmds [][]byte) (sum uint64) {
	var hashes [WarmBatch]uint64
	var handles [WarmBatch]Handle
	keys, named := 0, 0
	for _, cmd := range cmds[:min(len(cmds), WarmBatch)] {
		if key := allocator.KeyOf(cmd); key != nil {
			hashes[keys] = container.HashKey(key)
			keys++
		} else if h, ok := t.ByID(allocator.SeqOf(cmd)); ok {
			handles[named] = h
			named++
		}
	}
	sum = t.byKey.Warm(hashes[:keys])
	for _, h := range handles[:named] {
		p, r := t.At(h)
		sum ^= uint64(r.Status) ^ p.expires[h.At]
	}
	return sum
}
