package exporter

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"stockade/internal/testutil/simtime"
	"stockade/router/client"
)

// failingNode serves one short event stream. It responds to later requests with its status and body, or fails them if
// the status is 0.
type failingNode struct {
	status    int
	body      string
	hasServed atomic.Bool
}

func (n *failingNode) RoundTrip(*http.Request) (*http.Response, error) {
	status, body := n.status, n.body
	if !n.hasServed.Swap(true) {
		status, body = http.StatusOK, `{"cursor":"c1"}`
	}
	if status == 0 {
		return nil, errors.New(body)
	}
	return &http.Response{StatusCode: status, Body: io.NopCloser(strings.NewReader(body + "\n"))}, nil
}

func TestFailedReconnectsAreLogged(t *testing.T) {
	for reason, node := range map[string]*failingNode{
		"unknown authority": {body: "certificate signed by unknown authority"},
		"no backend":        {status: http.StatusServiceUnavailable, body: "no backend"},
		"unexpected line":   {status: http.StatusOK, body: "{}"},
	} {
		simtime.Test(t, func(t *testing.T) {
			var log strings.Builder
			c, err := client.New(client.Config{
				Nodes: []string{"a:8400"}, FixedNodes: true, HTTP: &http.Client{Transport: node},
				OnStreamError: LogReconnects(slog.New(slog.NewTextHandler(&log, nil))),
			})
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			ctx, cancel := context.WithTimeout(t.Context(), reconnectLogInterval*3/2)
			defer cancel()
			for _, err := range c.Events(ctx, "c0") {
				if err != nil && ctx.Err() == nil {
					t.Errorf("the stream ended with %v, want it to keep reconnecting", err)
				}
			}
			if got := strings.Count(log.String(), reason); got != 2*maxLogsPerInterval {
				t.Errorf("the log has %q %d times, want %d:\n%s", reason, got, 2*maxLogsPerInterval, log.String())
			}
		})
	}
}
