package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"time"

	"stockade/router"
	"stockade/router/eventloop"
	"stockade/router/httpapi"
)

// These limits apply to both the data port and the admin port.
const (
	// readHeaderTimeout closes connections that send their headers very slowly. Ordinary clients need one or two
	// round trips.
	readHeaderTimeout = 5 * time.Second
	// idleTimeout is longer than the idle timeout of load balancers, which is usually one minute and is ten minutes
	// on Google Cloud. If the server closed an idle connection first, a load balancer could send a request into the
	// closing connection.
	idleTimeout = 620 * time.Second
	// maxHeaderBytes allows for the API's own headers and those that proxies add. net/http accepts 4 KiB more than
	// this.
	maxHeaderBytes = 16 << 10
	// maxHTTP2UnreadBytes and maxHTTP2FrameBytes limit what an HTTP/2 connection buffers before a handler has claimed
	// memory for it. Both are 1 MiB by default. A client can still upload 6 MiB/s over a round trip of 20 ms.
	maxHTTP2UnreadBytes = 128 << 10
	maxHTTP2FrameBytes  = 16 << 10
)

// These limits differ between the data port and the admin port.
const (
	// dataWriteTimeout is longer than the longest deadline that a request can have, which is 30 s.
	dataWriteTimeout = 45 * time.Second
	// adminWriteTimeout allows for a 30-second CPU profile, or for a page of SKUs over a slow link.
	adminWriteTimeout = 90 * time.Second
	// maxDataConns and maxAdminConns limit the open connections, each of which uses 10 to 20 KiB. Further clients
	// wait to be accepted. The limits leave space for connections that stay silent until they time out.
	maxDataConns  = 16384
	maxAdminConns = 4096
	// maxDataHTTP2Streams lets one HTTP/2 connection carry every request that the router admits. Java's HttpClient
	// opens only one connection, and fails a call if no stream is free. With a lower limit, requests that wait for
	// units could take all streams, and confirmations would fail. The admin port keeps the default of net/http.
	maxDataHTTP2Streams = router.MaxAdmittedRequests
)

// httpServer is the HTTP server of the data port or the admin port. Its goroutines run from start until stop
// returns.
type httpServer struct {
	name     string
	gate     *startupGate // Responds with "not ready" until the API exists.
	server   eventloop.Server
	listener net.Listener
	failed   chan error // Receives the error if serving ends before stop is called.
}

// newDataServer creates the server of the data port, which runs on event loops.
func newDataServer(l net.Listener, sec *portSecurity, isNode bool) *httpServer {
	g := new(startupGate)
	server := newHTTPServerWithTimeouts(g, dataWriteTimeout, sec.log)
	server.HTTP2.MaxConcurrentStreams = maxDataHTTP2Streams
	const name = "http"
	// A load balancer without health checks would prefer a starting router, because its 503 comes at once. It can resend a POST
	// request only after a failed handshake. A node keeps its 503, which reports that it is starting.
	isOpen := func() bool { return isNode || g.isOpen() }
	secure := func(l net.Listener) net.Listener { return sec.wrapHTTPListener(name, l, isOpen) }
	return &httpServer{
		name:     name,
		gate:     g,
		server:   eventloop.New(server, eventloop.Config{MaxConns: maxDataConns, Secure: secure, HostsReplicas: isNode}),
		listener: l,
		failed:   make(chan error, 1),
	}
}

// newAdminServer creates the server of the admin port, which uses net/http.
func newAdminServer(l net.Listener, sec *portSecurity) *httpServer {
	g := &startupGate{isAdminPort: true}
	server := newHTTPServerWithTimeouts(g, adminWriteTimeout, sec.log)
	const name = "ops"
	secure := func(l net.Listener) net.Listener { return sec.wrapHTTPListener(name, l, func() bool { return true }) }
	return &httpServer{
		name:     name,
		gate:     g,
		server:   eventloop.NewWithoutLoops(server, eventloop.Config{MaxConns: maxAdminConns, Secure: secure}),
		listener: l,
		failed:   make(chan error, 1),
	}
}

func newHTTPServerWithTimeouts(h http.Handler, writeTimeout time.Duration, log *slog.Logger) *http.Server {
	return &http.Server{
		Handler:           h,
		ReadHeaderTimeout: readHeaderTimeout,
		ReadTimeout:       httpapi.ReadTimeout,
		WriteTimeout:      writeTimeout,
		IdleTimeout:       idleTimeout,
		MaxHeaderBytes:    maxHeaderBytes,
		// An event loop limits only the size of the headers, and every path must accept the same requests.
		MaxHeaderValueCount: maxHeaderBytes,
		HTTP2: &http.HTTP2Config{
			MaxReceiveBufferPerConnection: maxHTTP2UnreadBytes,
			MaxReadFrameSize:              maxHTTP2FrameBytes,
		},
		// net/http logs only errors of individual connections, so the debug level is enough.
		ErrorLog: slog.NewLogLogger(log.Handler(), slog.LevelDebug),
	}
}

// start serves requests in the background until stop is called.
func (s *httpServer) start() {
	go func() {
		if err := s.server.Serve(s.listener); !errors.Is(err, http.ErrServerClosed) {
			s.failed <- fmt.Errorf("the %s server failed: %w", s.name, err)
		}
	}()
}

// stop closes the listener and ends each connection with a response. When ctx is canceled, it aborts the remaining
// requests, whose outcome is then unknown to their clients.
func (s *httpServer) stop(ctx context.Context) error {
	err := s.server.Shutdown(ctx)
	if err != nil {
		err = errors.Join(err, s.server.Close())
	}
	return err
}
