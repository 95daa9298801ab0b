package httpapi

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"stockade/router/api"
	"stockade/router/problems"
	"stockade/shard/shardrpc"
)

// newFiveNodeHarness returns the harness of one process in a cluster of five nodes, in which n1 leads the only active
// shard. The process is a standalone router if self is empty.
func newFiveNodeHarness(t *testing.T, self shardrpc.NodeID) *harness {
	t.Helper()
	h := newHarness(t)
	dispatcher := h.shards.Dispatcher(t)
	directory := dispatcher.Directory()
	follower, _ := directory.Member("n3")
	directory.SetMember("n4", follower)
	directory.SetMember("n5", follower)
	directory.SetActiveShards(1)
	registry := prometheus.NewRegistry()
	h.router = h.newRouter(dispatcher, registry)
	h.data, h.admin = New(Config{
		Router: h.router, Metrics: NewMetrics(registry), Log: slog.New(slog.DiscardHandler), Health: h.health, Node: self,
	})
	return h
}

func TestOnlyStandaloneRouterMarksNodeList(t *testing.T) {
	for self, want := range map[shardrpc.NodeID]bool{"": true, "n2": false} {
		var list api.NodeList
		newFiveNodeHarness(t, self).do("GET", "/v1/nodes", "").wantStatus(http.StatusOK).decode(&list)
		if list.FromRouter != want || len(list.Nodes) != 5 {
			t.Errorf("process %q: got from_router %t and %d nodes, want %t and 5", self, list.FromRouter, len(list.Nodes), want)
		}
	}
}

// TestFallbackNode checks that the node list and the health check identify the same fallback node.
func TestFallbackNode(t *testing.T) {
	const exclude = "X-Exclude-Fallback: 1"
	leader := newFiveNodeHarness(t, "n1")
	var list api.NodeList
	leader.do("GET", "/v1/nodes", "").wantStatus(http.StatusOK).decode(&list)
	for _, node := range list.Nodes {
		if want := node.ID == "n1"; node.Fallback != want {
			t.Errorf("node %s: got fallback %v, want %v", node.ID, node.Fallback, want)
		}
	}
	problem := leader.do("GET", "/readyz", "", exclude).wantProblem(http.StatusServiceUnavailable, problems.NotReady)
	if !strings.Contains(problem.Detail, "fallback node") {
		t.Errorf("got the detail %q, want it to name the cause", problem.Detail)
	}
	leader.do("GET", "/readyz", "").wantStatus(http.StatusOK)
	leader.do("GET", "/readyz?strict=1", "").wantStatus(http.StatusOK)
	leader.do("GET", "/readyz", "", "X-Exclude-Fallback: 0").wantStatus(http.StatusOK)

	for _, self := range []shardrpc.NodeID{"n2", ""} {
		other := newFiveNodeHarness(t, self)
		other.do("GET", "/readyz", "", exclude).wantStatus(http.StatusOK)
		other.health.ready = api.Readiness{}
		other.do("GET", "/readyz", "", exclude).wantProblem(http.StatusServiceUnavailable, problems.NotReady)
	}
}

// TestClusterCheckFailsAlone checks that a fault elsewhere fails only the check of the cluster.
func TestClusterCheckFailsAlone(t *testing.T) {
	h := newHarness(t)
	dispatcher := h.shards.Dispatcher(t)
	dispatcher.Directory().SetMember("n3", stoppedNode{})
	registry := prometheus.NewRegistry()
	h.router = h.newRouter(dispatcher, registry)
	h.data, h.admin = New(Config{Router: h.router, Metrics: NewMetrics(registry), Log: slog.New(slog.DiscardHandler), Health: h.health})

	h.do("GET", "/readyz?strict=1", "").wantStatus(http.StatusOK)
	problem := h.do("GET", "/readyz?cluster=1", "").wantProblem(http.StatusServiceUnavailable, problems.NotReady)
	if !strings.Contains(problem.Detail, "Node n3 does not respond.") {
		t.Errorf("got the detail %q, want it to name node n3", problem.Detail)
	}
}

// stoppedNode is a node that does not respond to requests for its status.
type stoppedNode struct{ shardrpc.Node }

// Status implements shardrpc.Node.
func (stoppedNode) Status(context.Context) (shardrpc.Status, error) {
	return shardrpc.Status{}, errors.New("connection refused")
}

// slowDiskNode is a node whose fsyncs take two seconds.
type slowDiskNode struct{ shardrpc.Node }

// Status implements shardrpc.Node.
func (n slowDiskNode) Status(ctx context.Context) (shardrpc.Status, error) {
	status, err := n.Node.Status(ctx)
	status.FsyncLatency = shardrpc.Nanos(2 * time.Second)
	return status, err
}

// TestSlowDiskIsOnlyAWarning checks that the strict check reports the slow disk of another node, and still succeeds.
func TestSlowDiskIsOnlyAWarning(t *testing.T) {
	h := newHarness(t)
	dispatcher := h.shards.Dispatcher(t)
	node, _ := dispatcher.Directory().Member("n3")
	dispatcher.Directory().SetMember("n3", slowDiskNode{node})
	registry := prometheus.NewRegistry()
	h.router = h.newRouter(dispatcher, registry)
	h.data, h.admin = New(Config{Router: h.router, Metrics: NewMetrics(registry), Log: slog.New(slog.DiscardHandler), Health: h.health})
	var readiness api.Readiness
	h.do("GET", "/readyz?strict=1&verbose=1", "").wantStatus(http.StatusOK).decode(&readiness)
	if len(readiness.Warnings) != 1 || !strings.Contains(readiness.Warnings[0], "an fsync takes 2.0 s on node n3") {
		t.Errorf("got the warnings %q, want one about the disk of n3", readiness.Warnings)
	}
}
