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

// maxNodeLoops limits the event loops of a node. Each serves more than 50,000 requests per second. With more loops,
// fewer responses would be sent in one batch.
const maxNodeLoops = 4

// loopCountFor returns the number of event loops of a process. A node leaves half of its cores to its replicas.
func loopCountFor(cores int, hostsReplicas bool) int {
	if hostsReplicas {
		return min(maxNodeLoops, (cores+1)/2)
	}
	return cores
}

// New returns a server with the handler and the limits of server. The handler should implement Handler. server serves
// the requests that the loops cannot, and must not be used otherwise.
func New(server *http.Server, cfg Config) Server {
	s := &loopServer{http: server, maxConns: cfg.MaxConns, tlsWrapper: cfg.Secure, closed: make(chan struct{})}
	s.handler, _ = server.Handler.(Handler)
	s.loopCount = loopCountFor(runtime.GOMAXPROCS(0), cfg.HostsReplicas)
	s.mustYield = cfg.HostsReplicas && runtime.GOMAXPROCS(0) == 1
	const slack = 4 << 10 // net/http allows this much beyond MaxHeaderBytes.
	s.maxHeadBytes = min(cmp.Or(server.MaxHeaderBytes, http.DefaultMaxHeaderBytes)+slack, maxInputBytes-maxLoopBodyBytes)
	server.ReadHeaderTimeout = cmp.Or(server.ReadHeaderTimeout, server.ReadTimeout) // net/http has the same defaults.
	server.IdleTimeout = cmp.Or(server.IdleTimeout, server.ReadTimeout)
	s.lentQueue = newConnQueue(cfg.MaxConns)
	s.http2 = newHTTP2Server(server, cfg.MaxConns)
	if s.handler != nil {
		s.http2.Handler = http.HandlerFunc(s.serveHTTP2)
	}
	rejectInvalidTargets(s.http2.Server)
	s.retirer = newRetirer()
	s.retirer.manage(s.http2.Server)
	s.drain = newDrain()
	s.drain.manage(s.http2.Server)
	announceRetirement(server)
	s.keepAlive = keepAliveValue(server)
	announceIdleTimeout(server)
	server.ConnContext = func(ctx context.Context, c net.Conn) context.Context {
		return c.(lentRequest).withRequestValues(ctx)
	}
	server.ConnState = func(c net.Conn, state http.ConnState) {
		if state == http.StateIdle {
			c.(lentRequest).markIdle()
			s.drain.extendGrace()
		}
	}
	return s
}

// loopServer implements Server with event loops. It runs one goroutine per loop, the goroutines of net/http, and
// the caller of Serve, which accepts connections. They end with the last connection after Shutdown or Close.
type loopServer struct {
	http         *http.Server
	handler      Handler // If it is nil, net/http serves all requests.
	lentQueue    *connQueue
	http2        http2Server
	tlsWrapper   TLSWrapper
	retirer      *retirer
	drain        *drain
	maxConns     int
	loopCount    int
	mustYield    bool // The loop shares the only core with replicas.
	maxHeadBytes int
	keepAlive    string         // The value of keepAliveHeader, or empty.
	openConns    sync.WaitGroup // It counts the connections that belong to a loop.

	shuttingDown atomic.Bool   // The drain is over. Connections close when they are idle, or after their response.
	closed       chan struct{} // Closing this channel closes the listener.

	mu    sync.Mutex
	loops []*loop // It is empty before Serve.
}

// Serve implements Server. l must accept sockets.
func (s *loopServer) Serve(l net.Listener) error {
	l = s.tlsWrapper.apply(socketListener{s.drain.listen(l, s.maxConns)})
	defer l.Close()
	s.retirer.watchHandshakes(l)
	if err := s.startLoops(); err != nil {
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
func (s *loopServer) serveLent() {
	_ = s.http.Serve(s.lentQueue) // It returns only ErrServerClosed.
	allClosed := s.allConnsClosed()
	for {
		select {
		case c := <-s.lentQueue.conns:
			_ = c.Close()
		case <-allClosed:
			return
		}
	}
}

func (s *loopServer) startLoops() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.shuttingDown.Load() {
		return http.ErrServerClosed
	}
	for range s.loopCount {
		l, err := newLoop(s)
		if err != nil {
			for _, l := range s.loops {
				l.post(task{do: l.stop})
			}
			return err
		}
		s.loops = append(s.loops, l)
		go l.run()
	}
	return nil
}

// temporaryError is an error that reports whether a retry may succeed.
type temporaryError interface {
	error
	Temporary() bool
}

// accept distributes new connections to the loops in turn.
func (s *loopServer) accept(listener net.Listener) error {
	const longestPause = time.Second
	pause := 5 * time.Millisecond
	for next := 0; ; next++ {
		c, err := listener.Accept()
		if err == nil {
			pause = 5 * time.Millisecond
			if !s.assignConn(c, s.loops[next%len(s.loops)]) {
				_ = c.Close()
			}
			continue
		}
		temporary, isTemporary := errors.AsType[temporaryError](err)
		switch {
		case s.shuttingDown.Load():
			return http.ErrServerClosed
		case !isTemporary || !temporary.Temporary():
			return err
		}
		select { // The process probably has too many open files, so back off.
		case <-time.After(pause):
		case <-s.closed:
		}
		pause = min(2*pause, longestPause)
	}
}

// assignConn passes a new connection to a loop, or to net/http if it uses HTTP/2. It returns false if the
// connection must be closed instead.
func (s *loopServer) assignConn(stream net.Conn, l *loop) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.shuttingDown.Load() {
		return false
	}
	socket := socketOf(stream)
	if socket == nil {
		return false
	}
	if wrapped := wrapIfHTTP2(stream); wrapped != nil {
		wrapped.setCork = socket.setCork
		s.http2.queue.conns <- wrapped // The channel has room for all connections.
		return true
	}
	if socket.leaveBlockingMode() != nil { // The process probably has too many open files.
		return false
	}
	c := &conn{loop: l, stream: stream, socket: socket, tlsState: tlsStateOf(stream)}
	s.openConns.Add(1)
	s.drain.extendGrace()
	l.post(task{do: c.onOpen})
	return true
}

// countRequest counts an HTTP/1 request of a connection, and reports whether its response must close the connection.
func (s *loopServer) countRequest(usage *connUsage, now time.Time) (isLast bool) {
	return s.drain.hasStarted() || s.retirer.countRequest(usage, now)
}

// allConnsClosed returns a channel that is closed once all connections of the loops are closed. The server must
// have stopped accepting connections.
func (s *loopServer) allConnsClosed() <-chan struct{} {
	done := make(chan struct{})
	go func() {
		s.openConns.Wait()
		close(done)
	}()
	return done
}

// Shutdown implements Server.
func (s *loopServer) Shutdown(ctx context.Context) error {
	s.drain.run(ctx)
	s.stopAccepting((*loop).closeIdleConns)
	if err := s.http2.Shutdown(ctx); err != nil {
		return err
	}
	select {
	case <-s.allConnsClosed():
	case <-ctx.Done():
		return ctx.Err()
	}
	return s.Close()
}

// Close implements Server.
func (s *loopServer) Close() error {
	s.stopAccepting((*loop).stop)
	return errors.Join(s.http.Close(), s.http2.Close())
}

// stopAccepting makes Serve return, and runs onEachLoop on every loop.
func (s *loopServer) stopAccepting(onEachLoop func(*loop)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.shuttingDown.Swap(true) {
		close(s.closed)
		s.http.SetKeepAlivesEnabled(false)
	}
	for _, l := range s.loops {
		l.post(task{do: func() { onEachLoop(l) }})
	}
}
