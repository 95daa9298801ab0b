package shard

import (
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"stockade/internal/testutil/simtime"
	"stockade/raftfsm"
	"stockade/shard/shardrpc"
	"stockade/shard/transport/peerport"
)

// sumCounter returns the sum of all series of a node's counter.
func sumCounter(t *testing.T, n *Node, name string) (sum float64) {
	t.Helper()
	families, err := n.cfg.Metrics.(*prometheus.Registry).Gather()
	must(t, err)
	for _, family := range families {
		if family.GetName() != name {
			continue
		}
		for _, m := range family.GetMetric() {
			sum += m.GetCounter().GetValue()
		}
	}
	return sum
}

func firstLogIndex(n *Node) uint64 {
	first, _ := n.wal.Log(0).FirstIndex()
	return first
}

// slowSnapshotNetwork delays each large write by three seconds. In these tests, only snapshots cause such writes.
type slowSnapshotNetwork struct {
	peerport.Network
	delayedWrites *atomic.Int64
}

func (n slowSnapshotNetwork) Dial(ctx context.Context, node, addr string) (net.Conn, error) {
	conn, err := n.Network.Dial(ctx, node, addr)
	if err != nil {
		return nil, err
	}
	return slowSnapshotConn{conn, n.delayedWrites}, nil
}

type slowSnapshotConn struct {
	net.Conn
	delayedWrites *atomic.Int64
}

func (c slowSnapshotConn) Write(b []byte) (int, error) {
	if len(b) >= 32<<10 {
		c.delayedWrites.Add(1)
		<-time.After(3 * time.Second)
	}
	return c.Conn.Write(b)
}

// TestOneSnapshotSuffices lets the leader take several snapshots while a follower is still receiving the first.
func TestOneSnapshotSuffices(t *testing.T) {
	t.Run("default", func(t *testing.T) { testOneSnapshotSuffices(t, nil) })
	t.Run("fixed", func(t *testing.T) { testOneSnapshotSuffices(t, func(cfg *Config) { keepEntries(cfg, 1) }) })
}

func testOneSnapshotSuffices(t *testing.T, change func(*Config)) {
	simtime.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 3, 1, change)
		var delayedWrites atomic.Int64
		c.configureNode = func(cfg *Config) { cfg.Network = slowSnapshotNetwork{cfg.Network, &delayedWrites} }
		c.startAll()
		defer c.stopAll()
		c.waitForPlacement()
		leader := c.waitForLeader(0)
		follower := c.otherNode(leader)
		c.net.Isolate(string(follower.ID()), true)
		for i := range 100 {
			c.createLargeSKU(leader, 0, fmt.Sprint("large-", i))
		}
		snapshotWithoutAbsentees(t, leader)
		c.createSKU(leader, 0, "between")
		snapshotWithoutAbsentees(t, leader)
		sentIndex := leader.replica(0).group.SnapshotIndex()
		c.net.Isolate(string(follower.ID()), false)
		eventually(t, "the leader sends a snapshot", func() bool { return delayedWrites.Load() > 0 })
		for round := range 3 {
			for i := range 3 {
				c.createSKU(leader, 0, fmt.Sprint("sku-", round, i))
			}
			snapshotWithoutAbsentees(t, leader)
		}
		eventually(t, "the follower reports that it is catching up", func() bool { return follower.status().Shards[0].CatchingUp })
		c.createSKU(leader, 0, "last")
		eventually(t, "the follower has caught up", func() bool { return hasSKU(follower, 0, "last") })
		if sent := sumCounter(t, leader, "stockade_snapshots_sent_total"); sent != 1 {
			t.Errorf("the leader sent %v snapshots, want 1", sent)
		}
		<-time.After(2 * c.base.Storage.Snapshots.CheckInterval)
		if first := firstLogIndex(leader); first <= sentIndex {
			t.Errorf("the leader's log starts at %d after the follower has caught up, want it trimmed beyond %d", first, sentIndex)
		}
	})
}

// TestSnapshotsFollowTheAmountOfChange also checks that the log reaches back exactly to the previous snapshot. An
// absent follower needs that much, and an erased buyer must not stay longer.
func TestSnapshotsFollowTheAmountOfChange(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 1, 1, func(cfg *Config) { cfg.Storage.Snapshots.Entries = 5 })
		c.startAll()
		defer c.stopAll()
		n := c.waitForLeader(0)
		createAndCount := func(prefix string, skus int, wantSnapshots float64) {
			t.Helper()
			for i := range skus {
				c.createLargeSKU(n, 0, fmt.Sprint(prefix, i))
			}
			<-time.After(2 * c.base.Storage.Snapshots.CheckInterval)
			if got := sumCounter(t, n, "stockade_snapshots_written_total"); got != wantSnapshots {
				t.Fatalf("the node has written %v snapshots, want %v", got, wantSnapshots)
			}
		}
		createAndCount("a", 100, 1)
		previous := n.replica(0).group.SnapshotIndex()
		createAndCount("b", 8, 1)
		if got := n.replica(0).group.NextSnapshotBytes(); got < 108*4000 {
			t.Errorf("NextSnapshotBytes returned %d, want room for 108 SKUs of 4,000 bytes", got)
		}
		createAndCount("c", 12, 2)
		if first := firstLogIndex(n); first != previous+1 {
			t.Errorf("the log starts at %d, want it to follow the previous snapshot at %d", first, previous)
		}
	})
}

// TestInstallationEndsEventSnapshot covers a stuck consumer, whose view would keep a follower's old state in memory.
func TestInstallationEndsEventSnapshot(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 3, 1, func(cfg *Config) { keepEntries(cfg, 0) })
		c.startAll()
		defer c.stopAll()
		c.waitForPlacement()
		leader := c.waitForLeader(0)
		follower := c.otherNode(leader)
		c.createSKU(leader, 0, "first")
		eventually(t, "the follower has the SKU", func() bool { return hasSKU(follower, 0, "first") })
		_, err := follower.LocalRPC().ReadEvents(t.Context(), shardrpc.EventsRequest{}, func([]byte) error {
			c.net.Isolate(string(follower.ID()), true)
			c.createSKU(leader, 0, "second")
			snapshotWithoutAbsentees(t, leader)
			c.net.Isolate(string(follower.ID()), false)
			eventually(t, "the follower has caught up", func() bool { return hasSKU(follower, 0, "second") })
			return nil
		})
		if !errors.Is(err, raftfsm.ErrStateReplaced) {
			t.Errorf("ReadEvents returned %v, want ErrStateReplaced", err)
		}
	})
}

// TestLeaderReplacesCorruptSnapshot checks that a follower neither loads a corrupt snapshot nor waits for it forever.
func TestLeaderReplacesCorruptSnapshot(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 3, 1, func(cfg *Config) { keepEntries(cfg, 0) })
		c.startAll()
		defer c.stopAll()
		c.waitForPlacement()
		leader := c.waitForLeader(0)
		follower := c.otherNode(leader)
		c.net.Isolate(string(follower.ID()), true)
		c.createLargeSKU(leader, 0, "large")
		snapshotWithoutAbsentees(t, leader)
		corruptByte(t, filepath.Join(listSnapshots(t, leader.cfg)[0], "state.bin"), 0.5)
		c.net.Isolate(string(follower.ID()), false)
		<-time.After(3 * c.base.Storage.Snapshots.CheckInterval)
		if len(follower.Fatal()) > 0 {
			t.Fatalf("the follower stopped with %v, want it to keep running", <-follower.Fatal())
		}
		eventually(t, "the follower has caught up", func() bool { return hasSKU(follower, 0, "large") })
	})
}

// TestIdleLeaderInformsReturningFollower checks that a follower need not wait for Raft's CommitTimeout to become ready.
func TestIdleLeaderInformsReturningFollower(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		const commitTimeout = 10 * time.Second
		c := newTestCluster(t, 3, 1, func(cfg *Config) { cfg.Timing.Commit = commitTimeout })
		c.startAll()
		defer c.stopAll()
		c.waitForPlacement()
		leader := c.waitForLeader(0)
		c.createSKU(leader, 0, "shoe")
		eventually(t, "all replicas have the SKU", func() bool { return c.allHaveSKU("shoe") })
		name := string(c.otherNode(leader).ID())
		c.stop(name)
		<-time.After(2 * commitTimeout)
		c.start(name)
		<-time.After(commitTimeout / 2)
		if c.nodes[name].status().Shards[0].CommitIndex == 0 {
			t.Error("the follower has not received the commit index")
		}
	})
}
