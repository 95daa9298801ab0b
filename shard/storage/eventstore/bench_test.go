package eventstore

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"stockade/raftfsm/events"
	"stockade/shard/storage/wal"
)

// writeHistory stores about the given number of bytes of entries, which compress to about a third. It returns the
// index after the last entry.
func writeHistory(b *testing.B, n *testNode, dir string, size int) uint64 {
	const entriesPerBlock, entryBytes = 64, 1024
	random := rand.New(rand.NewPCG(1, 1))
	r := n.open(dir, 1, 0)
	defer r.Close()
	next := uint64(1)
	for range size / (entriesPerBlock * entryBytes) {
		var entries []byte
		for i := range uint64(entriesPerBlock) {
			var text []byte
			for len(text) < entryBytes {
				text = fmt.Appendf(text, "a reservation of one unit of sneaker-black-42 by the buyer %016x", random.Uint64())
			}
			entries = events.AppendEntry(entries, events.Position{Index: next + i}, text)
		}
		must(b, r.Backfill(b.Context(), events.Range{First: next, Next: next + entriesPerBlock}, time.Now(), entries))
		next += entriesPerBlock
	}
	return next
}

// BenchmarkHistory measures a restart, and reading all events after a restart, for two sizes of the history.
func BenchmarkHistory(b *testing.B) {
	for _, size := range []int{50 << 20, 500 << 20} {
		n, dir := startNode(b, wal.OS{}, DefaultLimits()), b.TempDir()
		next := writeHistory(b, n, dir, size)
		b.Run(fmt.Sprintf("restart/%dMiB", size>>20), func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				n.open(dir, next, 0).Close()
			}
		})
		b.Run(fmt.Sprintf("read/%dMiB", size>>20), func(b *testing.B) {
			b.SetBytes(int64(size))
			for b.Loop() {
				r := n.open(dir, next, 0)
				for at := r.Oldest(); at.Index < next; {
					page, err := r.Read(at)
					must(b, err)
					at = page.Next
				}
				r.Close()
			}
		})
	}
}
