package eventstore

import (
	"iter"
	"os"
	"path/filepath"
	"time"

	"stockade/raftfsm/events"
)

// ReadOffline iterates over the range and the encoded entries of each block that a stopped replica has stored in dir
// since a time. It modifies nothing, and treats unreadable data as a hole. The blocks come in no particular order, can
// overlap, and can contain the IDs of erased buyers.
func ReadOffline(dir string, since time.Time) iter.Seq2[events.Range, []byte] {
	return func(yield func(events.Range, []byte) bool) {
		files, _ := os.ReadDir(dir)
		for _, file := range files {
			s := parseSegmentName(file.Name())
			if s == nil || s.isSealed() && s.newestMillis < since.UnixMilli() {
				continue
			}
			data, _ := os.ReadFile(filepath.Join(dir, s.name))
			for b := range parseBlocks(data) {
				if b.unixMillis < since.UnixMilli() {
					continue
				}
				if entries, ok := b.decode(); ok && !yield(b.Range, entries) {
					return
				}
			}
		}
	}
}
