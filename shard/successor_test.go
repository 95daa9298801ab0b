package shard

import (
	"context"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"stockade/internal/testutil/simtime"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/cluster/placement"
	"stockade/shard/shardrpc"
	"stockade/shard/storage/simdisk"
	"stockade/shard/transport/peerport"
)

// firewalledNetwork drops the new outgoing connections of a node while isBlocked is true.
type firewalledNetwork struct {
	peerport.Network
	isBlocked *atomic.Bool
}

// Dial implements peerport.Network.
func (f firewalledNetwork) Dial(ctx context.Context, node, addr string) (net.Conn, error) {
	if f.isBlocked.Load() {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return f.Network.Dial(ctx, node, addr)
}

// restartBehindFirewall restarts a node so that it accepts connections, but cannot open any while isBlocked is true.
func (c *testCluster) restartBehindFirewall(name string) (isBlocked *atomic.Bool) {
	isBlocked = new(atomic.Bool)
	c.configureNode = func(cfg *Config) {
		if string(cfg.NodeID) == name {
			cfg.Network = firewalledNetwork{cfg.Network, isBlocked}
		}
	}
	isBlocked.Store(true)
	c.stop(name)
	c.waitForLeader(0)
	c.start(name)
	return isBlocked
}

// withSettledShard runs a test against three nodes with one shard. hosts lists the nodes in their order of preference.
func withSettledShard(t *testing.T, test func(t *testing.T, c *testCluster, hosts []string, log *logBuffer)) {
	withSettledShards(t, 1, test)
}

// withSettledShards is like withSettledShard for any number of active shards. hosts belongs to shard 0.
func withSettledShards(t *testing.T, shards int, test func(t *testing.T, c *testCluster, hosts []string, log *logBuffer)) {
	simtime.Test(t, func(t *testing.T) {
		log := new(logBuffer)
		c := newTestCluster(t, 3, shards, func(cfg *Config) {
			cfg.InUse = shards
			cfg.Logger = slog.New(slog.NewTextHandler(log, nil))
		})
		c.net = slowNetwork(0)
		c.startAll()
		defer c.stopAll()
		c.waitForPlacement()
		<-time.After(2 * time.Second)
		log.take()
		test(t, c, c.nodes["n1"].Cluster().Hosts[0], log)
	})
}

// countElections returns the number of elections that were won since the previous read of the log.
func countElections(log *logBuffer) int { return strings.Count(log.take(), "won the election") }

// pinLeader pins a shard to a node, and waits until that node leads it.
func (c *testCluster) pinLeader(shard int, node string) {
	c.t.Helper()
	pin := clusterconfig.Change{Op: clusterconfig.SetPreferredLeader, Shard: shard, Node: shardrpc.NodeID(node)}
	_, err := c.nodes[node].Change(c.t.Context(), pin)
	must(c.t, err)
	c.waitForPlacement()
}

// TestNewLeaderStaysWithoutGain makes the third host the leader while the first host is down. A transfer to the second
// host would balance nothing with one shard, and would put both leaders on one node with two.
func TestNewLeaderStaysWithoutGain(t *testing.T) {
	for _, shards := range []int{1, 2} {
		withSettledShards(t, shards, func(t *testing.T, c *testCluster, hosts []string, log *logBuffer) {
			if shards > 1 {
				c.pinLeader(1, hosts[1])
			}
			last := c.nodes[hosts[2]].replica(0)
			must(t, c.waitForLeader(0).replica(0).group.TransferLeadership(t.Context(), string(last.server())))
			eventually(t, "the third host leads", last.isReadyLeader)
			c.stop(hosts[0])
			log.take()
			<-time.After(20 * time.Second)
			c.start(hosts[0])
			<-time.After(leaderTransferDelay - time.Second)
			if elections := countElections(log); elections > 0 {
				t.Errorf("with %d shards, there were %d more elections, want none", shards, elections)
			}
			c.waitForPlacement()
		})
	}
}

func TestBalancingSkipsNodeThatCannotDial(t *testing.T) {
	withSettledShard(t, func(t *testing.T, c *testCluster, hosts []string, log *logBuffer) {
		isBlocked := c.restartBehindFirewall(hosts[0])
		log.take()
		<-time.After(time.Minute)
		if elections := countElections(log); elections > 0 {
			t.Errorf("there were %d elections in a minute, want none", elections)
		}
		for name, n := range c.nodes {
			if status := n.status(); status.CannotConnect() != (name == hosts[0]) {
				t.Errorf("%s reports the undialable peers %q, want only %s to report any", name, status.UndialablePeers, hosts[0])
			}
		}
		isBlocked.Store(false)
		eventually(t, "the repaired node leads", func() bool { return c.shardsLedBy(hosts[0]) == 1 })
	})
}

// TestLeaderThatMustLeaveSkipsNodeThatCannotDial blocks the second host, which would otherwise be the successor.
func TestLeaderThatMustLeaveSkipsNodeThatCannotDial(t *testing.T) {
	for name, leave := range map[string]func(c *testCluster, leader string){
		"shutdown": func(c *testCluster, leader string) { c.stop(leader) },
		"drain": func(c *testCluster, leader string) {
			_, err := c.nodes[leader].Change(c.t.Context(), clusterconfig.Change{Op: clusterconfig.Drain, Node: c.nodes[leader].ID()})
			must(c.t, err)
		},
	} {
		t.Run(name, func(t *testing.T) {
			withSettledShard(t, func(t *testing.T, c *testCluster, hosts []string, log *logBuffer) {
				c.restartBehindFirewall(hosts[1])
				<-time.After(5 * time.Second)
				log.take()
				leave(c, hosts[0])
				eventually(t, "the third host leads", func() bool { return c.shardsLedBy(hosts[2]) == 1 })
				<-time.After(30 * time.Second)
				if elections := countElections(log); elections != 1 {
					t.Errorf("there were %d elections, want 1", elections)
				}
			})
		})
	}
}

// TestElectedNodeThatCannotDialHandsOver checks that a leader finds a successor without any status of the other nodes.
func TestElectedNodeThatCannotDialHandsOver(t *testing.T) {
	withSettledShard(t, func(t *testing.T, c *testCluster, hosts []string, log *logBuffer) {
		c.restartBehindFirewall(hosts[1])
		<-time.After(5 * time.Second)
		log.take()
		blocked := c.nodes[hosts[1]].replica(0)
		must(t, c.waitForLeader(0).replica(0).group.TransferLeadership(t.Context(), string(blocked.server())))
		<-time.After(5 * time.Second)
		if elections, led := countElections(log), c.shardsLedBy(hosts[0]); elections != 2 || led != 1 {
			t.Errorf("after %d elections, the first host leads %d shards, want 2 elections and 1 shard", elections, led)
		}
	})
}

// TestLeaderThatCannotDialIsDrained drains a leader that receives no status from the other nodes.
func TestLeaderThatCannotDialIsDrained(t *testing.T) {
	withSettledShard(t, func(t *testing.T, c *testCluster, hosts []string, _ *logBuffer) {
		isBlocked := c.restartBehindFirewall(hosts[0])
		isBlocked.Store(false)
		eventually(t, "the first host leads", func() bool { return c.shardsLedBy(hosts[0]) == 1 })
		leader := c.nodes[hosts[0]]
		isBlocked.Store(true)
		eventually(t, "the leader cannot connect", func() bool {
			for _, p := range leader.peers.list() {
				p.client.Close() // On a node, this closes only the idle HTTP connections.
			}
			status := leader.status()
			return status.CannotConnect()
		})
		_, err := leader.Change(t.Context(), clusterconfig.Change{Op: clusterconfig.Drain, Node: leader.ID()})
		must(t, err)
		eventually(t, "the second host leads", func() bool { return c.shardsLedBy(hosts[1]) == 1 })
	})
}

// TestBusyLeaderHandsOver stops a leader while both followers lag. The follower that catches up first must not receive
// leadership if it cannot open connections.
func TestBusyLeaderHandsOver(t *testing.T) {
	for _, aheadCannotDial := range []bool{false, true} {
		simtime.Test(t, func(t *testing.T) {
			var latencies sync.Map // By node. The default is a millisecond.
			c := newTestCluster(t, 3, 1, func(*Config) {})
			for name := range c.disks {
				c.disks[name] = simdisk.New(1, func() time.Duration {
					latency, _ := latencies.LoadOrStore(name, time.Millisecond)
					return latency.(time.Duration)
				})
			}
			c.startAll()
			defer c.stopAll()
			c.waitForPlacement()
			hosts := c.nodes["n1"].Cluster().Hosts[0]
			behind, ahead := hosts[1], hosts[2]
			if aheadCannotDial {
				c.restartBehindFirewall(ahead)
			}
			<-time.After(15 * time.Second)

			leader := c.nodes[hosts[0]].replica(0)
			latencies.Store(ahead, 50*time.Millisecond)
			latencies.Store(behind, 200*time.Millisecond)
			for slices.ContainsFunc(leader.otherVoters(), leader.group.IsServerCaughtUp) {
				appendIdleEntry(leader)
			}
			must(t, leader.handOverLeadership(t.Context(), func() {
				latencies.Delete(ahead)
				must(t, leader.group.Barrier(t.Context()))
				latencies.Delete(behind)
			}))
			if leader.group.IsLeader() {
				t.Error("the replica still leads after the handover")
			}
			<-time.After(300 * time.Millisecond)
			if aheadCannotDial && !c.nodes[behind].replica(0).group.IsLeader() {
				t.Errorf("%s does not lead after the handover, although it is the only follower that can", behind)
			}
		})
	}
}

func TestSlowLeaderSkipsNodeThatCannotDial(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		var slowNode atomic.Value
		var log logBuffer
		c := newTestCluster(t, 3, 1, func(cfg *Config) { cfg.Logger = slog.New(slog.NewTextHandler(&log, nil)) })
		for name := range c.disks {
			c.disks[name] = simdisk.New(1, func() time.Duration {
				if slowNode.Load() == name {
					return 200 * time.Millisecond
				}
				return time.Millisecond
			})
		}
		c.startAll()
		defer c.stopAll()
		c.waitForPlacement()
		hosts := c.nodes["n1"].Cluster().Hosts[0]
		c.restartBehindFirewall(hosts[1])
		<-time.After(15 * time.Second)
		log.take()
		slowNode.Store(hosts[0])
		<-time.After(time.Minute)
		if elections, led := countElections(&log), c.shardsLedBy(hosts[2]); elections != 1 || led != 1 {
			t.Errorf("after %d elections, the third host leads %d shards, want 1 election and 1 shard", elections, led)
		}
	})
}

func TestFitnessToLead(t *testing.T) {
	withSettledShard(t, func(t *testing.T, c *testCluster, hosts []string, _ *logBuffer) {
		must(t, c.changeCluster(clusterconfig.Drain, hosts[2])) // The revision becomes 1.
		for name, tc := range map[string]struct {
			change func(*shardrpc.Status)
			want   placement.Fitness
		}{
			"healthy":             {func(*shardrpc.Status) {}, placement.Fit},
			"one peer undialable": {func(s *shardrpc.Status) { s.UndialablePeers = s.ConnectedPeers[:1] }, placement.Fit},
			"cannot connect":      {func(s *shardrpc.Status) { s.UndialablePeers = s.ConnectedPeers }, placement.Unfit},
			"outdated members":    {func(s *shardrpc.Status) { s.ConfigRevision-- }, placement.Unfit},
			"no replicas":         {func(s *shardrpc.Status) { s.Shards = nil }, placement.Unfit},
			"no log time":         {func(s *shardrpc.Status) { s.Shards[0].LogTime = 0 }, placement.FitnessUnknown},
		} {
			status := c.nodes[hosts[1]].status()
			tc.change(&status)
			if got := c.nodes[hosts[0]].replica(0).fitnessOf(&status); got != tc.want {
				t.Errorf("%s: the fitness is %d, want %d", name, got, tc.want)
			}
		}
	})
}
