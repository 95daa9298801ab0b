package client

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptrace"
	"slices"
	"sync"
	"time"
)

// This file gives the connections to one address to the requests that wait for them. DESIGN.md describes the rules.

const (
	// maxIdleConnsPerGroup is enough for all requests that a lane can have in flight, apart from those that wait for units.
	maxIdleConnsPerGroup = 256
	// idleConnTimeout is shorter than the server's idle timeout, so that the client closes an idle connection first.
	// The server has a shorter timeout for a connection that has never been used. If it closes such a connection just
	// as a request is sent, the request is retried.
	idleConnTimeout = 90 * time.Second
)

var (
	errNoConnection = fmt.Errorf("no connection to the node: %w", context.DeadlineExceeded)
	errClosedAtOnce = errors.New("the server closed a new connection")
)

// groupID identifies the connections for one kind of request, so that a crowd cannot take the open connections that a
// confirmation needs.
type groupID uint8

const (
	groupUrgent groupID = iota // It serves all writes except new reservations, and also probes and discovery.
	groupReservations
	groupReads
	groupWaits // It serves reservations that wait for units, and event streams.
	groupCount
)

// pool has the connections to one address. It is safe for concurrent use.
type pool struct {
	transport *transport
	endpoint  endpoint

	mu     sync.Mutex
	groups [groupCount]group
}

// group is the part of a pool that serves one groupID. pool.mu guards it.
type group struct {
	openConns  int
	idle       []*connection // The most recently used connection is last.
	waiters    []*waiter     // The oldest waiter is first. The lanes limit their number.
	handshakes []*handshake  // The connections that are being opened.
}

// connection is an open connection. It returns to its group after each request, even if another group has borrowed it.
type connection struct {
	*http.ClientConn
	socket    net.Conn // Only the caller's GotConn hook uses it.
	pool      *pool
	group     *group
	idleTimer *time.Timer // It is nil until the connection is first idle.
	idleSince time.Time   // When the connection joined the idle list. It is zero if it went straight to a waiter.
	isReused  bool        // The connection has waited for a request, or has served an earlier one.
}

// waiter is a request that waits for a connection. pool.mu guards it.
type waiter struct {
	node      *node
	hooks     *httptrace.ClientTrace // The caller's hooks, or nil. The dials that the waiter starts call them.
	handshake *handshake             // The latest handshake that the waiter has started, or nil.

	done chan struct{} // It is closed when the waiter has left its queue with either conn or err.
	conn *connection
	err  error
}

// acquire returns a connection for one request. The caller must release or discard it. acquire returns errNoConnection
// if the request should stop waiting.
func (p *pool) acquire(ctx context.Context, request *connectionTrace) (*connection, error) {
	for ctx.Err() == nil {
		conn, w := p.takeOrWait(ctx, request)
		if conn == nil {
			if err := p.await(ctx, w, request); err != nil {
				return nil, err
			}
			conn = w.conn
		}
		switch {
		case ctx.Err() != nil: // The request would close the connection.
			conn.release()
		case request.isTooLate != nil && request.isTooLate():
			conn.release()
			return nil, errNoConnection
		case conn.Available() > 0:
			return conn, nil
		case conn.isReused: // The server has closed the connection since its last request.
			conn.discard()
		default:
			conn.discard()
			return nil, errClosedAtOnce
		}
	}
	return nil, context.Cause(ctx)
}

// takeOrWait returns an idle connection of the request's group, or else queues the request.
func (p *pool) takeOrWait(ctx context.Context, request *connectionTrace) (*connection, *waiter) {
	p.mu.Lock()
	defer p.mu.Unlock()
	g := &p.groups[request.group]
	if conn := g.takeIdle(); conn != nil {
		return conn, nil
	}
	w := &waiter{node: request.node, hooks: httptrace.ContextClientTrace(ctx), done: make(chan struct{})}
	g.waiters = append(g.waiters, w)
	p.startHandshakes() // An urgent request opens a connection for its successors even if it can borrow one.
	if request.group == groupUrgent {
		p.lendIdleConnection()
	}
	return nil, w
}

// lendIdleConnection offers an idle connection of another group to the urgent requests. The caller must hold p.mu.
func (p *pool) lendIdleConnection() {
	for id := range groupCount {
		if conn := p.groups[id].takeIdle(); conn != nil {
			p.offer(conn)
			return
		}
	}
}

// await waits until w has a connection, or returns the reason why it has none.
func (p *pool) await(ctx context.Context, w *waiter, request *connectionTrace) error {
	var reason error
	for reason == nil {
		select {
		case <-w.done:
			return w.err
		case <-ctx.Done():
			reason = context.Cause(ctx)
		case <-time.After(min(minConnectionWait, time.Until(request.connectBy))):
			if !time.Now().Before(request.connectBy) || p.shouldTryAnotherNode(request) {
				reason = errNoConnection
			}
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.groups[request.group].finish(w, nil, reason)
	return w.err
}

// shouldTryAnotherNode reports whether a request that has waited for a while depends on a slow handshake, although the
// client has other nodes. A request stays if it only waits for its turn on an open connection.
func (p *pool) shouldTryAnotherNode(request *connectionTrace) bool {
	p.mu.Lock()
	usable := p.groups[request.group].openConns
	if request.group == groupUrgent { // The connections of groupWaits can stay busy for a long time.
		usable += p.groups[groupReservations].openConns + p.groups[groupReads].openConns
	}
	p.mu.Unlock()
	return usable == 0 && p.transport.nodes.hasUnpausedAlternative(request.node)
}

// finish gives a waiter its connection or its error, unless the waiter has left the queue.
func (g *group) finish(w *waiter, conn *connection, err error) {
	if i := slices.Index(g.waiters, w); i >= 0 {
		g.waiters = slices.Delete(g.waiters, i, i+1)
		w.conn, w.err = conn, err
		close(w.done)
	}
}

// takeIdle returns the most recently used idle connection, or nil.
func (g *group) takeIdle() *connection {
	if len(g.idle) == 0 {
		return nil
	}
	conn := g.idle[len(g.idle)-1]
	g.idle = slices.Delete(g.idle, len(g.idle)-1, len(g.idle))
	conn.idleTimer.Stop()
	return conn
}

// offer gives a free connection to an urgent request, or else to a request of its group. If none waits, the connection
// becomes idle. The caller must hold p.mu.
func (p *pool) offer(conn *connection) {
	for _, g := range [...]*group{&p.groups[groupUrgent], conn.group} {
		if len(g.waiters) > 0 {
			g.finish(g.waiters[0], conn, nil)
			return
		}
	}
	if len(conn.group.idle) == maxIdleConnsPerGroup || p.transport.lifetime.Err() != nil {
		p.remove(conn)
		return
	}
	conn.isReused, conn.idleSince = true, time.Now()
	conn.group.idle = append(conn.group.idle, conn)
	if conn.idleTimer == nil {
		conn.idleTimer = time.AfterFunc(idleConnTimeout, conn.closeIfIdle)
	} else {
		conn.idleTimer.Reset(idleConnTimeout)
	}
}

// remove closes a connection that is not in the idle list. The caller must hold p.mu.
func (p *pool) remove(conn *connection) {
	go func() { _ = conn.Close() }() // It ends when TLS has sent its alert, or after five seconds.
	p.replace(conn)
}

// replace stops counting a connection, so that a waiter can open another one. The caller must hold p.mu.
func (p *pool) replace(conn *connection) {
	conn.group.openConns--
	p.startHandshakes()
}

// closeIdle closes all idle connections.
func (p *pool) closeIdle() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for id := range groupCount {
		for conn := p.groups[id].takeIdle(); conn != nil; conn = p.groups[id].takeIdle() {
			p.remove(conn)
		}
	}
}

// release makes the connection available to other requests, unless it has been closed.
func (c *connection) release() {
	if c.Available() == 0 {
		c.discard()
		return
	}
	c.pool.mu.Lock()
	defer c.pool.mu.Unlock()
	c.isReused, c.idleSince = true, time.Time{}
	c.pool.offer(c)
}

// discard closes a connection that the caller has acquired.
func (c *connection) discard() {
	c.pool.mu.Lock()
	defer c.pool.mu.Unlock()
	c.pool.remove(c)
}

// forget is like discard for a connection that net/http is closing.
func (c *connection) forget() {
	c.pool.mu.Lock()
	defer c.pool.mu.Unlock()
	c.pool.replace(c)
}

func (c *connection) closeIfIdle() {
	c.pool.mu.Lock()
	defer c.pool.mu.Unlock()
	if i := slices.Index(c.group.idle, c); i >= 0 {
		c.group.idle = slices.Delete(c.group.idle, i, i+1)
		c.pool.remove(c)
	}
}
