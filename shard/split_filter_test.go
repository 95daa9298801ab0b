package shard

import (
	"context"
	"testing"
	"time"

	"stockade/internal/testutil/simtime"
	"stockade/shard/cluster/clusterconfig"
)

// TestSplitFilterIsReplaced checks that a node reads a filter after a split, after a restore and when its filter is
// old, and at no other time.
func TestSplitFilterIsReplaced(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		cluster := &clusterconfig.Cluster{HashSecret: "own"}
		reads := byte(0)
		cache := &splitFilterCache{
			cluster: func() *clusterconfig.Cluster { return cluster },
			read: func(context.Context) ([]byte, bool) {
				reads++
				return []byte{reads}, true
			},
		}
		expectFilter := func(when string, want string) {
			t.Helper()
			if cache.needsNewFilter() {
				cache.refresh(t.Context())
			}
			if got := string(cache.filter()); got != want {
				t.Errorf("%s, the filter is %q, want %q", when, got, want)
			}
		}
		expectFilter("before the split", "")
		cluster = &clusterconfig.Cluster{HashSecret: "own", WasSplit: true}
		expectFilter("after the split", "\x01")
		expectFilter("without a change", "\x01")
		cluster = &clusterconfig.Cluster{HashSecret: "from the backup", WasSplit: true}
		if got := cache.filter(); got != nil {
			t.Errorf("right after a restore, the filter is %q, want none", got)
		}
		expectFilter("after a restore", "\x02")
		<-time.After(splitFilterMaxAge + time.Second)
		expectFilter("after the maximum age", "\x03")
	})
}
