// Package peerport is the one listener of a node for all traffic with others. The first bytes
// of a connection say what it is: HTTP requests of package peerhttp, or a stream of
// package peernet. Anything else is closed and counted.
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
	// maxHandshakes bounds the connections whose first bytes have not come yet. It is
	// large, because nodes are refused too when it is reached.
	maxHandshakes = 4096

	// maxAcceptPause bounds the pause after a failed Accept, for instance when
	// the process has too many open files.
	maxAcceptPause = time.Second
)

// Config is what a Port is made from.
type Config struct {
	Network Network
	Listen  string
	Metrics prometheus.Registerer // may be nil
	Log     *slog.Logger
}

// Port accepts until it is closed; each connection has a goroutine until its handshake is over.
// Methods may be called from any goroutine.
type Port struct {
	cfg        Config
	listener   net.Listener
	httpQueue  *connQueue
	rejectLog  *rejectlog.Log
	rejections *prometheus.CounterVec // by why

	membership     atomic.Pointer[membership] // nil until the cluster has formed
	conns          connSet
	handshakeSlots chan struct{} // one for each handshake under way
	done           sync.WaitGroup
	closed         atomic.Bool
	closeOnce      sync.Once
}

// membership is the port's part in a cluster.
type membership struct {
	cluster  string
	endpoint *peernet.Endpoint
}

// Open opens the port, and starts to accept.
func Open(cfg Config) (*Port, error) {
	l, err := cfg.Network.Listen(cfg.Listen)
	if err != nil {
		return nil, fmt.Errorf("open the peer port: %w", err)
	}
	p := &Port{
		cfg: cfg, listener: l, httpQueue: newConnQueue(l.Addr()), rejectLog: rejectlog.NewLog(cfg.Log), handshakeSlots: make(chan struct{}, maxHandshakes),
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

// Requests gives the connections for HTTP requests, which are formation.Callers.
func (p *Port) Requests() net.Listener { return p.httpQueue }

// Admit starts to let other nodes' streams in. It is called once, when it is known which
// cluster this is.
func (p *Port) Admit(cluster string, endpoint *peernet.Endpoint) {
	p.membership.Store(&membership{cluster, endpoint})
	if p.closed.Load() { // meanwhile
		endpoint.Close()
	}
}

// Cluster is the id of the cluster; empty until it has formed.
func (p *Port) Cluster() string {
	if j := p.membership.Load(); j != nil {
		return j.cluster
	}
	return ""
}

// run accepts until the port is closed.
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

// startHandshake starts the handshake if there is a slot.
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

// route reads what the connection is and hands it over; else it says why not.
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
	p.rejectLog.Refused("peer", c.RemoteAddr(), fmt.Errorf("unknown protocol (first bytes: %q)", magic))
	return "unknown"
}

// routeHTTP hands a connection for HTTP requests over.
func (p *Port) routeHTTP(c *trackedConn) {
	_ = c.SetDeadline(time.Time{})
	if p.conns.markHTTP(c) {
		p.rejections.WithLabelValues("busy").Inc()
	}
	p.httpQueue.push(&httpConn{c, func(from net.Addr, status string) {
		p.rejections.WithLabelValues("request").Inc()
		p.rejectLog.Refused("peer", from, fmt.Errorf("invalid peer request (returned status %q)", status))
	}})
}

// routePeernet hands a stream over. Before the cluster has formed there is nobody to take it.
func (p *Port) routePeernet(c *trackedConn) (rejectReason string) {
	j := p.membership.Load()
	if j == nil {
		return "greeting"
	}
	err := j.endpoint.Accept(c)
	switch {
	case err == nil:
		return ""
	case errors.Is(err, peernet.ErrRefused):
		p.rejectLog.Refused("peer", c.RemoteAddr(), err)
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

// Close ends the port and every connection that came or went through it. It returns when that is
// done, whoever was first to call it.
func (p *Port) Close() {
	p.closeOnce.Do(func() {
		p.closed.Store(true)
		_ = p.listener.Close()
		_ = p.httpQueue.Close()
		p.conns.closeAll()
		if j := p.membership.Load(); j != nil {
			j.endpoint.Close()
		}
		p.done.Wait()
	})
}
