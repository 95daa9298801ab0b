// Package peerport implements the peer port, a node's single listener for all traffic from other nodes and routers.
// The first bytes of a connection identify its protocol, which is either peerhttp or peernet. Any other connection
// is closed and counted.
package peerport

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"stockade/internal/rejectlog"
	"stockade/shard/transport/peerhttp"
	"stockade/shard/transport/peernet"
)

const (
	// maxPendingHandshakes limits the connections whose handshake is in progress. The limit is high, because legitimate
	// nodes are also rejected when it is reached.
	maxPendingHandshakes = 4096

	// maxAcceptPause bounds the pause after a failed Accept, for instance when
	// the process has too many open files.
	maxAcceptPause = time.Second
)

// Config configures a Port.
type Config struct {
	Network       Network
	ListenAddress string
	Metrics       prometheus.Registerer // may be nil
	Log           *slog.Logger
}

// Port is a node's peer port. It accepts connections until it is closed, and runs one goroutine per connection
// until the handshake is complete. All methods are safe for concurrent use.
type Port struct {
	cfg        Config
	listener   net.Listener
	httpQueue  *connQueue
	rejectLog  *rejectlog.Log
	rejections *prometheus.CounterVec // by reason

	membership     atomic.Pointer[membership] // nil until the cluster has formed
	conns          connSet
	handshakeSlots chan struct{} // semaphore for the handshakes in progress
	done           sync.WaitGroup
	closed         atomic.Bool
	closeOnce      sync.Once
}

// membership holds the ID of the cluster that the node belongs to, and the endpoint that takes its peernet
// connections.
type membership struct {
	cluster  string
	endpoint *peernet.Endpoint
}

// Open opens the port and starts to accept connections.
func Open(cfg Config) (*Port, error) {
	l, err := cfg.Network.Listen(cfg.ListenAddress)
	if err != nil {
		return nil, fmt.Errorf("open the peer port: %w", err)
	}
	p := &Port{
		cfg:            cfg,
		listener:       l,
		httpQueue:      newConnQueue(l.Addr()),
		rejectLog:      rejectlog.NewLog(cfg.Log),
		handshakeSlots: make(chan struct{}, maxPendingHandshakes),
		rejections: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "stockade_peer_refused_total",
			Help: "Connections and requests rejected on the peer port. Values of `why`: `silent` (the client sent nothing), `unknown` (unknown protocol), `greeting` (meant for another node or cluster), `busy` (too many connections) and `request` (invalid request).",
		}, []string{"why"}),
	}
	if cfg.Metrics != nil {
		cfg.Metrics.MustRegister(p.rejections)
	}
	p.done.Go(p.run)
	return p, nil
}

// HTTPListener returns a listener for the connections that carry HTTP requests. Each connection implements
// clusterconfig.PeerConn.
func (p *Port) HTTPListener() net.Listener { return p.httpQueue }

// AttachClusterEndpoint makes the port pass peernet connections to endpoint. It is called once, when the node knows its
// cluster. Closing the port also closes the endpoint.
func (p *Port) AttachClusterEndpoint(cluster string, endpoint *peernet.Endpoint) {
	p.membership.Store(&membership{cluster, endpoint})
	if p.closed.Load() { // The port was closed concurrently.
		endpoint.Close()
	}
}

// ClusterID returns the ID of the cluster, or an empty string until the cluster has formed.
func (p *Port) ClusterID() string {
	if joined := p.membership.Load(); joined != nil {
		return joined.cluster
	}
	return ""
}

// run accepts connections until the port is closed.
func (p *Port) run() {
	pause := time.Millisecond
	for {
		c, err := p.listener.Accept()
		if p.closed.Load() || errors.Is(err, net.ErrClosed) {
			if c != nil {
				_ = c.Close()
			}
			return
		}
		if err != nil {
			p.cfg.Log.Warn("cannot accept connection on the peer port", "error", err)
			time.Sleep(pause)
			pause = min(2*pause, maxAcceptPause)
			continue
		}
		pause = time.Millisecond
		p.startHandshake(p.conns.add(c))
	}
}

// startHandshake routes c on a new goroutine. It closes c if too many handshakes are in progress.
func (p *Port) startHandshake(c *trackedConn) {
	select {
	case p.handshakeSlots <- struct{}{}:
	default:
		p.rejections.WithLabelValues("busy").Inc()
		_ = c.Close()
		return
	}
	p.done.Go(func() {
		defer func() { <-p.handshakeSlots }()
		if why := p.route(c); why != "" {
			p.rejections.WithLabelValues(why).Inc()
			_ = c.Close()
		}
	})
}

// route reads the first bytes of c and passes c to the matching protocol. It returns an empty string on success,
// and otherwise the metric label for the rejection.
func (p *Port) route(c *trackedConn) (rejectReason string) {
	_ = c.SetDeadline(time.Now().Add(peernet.HandshakeTimeout))
	var magic [len(peernet.Magic)]byte
	if _, err := io.ReadFull(c, magic[:]); err != nil {
		return "silent"
	}
	switch string(magic[:]) {
	case peerhttp.Magic:
		p.routeHTTP(c)
		return ""
	case peernet.Magic:
		return p.routePeernet(c)
	}
	p.rejectLog.LogOncePerHost("peer", c.RemoteAddr(), fmt.Errorf("unknown protocol (first bytes: %q)", magic))
	return "unknown"
}

// routeHTTP passes c to the HTTP listener.
func (p *Port) routeHTTP(c *trackedConn) {
	_ = c.SetDeadline(time.Time{})
	if p.conns.markHTTPAndEvictIfFull(c) {
		p.rejections.WithLabelValues("busy").Inc()
	}
	p.httpQueue.push(&httpConn{c, func(from net.Addr, status string) {
		p.rejections.WithLabelValues("request").Inc()
		p.rejectLog.LogOncePerHost("peer", from, fmt.Errorf("invalid peer request (returned status %q)", status))
	}})
}

// routePeernet passes c to the peernet endpoint, and returns a result like route. It rejects c until the cluster
// has formed, because there is no endpoint before that.
func (p *Port) routePeernet(c *trackedConn) (rejectReason string) {
	joined := p.membership.Load()
	if joined == nil {
		return "greeting"
	}
	err := joined.endpoint.Accept(c)
	switch {
	case err == nil:
		return ""
	case errors.Is(err, peernet.ErrHandshakeRejected):
		p.rejectLog.LogOncePerHost("peer", c.RemoteAddr(), err)
		return "greeting"
	}
	return "silent"
}

// Dial opens a connection to another node's port.
func (p *Port) Dial(ctx context.Context, node, addr string) (net.Conn, error) {
	if p.closed.Load() {
		return nil, net.ErrClosed
	}
	c, err := p.cfg.Network.Dial(ctx, node, addr)
	if err != nil {
		return nil, err
	}
	return p.conns.add(c), nil
}

// Close closes the port and all its incoming and outgoing connections. Every call waits until that is complete.
func (p *Port) Close() {
	p.closeOnce.Do(func() {
		p.closed.Store(true)
		_ = p.listener.Close()
		_ = p.httpQueue.Close()
		p.conns.closeAll()
	})
	// These calls wait outside closeOnce, because a goroutine that waits for a mutex stops virtual time in tests.
	if joined := p.membership.Load(); joined != nil {
		joined.endpoint.Close()
	}
	p.done.Wait()
}
