package router

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"stockade/raftfsm/format"
	"stockade/router/api"
	"stockade/router/diagnose"
	"stockade/shard/cluster/clusterconfig"
	"stockade/shard/shardrpc"
)

func TestInactiveShardWithoutQuorumBlocksOnlyASplit(t *testing.T) {
	config := &clusterconfig.Cluster{
		Format: format.Newest, Replicas: 3, Shards: 2, ConfiguredAnchorShards: 1,
		Hosts: [][]string{{"a", "b", "c"}, {"c", "d", "e"}},
	}
	status := &api.Cluster{Shards: []api.Shard{
		{Leader: new("a"), Voters: config.Hosts[0], Replicas: []api.Replica{{Node: "a"}, {Node: "b"}, {Node: "c"}}},
		{Shard: 1, Idle: true, Voters: config.Hosts[1], Replicas: []api.Replica{{Node: "c"}}},
	}}
	for id := range strings.SplitSeq("abcde", "") {
		config.Members = append(config.Members, clusterconfig.Member{ID: shardrpc.NodeID(id)})
		status.Nodes = append(status.Nodes, api.Node{ID: id, Alive: id < "d"})
	}
	for _, change := range []clusterconfig.Change{
		{Op: clusterconfig.Drain, Node: "c"}, {Op: clusterconfig.Remove, Node: "d"}, {Op: clusterconfig.Replace, Node: "e"},
	} {
		if err := checkChangeIsSafe(config, status, change); err != nil {
			t.Errorf("%s %s returned %v, want no error", change.Op, change.Node, err)
		}
	}
	if err := checkChangeIsSafe(config, status, clusterconfig.Change{Op: clusterconfig.Split}); err == nil {
		t.Error("a split was accepted, want a rejection")
	}
	if pending := pendingOperations(config, status).Operations; len(pending) > 0 {
		t.Errorf("the pending operations are %+v, want none", pending)
	}
	if got := diagnose.FailureTolerance(status); got != 1 {
		t.Errorf("the failure tolerance is %d, want 1", got)
	}
}

func TestUnreadableInactiveShardDoesNotStallEvents(t *testing.T) {
	for _, start := range []string{"", SnapshotCursor, OldestCursor} {
		runEventTest(t, func(x *eventTest) {
			x.router.dispatcher.Directory().SetActiveShards(2)
			x.cluster.InterceptEventReads(func(r shardrpc.EventsRequest) *shardrpc.EventsResponse {
				if r.Shard < 2 {
					return nil
				}
				return &shardrpc.EventsResponse{Reason: shardrpc.ReasonNotReady}
			})
			c := &eventConsumer{cursor: start}
			if err := x.read(c); !errors.Is(err, context.DeadlineExceeded) {
				x.t.Fatalf("after %q: the stream ended with %v, want it to continue", start, err)
			}
			last := c.batches[len(c.batches)-1]
			if slices.ContainsFunc(c.batches, func(b EventBatch) bool { return b.IsStalled }) || !last.BehindSince.IsZero() {
				x.t.Errorf("after %q: the stream was stalled or is behind, want it up to date", start)
			}

			synctest.Wait()
			x.cluster.InterceptEventReads(nil)
			x.router.dispatcher.Directory().SetActiveShards(3)
			want := x.reserve(12)
			c.cursor = last.Cursor.String()
			_ = x.read(c)
			x.expectReserved(c, want)
		})
	}
}
