package cli

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
)

// TestLeaderCommandsOutlastSlowLeader checks that drain and handoff give a slow leader of shard 0 time to give way.
func TestLeaderCommandsOutlastSlowLeader(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if timeout := r.Header.Get("X-Timeout-Ms"); timeout != "30000" {
			t.Errorf("%s has the timeout %q, want 30000", r.URL.Path, timeout)
		}
		fmt.Fprint(w, `{"operations":[]}`)
	}))
	defer node.Close()
	for command, argument := range map[string]string{"drain": "a", "handoff": "0"} {
		args := []string{"cluster", command, argument, "--ops-url", node.URL}
		if code := run(t.Context(), args, io.Discard, io.Discard); code != exitOK {
			t.Errorf("%s exited with code %d, want %d", command, code, exitOK)
		}
	}
}

// TestDrainDoesNotWaitForBlockedMove polls a cluster in which a move first makes progress, and then waits for a node that
// is down.
func TestDrainDoesNotWaitForBlockedMove(t *testing.T) {
	const (
		blocked = `{"kind":"leaves","node":"c"},{"kind":"fills","node":"d","shard":0},{"kind":"drops","node":"c","shard":0}`
		nodes   = `"nodes":[{"id":"a","alive":true},{"id":"b","alive":true},{"id":"d","alive":false}]`
	)
	states := []struct{ leader, operations string }{
		{"a", blocked},
		{"b", blocked + `,{"kind":"fills","node":"b","shard":0}`},
		{"b", blocked},
	}
	var polls atomic.Int64
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/cluster/operations" && polls.Add(1) == int64(len(states)) {
			t.Error("the command still waits, want it to end when only the blocked move is pending")
		}
		if polls.Load() >= int64(len(states)) {
			fmt.Fprintln(w, `{"operations":[]}`)
			return
		}
		state := states[polls.Load()]
		fmt.Fprintf(w, `{%s,"shards":[{"shard":0,"leader":%q}],"operations":[%s]}`, nodes, state.leader, state.operations)
	}))
	defer node.Close()
	runCLI(t, "cluster", "drain", "a", "--wait", "--ops-url", node.URL).ExpectCodeAndStderr(t, exitOK)
	if got := polls.Load(); got < 2 {
		t.Errorf("the command ended after %d polls, want it to wait for the transfer and for the copy", got)
	}
}
