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
	"stockade/shard/shardrpc"
	"stockade/shard/storage/simdisk"
)

// join starts a node that is none of the initial ones.
func (c *testCluster) join(name string) {
	c.t.Helper()
	c.disks[name] = simdisk.New(1, func() time.Duration { return 0 })
	c.start(name)
}

// changeCluster changes the cluster through any node.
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

// describeMisplacement says what is not yet as the cluster wants it, as all running nodes see it; empty: nothing.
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
				return fmt.Sprintf("%s has a replica of shard %d: %v; it shall be on %v", name, shard, !here, hosts)
			}
			if r == nil {
				continue
			}
			voters := r.Voters()
			slices.Sort(voters)
			want := slices.Clone(hosts)
			slices.Sort(want)
			if fmt.Sprint(voters) != fmt.Sprint(want) || r.group.Rebuilding() {
				return fmt.Sprintf("shard %d has the voters %v on %s; it shall be on %v", shard, voters, name, hosts)
			}
			if leads := string(n.ID()) == hosts[0]; leads != r.isReadyLeader() {
				return fmt.Sprintf("%s leads shard %d: %v; it shall be on %v", name, shard, !leads, hosts)
			}
		}
	}
	return ""
}

// waitForPlacement waits until everything is where it shall be.
func (c *testCluster) waitForPlacement() {
	c.t.Helper()
	deadline := time.Now().Add(2 * time.Minute)
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	for what := c.describeMisplacement(); what != ""; what = c.describeMisplacement() {
		if time.Now().After(deadline) {
			c.t.Fatal(what)
		}
		<-tick.C
	}
}

// When a change is done all nodes know it, also those that don't have the shard whose log it is in: a new token is
// good everywhere.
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
					t.Errorf("%s does not know of %s", name, op)
				}
			}
		}
	})
}

// A cluster that began with one node gets three replicas of each shard when there are three nodes, and
// spreads over more. Nodes that are removed end, and what they had is deleted.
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
				t.Errorf("with %d nodes there are %d replicas of a shard", i+2, got)
			}
		}
		for _, name := range []string{"n1", "n4"} {
			must(t, c.changeCluster(clusterconfig.Remove, name))
			gone := c.nodes[name]
			assertContains(t, (<-gone.Fatal()).Error(), "was removed", "empty data directory")
			must(t, gone.Close(context.Background()))
			delete(c.nodes, name)
			_, err := Open(t.Context(), c.config(name))
			assertContains(t, err.Error(), "was removed", "empty data directory")
			if found, _, err := clusterconfig.Inspect(c.config(name).DataDir); !errors.Is(err, clusterconfig.ErrRemoved) || string(found.NodeID) != name || found.Cluster == nil {
				t.Errorf("in the directory of a node that was removed is %+v: %v", found, err)
			}
			c.waitForPlacement()
			if strings.Contains(log.take(), "new zone") {
				t.Errorf("%s was removed, and asks to join as a node of its zone", name)
			}
		}
		assertContains(t, c.changeCluster(clusterconfig.Remove, "n2").Error(), "3 replicas", "2 nodes", "add a node first")
		for shard := range allocator.ShardID(shards) {
			for _, n := range c.nodes {
				if sku := skuAnchoredOn(shard, shards, "sku"); !hasSKU(n, shard, sku) {
					t.Errorf("%s lacks %s", n.ID(), sku)
				}
			}
		}
	})
}

// Nodes get their zones by a restart each, one after the other. The cluster knows them then, and no shard has two
// replicas in one zone any more.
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
				t.Errorf("shard %d is on %v, with two replicas in zone x", shard, hosts)
			}
		}
	})
}

// A node that lost its disk comes back as a new one of the same name, and takes its place.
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
		eventually(t, "n2 is missed", func() bool { return c.changeCluster(clusterconfig.Replace, "n2") == nil })
		c.join("n2")
		c.waitForPlacement()
		if !hasSKU(c.nodes["n2"], 0, "a") {
			t.Error("the new node lacks what was written before")
		}
		c.stop("n1")
		c.createSKU(c.waitForLeader(0), 0, "b") // it counts
	})
}

// A machine that is gone refuses no connection, and lets who asks it wait. The cluster is changed all the same within the
// time of a request, also if the node that is asked has to find out who decides.
func TestChangeWithUnresponsiveNode(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 3, 6, nil)
		c.startAll()
		defer c.stopAll()
		c.waitForPlacement()
		if leader := c.waitForLeader(0).ID(); leader != "n3" {
			t.Fatalf("%s leads, and would be asked before n1", leader)
		}
		c.stop("n1")
		silent, err := c.net.Host("n1").Listen("n1") // and accepts nobody
		must(t, err)
		defer silent.Close()
		asked := c.nodes["n2"]
		eventually(t, "n1 is missed", func() bool { // also by the leader, which decides
			return !slices.Contains(asked.peers.connectedIDs(), "n1") && !slices.Contains(c.waitForLeader(0).peers.connectedIDs(), "n1")
		})
		for shard := range allocator.ShardID(6) { // the first change needs all of them led
			eventually(t, "another node leads", func() bool {
				return asked.replica(shard).isReadyLeader() || c.nodes["n3"].replica(shard).isReadyLeader()
			})
		}
		ctx, cancel := context.WithTimeout(t.Context(), shardrpc.DefaultTimeout/2) // the router has looked at the cluster before
		defer cancel()
		_, err = asked.Change(ctx, clusterconfig.Change{Op: clusterconfig.Replace, Node: "n1"})
		must(t, err)
	})
}

// A drained node leads nothing, until it is to lead again.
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
