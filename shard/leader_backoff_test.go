package shard

import (
	"sync/atomic"
	"testing"
	"time"

	"stockade/internal/testutil/simtime"
	"stockade/shard/storage/simdisk"
)

// promptRebalancing is how long a node that does not back off may need to receive its leadership.
const promptRebalancing = 10 * time.Second

func TestFlappingNodeBacksOff(t *testing.T) {
	withSettledShard(t, func(t *testing.T, c *testCluster, hosts []string, log *logBuffer) {
		for range 5 {
			c.net.Links().Pause(hosts[0], true)
			<-time.After(3 * time.Second)
			c.net.Links().Pause(hosts[0], false)
			<-time.After(9 * time.Second)
		}
		// The first outage looks like a restart, so leadership returns once.
		elections := countElections(log)
		t.Logf("%d elections in five outages", elections)
		if elections > 3 {
			t.Errorf("five outages caused %d elections, want at most 3", elections)
		}
		eventually(t, "the recovered node leads", func() bool { return c.shardsLedBy(hosts[0]) == 1 })
	})
}

// TestTransferThatComesBackBacksOff makes the preferred leader return leadership whenever it has received it.
func TestTransferThatComesBackBacksOff(t *testing.T) {
	withSettledShard(t, func(t *testing.T, c *testCluster, hosts []string, _ *logBuffer) {
		preferred, other := c.nodes[hosts[0]].replica(0), c.nodes[hosts[1]].replica(0)
		returns := 0
		for range 120 {
			<-time.After(time.Second)
			if preferred.isReadyLeader() {
				must(t, preferred.group.TransferLeadership(t.Context(), string(other.server())))
				returns++
			}
		}
		if returns < 3 || returns > 4 {
			t.Errorf("leadership came back %d times in two minutes, want 3 or 4", returns)
		}
	})
}

// TestBackoffOfUnfitNodeDoesNotBlockBalancing covers a backoff that lasts as long as the fault. The third host leads
// another shard, so a transfer to the second host spreads the leaders.
func TestBackoffOfUnfitNodeDoesNotBlockBalancing(t *testing.T) {
	withSettledShards(t, 2, func(t *testing.T, c *testCluster, hosts []string, _ *logBuffer) {
		c.pinLeader(1, hosts[2])
		c.restartBehindFirewall(hosts[0])
		<-time.After(15 * time.Second)
		last := c.nodes[hosts[2]].replica(0)
		for range 2 {
			last.backoff.recordFailure(string(c.nodes[hosts[0]].replica(0).server()))
		}
		must(t, c.waitForLeader(0).replica(0).group.TransferLeadership(t.Context(), string(last.server())))
		eventually(t, "the third host leads", last.isReadyLeader)
		eventually(t, "the second host leads", func() bool { return c.shardsLedBy(hosts[1]) == 1 })
	})
}

// TestSlowDiskCausesNoBackoff slows down the disk of a leader whose next failure would cause the longest backoff.
func TestSlowDiskCausesNoBackoff(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		var isSlow atomic.Bool
		c := newTestCluster(t, 3, 1, nil)
		for _, name := range []string{"n1", "n2", "n3"} {
			c.disks[name] = simdisk.New(1, func() time.Duration {
				if name == "n1" && isSlow.Load() {
					return 5 * time.Second
				}
				return time.Millisecond
			})
		}
		c.startAll()
		defer c.stopAll()
		c.waitForPlacement()
		preferred := c.nodes["n1"].replica(0)
		eventually(t, "the first host leads", preferred.isReadyLeader)
		for _, node := range c.nodes {
			for range 2 {
				node.replica(0).backoff.recordFailure(string(preferred.server()))
			}
		}

		isSlow.Store(true)
		<-time.After(25 * time.Second)
		if preferred.isReadyLeader() {
			t.Error("the first host leads with a slow disk")
		}
		isSlow.Store(false)
		const recovery = maxLeaderBackoff / 2
		<-time.After(recovery)
		if !preferred.isReadyLeader() {
			t.Errorf("%v after its disk became fast, the first host does not lead", recovery)
		}
	})
}

func TestRollingRestartRebalancesPromptly(t *testing.T) {
	withSettledShard(t, func(t *testing.T, c *testCluster, hosts []string, _ *logBuffer) {
		for _, name := range hosts {
			c.stop(name)
			c.start(name)
			<-time.After(promptRebalancing)
			if c.shardsLedBy(hosts[0]) != 1 {
				t.Errorf("%v after the restart of %s, the first host does not lead", promptRebalancing, name)
			}
		}
	})
}
