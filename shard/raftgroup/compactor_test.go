package raftgroup

import (
	"testing"

	"stockade/internal/testutil/simtime"
)

// TestLogKeepsLastEntryOfSlowSnapshot lets the log grow by more than the trailing entries while a snapshot is written.
// A follower that installs the snapshot needs the snapshot's last entry in the leader's log once a newer snapshot exists.
// Older entries must still be deleted, because they can contain an erased buyer.
func TestLogKeepsLastEntryOfSlowSnapshot(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		leader, _ := waitForLeader(t, startReplicas(t, "a"))
		commitNextRecord(t, leader)
		leader.compactor.policy.Trailing = 1000 // The log is trimmed only below, after it has grown.
		must(t, leader.raft.Snapshot().Error())
		snapshotIndex := leader.SnapshotIndex()
		for range 3 {
			commitNextRecord(t, leader)
		}
		leader.compactor.policy.Trailing = 2
		leader.compactor.recordSnapshot(snapshotIndex, 0)
		if first := leader.logTracker.firstIndex(); first != snapshotIndex {
			t.Errorf("the log starts at %d, want the snapshot's last entry %d", first, snapshotIndex)
		}
	})
}
