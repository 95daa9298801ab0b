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

// These constants limit the memory that a connection uses for input.
const (
	// maxLoopBodyBytes fits a batch of 256 short reservations. Larger bodies are left to net/http, so that
	// decoding them does not delay the other connections of a loop. The framing of a chunked body counts
	// toward the limit, so that a head and a body always fit in maxInputBytes.
	maxLoopBodyBytes = 24 << 10
	// maxInputBytes is the largest read from a connection. It also limits the pipelined requests that are buffered.
	maxInputBytes = 48 << 10
	// maxReusedHeaderFields is the largest number of header fields whose memory is reused for the next request.
	maxReusedHeaderFields = 64
)

// maxReusedOutputBytes is the largest output buffer that a loop keeps. No claim covers that buffer.
const maxReusedOutputBytes = 1 << 20

// maxReadsPerTurn keeps one client from occupying a loop. Each read returns only one TLS record, however small.
const maxReadsPerTurn = 8

const (
	// bodyWaitTimeout is how long a loop waits for the rest of a body before it lends the connection to net/http,
	// whose handler can report what is missing.
	bodyWaitTimeout = time.Second
	// lingerTimeout is how long a client may take to read the last response of a connection, as in net/http.
	lingerTimeout = 500 * time.Millisecond
)

// connState is the event for which a connection is waiting.
type connState uint8

const (
	stateReading              connState = iota // Waiting for a request, or the rest of one.
	stateQueued                                // Waiting in the backlog, with the request in input.
	stateHandling                              // Waiting for the handler's response.
	stateWriting                               // Waiting for the client to receive the response.
	stateLentToNetHTTP                         // Waiting for net/http to return the connection.
	stateLingeringBeforeClose                  // Waiting for the client to read the last response.
	stateClosed
)

// conn is a client connection. Only its loop may use it. Requests are served one at a time, and input beyond
// maxInputBytes stays in the kernel.
type conn struct {
	loop *loop
	// stream carries the HTTP messages. It is the socket, or the TLS connection on top of the socket.
	stream             net.Conn
	socket             *socket
	tlsState           *tls.ConnectionState // It is nil without TLS.
	state              connState
	usage              connUsage
	deadline           time.Time // When the current state times out. It is zero if there is no timeout.
	hasServed          bool      // At least one request was served.
	closeAfterResponse bool      // The connection closes after the current response.
	awaitingBody       bool      // input has a complete head and an incomplete body.
	isAdmitted         bool      // The request in input has passed the backlog.
	readAndServeQueued bool      // readAndServeLater has queued a task.

	input          []byte             // Unprocessed input, such as the start of a request.
	readAheadInput []byte             // Input that readAhead left in the loop's buffer.
	exchange       *Exchange          // It is nil before the first request.
	cancel         context.CancelFunc // It cancels the context of the exchange.
	unsentClaim    ResponseClaim      // The claim of the response that is being written, or nil.
}

// onOpen starts to serve a new connection.
func (c *conn) onOpen() { c.registerWithPoller(c.loop.server.http.ReadHeaderTimeout) }

// registerWithPoller registers the connection for events, edge-triggered. The kernel reports the first event as soon as
// the connection is writable, so the loop also finds input that TLS has already buffered.
func (c *conn) registerWithPoller(timeout time.Duration) {
	c.state, c.deadline = stateReading, c.loop.deadlineAfter(timeout)
	fd := c.socket.fd
	c.loop.conns[int32(fd)] = c
	event := unix.EpollEvent{Events: unix.EPOLLIN | unix.EPOLLOUT | unix.EPOLLRDHUP | unix.EPOLLET, Fd: int32(fd)}
	if err := unix.EpollCtl(c.loop.poller.fd, unix.EPOLL_CTL_ADD, fd, &event); err != nil {
		c.close()
	}
}

// onEvent records the readiness flags of an epoll event, and sends buffered output if the socket is writable.
func (c *conn) onEvent(events uint32) {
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

// readAhead reads the start of a new request into free, for the next call of readAndServe. It returns the part of free
// that it has not used.
func (c *conn) readAhead(free []byte) []byte {
	if c.state != stateReading || len(c.input) > 0 || len(c.socket.unsent) > 0 || len(free) < maxInputBytes {
		return free
	}
	n, _ := c.stream.Read(free[:maxInputBytes]) // The next read reports any error again.
	c.readAheadInput = free[:n]
	return free[n:]
}

// readAndServe reads and starts to serve requests until it would block. It does not read while output is pending,
// because TLS replies to some records by itself, and those replies must not pile up.
func (c *conn) readAndServe() {
	if ahead := c.readAheadInput; len(ahead) > 0 {
		c.readAheadInput = nil
		c.consumeFromLoopBuffer(ahead)
	}
	for reads := 0; c.state == stateReading && len(c.socket.unsent) == 0; reads++ {
		if reads == maxReadsPerTurn {
			c.readAndServeLater()
			break
		}
		if !c.readAndConsumeOnce() {
			break
		}
	}
	switch {
	case c.state == stateHandling && c.socket.hungUp: // A half-closed connection counts as a disconnect.
		c.abandonRequest()
	case c.state == stateQueued && c.socket.hungUp:
		c.close()
	case c.state == stateLingeringBeforeClose && c.socket.hungUp:
		c.close()
	}
}

// readAndServeLater calls readAndServe after the loop has served its other connections. It needs a task, because
// input that TLS has buffered causes no event.
func (c *conn) readAndServeLater() {
	if c.readAndServeQueued {
		return
	}
	c.readAndServeQueued = true
	c.loop.post(task{do: func() {
		c.readAndServeQueued = false
		c.readAndServe()
	}})
}

// readAndConsumeOnce reads once from the connection and processes the input. It returns false if no input is available.
func (c *conn) readAndConsumeOnce() bool {
	buf := c.loop.sharedReadBuffer[:maxInputBytes]
	buffered := copy(buf, c.input)
	n, err := c.stream.Read(buf[buffered:])
	switch {
	case n > 0: // The next read reports any error again.
		c.consumeFromLoopBuffer(buf[:buffered+n])
	case errors.Is(err, errWouldBlock):
		return false
	default:
		c.onTimeout() // No more input will arrive, so do not wait for the timeout.
	}
	return true
}

// consumeFromLoopBuffer is consume for data in the loop's shared buffer. It copies the unprocessed rest.
func (c *conn) consumeFromLoopBuffer(data []byte) {
	c.consume(data)
	c.input = append([]byte(nil), c.input...)
}

// consume starts to serve the next request if data contains all of it, and keeps the rest in c.input. It skips a
// leading empty line, which old clients send after a body.
func (c *conn) consume(data []byte) {
	data = bytes.TrimPrefix(data, []byte("\r\n"))
	if len(data) == 0 {
		c.input = nil
		return
	}
	hadInput, wasAwaitingBody := len(c.input) > 0, c.awaitingBody
	c.input = data[c.startRequest(data):]
	switch {
	case c.state != stateReading:
	case c.awaitingBody && !wasAwaitingBody:
		c.deadline = c.loop.deadlineAfter(bodyWaitTimeout)
	case !c.awaitingBody && !hadInput:
		c.deadline = c.loop.deadlineAfter(c.loop.server.http.ReadHeaderTimeout)
	}
}

// startRequest starts to serve the request at the start of data, and returns the number of bytes consumed. It returns 0
// if the request is incomplete or was queued.
func (c *conn) startRequest(data []byte) int {
	if c.exchange == nil {
		c.initExchange()
	}
	server := c.loop.server
	head, err := parseHead(data, &c.exchange.Request, server.maxHeadBytes)
	if err != nil {
		c.rejectMalformed(err)
		return len(data)
	}
	if head.length == 0 || !c.admitOrQueue(head) {
		return 0
	}
	if server.handler == nil || !c.canServeOnLoop(head) {
		c.lendToNetHTTP(data, head)
		return len(data)
	}
	body, encodedLength, status := c.loop.extractBody(data[head.length:], head)
	c.awaitingBody = status == bodyIncomplete
	switch status {
	case bodyIncomplete:
		return 0
	case bodyNeedsNetHTTP:
		c.lendToNetHTTP(data, head)
		return len(data)
	}
	if head.contentLength < 0 {
		c.loop.backlog.countChunkedBody(body)
	}
	c.exchange.Request.Body = body
	c.isAdmitted = false
	c.state, c.deadline = stateHandling, time.Time{}
	switch accepted, ok := c.callHandler(); {
	case !ok:
		c.close()
	case !accepted:
		c.lendToNetHTTP(data, head)
		return len(data)
	}
	return head.length + encodedLength
}

// admitOrQueue reports whether a request may start now. Otherwise, it adds the request to the loop's backlog.
func (c *conn) admitOrQueue(head requestHead) bool {
	l, r := c.loop, &c.exchange.Request
	if c.isAdmitted || l.server.handler == nil {
		return true
	}
	weight := weightOf(head.contentLength)
	if !l.backlog.tryStartNow(weight) {
		if class := l.server.handler.Class(r.Method, r.Path); !class.IsUrgent() {
			c.state, c.deadline = stateQueued, time.Time{}
			l.backlog.add(class, &queuedRequest{receivedAt: l.now, weight: weight, start: c.startQueuedRequest})
			return false
		}
	}
	c.isAdmitted, r.Delay = true, Delay{}
	return true
}

// startQueuedRequest continues with a request that has left the backlog, unless its connection was closed.
func (c *conn) startQueuedRequest(delay Delay) {
	if c.state != stateQueued {
		return
	}
	c.state = stateReading
	c.isAdmitted, c.exchange.Request.Delay = true, delay
	c.consume(c.input)
	if len(c.input) == 0 {
		c.input = nil // An idle connection must not keep the buffer.
	}
	c.readAndServe()
}

// extractBody returns the body at the start of b, and the number of bytes that it takes in b. A chunked body is valid
// only until the next call.
func (l *loop) extractBody(b []byte, head requestHead) (body []byte, n int, status bodyStatus) {
	switch {
	case head.contentLength < 0:
		return decodeChunks(l.chunkedBody[:], b)
	case head.contentLength > maxLoopBodyBytes:
		return nil, 0, bodyNeedsNetHTTP
	case head.contentLength > int64(len(b)):
		return nil, 0, bodyIncomplete
	}
	return b[:head.contentLength], int(head.contentLength), bodyComplete
}

// canServeOnLoop reports whether a request's head is simple enough for a loop. It also records whether the client
// asked to close the connection.
func (c *conn) canServeOnLoop(head requestHead) bool {
	r := &c.exchange.Request
	connection, count := r.Header.Lookup("Connection")
	c.closeAfterResponse = count == 1 && equalFoldASCII(connection, "close")
	simpleConnection := count == 0 || c.closeAfterResponse || count == 1 && equalFoldASCII(connection, "keep-alive")
	simpleFraming := head.contentLength >= 0 || r.Method == http.MethodPost && !r.Header.Has("Trailer")
	return simpleConnection && !head.http10 && (r.Method == http.MethodPost || r.Method == http.MethodGet) &&
		simpleFraming && !r.Header.Has("Expect")
}

// callHandler passes the request to ServeAsync. accepted is the handler's result, and ok is false if the handler
// panicked.
func (c *conn) callHandler() (accepted, ok bool) {
	defer func() { c.loop.logPanic(recover()) }()
	c.exchange.Response.Reset()
	return c.loop.server.handler.ServeAsync(c.exchange), true
}

// initExchange prepares the connection for its first request.
func (c *conn) initExchange() {
	c.exchange = &Exchange{
		Request: Request{RemoteAddr: c.socket.remote.String(), TLS: c.tlsState},
		Finish:  func(respond func()) { c.loop.post(task{conn: c, do: respond}) },
	}
	c.renewContext()
}

// renewContext gives the connection's next requests a new context. No request may be in progress.
func (c *conn) renewContext() {
	//nolint:fatcontext // The new context does not derive from the old one.
	c.exchange.Request.Context, c.cancel = context.WithCancel(context.Background())
}

// abandonRequest notifies the handler that the client no longer waits for the response.
func (c *conn) abandonRequest() {
	c.cancel()
	if c.exchange.Pending != nil {
		c.exchange.Pending.Abandon()
	}
}

// sendResponse writes the handler's response, and continues with the next request.
func (c *conn) sendResponse() {
	if c.state != stateHandling { // The handler panicked, which closed the connection.
		c.releaseClaims()
		return
	}
	l, response := c.loop, &c.exchange.Response
	c.exchange.Pending = nil
	if cap(c.exchange.Request.Header) > maxReusedHeaderFields {
		c.exchange.Request.Header = nil
	}
	c.closeAfterResponse = c.closeAfterResponse || c.socket.hungUp || l.server.shuttingDown.Load() || response.Close
	if !c.closeAfterResponse && len(c.input) == 0 { // A pipelined request would get no response.
		c.closeAfterResponse = l.server.countRequest(&c.usage, l.now)
	}
	response.Close = c.closeAfterResponse
	if l.server.keepAlive != "" {
		response.AddHeader(keepAliveHeader, l.server.keepAlive)
	}
	l.output = response.AppendTo(l.output[:0], l.httpDate())
	if response.dropsMemory {
		c.renewContext() // A context keeps memory once another has been derived from it.
	}
	c.unsentClaim = response.Claim
	response.Reset() // An idle connection must not keep a large body.
	c.hasServed = true
	c.write(l.output)
	if cap(l.output) > maxReusedOutputBytes {
		l.output = nil
	}
	c.readAndServe()
}

// write sends a response. If the kernel does not accept all of it, the connection waits until it is writable.
func (c *conn) write(out []byte) {
	_, err := c.stream.Write(out)
	switch {
	case err != nil:
		c.close()
	case len(c.socket.unsent) > 0:
		c.state, c.deadline = stateWriting, c.loop.deadlineAfter(c.loop.server.http.WriteTimeout)
		c.closeIfClaimIsRevoked()
	default:
		c.onResponseSent()
	}
}

// closeIfClaimIsRevoked arranges for the connection to close if it loses the claim of its unsent response.
func (c *conn) closeIfClaimIsRevoked() {
	claim := c.unsentClaim
	if claim == nil {
		return
	}
	context.AfterFunc(claim.Context(), func() {
		c.loop.post(task{do: func() {
			if c.unsentClaim == claim {
				c.close()
			}
		}})
	})
}

// releaseClaims releases the claim of the response, whether or not the connection has begun to write it. No handler may
// be running.
func (c *conn) releaseClaims() {
	if c.unsentClaim != nil {
		c.unsentClaim.Release()
		c.unsentClaim = nil
	}
	if response := &c.exchange.Response; response.Claim != nil {
		response.Claim.Release()
		response.Claim = nil
	}
}

// flush sends more of the output that the client was too slow to receive.
func (c *conn) flush() {
	switch {
	case c.socket.flush() != nil:
		c.closeOrAbandonRequest()
	case c.state == stateWriting && len(c.socket.unsent) == 0:
		c.onResponseSent()
	}
}

// onResponseSent closes the connection or starts on the next request, after a response was sent completely.
func (c *conn) onResponseSent() {
	c.releaseClaims()
	server := c.loop.server
	if c.closeAfterResponse {
		if c.usage.isRetired || server.drain.hasStarted() {
			c.linger()
		} else {
			c.close()
		}
		return
	}
	if len(c.input) == 0 && server.shuttingDown.Load() { // The client was still receiving when the drain ended.
		c.linger()
		return
	}
	server.drain.extendGrace()
	c.state, c.deadline = stateReading, c.loop.deadlineAfter(server.http.IdleTimeout)
	if in := c.input; len(in) > 0 {
		c.input = nil
		c.consume(in)
	}
}

// rejectMalformed responds to a malformed request as net/http does, and closes the connection for writing.
func (c *conn) rejectMalformed(reason error) {
	status := "400 Bad Request"
	if errors.Is(reason, errHeadTooLarge) {
		status = "431 Request Header Fields Too Large"
	}
	_, _ = c.stream.Write([]byte("HTTP/1.1 " + status + // An error does not matter, because the connection closes.
		"\r\nContent-Type: text/plain; charset=utf-8\r\nConnection: close\r\n\r\n" + status + ": " + reason.Error() + "\n"))
	c.linger()
}

// linger closes the connection for writing, and waits for the client to close its side. Closing a socket with unread
// input resets the connection, which can destroy a response that the client has not read yet.
func (c *conn) linger() {
	_ = closeTLSWrite(c.stream)
	_ = unix.Shutdown(c.socket.fd, unix.SHUT_WR)
	c.state, c.deadline = stateLingeringBeforeClose, c.loop.deadlineAfter(lingerTimeout)
}

// closeTLSWrite sends close_notify on a TLS connection. It does nothing for a connection without TLS.
func closeTLSWrite(stream net.Conn) error {
	if secure, ok := stream.(*tls.Conn); ok {
		return secure.CloseWrite()
	}
	return nil
}

// onTimeout closes a connection whose state has timed out. A request with an incomplete body goes to net/http
// instead.
func (c *conn) onTimeout() {
	if c.state != stateReading || !c.awaitingBody {
		c.close()
		return
	}
	if head, err := parseHead(c.input, &c.exchange.Request, len(c.input)); err == nil {
		c.lendToNetHTTP(c.input, head)
	}
}

// closeOrAbandonRequest closes the connection. If a request is in progress, it abandons the request, and the connection
// closes once the handler has responded.
func (c *conn) closeOrAbandonRequest() {
	if c.state != stateHandling {
		c.close()
		return
	}
	c.socket.hungUp = true
	c.abandonRequest()
}

func (c *conn) close() {
	if c.state == stateClosed || c.state == stateLentToNetHTTP {
		return
	}
	delete(c.loop.conns, int32(c.socket.fd))
	_ = c.stream.Close()
	c.onClosed()
}

// onClosed releases the resources of a connection whose socket is closed.
func (c *conn) onClosed() {
	c.state, c.input = stateClosed, nil
	if c.exchange != nil {
		c.abandonRequest()
		c.releaseClaims()
	}
	c.loop.server.openConns.Done()
}
