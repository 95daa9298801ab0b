package router

import (
	"fmt"
	"slices"
	"testing"

	"stockade/shard/shardrpc"
)

// TestShortenedHistoriesAreCompared checks that a replica on a small disk counts as a copy unless another one has
// clearly more events. Otherwise, a cluster of equally small disks could never tolerate a failure.
func TestShortenedHistoriesAreCompared(t *testing.T) {
	statuses := make([]shardrpc.MemberStatus, 3)
	for i, entries := range []uint64{1000, 900, 899} {
		statuses[i].Node = shardrpc.NodeID(fmt.Sprint("n", i))
		statuses[i].Status.Shards = []shardrpc.ShardStatus{{HistoryShortened: true, HistoryEntries: entries}}
	}
	var got []bool
	for _, r := range mergeShardReports(0, statuses).Replicas {
		got = append(got, r.EventHistoryShortened)
	}
	if want := []bool{false, false, true}; !slices.Equal(got, want) {
		t.Errorf("the histories are reported as shortened: %v, want %v", got, want)
	}
}
