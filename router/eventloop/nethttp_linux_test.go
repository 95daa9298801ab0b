//go:build !nethttp

package eventloop

import (
	"strings"
	"testing"
)

// TestOversizedHeadersWithoutLoops checks that a client can read the whole 431 response, which ends with the connection.
func TestOversizedHeadersWithoutLoops(t *testing.T) {
	eachTransport(t, func(t *testing.T, tr transport) {
		s := tr.start(t, NewWithoutLoops(newHTTPServer(newEchoHandler()), Config{MaxConns: 10, Secure: tr.secure}), nil)
		c := s.dial(t)
		send(t, c, "GET / HTTP/1.1\r\nHost: a\r\nA: "+strings.Repeat("b", 3*testMaxHeadBytes))
		if got := readUntilClosed(t, c); !strings.HasPrefix(got, "HTTP/1.1 431") {
			t.Errorf("the response is %q, want 431", got)
		}
	})
}
