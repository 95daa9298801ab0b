package client

import (
	"context"
	"net/http"
	"time"
)

// This file finds the idle connections that a middlebox has forgotten. They look open, so each would cost a call a whole
// attempt. A timeout alone does not justify closing them, because a busy node completes few new handshakes.

// minIdleTimeBeforeProbe limits how often a connection is probed while calls with short timeouts keep failing.
const minIdleTimeBeforeProbe = 2 * time.Second

// probeIdleConnections withholds the connections that have been idle for a while until they have answered a probe.
func (p *pool) probeIdleConnections(n *node) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for id := range groupCount {
		g := &p.groups[id]
		for len(g.idle) > 0 && time.Since(g.idle[0].idleSince) >= minIdleTimeBeforeProbe {
			conn := g.idle[0]
			g.idle = g.idle[1:]
			conn.idleTimer.Stop()
			go conn.releaseIfResponsive(n) // It ends within handshakeTimeout.
		}
	}
}

// releaseIfResponsive returns the connection to its pool if it answers a probe, and closes it otherwise. It waits for as long
// as a replacement could take.
func (c *connection) releaseIfResponsive(n *node) {
	ctx, cancel := context.WithTimeout(c.pool.transport.lifetime, handshakeTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodHead, n.baseURL+probePath, nil)
	if err != nil {
		c.discard()
		return
	}
	res, err := c.RoundTrip(req)
	if err != nil {
		c.discard()
		return
	}
	_ = (&responseBody{ReadCloser: res.Body, conn: c, isLast: res.Close}).Close()
}
