package router

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"stockade/internal/testutil/simtime"
	"stockade/router/api"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
)

func TestClusterChangeIsRetried(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		change := func(members *fakeMembers) error {
			r := newFakeCluster(t, 1).router(t, func(r *Router) { r.members = members })
			return r.ChangeCluster(t.Context(), clusterconfig.Change{Op: clusterconfig.Drain, Node: "n1"})
		}
		if err := change(&fakeMembers{resultsToLose: 2}); err != nil {
			t.Errorf("a change whose result was lost twice returned %v, want nil", err)
		}
		rejected := clusterconfig.Reject("no")
		if err := change(&fakeMembers{resultsToLose: 1, rejection: rejected}); !errors.Is(err, rejected) {
			t.Errorf("a rejected change returned %v, want the rejection", err)
		}
		if _, unknown := errors.AsType[*UnknownOutcome](change(&fakeMembers{resultsToLose: 1e9})); !unknown {
			t.Error("a change whose results were all lost did not return an *UnknownOutcome")
		}
	})
}

// keyRecorder records the idempotency key of each attempt to change the cluster.
type keyRecorder struct {
	fakeMembers
	keys []string
}

func (k *keyRecorder) Change(ctx context.Context, change clusterconfig.Change) (clusterconfig.Transition, error) {
	k.keys = append(k.keys, change.IdempotencyKey)
	return k.fakeMembers.Change(ctx, change)
}

// TestRetriedHandoffHasOneKey checks that the retries of a handoff without a node cannot move the leader again.
func TestRetriedHandoffHasOneKey(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		members := &keyRecorder{fakeMembers: fakeMembers{resultsToLose: 1}}
		r := newFakeCluster(t, 1).router(t, func(r *Router) { r.members = members })
		err := r.ChangeCluster(t.Context(), clusterconfig.Change{Op: clusterconfig.SetPreferredLeader})
		if keys := members.keys; err != nil || len(keys) != 2 || keys[0] == "" || keys[0] != keys[1] {
			t.Errorf("the attempts had the keys %q (error %v), want two attempts with one key", keys, err)
		}
	})
}

// TestChangeWithoutQuorum checks that a change fails immediately, and is not sent, if shard 0 has no quorum.
func TestChangeWithoutQuorum(t *testing.T) {
	c, members := newFakeCluster(t, 4), new(fakeMembers)
	r := c.router(t, func(r *Router) { r.members = members })
	c.SetDown("n1", true)
	c.SetDown("n3", true)
	for _, err := range []error{r.ChangeCluster(t.Context(), clusterconfig.Change{Op: clusterconfig.Drain, Node: "n1"}), r.CheckQuorums(t.Context())} {
		gone, _ := errors.AsType[*Unavailable](err)
		if gone == nil || gone.Shard != 0 || gone.Since.IsZero() || !slices.Equal(gone.UnreachableNodes, []string{"n1", "n3"}) || members.changeCalls > 0 {
			t.Errorf("got %+v after %d attempts, want an *Unavailable for shard 0 that names n1 and n3, and no attempt", err, members.changeCalls)
		}
	}
}

// TestCheckChangeIsSafe checks that a node is drained, removed or replaced only if the reachable nodes can take
// over its work. Shards without a quorum must be listed as pending operations.
func TestCheckChangeIsSafe(t *testing.T) {
	all := []string{"a", "b", "c", "d"}
	change := func(op clusterconfig.Op) clusterconfig.Change { return clusterconfig.Change{Op: op, Node: "a"} }
	for name, row := range map[string]struct {
		down, drained string
		change        clusterconfig.Change
		rejected      string
		left          int
	}{
		"healthy":                      {"", "", change(clusterconfig.Drain), "", 0},
		"the drained node is down":     {"a", "", change(clusterconfig.Drain), "", 0},
		"another one is down":          {"b", "", change(clusterconfig.Drain), "without node a, shards 0-1 would lose quorum: start the unreachable nodes first (b)", 0},
		"no other node can lead":       {"", "bc", change(clusterconfig.Drain), "no other node can lead shards 0-1", 0},
		"the replacement host is down": {"d", "", change(clusterconfig.Remove), "node d must receive a replica of shard 0: start the unreachable nodes first (d). If node d will not return, first remove or replace it", 0},
		"one of two is down, remove":   {"b", "", change(clusterconfig.Remove), "", 0},
		"no quorum, remove":            {"bc", "", change(clusterconfig.Remove), "cannot change the replicas of shards 0-1 without a quorum: start the unreachable nodes first (b, c)", 4},
		"no quorum, replace":           {"ab", "", change(clusterconfig.Replace), "unreachable nodes first (b)", 4},
		"the replaced node is down":    {"a", "", change(clusterconfig.Replace), "", 0},
		"undrain needs no check":       {"bc", "", clusterconfig.Change{Op: clusterconfig.Undrain, Node: "a"}, "", 4},
	} {
		c := &clusterconfig.Cluster{Replicas: 3, Shards: 2, Hosts: [][]string{{"a", "b", "c"}, {"a", "b", "c"}}}
		var v api.Cluster
		for _, id := range all {
			m := clusterconfig.Member{ID: shardrpc.NodeID(id)}
			if strings.Contains(row.drained, id) {
				m.State = clusterconfig.Drained
			}
			c.Members = append(c.Members, m)
			v.Nodes = append(v.Nodes, api.Node{ID: id, Alive: !strings.Contains(row.down, id)})
		}
		for shard := range c.Hosts {
			leader := preferredLeader(c, &api.Cluster{Nodes: v.Nodes}, &api.Shard{Shard: shard})
			v.Shards = append(v.Shards, api.Shard{Shard: shard, Voters: c.Hosts[shard], Leader: &leader})
		}
		if err := checkChangeIsSafe(c, &v, row.change); (err == nil) != (row.rejected == "") || err != nil && !strings.Contains(err.Error(), row.rejected) {
			t.Errorf("%s: the check returned %v, want an error with %q (none if empty)", name, err, row.rejected)
		}
		if left := pendingOperations(c, &v).Operations; len(left) != row.left || row.left > 0 && left[0].Kind != opAwaitUnreachableNode {
			t.Errorf("%s: the pending operations are %+v, want %d that await a node", name, left, row.left)
		}
	}
}

// TestDrainDuringWaitingMove drains the only host that is up. The voters that the move will remove can lead instead.
func TestDrainDuringWaitingMove(t *testing.T) {
	config := &clusterconfig.Cluster{Replicas: 3, Shards: 1, Hosts: [][]string{{"a", "d", "e"}}}
	status := api.Cluster{Shards: []api.Shard{{Voters: []string{"a", "b", "c"}, Leader: new("a")}}}
	for _, id := range []string{"a", "b", "c", "d", "e"} {
		config.Members = append(config.Members, clusterconfig.Member{ID: shardrpc.NodeID(id)})
		status.Nodes = append(status.Nodes, api.Node{ID: id, Alive: id < "d"})
	}
	if err := checkChangeIsSafe(config, &status, clusterconfig.Change{Op: clusterconfig.Drain, Node: "a"}); err != nil {
		t.Errorf("the check returned %v, want nil", err)
	}
}

// TestPreferredLeaderAvoidsPoorLinks checks that no leadership transfer is reported as pending that the leaders would
// not start.
func TestPreferredLeaderAvoidsPoorLinks(t *testing.T) {
	for _, test := range []struct{ poorLinks, slowDisks, want string }{
		{poorLinks: "a", want: "b"},
		{poorLinks: "a", slowDisks: "b", want: "c"},
		{poorLinks: "a", slowDisks: "bc", want: "b"},
		{poorLinks: "abc", want: "a"},
		{poorLinks: "abc", slowDisks: "a", want: "b"},
	} {
		config := &clusterconfig.Cluster{Hosts: [][]string{{"a", "b", "c"}}}
		var status api.Cluster
		for _, id := range config.Hosts[0] {
			config.Members = append(config.Members, clusterconfig.Member{ID: shardrpc.NodeID(id)})
			status.Nodes = append(status.Nodes, api.Node{
				ID: id, Alive: true, PoorLink: strings.Contains(test.poorLinks, id), SlowDisk: strings.Contains(test.slowDisks, id),
			})
		}
		if got := preferredLeader(config, &status, &api.Shard{}); got != test.want {
			t.Errorf("with the poor links %q and the slow disks %q, preferredLeader returned %q, want %q",
				test.poorLinks, test.slowDisks, got, test.want)
		}
	}
}

// TestEarlyUpgrade checks that a premature upgrade is rejected with the names of the nodes that block it.
func TestEarlyUpgrade(t *testing.T) {
	c := &clusterconfig.Cluster{Format: 4}
	v := api.Cluster{Format: 4, Nodes: []api.Node{{ID: "a", Alive: true, Format: 5}, {ID: "b", Alive: true, Format: 4}, {ID: "c", Format: 5}}}
	upgrade := clusterconfig.Change{Op: clusterconfig.UpgradeFormat, Format: 5}
	if err := checkChangeIsSafe(c, &v, upgrade); err == nil || !strings.Contains(err.Error(), "waiting for b; c, which is unreachable") {
		t.Errorf("the check returned %v, want an error that names b and c", err)
	}
	v.Nodes[1].Format, v.Nodes[2].Alive = 5, true
	if err := checkChangeIsSafe(c, &v, upgrade); err != nil {
		t.Errorf("with all nodes upgraded, the check returned %v, want nil", err)
	}
}

// TestRemovalsOfDeadNodesDoNotBlockEachOther loses one node of each shard. Each is the planned successor of the other.
func TestRemovalsOfDeadNodesDoNotBlockEachOther(t *testing.T) {
	config := &clusterconfig.Cluster{Replicas: 3, Shards: 2, Hosts: [][]string{{"b", "a", "c"}, {"e", "d", "f"}}}
	var status api.Cluster
	for id := range strings.SplitSeq("abcdef", "") {
		config.Members = append(config.Members, clusterconfig.Member{ID: shardrpc.NodeID(id)})
		status.Nodes = append(status.Nodes, api.Node{ID: id, Alive: id != "a" && id != "d"})
	}
	for shard, hosts := range config.Hosts {
		status.Shards = append(status.Shards, api.Shard{Shard: shard, Voters: hosts, Leader: &hosts[0]})
	}
	remove := func(node shardrpc.NodeID) (warnings []string) {
		change := clusterconfig.Change{Op: clusterconfig.Remove, Node: node}
		err := checkChangeIsSafe(config, &status, change)
		if err == nil {
			config, err = config.ApplyChange(change)
		}
		if err != nil {
			t.Fatalf("the removal of %s returned %v, want no error", node, err)
		}
		return pendingOperations(config, &status).Warnings
	}
	if warnings := remove("a"); len(warnings) != 1 || !strings.Contains(warnings[0], "waits for node d") {
		t.Errorf("the first removal has the warnings %q, want one that it waits for d", warnings)
	}
	if warnings := remove("d"); len(warnings) > 0 {
		t.Errorf("the second removal has the warnings %q, want none", warnings)
	}
}
