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
	c := &testShard{State: newTestState(t, Config{Shards: 1, Retention: 300}), t: t}
	c.begin(1000)
	for _, line := range cartLines(0, maxLines, 0) {
		c.mustApply(&allocator.PutSKU{SKU: line.SKU, HasOnHand: true, OnHand: maxLines})
	}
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
