package eventloop

import (
	"context"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"stockade/internal/connlimit"
)

const (
	// idleGrace is how long a draining server waits for the next request of an idle connection.
	idleGrace = time.Second
	// maxGracePeriods limits a drain in which connections keep becoming idle, as a multiple of the grace period.
	maxGracePeriods = 5
	// drainPollInterval is how often a drain checks whether it is complete.
	drainPollInterval = 5 * time.Millisecond
)

// drain is the first phase of a server's shutdown. The port closes, and each connection ends with its next response.
// DESIGN.md explains the rules. It is safe for concurrent use.
type drain struct {
	grace    time.Duration
	listener atomic.Pointer[drainListener] // It is nil before listen.
	graceEnd atomic.Pointer[time.Time]     // It is nil before the drain starts.
}

func newDrain() *drain { return &drain{grace: idleGrace} }

// hasStarted reports whether responses must close their connections.
func (d *drain) hasStarted() bool { return d.graceEnd.Load() != nil }

// extendGrace restarts the grace period, because a connection has begun to wait for a request. It does nothing before
// the drain starts.
func (d *drain) extendGrace() {
	if d.hasStarted() {
		d.graceEnd.Store(new(time.Now().Add(d.grace)))
	}
}

// run closes the port, and waits until all connections have ended or the grace period is over. It takes at most a
// quarter of the time that ctx has left, because the requests in progress and the rest of the shutdown matter more.
func (d *drain) run(ctx context.Context) {
	limit := maxGracePeriods * d.grace
	if deadline, ok := ctx.Deadline(); ok {
		limit = min(limit, time.Until(deadline)/4)
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()

	d.graceEnd.Store(new(time.Now().Add(d.grace)))
	l := d.listener.Load()
	if l == nil {
		return
	}
	_ = l.closePort() // Close reports the error.
	for ctx.Err() == nil && l.HasOpenConns() && time.Now().Before(*d.graceEnd.Load()) {
		time.Sleep(drainPollInterval)
	}
}

// manage drains the connections of a server that does not share them with a loop.
func (d *drain) manage(server *http.Server) {
	server.ConnState = func(_ net.Conn, state http.ConnState) {
		if state == http.StateNew || state == http.StateIdle {
			d.extendGrace()
		}
	}
	closeAfterResponseIf(server, func(*http.Request) bool { return d.hasStarted() })
}

// listen returns the listener on which the server must build its other layers. It has at most maxConns open connections.
func (d *drain) listen(port net.Listener, maxConns int) net.Listener {
	l := &drainListener{Listener: connlimit.Listen(port, maxConns), drain: d, closed: make(chan struct{})}
	l.closePort = sync.OnceValue(l.Listener.Close)
	d.listener.Store(l)
	return l
}

// drainListener hides from the layers above it that a drain has closed the port. They would otherwise abort the TLS
// handshakes in progress, whose clients may already have sent a request.
type drainListener struct {
	*connlimit.Listener
	drain     *drain
	closePort func() error // It may be called more than once.
	closed    chan struct{}
	closeOnce sync.Once
}

// Accept implements net.Listener.
func (l *drainListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil && l.drain.hasStarted() {
		<-l.closed
	}
	return c, err
}

// Close implements net.Listener.
func (l *drainListener) Close() error {
	l.closeOnce.Do(func() { close(l.closed) })
	return l.closePort()
}
