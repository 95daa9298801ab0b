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
	// lookInterval is how often connections are checked; a silent node is pinged.
	lookInterval = 250 * time.Millisecond

	// silenceLimit is how long a node may be silent before its connection is closed: about an
	// election timeout. Even busy machines rarely need so long.
	silenceLimit = 1500 * time.Millisecond
)

var (
	errClosed   = errors.New("the connection is closed")
	errSilent   = errors.New("the node stopped responding")
	errReplaced = errors.New("the node has opened a new connection")
	errUnread   = errors.New("the node is not reading from the connection")
)

// Conn is a connection on which both sides send requests. All methods are safe for concurrent use.
// Its two goroutines, receive and send, end with it; receive blocks only on the network.
type Conn struct {
	nc      net.Conn
	peer    string // name of the other node; empty if it is none
	process uint16 // on the other side, see twin.go; 0: unknown
	dialled bool   // by this side
	handle  *handlers
	wake    chan struct{}   // signals data to send, or the end of the connection
	life    context.Context // see Life
	die     context.CancelFunc
	heard   atomic.Bool  // data has arrived since the last check
	open    atomic.Int64 // unanswered requests of the other side

	mu    sync.Mutex // guards the following fields
	out   outbox
	calls *deadlines.Set[call]
	last  uint64 // the number of the newest call
	quiet time.Duration
	ended ending
}

// ending is why and when a connection was closed. It is zero while it is open.
type ending struct {
	err error
	at  time.Time
}

func newConn(nc net.Conn, peer string, dialled bool, h *handlers) *Conn {
	c := &Conn{nc: nc, peer: peer, dialled: dialled, handle: h, wake: make(chan struct{}, 1), out: outbox{batch: 1}}
	c.life, c.die = context.WithCancel(context.Background())
	c.calls = deadlines.New[call](c.expire)
	return c
}

// Peer is the name of the node on the other side.
func (c *Conn) Peer() string { return c.peer }

// Open is the number of unanswered requests of the other side, including the one being handled.
func (c *Conn) Open() int { return int(c.open.Load()) }

// fail closes the connection and ends all calls.
func (c *Conn) fail(err error) {
	c.mu.Lock()
	if c.ended.err != nil {
		c.mu.Unlock()
		return
	}
	c.ended = ending{err, time.Now()}
	left := c.calls.Clear()
	c.out.drop()
	batch := c.out.batch
	c.mu.Unlock()
	c.die()
	_ = c.nc.Close()
	signal(c.wake)
	unsent := fmt.Errorf("%w: %w", ErrUnsent, err)
	for _, k := range left {
		if k.batch == batch {
			k.caller.Answered(nil, unsent)
		} else {
			k.caller.Answered(nil, err)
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
func (c *Conn) Call(h Header, m Message, deadline time.Time, delay time.Duration, caller Caller) {
	c.mu.Lock()
	if err := c.ended.err; err != nil {
		c.mu.Unlock()
		caller.Answered(nil, fmt.Errorf("%w: %w", ErrUnsent, err))
		return
	}
	c.last++
	h.Call = c.last
	c.calls.Add(h.Call, deadline, call{caller, c.out.batch})
	if m.Size() > maxBody {
		c.mu.Unlock()
		c.post(h, m)
		return
	}
	c.out.add(h, m)
	full := c.out.full()
	if delay > 0 {
		c.out.within(delay, c.flush)
	}
	c.mu.Unlock()
	if delay == 0 {
		c.queued(full)
	}
}

// Answer answers a request.
func (c *Conn) Answer(id uint64, m Message) {
	c.open.Add(-1)
	c.post(Header{Kind: KindAnswer, Call: id}, m)
}

// Refuse answers a request with an error.
func (c *Conn) Refuse(id uint64, why error) {
	c.open.Add(-1)
	c.post(Header{Kind: KindRefusal, Call: id}, Text(why.Error()))
}

// post sends a message without a delay.
func (c *Conn) post(h Header, m Message) {
	var frame []byte
	if m.Size() > maxBody {
		frame = AppendFrame(make([]byte, 0, headerLen+m.Size()), h, m)
	}
	c.mu.Lock()
	switch {
	case c.ended.err != nil:
	case frame != nil:
		c.out.addLarge(frame)
	default:
		c.out.add(h, m)
	}
	full := c.out.full()
	c.mu.Unlock()
	c.queued(full)
}

// queued wakes the sender, or ends the connection if full.
func (c *Conn) queued(full bool) {
	if full {
		c.fail(errUnread)
	}
	signal(c.wake)
}

// flush sends delayed frames.
func (c *Conn) flush() {
	c.mu.Lock()
	c.out.armed = false
	c.mu.Unlock()
	signal(c.wake)
}

// send writes queued frames until the connection is closed.
func (c *Conn) send() {
	var spare []byte
	for {
		<-c.wake
		runtime.Gosched() // let runnable goroutines add their frames first
		for {
			b, err := c.take(spare)
			if err != nil {
				return
			}
			if len(b) == 0 {
				spare = b
				break
			}
			if _, err := c.nc.Write(b); err != nil {
				c.fail(err)
				return
			}
			if spare = b[:0]; cap(b) > maxSpare {
				spare = nil
			}
		}
	}
}

// take returns the data for the next write, and keeps spare for the one after it.
func (c *Conn) take(spare []byte) ([]byte, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ended.err != nil {
		return nil, c.ended.err
	}
	return c.out.next(spare), nil
}

// Request is a request of the other side. Its handler must answer or refuse it.
type Request struct {
	Header
	From *Conn
	Body []byte // valid until the handler returns; see Keep
	kept bool
}

// Keep returns the body for use after the handler has returned.
func (r *Request) Keep() []byte {
	if r.kept {
		return r.Body
	}
	return bytes.Clone(r.Body)
}

// handlers process requests by kind. An error from one ends the connection.
type handlers [kindEnd]func(Request) error

// receive dispatches messages until the connection ends.
func (c *Conn) receive() {
	frames := NewReader(c.nc)
	for {
		h, body, kept, err := frames.Next()
		if err == nil {
			if !c.heard.Load() {
				c.heard.Store(true)
			}
			err = c.dispatch(h, body, kept)
		}
		if err != nil {
			c.fail(err)
			return
		}
	}
}

func (c *Conn) dispatch(h Header, body []byte, kept bool) error {
	switch h.Kind {
	case kindPing:
		c.post(Header{Kind: kindPong}, Text(""))
	case kindPong:
	case KindAnswer:
		c.answered(h.Call, body, nil)
	case KindRefusal:
		c.answered(h.Call, nil, errors.New(string(body)))
	default:
		if h.Kind >= kindEnd || c.handle[h.Kind] == nil {
			return errKind
		}
		c.open.Add(1)
		return c.handle[h.Kind](Request{h, c, body, kept})
	}
	return nil
}

// answered ends a call. It ignores late and repeated answers.
func (c *Conn) answered(id uint64, answer []byte, err error) {
	c.mu.Lock()
	k, ok := c.calls.Take(id)
	c.mu.Unlock()
	if ok {
		k.caller.Answered(answer, err)
	}
}

// expire ends overdue calls.
func (c *Conn) expire() {
	c.mu.Lock()
	over := c.calls.Due(time.Now())
	c.mu.Unlock()
	for _, k := range over {
		k.caller.Answered(nil, ErrTimeout)
	}
}

// look expires calls, and pings or gives up a silent node. It runs every lookInterval.
func (c *Conn) look() {
	c.mu.Lock()
	if c.heard.Swap(false) {
		c.quiet = 0
	} else {
		c.quiet += lookInterval
	}
	quiet := c.quiet
	c.mu.Unlock()
	switch {
	case quiet >= silenceLimit:
		c.fail(errSilent)
	case quiet > 0:
		c.post(Header{Kind: kindPing}, Text(""))
	}
}

// Life is a context that ends with the connection.
func (c *Conn) Life() context.Context { return c.life }

// Ended reports whether the connection is closed.
func (c *Conn) Ended() bool { return c.why() != nil }

// why is the error that closed the connection; nil while it is open.
func (c *Conn) why() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.ended.err
}

// end is when the connection was closed; zero while it is open.
func (c *Conn) end() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.ended.at
}
