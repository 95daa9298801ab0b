package client

import (
	"context"
	"errors"
	"slices"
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
	// misconfigurationProof is the number of consecutive unsendable requests after which an address counts as
	// misconfigured. One address can stand for several nodes, of which only one has a bad certificate.
	misconfigurationProof = 10
)

// pauseRange is the first and the longest pause after one kind of failure.
type pauseRange struct {
	first, longest time.Duration
	downAfter      time.Duration // How long a node must have been failing before such a failure shows that it is down.
}

// The more a failure delays a call, the later the client risks another one.
var (
	// pauseAfterRefusal applies if the call can go to another node at once.
	pauseAfterRefusal = pauseRange{first: 100 * time.Millisecond, longest: 5 * time.Second}
	// pauseAfterError starts with about the duration of an election, during which healthy routers fail too.
	pauseAfterError = pauseRange{first: 2 * time.Second, longest: failureMemory, downAfter: 2 * time.Second}
	// pauseAfterSilence is longer, so that a frozen leader does not rank above the nodes that wait for its successor.
	pauseAfterSilence = pauseRange{first: 5 * time.Second, longest: failureMemory}
)

// nodeHealth is the part of a node that the results of attempts change.
type nodeHealth struct {
	respondedAt time.Time // When the node last sent any response to an attempt.
	servedAt    time.Time // When the node last decided a call.
	failedAt    time.Time

	// backlog is the number of requests in flight that have started since servedAt, apart from those that wait for units.
	backlog int

	pause time.Duration // The pause that began at failedAt. It is 0 if the node has served a call since.

	failingSince time.Time // The first failure after servedAt.
	isDown       bool      // Unlike a pause, this state does not end with time.

	unsendableRequests int   // The number of consecutive requests with outcomeUnsendable.
	unsendableError    error // The error of the last one.
}

func (h *nodeHealth) isPaused(now time.Time) bool {
	return h.pause > 0 && now.Before(h.failedAt.Add(h.pause))
}

// lastResortTime ranks the nodes while all of them are paused. A long pause counts only briefly, so that nodes that keep
// failing cannot hide a node that has recovered.
func (h *nodeHealth) lastResortTime() time.Time {
	return h.failedAt.Add(min(h.pause, pauseAfterSilence.first))
}

func (h *nodeHealth) isMisconfigured() bool { return h.unsendableRequests >= misconfigurationProof }

// recordResult updates the health of a node from the result of a call's attempt.
func (k *call) recordResult(result *attemptResult) {
	c, n := k.client, result.node
	switch {
	case n == nil || result.isShed():
	case result.isDeadRoute():
		c.recordFailure(n, result.startedAt, pauseAfterError)
	case result.outcome == outcomeRejected && result.fromProxy: // The response says nothing about the node.
	case result.outcome == outcomeSucceeded || result.outcome == outcomeRejected:
		if k.op != opPurchaseToken { // A node that is cut off from the leaders can still sign a token.
			c.nodes.recordService(n)
		}
	case result.problem == nil && k.abortReason() != nil: // The caller has given up.
	case errors.Is(result.err, errNoConnection) && c.nodes.lastResponseTime(n).After(result.startedAt): // The node is only busy.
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

// recordFailure pauses a node after the failure of an attempt that started at the given time, and reports whether it did
// so. Attempts that fail together count only once. A node that has served another call during the attempt is only busy.
func (l *nodeList) recordFailure(n *node, startedAt time.Time, pauses pauseRange) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if n.failedAt.After(startedAt) || n.servedAt.After(startedAt) {
		return false
	}
	if !n.isPaused(startedAt) { // During an election, all nodes are paused and keep failing.
		n.pause *= pauseGrowth
	}
	n.failedAt = time.Now()
	if n.pause == 0 {
		n.failingSince = n.failedAt
	}
	n.isDown = n.failedAt.Sub(n.failingSince) >= pauses.downAfter
	n.pause = min(max(n.pause, pauses.first), pauses.longest)
	return true
}

// recordService ends the pause of a node that has decided a call.
func (l *nodeList) recordService(n *node) {
	l.mu.Lock()
	defer l.mu.Unlock()
	n.servedAt = time.Now()
	n.pause, n.backlog = 0, 0
	n.isDown = false
}

// isFailing reports whether a node has failed, and has not decided a call since.
func (l *nodeList) isFailing(n *node) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return n.pause > 0
}

// hasUntriedRoute reports whether a call that has failed at n can go to an address other than the tried ones. Discovered
// nodes count only if n is down, because the client does not bypass a proxy that blocks just one route.
func (l *nodeList) hasUntriedRoute(n *node, triedURLs []string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	isUntried := func(other *node) bool { return !slices.Contains(triedURLs, other.baseURL) }
	isFallback := func(other *node) bool { return isUntried(other) && !other.isPaused(now) }
	return slices.ContainsFunc(l.seeds, isUntried) || n.isDown && slices.ContainsFunc(l.discovered, isFallback)
}

// recordResponse records that a node has sent a response, whatever its status.
func (l *nodeList) recordResponse(n *node) {
	l.mu.Lock()
	defer l.mu.Unlock()
	n.respondedAt = time.Now()
	n.unsendableRequests = 0
}

// recordHandshake records that the client trusts a node, whose first response may take much longer.
func (l *nodeList) recordHandshake(n *node) {
	l.mu.Lock()
	defer l.mu.Unlock()
	n.unsendableRequests = 0
}

// explainFailure records why a request got no response, and returns the error to report for it. A request that has only
// waited in vain for its turn to connect gets the error of the node, if the node is misconfigured.
func (l *nodeList) explainFailure(n *node, err error) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case isMalformedAddress(err): // Another connection could not fare better.
		n.unsendableRequests, n.unsendableError = misconfigurationProof, err
	case isMisconfigured(err):
		n.unsendableRequests, n.unsendableError = n.unsendableRequests+1, err
	case !errors.Is(err, errNoConnection):
		n.unsendableRequests = 0
	case n.isMisconfigured():
		return n.unsendableError
	}
	return err
}

// recordRequestStart adds a request to the backlog of a node.
func (l *nodeList) recordRequestStart(n *node) {
	l.mu.Lock()
	defer l.mu.Unlock()
	n.backlog++
}

// recordRequestEnd removes a request that started at the given time from the backlog of a node.
func (l *nodeList) recordRequestEnd(n *node, startedAt time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if n.backlog > 0 && !n.servedAt.After(startedAt) {
		n.backlog--
	}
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

// isMisconfigured reports whether an address has proved to be misconfigured.
func (l *nodeList) isMisconfigured(n *node) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return n.isMisconfigured()
}

// areAllMisconfigured reports whether every address has proved to be misconfigured.
func (l *nodeList) areAllMisconfigured() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return !l.containsNode(func(n *node) bool { return !n.isMisconfigured() })
}
