package main

import (
	"io"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
)

func TestScriptedRemovalWarnsAndContinues(t *testing.T) {
	var wasRemoved atomic.Bool
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/cluster/nodes/d/removal" {
			_, _ = io.WriteString(w, `{"operations":[],"warnings":["Node a would be full."]}`)
			return
		}
		if r.Method == http.MethodDelete {
			wasRemoved.Store(true)
		}
		_, _ = io.WriteString(w, `{"operations":[]}`)
	}))
	defer server.Close()
	runCLI(t, "cluster", "remove", "d", "--yes", "--ops-url", server.URL).ExpectCodeAndStderr(t, exitOK, "Warning: Node a would be full.")
	if !wasRemoved.Load() {
		t.Error("the command did not remove the node, want only a warning")
	}
}
