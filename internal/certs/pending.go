package certs

import (
	"container/list"
	"context"
	"net"
	"sync"
	"time"
)

const (
	// maxPendingHandshakes limits the unfinished handshakes on one port. Each uses 8 KB of memory, or 40 KB if the
	// client sends maxHandshakeBytes. The limit is below the connection limit of every port, so that silent clients
	// cannot take all connections.
	maxPendingHandshakes = 3072

	// minSilenceBeforeEviction is how long a client may take for a step of its handshake while other connections wait
	// for its slot.
	minSilenceBeforeEviction = time.Second
	// evictionRetryInterval is how often a connection without a slot looks for a client that has been silent that long.
	evictionRetryInterval = 50 * time.Millisecond
)

// pendingHandshakes limits the unfinished handshakes of a port. It is safe for concurrent use.
type pendingHandshakes struct {
	slots chan struct{} // It has one element for each unfinished handshake.

	mu               sync.Mutex
	waitingForClient list.List // It holds *pendingSlot values, the longest wait first.
}

// pendingSlot belongs to one unfinished handshake. pendingHandshakes.mu guards it.
type pendingSlot struct {
	socket       net.Conn
	position     *list.Element // The slot's latest element in waitingForClient. Removing it twice is harmless.
	waitingSince time.Time
	wasEvicted   bool
}

// acquire blocks until a slot is free, or returns nil when ctx ends. It takes the slot of a silent client if necessary.
func (p *pendingHandshakes) acquire(ctx context.Context, socket net.Conn) *pendingSlot {
	for {
		if len(p.slots) == cap(p.slots) {
			p.evictSilentClient()
		}
		select {
		case p.slots <- struct{}{}:
			slot := &pendingSlot{socket: socket}
			p.markWaitingForClient(slot)
			return slot
		case <-time.After(evictionRetryInterval):
		case <-ctx.Done():
			return nil
		}
	}
}

// evictSilentClient closes the connection that has waited longest for its client, if it has waited long enough.
func (p *pendingHandshakes) evictSilentClient() {
	p.mu.Lock()
	oldest := p.waitingForClient.Front()
	if oldest == nil || time.Since(oldest.Value.(*pendingSlot).waitingSince) < minSilenceBeforeEviction {
		p.mu.Unlock()
		return
	}
	slot := p.waitingForClient.Remove(oldest).(*pendingSlot)
	slot.wasEvicted = true
	p.mu.Unlock()
	_ = slot.socket.Close()
}

// markWaitingForClient records that the next step of a handshake is up to its client.
func (p *pendingHandshakes) markWaitingForClient(slot *pendingSlot) {
	p.mu.Lock()
	defer p.mu.Unlock()
	slot.waitingSince = time.Now()
	slot.position = p.waitingForClient.PushBack(slot)
}

// markWaitingForServer protects a handshake from eviction while it waits for CPU time.
func (p *pendingHandshakes) markWaitingForServer(slot *pendingSlot) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.waitingForClient.Remove(slot.position)
}

// release frees the slot of a handshake that has ended, and reports whether its connection was evicted.
func (p *pendingHandshakes) release(slot *pendingSlot) (wasEvicted bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.waitingForClient.Remove(slot.position)
	<-p.slots
	return slot.wasEvicted
}
