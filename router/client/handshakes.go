package client

import (
	"context"
	"net/http/httptrace"
	"slices"
	"time"
)

// This file decides when a pool opens a connection. A TLS handshake costs a node as much as many requests, and a busy
// node closes those that have waited for five seconds. The client therefore starts only a few at a time, and lets each
// one finish, even if no request waits for it anymore.

const (
	// maxOpeningConns limits the connections that one group is opening.
	maxOpeningConns = 2
	// stuckHandshakeTime is how long an address must be silent before its handshakes stop counting toward that limit. One
	// address can stand for several nodes, of which only one is frozen. A node that responds is only busy.
	stuckHandshakeTime = time.Second
	// maxOpeningAdditionalConns limits the connections that all groups together are opening, beyond the first of each
	// group. A slow or silent node makes every group want more. groupUrgent has the same limit for itself.
	maxOpeningAdditionalConns = 2

	// A busy node orders its handshakes by these hints, which the client offers in ALPN. Other servers ignore them.
	urgentHint     = "stockade-urgent"
	additionalHint = "stockade-additional"
)

// handshake is a connection that is being opened. pool.mu guards isLate and isStuck.
type handshake struct {
	groupID      groupID
	waiter       *waiter // The request that has started the handshake. It takes any connection that is free earlier.
	isAdditional bool    // The group had a connection already, or was opening one.
	isLate       bool    // The handshake has taken stuckHandshakeTime, so its waiter may start another one.
	isStuck      bool    // The handshake may have reached a frozen node, so it no longer counts for its group.
}

// startHandshakes starts a handshake for each waiter that lacks one, as far as the limits allow. The caller must hold p.mu.
func (p *pool) startHandshakes() {
	if p.transport.lifetime.Err() != nil {
		return
	}
	for id := range groupCount {
		g := &p.groups[id]
		for _, w := range g.waiters {
			if w.handshake != nil && !w.handshake.isLate {
				continue
			}
			isAdditional := g.hasFirstConnection()
			if isAdditional && !p.mayOpenAdditional(id) {
				break
			}
			w.handshake = &handshake{groupID: id, waiter: w, isAdditional: isAdditional}
			g.handshakes = append(g.handshakes, w.handshake)
			go p.open(w.handshake) // It ends within handshakeTimeout.
		}
	}
}

// hasFirstConnection reports whether the group has a connection, or is opening its first one. A first connection waits
// for no other handshake, because a server can retire a group's only connection while the additional ones are at the
// back of its queue.
func (g *group) hasFirstConnection() bool {
	return g.openConns > 0 || slices.ContainsFunc(g.handshakes, func(h *handshake) bool { return !h.isAdditional && !h.isStuck })
}

// mayOpenAdditional reports whether the limits allow a group another handshake. The caller must hold p.mu.
func (p *pool) mayOpenAdditional(id groupID) bool {
	opening, additional := 0, 0
	for other := range groupCount {
		sharesLimit := (other == groupUrgent) == (id == groupUrgent)
		for _, h := range p.groups[other].handshakes {
			if other == id && !h.isStuck {
				opening++
			}
			if sharesLimit && h.isAdditional {
				additional++
			}
		}
	}
	return opening < maxOpeningConns && additional < maxOpeningAdditionalConns
}

// open performs a handshake, and passes on its connection or its error.
func (p *pool) open(h *handshake) {
	t := p.transport
	ctx, cancel := context.WithCancel(t.lifetime)
	if h.waiter.hooks != nil {
		ctx = httptrace.WithClientTrace(ctx, h.waiter.hooks)
	}
	go p.watch(ctx, h) // It ends with ctx.
	opened, err := t.dialer.open(ctx, p.endpoint, h.hints())
	cancel()
	if err == nil && p.endpoint.scheme == "https" {
		t.nodes.recordHandshake(h.waiter.node)
	}
	failsAllWaiters := isMisconfigured(err) && t.nodes.isMisconfigured(h.waiter.node) // Their handshakes would fail too.

	p.mu.Lock()
	defer p.mu.Unlock()
	g := &p.groups[h.groupID]
	g.handshakes = slices.DeleteFunc(g.handshakes, func(other *handshake) bool { return other == h })
	if h.waiter.handshake == h {
		h.waiter.handshake = nil
		if err != nil {
			g.finish(h.waiter, nil, err)
		}
	}
	if err == nil {
		g.openConns++
		opened.pool, opened.group = p, g
		p.offer(opened)
	}
	for failsAllWaiters && len(g.waiters) > 0 {
		g.finish(g.waiters[0], nil, err)
	}
	p.startHandshakes()
}

// watch lets other handshakes start if h takes long.
func (p *pool) watch(ctx context.Context, h *handshake) {
	mark := func(flag *bool) {
		p.mu.Lock()
		defer p.mu.Unlock()
		*flag = true
		p.startHandshakes()
	}
	if !sleep(ctx, stuckHandshakeTime) {
		return
	}
	mark(&h.isLate)
	// A confirmation must get a connection even if only the other nodes of the address respond.
	if h.groupID == groupUrgent || p.transport.nodes.awaitSilence(ctx, h.waiter.node, stuckHandshakeTime) {
		mark(&h.isStuck)
	}
}

// hints returns the ALPN names that describe the connection.
func (h *handshake) hints() (names []string) {
	if h.groupID == groupUrgent {
		names = append(names, urgentHint)
	}
	if h.isAdditional {
		names = append(names, additionalHint)
	}
	return names
}
