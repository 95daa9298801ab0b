//go:build !nethttp

package eventloop

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
)

// protocolHandler responds with the server that called it, the protocol and the TLS state.
type protocolHandler struct{ pathClasses }

func describeProtocol(how, proto string, state *tls.ConnectionState) []byte {
	certified := state != nil && len(state.VerifiedChains) > 0
	return fmt.Appendf(nil, "%s %s tls=%t certified=%t", how, proto, state != nil, certified)
}

func (protocolHandler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	_, _ = w.Write(describeProtocol("net/http", r.Proto, r.TLS))
}

func (protocolHandler) ServeAsync(x *Exchange) bool {
	if x.Request.Path != "/async" {
		return false
	}
	x.Finish(func() {
		x.Response.Status = http.StatusOK
		x.Response.Body = describeProtocol("loop", "HTTP/1.1", x.Request.TLS)
	})
	return true
}

// httpClient returns a client that uses only the given protocol.
func httpClient(config *tls.Config, http2 bool) *http.Client {
	var protocols http.Protocols
	protocols.SetHTTP1(!http2)
	protocols.SetHTTP2(http2)
	return &http.Client{Transport: &http.Transport{TLSClientConfig: config.Clone(), Protocols: &protocols}}
}

func get(client *http.Client, url string) (string, error) {
	response, err := client.Get(url)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	return string(body), err
}

// TestTLSStateOnEveryPath checks that a loop serves HTTP/1.1 over TLS, and that the handler sees the TLS state on
// every path.
func TestTLSStateOnEveryPath(t *testing.T) {
	tr, member := newTLSTransport(t, true)
	certified := tr.client.Clone()
	certified.Certificates = member
	s := tr.serve(t, newHTTPServer(protocolHandler{}), 100)
	for _, c := range []struct {
		client    *http.Client
		url, want string
	}{
		{httpClient(tr.client, false), "https://%s/async", "loop HTTP/1.1 tls=true certified=false"},
		{httpClient(tr.client, false), "https://%s/other", "net/http HTTP/1.1 tls=true certified=false"},
		{httpClient(certified, false), "https://%s/async", "loop HTTP/1.1 tls=true certified=true"},
		{httpClient(certified, false), "https://%s/other", "net/http HTTP/1.1 tls=true certified=true"},
		{httpClient(certified, true), "https://%s/async", "net/http HTTP/2.0 tls=true certified=true"},
		{httpClient(nil, false), "http://%s/async", "loop HTTP/1.1 tls=false certified=false"},
		{httpClient(nil, false), "http://%s/other", "net/http HTTP/1.1 tls=false certified=false"},
	} {
		for range 2 { // The second request reuses the connection.
			if got, err := get(c.client, fmt.Sprintf(c.url, s.addr)); got != c.want {
				t.Errorf("%s: got %q and error %v, want %q", c.url, got, err, c.want)
			}
		}
		c.client.CloseIdleConnections()
	}
}

func TestPlainHTTPOnTLSPort(t *testing.T) {
	tr, _ := newTLSTransport(t, false)
	tr.client = nil
	c := tr.serve(t, newHTTPServer(protocolHandler{}), 1).dial(t)
	send(t, c, "GET /async HTTP/1.1\r\nHost: a\r\n\r\n")
	if got, _ := io.ReadAll(c); !strings.Contains(string(got), "requires TLS") {
		t.Errorf("got %q, want a message that the port requires TLS", got)
	}
}

// recordingConn collects what TLS writes instead of sending it, once holding is set.
type recordingConn struct {
	net.Conn
	holding bool
	held    bytes.Buffer
}

func (c *recordingConn) Write(p []byte) (int, error) {
	if c.holding {
		return c.held.Write(p)
	}
	return c.Conn.Write(p)
}

// TestRecordBoundaries sends two requests in three TLS records, and splits the encrypted bytes at every position.
// The server must get as far as the first part allows, and continue with the second.
func TestRecordBoundaries(t *testing.T) {
	tr, _ := newTLSTransport(t, false)
	s := tr.serve(t, newHTTPServer(protocolHandler{}), 100)
	raw := &recordingConn{Conn: s.dial(t).tcp}
	secure := tls.Client(raw, tr.client)
	if err := secure.Handshake(); err != nil {
		t.Fatal(err)
	}
	raw.holding = true
	responses := bufio.NewReader(secure)
	expectResponse := func(split int) {
		response, err := http.ReadResponse(responses, nil)
		if err != nil || response.StatusCode != http.StatusOK {
			t.Fatalf("split after %d bytes: got %v and error %v, want status 200", split, response, err)
		}
		_, _ = io.Copy(io.Discard, response.Body)
	}
	for split := 0; ; split++ {
		raw.held.Reset()
		send(t, secure, "GET /async HTTP/1.1\r\nHost: a\r\n\r\n")
		first := raw.held.Len()
		send(t, secure, "GET /async HTTP/1.1\r\n", "Host: a\r\n\r\n")
		encrypted := raw.held.String()
		if first+split == len(encrypted) {
			return
		}
		send(t, raw.Conn, encrypted[:first+split])
		expectResponse(split) // The server has now read the incomplete record too.
		send(t, raw.Conn, encrypted[first+split:])
		expectResponse(split)
	}
}

// TestCorruptRecord checks that a connection ends at invalid input, and that its slot is free again.
func TestCorruptRecord(t *testing.T) {
	tr, _ := newTLSTransport(t, false)
	s := tr.serve(t, newHTTPServer(protocolHandler{}), 1)
	c := s.dial(t)
	send(t, c, "GET /async HTTP/1.1\r\n")
	send(t, c.tcp, "\x17\x03\x03\x00\x20"+strings.Repeat("x", 0x20))
	if got, err := io.ReadAll(c); len(got) > 0 || err == nil {
		t.Errorf("got %q and error %v, want no response and a TLS alert", got, err)
	}
	if _, err := get(httpClient(tr.client, false), "https://"+s.addr+"/async"); err != nil {
		t.Errorf("the next client failed: %v", err)
	}
}

// TestHTTP2Shutdown checks that a shutdown waits for an HTTP/2 request, and then closes its connection.
func TestHTTP2Shutdown(t *testing.T) {
	tr, _ := newTLSTransport(t, false)
	e := newEchoHandler()
	s := tr.serve(t, newHTTPServer(e), 100)
	result := make(chan error, 1)
	go func() {
		_, err := get(httpClient(tr.client, true), "https://"+s.addr+"/wait")
		result <- err
	}()
	<-e.started
	ended := make(chan error, 1)
	go func() { ended <- s.Shutdown(t.Context()) }()
	if err := <-s.serveErr; !errors.Is(err, http.ErrServerClosed) {
		t.Errorf("Serve ended with %v, want ErrServerClosed", err)
	}
	if len(ended) != 0 {
		t.Error("the shutdown did not wait for the request")
	}
	close(e.release)
	if err := errors.Join(<-result, <-ended); err != nil {
		t.Errorf("want the request and the shutdown to succeed, got %v", err)
	}
}

// TestHTTP2ConnectionLimit checks that an HTTP/2 connection frees its slot when it closes.
func TestHTTP2ConnectionLimit(t *testing.T) {
	tr, _ := newTLSTransport(t, false)
	s := tr.serve(t, newHTTPServer(protocolHandler{}), 1)
	for i := range 3 {
		client := httpClient(tr.client, true)
		if _, err := get(client, "https://"+s.addr+"/async"); err != nil {
			t.Fatalf("client %d failed with %v, want a response", i, err)
		}
		client.CloseIdleConnections()
	}
}
