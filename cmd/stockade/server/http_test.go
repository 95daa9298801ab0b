package server

import (
	"log/slog"
	"testing"
	"time"
)

// TestIdleConnectionsOutlastBalancers checks that a load balancer closes an idle connection before the server does.
// Otherwise, it could send a request into a closing connection. Google Cloud's idle timeout is fixed at ten
// minutes.
func TestIdleConnectionsOutlastBalancers(t *testing.T) {
	if s := newHTTPServerWithTimeouts(nil, dataWriteTimeout, slog.New(slog.DiscardHandler)); s.IdleTimeout <= 10*time.Minute {
		t.Errorf("idle connections are closed after %v, want more than 10 minutes", s.IdleTimeout)
	}
}
