package server

import (
	"strings"
	"testing"
	"time"

	"stockade/internal/testutil/simtime"
	"stockade/shard/shardrpc"
)

// dialedNode is a connected node to which the process may be unable to open connections.
type dialedNode struct {
	statusNode
	isUndialable, isSilent bool
}

func (dialedNode) DisconnectedSince() time.Time { return time.Time{} }
func (n dialedNode) IsUndialable() bool         { return n.isUndialable }
func (n dialedNode) HasResponded() bool         { return !n.isSilent }

// TestReadyWithFaultyConnections probes node a or a router. Only shard 0 is active. The process has been ready before,
// unless it is starting.
func TestReadyWithFaultyConnections(t *testing.T) {
	simtime.Test(t, func(t *testing.T) {
		ledBy := func(leader shardrpc.NodeID) shardrpc.ShardStatus {
			return shardrpc.ShardStatus{Leader: leader, IsReadyLeader: leader == "a", LeaderSince: time.Now(), CommitIndex: 1, AppliedIndex: 1}
		}
		node := func(active, inactive shardrpc.NodeID, undialable ...shardrpc.NodeID) *shardrpc.Status {
			shards := []shardrpc.ShardStatus{ledBy(active), ledBy(inactive)}
			shards[1].Shard = 1
			return &shardrpc.Status{Shards: shards, ConnectedPeers: []shardrpc.NodeID{"b", "c"}, UndialablePeers: undialable}
		}
		fine, undialable, down := dialedNode{}, dialedNode{isUndialable: true}, downNode{since: time.Now()}
		for _, tc := range []struct {
			name       string
			local      *shardrpc.Status // It is nil for a router.
			b, c       shardrpc.Node
			isStarting bool
			want       bool // The result of the default probe. The strict probe always fails.
			reason     string
		}{
			{"starts without a response", node("b", "b"), dialedNode{isSilent: true}, fine, true, false, "allow outgoing connections"},
			{"cannot dial", node("b", "a", "b", "c"), undialable, undialable, false, false, "cannot open connections to b and c"},
			{"cannot dial but sells", node("a", "b", "b", "c"), undialable, undialable, false, true, "cannot open connections"},
			{"cannot dial the leader", node("b", "b", "b"), undialable, fine, false, true, "cannot open connections to b;"},
			{"router cannot dial", nil, undialable, undialable, false, true, "cannot open connections to b;"},
			{"knows no member", node("", "x"), down, down, false, false, "current members can reach this node"},
			{"knows no member and leads", node("x", "a"), down, down, false, false, "outdated list of members"},
			{"router knows no member", nil, down, down, false, false, "restart this router"},
			{"election", node("", ""), down, fine, false, true, "no known leader"},
			{"router in an election", nil, down, fine, false, true, "node b, is unreachable"},
			{"router starts in an election", nil, down, fine, true, false, "node b, is unreachable"},
			{"lost files", &shardrpc.Status{LostFiles: "x was removed"}, fine, fine, false, false, "x was removed; do not restart"},
			{"files are back", &shardrpc.Status{LostFiles: "x was removed", LostFilesAreBack: true}, fine, fine, false, false, "a restart repairs"},
		} {
			directory := shardrpc.NewDirectory(shardrpc.DirectoryConfig{Shards: 2})
			directory.SetActiveShards(1)
			h := &health{shardCount: 2, config: hostedBy("b"), directory: directory}
			h.caughtUpSinceStart.Store(!tc.isStarting)
			if tc.local != nil {
				h.self = "a"
				h.localNode = statusNode{status: *tc.local}
			}
			directory.SetMember("a", tc.c) // For a router, a is a third node.
			if h.localNode != nil {
				directory.SetMember("a", h.localNode)
			}
			directory.SetMember("b", tc.b)
			directory.SetMember("c", tc.c)
			directory.LearnLeader(0, "b")
			directory.LearnLeader(1, "b")
			if got := h.Ready(t.Context(), false); got.Ready != tc.want {
				t.Errorf("%s: the default probe returned %+v, want %v", tc.name, got, tc.want)
			}
			if got := h.Ready(t.Context(), true); got.Ready || !strings.Contains(got.Shards[0].Missing, tc.reason) {
				t.Errorf("%s: the strict probe returned %+v, want the reason %q", tc.name, got, tc.reason)
			}
			directory.Close()
		}
	})
}
