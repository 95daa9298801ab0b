package peernet

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"stockade/internal/deadlines"
)

const (
	// livenessInterval is how often connections are checked; a silent node is pinged.
	livenessInterval = 250 * time.Millisecond

	// idleTimeout is how long a node may be silent before its connection is closed: about an
	// election timeout. Even busy machines rarely need so long.
	idleTimeout = 1500 * time.Millisecond
)

var (
	errClosed         = errors.New("the connection is closed")
	errUnresponsive   = errors.New("the node stopped responding")
	errReplaced       = errors.New("the node has opened a new connection")
	errPeerNotReading = errors.New("the node is not reading from the connection")
)

// Conn is a connection on which both sides send requests. All methods are safe for concurrent use.
// Its two goroutines, receive and send, end with it; receive blocks only on the network.
type Conn struct {
	nc              net.Conn
	peer            string // name of the other node; empty if it is none
	processID       uint16 // on the other side, see twin.go; 0: unknown
	dialled         bool   // by this side
	handlers        *handlerTable
	wake            chan struct{}   // signals data to send, or the end of the connection
	ctx             context.Context // see Life
	cancel          context.CancelFunc
	receivedData    atomic.Bool  // data has arrived since the last check
	pendingRequests atomic.Int64 // unanswered requests of the other side

	mu         sync.Mutex // guards the following fields
	queue      writeQueue
	calls      *deadlines.Set[pendingCall]
	lastCallID uint64 // the number of the newest call
	idleTime   time.Duration
	closed     closeInfo
}

// closeInfo is why and when a connection was closed. It is zero while it is open.
type closeInfo struct {
	err error
	at  time.Time
}

func newConn(nc net.Conn, peer string, dialled bool, h *handlerTable) *Conn {
	c := &Conn{nc: nc, peer: peer, dialled: dialled, handlers: h, wake: make(chan struct{}, 1), queue: writeQueue{writeSeq: 1}}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	c.calls = deadlines.New[pendingCall](c.expireCalls)
	return c
}

// Peer is the name of the node on the other side.
func (c *Conn) Peer() string { return c.peer }

// Open is the number of unanswered requests of the other side, including the one being handled.
func (c *Conn) Open() int { return int(c.pendingRequests.Load()) }

// closeWithError closes the connection and ends all calls.
func (c *Conn) closeWithError(err error) {
	c.mu.Lock()
	if c.closed.err != nil {
		c.mu.Unlock()
		return
	}
	c.closed = closeInfo{err, time.Now()}
	pending := c.calls.Clear()
	c.queue.discard()
	batch := c.queue.writeSeq
	c.mu.Unlock()
	c.cancel()
	_ = c.nc.Close()
	signal(c.wake)
	unsent := fmt.Errorf("%w: %w", ErrUnsent, err)
	for _, k := range pending {
		if k.writeSeq == batch {
			k.handler.Answered(nil, unsent)
		} else {
			k.handler.Answered(nil, err)
		}
	}
}

// signal wakes the reader of wake, now or when it next reads.
func signal(wake chan struct{}) {
	select {
	case wake <- struct{}{}:
	default:
	}
}

// Call sends a request and sets its number. The request may wait for others, but at most for delay.
func (c *Conn) Call(h Header, m Message, deadline time.Time, delay time.Duration, handler Caller) {
	c.mu.Lock()
	if err := c.closed.err; err != nil {
		c.mu.Unlock()
		handler.Answered(nil, fmt.Errorf("%w: %w", ErrUnsent, err))
		return
	}
	c.lastCallID++
	h.Call = c.lastCallID
	c.calls.Add(h.Call, deadline, pendingCall{handler, c.queue.writeSeq})
	if m.Size() > maxBodyLen {
		c.mu.Unlock()
		c.enqueue(h, m)
		return
	}
	c.queue.add(h, m)
	full := c.queue.isFull()
	if delay > 0 {
		c.queue.scheduleFlush(delay, c.flush)
	}
	c.mu.Unlock()
	if delay == 0 {
		c.wakeWriter(full)
	}
}

// Answer answers a request.
func (c *Conn) Answer(id uint64, m Message) {
	c.pendingRequests.Add(-1)
	c.enqueue(Header{Kind: KindAnswer, Call: id}, m)
}

// Refuse answers a request with an error.
func (c *Conn) Refuse(id uint64, reason error) {
	c.pendingRequests.Add(-1)
	c.enqueue(Header{Kind: KindRefusal, Call: id}, Text(reason.Error()))
}

// enqueue sends a message without a delay.
func (c *Conn) enqueue(h Header, m Message) {
	var frame []byte
	if m.Size() > maxBodyLen {
		frame = AppendFrame(make([]byte, 0, headerLen+m.Size()), h, m)
	}
	c.mu.Lock()
	switch {
	case c.closed.err != nil:
	case frame != nil:
		c.queue.addLarge(frame)
	default:
		c.queue.add(h, m)
	}
	full := c.queue.isFull()
	c.mu.Unlock()
	c.wakeWriter(full)
}

// wakeWriter wakes the sender, or ends the connection if full.
func (c *Conn) wakeWriter(full bool) {
	if full {
		c.closeWithError(errPeerNotReading)
	}
	signal(c.wake)
}

// flush sends delayed frames.
func (c *Conn) flush() {
	c.mu.Lock()
	c.queue.armed = false
	c.mu.Unlock()
	signal(c.wake)
}

// writeLoop writes queued frames until the connection is closed.
func (c *Conn) writeLoop() {
	var spare []byte
	for {
		<-c.wake
		runtime.Gosched() // let runnable goroutines add their frames first
		for {
			b, err := c.nextWrite(spare)
			if err != nil {
				return
			}
			if len(b) == 0 {
				spare = b
				break
			}
			if _, err := c.nc.Write(b); err != nil {
				c.closeWithError(err)
				return
			}
			if spare = b[:0]; cap(b) > maxReusedBufferSize {
				spare = nil
			}
		}
	}
}

// nextWrite returns the data for the next write, and keeps spare for the one after it.
func (c *Conn) nextWrite(spare []byte) ([]byte, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed.err != nil {
		return nil, c.closed.err
	}
	return c.queue.next(spare), nil
}

// Request is a request of the other side. Its handler must answer or refuse it.
type Request struct {
	Header
	From     *Conn
	Body     []byte // valid until the handler returns; see Keep
	ownsBody bool
}

// Keep returns the body for use after the handler has returned.
func (r *Request) Keep() []byte {
	if r.ownsBody {
		return r.Body
	}
	return bytes.Clone(r.Body)
}

// handlerTable process requests by kind. An error from one ends the connection.
type handlerTable [kindEnd]func(Request) error

// readLoop dispatches messages until the connection ends.
func (c *Conn) readLoop() {
	frames := NewReader(c.nc)
	for {
		h, body, owned, err := frames.Next()
		if err == nil {
			if !c.receivedData.Load() {
				c.receivedData.Store(true)
			}
			err = c.dispatch(h, body, owned)
		}
		if err != nil {
			c.closeWithError(err)
			return
		}
	}
}

func (c *Conn) dispatch(h Header, body []byte, owned bool) error {
	switch h.Kind {
	case kindPing:
		c.enqueue(Header{Kind: kindPong}, Text(""))
	case kindPong:
	case KindAnswer:
		c.completeCall(h.Call, body, nil)
	case KindRefusal:
		c.completeCall(h.Call, nil, errors.New(string(body)))
	default:
		if h.Kind >= kindEnd || c.handlers[h.Kind] == nil {
			return errUnknownKind
		}
		c.pendingRequests.Add(1)
		return c.handlers[h.Kind](Request{h, c, body, owned})
	}
	return nil
}

// completeCall ends a call. It ignores late and repeated answers.
func (c *Conn) completeCall(id uint64, body []byte, err error) {
	c.mu.Lock()
	k, ok := c.calls.Take(id)
	c.mu.Unlock()
	if ok {
		k.handler.Answered(body, err)
	}
}

// expireCalls ends overdue calls.
func (c *Conn) expireCalls() {
	c.mu.Lock()
	overdue := c.calls.Due(time.Now())
	c.mu.Unlock()
	for _, k := range overdue {
		k.handler.Answered(nil, ErrTimeout)
	}
}

// checkLiveness expires calls, and pings or gives up a silent node. It runs every livenessInterval.
func (c *Conn) checkLiveness() {
	c.mu.Lock()
	if c.receivedData.Swap(false) {
		c.idleTime = 0
	} else {
		c.idleTime += livenessInterval
	}
	quiet := c.idleTime
	c.mu.Unlock()
	switch {
	case quiet >= idleTimeout:
		c.closeWithError(errUnresponsive)
	case quiet > 0:
		c.enqueue(Header{Kind: kindPing}, Text(""))
	}
}

// Life is a context that ends with the connection.
func (c *Conn) Life() context.Context { return c.ctx }

// Ended reports whether the connection is closed.
func (c *Conn) Ended() bool { return c.closeErr() != nil }

// closeErr is the error that closed the connection; nil while it is open.
func (c *Conn) closeErr() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.closed.err
}

// closedAt is when the connection was closed; zero while it is open.
func (c *Conn) closedAt() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.closed.at
}
