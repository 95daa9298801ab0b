package client

import (
	"net/http"
	"time"

	"stockade/router/api"
)

// This file makes a node the last choice while it responds, but cannot reach a leader. Such a node stays in the list,
// because it may be the only load balancer, and because no node reaches a leader during an election.

const (
	// One call tries a cut-off node again after minTrialInterval, which is about the duration of an election. Each
	// failed trial multiplies the interval by trialIntervalFactor, up to failureMemory.
	minTrialInterval    = 2 * time.Second
	trialIntervalFactor = 4
)

// leaderAccess is what the client knows about a node's access to the leaders. nodeList.mu guards it.
type leaderAccess struct {
	provenAt      time.Time     // When a leader last decided a call through the node.
	trialInterval time.Duration // It is 0 unless the node is cut off.
	nextTrialAt   time.Time
}

func (a *leaderAccess) isCutOff() bool { return a.trialInterval != 0 }

// takeDueTrial returns a cut-off node that the next call should try, or nil. The caller must hold l.mu.
func (l *nodeList) takeDueTrial(now time.Time) *node {
	for _, n := range l.inUse() {
		a := &n.leaderAccess
		if a.isCutOff() && !now.Before(a.nextTrialAt) && !now.Before(n.pausedUntil) {
			a.trialInterval = min(trialIntervalFactor*a.trialInterval, failureMemory)
			a.nextTrialAt = now.Add(a.trialInterval)
			return n
		}
	}
	return nil
}

// recordLeaderAccess learns from the result of an attempt that started at the given time.
func (c *Client) recordLeaderAccess(result *attemptResult, startedAt time.Time) {
	switch {
	case result.node == nil:
	case result.outcome == outcomeSucceeded, result.problem != nil && result.problem.Status == http.StatusConflict:
		c.nodes.recordLeaderReached(result.node)
	case result.problem != nil && lacksResponseOfLeader(result.problem.Code):
		if c.nodes.recordLeaderMissed(result.node, startedAt) {
			c.triggerDiscovery()
		}
	}
}

func lacksResponseOfLeader(code string) bool {
	return code == "shard-unavailable" || code == "outcome-unknown" || code == "deadline-exceeded"
}

func (l *nodeList) recordLeaderReached(n *node) {
	l.mu.Lock()
	defer l.mu.Unlock()
	n.leaderAccess = leaderAccess{provenAt: time.Now()}
}

// recordLeaderMissed marks a node as cut off, and reports whether that is new. A node through which a leader has
// decided another call since the given time is only busy.
func (l *nodeList) recordLeaderMissed(n *node, since time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if n.leaderAccess.isCutOff() || n.leaderAccess.provenAt.After(since) {
		return false
	}
	n.leaderAccess = leaderAccess{trialInterval: minTrialInterval, nextTrialAt: time.Now().Add(minTrialInterval)}
	return true
}

// trustsNodeList reports whether the client may adopt a node's list of members. A cut-off node reports the healthy nodes
// as down.
func (l *nodeList) trustsNodeList(from *node, list *api.NodeList) bool {
	alive := 0
	for _, member := range list.Nodes {
		if member.Alive {
			alive++
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return alive == len(list.Nodes) || 2*alive > len(list.Nodes) && !from.leaderAccess.isCutOff()
}
