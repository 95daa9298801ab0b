package router

import (
	"errors"
	"strings"
	"testing"
	"time"

	"stockade/allocator"
	"stockade/router/api"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
)

// settledCluster has the nodes a to d. Node a leads the active shard 0 and the inactive shard 1, and d has no replica.
type settledCluster struct {
	config   *clusterconfig.Cluster
	statuses []shardrpc.MemberStatus
}

func newSettledCluster() *settledCluster {
	c := &settledCluster{config: &clusterconfig.Cluster{
		Revision: 7, Replicas: 3, Shards: 2, Hosts: [][]string{{"a", "b", "c"}, {"a", "b", "c"}},
	}}
	var servers []string
	for _, id := range []shardrpc.NodeID{"a", "b", "c", "d"} {
		m := clusterconfig.Member{ID: id, Incarnation: strings.Repeat(string(id), 32)}
		c.config.Members = append(c.config.Members, m)
		c.statuses = append(c.statuses, shardrpc.MemberStatus{Node: id, Status: shardrpc.Status{ConfigRevision: 7}})
		servers = append(servers, m.ServerID())
	}
	for shard := range allocator.ShardID(2) {
		for i := range 3 {
			c.statuses[i].Status.Shards = append(c.statuses[i].Status.Shards, shardrpc.ShardStatus{
				Shard: shard, Leader: "a", Term: 2, CommitIndex: 9000, AppliedIndex: 9000, Voters: []shardrpc.NodeID{"a", "b", "c"},
			})
		}
		leader := c.replica("a", shard)
		leader.IsReadyLeader = true
		leader.RaftServerIDs = servers[:3]
	}
	return c
}

func (c *settledCluster) node(id shardrpc.NodeID) *shardrpc.Status {
	return respondingNode(c.statuses, id)
}

func (c *settledCluster) replica(id shardrpc.NodeID, shard allocator.ShardID) *shardrpc.ShardStatus {
	return &c.node(id).Shards[shard]
}

func (c *settledCluster) setVoters(shard allocator.ShardID, voters ...shardrpc.NodeID) {
	for _, id := range []shardrpc.NodeID{"a", "b", "c"} {
		c.replica(id, shard).Voters = voters
	}
}

// mergedStatus returns the status that a router derives from the nodes' reports.
func (c *settledCluster) mergedStatus() api.Cluster {
	ops := clusterOps{core: &core{
		members: &fakeMembers{cluster: *c.config}, shardCount: 2, activeShardCount: func() int { return 1 }, logTime: time.Now,
	}}
	return ops.mergeStatuses(c.statuses)
}

func (c *settledCluster) obstacles() string {
	return strings.Join(maintenanceObstacles(c.config, c.statuses, new(c.mergedStatus())), " ")
}

func TestMaintenanceObstacles(t *testing.T) {
	for name, row := range map[string]struct {
		change func(c *settledCluster)
		want   string // It is empty if the next node may stop.
	}{
		"settled": {func(*settledCluster) {}, ""},
		"a node without replicas is down": {
			func(c *settledCluster) { c.statuses[3].Err = errors.New("refused") }, "Node d does not respond",
		},
		"a node is stopping": {func(c *settledCluster) { c.node("b").IsStopping = true }, "Node b is stopping"},
		"an inactive shard is still opening": {
			func(c *settledCluster) {
				c.node("a").Shards = c.node("a").Shards[:1]
				c.node("b").Shards = c.node("b").Shards[:1]
				*c.replica("c", 1) = shardrpc.ShardStatus{Shard: 1, Rebuilding: true}
			},
			"Shard 1: no leader is ready",
		},
		"a replacement has not joined": {
			func(c *settledCluster) { c.config.Members[1].State = clusterconfig.DataLost }, "Node b awaits its replacement",
		},
		"a removal":                        {func(c *settledCluster) { c.config.Members[3].State = clusterconfig.Leaving }, "Node d is being removed"},
		"this process has missed a change": {func(c *settledCluster) { c.node("a").ConfigRevision++ }, "this process has not received"},
		"a node has missed a change":       {func(c *settledCluster) { c.node("d").ConfigRevision-- }, "Node d has not received"},
		"the sales history is copied":      {func(c *settledCluster) { c.node("d").IsCopyingHistory = true }, "Node d is copying the sales history"},
		"the event history is copied":      {func(c *settledCluster) { c.replica("b", 0).BackfillPercent = new(40) }, "event history of shard 0 (40%)"},
		"a replacement does not vote":      {func(c *settledCluster) { c.setVoters(0, "a", "b.old", "c") }, "Node b is receiving a replica of shard 0"},
		"the replaced disk still votes":    {func(c *settledCluster) { c.setVoters(1, "a", "b", "b.old", "c") }, "old replica of shard 1 on node b"},
		"the new voters are not committed": {
			func(c *settledCluster) { c.replica("a", 0).RaftServerIDs = nil }, "Shard 0: a change of its replicas is not committed",
		},
		"a follower knows the old voters": {
			func(c *settledCluster) { c.replica("c", 0).Voters = []shardrpc.NodeID{"a", "b.old", "c"} }, "node c has not caught up",
		},
		"a restarted node has no replicas": {func(c *settledCluster) { c.node("c").Shards = nil }, "node c has not opened its replica"},
		"a restarted node has no leader":   {func(c *settledCluster) { c.replica("c", 1).Leader = "" }, "Shard 1: the replica on node c"},
		"a follower lags":                  {func(c *settledCluster) { c.replica("c", 0).AppliedIndex = 10 }, "node c has not caught up"},
		"an election":                      {func(c *settledCluster) { c.replica("a", 0).IsReadyLeader = false }, "no leader is ready"},
		"the followers are not connected": {
			func(c *settledCluster) {
				c.node("b").DisconnectedSince = map[shardrpc.NodeID]time.Time{"c": time.Now()}
			},
			"node b is not connected to node c",
		},
		"a slow disk": {func(c *settledCluster) { c.node("b").FsyncLatency = shardrpc.Nanos(time.Second) }, "disk of node b is too slow"},
		"a full disk": {func(c *settledCluster) { c.fillDisk("c") }, "The disk of node c is full, so only node c may stop"},
		"two full disks": {
			func(c *settledCluster) {
				c.fillDisk("b")
				c.fillDisk("c")
			},
			"The disks of nodes b and c are full, so no node may stop",
		},
		"a full disk while a follower lags": {
			func(c *settledCluster) {
				c.fillDisk("b")
				c.replica("c", 0).AppliedIndex = 10
			},
			"node c has not caught up",
		},
		"one copy of the event history": {
			func(c *settledCluster) {
				c.replica("a", 0).HistoryEntries = 9000
				c.replica("b", 0).HistoryShortened = true
				c.replica("c", 0).HistoryShortened = true
			},
			"tolerates no failure",
		},
		"a drained node leads": {
			func(c *settledCluster) { c.config.Members[0].State = clusterconfig.Drained }, "Node a is drained, but still leads shard 0",
		},
		"another node should lead": {func(c *settledCluster) { c.config.Hosts[0] = []string{"b", "a", "c"} }, ""},
		"the copy of the history fails": {
			func(c *settledCluster) { c.node("d").UncopiedPeers = []shardrpc.NodeID{"b"} },
			"Node d has not copied the history from node b.",
		},
		"a removed node had uncopied history": {func(c *settledCluster) { c.node("d").UncopiedPeers = []shardrpc.NodeID{"e"} }, ""},
		"an inactive shard is lost": {
			func(c *settledCluster) {
				c.setVoters(1, "a", "b.old", "c.old")
				c.replica("a", 1).IsReadyLeader = false
			},
			"",
		},
	} {
		c := newSettledCluster()
		row.change(c)
		if got := c.obstacles(); (got == "") != (row.want == "") || !strings.Contains(got, row.want) {
			t.Errorf("%s: the obstacles are %q, want %q", name, got, row.want)
		}
	}
}
