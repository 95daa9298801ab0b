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
	// minRedial and maxRedial limit the pause between attempts to reach a node. A restarted node
	// may wait for its first message as long as maxRedial.
	minRedial = 50 * time.Millisecond
	maxRedial = 250 * time.Millisecond
)

// ErrUnreachable means that there is no connection to a node.
var ErrUnreachable = errors.New("the node is unreachable")

var errUnwanted = errors.New("the connection to the node is no longer needed")

// Peer is a node that this process has something to ask of. A goroutine keeps a connection to it
// until the endpoint is closed or does not retain it. All methods are safe for concurrent use.
type Peer struct {
	life    context.Context
	end     context.CancelFunc
	name    string
	smaller bool // its name is smaller than this node's
	made    time.Time
	tried   chan struct{} // closed after the first attempt to reach it

	mu      sync.Mutex
	dialled *Conn     // newest one dialed by this process; may be nil or closed
	came    *Conn     // newest one dialed by the peer
	refused time.Time // see refusedSince
}

// Peer returns the node with a name, and starts to connect at the first call.
func (e *Endpoint) Peer(name string) *Peer {
	e.mu.Lock()
	defer e.mu.Unlock()
	p := e.peers[name]
	if p != nil {
		return p
	}
	p = &Peer{name: name, smaller: name < e.cfg.Self, made: time.Now(), tried: make(chan struct{})}
	p.life, p.end = context.WithCancel(e.life)
	if e.closed {
		close(p.tried)
		return p
	}
	e.peers[name] = p
	for c := range e.conns {
		if c.peer == name {
			p.came = c // the peer dialed first
		}
	}
	e.done.Go(func() { e.keep(p) })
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
		p.end()
		for c := range e.conns {
			if c.peer == name {
				gone = append(gone, c)
			}
		}
	}
	e.mu.Unlock()
	for _, c := range gone {
		c.fail(errUnwanted)
	}
}

// Conn returns the connection for requests to the node. Until the first attempt to connect has
// ended, it waits for that or for ctx.
func (p *Peer) Conn(ctx context.Context) (*Conn, error) {
	select {
	case <-p.tried:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if c := p.Current(); c != nil {
		return c, nil
	}
	return nil, ErrUnreachable
}

// keep keeps a connection to a node until its life ends.
func (e *Endpoint) keep(p *Peer) {
	defer p.end()
	pause := minRedial
	for first := true; p.life.Err() == nil; first = false {
		c, err := p.Current(), error(nil)
		if c == nil {
			c, err = e.reach(p)
		}
		if first {
			close(p.tried)
		}
		if err == nil && p.life.Err() != nil { // it came too late for Retain
			c.fail(errUnwanted)
		}
		if err == nil {
			p.noteRefused(false) // also when the node has dialed
			e.note("opened")
			e.cfg.Log.Info("connected to node", "peer", p.name, "dialled", c.dialled)
			<-c.life.Done()
			pause = minRedial
			if p.life.Err() == nil {
				e.note("broken")
				e.cfg.Log.Info("lost connection to node", "peer", p.name, "error", c.why())
			}
		} else {
			e.note("failed")
			e.cfg.Log.Debug("cannot connect to node", "peer", p.name, "error", err)
		}
		sleep.For(p.life, pause/2+rand.N(pause))
		pause = min(2*pause, maxRedial)
	}
}

// reach opens a connection to a node.
func (e *Endpoint) reach(p *Peer) (*Conn, error) {
	nc, process, err := e.dial(p.life, p.name, forFrames, 0)
	p.noteRefused(errors.Is(err, ErrTwin))
	if err != nil {
		return nil, err
	}
	if e.refuseTwin(nc, p.name, process) {
		_ = nc.Close()
		return nil, ErrTwin
	}
	c := newConn(nc, p.name, true, &e.handle)
	c.process = process
	return c, e.run(c)
}

// noteRefused notes whether the node keeps to another process that is the same node as this one.
func (p *Peer) noteRefused(refused bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !refused {
		p.refused = time.Time{}
	} else if p.refused.IsZero() {
		p.refused = time.Now()
	}
}

// refusedSince is since when the node has kept to another process; zero: it does not.
func (p *Peer) refusedSince() time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.refused
}

// Current is the connection that both sides use for their requests; nil if there is none.
func (p *Peer) Current() *Conn {
	p.mu.Lock()
	defer p.mu.Unlock()
	first, second := p.dialled, p.came
	if p.smaller {
		first, second = second, first
	}
	for _, c := range [...]*Conn{first, second} {
		if c != nil && c.why() == nil {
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
	since := p.made
	for _, c := range [...]*Conn{p.dialled, p.came} {
		if c != nil && c.end().After(since) {
			since = c.end()
		}
	}
	return since
}

// use starts using a connection. It returns the one that it replaces, which the same side had
// dialed and must have lost; or nil.
func (p *Peer) use(c *Conn) (old *Conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if c.dialled {
		old, p.dialled = p.dialled, c
	} else {
		old, p.came = p.came, c
	}
	return old
}
