package raftgroup

import (
	"testing"

	"stockade/internal/testutil/simtime"
)

// TestLogKeepsLastEntryOfSlowSnapshot lets the log grow by more than the trailing entries while a snapshot is written.
// Once the next snapshot exists, a follower that has installed this one can continue only if the log has its last entry.
func TestLogKeepsLastEntryOfSlowSnapshot(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		leader, _ := waitForLeader(t, startReplicas(t, "a"))
		commitNextRecord(t, leader)
		leader.compactor.policy.Trailing = 1000 // The log is trimmed only below, after it has grown.
		must(t, leader.Raft.Snapshot().Error())
		snapshotIndex := leader.SnapshotIndex()
		for range 3 {
			commitNextRecord(t, leader)
		}
		leader.compactor.policy.Trailing = 1
		leader.compactor.recordSnapshot(snapshotIndex, 0)
		if first := leader.logTracker.firstIndex(); first != snapshotIndex {
			t.Errorf("the log starts at %d, want the snapshot's last entry %d", first, snapshotIndex)
		}
	})
}
