package backup

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"stockade/allocator"
	"stockade/internal/testutil/simtime"
	"stockade/raftfsm"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
	"stockade/shard/transport/peernet"
)

// followerGroup is the Group of a replica that is not the leader.
type followerGroup struct{ Group }

func (followerGroup) IsLeader() bool { return false }

// newRunWithFormerLeader returns a restore of one shard whose session leads to this node, which is no longer the
// leader. The shard has no other leader. The node's CheckServing returns reason.
func newRunWithFormerLeader(t *testing.T, reason shardrpc.Reason) *restoreRun {
	log := slog.New(slog.DiscardHandler)
	streams := peernet.New(peernet.Config{Log: log})
	t.Cleanup(streams.Close)
	directory := shardrpc.NewDirectory(shardrpc.DirectoryConfig{Shards: 1})
	t.Cleanup(directory.Close)
	follower := &Replica{
		Group:        followerGroup{},
		CheckServing: func(context.Context, bool) (shardrpc.Reason, shardrpc.NodeID) { return reason, "" },
	}
	service := New(Config{
		Node:      "n1",
		DataDir:   t.TempDir(),
		Directory: directory,
		Streams:   streams,
		Replica:   func(allocator.ShardID) *Replica { return follower },
		Log:       log,
	})
	sess, err := service.connect(t.Context(), "n1", 0)
	if err != nil {
		t.Fatal(err)
	}
	run := &restoreRun{
		service:        service,
		ctx:            t.Context(),
		header:         raftfsm.BackupHeader{BackupID: 1},
		progress:       &progressTracker{log: slog.New(slog.DiscardHandler)},
		leaderSessions: []*session{sess},
	}
	t.Cleanup(run.closeSessions)
	return run
}

func wantNotLeaderError(t *testing.T, err error) {
	t.Helper()
	unavailable, ok := errors.AsType[*shardrpc.UnavailableError](err)
	if !ok || unavailable.Reason != shardrpc.ReasonNotLeader {
		t.Errorf("the step returned %v, want an error that the shard has no leader", err)
	}
}

// TestRestoreStepLooksForNewLeader checks that a step that a former leader has declined does not count as done.
func TestRestoreStepLooksForNewLeader(t *testing.T) {
	for name, reason := range map[string]shardrpc.Reason{
		"the node stays a follower":                    shardrpc.ReasonNotLeader,
		"the node is elected again before it responds": shardrpc.ReasonNone,
	} {
		t.Run(name, func(t *testing.T) {
			simtime.Test(t, func(t *testing.T) {
				run := newRunWithFormerLeader(t, reason)
				began := time.Now()
				_, err := run.callLeader(t.Context(), 0, request{Op: opOpenShard, RestoreID: 1})
				wantNotLeaderError(t, err)
				if took := time.Since(began); took != leaderWaitTimeout {
					t.Errorf("the step looked for a new leader for %v, want %v", took, leaderWaitTimeout)
				}
			})
		})
	}
}

// TestLoadShardFailsOnFormerLeader uses a connection that has accepted the whole snapshot before the response
// arrives, as the connection to another node does if the snapshot is small.
func TestLoadShardFailsOnFormerLeader(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		local, remote := net.Pipe()
		defer func() { _ = local.Close() }()
		go func() {
			node := newSession(remote)
			_ = node.receive(new(request))
			_, _ = io.Copy(io.Discard, raftfsm.NewBlockReader(node.in))
			_ = node.send(response{UnavailableReason: shardrpc.ReasonNotLeader})
		}()
		run := &restoreRun{
			ctx:            t.Context(),
			header:         raftfsm.BackupHeader{BackupID: 1},
			progress:       &progressTracker{log: slog.New(slog.DiscardHandler)},
			leaderSessions: []*session{newSession(local)},
		}
		wantNotLeaderError(t, run.loadShard(0, strings.NewReader("snapshot")))
	})
}

// TestLoadShardDoesNotHangOnLocalFormerLeader covers the session of the coordinator with itself. That connection has
// no buffer, so both sides would block if the node responded while the coordinator is still sending.
func TestLoadShardDoesNotHangOnLocalFormerLeader(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		run := newRunWithFormerLeader(t, shardrpc.ReasonNotLeader)
		began := time.Now()
		wantNotLeaderError(t, run.loadShard(0, strings.NewReader("snapshot")))
		if took := time.Since(began); took != 0 {
			t.Errorf("the step took %v, want an immediate response", took)
		}
	})
}

// deposedGroup is the Group of a leader that loses its leadership while it commits an entry.
type deposedGroup struct{ Group }

func (deposedGroup) IsLeader() bool { return true }

func (deposedGroup) Append([]byte) raftfsm.PendingEntry {
	return func(context.Context) (any, error) { return nil, raft.ErrLeadershipLost }
}

func TestLeadershipLostDuringStepCountsAsLeaderChange(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		run := newRunWithFormerLeader(t, shardrpc.ReasonNotLeader)
		run.service.cfg.Cluster = func() *clusterconfig.Cluster { return new(clusterconfig.Cluster) }
		*run.service.cfg.Replica(0) = Replica{Group: deposedGroup{}, LogTime: func() allocator.Millis { return 1 }}
		wantNotLeaderError(t, run.closeShards())
	})
}
