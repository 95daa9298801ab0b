package shard

import (
	"context"
	"slices"
	"testing"
	"time"

	"stockade/allocator"
	"stockade/internal/testutil/simtime"
	"stockade/shard/shardrpc"
)

// TestLogTimeOutlivesRestarts checks that log time keeps advancing across restarts. The last timestamp of an idle
// shard is old, and a restarted follower must not take it for the current time. Both followers restart after two
// idle minutes, and then the leader stops. The next leader's log time must not be two minutes behind.
func TestLogTimeOutlivesRestarts(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		// Use the unshifted virtual clock, so that log time should equal time.Now.
		c := newTestCluster(t, 3, 1, func(cfg *Config) { cfg.Clock = simtime.Clock{} })
		c.startAll()
		defer c.stopAll()
		first := c.waitForLeader(0)
		c.createSKU(first, 0, "sku")
		<-time.After(2 * time.Minute)
		for _, p := range c.base.InitialPeers {
			if p.ID != first.ID() {
				c.stop(string(p.ID))
				c.start(string(p.ID))
			}
		}
		c.waitForLeader(0)
		c.stop(string(first.ID()))
		second := c.waitForLeader(0)
		now, warm := second.replica(0).logTime.clock.Reading()
		behind := time.Since(time.UnixMilli(int64(now)))
		if !warm || behind > time.Second {
			t.Errorf("the new leader's log time is %v behind (known: %v), want at most 1s", behind, warm)
		}
	})
}

// TestFetchedClocksAdvanceWhileWaiting requests the clocks of two nodes, one of which does not respond. The other
// node's clocks must be advanced by the time spent waiting. Otherwise, log time would lag permanently after a
// restart of all nodes.
func TestFetchedClocksAdvanceWhileWaiting(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 3, 1, func(cfg *Config) { cfg.Clock = simtime.Clock{} })
		c.net = slowNetwork(time.Millisecond)
		c.startAll()
		defer c.stopAll()
		c.createSKU(c.waitForLeader(0), 0, "sku")
		asked := c.nodes["n2"].replica(0)
		eventually(t, "n2 knows log time", func() bool { return asked.logTime.logTimeOrZero() != 0 })
		c.net.Links().Pause("n3", true)
		start, ctx := time.Now(), t.Context()
		ctx, cancel := context.WithTimeout(ctx, statusTimeout)
		defer cancel()
		all := c.nodes["n1"].peers.fetchStatuses(ctx, []shardrpc.NodeID{"n2", "n3"})
		if took := time.Since(start); len(all) != 1 || took < statusTimeout {
			t.Fatalf("got %d statuses after %v, want 1 after the timeout of %v", len(all), took, statusTimeout)
		}
		const tolerance = 20 * time.Millisecond
		if age := time.Since(all[0].WallClock).Abs(); age > tolerance {
			t.Errorf("the fetched wall clock is off by %v, want at most %v", age, tolerance)
		}
		if late := asked.logTime.logTimeOrZero() - all[0].Shards[0].LogTime; late < -1 || late > allocator.Millis(tolerance.Milliseconds()) {
			t.Errorf("the fetched log time is %d ms behind, want at most %v", late, tolerance)
		}
	})
}

// TestLogTimeComesBeforeWallClocks checks that a restarted replica prefers the log time of another replica to any
// wall clock. All wall clocks are an hour ahead of log time.
func TestLogTimeComesBeforeWallClocks(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		wall := &shiftedClock{Clock: simtime.Clock{}}
		c := newTestCluster(t, 3, 1, func(cfg *Config) { cfg.Clock = wall })
		c.startAll()
		defer c.stopAll()
		first := c.waitForLeader(0)
		c.createSKU(first, 0, "sku")
		wall.offset.Store(int64(time.Hour))
		victim := c.otherNode(first)
		c.stop(string(victim.ID()))
		c.start(string(victim.ID()))
		r := c.nodes[string(victim.ID())].replica(0)
		eventually(t, "the restarted replica knows log time", func() bool { return r.logTime.logTimeOrZero() != 0 })
		if err := r.logTime.initForLeader(context.Background(), r.Voters()); err != nil {
			t.Fatal(err)
		}
		now, _ := r.logTime.clock.Reading()
		if ahead := time.Until(time.UnixMilli(int64(now))); ahead > time.Minute {
			t.Errorf("log time jumped %v ahead with the wall clocks, want at most 1m", ahead)
		}
	})
}

// TestLeaderWithoutLogTimeTransfersLeadership restarts the cluster with a wrong address for n2 on n1. Node n1 can
// win elections over the connection that n2 dials, but cannot request n2's clock. It must transfer its shards to
// n2.
func TestLeaderWithoutLogTimeTransfersLeadership(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		const shards = 8
		c := newTestCluster(t, 3, shards, nil)
		c.startAll()
		c.waitForLeader(0)
		c.stopAll()
		c.configureNode = func(cfg *Config) {
			if cfg.NodeID == "n1" {
				cfg.InitialPeers = slices.Clone(cfg.InitialPeers)
				cfg.InitialPeers[1].Addr = "old"
			}
		}
		c.start("n1", "n2")
		defer c.stopAll()
		for s := range shards {
			c.waitForLeader(allocator.ShardID(s))
		}
	})
}

// TestIdleFollowerKeepsUpWithLeader checks that the slow rate of a follower's clock does not add up on a shard without
// entries. In this test, the follower would fall behind by 60 ms.
func TestIdleFollowerKeepsUpWithLeader(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 3, 1, nil)
		c.startAll()
		defer c.stopAll()
		<-time.After(5 * time.Minute)
		leader := c.waitForLeader(0)
		if behind := leader.replica(0).Now() - c.otherNode(leader).replica(0).Now(); behind < 0 || behind > 10 {
			t.Errorf("the follower's log time is %d ms behind the leader's, want 0 to 10", behind)
		}
	})
}
