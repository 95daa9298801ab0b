package client

import (
	"context"
	"net/http"
	"time"
)

// This file finds the idle connections that a middlebox has forgotten. They look open, so each would cost a call a whole
// attempt. A timeout alone does not justify closing them, because a busy node completes few new handshakes.

const (
	// minSilenceBeforeProbes keeps an impatient caller from causing probes.
	minSilenceBeforeProbes = 500 * time.Millisecond
	// minIdleTimeBeforeProbe spares the connections that have just worked.
	minIdleTimeBeforeProbe = 2 * time.Second
)

// probeIdleConnections withholds the connections that have been idle for a while, until they have responded to a probe.
// Meanwhile, they do not count as open, so that requests open new ones or move to another node.
func (p *pool) probeIdleConnections(n *node) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for id := range groupCount {
		g := &p.groups[id]
		for len(g.idle) > 0 && time.Since(g.idle[0].idleSince) >= minIdleTimeBeforeProbe {
			conn := g.idle[0]
			g.idle = g.idle[1:]
			conn.idleTimer.Stop()
			g.openConns--
			go conn.probe(n) // It ends within idleConnTimeout.
		}
	}
}

// probe returns a withheld connection to its pool if it responds. A stalled node gets as much time as an idle connection has.
func (c *connection) probe(n *node) {
	ctx, cancel := context.WithTimeout(c.pool.transport.lifetime, idleConnTimeout)
	defer cancel()
	var res *http.Response
	req, err := http.NewRequestWithContext(ctx, http.MethodHead, n.baseURL+probePath, nil)
	if err == nil {
		res, err = c.RoundTrip(req)
	}
	if err != nil {
		_ = c.Close()
		return
	}
	c.pool.mu.Lock()
	c.group.openConns++
	c.pool.mu.Unlock()
	res.Body = &responseBody{ReadCloser: res.Body, conn: c, isLast: res.Close}
	_ = res.Body.Close() // This releases the connection.
}
