package raftgroup

import (
	"context"
	"errors"
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"stockade/internal/testutil/simtime"
	"stockade/shard/cluster/placement"
	"stockade/shard/storage/wal"
)

// TestInterruptedBootstrap covers a crash after the first term was stored, but before the first entry. If that happens
// on every node, the group could otherwise never elect a leader.
func TestInterruptedBootstrap(t *testing.T) {
	dir := t.TempDir()
	store, err := wal.Open(wal.Config{Dir: filepath.Join(dir, "wal"), Shards: 1, SegmentSize: 64 << 10, WriteTimeout: time.Minute})
	must(t, err)
	defer store.Close()
	must(t, store.Log(0).Votes().SetUint64([]byte(wal.KeyCurrentTerm), 1))
	g, err := Open(Config{
		Self: "a", Dir: filepath.Join(dir, "replica"), WAL: store,
		Raft: *raft.DefaultConfig(), Metrics: NewMetrics(nil), Log: testLogger(),
	})
	must(t, err)
	must(t, g.Bootstrap([]string{"a"}))
	if last, _ := store.Log(0).LastIndex(); last != 1 {
		t.Errorf("the log ends at index %d, want the first entry", last)
	}
}

// TestShutdownWaitsForMembershipChange checks that no change is pending when Raft shuts down. A pending change might
// never complete.
func TestShutdownWaitsForMembershipChange(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		leader, follower := waitForLeader(t, startReplicas(t, "a", "b"))
		defer stallDisk(follower)()
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		if err := leader.ChangeMembership(ctx, placement.AddNonvoter, "c"); !errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("ChangeMembership returned %v, want a timeout", err)
		}
		leader.PrepareShutdown(t.Context())
		if leader.CommittedServers() == nil {
			t.Error("PrepareShutdown returned while the change was pending")
		}
		if err := leader.ChangeMembership(t.Context(), placement.AddNonvoter, "d"); !errors.Is(err, raft.ErrRaftShutdown) {
			t.Errorf("a later change returned %v, want ErrRaftShutdown", err)
		}
	})
}
