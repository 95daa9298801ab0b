package client

import (
	"context"
	"crypto/tls"
	"net"
	"sync"
	"time"
)

// This file decides when a request may open a connection. A TLS handshake costs a node as much as many requests, and a
// busy node closes those that have waited for five seconds, so the client starts only a few at a time.

const (
	// maxOpeningConns limits the connections that one pool is opening to one address.
	maxOpeningConns = 2
	// stuckHandshakeTime is how long an address must be silent before its handshakes stop counting toward that limit. One
	// address can stand for several nodes, of which only one is frozen. A node that responds is only busy.
	stuckHandshakeTime = time.Second
	// maxOpeningAdditionalConns limits the connections that all pools together are opening to one address, beyond the first
	// of each pool. A slow or silent node makes every pool want more. poolUrgent has the same limit for itself.
	maxOpeningAdditionalConns = 2

	// A busy node orders its handshakes by these hints, which the client offers in ALPN. Other servers ignore them.
	urgentHint     = "stockade-urgent"
	additionalHint = "stockade-additional"
)

// semaphore has one element for each holder.
type semaphore chan struct{}

func (s semaphore) release() { <-s }

func (s semaphore) tryAcquire() bool {
	select {
	case s <- struct{}{}:
		return true
	default:
		return false
	}
}

// dialLimits limits the connections that one pool opens to one address.
type dialLimits struct {
	opening    semaphore // A connection holds it while it is being opened.
	first      semaphore // One connection holds it until it is closed.
	additional semaphore // Each other connection holds it while it is being opened. Pools can share it.
}

func newDialLimits() *[poolCount]dialLimits {
	var limits [poolCount]dialLimits
	shared := make(semaphore, maxOpeningAdditionalConns)
	for i := range limits {
		limits[i] = dialLimits{opening: make(semaphore, maxOpeningConns), first: make(semaphore, 1), additional: shared}
	}
	limits[poolUrgent].additional = make(semaphore, maxOpeningAdditionalConns)
	return &limits
}

// dialTurn is the permission to open one connection. Its functions may be called repeatedly.
type dialTurn struct {
	isUrgent, isAdditional bool

	releaseOpening, releaseFirst, releaseAdditional func()
	stopWatching                                    context.CancelFunc
}

// acquire waits for a turn. It returns nil if ended is closed first.
//
// The first connection waits for no other handshake. A server can retire a pool's only connection while the additional
// ones are at the back of its queue.
func (l *dialLimits) acquire(ended <-chan struct{}) *dialTurn {
	turn := &dialTurn{releaseOpening: func() {}, releaseFirst: func() {}, releaseAdditional: func() {}}
	if !l.opening.tryAcquire() {
		select {
		case l.opening <- struct{}{}:
		case l.first <- struct{}{}:
			turn.releaseFirst = sync.OnceFunc(l.first.release)
			return turn
		case <-ended:
			return nil
		}
	}
	turn.releaseOpening = sync.OnceFunc(l.opening.release)
	if l.first.tryAcquire() {
		turn.releaseFirst = sync.OnceFunc(l.first.release)
		return turn
	}
	select {
	case l.first <- struct{}{}:
		turn.releaseFirst = sync.OnceFunc(l.first.release)
	case l.additional <- struct{}{}:
		turn.releaseAdditional = sync.OnceFunc(l.additional.release)
		turn.isAdditional = true
	case <-ended:
		turn.releaseOpening()
		return nil
	}
	return turn
}

// awaitTurn waits until a request may open a connection. The caller must end the turn. net/http dials for every request
// that finds no idle connection, but gives the request any connection that becomes idle meanwhile.
func (d *dialer) awaitTurn(request *connectionTrace, address string) (*dialTurn, error) {
	if request.source.idleOnly {
		return nil, errNoConnection
	}
	turn := d.limitsOf(address, request.source.pool).acquire(request.ended)
	if turn == nil {
		return nil, errConnectionNotNeeded
	}
	turn.isUrgent = request.source.pool == poolUrgent
	watching, stopWatching := context.WithCancel(d.lifetime)
	turn.stopWatching = stopWatching
	if !request.stillWaits() {
		turn.releaseFirst()
		turn.end()
		return nil, errConnectionNotNeeded
	}
	go d.releaseIfStuck(watching, turn, request.node) // It ends with the turn.
	return turn, nil
}

func (d *dialer) limitsOf(address string, p pool) *dialLimits {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.limits[address] == nil {
		d.limits[address] = newDialLimits()
	}
	return &d.limits[address][p]
}

// releaseIfStuck lets other handshakes start if that of the turn may have reached a frozen node.
func (d *dialer) releaseIfStuck(ctx context.Context, turn *dialTurn, n *node) {
	if !sleep(ctx, stuckHandshakeTime) {
		return
	}
	// A confirmation must get a connection even if only the other nodes of the address respond.
	if turn.isUrgent || d.nodes.awaitSilence(ctx, n, stuckHandshakeTime) {
		turn.releaseFirst()
		turn.releaseOpening()
	}
}

// end records that the connection is open or has failed.
func (t *dialTurn) end() {
	t.stopWatching()
	t.releaseAdditional()
	t.releaseOpening()
}

// hints returns the ALPN names that describe the connection.
func (t *dialTurn) hints() (names []string) {
	if t.isUrgent {
		names = append(names, urgentHint)
	}
	if t.isAdditional {
		names = append(names, additionalHint)
	}
	return names
}

// watchedConn reports that it has been closed.
type watchedConn struct {
	net.Conn
	onClose func()
}

// watchedConnOf returns the socket of a connection, or nil if a custom HTTP client has opened the connection.
func watchedConnOf(conn net.Conn) *watchedConn {
	if secure, ok := conn.(*tls.Conn); ok {
		return watchedConnOf(secure.NetConn())
	}
	watched, _ := conn.(*watchedConn)
	return watched
}

// Close implements net.Conn.
func (c *watchedConn) Close() error {
	c.onClose()
	return c.Conn.Close()
}
