package peernet

import (
	"time"

	"stockade/internal/sleep"
)

const (
	// livenessInterval is how often each connection is checked. A peer that has sent nothing since the last check
	// is pinged.
	livenessInterval = 250 * time.Millisecond

	// maxPongDelay is how much longer than the fastest round trip a ping may take before the peer counts as silent. On a
	// local network, a frozen node is silent after 350 to 600 ms, which is about when its shards have new leaders.
	maxPongDelay = 100 * time.Millisecond

	// idleTimeout is how long a peer may send nothing before its connection is closed. Even a busy machine rarely takes
	// that long to respond to a ping.
	idleTimeout = 1500 * time.Millisecond
)

// liveness holds the results of a connection's liveness checks. Conn.mu guards it.
type liveness struct {
	idleTime         time.Duration
	firstPingAt      time.Time     // of the latest idle period
	fastestRoundTrip time.Duration // 0 until a pong has arrived
}

// silentAt returns when the peer becomes silent, unless a message arrives.
func (l *liveness) silentAt() time.Time { return l.firstPingAt.Add(l.fastestRoundTrip + maxPongDelay) }

// checkLiveness pings a peer that has been idle, and closes the connection after idleTimeout. It runs every
// livenessInterval. After the first ping of an idle period, it returns when the peer will count as silent.
func (c *Conn) checkLiveness() (silentAt time.Time) {
	c.mu.Lock()
	if c.handledSinceLivenessCheck.Swap(false) {
		c.liveness.idleTime = 0
	} else {
		c.liveness.idleTime += livenessInterval
	}
	idle := c.liveness.idleTime
	if idle == livenessInterval {
		c.liveness.firstPingAt = time.Now()
		silentAt = c.liveness.silentAt()
	}
	c.mu.Unlock()
	switch {
	case idle >= idleTimeout:
		c.closeWithError(errUnresponsive)
	case idle > 0:
		c.enqueue(Header{Kind: kindPing}, Text(""))
	}
	return silentAt
}

// recordPong measures the round trip of a ping.
func (c *Conn) recordPong() {
	c.mu.Lock()
	defer c.mu.Unlock()
	roundTrip := max(time.Since(c.liveness.firstPingAt), time.Nanosecond)
	if c.liveness.fastestRoundTrip == 0 || roundTrip < c.liveness.fastestRoundTrip {
		// The first ping of a busy connection can be one that a pause of the peer has delayed.
		c.liveness.fastestRoundTrip = min(roundTrip, livenessInterval)
	}
}

// IsSilent reports whether the connection is open, but the peer has sent nothing since a ping whose response is overdue.
func (c *Conn) IsSilent() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	isIdle := c.liveness.idleTime > 0 && !c.handledSinceLivenessCheck.Load()
	return c.closed.err == nil && isIdle && !time.Now().Before(c.liveness.silentAt())
}

// OnSilence sets the function that is called whenever a connection to the peer becomes silent. The function has its own
// goroutine, and must return when the connection closes.
func (p *Peer) OnSilence(handle func(*Conn)) { p.handleSilence.Store(&handle) }

// reportSilenceAt calls the peer's OnSilence function in the background, if c is silent at the given time.
func (e *Endpoint) reportSilenceAt(at time.Time, c *Conn) {
	e.mu.Lock()
	p := e.peers[c.peer]
	e.mu.Unlock()
	if p == nil {
		return
	}
	if handle := p.handleSilence.Load(); handle != nil {
		e.done.Go(func() {
			if sleep.For(c.ctx, time.Until(at)) && c.IsSilent() {
				(*handle)(c)
			}
		})
	}
}
