package eventloop

import (
	"context"
	"net/http"
	"time"
)

// ResponseClaim accounts for the memory of a large response until the response is written.
type ResponseClaim interface {
	// Context returns a context that ends if the memory is needed elsewhere. The server then aborts the response.
	Context() context.Context
	// Release is called when the response no longer uses the memory.
	Release()
}

// streamResetTimeout is how long an HTTP/2 connection may take to reset the stream of an aborted response. A connection
// whose client reads nothing cannot send the reset, and keeps the response's memory until it is closed.
const streamResetTimeout = time.Second

// WriteClaimed writes a part of a response through net/http, and then releases its claim. If the claim's context ends
// first, the write fails.
func WriteClaimed(w http.ResponseWriter, r *http.Request, body []byte, claim ResponseClaim) error {
	defer claim.Release()
	writeEnded, abortEnded := make(chan struct{}), make(chan struct{})
	stopWatching := context.AfterFunc(claim.Context(), func() {
		defer close(abortEnded)
		abortWrite(w, r, writeEnded)
	})
	_, err := w.Write(body)
	close(writeEnded)
	if !stopWatching() {
		<-abortEnded // Nothing may use w after the handler has returned.
	}
	return err
}

// abortWrite makes a blocked write fail. It closes an HTTP/2 connection only if it cannot spare the other requests.
func abortWrite(w http.ResponseWriter, r *http.Request, writeEnded <-chan struct{}) {
	_ = http.NewResponseController(w).SetWriteDeadline(time.Unix(0, 0)) // It fails only if the connection is closed.
	c := http2ConnOf(r)
	if c == nil {
		return
	}
	select {
	case <-writeEnded:
	case <-time.After(streamResetTimeout):
		_ = c.NetConn().Close() // The TLS layer would wait to send its alert.
	}
}
