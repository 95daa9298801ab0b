package shardrpc

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"stockade/raftfsm/format"
	"stockade/shard/transport/peerhttp"
	"stockade/shard/transport/peernet"
)

// statusTimeout limits one request for a node's status.
const statusTimeout = time.Second

// ErrUnreachable is wrapped by errors of a Client's reads while there is no connection to the node.
var ErrUnreachable = errors.New("the node is unreachable")

// ClientConfig configures a Client.
type ClientConfig struct {
	// Node is the expected node at Address. The client does not use another one.
	Node NodeID
	// Cluster is the expected cluster's ID; empty: any.
	Cluster string
	// Address is passed to Dial unchanged, after Node; see Client.SetAddress.
	Address string
	// Dial opens a connection; nil: plain TCP.
	Dial func(ctx context.Context, node, address string) (net.Conn, error)
	// Peer carries the proposals; nil: the client opens a connection of its own.
	Peer *peernet.Peer
	// Metrics may be nil.
	Metrics *Metrics
	// Log gets a line when the connection is made or lost. It may be nil.
	Log *slog.Logger
}

// Client is a Node in another process. Proposals use package peernet; reads, which are rare, are
// HTTP requests. Without a peernet connection, proposals end at once as NotApplied with
// ReasonUnreachable, and reads with ErrUnreachable.
//
// Every proposal ends exactly once, at its deadline at the latest. It is Unknown if the node may
// have received it.
//
// All methods are safe for concurrent use.
type Client struct {
	cfg              ClientConfig
	address          atomic.Pointer[string]    // address for the next connection
	dialFailingSince atomic.Pointer[time.Time] // see Refused
	peer             *peernet.Peer
	httpTransport    *http.Transport
	lastConn         atomic.Pointer[peernet.Conn] // see current
	ownEndpoint      *peernet.Endpoint            // endpoint of peer if the client created it
	inFlight         atomic.Int64                 // proposals
	levelStreamCount atomic.Uint64                // level streams opened so far
}

// NewClient makes a client, which connects in the background.
func NewClient(cfg ClientConfig) *Client {
	c := &Client{cfg: cfg, peer: cfg.Peer}
	c.address.Store(&cfg.Address)
	c.httpTransport = peerhttp.NewClient(func(ctx context.Context) (net.Conn, error) { return c.dial(ctx, "") })
	if c.peer == nil {
		log := cfg.Log
		if log == nil {
			log = slog.New(slog.DiscardHandler)
		}
		c.ownEndpoint = peernet.New(peernet.Config{
			Cluster: cfg.Cluster, Format: func() format.Version { return format.First }, Dial: c.dial, Count: cfg.Metrics.orUnregistered().Connect, Log: log,
		})
		c.peer = c.ownEndpoint.Peer(string(cfg.Node))
	}
	return c
}

// dial connects to the node's current address.
func (c *Client) dial(ctx context.Context, _ string) (conn net.Conn, err error) {
	if c.cfg.Dial == nil {
		conn, err = new(net.Dialer).DialContext(ctx, "tcp", *c.address.Load())
	} else {
		conn, err = c.cfg.Dial(ctx, string(c.cfg.Node), *c.address.Load())
	}
	if err == nil {
		c.dialFailingSince.Store(nil)
	} else {
		now := time.Now()
		c.dialFailingSince.CompareAndSwap(nil, &now)
	}
	return conn, err
}

// SetAddress changes the address for new connections. An open one stays.
func (c *Client) SetAddress(address string) { c.address.Store(&address) }

// Close closes the client's connections. Reads under way end with the peernet connection. It may be
// called more than once.
func (c *Client) Close() {
	if c.ownEndpoint != nil {
		c.ownEndpoint.Close()
	}
	c.httpTransport.CloseIdleConnections()
}

// Buckets implements Node, for at most MaxBucketsPerRequest shards.
func (c *Client) Buckets(ctx context.Context, r BucketsRequest) ([]BucketAnswer, error) {
	responses, err := callHTTP[[]BucketAnswer](ctx, c, "buckets", r)
	for i := range responses {
		r := responses[i].Report
		bad := r != nil && !isValidReport(r)
		for j := range responses[i].Levels {
			bad = bad || !isValidReport(&responses[i].Levels[j])
		}
		if bad {
			return nil, fmt.Errorf("node %s: %w", c.cfg.Node, errInvalidReport)
		}
	}
	return responses, err
}

// Reservation implements Node.
func (c *Client) Reservation(ctx context.Context, r ReservationRequest) (ReservationAnswer, error) {
	return callHTTP[ReservationAnswer](ctx, c, "reservation", r)
}

// SKUs implements Node, for at most MaxSKUsPerRequest rows.
func (c *Client) SKUs(ctx context.Context, r SKUsRequest) (SKUsAnswer, error) {
	return callHTTP[SKUsAnswer](ctx, c, "skus", r)
}

// Exist implements Node, for at most MaxSKUsPerRequest SKUs.
func (c *Client) Exist(ctx context.Context, r ExistRequest) (ExistAnswer, error) {
	return callHTTP[ExistAnswer](ctx, c, "exist", r)
}

// Open implements Node, for at most MaxOpenPerRequest reservations.
func (c *Client) Open(ctx context.Context, r OpenRequest) (OpenAnswer, error) {
	return callHTTP[OpenAnswer](ctx, c, "open", r)
}

// Samples implements Node.
func (c *Client) Samples(ctx context.Context, after int64) ([]byte, error) {
	return callHTTP[[]byte](ctx, c, "samples", after)
}

// History implements Node.
func (c *Client) History(ctx context.Context, request []byte) ([]byte, error) {
	return callHTTP[[]byte](ctx, c, "history", request)
}

// Events implements Node.
func (c *Client) Events(ctx context.Context, r EventsRequest, consume func(entries []byte) error) (a EventsAnswer, err error) {
	err = callHTTPStreaming(ctx, c, "events", r, func(part eventsChunk) error {
		a = part.EventsAnswer
		if len(part.Entries) > 0 {
			return consume(part.Entries)
		}
		return nil
	})
	return a, err
}

// Status implements Node. Unlike other reads it works without a peernet connection, and takes
// statusTimeout at most.
func (c *Client) Status(ctx context.Context) (Status, error) {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	c.currentConn() // for the sake of the connections
	s, err := peerhttp.Call[Status](ctx, c.httpTransport, "/status", statusRequest{c.cfg.Node, c.cfg.Cluster})
	return s, c.wrapError("status", err)
}

// callHTTP sends a read.
func callHTTP[A any](ctx context.Context, c *Client, requestName string, request any) (a A, err error) {
	err = callHTTPStreaming(ctx, c, requestName, request, func(answer A) error {
		a = answer
		return nil
	})
	return a, err
}

// callHTTPStreaming sends a read with an answer of several parts. It ends with the peernet connection, which
// notices within seconds when the node falls silent.
func callHTTPStreaming[A any](ctx context.Context, c *Client, requestName string, request any, consume func(A) error) error {
	conn := c.currentConn()
	if conn == nil {
		return c.wrapError(requestName, ErrUnreachable)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stop := context.AfterFunc(conn.Life(), func() { cancel(ErrUnreachable) })
	defer stop()
	return c.wrapError(requestName, peerhttp.CallEach(ctx, c.httpTransport, "/"+requestName, request, consume))
}

// currentConn is the peernet connection, which proves that the other side is the expected node; nil if
// there is none. When it is another one than before, connections for reads may lead nowhere: they are
// closed.
func (c *Client) currentConn() *peernet.Conn {
	conn := c.peer.Current()
	if c.lastConn.Swap(conn) != conn {
		c.httpTransport.CloseIdleConnections()
	}
	return conn
}

// wrapError says what failed; nil if nothing did.
func (c *Client) wrapError(requestName string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("node %s: %s request: %w", c.cfg.Node, requestName, err)
}

// Down is since when there has been no connection to the node; zero if there is one.
func (c *Client) Down() time.Time { return c.peer.Down() }

// Refused is since when all attempts to dial the node have failed; zero if the last one succeeded.
// Down may still be zero, if the node has dialed this one.
func (c *Client) Refused() time.Time {
	if since := c.dialFailingSince.Load(); since != nil {
		return *since
	}
	return time.Time{}
}
