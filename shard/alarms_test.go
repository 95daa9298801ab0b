package shard

import (
	"fmt"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"stockade/internal/testutil/simtime"
	"stockade/internal/testutil/suite"
)

// countAlarms returns how many alarms of one kind a leader has raised about a follower.
func countAlarms(t *testing.T, leader *Node, follower *Node, why string) (sum float64) {
	t.Helper()
	families, err := leader.cfg.Metrics.(*prometheus.Registry).Gather()
	must(t, err)
	for _, f := range families {
		if f.GetName() != "stockade_shard_follower_alarms_total" {
			continue
		}
		for _, m := range f.GetMetric() {
			labels := map[string]string{}
			for _, l := range m.GetLabel() {
				labels[l.GetName()] = l.GetValue()
			}
			if labels["peer"] == string(follower.ID()) && labels["why"] == why {
				sum += m.GetCounter().GetValue()
			}
		}
	}
	return sum
}

// TestStuckFollowerRaisesAlarm covers a follower that accepts heartbeats but no entries. One cause is
// hashicorp/raft issue 612, in a feature that is disabled here. In this test, the network drops large packets
// instead. The leader must raise an alarm about that follower, but not about one that is simply down.
func TestStuckFollowerRaisesAlarm(t *testing.T) {
	suite.Require(t, suite.Slow)
	simtime.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 5, 1, func(cfg *Config) { cfg.Replicas = 5 })
		c.startAll()
		defer c.stopAll()
		c.waitForPlacement()
		leader := c.waitForLeader(0)
		var followers []*Node
		for _, n := range c.nodes {
			if n != leader {
				followers = append(followers, n)
			}
		}
		stuck, gone := followers[0], followers[1]
		c.net.DropLargeWrites(string(stuck.ID()), 3000)
		c.net.Isolate(string(gone.ID()), true)
		c.createLargeSKU(leader, 0, "large")
		start := time.Now()
		eventually(t, "the leader raises an alarm", func() bool { return countAlarms(t, leader, stuck, "stuck") > 0 })
		if d := time.Since(start); d < 10*time.Second || d > 14*time.Second {
			t.Errorf("the alarm was raised after %v, want 10s to 14s", d)
		}
		if hasSKU(stuck, 0, "large") || !leader.replica(0).isReadyLeader() {
			t.Error("the follower received the entry or the leader is not ready, want a stuck follower and a ready leader")
		}
		<-time.After(90 * time.Second)
		if n := countAlarms(t, leader, stuck, "stuck"); n != 2 {
			t.Errorf("got %v alarms within 90s of the first, want 2 in total", n)
		}
		if n := countAlarms(t, leader, gone, "stuck"); n != 0 {
			t.Errorf("got %v alarms about a node that is down, want 0", n)
		}
		c.net.DropLargeWrites(string(stuck.ID()), 0)
		eventually(t, "the follower has caught up", func() bool { return hasSKU(stuck, 0, "large") })
	})
}

// TestRepeatedSnapshotsRaiseAlarm covers a follower that is often disconnected and needs a snapshot each time. The
// leader must raise an alarm. The follower's node must keep running, because a restart would only make it need
// another snapshot.
func TestRepeatedSnapshotsRaiseAlarm(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 3, 1, func(cfg *Config) { keepEntries(cfg, 0) })
		c.startAll()
		defer c.stopAll()
		c.waitForPlacement()
		leader := c.waitForLeader(0)
		follower := c.otherNode(leader)
		for i := range 3 {
			if n := countAlarms(t, leader, follower, "snapshots"); n != 0 {
				t.Fatalf("got %v alarms after %d snapshots, want 0", n, i)
			}
			c.net.Isolate(string(follower.ID()), true)
			for j := range 3 {
				c.createSKU(leader, 0, fmt.Sprintf("sku-%d-%d", i, j))
			}
			snapshotWithoutAbsentees(t, leader)
			<-time.After(5 * time.Second) // The leader's failed attempts must not count.
			c.net.Isolate(string(follower.ID()), false)
			eventually(t, "the follower has caught up", func() bool { return hasSKU(follower, 0, fmt.Sprintf("sku-%d-2", i)) })
		}
		if n := countAlarms(t, leader, follower, "snapshots"); n != 1 {
			t.Errorf("got %v alarms after 3 snapshots, want 1", n)
		}
		if len(follower.Fatal()) != 0 {
			t.Errorf("the follower's node stopped with %v, want it to keep running", <-follower.Fatal())
		}
		if c.waitForLeader(0) != leader {
			t.Error("the leader changed, want one leader that counts all alarms")
		}
	})
}
