package ledger

import (
	"runtime"
	"testing"
	"weak"

	"stockade/allocator"
)

// Each cart is shorter than the previous one, so it leaves the end of the scratch buffers as it was.
func TestReplacedBucketsAreFreed(t *testing.T) {
	const maxLines = 10
	c := newCatalogShard(t, maxLines, maxLines, allocator.Policy{})
	var versions []weak.Pointer[bucket]
	for lines := maxLines; lines > 0; lines-- {
		c.Freeze()
		c.begin(c.LogTime())
		measuredOrder{extraLines: lines - 1}.ship(c)
		versions = append(versions, weak.Make(c.stock.at(0)))
	}

	runtime.GC()
	// The last entry may refer to the current version, and to the one that it replaced.
	for i, version := range versions[:len(versions)-2] {
		if version.Value() != nil {
			t.Errorf("version %d of the buckets is still in memory, want it to be freed", i)
		}
	}
	runtime.KeepAlive(c)
}
