package shard

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"stockade/allocator"
	"stockade/internal/testutil/simtime"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/cluster/placement"
	"stockade/shard/shardrpc"
	"stockade/shard/storage/simdisk"
)

// join starts a node that is not one of the initial nodes.
func (c *testCluster) join(name string) {
	c.t.Helper()
	c.disks[name] = simdisk.New(1, func() time.Duration { return 0 })
	c.start(name)
}

// changeCluster applies a change to a node, through any other running node.
func (c *testCluster) changeCluster(op clusterconfig.Op, node string) error {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	for _, n := range c.nodes {
		if string(n.ID()) != node {
			_, err := n.Change(ctx, clusterconfig.Change{Op: op, Node: shardrpc.NodeID(node)})
			return err
		}
	}
	return nil
}

// describeMisplacement describes a replica or leader that does not match the newest configuration on some running
// node. It returns "" if everything matches.
func (c *testCluster) describeMisplacement() string {
	var newest *clusterconfig.Cluster
	for _, n := range c.nodes {
		if now := n.Cluster(); newest == nil || now.Revision > newest.Revision {
			newest = now
		}
	}
	for name, n := range c.nodes {
		if n.Cluster().Revision != newest.Revision {
			return name + " does not know the newest cluster"
		}
		for shard, hosts := range newest.Hosts {
			r, here := n.replica(allocator.ShardID(shard)), slices.Contains(hosts, name)
			if here != (r != nil) {
				return fmt.Sprintf("%s has a replica of shard %d: %v; the assigned hosts are %v", name, shard, !here, hosts)
			}
			if r == nil {
				continue
			}
			voters := r.Voters()
			slices.Sort(voters)
			want := slices.Clone(hosts)
			slices.Sort(want)
			if fmt.Sprint(voters) != fmt.Sprint(want) || r.group.IsRebuilding() {
				return fmt.Sprintf("shard %d has the voters %v on %s; the assigned hosts are %v", shard, voters, name, hosts)
			}
			if leads := string(n.ID()) == hosts[0]; leads != r.isReadyLeader() {
				return fmt.Sprintf("%s leads shard %d: %v; the assigned hosts are %v", name, shard, !leads, hosts)
			}
		}
	}
	return ""
}

// waitForPlacement waits until all replicas and leaders match the configuration.
func (c *testCluster) waitForPlacement() {
	c.t.Helper()
	deadline := time.Now().Add(2 * time.Minute)
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	for what := c.describeMisplacement(); what != ""; what = c.describeMisplacement() {
		if time.Now().After(deadline) {
			c.t.Fatalf("timed out waiting for the placement to match the configuration: %s", what)
		}
		<-tick.C
	}
}

// TestChangeReachesAllNodes checks that all nodes have a change when Change returns, even nodes without a replica
// of shard 0. A new API token relies on this to work everywhere immediately.
func TestChangeReachesAllNodes(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 4, 1, nil)
		c.startAll()
		defer c.stopAll()
		c.waitForLeader(0)
		for _, op := range []clusterconfig.Op{clusterconfig.Drain, clusterconfig.Undrain} {
			must(t, c.changeCluster(op, "n4"))
			for name, n := range c.nodes {
				if m, _ := n.Cluster().Member("n4"); (m.State == clusterconfig.Drained) != (op == clusterconfig.Drain) {
					t.Errorf("%s has not adopted the change %s, want all nodes to have it", name, op)
				}
			}
		}
	})
}

// TestAddAndRemoveNodes grows a cluster from one node to five, and then removes two. Each shard must get three
// replicas once there are three nodes. A removed node must exit and must not start again.
func TestAddAndRemoveNodes(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		const shards = 4
		var log logBuffer
		c := newTestCluster(t, 1, shards, func(cfg *Config) {
			cfg.Zone, cfg.Logger = "a", slog.New(slog.NewTextHandler(&log, nil))
		})
		c.startAll()
		defer c.stopAll()
		for shard := range allocator.ShardID(shards) {
			c.createSKU(c.waitForLeader(shard), shard, skuAnchoredOn(shard, shards, "sku"))
		}
		for i, voters := range []int{1, 3, 3, 3} {
			c.join(fmt.Sprint("n", i+2))
			c.waitForPlacement()
			if got := len(c.waitForLeader(0).replica(0).Voters()); got != voters {
				t.Errorf("with %d nodes, shard 0 has %d voters, want %d", i+2, got, voters)
			}
		}
		assertContains(t, log.take(), "change=join of=n5 ")
		for _, name := range []string{"n1", "n4"} {
			must(t, c.changeCluster(clusterconfig.Remove, name))
			gone := c.nodes[name]
			assertContains(t, waitForFatal(t, gone).Error(), "was removed", "empty data directory")
			must(t, gone.Close(context.Background()))
			delete(c.nodes, name)
			_, err := Open(t.Context(), c.config(name))
			assertContains(t, err.Error(), "was removed", "empty data directory")
			found, _, err := clusterconfig.Inspect(c.config(name).DataDir)
			if !errors.Is(err, clusterconfig.ErrRemoved) || string(found.NodeID) != name || found.Cluster == nil {
				t.Errorf("Inspect of a removed node returned %+v and %v, want its identity and ErrRemoved", found, err)
			}
			c.waitForPlacement()
			if strings.Contains(log.take(), "new zone") {
				t.Errorf("the removed node %s tried to update its zone, want no attempt to join again", name)
			}
		}
		assertContains(t, c.changeCluster(clusterconfig.Remove, "n2").Error(), "3 replicas", "2 nodes", "add a node first")
		for shard := range allocator.ShardID(shards) {
			for _, n := range c.nodes {
				if sku := skuAnchoredOn(shard, shards, "sku"); !hasSKU(n, shard, sku) {
					t.Errorf("%s lacks %s, want every node to have it", n.ID(), sku)
				}
			}
		}
	})
}

// TestRestartUpdatesZone assigns zones in a rolling restart. The configuration must record them, and no shard may
// keep two replicas in one zone.
func TestRestartUpdatesZone(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		zones := map[string]string{"n1": "x", "n2": "x", "n3": "y", "n4": "z"}
		c := newTestCluster(t, len(zones), 4, nil)
		c.startAll()
		defer c.stopAll()
		c.waitForPlacement()
		c.configureNode = func(cfg *Config) { cfg.Zone = zones[string(cfg.NodeID)] }
		for _, name := range slices.Sorted(maps.Keys(zones)) {
			c.stop(name)
			c.start(name)
			eventually(t, "the cluster knows the zone of "+name, func() bool {
				m, _ := c.nodes[name].Cluster().Member(shardrpc.NodeID(name))
				return m.Zone == zones[name]
			})
			c.waitForPlacement()
		}
		for shard, hosts := range c.nodes["n1"].Cluster().Hosts {
			if slices.Contains(hosts, "n1") && slices.Contains(hosts, "n2") {
				t.Errorf("shard %d is on %v, want at most one replica in zone x", shard, hosts)
			}
		}
	})
}

// TestLostNodeIsReplaced checks that a node with an empty disk can replace the lost node with the same ID.
func TestLostNodeIsReplaced(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 3, 2, nil)
		c.startAll()
		defer c.stopAll()
		c.waitForPlacement()
		c.createSKU(c.waitForLeader(0), 0, "a")
		assertContains(t, c.changeCluster(clusterconfig.Replace, "n2").Error(), "n2 because it is running")
		c.stop("n2")
		must(t, os.RemoveAll(c.config("n2").DataDir))
		eventually(t, "n2 can be replaced", func() bool { return c.changeCluster(clusterconfig.Replace, "n2") == nil })
		c.join("n2")
		c.waitForPlacement()
		if !hasSKU(c.nodes["n2"], 0, "a") {
			t.Error("the replacement lacks an earlier write, want it to have all data")
		}
		c.stop("n1")
		c.createSKU(c.waitForLeader(0), 0, "b") // This needs the replacement's vote.
	})
}

// TestChangeWithUnresponsiveNode covers a dead machine, which lets connections time out instead of refusing them. A
// change must still complete within the request timeout, even through a node that must first find the leader of
// shard 0.
func TestChangeWithUnresponsiveNode(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 3, 6, nil)
		c.startAll()
		defer c.stopAll()
		c.waitForPlacement()
		if leader := c.waitForLeader(0).ID(); leader != "n3" {
			t.Fatalf("%s leads shard 0, want n3, which sorts after the unresponsive n1", leader)
		}
		c.stop("n1")
		silent, err := c.net.Host("n1").Listen("n1") // The listener never accepts a connection.
		must(t, err)
		defer silent.Close()
		asked := c.nodes["n2"]
		eventually(t, "n2 and the leader have lost their connections to n1", func() bool {
			return !slices.Contains(asked.peers.connectedIDs(), "n1") && !slices.Contains(c.waitForLeader(0).peers.connectedIDs(), "n1")
		})
		for shard := range allocator.ShardID(6) { // The first change needs a leader in every shard.
			eventually(t, "another node leads", func() bool {
				return asked.replica(shard).isReadyLeader() || c.nodes["n3"].replica(shard).isReadyLeader()
			})
		}
		// A router uses part of its timeout before the change.
		ctx, cancel := context.WithTimeout(t.Context(), shardrpc.DefaultTimeout/2)
		defer cancel()
		_, err = asked.Change(ctx, clusterconfig.Change{Op: clusterconfig.Replace, Node: "n1"})
		must(t, err)
	})
}

// TestDrainedNodeLeadsNothing checks that a drained node gives up all its shards, and leads again after Undrain.
func TestDrainedNodeLeadsNothing(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 3, 3, nil)
		c.startAll()
		defer c.stopAll()
		c.waitForPlacement()
		leads := func(name string) (n int) {
			for _, r := range c.nodes[name].replicas.all() {
				if r.isReadyLeader() {
					n++
				}
			}
			return n
		}
		must(t, c.changeCluster(clusterconfig.Drain, "n1"))
		eventually(t, "n1 leads nothing", func() bool { return leads("n1") == 0 && leads("n2")+leads("n3") == 3 })
		must(t, c.changeCluster(clusterconfig.Undrain, "n1"))
		c.waitForPlacement()
	})
}

// TestUncommittedMembershipIsNotReported checks that a leader does not confirm a removal that may still be undone.
// The removed replica would delete its data.
func TestUncommittedMembershipIsNotReported(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 3, 1, nil)
		c.startAll()
		defer c.stopAll()
		leader := c.waitForLeader(0)
		r, removed := leader.replica(0), c.otherNode(leader).replica(0)
		for _, n := range c.nodes {
			if n != leader {
				defer stallDisk(n.replica(0))()
			}
		}
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		if err := r.group.ChangeMembership(ctx, placement.Remove, string(removed.server())); err == nil {
			t.Fatal("the removal was committed without a quorum")
		}
		if s := r.status(); !s.IsReadyLeader || len(s.RaftServerIDs) > 0 {
			t.Errorf("the leader is ready (%v) and reports the servers %v, want it ready with none", s.IsReadyLeader, s.RaftServerIDs)
		}
	})
}

func TestProvesRemoval(t *testing.T) {
	const term, lastIndex = 5, 100
	for name, tt := range map[string]struct {
		report shardrpc.ShardStatus
		want   bool
	}{
		"removed":        {shardrpc.ShardStatus{Term: 5, CommitIndex: 100, RaftServerIDs: []string{"b"}}, true},
		"a later leader": {shardrpc.ShardStatus{Term: 6, CommitIndex: 90, RaftServerIDs: []string{"b"}}, true},
		"outdated":       {shardrpc.ShardStatus{Term: 4, CommitIndex: 90, RaftServerIDs: []string{"b"}}, false},
		"still a member": {shardrpc.ShardStatus{Term: 5, CommitIndex: 100, RaftServerIDs: []string{"a", "b"}}, false},
		"not the leader": {shardrpc.ShardStatus{Term: 5, CommitIndex: 100}, false},
	} {
		if got := provesRemoval(&tt.report, "a", term, lastIndex); got != tt.want {
			t.Errorf("%s: provesRemoval is %v, want %v", name, got, tt.want)
		}
	}
}
