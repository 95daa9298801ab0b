package allocator

// WarmBatch is how many commands Warm handles at once: enough to keep the
// processor's reads overlapping, few enough to stay in its cache.
const WarmBatch = 64

// Warm prefetches the memory that a batch of commands will use: index slots of
// their keys, and records of their ids. With millions of records these are not
// in the processor's cache, and fetching them one by one takes Apply longer than
// everything else. Here the reads are independent, so that they overlap.
//
// Call it with up to WarmBatch commands before they are applied; it ignores
// more. Commands may be invalid. It needs exclusive access like Apply, and has
// no visible effect.
func (s *State) Warm(cmds [][]byte) {
	cmds = cmds[:min(len(cmds), WarmBatch)]
	s.prefetchSink ^= s.warmKeys(cmds) ^ s.warmRecords(cmds)
}

// warmKeys reads the index slots of the commands' keys. The sum of what it read
// keeps the compiler from removing the reads.
func (s *data) warmKeys(cmds [][]byte) (sum uint64) {
	var segments [WarmBatch]*segment
	var hashes [WarmBatch]uint64
	n := 0
	for _, cmd := range cmds {
		if len(cmd) > len(Key{}) && Kind(cmd[0]).keyed() {
			hash := hashKey((*Key)(cmd[1:]))
			segments[n], hashes[n] = s.records.byKey.segment(hash), hash
			n++
		}
	}
	for i, segment := range segments[:n] {
		sum ^= segment.slots[segment.home(hashes[i])]
	}
	return sum
}

// warmRecords reads the records that commands name, and their expiries.
func (s *data) warmRecords(cmds [][]byte) (sum uint64) {
	var handles [WarmBatch]handle
	n := 0
	for _, cmd := range cmds {
		if len(cmd) > 0 && Kind(cmd[0]).named() {
			c := cursor{b: cmd, at: 1}
			c.uvarint() // the shard
			if h, ok := s.records.byID(c.uvarint()); ok {
				handles[n] = h
				n++
			}
		}
	}
	for _, h := range handles[:n] {
		p, r := s.records.at(h)
		sum ^= uint64(r.status) ^ p.expires[h.at]
	}
	return sum
}

func (k Kind) keyed() bool {
	return k == KindReserve || k == KindReturn || k == KindShip || k == KindChange || k == KindExchange || k == KindCount || k == KindMoveStock || k >= KindPutSKU && k <= KindAdjust && k != KindSetPaused
}

func (k Kind) named() bool { return k >= KindConfirm && k <= KindExtend }
