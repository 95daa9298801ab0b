package peernet

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"time"

	"stockade/raftfsm/format"
)

// Config is what an Endpoint is made from.
type Config struct {
	Cluster string // its id, 32 hex digits
	// Self names this node; empty: it is none. After a dot may follow what tells one life of a
	// node from the next: who dials may leave it out.
	Self string
	// Format is the one that the cluster uses now, and Newest the newest that can be read.
	Format func() format.Version
	Newest format.Version
	// Dial connects to a node.
	Dial func(ctx context.Context, to string) (net.Conn, error)
	// Check returns an error if the process that has dialled a connection may not call itself a node.
	Check func(c net.Conn, as string) error
	// Twin is told why this process must end, when the other nodes keep to another one that is the same node.
	// It may be nil, and must not wait.
	Twin func(error)
	// Count is told of connections to nodes that were opened, failed to open, or are broken; it
	// may be nil.
	Count func(result string)
	Log   *slog.Logger
}

// Endpoint is a process's end of its connections to nodes. All methods are safe for concurrent
// use, but for Handle and HandleStreams.
type Endpoint struct {
	cfg            Config
	handlers       handlerTable
	streamHandlers [numPurposes]func(c net.Conn, from string, shard uint16)
	ctx            context.Context // ends with Close
	cancel         context.CancelFunc
	done           sync.WaitGroup
	processID      uint16 // tells this process from others that are the same node; 0: it is no node

	mu                sync.Mutex
	peers             map[string]*Peer
	conns             map[*Conn]struct{}
	duplicateLoggedAt map[string]time.Time // when two processes were last reported, by node
	closed            bool
}

// New makes an endpoint. Close ends it.
func New(cfg Config) *Endpoint {
	e := &Endpoint{cfg: cfg, peers: make(map[string]*Peer), conns: make(map[*Conn]struct{}), duplicateLoggedAt: make(map[string]time.Time)}
	if cfg.Self != "" {
		e.processID = 1 + uint16(rand.N(math.MaxUint16))
	}
	e.ctx, e.cancel = context.WithCancel(context.Background())
	e.done.Go(e.monitorConns)
	return e
}

// Handle has f take the requests of a kind. f must not wait; its error ends the connection. It is
// called before there are connections.
func (e *Endpoint) Handle(k Kind, f func(Request) error) { e.handlers[k] = f }

// HandleStreams has f serve the connections that others Open for a purpose. f runs on a goroutine of its own, and
// the connection is closed when it returns, or by Close. It is called before there are
// connections.
func (e *Endpoint) HandleStreams(p Purpose, f func(c net.Conn, from string, shard uint16)) {
	e.streamHandlers[p] = f
}

// Context ends with Close.
func (e *Endpoint) Context() context.Context { return e.ctx }

// Close closes all connections and waits for their goroutines.
func (e *Endpoint) Close() {
	e.mu.Lock()
	e.closed = true
	e.mu.Unlock()
	e.cancel()
	for _, c := range e.allConns() {
		c.closeWithError(errClosed)
	}
	e.done.Wait()
}

// countEvent counts what became of a connection.
func (e *Endpoint) countEvent(result string) {
	if e.cfg.Count != nil {
		e.cfg.Count(result)
	}
}

func (e *Endpoint) allConns() []*Conn {
	e.mu.Lock()
	defer e.mu.Unlock()
	all := make([]*Conn, 0, len(e.conns))
	for c := range e.conns {
		all = append(all, c)
	}
	return all
}

// monitorConns checks the connections periodically.
func (e *Endpoint) monitorConns() {
	tick := time.NewTicker(livenessInterval)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-e.ctx.Done():
			return
		}
		for _, c := range e.allConns() {
			c.checkLiveness()
		}
		e.exitIfDuplicate()
	}
}

// ErrRefused is returned by Accept for a connection that is not for this node.
var ErrRefused = errors.New("handshake rejected")

// Accept takes a connection whose first bytes, Magic, have been read. It answers the greeting
// before the connection's deadline, and closes the connection if it returns an error.
func (e *Endpoint) Accept(nc net.Conn) error {
	g, err := readHandshake(nc)
	if err == nil {
		v := e.validateHandshake(nc, g)
		if _, err = nc.Write(g.encodeReply(v, e.processID)); err == nil && v != replyAccepted {
			err = fmt.Errorf("%w: %s", ErrRefused, rejectionMessages[v])
		}
	}
	if err == nil {
		err = nc.SetDeadline(time.Time{})
	}
	if err != nil {
		_ = nc.Close()
		return err
	}
	if g.purpose != purposeFrames {
		return e.serveStream(nc, g)
	}
	c := newConn(nc, g.self, false, &e.handlers)
	c.processID = g.processID
	return e.serveConn(c)
}

// validateHandshake decides about a greeting.
func (e *Endpoint) validateHandshake(nc net.Conn, g handshake) handshakeReply {
	name, _, _ := strings.Cut(e.cfg.Self, ".")
	switch {
	case g.format.Check(e.cfg.Newest) != nil:
		return replyUnsupportedFormat
	case g.cluster != e.cfg.Cluster:
		return replyWrongCluster
	case g.target != e.cfg.Self && g.target != name:
		return replyWrongNode
	case g.self == "" && g.purpose != purposeFrames:
		return replyUnauthorized
	case g.self != "" && e.cfg.Check != nil && e.cfg.Check(nc, g.self) != nil:
		return replyUnauthorized
	case e.rejectDuplicate(nc, g.self, g.processID):
		return replyDuplicateNode
	}
	return replyAccepted
}

// serveStream has a connection served that another node has opened.
func (e *Endpoint) serveStream(nc net.Conn, g handshake) error {
	err := fmt.Errorf("%w: unknown connection type %d", ErrRefused, g.purpose)
	if g.purpose < numPurposes && e.streamHandlers[g.purpose] != nil {
		err = e.Go(func(ctx context.Context) {
			defer func() { _ = nc.Close() }()
			stop := context.AfterFunc(ctx, func() { _ = nc.Close() })
			defer stop()
			e.streamHandlers[g.purpose](nc, g.self, g.shard)
		})
	}
	if err != nil {
		_ = nc.Close()
	}
	return err
}

// Go runs f on a goroutine that Close waits for; ctx ends with Close. After that it returns an
// error.
func (e *Endpoint) Go(f func(ctx context.Context)) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.closed {
		return errClosed
	}
	e.done.Go(func() { f(e.ctx) })
	return nil
}

// serveConn serves a connection.
func (e *Endpoint) serveConn(c *Conn) error {
	old, err := e.addConn(c)
	if err != nil {
		return err
	}
	if old != nil {
		old.closeWithError(errReplaced)
	}
	return nil
}

// addConn starts to serve a connection. It may replace an old one.
func (e *Endpoint) addConn(c *Conn) (old *Conn, err error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.closed {
		_ = c.nc.Close()
		return nil, errClosed
	}
	if e.duplicateConn(c.peer, c.processID) != nil {
		_ = c.nc.Close()
		return nil, ErrTwin
	}
	e.conns[c] = struct{}{}
	if p := e.peers[c.peer]; p != nil {
		old = p.setConn(c)
	}
	e.done.Go(c.writeLoop)
	e.done.Go(func() {
		c.readLoop()
		if err := c.closeErr(); errors.Is(err, ErrFrame) {
			e.cfg.Log.Warn("received a message that this version does not understand", "peer", c.peer, "from", c.nc.RemoteAddr().String(), "error", err)
		}
		e.mu.Lock()
		defer e.mu.Unlock()
		delete(e.conns, c)
	})
	return old, nil
}

// Open opens a connection to a node that is for one thing only, which belongs to the shard.
func (e *Endpoint) Open(ctx context.Context, to string, p Purpose, shard uint16) (net.Conn, error) {
	c, _, err := e.dial(ctx, to, p, shard)
	return c, err
}

// dial connects to a node and greets it. It returns the process on the other side too.
func (e *Endpoint) dial(ctx context.Context, to string, purpose Purpose, shard uint16) (_ net.Conn, processID uint16, err error) {
	ctx, cancel := context.WithTimeout(ctx, HandshakeTimeout)
	defer cancel()
	c, err := e.cfg.Dial(ctx, to)
	if err != nil {
		return nil, 0, err
	}
	deadline, _ := ctx.Deadline()
	stop := context.AfterFunc(ctx, func() { _ = c.Close() }) // the caller has stopped waiting
	processID, err = clientHandshake(c, handshake{
		format: e.cfg.Format(), purpose: purpose, shard: shard, cluster: e.cfg.Cluster, target: to, self: e.cfg.Self, processID: e.processID,
	}, deadline)
	if !stop() && err == nil {
		err = ctx.Err()
	}
	if err != nil {
		_ = c.Close()
		return nil, 0, fmt.Errorf("connect to %s: %w", to, err)
	}
	return c, processID, nil
}
