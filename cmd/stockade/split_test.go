package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
)

// TestSplitWithJSONPrintsNoAdvice checks that standard error stays reserved for a problem document.
func TestSplitWithJSONPrintsNoAdvice(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintln(w, `{"nodes":[{}],"shards":[{},{"idle":true}]}`)
	}))
	defer node.Close()
	if got := runCLI(t, "cluster", "split", "--json", "--ops-url", node.URL); got.ExitCode != exitOK || got.Stderr != "" {
		t.Errorf("got exit code %d and %q on standard error, want success and nothing", got.ExitCode, got.Stderr)
	}
}
