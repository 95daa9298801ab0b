//go:build !nethttp

package eventloop

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"time"

	"golang.org/x/sys/unix"
)

// Limits of a connection's memory while no request is being answered.
const (
	// maxLoopBody fits a cart of 32 lines with all fields at their maximum. Larger bodies are left
	// to net/http.
	maxLoopBody = 8 << 10
	// maxInput is the most that is read at once, and so limits a connection's pipelined requests.
	maxInput = 32 << 10
	// maxKeptFields is the longest header whose memory is kept for the next request.
	maxKeptFields = 64
)

// maxReadsPerTurn keeps one client from occupying a loop. Each read returns only one TLS record, however small.
const maxReadsPerTurn = 8

const (
	// bodyPatience is how long a loop waits for the rest of a body before it lends the connection
	// to net/http, whose handler can report what is missing.
	bodyPatience = time.Second
	// lingering is how long a refused client may take to read the reason, as in net/http.
	lingering = 500 * time.Millisecond
)

// state is what a connection is waiting for.
type state uint8

const (
	reading  state = iota // a request, or the rest of it
	deciding              // for the handler's answer
	writing               // for the client to receive the answer
	lending               // for net/http to return the connection
	refused               // for the client to read the refusal
	closed
)

// conn is a connection. Only its loop uses it. Requests are answered one after the other, and input
// beyond maxInput stays in the kernel.
type conn struct {
	loop      *loop
	stream    net.Conn // carries HTTP: the socket, or the TLS connection on top of it
	socket    *socket
	tlsState  *tls.ConnectionState // nil without TLS
	state     state
	until     time.Time // when the state times out; zero: never
	served    bool      // a request was answered
	last      bool      // the connection closes after the answer
	bodyLate  bool      // in has a head and an incomplete body
	postponed bool      // advanceLater has queued a task

	in     []byte             // unprocessed input, such as the start of a request
	ahead  []byte             // input in the loop's buffer; see readAhead
	x      *Exchange          // nil before the first request
	cancel context.CancelFunc // of the context in x
}

// opened starts to serve a new connection.
func (c *conn) opened() { c.attach(c.loop.server.http.ReadHeaderTimeout) }

// attach registers the connection for events, edge-triggered. The kernel reports the first event as soon as the
// connection is writable, so the loop also finds input that TLS has already buffered.
func (c *conn) attach(patience time.Duration) {
	c.state, c.until = reading, c.loop.after(patience)
	fd := c.socket.fd
	c.loop.conns[int32(fd)] = c
	event := unix.EpollEvent{Events: unix.EPOLLIN | unix.EPOLLOUT | unix.EPOLLRDHUP | unix.EPOLLET, Fd: int32(fd)}
	if err := unix.EpollCtl(c.loop.poll.fd, unix.EPOLL_CTL_ADD, fd, &event); err != nil {
		c.close()
	}
}

// event records an event of the kernel.
func (c *conn) event(events uint32) {
	if events&unix.EPOLLIN != 0 {
		c.socket.readable = true
	}
	if events&(unix.EPOLLRDHUP|unix.EPOLLHUP|unix.EPOLLERR) != 0 {
		c.socket.hungUp, c.socket.readable = true, true
	}
	if events&unix.EPOLLOUT != 0 && len(c.socket.unsent) > 0 {
		c.flush()
	}
}

// readAhead reads the start of a new request into free, for the next call of advance. It returns the part of free that
// it has not used.
func (c *conn) readAhead(free []byte) []byte {
	if c.state != reading || len(c.in) > 0 || len(c.socket.unsent) > 0 || len(free) < maxInput {
		return free
	}
	n, _ := c.stream.Read(free[:maxInput]) // The next read reports any error again.
	c.ahead = free[:n]
	return free[n:]
}

// advance reads and starts to answer requests until it would have to wait. It does not read while output is pending,
// because TLS replies to some records by itself, and those replies must not pile up.
func (c *conn) advance() {
	if ahead := c.ahead; len(ahead) > 0 {
		c.ahead = nil
		c.takeShared(ahead)
	}
	for reads := 0; c.state == reading && len(c.socket.unsent) == 0; reads++ {
		if reads == maxReadsPerTurn {
			c.advanceLater()
			break
		}
		if !c.read() {
			break
		}
	}
	switch {
	case c.state == deciding && c.socket.hungUp: // A client that has closed its side counts as having left.
		c.clientLeft()
	case c.state == refused && c.socket.hungUp:
		c.close()
	}
}

// advanceLater calls advance after the loop has served its other connections. It needs a task, because input that TLS
// has buffered causes no event.
func (c *conn) advanceLater() {
	if c.postponed {
		return
	}
	c.postponed = true
	c.loop.post(task{do: func() {
		c.postponed = false
		c.advance()
	}})
}

// read reads input and appends it to c.in. It returns false if no input is available.
func (c *conn) read() bool {
	room := c.loop.input[:maxInput]
	had := copy(room, c.in)
	n, err := c.stream.Read(room[had:])
	switch {
	case n > 0: // The next read reports any error again.
		c.takeShared(room[:had+n])
	case errors.Is(err, errWouldBlock):
		return false
	default:
		c.late() // no more will come
	}
	return true
}

// takeShared is take for data in the loop's buffer, which the connection must not keep.
func (c *conn) takeShared(data []byte) {
	c.take(data)
	c.in = append([]byte(nil), c.in...)
}

// take starts to answer the next request if data has all of it, and keeps the rest. Old clients send an
// empty line after a body.
func (c *conn) take(data []byte) {
	if data = bytes.TrimPrefix(data, []byte("\r\n")); len(data) == 0 {
		c.in = nil
		return
	}
	begun, bodyLate := len(c.in) > 0, c.bodyLate
	c.in = data[c.serve(data):]
	switch {
	case c.state != reading:
	case c.bodyLate && !bodyLate:
		c.until = c.loop.after(bodyPatience)
	case !c.bodyLate && !begun:
		c.until = c.loop.after(c.loop.server.http.ReadHeaderTimeout)
	}
}

// serve starts to answer the request at the start of data, and returns its length; 0 if it is
// incomplete.
func (c *conn) serve(data []byte) int {
	if c.x == nil {
		c.newExchange()
	}
	server := c.loop.server
	head, err := parseHead(data, &c.x.Request, server.maxHead)
	if err != nil {
		c.refuse(err)
		return len(data)
	}
	if head.length == 0 {
		return 0
	}
	if server.handler == nil || !c.forLoop(head) {
		c.lend(data, head)
		return len(data)
	}
	end := head.length + int(head.contentLength)
	if c.bodyLate = len(data) < end; c.bodyLate {
		return 0
	}
	c.x.Request.Body = data[head.length:end]
	c.state, c.until = deciding, time.Time{}
	switch taken, ok := c.begin(); {
	case !ok:
		c.close()
	case !taken:
		c.lend(data, head)
		return len(data)
	}
	return end
}

// forLoop reports whether a request may be served by a loop.
func (c *conn) forLoop(head head) bool {
	r := &c.x.Request
	connection, count := r.Header.Lookup("Connection")
	c.last = count == 1 && sameName(connection, "close")
	usual := count == 0 || c.last || count == 1 && sameName(connection, "keep-alive")
	return usual && !head.http10 && (r.Method == http.MethodPost || r.Method == http.MethodGet) &&
		head.contentLength >= 0 && head.contentLength <= maxLoopBody && !r.Header.Has("Expect")
}

// begin calls the handler; ok is false if it panicked.
func (c *conn) begin() (taken, ok bool) {
	defer func() { c.loop.rescue(recover()) }()
	c.x.Response.Reset()
	return c.loop.server.handler.ServeAsync(c.x), true
}

// newExchange prepares the connection for its first request.
func (c *conn) newExchange() {
	ctx, cancel := context.WithCancel(context.Background())
	c.cancel = cancel
	c.x = &Exchange{
		Request: Request{Context: ctx, RemoteAddr: c.socket.remote.String(), TLS: c.tlsState},
		Finish:  func(respond func()) { c.loop.post(task{conn: c, do: respond}) },
	}
}

// clientLeft tells the handler that nobody waits for its response.
func (c *conn) clientLeft() {
	c.cancel()
	if c.x.Pending != nil {
		c.x.Pending.Abandon()
	}
}

// answered sends the handler's answer.
func (c *conn) answered() {
	if c.state != deciding { // the handler panicked
		return
	}
	l, response := c.loop, &c.x.Response
	c.x.Pending = nil
	if cap(c.x.Request.Header) > maxKeptFields {
		c.x.Request.Header = nil
	}
	c.last = c.last || c.socket.hungUp || l.server.draining.Load() || response.Close
	response.Close = c.last
	l.output = response.AppendTo(l.output[:0], l.httpDate())
	c.served = true
	c.write(l.output)
	c.advance()
}

// write sends an answer, and continues once all of it is sent.
func (c *conn) write(out []byte) {
	_, err := c.stream.Write(out)
	switch {
	case err != nil:
		c.close()
	case len(c.socket.unsent) > 0:
		c.state, c.until = writing, c.loop.after(c.loop.server.http.WriteTimeout)
	default:
		c.sent()
	}
}

// flush sends more of the output that the client was too slow to receive.
func (c *conn) flush() {
	switch {
	case c.socket.flush() != nil:
		c.hangUp()
	case c.state == writing && len(c.socket.unsent) == 0:
		c.sent()
	}
}

// sent continues after the whole answer was sent.
func (c *conn) sent() {
	if c.last {
		c.close()
		return
	}
	c.state, c.until = reading, c.loop.after(c.loop.server.http.IdleTimeout)
	if in := c.in; len(in) > 0 {
		c.in = nil
		c.take(in)
	}
}

// refuse answers an invalid request like net/http, and closes the connection.
func (c *conn) refuse(reason error) {
	status := "400 Bad Request"
	if errors.Is(reason, errLargeHead) {
		status = "431 Request Header Fields Too Large"
	}
	_, _ = c.stream.Write([]byte("HTTP/1.1 " + status + // the connection closes anyway
		"\r\nContent-Type: text/plain; charset=utf-8\r\nConnection: close\r\n\r\n" + status + ": " + reason.Error() + "\n"))
	_ = closeTLSWrite(c.stream)
	_ = unix.Shutdown(c.socket.fd, unix.SHUT_WR)
	c.state, c.until = refused, c.loop.after(lingering)
}

// closeTLSWrite tells the client of a TLS connection that no more data will follow.
func closeTLSWrite(stream net.Conn) error {
	if secure, ok := stream.(*tls.Conn); ok {
		return secure.CloseWrite()
	}
	return nil
}

// late ends a state that has timed out.
func (c *conn) late() {
	if c.state != reading || !c.bodyLate {
		c.close()
		return
	}
	if head, err := parseHead(c.in, &c.x.Request, len(c.in)); err == nil {
		c.lend(c.in, head)
	}
}

// hangUp closes the connection, if necessary after the handler has answered.
func (c *conn) hangUp() {
	if c.state != deciding {
		c.close()
		return
	}
	c.socket.hungUp = true
	c.clientLeft()
}

func (c *conn) close() {
	if c.state == closed || c.state == lending {
		return
	}
	delete(c.loop.conns, int32(c.socket.fd))
	_ = c.stream.Close()
	c.ended()
}

// ended releases the connection's resources.
func (c *conn) ended() {
	c.state, c.in = closed, nil
	if c.x != nil {
		c.clientLeft()
	}
	c.loop.server.open.Done()
}
