package doctor

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"stockade/cmd/stockade/admin"
	"stockade/router/api"
	"stockade/router/problems"
)

// passedChecks returns the message of each finding that is ok, by the name of its check.
func passedChecks(o *observations) map[string]string {
	passed := make(map[string]string)
	for _, f := range o.runChecks() {
		if f.Level == levelOK {
			passed[f.Check] = f.Message
		}
	}
	return passed
}

// loseNode replaces all observations of a node with those of a node that is down.
func loseNode(o *observations, i int) {
	o.cluster.Nodes[i] = api.Node{ID: o.nodes[i].ID}
	o.nodes[i] = nodeReport{Node: o.cluster.Nodes[i], adminPortErr: os.ErrDeadlineExceeded}
}

// TestNoCheckPassesWithoutMeasurements covers every check, including those that are added later.
func TestNoCheckPassesWithoutMeasurements(t *testing.T) {
	o := healthyObservations(t)
	passed := passedChecks(o)
	for _, c := range o.clusterChecks() {
		if c.okMessage != "" && passed[c.name] != c.okMessage {
			t.Errorf("in a healthy cluster, the check %s reports %q, want %q", c.name, passed[c.name], c.okMessage)
		}
	}
	loseNode(o, 2)
	for name, message := range passedChecks(o) {
		// A backup counts no matter which node has served it.
		if name != "backups" && !strings.Contains(message, "; not checked: node c (") {
			t.Errorf("without node c, the check %s reports %q, want it to name the node", name, message)
		}
	}
	loseNode(o, 0)
	loseNode(o, 1)
	if passed := passedChecks(o); len(passed) > 0 {
		t.Errorf("without any node, these checks passed: %v", passed)
	}
}

// TestUnsupportedMeasurementIsNoFailure uses a node whose platform has no process metrics.
func TestUnsupportedMeasurementIsNoFailure(t *testing.T) {
	o := healthyObservations(t)
	for _, name := range []string{"process_open_fds", "process_max_fds", "process_start_time_seconds"} {
		delete(o.nodes[0].metrics, name)
	}
	const want = "open file limits are sufficient; not checked: node a (not reported)"
	if got := passedChecks(o)["files"]; got != want {
		t.Errorf("the check reports %q, want %q", got, want)
	}
}

// TestStartingNodeIsNotMeasured uses a node whose entry in the cluster status dates from before its restart.
func TestStartingNodeIsNotMeasured(t *testing.T) {
	o := healthyObservations(t)
	o.cluster.Nodes[2].Alive = false
	starting := &admin.Problem{Problem: api.Problem{Code: problems.NotReady}}
	o.nodes[2] = nodeReport{Node: o.cluster.Nodes[2], adminPortErr: starting}
	o.mergeNodeViews()
	passed := passedChecks(o)
	for _, name := range []string{"versions", "memory"} {
		if !strings.HasSuffix(passed[name], "; not checked: node c (starting)") {
			t.Errorf("the check %s reports %q, want it to exclude node c", name, passed[name])
		}
	}
}

func TestReplicasDoNotPassWithoutLeader(t *testing.T) {
	o := healthyObservations(t)
	o.cluster.Shards[0].Leader = nil
	if message, passed := passedChecks(o)["replicas"]; passed {
		t.Errorf("the check reports %q, want nothing, because the lag is unknown", message)
	}
}

// TestUselessResponsesAreErrors checks responses that decode to empty values, which no check would object to.
func TestUselessResponsesAreErrors(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/readyz" {
			http.Error(w, `{"code": "internal-error"}`, http.StatusInternalServerError)
			return
		}
		fmt.Fprint(w, "{}")
	}))
	defer server.Close()
	if err := fetch(t.Context(), server.Client(), server.URL, "/readyz", new(api.Readiness)); err == nil {
		t.Error("fetch returned no error for a readiness check that failed with 500")
	}
	found := Examine(t.Context(), server.Client(), []string{server.URL}, "")
	if !slices.ContainsFunc(found, func(f Finding) bool { return f.Level == LevelProblem && f.Check == "ops-url" }) {
		t.Errorf("Examine returned %+v for a status without nodes, want a problem with the URL", found)
	}
}

func TestMemoryOfContainer(t *testing.T) {
	for name, tc := range map[string]struct {
		files     map[string]string
		wantError bool
	}{
		"no cgroup":     {nil, false},
		"no limit":      {map[string]string{"memory.max": "max\n"}, false},
		"limit":         {map[string]string{"memory.max": "1000\n", "memory.current": "400\n"}, false},
		"invalid limit": {map[string]string{"memory.max": "\n", "memory.current": "400\n"}, true},
		"unknown usage": {map[string]string{"memory.max": "1000\n"}, true},
	} {
		dir := t.TempDir()
		for file, text := range tc.files {
			if err := os.WriteFile(filepath.Join(dir, file), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		if total, free, err := readTotalAndFreeMemory(dir); (err != nil) != tc.wantError {
			t.Errorf("%s: got %d of %d bytes and the error %v, want an error: %t", name, free, total, err, tc.wantError)
		}
	}
}

// TestFirstMeasurementIsAwaitedOnAnotherClock uses a node that has just started, and whose clock is an hour behind that
// of the machine that runs doctor.
func TestFirstMeasurementIsAwaitedOnAnotherClock(t *testing.T) {
	startedAt := time.Now().Add(-time.Hour)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Date", startedAt.UTC().Format(http.TimeFormat))
		if r.URL.Path != "/metrics" {
			fmt.Fprint(w, "{}")
		}
	}))
	defer server.Close()
	o := healthyObservations(t)
	o.http, o.scheme = server.Client(), "http:"
	o.cluster.Nodes[1].RoundTripMS = 0
	node := &o.cluster.Nodes[1]
	node.StartedAt, node.Ops, node.HTTP = api.TimeOf(startedAt), server.Listener.Addr().String(), server.Listener.Addr().String()
	o.nodes[1] = nodeReport{Node: *node}
	o.queryNode(t.Context(), &o.nodes[1])
	passed := passedChecks(o)
	for _, name := range []string{"clocks", "network"} {
		if !strings.HasSuffix(passed[name], "; not checked: node b (starting)") {
			t.Errorf("the check %s passes with %q, want it to exclude node b as starting", name, passed[name])
		}
	}
}
