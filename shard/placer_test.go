package shard

import (
	"context"
	"slices"
	"testing"
	"time"

	"stockade/internal/testutil/simtime"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/cluster/placement"
	"stockade/shard/shardrpc"
)

// splitWithStoppedNodes grows a cluster to six nodes in three zones, stops some of the added nodes, and splits it. Shard 1
// must then move from n1, n2 and n3 to n4, n5 and n6. The function returns when the move can get no further.
func splitWithStoppedNodes(t *testing.T, stopped ...string) *testCluster {
	c := startSplitWithStoppedNodes(t, stopped...)
	<-time.After(30 * time.Second)
	return c
}

func startSplitWithStoppedNodes(t *testing.T, stopped ...string) *testCluster {
	zones := map[shardrpc.NodeID]string{"n1": "x", "n2": "y", "n3": "z", "n4": "x", "n5": "y", "n6": "z"}
	c := newTestCluster(t, 3, 2, func(cfg *Config) { cfg.InUse = 1 })
	c.configureNode = func(cfg *Config) { cfg.Zone = zones[cfg.NodeID] }
	c.startAll()
	t.Cleanup(c.stopAll)
	c.waitForPlacement()
	for _, name := range []string{"n4", "n5", "n6"} {
		c.join(name)
	}
	c.waitForPlacement()
	for _, name := range stopped {
		c.stop(name)
	}
	<-time.After(time.Second)
	must(t, c.changeCluster(clusterconfig.Split, ""))
	return c
}

func TestWaitingMoveKeepsZones(t *testing.T) {
	for stopped, want := range map[string][]shardrpc.NodeID{
		"n4": {"n1", "n5", "n6"},
		"n6": {"n3", "n4", "n5"},
	} {
		simtime.Test(t, func(t *testing.T) {
			c := splitWithStoppedNodes(t, stopped)
			voters := slices.Sorted(slices.Values(c.waitForLeader(1).replica(1).Voters()))
			if !slices.Equal(voters, want) {
				t.Errorf("without %s, the voters are %v, want %v", stopped, voters, want)
			}
		})
	}
}

// TestMoveContinuesWithoutLeadersSuccessor stops a new voter before the leader in its zone can hand over to it. The other
// newcomers return only afterward, so that it is the only new voter.
func TestMoveContinuesWithoutLeadersSuccessor(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := startSplitWithStoppedNodes(t, "n4", "n5", "n6")
		successor := map[shardrpc.NodeID]string{"n1": "n4", "n2": "n5", "n3": "n6"}[c.waitForLeader(1).ID()]
		voters := func() []shardrpc.NodeID { return slices.Sorted(slices.Values(c.waitForLeader(1).replica(1).Voters())) }
		c.start(successor)
		eventually(t, "the first newcomer votes", func() bool { return len(voters()) == 4 })
		c.stop(successor)
		for _, name := range []string{"n4", "n5", "n6"} {
			if name != successor {
				c.start(name)
			}
		}
		<-time.After(time.Minute)
		if got, want := voters(), []shardrpc.NodeID{"n4", "n5", "n6"}; !slices.Equal(got, want) {
			t.Errorf("the voters are %v, want %v", got, want)
		}
	})
}

func TestOldReplicaAwaitsBackfillDespiteUnreachableNonvoter(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		c := newTestCluster(t, 1, 1, nil)
		c.startAll()
		defer c.stopAll()
		fetchStatuses := func(context.Context, []shardrpc.NodeID) []shardrpc.Status {
			return []shardrpc.Status{{Node: "new", Shards: []shardrpc.ShardStatus{{BackfillPercent: new(50)}}}}
		}
		backfill := c.waitForLeader(0).replica(0).backfill // The leader's own history is complete.
		p := &placer{replica: &replica{env: &replicaEnv{fetchStatuses: fetchStatuses}, backfill: backfill}, self: "n1"}
		want := []placement.Server{{Name: "n1", Voter: true, Reachable: true}, {Name: "new", Voter: true, Reachable: true}}
		for _, test := range []struct {
			others []placement.Server
			want   bool
		}{
			{[]placement.Server{{Name: "old", Reachable: true}, {Name: "other"}}, true},
			{[]placement.Server{{Name: "old", Reachable: true}, {Name: "other", Voter: true}}, false},
			{[]placement.Server{{Name: "old"}}, false},
		} {
			if got := p.awaitsBackfill(t.Context(), "old", slices.Concat(want, test.others), want); got != test.want {
				t.Errorf("with %+v, awaitsBackfill returned %v, want %v", test.others, got, test.want)
			}
		}
	})
}

// TestWaitingMoveDoesNotBlockDrain drains a leader whose followers must all leave the group too.
func TestWaitingMoveDoesNotBlockDrain(t *testing.T) {
	for _, stopped := range [][]string{{"n5", "n6"}, {"n4", "n5", "n6"}} {
		simtime.Test(t, func(t *testing.T) {
			c := splitWithStoppedNodes(t, stopped...)
			drained := c.waitForLeader(1)
			must(t, c.changeCluster(clusterconfig.Drain, string(drained.ID())))
			eventually(t, "another node leads", func() bool { return c.waitForLeader(1) != drained })
			term := c.waitForLeader(1).replica(1).group.Term()
			<-time.After(20 * time.Second)
			if now := c.waitForLeader(1).replica(1).group.Term(); now != term {
				t.Errorf("without %v, the term rose from %d to %d, want the successor to stay", stopped, term, now)
			}
		})
	}
}
