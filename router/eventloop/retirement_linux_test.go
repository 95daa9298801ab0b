//go:build !nethttp

package eventloop

import (
	"bufio"
	"io"
	"net/http"
	"net/http/httptrace"
	"strings"
	"testing"
)

// serveWithoutLifetime starts a server that retires a connection as soon as it is busy.
func (tr transport) serveWithoutLifetime(t *testing.T, h http.Handler) *testServer {
	t.Helper()
	s := New(newHTTPServer(h), Config{MaxConns: 100, Secure: tr.secure})
	s.(*loopServer).retirer.lifetime = 0
	return tr.start(t, s, nil)
}

// TestRetireHTTP1 covers the responses of a loop and those of net/http.
func TestRetireHTTP1(t *testing.T) {
	eachTransport(t, func(t *testing.T, tr transport) {
		for _, path := range []string{"/async", "/lent"} {
			c := tr.serveWithoutLifetime(t, newEchoHandler()).dial(t)
			request := "GET " + path + " HTTP/1.1\r\nHost: a\r\n\r\n"
			responses := bufio.NewReader(c)
			expectResponse := func(what string, wantClose bool) {
				t.Helper()
				response, err := http.ReadResponse(responses, nil)
				if err == nil {
					_, err = io.Copy(io.Discard, response.Body)
				}
				if err != nil || response.Close != wantClose {
					t.Fatalf("%s, %s: got %+v and error %v, want Close to be %v", path, what, response, err, wantClose)
				}
			}
			for range busyRequests {
				send(t, c, request)
				expectResponse("new connection", false)
			}
			send(t, c, request+request)
			expectResponse("another request is buffered", false)
			expectResponse("last request", true)
			if rest := readUntilClosed(t, c); rest != "" {
				t.Errorf("%s: got %q after the last response, want nothing", path, rest)
			}
		}
	})
}

// TestHTTP2IsNotRetired matters for proxies, which cannot resend a request that crosses GOAWAY.
func TestHTTP2IsNotRetired(t *testing.T) {
	tr, _ := newTLSTransport(t, false)
	url := "https://" + tr.serveWithoutLifetime(t, newEchoHandler()).addr
	client := httpClient(tr.client, true)
	defer client.CloseIdleConnections()

	connections := make(map[string]bool)
	ctx := httptrace.WithClientTrace(t.Context(), &httptrace.ClientTrace{
		GotConn: func(info httptrace.GotConnInfo) { connections[info.Conn.LocalAddr().String()] = true },
	})
	for i := range 2 * busyRequests {
		request, err := http.NewRequestWithContext(ctx, http.MethodPost, url+"/async", strings.NewReader("body"))
		if err != nil {
			t.Fatal(err)
		}
		response, err := client.Do(request)
		if err != nil {
			t.Fatalf("request %d failed with %v, want a response", i, err)
		}
		response.Body.Close()
	}
	if len(connections) != 1 {
		t.Errorf("the client used %d connections, want 1", len(connections))
	}
}
