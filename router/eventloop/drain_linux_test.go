//go:build !nethttp

package eventloop

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"stockade/internal/testutil/simtime"
)

// watchedPort is a listener that reports its connections and its end.
type watchedPort struct {
	net.Listener
	accepted  chan struct{} // It receives a value for each connection.
	closed    chan struct{}
	closeOnce sync.Once
}

func (p *watchedPort) Accept() (net.Conn, error) {
	c, err := p.Listener.Accept()
	if err == nil {
		p.accepted <- struct{}{}
	}
	return c, err
}

func (p *watchedPort) Close() error {
	defer p.closeOnce.Do(func() { close(p.closed) })
	return p.Listener.Close()
}

// drainFixture is a running server whose grace period does not end by itself during a test.
type drainFixture struct {
	*testServer
	drain   *drain
	port    *watchedPort
	handler *echoHandler
	path    string // Requests below this path take the way through the server that the test covers.
	ended   chan error
}

// eachWayToServe runs a test on a loop, on a lent connection, and on a server without loops.
func eachWayToServe(t *testing.T, tr transport, test func(*testing.T, *drainFixture)) {
	for _, way := range []struct {
		name, path string
		newServer  func(*http.Server, Config) Server
	}{{"loop", "/async", New}, {"lent", "/lent", New}, {"without loops", "/any", NewWithoutLoops}} {
		t.Run(way.name, func(t *testing.T) {
			t.Parallel()
			const maxConns = 10
			f := &drainFixture{handler: newEchoHandler(), path: way.path, ended: make(chan error, 1)}
			server := way.newServer(newHTTPServer(f.handler), Config{MaxConns: maxConns, Secure: tr.secure})
			switch server := server.(type) {
			case *loopServer:
				f.drain = server.drain
			case *netHTTPServer:
				f.drain = server.drain
			}
			f.drain.grace = simtime.LongTimeout
			f.port = &watchedPort{accepted: make(chan struct{}, maxConns), closed: make(chan struct{})}
			f.testServer = tr.start(t, server, func(l net.Listener) net.Listener {
				f.port.Listener = l
				return f.port
			})
			test(t, f)
		})
	}
}

// startShutdown returns when the port has closed.
func (f *drainFixture) startShutdown(ctx context.Context) {
	go func() { f.ended <- f.Shutdown(ctx) }()
	<-f.port.closed
}

func (f *drainFixture) expectCleanShutdown(t *testing.T) {
	t.Helper()
	if err := <-f.ended; err != nil {
		t.Errorf("Shutdown returned %v, want nil", err)
	}
}

func (f *drainFixture) request(suffix string) string {
	return "GET " + f.path + suffix + " HTTP/1.1\r\nHost: a\r\n\r\n"
}

// readResponse reads the only pending response of a connection, and reports whether it closes the connection.
func readResponse(t *testing.T, c net.Conn) (isLast bool) {
	t.Helper()
	response, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err == nil {
		_, err = io.Copy(io.Discard, response.Body)
	}
	if err != nil || response.StatusCode != http.StatusAccepted {
		t.Fatalf("got %+v and error %v, want status 202", response, err)
	}
	return response.Close
}

// expectLastResponse sends a request, whose response must end the connection.
func (f *drainFixture) expectLastResponse(t *testing.T, c net.Conn) {
	t.Helper()
	send(t, c, f.request(""))
	if got := readUntilClosed(t, c); !strings.HasPrefix(got, "HTTP/1.1 202") || !strings.Contains(got, "Connection: close") {
		t.Errorf("got %q, want status 202 with Connection: close", got)
	}
	_ = c.Close()
}

// TestDrainEndsConnectionsWithAResponse covers connections that are idle, new and busy when the port closes. With TLS,
// the new one has not completed its handshake.
func TestDrainEndsConnectionsWithAResponse(t *testing.T) {
	eachTransport(t, func(t *testing.T, tr transport) {
		eachWayToServe(t, tr, func(t *testing.T, f *drainFixture) {
			idle, busy := f.dial(t), f.dial(t)
			send(t, idle, f.request(""))
			if readResponse(t, idle) {
				t.Fatal("a response before the shutdown closed its connection, want it kept")
			}
			send(t, busy, f.request("/wait"))
			<-f.handler.started
			unused := f.dial(t)
			for range 3 {
				<-f.port.accepted
			}

			f.startShutdown(t.Context())
			f.expectLastResponse(t, unused)
			f.expectLastResponse(t, idle)
			close(f.handler.release)
			if !readResponse(t, busy) { // net/http decides when a request starts.
				f.expectLastResponse(t, busy)
			}
			_ = busy.Close()
			f.expectCleanShutdown(t)
		})
	})
}

// TestDrainEndsHTTP2WithAResponse checks that an idle HTTP/2 connection carries exactly one more request.
func TestDrainEndsHTTP2WithAResponse(t *testing.T) {
	tr, _ := newTLSTransport(t, false)
	eachWayToServe(t, tr, func(t *testing.T, f *drainFixture) {
		client, url := httpClient(tr.client, true), "https://"+f.addr+f.path
		defer client.CloseIdleConnections()
		if _, err := get(client, url); err != nil {
			t.Fatal(err)
		}
		f.startShutdown(t.Context())
		if _, err := get(client, url); err != nil {
			t.Errorf("the request after the port had closed failed with %v, want a response", err)
		}
		f.expectCleanShutdown(t) // Only GOAWAY makes the client close its connection.
		if !time.Now().Before(*f.drain.graceEnd.Load()) {
			t.Error("the connection lasted until the end of the grace period, want it to end with the response")
		}
	})
}

// TestDrainClosesIdleConnections checks that a client that sends nothing more does not make the shutdown fail.
func TestDrainClosesIdleConnections(t *testing.T) {
	eachWayToServe(t, transport{}, func(t *testing.T, f *drainFixture) {
		f.drain.grace = time.Millisecond
		idle := f.dial(t)
		send(t, idle, f.request(""))
		readResponse(t, idle)
		f.startShutdown(t.Context())
		if got := readUntilClosed(t, idle); got != "" {
			t.Errorf("the idle connection got %q, want nothing", got)
		}
		f.expectCleanShutdown(t)
	})
}
