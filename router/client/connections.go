package client

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"
)

// This file creates the client's connections. It lets each handshake finish, even if no request waits for it anymore.

const (
	dialTimeout = time.Second
	// handshakeTimeout is longer than a busy node lets a handshake wait.
	handshakeTimeout = 6 * time.Second
	// maxConnectionWait is how long an attempt waits for a connection before the call tries another node. The handshake
	// continues, and a later request uses its connection.
	maxConnectionWait = time.Second
	// waitBeforeBorrowing is how long an urgent request waits before it asks for a connection of the reservations.
	waitBeforeBorrowing = 200 * time.Millisecond
	// maxIdleConnsPerNode is enough for all requests that a pool can have in flight, apart from those that wait for units.
	maxIdleConnsPerNode = 256
	// idleConnTimeout is shorter than the server's idle timeout, so that the client closes an idle connection first.
	// The server has a shorter timeout for a connection that has never been used. If it closes such a connection just
	// as a request is sent, the request is retried.
	idleConnTimeout = 90 * time.Second
)

var (
	errNoConnection        = fmt.Errorf("no connection to the node: %w", context.DeadlineExceeded)
	errConnectionNotNeeded = errors.New("the request no longer needs a new connection")
)

// pool identifies a set of connections. Each kind of request has its own, so that a crowd cannot take the open
// connections that a confirmation needs.
type pool uint8

const (
	poolUrgent pool = iota // It serves all writes except new reservations, and also probes and discovery.
	poolReservations
	poolReads
	poolTokens
	poolWaits // It serves reservations that wait for units, and event streams.
	poolCount
)

// connectionSource says where a request looks for a connection, and how long it waits for one.
type connectionSource struct {
	pool     pool
	maxWait  time.Duration
	idleOnly bool // The request opens no connection.
}

// connectionSources returns the sources that a request of the pool tries in turn. If a node is slow to accept a new
// connection, an urgent request borrows one that a reservation has left idle.
func (p pool) connectionSources() []connectionSource {
	if p != poolUrgent {
		return []connectionSource{{pool: p, maxWait: maxConnectionWait}}
	}
	return []connectionSource{
		{pool: poolUrgent, maxWait: waitBeforeBorrowing},
		{pool: poolReservations, maxWait: waitBeforeBorrowing, idleOnly: true},
		{pool: poolUrgent, maxWait: maxConnectionWait - waitBeforeBorrowing},
	}
}

// newPools returns the HTTP client of each pool. A custom Config.HTTP serves all pools. The end of lifetime aborts the
// handshakes in progress.
func newPools(lifetime context.Context, nodes *nodeList, cfg *Config) (pools [poolCount]*http.Client) {
	d := newDialer(lifetime, nodes, cfg.TLS)
	for i := range pools {
		pools[i] = cfg.HTTP
		if cfg.HTTP == nil {
			pools[i] = newDefaultHTTPClient(d)
		}
	}
	return pools
}

func newDefaultHTTPClient(d *dialer) *http.Client {
	return &http.Client{CheckRedirect: checkRedirect, Transport: &http.Transport{
		Proxy:               http.ProxyFromEnvironment,
		DialContext:         d.dialPlain,
		DialTLSContext:      d.dialTLS,
		TLSClientConfig:     d.tlsConfig, // net/http performs the handshake itself in a proxy's tunnel.
		TLSHandshakeTimeout: handshakeTimeout,
		MaxIdleConnsPerHost: maxIdleConnsPerNode,
		IdleConnTimeout:     idleConnTimeout,
	}}
}

// dialer opens the connections of all pools. It is safe for concurrent use.
type dialer struct {
	lifetime  context.Context
	nodes     *nodeList
	dialTCP   func(ctx context.Context, network, address string) (net.Conn, error)
	tlsConfig *tls.Config

	mu     sync.Mutex
	limits map[string]*[poolCount]dialLimits // The key is an address.
}

func newDialer(lifetime context.Context, nodes *nodeList, config *tls.Config) *dialer {
	tcp := net.Dialer{Timeout: dialTimeout}
	return &dialer{
		lifetime: lifetime, nodes: nodes, dialTCP: tcp.DialContext, tlsConfig: offerOnlyHTTP1(config),
		limits: make(map[string]*[poolCount]dialLimits),
	}
}

// dialPlain opens a connection without TLS, or to a proxy.
func (d *dialer) dialPlain(ctx context.Context, network, address string) (net.Conn, error) {
	turn, err := d.awaitTurn(connectionTraceOf(ctx), address)
	if err != nil {
		return nil, err
	}
	defer turn.end()
	return d.openSocket(ctx, turn, network, address)
}

// dialTLS opens a connection with TLS.
func (d *dialer) dialTLS(ctx context.Context, network, address string) (net.Conn, error) {
	turn, err := d.awaitTurn(connectionTraceOf(ctx), address)
	if err != nil {
		return nil, err
	}
	defer turn.end()
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	stopWatchingClose := context.AfterFunc(d.lifetime, cancel)
	defer stopWatchingClose()
	conn, err := d.connect(ctx, turn, network, address)
	if err == nil {
		d.nodes.recordHandshake(connectionTraceOf(ctx).node)
	}
	return conn, err
}

func (d *dialer) openSocket(ctx context.Context, turn *dialTurn, network, address string) (net.Conn, error) {
	conn, err := d.dialTCP(ctx, network, address)
	if err != nil {
		turn.releaseFirst()
		return nil, err
	}
	return &watchedConn{Conn: conn, onClose: turn.releaseFirst}, nil
}

func (d *dialer) connect(ctx context.Context, turn *dialTurn, network, address string) (net.Conn, error) {
	conn, err := d.openSocket(ctx, turn, network, address)
	if err != nil {
		return nil, err
	}
	config := d.tlsConfig.Clone()
	config.NextProtos = slices.Concat(config.NextProtos, turn.hints())
	if config.ServerName == "" {
		config.ServerName, _, _ = net.SplitHostPort(address) // The dial has validated the address.
	}
	secure := tls.Client(conn, config)
	if err := secure.HandshakeContext(ctx); err != nil {
		_ = conn.Close()
		return nil, err // net/http recognizes a node without TLS only by the unwrapped error.
	}
	return secure, nil
}

// offerOnlyHTTP1 returns a copy of a TLS configuration, which may be nil, that does not offer HTTP/2. Nodes serve
// HTTP/1.1 faster, and the default transport supports no other protocol.
func offerOnlyHTTP1(original *tls.Config) *tls.Config {
	config := new(tls.Config)
	if original != nil {
		config = original.Clone()
	}
	config.NextProtos = []string{"http/1.1"}
	return config
}
