package client

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"sync"
	"time"
)

// This file creates the client's connections. A TLS handshake costs a node as much as many requests, and a busy node
// delays it, so the client opens only a few connections at a time, and lets each handshake finish.

const (
	dialTimeout = time.Second
	// handshakeTimeout is longer than a busy node lets a handshake wait.
	handshakeTimeout = 6 * time.Second
	// maxOpeningConns limits the connections that one pool is opening to one address.
	maxOpeningConns = 2
	// stuckHandshakeTime is how long an address must be silent before its handshakes stop counting toward that limit. One
	// address can stand for several nodes, of which only one is frozen. A node that responds is only busy.
	stuckHandshakeTime = time.Second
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
	for i := range pools {
		pools[i] = cfg.HTTP
		if cfg.HTTP == nil {
			pools[i] = newDefaultHTTPClient(newDialer(lifetime, nodes, cfg.TLS))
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

// dialer opens the connections of one pool. It is safe for concurrent use.
type dialer struct {
	lifetime  context.Context
	nodes     *nodeList
	dialTCP   func(ctx context.Context, network, address string) (net.Conn, error)
	tlsConfig *tls.Config
	turns     sync.Map // It maps an address to a channel that has one element for each connection that is being opened.
}

func newDialer(lifetime context.Context, nodes *nodeList, config *tls.Config) *dialer {
	tcp := net.Dialer{Timeout: dialTimeout}
	return &dialer{lifetime: lifetime, nodes: nodes, dialTCP: tcp.DialContext, tlsConfig: offerOnlyHTTP1(config)}
}

// awaitTurn waits until a request may open a connection, and returns the function that ends its turn. net/http dials for
// every request that finds no idle connection, but gives the request any connection that becomes idle meanwhile.
func (d *dialer) awaitTurn(request *connectionTrace, address string) (context.CancelFunc, error) {
	if request.source.idleOnly {
		return nil, errNoConnection
	}
	stored, _ := d.turns.LoadOrStore(address, make(chan struct{}, maxOpeningConns))
	turns := stored.(chan struct{})
	select {
	case turns <- struct{}{}:
	case <-request.ended:
		return nil, errConnectionNotNeeded
	}
	if !request.stillWaits() {
		<-turns
		return nil, errConnectionNotNeeded
	}
	turn, endTurn := context.WithCancel(d.lifetime)
	go func() { // It ends with the turn.
		// A confirmation must get a connection even if only the other nodes of the address respond.
		if sleep(turn, stuckHandshakeTime) && request.source.pool != poolUrgent {
			d.nodes.awaitSilence(turn, request.node, stuckHandshakeTime)
		}
		<-turns
	}()
	return endTurn, nil
}

// dialPlain opens a connection without TLS, or to a proxy.
func (d *dialer) dialPlain(ctx context.Context, network, address string) (net.Conn, error) {
	endTurn, err := d.awaitTurn(connectionTraceOf(ctx), address)
	if err != nil {
		return nil, err
	}
	defer endTurn()
	return d.dialTCP(ctx, network, address)
}

// dialTLS opens a connection with TLS.
func (d *dialer) dialTLS(ctx context.Context, network, address string) (net.Conn, error) {
	endTurn, err := d.awaitTurn(connectionTraceOf(ctx), address)
	if err != nil {
		return nil, err
	}
	defer endTurn()
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	stopWatchingClose := context.AfterFunc(d.lifetime, cancel)
	defer stopWatchingClose()
	conn, err := d.connect(ctx, network, address)
	if err == nil {
		d.nodes.recordHandshake(connectionTraceOf(ctx).node)
	}
	return conn, err
}

func (d *dialer) connect(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := d.dialTCP(ctx, network, address)
	if err != nil {
		return nil, err
	}
	config := d.tlsConfig.Clone()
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
