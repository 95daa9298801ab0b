package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"time"

	"golang.org/x/net/netutil"

	"stockade/router/eventloop"
)

// Limits of both HTTP servers.
const (
	// readHeaderTimeout ends connections that send their headers one byte at a
	// time; ordinary clients need a round trip or two.
	readHeaderTimeout = 5 * time.Second
	// readTimeout bounds reading a whole request: 4 MiB, the largest body, at
	// one Mbit/s.
	readTimeout = 35 * time.Second
	// idleTimeout is longer than load balancers keep idle connections: mostly a
	// minute, Google's ten. If the server closed first, a request could be sent into
	// a closing connection and fail.
	idleTimeout = 620 * time.Second
	// maxHeaderBytes has room for the headers that the API knows and those that
	// proxies add. The server allows 4 KiB more than this.
	maxHeaderBytes = 16 << 10
)

// Limits in which the two servers differ.
const (
	// dataWriteTimeout is longer than the longest deadline of a request, 30 s.
	dataWriteTimeout = 45 * time.Second
	// opsWriteTimeout allows a profile of 30 s, and a page of SKUs over a slow
	// line.
	opsWriteTimeout = 90 * time.Second
	// A connection costs 10 to 20 KiB. Clients beyond these wait to be accepted: there must be room
	// for some that say nothing until their time is over.
	maxDataConns = 16384
	maxOpsConns  = 4096
)

// httpServer is one listening HTTP server. Its goroutines run from start until stop has
// returned.
type httpServer struct {
	name     string
	gate     *readinessGate // answers "not ready" until it is opened
	server   eventloop.Server
	listener net.Listener
	failed   chan error // receives the error if serving ends before stop
}

// newDataServer makes the server of the data port.
func newDataServer(l net.Listener, sec *portSecurity) *httpServer {
	g := new(readinessGate)
	server := newServerWithLimits(g, dataWriteTimeout, sec.log)
	const name = "http"
	secure := func(l net.Listener) net.Listener { return sec.wrapHTTPListener(name, l) }
	return &httpServer{name: name, gate: g, server: eventloop.New(server, maxDataConns, secure), listener: l, failed: make(chan error, 1)}
}

func newOpsServer(l net.Listener, sec *portSecurity) *httpServer {
	g := new(readinessGate)
	server := newServerWithLimits(g, opsWriteTimeout, sec.log)
	return &httpServer{name: "ops", gate: g, server: server, listener: sec.wrapHTTPListener("ops", netutil.LimitListener(l, maxOpsConns)), failed: make(chan error, 1)}
}

func newServerWithLimits(h http.Handler, writeTimeout time.Duration, log *slog.Logger) *http.Server {
	return &http.Server{
		Handler:           h,
		ReadHeaderTimeout: readHeaderTimeout,
		ReadTimeout:       readTimeout,
		WriteTimeout:      writeTimeout,
		IdleTimeout:       idleTimeout,
		MaxHeaderBytes:    maxHeaderBytes,
		// The server itself only logs faults of single connections.
		ErrorLog: slog.NewLogLogger(log.Handler(), slog.LevelDebug),
	}
}

// start serves until stop is called. It returns at once.
func (s *httpServer) start() {
	go func() {
		if err := s.server.Serve(s.listener); !errors.Is(err, http.ErrServerClosed) {
			s.failed <- fmt.Errorf("the %s server failed: %w", s.name, err)
		}
	}()
}

// stop accepts no more connections and waits for requests in flight until ctx
// ends. Then it cuts them off: their clients can't know the outcome.
func (s *httpServer) stop(ctx context.Context) error {
	err := s.server.Shutdown(ctx)
	if err != nil {
		err = errors.Join(err, s.server.Close())
	}
	return err
}
