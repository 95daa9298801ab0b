package client

import (
	"context"
	"time"
)

// This file decides which nodes are paused. A failure pauses a node, and a call that the node serves ends the pause. A
// paused node is still used if no other node works, because no node reaches a leader during an election.

const (
	// failureMemory is the longest pause, and how long a node is not preferred after a failure. The cluster keeps naming
	// a leader that only this client cannot reach.
	failureMemory = time.Minute
	// pauseGrowth multiplies the pause after each further failure.
	pauseGrowth = 4
	// misconfigurationProof is the number of consecutive unsendable attempts after which an address counts as
	// misconfigured. One address can stand for several nodes, of which only one has a bad certificate.
	misconfigurationProof = 10
)

// pauseRange is the first and the longest pause after one kind of failure.
type pauseRange struct{ first, longest time.Duration }

// The more a failure delays a call, the later the client risks another one.
var (
	// pauseAfterRefusal applies if the call can go to another node at once.
	pauseAfterRefusal = pauseRange{first: 100 * time.Millisecond, longest: 5 * time.Second}
	// pauseAfterError starts with about the duration of an election.
	pauseAfterError = pauseRange{first: 2 * time.Second, longest: failureMemory}
	// pauseAfterSilence is longer, so that a frozen leader does not rank above the nodes that wait for its successor.
	pauseAfterSilence = pauseRange{first: 5 * time.Second, longest: failureMemory}
)

// nodeHealth is the part of a node that the results of attempts change.
type nodeHealth struct {
	respondedAt time.Time // When the node last sent any response to an attempt.
	servedAt    time.Time // When the node last decided a call.
	failedAt    time.Time

	pause              time.Duration // The latest pause. It is 0 if the node has served a call since.
	pausedUntil        time.Time
	unsendableAttempts int // The number of consecutive failures with outcomeUnsendable.
}

func (h *nodeHealth) isPaused(now time.Time) bool { return now.Before(h.pausedUntil) }

// recordResult updates the health of a node from the result of a call's attempt.
func (k *call) recordResult(result *attemptResult) {
	c, n := k.client, result.node
	switch {
	case n == nil || result.isShed():
	case result.outcome == outcomeSucceeded || result.outcome == outcomeRejected:
		if k.op != opPurchaseToken { // A node that is cut off from the leaders can still sign a token.
			c.nodes.recordService(n)
		}
	case result.problem == nil && k.abortReason() != nil: // The caller has given up.
	case result.outcome == outcomeUnsendable:
		c.nodes.recordUnsendable(result)
	case result.outcome == outcomeNodeUnreachable || result.nodeIsStarting:
		c.recordFailure(n, result.startedAt, pauseAfterRefusal)
	default:
		c.recordFailure(n, result.startedAt, pauseAfterError)
	}
}

// recordFailure is like nodeList.recordFailure, but also refreshes the list of nodes after a new failure.
func (c *Client) recordFailure(n *node, startedAt time.Time, pauses pauseRange) {
	if c.nodes.recordFailure(n, startedAt, pauses) {
		c.triggerDiscovery()
	}
}

// recordFailure pauses a node after the failure of an attempt that started at the given time. It reports whether the
// failure counts.
func (l *nodeList) recordFailure(n *node, startedAt time.Time, pauses pauseRange) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	counts := n.fail(startedAt, pauses)
	if counts {
		n.unsendableAttempts = 0
	}
	return counts
}

// recordUnsendable is like recordFailure, for an attempt with outcomeUnsendable.
func (l *nodeList) recordUnsendable(result *attemptResult) {
	l.mu.Lock()
	defer l.mu.Unlock()
	n := result.node
	if n.fail(result.startedAt, pauseAfterError) {
		n.unsendableAttempts++
	}
	if isMalformedAddress(result.err) { // Another connection could not fare better.
		n.unsendableAttempts = misconfigurationProof
	}
}

// fail starts the next pause, and reports whether it did so. Attempts that fail together count only once. A node that
// has served another call during the attempt is only busy.
func (h *nodeHealth) fail(startedAt time.Time, pauses pauseRange) bool {
	if h.failedAt.After(startedAt) || h.servedAt.After(startedAt) {
		return false
	}
	h.failedAt = time.Now()
	h.pause = min(max(pauseGrowth*h.pause, pauses.first), pauses.longest)
	h.pausedUntil = h.failedAt.Add(h.pause)
	return true
}

// recordService ends the pause of a node that has decided a call.
func (l *nodeList) recordService(n *node) {
	l.mu.Lock()
	defer l.mu.Unlock()
	n.servedAt = time.Now()
	n.pause, n.pausedUntil = 0, time.Time{}
}

// recordResponse records that a node has sent a response, whatever its status.
func (l *nodeList) recordResponse(n *node) {
	l.mu.Lock()
	defer l.mu.Unlock()
	n.respondedAt = time.Now()
	n.unsendableAttempts = 0
}

// lastResponseTime returns when a node last responded to an attempt.
func (l *nodeList) lastResponseTime(n *node) time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	return n.respondedAt
}

// awaitSilence waits until a node has responded to no attempt for the given time. It returns false if ctx ends
// first.
func (l *nodeList) awaitSilence(ctx context.Context, n *node, silence time.Duration) bool {
	for {
		remaining := time.Until(l.lastResponseTime(n).Add(silence))
		if remaining <= 0 {
			return true
		}
		if !sleep(ctx, remaining) {
			return false
		}
	}
}

// areAllMisconfigured reports whether every address has proved to be misconfigured.
func (l *nodeList) areAllMisconfigured() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return !l.containsNode(func(n *node) bool { return n.unsendableAttempts < misconfigurationProof })
}
