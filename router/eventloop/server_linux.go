//go:build !nethttp

package eventloop

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/http"
	"runtime"
	"sync"
	"sync/atomic"
	"time"
)

// maxLoops limits the event loops. Each serves more than 50,000 requests a second; with more loops
// fewer answers would be sent together.
const maxLoops = 4

// New returns a server with the handler and limits of server, for at most conns connections;
// further clients wait to be accepted. The handler should be a Handler. server serves the requests
// that loops can't, and must not be used otherwise.
func New(server *http.Server, conns int, secure Secure) Server {
	s := &loops{http: server, maxConns: conns, secure: secure, closed: make(chan struct{})}
	s.handler, _ = server.Handler.(Handler)
	const slack = 4 << 10 // allowed by net/http beyond MaxHeaderBytes
	s.maxHead = min(cmp.Or(server.MaxHeaderBytes, http.DefaultMaxHeaderBytes)+slack, maxInput-maxLoopBody)
	server.ReadHeaderTimeout = cmp.Or(server.ReadHeaderTimeout, server.ReadTimeout) // as in net/http
	server.IdleTimeout = cmp.Or(server.IdleTimeout, server.ReadTimeout)
	s.lent = newConnQueue(conns)
	s.http2 = newHTTP2Server(server, conns)
	server.ConnState = func(c net.Conn, state http.ConnState) {
		if l, ok := c.(interface{ markIdle() }); ok && state == http.StateIdle {
			l.markIdle()
		}
	}
	return s
}

// loops is a Server. Its goroutines are one per loop, one that accepts (the caller of Serve), and
// those of net/http. They end with the last connection after Shutdown or Close.
type loops struct {
	http     *http.Server
	handler  Handler // nil: net/http serves everything
	lent     *connQueue
	http2    http2Server
	secure   Secure
	maxConns int
	maxHead  int
	open     sync.WaitGroup // the connections that belong to a loop

	draining atomic.Bool   // connections close when idle, or after their answer
	closed   chan struct{} // closed to close the listener

	mu  sync.Mutex
	all []*loop // empty before Serve
}

// Serve implements Server. l must accept sockets.
func (s *loops) Serve(l net.Listener) error {
	l = s.secure.apply(newSocketListener(l, s.maxConns))
	defer l.Close()
	if err := s.start(min(maxLoops, (runtime.GOMAXPROCS(0)+1)/2)); err != nil {
		return err
	}
	go s.serveLent()
	go s.http2.run()
	stop := make(chan struct{})
	defer close(stop)
	go func() {
		select {
		case <-s.closed:
			_ = l.Close()
		case <-stop:
		}
	}()
	return s.accept(l)
}

// serveLent lets net/http serve lent connections, and closes those that are lent too late.
func (s *loops) serveLent() {
	_ = s.http.Serve(s.lent) // only returns ErrServerClosed
	left := s.left()
	for {
		select {
		case c := <-s.lent.conns:
			_ = c.Close()
		case <-left:
			return
		}
	}
}

func (s *loops) start(n int) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.draining.Load() {
		return http.ErrServerClosed
	}
	for range n {
		l, err := newLoop(s)
		if err != nil {
			for _, l := range s.all {
				l.post(task{do: l.stop})
			}
			return err
		}
		s.all = append(s.all, l)
		go l.run()
	}
	return nil
}

// accept distributes new connections to the loops in turn.
func (s *loops) accept(from net.Listener) error {
	const longestPause = time.Second
	pause := 5 * time.Millisecond
	for next := 0; ; next++ {
		c, err := from.Accept()
		if err == nil {
			pause = 5 * time.Millisecond
			if !s.take(c, s.all[next%len(s.all)]) {
				_ = c.Close()
			}
			continue
		}
		var passing interface{ Temporary() bool }
		switch {
		case s.draining.Load():
			return http.ErrServerClosed
		case !errors.As(err, &passing) || !passing.Temporary():
			return err
		}
		select { // probably too many open files
		case <-time.After(pause):
		case <-s.closed:
		}
		pause = min(2*pause, longestPause)
	}
}

// take passes a new connection to a loop, or to net/http if it uses HTTP/2. It returns false if the connection must be
// closed instead.
func (s *loops) take(stream net.Conn, l *loop) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.draining.Load() {
		return false
	}
	tlsState := tlsStateOf(stream)
	if tlsState != nil && tlsState.NegotiatedProtocol == "h2" {
		s.http2.queue.conns <- stream // buffered for all connections
		return true
	}
	socket := socketOf(stream)
	if socket == nil || socket.stopBlocking() != nil { // probably too many open files
		return false
	}
	c := &conn{loop: l, stream: stream, socket: socket, tlsState: tlsState}
	s.open.Add(1)
	l.post(task{do: c.opened})
	return true
}

// left returns a channel that is closed after the last connection. No more may be accepted.
func (s *loops) left() <-chan struct{} {
	left := make(chan struct{})
	go func() {
		s.open.Wait()
		close(left)
	}()
	return left
}

// Shutdown implements Server.
func (s *loops) Shutdown(ctx context.Context) error {
	s.stopAccepting((*loop).drain)
	if err := s.http2.Shutdown(ctx); err != nil {
		return err
	}
	select {
	case <-s.left():
	case <-ctx.Done():
		return ctx.Err()
	}
	return s.Close()
}

// Close implements Server.
func (s *loops) Close() error {
	s.stopAccepting((*loop).stop)
	return errors.Join(s.http.Close(), s.http2.Close())
}

// stopAccepting ends Serve and runs then on each loop.
func (s *loops) stopAccepting(then func(*loop)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.draining.Swap(true) {
		close(s.closed)
		s.http.SetKeepAlivesEnabled(false)
	}
	for _, l := range s.all {
		l.post(task{do: func() { then(l) }})
	}
}
