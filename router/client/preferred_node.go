package client

import (
	"strings"
	"time"
)

// This file sends writes to the node that the cluster prefers. The other clients follow the same rule, which
// docs/clients.md describes.

// failureMemory is how long a node is not preferred after a failed attempt. The cluster keeps naming a leader that only
// this client cannot reach.
const failureMemory = time.Minute

// pickForWrite is like pick, but returns the preferred node for a first attempt.
func (l *nodeList) pickForWrite(now time.Time, avoid *node) *node {
	if n := l.usablePreferred(now); n != nil && avoid == nil {
		return n
	}
	return l.pick(now, avoid)
}

// usablePreferred returns the preferred node, or nil if there is none or it has failed recently.
func (l *nodeList) usablePreferred(now time.Time) *node {
	l.mu.Lock()
	defer l.mu.Unlock()
	n := l.preferred
	if n == nil || now.Before(n.pausedUntil) || now.Before(n.notPreferredUntil) || n.leaderAccess.isCutOff() {
		return nil
	}
	return n
}

// setPreferred prefers the known node with the given HOST:PORT. Any other address ends the preference.
func (l *nodeList) setPreferred(address string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.preferred = nil
	for _, list := range [][]*node{l.discovered, l.seeds} {
		for _, n := range list {
			if _, host, _ := strings.Cut(n.baseURL, "://"); strings.EqualFold(host, address) {
				l.preferred = n
				return
			}
		}
	}
}

// suspendPreference ends the preference after a failed attempt on n, and excludes n from it for failureMemory.
func (l *nodeList) suspendPreference(n *node, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.preferred = nil
	n.notPreferredUntil = now.Add(failureMemory)
}
