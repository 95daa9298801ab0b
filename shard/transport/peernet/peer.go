package peernet

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"stockade/internal/sleep"
)

const (
	// minRedialDelay and maxRedialDelay bound the pause between attempts to connect to a node. A restarted node may
	// wait about maxRedialDelay for its first message.
	minRedialDelay = 50 * time.Millisecond
	maxRedialDelay = 250 * time.Millisecond
)

// ErrUnreachable means that there is no connection to a node.
var ErrUnreachable = errors.New("the node is unreachable")

var errPeerRemoved = errors.New("the connection to the node is no longer needed")

// Peer is a node to which this process sends requests. A goroutine maintains a connection to it until the endpoint
// is closed or RetainPeers removes the peer. All methods are safe for concurrent use.
type Peer struct {
	ctx            context.Context
	cancel         context.CancelFunc
	name           string
	hasSmallerName bool // The peer's name sorts before this node's name.
	createdAt      time.Time
	firstDialDone  chan struct{} // closed after the first attempt to connect
	path           pathMeter
	handleSilence  atomic.Pointer[func(*Conn)] // see OnSilence

	mu                         sync.Mutex
	outbound                   *Conn     // latest connection dialed by this process; may be nil or closed
	inbound                    *Conn     // latest connection dialed by the peer; may be nil or closed
	firstRejectedAsDuplicateAt time.Time // see rejectedAsDuplicateSince
}

// Peer returns the peer with the given name. The first call for a name starts to connect in the background.
func (e *Endpoint) Peer(name string) *Peer {
	e.mu.Lock()
	defer e.mu.Unlock()
	p := e.peers[name]
	if p != nil {
		return p
	}
	p = &Peer{name: name, hasSmallerName: name < e.cfg.Self, createdAt: time.Now(), firstDialDone: make(chan struct{})}
	p.ctx, p.cancel = context.WithCancel(e.ctx)
	if e.closed {
		close(p.firstDialDone)
		return p
	}
	e.peers[name] = p
	for c := range e.conns {
		if c.peer == name {
			p.inbound = c // the peer dialed first
		}
	}
	e.done.Go(func() { e.maintainConn(p) })
	return p
}

// RetainPeers removes the peers for which wanted returns false. It closes their connections and stops redialing
// them, until Peer is called for them again.
func (e *Endpoint) RetainPeers(wanted func(name string) bool) {
	e.mu.Lock()
	var gone []*Conn
	for name, p := range e.peers {
		if wanted(name) {
			continue
		}
		delete(e.peers, name)
		p.cancel()
		for c := range e.conns {
			if c.peer == name {
				gone = append(gone, c)
			}
		}
	}
	e.mu.Unlock()
	for _, c := range gone {
		c.closeWithError(errPeerRemoved)
	}
}

// Conn returns the connection for requests to the node, or ErrUnreachable if there is none. It first waits until
// the initial attempt to connect has finished, or until ctx ends.
func (p *Peer) Conn(ctx context.Context) (*Conn, error) {
	select {
	case <-p.firstDialDone:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if c := p.CurrentConn(); c != nil {
		return c, nil
	}
	return nil, ErrUnreachable
}

// maintainConn keeps a connection to p open, and redials with backoff, until p is removed or the endpoint is
// closed.
func (e *Endpoint) maintainConn(p *Peer) {
	defer p.cancel()
	pause := minRedialDelay
	for first := true; p.ctx.Err() == nil; first = false {
		var err error
		c := p.CurrentConn()
		if c == nil {
			c, err = e.connect(p)
		}
		if first {
			close(p.firstDialDone)
		}
		if err == nil && p.ctx.Err() != nil { // RetainPeers removed the peer while it was connecting.
			c.closeWithError(errPeerRemoved)
		}
		if err == nil {
			p.setRejectedAsDuplicate(false) // also if the peer dialed the connection
			e.countConnectionEvent("opened")
			e.cfg.Log.Info("connected to node", "peer", p.name, "dialled", c.isOutbound)
			<-c.ctx.Done()
			pause = minRedialDelay
			if p.ctx.Err() == nil {
				e.countConnectionEvent("broken")
				e.cfg.Log.Info("lost connection to node", "peer", p.name, "error", c.closeErr())
			}
		} else {
			e.countConnectionEvent("failed")
			e.cfg.Log.Debug("cannot connect to node", "peer", p.name, "error", err)
		}
		sleep.For(p.ctx, pause/2+rand.N(pause))
		pause = min(2*pause, maxRedialDelay)
	}
}

// connect dials p and starts to serve the connection.
func (e *Endpoint) connect(p *Peer) (*Conn, error) {
	nc, processID, err := e.dial(p.ctx, p.name, purposeMultiplexedFrames, 0)
	p.setRejectedAsDuplicate(errors.Is(err, ErrDuplicateNode))
	if err != nil {
		return nil, err
	}
	if e.checkAndLogDuplicate(nc, p.name, processID) {
		_ = nc.Close()
		return nil, ErrDuplicateNode
	}
	c := newConn(nc, p.name, true, &e.handlers)
	c.peerProcessID = processID
	return c, e.serveConn(c)
}

// setRejectedAsDuplicate records whether the peer rejects this process because it is connected to another process
// with the same node identity.
func (p *Peer) setRejectedAsDuplicate(rejected bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !rejected {
		p.firstRejectedAsDuplicateAt = time.Time{}
	} else if p.firstRejectedAsDuplicateAt.IsZero() {
		p.firstRejectedAsDuplicateAt = time.Now()
	}
}

// rejectedAsDuplicateSince returns the time since which the peer has rejected this process as a duplicate. It
// returns the zero time if the peer does not.
func (p *Peer) rejectedAsDuplicateSince() time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.firstRejectedAsDuplicateAt
}

// CurrentConn returns the connection that both sides use for their requests, or nil if there is none.
func (p *Peer) CurrentConn() *Conn {
	p.mu.Lock()
	defer p.mu.Unlock()
	first, second := p.outbound, p.inbound
	if p.hasSmallerName {
		first, second = second, first
	}
	for _, c := range [...]*Conn{first, second} {
		if c != nil && c.closeErr() == nil {
			return c
		}
	}
	return nil
}

// DisconnectedSince returns when the last connection was lost, or when the Peer was created if it never had one. It
// returns the zero time while the peer is connected.
func (p *Peer) DisconnectedSince() time.Time {
	if p.CurrentConn() != nil {
		return time.Time{}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	since := p.createdAt
	for _, c := range [...]*Conn{p.outbound, p.inbound} {
		if c != nil && c.closedAt().After(since) {
			since = c.closedAt()
		}
	}
	return since
}

// setConn stores c as the peer's inbound or outbound connection. It returns the previous connection in that
// direction, which the dialing side must have lost, or nil if there was none.
func (p *Peer) setConn(c *Conn) (old *Conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if c.isOutbound {
		old, p.outbound = p.outbound, c
	} else {
		old, p.inbound = p.inbound, c
	}
	return old
}
