package router

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"stockade/router/api"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
)

// TestPreviewRemoval checks that the preview shows which node gets the replicas, and the failure tolerance
// afterward.
func TestPreviewRemoval(t *testing.T) {
	c, leader := &clusterconfig.Cluster{Replicas: 3, Shards: 1, Hosts: [][]string{{"a", "b", "c"}}}, "a"
	v := api.Cluster{Shards: []api.Shard{{Voters: c.Hosts[0], Leader: &leader}}}
	for _, id := range []string{"a", "b", "c", "d"} {
		c.Members = append(c.Members, clusterconfig.Member{ID: shardrpc.NodeID(id)})
		v.Nodes = append(v.Nodes, api.Node{ID: id, Alive: id != "b"})
	}
	left, err := previewRemoval(c, v, "b")
	var moves []string
	for _, o := range left.Operations {
		moves = append(moves, o.Kind+" "+o.Node)
	}
	if err != nil || !slices.Equal(moves, []string{"leaves b", "fills d", "drops b"}) || *left.FailureTolerance != 1 {
		t.Errorf("the preview returned the error %v and the steps %v in %+v, want d to replace b with a failure tolerance of 1", err, moves, left)
	}
	c.Members = c.Members[:3]
	_, err = previewRemoval(c, v, "b")
	if rejected, _ := errors.AsType[*clusterconfig.RejectedError](err); rejected == nil {
		t.Errorf("removing one of the last three nodes returned %v, want a rejection", err)
	}
}

// TestPreviewWarnsAboutZones removes node c, whose replica moves to d.
func TestPreviewWarnsAboutZones(t *testing.T) {
	for name, test := range map[string]struct {
		zones    []string
		survives api.ZoneSurvival
		warning  string
	}{
		"the zone has another node": {[]string{"x", "y", "z", "z"}, api.ZoneSurvivalYes, ""},
		"the last node of a zone":   {[]string{"x", "y", "z", "x"}, api.ZoneSurvivalNo, "the loss of zone x would interrupt sales"},
		"the receiver has no zone":  {[]string{"x", "y", "z", ""}, api.ZoneSurvivalUnknown, "Set a zone"},
		"one zone":                  {[]string{"x", "x", "x", "x"}, api.ZoneSurvivalNo, ""},
		"no zones":                  {[]string{"", "", "", ""}, api.ZoneSurvivalUnknown, ""},
	} {
		config := &clusterconfig.Cluster{Replicas: 3, Shards: 1, Hosts: [][]string{{"a", "b", "c"}}}
		status := api.Cluster{Shards: []api.Shard{{Voters: config.Hosts[0], Leader: new("a")}}}
		for i, id := range []string{"a", "b", "c", "d"} {
			config.Members = append(config.Members, clusterconfig.Member{ID: shardrpc.NodeID(id), Zone: test.zones[i]})
			status.Nodes = append(status.Nodes, api.Node{ID: id, Alive: true, Zone: test.zones[i]})
		}
		preview, err := previewRemoval(config, status, "c")
		if err != nil || preview.SurvivesZoneLoss != test.survives {
			t.Errorf("%s: the preview returned %q and the error %v, want %q", name, preview.SurvivesZoneLoss, err, test.survives)
		}
		if got := preview.Warnings; len(got) != min(1, len(test.warning)) || !strings.Contains(strings.Join(got, ""), test.warning) {
			t.Errorf("%s: the warnings are %q, want %q", name, got, test.warning)
		}
	}
}

// TestPreviewEstimatesMemory copies a shard of 400 bytes from node a to node d, which uses 200 of its 1,000 bytes.
func TestPreviewEstimatesMemory(t *testing.T) {
	type status = shardrpc.MemberStatus
	for name, test := range map[string]struct {
		change            func(a, d *status)
		estimate, warning string
	}{
		"enough memory":   {func(_, _ *status) {}, "0.60", ""},
		"above the alert": {func(_, d *status) { d.Status.MemoryBudgetFraction = 0.4 }, "0.80", "At 100%"},
		"a smaller node":  {func(_, d *status) { d.Status.MemoryBudgetBytes = 400 }, "1.20", "would then reject new reservations"},
		"a partial copy": {func(_, d *status) {
			d.Status.Shards = []shardrpc.ShardStatus{{MemoryBytes: new(int64(100))}}
		}, "0.50", ""},
		"an older receiver":     {func(_, d *status) { d.Status.MemoryBudgetBytes = 0 }, "unknown", ""},
		"an older source":       {func(a, _ *status) { a.Status.Shards[0].MemoryBytes = nil }, "unknown", ""},
		"the receiver is down":  {func(_, d *status) { d.Err = shardrpc.ErrUnreachable }, "unknown", ""},
		"the source is loading": {func(a, _ *status) { a.Status.Shards[0].CatchingUp = true }, "unknown", ""},
	} {
		replica := shardrpc.ShardStatus{Voters: []shardrpc.NodeID{"a"}, MemoryBytes: new(int64(400))}
		statuses := []status{
			{Node: "a", Status: shardrpc.Status{Shards: []shardrpc.ShardStatus{replica}}},
			{Node: "d", Status: shardrpc.Status{MemoryBudgetFraction: 0.2, MemoryBudgetBytes: 1000}},
		}
		test.change(&statuses[0], &statuses[1])
		receivers := estimateReceivingNodes(statuses, []api.Operation{{Kind: opAddReplica, Node: "d", Shard: new(0)}})
		if len(receivers) != 1 || receivers[0].Node != "d" {
			t.Fatalf("%s: the receivers are %+v, want only d", name, receivers)
		}
		estimate := "unknown"
		if used := receivers[0].EstimatedMemoryUsed; used != nil {
			estimate = fmt.Sprintf("%.2f", *used)
		}
		if estimate != test.estimate {
			t.Errorf("%s: the estimate is %s, want %s", name, estimate, test.estimate)
		}
		if got := memoryWarnings(receivers); len(got) != min(1, len(test.warning)) || !strings.Contains(strings.Join(got, ""), test.warning) {
			t.Errorf("%s: the warnings are %q, want %q", name, got, test.warning)
		}
	}
}
