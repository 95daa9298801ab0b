package eventloop

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"sync/atomic"
	"time"
)

// pingTimeout limits how long the responses of an ending connection wait for the client to acknowledge a PING.
const pingTimeout = time.Second

// http2Conn is a connection that has negotiated HTTP/2. It can insert advanceGoAway between the frames of net/http,
// whose own GOAWAY rejects every request that crosses it on the network.
type http2Conn struct {
	*tls.Conn
	setCork  func(isCorked bool) // It is socket.setCork, or does nothing if the connection has no socket.
	isEnding atomic.Bool
	pingAcks chan struct{}

	input  frameScanner // Only Read uses it.
	output frameScanner // Only Write uses it. net/http never calls Write concurrently.
}

// wrapIfHTTP2 returns c as an *http2Conn if it has negotiated HTTP/2, and nil otherwise.
func wrapIfHTTP2(c net.Conn) *http2Conn {
	secure, ok := c.(*tls.Conn)
	if !ok || secure.ConnectionState().NegotiatedProtocol != "h2" {
		return nil
	}
	return &http2Conn{
		Conn:     secure,
		setCork:  func(bool) {},
		pingAcks: make(chan struct{}, 1),
		input:    frameScanner{payloadBytesLeft: clientPrefaceBytes},
	}
}

// announceEnd makes advanceGoAway precede the next output. The client closes the connection after its last response.
func (c *http2Conn) announceEnd() { c.isEnding.Store(true) }

// Read implements net.Conn.
func (c *http2Conn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if c.input.scan(p[:n]) {
		select {
		case c.pingAcks <- struct{}{}:
		default:
		}
	}
	return n, err
}

// Write implements net.Conn.
func (c *http2Conn) Write(p []byte) (int, error) {
	// A second GOAWAY must not raise the last stream ID of the first one (RFC 9113, section 6.8).
	if c.isEnding.Load() && !c.output.hasGoAway && c.output.isBetweenFrames() {
		c.output.hasGoAway = true
		if err := c.sendGoAway(); err != nil {
			return 0, err
		}
	}
	n, err := c.Conn.Write(p)
	c.output.scan(p[:n])
	return n, err
}

// sendGoAway sends advanceGoAway at a moment when the client has no unsent requests. Node.js fails the requests that it
// has queued but not sent when GOAWAY arrives. It sends its queue after the first TLS record of each read, and responses
// in later records can make the application queue more. GOAWAY must therefore be the second record of a read.
func (c *http2Conn) sendGoAway() error {
	if err := c.waitUntilOutputIsRead(); err != nil {
		return err
	}
	c.setCork(true)
	defer c.setCork(false)
	if _, err := c.Conn.Write(ping); err != nil {
		return err
	}
	_, err := c.Conn.Write(advanceGoAway)
	return err
}

// waitUntilOutputIsRead waits until the client has read all earlier output, or until pingTimeout has passed.
func (c *http2Conn) waitUntilOutputIsRead() error {
	if _, err := c.Conn.Write(ping); err != nil {
		return err
	}
	select {
	case <-c.pingAcks:
	case <-time.After(pingTimeout):
	}
	return nil
}

// http2Listener accepts each connection that has negotiated HTTP/2 as an *http2Conn.
type http2Listener struct{ net.Listener }

// Accept implements net.Listener.
func (l http2Listener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if wrapped := wrapIfHTTP2(c); wrapped != nil {
		return wrapped, nil
	}
	return c, err
}

// http2ConnKey is the context key of a request's *http2Conn.
type http2ConnKey struct{}

// withHTTP2Conn is the ConnContext of a server that can get an *http2Conn.
func withHTTP2Conn(ctx context.Context, c net.Conn) context.Context {
	if wrapped, ok := c.(*http2Conn); ok {
		return context.WithValue(ctx, http2ConnKey{}, wrapped)
	}
	return ctx
}

// http2ConnOf returns the connection of an HTTP/2 request. It returns nil for other requests.
func http2ConnOf(r *http.Request) *http2Conn {
	c, _ := r.Context().Value(http2ConnKey{}).(*http2Conn)
	return c
}
