package peernet

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"time"

	"stockade/internal/sleep"
)

const (
	// minRedialDelay and maxRedialDelay limit the pause between attempts to reach a node. A restarted node
	// may wait for its first message as long as maxRedialDelay.
	minRedialDelay = 50 * time.Millisecond
	maxRedialDelay = 250 * time.Millisecond
)

// ErrUnreachable means that there is no connection to a node.
var ErrUnreachable = errors.New("the node is unreachable")

var errPeerRemoved = errors.New("the connection to the node is no longer needed")

// Peer is a node that this process has something to ask of. A goroutine keeps a connection to it
// until the endpoint is closed or does not retain it. All methods are safe for concurrent use.
type Peer struct {
	ctx            context.Context
	cancel         context.CancelFunc
	name           string
	hasSmallerName bool // its name is smaller than this node's
	createdAt      time.Time
	firstDialDone  chan struct{} // closed after the first attempt to reach it

	mu         sync.Mutex
	outbound   *Conn     // newest one dialed by this process; may be nil or closed
	inbound    *Conn     // newest one dialed by the peer
	rejectedAt time.Time // see rejectedAsDuplicateSince
}

// Peer returns the node with a name, and starts to connect at the first call.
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

// Retain ends the connections to all nodes but some, and no longer tries to reach them, until somebody
// asks for one of them again.
func (e *Endpoint) Retain(wanted func(name string) bool) {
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

// Conn returns the connection for requests to the node. Until the first attempt to connect has
// ended, it waits for that or for ctx.
func (p *Peer) Conn(ctx context.Context) (*Conn, error) {
	select {
	case <-p.firstDialDone:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if c := p.Current(); c != nil {
		return c, nil
	}
	return nil, ErrUnreachable
}

// maintainConn keeps a connection to a node until its life ends.
func (e *Endpoint) maintainConn(p *Peer) {
	defer p.cancel()
	pause := minRedialDelay
	for first := true; p.ctx.Err() == nil; first = false {
		c, err := p.Current(), error(nil)
		if c == nil {
			c, err = e.connect(p)
		}
		if first {
			close(p.firstDialDone)
		}
		if err == nil && p.ctx.Err() != nil { // it came too late for Retain
			c.closeWithError(errPeerRemoved)
		}
		if err == nil {
			p.setRejectedAsDuplicate(false) // also when the node has dialed
			e.countEvent("opened")
			e.cfg.Log.Info("connected to node", "peer", p.name, "dialled", c.dialled)
			<-c.ctx.Done()
			pause = minRedialDelay
			if p.ctx.Err() == nil {
				e.countEvent("broken")
				e.cfg.Log.Info("lost connection to node", "peer", p.name, "error", c.closeErr())
			}
		} else {
			e.countEvent("failed")
			e.cfg.Log.Debug("cannot connect to node", "peer", p.name, "error", err)
		}
		sleep.For(p.ctx, pause/2+rand.N(pause))
		pause = min(2*pause, maxRedialDelay)
	}
}

// connect opens a connection to a node.
func (e *Endpoint) connect(p *Peer) (*Conn, error) {
	nc, processID, err := e.dial(p.ctx, p.name, purposeFrames, 0)
	p.setRejectedAsDuplicate(errors.Is(err, ErrTwin))
	if err != nil {
		return nil, err
	}
	if e.rejectDuplicate(nc, p.name, processID) {
		_ = nc.Close()
		return nil, ErrTwin
	}
	c := newConn(nc, p.name, true, &e.handlers)
	c.processID = processID
	return c, e.serveConn(c)
}

// setRejectedAsDuplicate notes whether the node keeps to another process that is the same node as this one.
func (p *Peer) setRejectedAsDuplicate(rejected bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !rejected {
		p.rejectedAt = time.Time{}
	} else if p.rejectedAt.IsZero() {
		p.rejectedAt = time.Now()
	}
}

// rejectedAsDuplicateSince is since when the node has kept to another process; zero: it does not.
func (p *Peer) rejectedAsDuplicateSince() time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.rejectedAt
}

// Current is the connection that both sides use for their requests; nil if there is none.
func (p *Peer) Current() *Conn {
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

// Down is when the last connection was lost; zero while there is one.
func (p *Peer) Down() time.Time {
	if p.Current() != nil {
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

// setConn starts using a connection. It returns the one that it replaces, which the same side had
// dialed and must have lost; or nil.
func (p *Peer) setConn(c *Conn) (old *Conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if c.dialled {
		old, p.outbound = p.outbound, c
	} else {
		old, p.inbound = p.inbound, c
	}
	return old
}
