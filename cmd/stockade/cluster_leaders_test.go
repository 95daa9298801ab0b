package main

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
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
