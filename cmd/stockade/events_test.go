package main

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"testing"

	"stockade/internal/testutil/clitest"
	"stockade/internal/testutil/testfile"
)

// TestFullEventsByDestination checks that a webhook receives full events only on request.
func TestFullEventsByDestination(t *testing.T) {
	receiver := httptest.NewServer(http.NotFoundHandler())
	defer receiver.Close()
	dir := t.TempDir()
	secrets := testfile.Write(t, "secrets", "whsec_AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=\n")
	webhook := []string{"--to", receiver.URL, "--secrets", secrets, "--state", filepath.Join(dir, "state")}
	for _, c := range []struct {
		flags    []string
		wantFull bool
	}{
		{nil, true},
		{[]string{"--to", filepath.Join(dir, "events.jsonl")}, true},
		{webhook, false},
		{slices.Concat(webhook, []string{"--full-events"}), true},
	} {
		ctx, cancel := context.WithTimeout(t.Context(), clitest.Timeout)
		var requestedFull []bool
		node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/v1/events" {
				requestedFull = append(requestedFull, r.URL.Query().Has("full"))
				cancel()
			}
			http.NotFound(w, r)
		}))
		run(ctx, slices.Concat([]string{"events", "--target", node.URL}, c.flags), io.Discard, io.Discard)
		cancel()
		node.Close()
		if !slices.Equal(requestedFull, []bool{c.wantFull}) {
			t.Errorf("with the flags %q, the requests asked for full events: %v, want %t", c.flags, requestedFull, c.wantFull)
		}
	}
}
