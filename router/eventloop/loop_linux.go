//go:build !nethttp

package eventloop

import (
	"errors"
	"net/http"
	"runtime"
	"runtime/debug"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// sweepInterval is how often a loop checks for timeouts, and therefore how late it may notice one.
const sweepInterval = 500 * time.Millisecond

// inputBufferSize is the size of a loop's input buffer. It has room for about maxEpollEvents requests of the usual
// size.
const inputBufferSize = 5 * maxInputBytes

// loop serves connections on one goroutine. Only that goroutine may use the connections and the loop's fields,
// except for tasks, which mu guards.
type loop struct {
	server *loopServer
	poller *poller

	conns            map[int32]*conn // The key is the file descriptor.
	lentConns        int             // The number of connections that are lent to net/http.
	backlog          backlog
	now              time.Time
	sweepAt          time.Time
	stopping         bool
	sharedReadBuffer [inputBufferSize]byte  // All connections of the loop share it.
	chunkedBody      [maxLoopBodyBytes]byte // The decoded body of a chunked request, while ServeAsync runs.
	output           []byte
	date             []byte
	dateSecond       int64 // The Unix second for which date is valid.

	mu    sync.Mutex
	tasks []task
}

// task is a function to run on the loop. If conn is set, the function fills in that connection's response, which
// the loop then sends.
type task struct {
	conn *conn
	do   func()
}

func newLoop(s *loopServer) (*loop, error) {
	p, err := newPoller(s.mustYield)
	return &loop{server: s, poller: p, conns: make(map[int32]*conn)}, err
}

// post runs a task on the loop. It does not block.
func (l *loop) post(t task) {
	l.mu.Lock()
	l.tasks = append(l.tasks, t)
	l.mu.Unlock()
	l.poller.wake()
}

// run serves until stop was called and all connections are closed.
func (l *loop) run() {
	defer l.poller.close()
	var tasks []task
	for !l.stopping || len(l.conns)+l.lentConns > 0 {
		events := l.poller.wait(l.nextSweep(), l.hasWork)
		l.now = time.Now()
		l.backlog.beginRound()
		l.handleEvents(events)
		l.mu.Lock()
		tasks, l.tasks = l.tasks, tasks[:0]
		l.mu.Unlock()
		l.runTasks(tasks)
		clear(tasks)
		l.backlog.serve(l.now)
		if !l.now.Before(l.sweepAt) {
			l.sweepTimeouts()
		}
		if l.backlog.isRoundUsedUp() {
			runtime.Gosched() // Raft and the requests in progress go before further requests.
		}
	}
}

// handleEvents reads from all connections that are ready, and only then serves their requests. Alternating between
// system calls and handlers is slower, because each evicts the other from the CPU's caches.
func (l *loop) handleEvents(events []unix.EpollEvent) {
	free := l.sharedReadBuffer[maxInputBytes:] // The start is for conn.readAndConsumeOnce.
	for _, e := range events {
		if c := l.conns[e.Fd]; c != nil {
			c.onEvent(e.Events)
			free = c.readAhead(free)
		}
	}
	for _, e := range events {
		if c := l.conns[e.Fd]; c != nil {
			c.readAndServe()
		}
	}
}

func (l *loop) hasWork() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.tasks) > 0 || l.backlog.size() > 0
}

// nextSweep returns when the loop must check for timeouts. It returns the zero time if the loop has no connections.
func (l *loop) nextSweep() time.Time {
	if len(l.conns) == 0 {
		return time.Time{}
	}
	return l.sweepAt
}

// runTasks runs a batch of posted tasks. It builds all responses before it writes any, for the same reason as
// handleEvents. A panic of a handler closes its connection, as in net/http.
func (l *loop) runTasks(tasks []task) {
	for _, t := range tasks {
		if t.conn != nil && !l.callRecovering(t.do) {
			t.conn.close()
		}
	}
	for _, t := range tasks {
		if t.conn != nil {
			t.conn.sendResponse()
		} else {
			t.do()
		}
	}
}

// callRecovering calls a function of the handler, and returns false if it panicked.
func (l *loop) callRecovering(do func()) (ok bool) {
	defer func() { l.logPanic(recover()) }()
	do()
	return true
}

// logPanic logs a value that was recovered from a handler, unless it is nil or http.ErrAbortHandler.
func (l *loop) logPanic(panicValue any) {
	var stack []byte
	if carried, ok := panicValue.(goroutinePanic); ok {
		panicValue, stack = carried.value, carried.stack
	}
	if err, ok := panicValue.(error); panicValue == nil || ok && errors.Is(err, http.ErrAbortHandler) {
		return
	}
	if stack == nil {
		stack = debug.Stack()
	}
	if log := l.server.http.ErrorLog; log != nil {
		log.Printf("http: panic in event loop: %v\n%s", panicValue, stack)
	}
}

// sweepTimeouts handles all connections whose deadline has passed.
func (l *loop) sweepTimeouts() {
	l.sweepAt = l.now.Add(sweepInterval)
	for _, c := range l.conns {
		if !c.deadline.IsZero() && l.now.After(c.deadline) {
			c.onTimeout()
		}
	}
}

// closeIdleConns closes idle connections. A new connection stays open, because its first request may be on its way.
func (l *loop) closeIdleConns() {
	for _, c := range l.conns {
		if c.state == stateReading && c.hasServed && len(c.input) == 0 {
			c.close()
		}
	}
}

// stop closes all connections. It cancels the requests being handled and waits for them.
func (l *loop) stop() {
	l.stopping = true
	for _, c := range l.conns {
		c.closeOrAbandonRequest()
	}
}

// deadlineAfter returns the end of a timeout that starts now. It returns the zero time for a timeout of 0.
func (l *loop) deadlineAfter(timeout time.Duration) time.Time {
	if timeout == 0 {
		return time.Time{}
	}
	return l.now.Add(timeout)
}

// httpDate returns the value of the Date header.
func (l *loop) httpDate() []byte {
	if second := l.now.Unix(); second != l.dateSecond {
		l.dateSecond = second
		l.date = l.now.UTC().AppendFormat(l.date[:0], http.TimeFormat)
	}
	return l.date
}
