package client

import (
	"context"
	"errors"
	"net/http"
	"time"
)

// This file detects a node that accepts connections but does not respond. The other clients follow the same rule,
// which DESIGN.md describes.

const (
	// The probe delay of a call is its timeout divided by probeDelayDivisor, and at most maxProbeDelay. Detecting an
	// unresponsive node takes two probe delays, which leaves most of the timeout for the retry.
	probeDelayDivisor = 5
	maxProbeDelay     = 250 * time.Millisecond
	// minProbeHeadStart is the minimum time that a node has to respond to a probe before the other nodes are probed
	// too. It keeps a call that has almost no time left from pausing a healthy node for all other calls.
	minProbeHeadStart = 20 * time.Millisecond
	// responsivenessRecheckInterval is the time between the checks of a node during a long attempt.
	responsivenessRecheckInterval = time.Second
	// responsivenessCheckTimeout ends a responsivenessCheck in which no node responds.
	responsivenessCheckTimeout = 2 * time.Second
	// probePath is a small static page that both ports serve without a token.
	probePath = "/problems/overloaded"
)

var errUnresponsive = errors.New("the node is unresponsive")

// probeDelay returns how long a call with the given timeout waits for a response before it checks the node.
func probeDelay(timeout time.Duration) time.Duration {
	return min(timeout/probeDelayDivisor, maxProbeDelay)
}

// responsivenessCheck is one check of whether a node still responds. Concurrent attempts on that node share the check.
type responsivenessCheck struct {
	started      time.Time
	done         chan struct{} // It is closed when the check has ended.
	unresponsive bool          // It may be read after done is closed.
}

// monitorResponsiveness calls abandon if the node of an attempt turns out to be unresponsive. When the attempt has its
// response, the caller must call stop and cancel ctx, which ends the monitoring goroutine.
func (c *Client) monitorResponsiveness(
	ctx context.Context, n *node, delay time.Duration, abandon context.CancelCauseFunc,
) (stop func() bool) {
	if !c.nodes.hasAlternative(n) {
		return func() bool { return false }
	}
	since := time.Now()
	timer := time.AfterFunc(delay, func() {
		for c.nodes.awaitSilence(ctx, n, delay) { // A node that is only busy gets no probes.
			check := c.findOrStartCheck(n, since, max(delay, minProbeHeadStart))
			select {
			case <-ctx.Done():
				return
			case <-check.done:
			}
			if check.unresponsive {
				abandon(errUnresponsive)
				return
			}
			since = time.Now()
			if !sleep(ctx, responsivenessRecheckInterval) {
				return
			}
		}
	})
	return timer.Stop
}

// findOrStartCheck returns a check of the node that started after since, and starts one if there is none. The check
// outlives the attempt that started it, so that later calls avoid the node. It ends within responsivenessCheckTimeout.
func (c *Client) findOrStartCheck(n *node, since time.Time, headStart time.Duration) *responsivenessCheck {
	c.nodes.mu.Lock()
	defer c.nodes.mu.Unlock()
	if n.latestResponsivenessCheck != nil && n.latestResponsivenessCheck.started.After(since) {
		return n.latestResponsivenessCheck
	}
	check := &responsivenessCheck{started: time.Now(), done: make(chan struct{})}
	n.latestResponsivenessCheck = check
	go func() {
		defer close(check.done)
		check.unresponsive = c.isUnresponsive(n, headStart) && !c.nodes.lastResponseTime(n).After(check.started)
		if check.unresponsive {
			c.recordFailure(n, check.started, pauseAfterSilence)
		}
	}()
	return check
}

// isUnresponsive probes n, and after headStart also the other nodes. It reports whether another node responds, and n
// still has not responded after twice the time that the other node needed. This margin grows when everything is slow.
func (c *Client) isUnresponsive(n *node, headStart time.Duration) bool {
	ctx, cancel := context.WithTimeout(c.lifetime, responsivenessCheckTimeout)
	defer cancel()
	others := c.nodes.alternatives(n)
	nodeResponded := make(chan struct{}, 1)
	otherResponded := make(chan struct{}, len(others))
	go c.probe(n, nodeResponded)
	select {
	case <-nodeResponded:
		return false
	case <-time.After(headStart):
	}
	started := time.Now()
	for _, other := range others {
		go c.probe(other, otherResponded)
	}
	select {
	case <-nodeResponded:
		return false
	case <-ctx.Done():
		return false
	case <-otherResponded:
	}
	select {
	case <-nodeResponded:
		return false
	case <-ctx.Done():
		return false
	case <-time.After(time.Since(started)):
		return true
	}
}

// probe signals on responded if the node responds. A 503 does not count, because a node that is starting responds
// faster than a busy one, but cannot take its place. A probe outlasts its check, because canceling it would close a
// connection that confirmations need.
func (c *Client) probe(n *node, responded chan<- struct{}) {
	response := c.roundTrip(c.lifetime, n, &request{method: http.MethodHead, path: probePath, timeout: responsivenessCheckTimeout})
	if response.status != 0 && response.status != http.StatusServiceUnavailable {
		responded <- struct{}{}
	}
}
