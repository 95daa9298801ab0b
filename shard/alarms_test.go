package shard

import (
	"fmt"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"stockade/internal/testutil/simtime"
)

// countAlarms counts a node's alarms about another one.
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

// Hazard: a follower is wedged while its heartbeats are fine (hashicorp/raft
// issue 612 was one way to get there, which is switched off). Here the network
// lets small packets pass and large ones vanish. The leader sounds the alarm for
// this follower, and not for the other one, which is simply gone.
func TestStuckFollowerRaisesAlarm(t *testing.T) {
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
		c.net.Swallow(string(stuck.ID()), 3000)
		c.net.Isolate(string(gone.ID()), true)
		c.createLargeSKU(leader, 0, "large")
		began := time.Now()
		eventually(t, "the alarm is sounded", func() bool { return countAlarms(t, leader, stuck, "stuck") > 0 })
		if d := time.Since(began); d < 10*time.Second || d > 14*time.Second {
			t.Errorf("it took %v", d)
		}
		if hasSKU(stuck, 0, "large") || !leader.replica(0).isReadyLeader() {
			t.Error("nothing was wrong, or too much")
		}
		<-time.After(90 * time.Second)
		if n := countAlarms(t, leader, stuck, "stuck"); n != 2 {
			t.Errorf("%v alarms in two and a half minutes", n)
		}
		if n := countAlarms(t, leader, gone, "stuck"); n != 0 {
			t.Errorf("%v alarms about a node that is gone", n)
		}
		c.net.Swallow(string(stuck.ID()), 0)
		eventually(t, "the follower has caught up", func() bool { return hasSKU(stuck, 0, "large") })
	})
}

// A follower that is often cut off needs one snapshot after the other. That is
// alarmed on, and its node goes on: to stop it would only make it need the next.
func TestRepeatedSnapshotsRaiseAlarm(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 3, 1, func(cfg *Config) { cfg.Storage.Trailing = 0 })
		c.startAll()
		defer c.stopAll()
		c.waitForPlacement()
		leader := c.waitForLeader(0)
		follower := c.otherNode(leader)
		for i := range 3 {
			if n := countAlarms(t, leader, follower, "snapshots"); n != 0 {
				t.Fatalf("%v alarms after %d snapshots", n, i)
			}
			c.net.Isolate(string(follower.ID()), true)
			for j := range 3 {
				c.createSKU(leader, 0, fmt.Sprintf("sku-%d-%d", i, j))
			}
			must(t, leader.replica(0).group.Raft.Snapshot().Error())
			<-time.After(5 * time.Second) // the leader tries again and again, which does not count
			c.net.Isolate(string(follower.ID()), false)
			eventually(t, "the follower has caught up", func() bool { return hasSKU(follower, 0, fmt.Sprintf("sku-%d-2", i)) })
		}
		if n := countAlarms(t, leader, follower, "snapshots"); n != 1 {
			t.Errorf("%v alarms", n)
		}
		if len(follower.Fatal()) != 0 {
			t.Error(<-follower.Fatal())
		}
		if c.waitForLeader(0) != leader {
			t.Error("the leader has changed, the alarms are counted in two places")
		}
	})
}
