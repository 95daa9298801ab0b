package raftgroup

import (
	"context"
	"testing"
	"time"

	"stockade/internal/testutil/simtime"
)

// TestLeadershipTransferIsDetected checks that the watchdog can see a transfer in progress, which it needs to
// detect a stuck one (hashicorp/raft issue 696). The target's disk hangs, so that the transfer takes long enough.
func TestLeadershipTransferIsDetected(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		leader, target := waitForLeader(t, startReplicas(t, "a", "b"))
		if leader.isTransferringLeadership(context.Background()) {
			t.Fatal("isTransferringLeadership is true before any transfer, want false")
		}
		commitNextRecord(t, leader)
		eventually(t, "the follower has everything", func() bool {
			lag, heard := leader.FollowerLags()[target.cfg.Self]
			return heard && lag == 0
		})
		release := stallDisk(target)
		defer release()
		leader.raft.Barrier(0) // The target must write this entry before it can be elected.
		result := make(chan error, 1)
		go func() { result <- leader.TransferLeadership(context.Background(), "") }()
		eventually(t, "the transfer is seen", func() bool { return leader.isTransferringLeadership(context.Background()) })
		t.Log("the transfer ended:", <-result) // It may time out or succeed.
	})
}

func TestTransferTimer(t *testing.T) {
	var w leadershipTransferTimer
	now := time.Now()
	steps := []struct {
		after        time.Duration
		transferring bool
		want         bool
	}{
		{0, false, false}, {2 * time.Second, true, false}, {8 * time.Second, true, false},
		{9 * time.Second, false, false}, {10 * time.Second, true, false}, {19 * time.Second, true, false},
		{20 * time.Second, true, true},
	}
	for _, s := range steps {
		if got := w.isOverdue(now.Add(s.after), s.transferring); got != s.want {
			t.Errorf("isOverdue after %v = %v, want %v", s.after, got, s.want)
		}
	}
}

// TestStuckFollowerIsNoticed covers a follower that accepts heartbeats but no entries (hashicorp/raft issue 612).
func TestStuckFollowerIsNoticed(t *testing.T) {
	began := time.Now()
	steps := []struct {
		after time.Duration
		state followerState
		want  bool
	}{
		{0, followerState{lag: 5, ackedIndex: 7, responsive: true}, false},
		{9 * time.Second, followerState{lag: 9, ackedIndex: 7, responsive: true}, false},
		{10 * time.Second, followerState{lag: 9, ackedIndex: 8, responsive: true}, false}, // It made progress.
		{19 * time.Second, followerState{lag: 20, ackedIndex: 8, responsive: true}, false},
		{20 * time.Second, followerState{lag: 20, ackedIndex: 8, responsive: true}, true},
		{22 * time.Second, followerState{lag: 20, ackedIndex: 8, responsive: true}, false}, // At most once per minute.
		{81 * time.Second, followerState{lag: 20, ackedIndex: 8, responsive: true}, true},
		{100 * time.Second, followerState{lag: 20, ackedIndex: 8}, false}, // It is down, not stuck.
		{120 * time.Second, followerState{lag: 0, ackedIndex: 28, responsive: true}, false},
		{200 * time.Second, followerState{lag: 1, ackedIndex: 28, responsive: true}, false}, // It was idle until now.
		{202 * time.Second, followerState{lag: 0, ackedIndex: 29, responsive: true}, false},
	}
	var w stuckFollowerDetector
	for _, s := range steps {
		if got := w.shouldAlarm(began.Add(s.after), s.state); got != s.want {
			t.Errorf("shouldAlarm after %v = %v, want %v", s.after, got, s.want)
		}
	}
}

func TestFollowerThatAppliesItsLogIsNotStuck(t *testing.T) {
	var detector stuckFollowerDetector
	now := time.Now()
	state := followerState{lag: 100, ackedIndex: 1_000_000, responsive: true}
	for range 30 {
		now = now.Add(watchdogInterval)
		state.appliedIndex += 1000
		if detector.shouldAlarm(now, state) {
			t.Fatal("got an alarm while the follower applies entries, want none")
		}
	}
	if !detector.shouldAlarm(now.Add(stuckFollowerTimeout), state) {
		t.Error("got no alarm after the follower stopped applying entries, want one")
	}
}
