package levels

import (
	"fmt"
	"testing"
	"time"

	"stockade/allocator"
	"stockade/internal/testutil/simtime"
	"stockade/shard/shardrpc"
)

func TestRarelyUsedSKUsAreNotPolled(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		directory := shardrpc.NewDirectory(shardrpc.DirectoryConfig{Shards: 1})
		defer directory.Close()
		table := NewTable(Config{Directory: directory})
		defer table.Close()

		for range 2 * minPopularUses {
			for i := range 500 {
				table.RecordUse(allocator.SKU(fmt.Sprint("catalogue-", i)))
			}
			<-time.After(popularityWindow / 2)
		}
		if got := table.tracked.len(); got != maxSKUsTrackedOnFirstUse {
			t.Errorf("expected %d polled SKUs, got %d", maxSKUsTrackedOnFirstUse, got)
		}
		for use := 1; use <= minPopularUses; use++ {
			if kept, want := table.RecordUse("popular"), use == minPopularUses; kept != want {
				t.Errorf("use %d of a popular SKU: expected Want to return %v, got %v", use, want, kept)
			}
		}
		if !table.Track("awaited") {
			t.Error("expected Keep to accept a SKU on its first use, but it returned false")
		}
	})
}
