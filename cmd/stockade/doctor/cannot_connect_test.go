package doctor

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"stockade/router/api"
)

// viewOfNodeB returns the cluster status of node b after it has restarted and cannot open connections.
func viewOfNodeB() api.Cluster {
	voters := []string{"a", "b", "c"}
	return api.Cluster{
		ClusterID: "c",
		Nodes:     []api.Node{{ID: "a"}, {ID: "b", Alive: true, CannotConnect: true}, {ID: "c"}},
		Shards:    []api.Shard{{Shard: 0, Voters: voters}, {Shard: 1, Voters: voters}},
	}
}

// wantOnlyProblem checks that doctor reports nothing but one problem, which refers to the runbook of the cause.
func wantOnlyProblem(t *testing.T, findings []Finding, want string) {
	t.Helper()
	var bad []Finding
	for _, f := range findings {
		if f.Level != levelOK {
			bad = append(bad, f)
		}
	}
	if len(bad) != 1 || bad[0].Level != LevelProblem || bad[0].Runbook != "StockadeCannotConnect" || !strings.Contains(bad[0].Message, want) {
		t.Errorf("the findings are %+v, want one problem with %q", bad, want)
	}
}

func TestAskingOnlyTheNodeThatCannotConnect(t *testing.T) {
	o := &observations{cluster: viewOfNodeB()}
	o.queryNodes(t.Context()) // The status has no addresses, so this sends no request.
	o.mergeNodeViews()
	wantOnlyProblem(t, o.runChecks(), "The state of the cluster is unknown: node b, which reported this status, cannot open connections")
	if passed := passedChecks(o); len(passed) > 0 {
		t.Errorf("these checks passed although the state of the cluster is unknown: %v", passed)
	}
}

func TestStatusOfAnotherURLIsPreferred(t *testing.T) {
	serve := func(status api.Cluster) string {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _ = json.NewEncoder(w).Encode(status) }))
		t.Cleanup(server.Close)
		return server.URL
	}
	o := &observations{http: new(http.Client)}
	o.fetchClusterStatus(t.Context(), []string{serve(viewOfNodeB()), serve(healthyObservations(t).cluster)})
	if len(o.cluster.Nodes) == 0 || !o.cluster.Nodes[0].Alive {
		t.Errorf("doctor uses the status %+v, want that of the second URL", o.cluster)
	}
}

func TestCannotConnectHidesItsSymptoms(t *testing.T) {
	o := healthyObservations(t)
	leadShards(o, "a", "c")
	for i := range o.cluster.Shards {
		o.cluster.Shards[i].Replicas = []api.Replica{{Node: "a"}, {Node: "b"}, {Node: "c"}}
		o.nodes[1].readiness.Shards[i] = api.ShardReadiness{Shard: i, Missing: "this process cannot open connections to a and c"}
	}
	o.cluster.Nodes[1].StartedAt = api.TimeOf(time.Now().Add(-time.Hour))
	o.cluster.Nodes[1].CannotConnect, o.cluster.Nodes[1].RoundTripMS = true, 0
	o.nodes[1].clusterView = viewOfNodeB()
	delete(o.nodes[1].metrics, "stockade_peer_clock_offset_seconds")
	o.mergeNodeViews()
	wantOnlyProblem(t, o.runChecks(), "Sales continue, but node b cannot open connections")
}

// TestBlockedPeerPortWithoutAThirdNode checks the case in which only a and b respond. If b cannot connect to a, the
// fault can be on either side.
func TestBlockedPeerPortWithoutAThirdNode(t *testing.T) {
	o := healthyObservations(t)
	o.nodes[1].clusterView = viewOfNodeB()
	o.nodes[2].clusterView = api.Cluster{}
	o.mergeNodeViews()
	if got := o.nodesThatCannotReach("a"); len(got) != 1 || got[0] != "b" {
		t.Errorf("a is unreachable from %q, want b", got)
	}
}
