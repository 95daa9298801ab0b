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
			h := open(t, n, string(id))
			defer h.shut()
			for s := range groups {
				r := openReplica(t, h.serving(uint16(s)), ids, nil)
				defer func() { check(t, r.Shutdown().Error()) }()
				groups[s] = append(groups[s], r)
			}
		}
		for round := range 12 {
			for s, group := range groups {
				last := fmt.Sprintf("%d-%d", round, s)
				l := leader(t, group)
				n.Isolate(string(l.id), true)
				rest := make([]*replica, 0, 2)
				for _, r := range group {
					if r != l {
						rest = append(rest, r)
					}
				}
				check(t, leader(t, rest).Apply([]byte(last), 0).Error())
				n.Isolate(string(l.id), false)
				agree(t, group, last)
			}
		}
	})
}

// slowNetwork is a network with a delay.
func slowNetwork(t *testing.T, delay time.Duration) *memnet.Network {
	w := memnet.NewWires(func() time.Duration { return delay }, nil)
	t.Cleanup(w.Wait)
	return memnet.NewOver(w)
}

// A replica gets a snapshot that takes seconds. No other shard may lose its leader meanwhile.
func TestSnapshotHoldsUpNoOtherShard(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		n, ids := slowNetwork(t, 5*time.Millisecond), []raft.ServerID{"a", "b", "c"}
		var large, other []*replica
		for _, id := range ids {
			h := open(t, n, string(id))
			defer h.shut()
			large = append(large, openReplica(t, h.serving(0), ids, func(c *raft.Config, r *replica) {
				c.TrailingLogs, r.notes.content = 1, 32<<20
			}))
			other = append(other, openReplica(t, h.serving(1), ids, nil))
		}
		for _, r := range append(other, large...) {
			defer func() { check(t, r.Shutdown().Error()) }()
		}
		l := leader(t, large)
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
		leader(t, other)
		time.Sleep(2 * time.Second) // the returning replica may have disturbed it
		was := leader(t, other)
		term := was.CurrentTerm()
		agree(t, large, "99")
		if got := away.Stats()["last_snapshot_index"]; got == "0" {
			t.Error("it came without a snapshot")
		}
		if now := leader(t, other); now != was || now.CurrentTerm() != term {
			t.Errorf("the other shard has leader %s in term %d, and had %s in %d", now.id, now.CurrentTerm(), was.id, term)
		}
	})
}

// Hazard: the library's transport handles heartbeats on its own goroutine, not in Raft's main loop
// (hashicorp/raft issue 695). Ours must not.
func TestHeartbeatsGoThroughTheMainLoop(t *testing.T) {
	tests := map[string]struct {
		open     func(*testing.T) (from, to raft.Transport)
		shortcut bool
	}{
		"raftnet": {func(t *testing.T) (raft.Transport, raft.Transport) {
			var hosts []*host
			for range 2 {
				h := openOn(t, tcp{}, "127.0.0.1:0")
				t.Cleanup(h.shut)
				hosts = append(hosts, h)
			}
			return hosts[0].serving(0), hosts[1].serving(0)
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
				t.Fatal(err, resp)
			}
			if shortcut.Load() != tt.shortcut {
				t.Errorf("past the main loop: %v, want %v", shortcut.Load(), tt.shortcut)
			}
		})
	}
}

// Hazard: the pipeline can block a follower silently (hashicorp/raft issue 612), so there must be
// none.
func TestThereIsNoPipeline(t *testing.T) {
	if _, err := new(Transport).AppendEntriesPipeline("b", "b"); !errors.Is(err, raft.ErrPipelineReplicationNotSupported) {
		t.Errorf("got %v", err)
	}
}
