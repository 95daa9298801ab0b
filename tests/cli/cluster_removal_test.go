package cli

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
	result := runCLI(t, "cluster", "remove", "d", "--yes", "--ops-url", server.URL)
	if result.ExitCode != exitOK || result.Stderr != "Warning: Node a would be full.\n" || !wasRemoved.Load() {
		t.Errorf("the command returned %+v and removed the node: %v, want the warning and a removal", result, wasRemoved.Load())
	}
}
