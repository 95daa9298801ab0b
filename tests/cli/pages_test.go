package cli

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// TestIncompleteListsAreReported checks that a list says when items may be missing, also with --json. The node must
// get the longer timeout, because it may scan millions of orders for one page.
func TestIncompleteListsAreReported(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if got := r.Header.Get("X-Timeout-Ms"); got != "10000" {
			t.Errorf("%s has the timeout %q, want 10000", r.URL, got)
		}
		page := `{"data":[{}],"next_cursor":"2","silent":["n2"],"incomplete_until":"2026-11-27T18:00:00Z"}`
		if r.URL.Query().Has("cursor") {
			page = `{"data":[{}],"next_cursor":null}`
		}
		_, _ = io.WriteString(w, page)
	}))
	defer node.Close()
	for commandLine, want := range map[string]string{
		"reservation find --reference W-1": "may be missing",
		"sku changes hat":                  "No response from n2",
	} {
		args := append(strings.Fields(commandLine), "--ops-url", node.URL)
		if r := runCLI(t, args...); r.ExitCode != exitOK || !strings.Contains(r.Stderr, want) {
			t.Errorf("%s returns %+v, want %q on stderr", commandLine, r, want)
		}
		r := runCLI(t, append(args, "--json")...)
		if r.ExitCode != exitOK || strings.Count(r.Stdout, "\n") != 2 || !strings.Contains(r.Stderr, want) {
			t.Errorf("%s --json returns %+v, want two lines of JSON, and %q on stderr", commandLine, r, want)
		}
	}
}
