package server

import (
	"log/slog"
	"testing"
	"time"
)

// TestIdleConnectionsOutlastBalancers: who closes an idle connection first must be the load balancer, or it sends a
// request into one that is closing. Google's keep them for ten minutes, which can't be changed.
func TestIdleConnectionsOutlastBalancers(t *testing.T) {
	if s := newServerWithLimits(nil, dataWriteTimeout, slog.New(slog.DiscardHandler)); s.IdleTimeout <= 10*time.Minute {
		t.Errorf("idle connections are closed after %v", s.IdleTimeout)
	}
}
