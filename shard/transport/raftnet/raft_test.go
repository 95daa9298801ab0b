package raftnet

import (
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"stockade/internal/testutil/memnet"
	"stockade/internal/testutil/simtime"
)

// Groups of three replicas share their nodes' connections while nodes are partitioned. In the end
// every replica must have all committed entries.
func TestGroupsSurvivePartitions(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		n := memnet.New()
		ids := []raft.ServerID{"a", "b", "c"}
		groups := make([][]*replica, 4)
		for _, id := range ids {
			h := openNode(t, n, string(id))
			defer h.shutdown()
			for s := range groups {
				r := openReplica(t, h.startTransport(uint16(s)), ids, nil)
				defer func() { check(t, r.Shutdown().Error()) }()
				groups[s] = append(groups[s], r)
			}
		}
		for round := range 12 {
			for s, group := range groups {
				last := fmt.Sprintf("%d-%d", round, s)
				l := waitForLeader(t, group)
				n.Isolate(string(l.id), true)
				rest := make([]*replica, 0, 2)
				for _, r := range group {
					if r != l {
						rest = append(rest, r)
					}
				}
				check(t, waitForLeader(t, rest).Apply([]byte(last), 0).Error())
				n.Isolate(string(l.id), false)
				waitForApplied(t, group, last)
			}
		}
	})
}

// slowNetwork returns a network that delays each packet.
func slowNetwork(t *testing.T, delay time.Duration) *memnet.Network {
	w := memnet.NewLinks(func() time.Duration { return delay }, nil)
	t.Cleanup(w.WaitConnsClosed)
	return memnet.NewWithLinks(w)
}

// While a replica receives a snapshot that takes seconds, no other shard may lose its leader.
func TestSnapshotDoesNotDelayOtherShards(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		n, ids := slowNetwork(t, 5*time.Millisecond), []raft.ServerID{"a", "b", "c"}
		var large, other []*replica
		for _, id := range ids {
			h := openNode(t, n, string(id))
			defer h.shutdown()
			large = append(large, openReplica(t, h.startTransport(0), ids, func(c *raft.Config, r *replica) {
				c.TrailingLogs, r.fsm.snapshotPadding = 1, 32<<20
			}))
			other = append(other, openReplica(t, h.startTransport(1), ids, nil))
		}
		for _, r := range append(other, large...) {
			defer func() { check(t, r.Shutdown().Error()) }()
		}
		l := waitForLeader(t, large)
		away := large[0]
		if away == l {
			away = large[1]
		}
		n.Isolate(string(away.id), true)
		for i := range 100 {
			check(t, l.Apply(fmt.Append(nil, i), 0).Error())
		}
		check(t, l.Snapshot().Error())
		n.Isolate(string(away.id), false)
		waitForLeader(t, other)
		time.Sleep(2 * time.Second) // the returning replica may have disturbed it
		was := waitForLeader(t, other)
		term := was.CurrentTerm()
		waitForApplied(t, large, "99")
		if got := away.Stats()["last_snapshot_index"]; got == "0" {
			t.Error("the replica caught up without a snapshot, want it to install one")
		}
		if now := waitForLeader(t, other); now != was || now.CurrentTerm() != term {
			t.Errorf("the other shard has leader %s in term %d, want %s in term %d as before", now.id, now.CurrentTerm(), was.id, term)
		}
	})
}

// The library's transport handles heartbeats on its own goroutine instead of Raft's main loop, which is a hazard
// (hashicorp/raft issue 695). This package's transport must not do that.
func TestHeartbeatsGoThroughTheMainLoop(t *testing.T) {
	tests := map[string]struct {
		open     func(*testing.T) (from, to raft.Transport)
		shortcut bool
	}{
		"raftnet": {func(t *testing.T) (raft.Transport, raft.Transport) {
			var hosts []*testNode
			for range 2 {
				h := openNodeOn(t, tcpNetwork{}, "127.0.0.1:0")
				t.Cleanup(h.shutdown)
				hosts = append(hosts, h)
			}
			return hosts[0].startTransport(0), hosts[1].startTransport(0)
		}, false},
		// If this one fails, the library has changed.
		"library": {func(t *testing.T) (raft.Transport, raft.Transport) {
			var both []*raft.NetworkTransport
			for range 2 {
				n, err := raft.NewTCPTransport("127.0.0.1:0", nil, 1, time.Minute, nil)
				check(t, err)
				t.Cleanup(func() { check(t, n.Close()) })
				both = append(both, n)
			}
			return both[0], both[1]
		}, true},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			from, to := tt.open(t)
			var shortcut atomic.Bool
			respond := func(rpc raft.RPC) { rpc.Respond(&raft.AppendEntriesResponse{Success: true}, nil) }
			to.SetHeartbeatHandler(func(rpc raft.RPC) {
				shortcut.Store(true)
				respond(rpc)
			})
			stop := make(chan struct{})
			defer close(stop)
			go func() { // the main loop
				select {
				case rpc := <-to.Consumer():
					respond(rpc)
				case <-stop:
				}
			}()
			req := &raft.AppendEntriesRequest{RPCHeader: rpcHeader("a"), Term: 1}
			var resp raft.AppendEntriesResponse
			if err := from.AppendEntries(raft.ServerID(to.LocalAddr()), to.LocalAddr(), req, &resp); err != nil || !resp.Success {
				t.Fatalf("AppendEntries returned %+v, %v, want success", resp, err)
			}
			if shortcut.Load() != tt.shortcut {
				t.Errorf("the heartbeat bypassed the main loop = %v, want %v", shortcut.Load(), tt.shortcut)
			}
		})
	}
}

// Pipelining must be disabled, because it can block a follower silently (hashicorp/raft issue 612).
func TestPipeliningIsDisabled(t *testing.T) {
	if _, err := new(Transport).AppendEntriesPipeline("b", "b"); !errors.Is(err, raft.ErrPipelineReplicationNotSupported) {
		t.Errorf("AppendEntriesPipeline returned %v, want ErrPipelineReplicationNotSupported", err)
	}
}
