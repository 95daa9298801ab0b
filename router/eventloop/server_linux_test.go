//go:build !nethttp

package eventloop

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"
)

// echo echoes requests. Those below /async can be served without blocking.
type echo struct {
	gone   chan struct{} // gets an element when the client of /wait or /async/wait leaves
	begun  chan struct{} // gets one when such a request begins
	onward chan struct{} // ends such a request
}

func newEcho() *echo {
	return &echo{gone: make(chan struct{}, 1), begun: make(chan struct{}, 1), onward: make(chan struct{})}
}

func (e *echo) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	finished := make(chan func(), 1)
	x := &Exchange{Finish: func(respond func()) { finished <- respond }}
	x.Request.CopyFrom(r)
	body, err := io.ReadAll(r.Body)
	x.Request.Body = body
	e.serve(x, w.Header().Add, err)
	(<-finished)()
	if x.Response.Close {
		w.Header().Set("Connection", "close")
	}
	w.WriteHeader(x.Response.Status)
	_, _ = w.Write(x.Response.Body)
}

func (e *echo) ServeAsync(x *Exchange) bool {
	if !strings.HasPrefix(x.Request.Path, "/async") {
		return false
	}
	e.serve(x, x.Response.AddHeader, nil)
	return true
}

func (e *echo) serve(x *Exchange, addHeader func(name, value string), bodyErr error) {
	r, finish := &x.Request, x.Finish
	text := fmt.Sprintf("%s %s %s %d %.100q %v", r.Method, r.Path, r.Header.Get("A"), len(r.Body), r.Body, bodyErr)
	answer := func() {
		addHeader("Content-Type", "text/plain")
		addHeader("X-Two", "a")
		addHeader("X-Two", "b\r\nc")
		if strings.HasSuffix(r.Path, "/panic") {
			panic("on purpose")
		}
		x.Response.Close = strings.HasSuffix(r.Path, "/close")
		x.Response.Status = http.StatusAccepted
		x.Response.Body = append(x.Response.Body, text...)
	}
	switch {
	case strings.HasSuffix(r.Path, "/wait"):
		e.begun <- struct{}{}
		go func() {
			select {
			case <-r.Context.Done():
				e.gone <- struct{}{}
			case <-e.onward:
			}
			finish(answer)
		}()
	case strings.HasSuffix(r.Path, "/now"):
		finish(answer)
	default:
		go finish(answer)
	}
}

func limits(h http.Handler) *http.Server {
	return &http.Server{
		Handler: h, ReadHeaderTimeout: 5 * time.Second, ReadTimeout: 10 * time.Second, WriteTimeout: 10 * time.Second,
		IdleTimeout: 10 * time.Second, MaxHeaderBytes: testHead, ErrorLog: log.New(io.Discard, "", 0),
	}
}

// send writes pieces one after the other.
func send(t testing.TB, c net.Conn, pieces ...string) {
	t.Helper()
	for _, piece := range pieces {
		if _, err := io.WriteString(c, piece); err != nil {
			t.Error(err)
		}
	}
}

// rest reads until the server closes the connection.
func rest(t *testing.T, c net.Conn) string {
	t.Helper()
	_ = c.SetReadDeadline(time.Now().Add(30 * time.Second))
	b, err := io.ReadAll(c)
	if err != nil {
		t.Errorf("after %q: %v", b, err)
	}
	return string(b)
}

var date = regexp.MustCompile(`Date: .*\r\n`)

// closeField matches the only header field that the two servers write at different positions.
var closeField = regexp.MustCompile(`(Connection: close\r\n)((?:.+\r\n)*)`)

// TestSameAsNetHTTP sends the same bytes to this server and to net/http, and expects the same
// answers. The last request of each row closes the connection.
func TestSameAsNetHTTP(t *testing.T) { eachTransport(t, testSameAsNetHTTP) }

func testSameAsNetHTTP(t *testing.T, tr transport) {
	const (
		host = " HTTP/1.1\r\nHost: a\r\n"
		last = "GET /async/close" + host + "\r\n"
		slow = "GET /slow" + host + "Connection: close\r\n\r\n"
	)
	large := strings.Repeat("x", maxLoopBody+1)
	ours, theirs := tr.serve(t, limits(newEcho()), 100), tr.serveNetHTTP(t, limits(newEcho()))
	for name, pieces := range map[string][]string{
		"one":               {last},
		"bytes":             strings.SplitAfter("POST /async"+host+"Content-Length: 2\r\nA: b\r\n\r\nxy"+last, ""),
		"head, then body":   {"POST /async" + host + "Content-Length: 2\r\n\r\n", "xy", last},
		"pipelined":         {"GET /async/1" + host + "\r\nGET /2" + host + "\r\nGET /async/3" + host + "\r\nPOST /4" + host + "Content-Length: 2\r\n\r\nab" + last},
		"pipelined at once": {strings.Repeat("GET /async/now"+host+"\r\n", 300) + last},
		"to and fro":        {"GET /a" + host + "\r\n", "GET /async" + host + "\r\n", "GET /b" + host + "\r\n", last},
		"HEAD":              {"HEAD /async" + host + "\r\n" + last},
		"PUT, DELETE":       {"PUT /async" + host + "Content-Length: 1\r\n\r\nxDELETE /async" + host + "\r\n" + slow},
		"HTTP/1.0":          {"GET /async HTTP/1.0\r\n\r\n"},
		"HTTP/1.0 again":    {"GET /async HTTP/1.0\r\nConnection: keep-alive\r\n\r\nGET /async HTTP/1.0\r\n\r\n"},
		"close":             {"GET /async" + host + "Connection: Close\r\n\r\n" + "ignored"},
		"close, slow":       {slow},
		"large":             {"POST /async" + host + "Content-Length: " + fmt.Sprint(len(large)) + "\r\n\r\n" + large + last},
		"large, slow":       {"POST /b" + host + "Content-Length: " + fmt.Sprint(len(large)) + "\r\n\r\n", large[:10], large[10:], last},
		"chunked":           {"POST /async" + host + "Transfer-Encoding: chunked\r\n\r\n2\r\nab\r\n", "10;x=y\r\n0123456789abcdef\r\n0\r\nA: b\r\n\r\nGET /b" + host + "\r\n", last},
		"expect":            {"POST /async" + host + "Expect: 100-continue\r\nContent-Length: 2\r\n\r\n", "ab", last},
		"expect else":       {"POST /async" + host + "Expect: money\r\n\r\n"},
		"ends early":        {"POST /b" + host + "Content-Length: 9\r\nConnection: close\r\n\r\n"},
		"URLs":              {"GET http://b:80/async HTTP/1.1\r\nHost: a\r\n\r\nGET HTTPS://b?c HTTP/1.1\r\nHost: a\r\n\r\n" + last},
		"empty lines":       {"POST /async" + host + "Content-Length: 2\r\n\r\nab\r\n", "POST /b" + host + "Content-Length: 2\r\n\r\nab\r\n" + last},
		"options":           {"OPTIONS *" + host + "\r\n" + last},
	} {
		t.Run(name, func(t *testing.T) {
			var got [2]string
			for i, server := range []*serving{ours, theirs} {
				c := server.dial(t)
				send(t, c, pieces...)
				if name == "ends early" {
					c.closeWrite()
				}
				got[i] = closeField.ReplaceAllString(date.ReplaceAllString(rest(t, c), ""), "$2$1")
			}
			if got[0] != got[1] {
				t.Errorf("got\n%.1000s\nnet/http answers\n%.1000s\n%d and %d answers", got[0], got[1],
					strings.Count(got[0], "HTTP/1.1 "), strings.Count(got[1], "HTTP/1.1 "))
			}
		})
	}
}

// TestRefused: invalid requests are answered with 400 or 431, and nothing after them is answered.
func TestRefused(t *testing.T) { eachTransport(t, testRefused) }

func testRefused(t *testing.T, tr transport) {
	s := tr.serve(t, limits(newEcho()), 100)
	for request, status := range map[string]string{
		"GET / HTTP/1.1\n\n": "400",
		"POST /async HTTP/1.1\r\nHost: a\r\nContent-Length: 4\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\nGET / HTTP/1.1\r\nHost: a\r\n\r\n": "400",
		"GET / HTTP/1.1\r\nHost: a\r\nA: " + strings.Repeat("b", 2*testHead):                                                                   "431",
	} {
		c := s.dial(t)
		send(t, c, request)
		if got := rest(t, c); !strings.HasPrefix(got, "HTTP/1.1 "+status) || strings.Count(got, "HTTP/1.1 ") != 1 || !strings.Contains(got, "Connection: close") || !strings.HasSuffix(got, "\n") {
			t.Errorf("%.100q: %q", request, got)
		}
	}
}

// TestClientLeaves: a handler learns at once that its client has left, on a loop and with net/http,
// even if the client has sent another request before.
func TestClientLeaves(t *testing.T) { eachTransport(t, testClientLeaves) }

func testClientLeaves(t *testing.T, tr transport) {
	e := newEcho()
	s := tr.serve(t, limits(e), 100)
	for _, request := range []string{
		"GET /async/wait HTTP/1.1\r\nHost: a\r\n\r\n",
		"GET /wait HTTP/1.1\r\nHost: a\r\n\r\n",
		"GET /async/wait HTTP/1.1\r\nHost: a\r\n\r\nGET /async/wait HTTP/1.1\r\nHost: a\r\n\r\n",
	} {
		c := s.dial(t)
		send(t, c, request)
		<-e.begun
		_ = c.Close()
		<-e.gone
	}
	if err := s.Shutdown(t.Context()); err != nil || len(e.begun) != 0 {
		t.Errorf("%v; a request of somebody who had left was served: %d", err, len(e.begun))
	}
}

// abandonable is a handler whose requests end only when they are abandoned.
type abandonable struct {
	http.Handler
	begun chan struct{}
	once  sync.Once
	x     *Exchange
}

func (h *abandonable) ServeAsync(x *Exchange) bool {
	h.x, x.Pending = x, h
	close(h.begun)
	return true
}

func (h *abandonable) Abandon() {
	h.once.Do(func() { h.x.Finish(func() { h.x.Response.Status = http.StatusGatewayTimeout }) })
}

// TestAbandon checks that the pending operation of a client that has left is abandoned. Otherwise, the shutdown would
// wait for it forever.
func TestAbandon(t *testing.T) {
	eachTransport(t, func(t *testing.T, tr transport) {
		h := &abandonable{begun: make(chan struct{})}
		s := tr.serve(t, limits(h), 1)
		c := s.dial(t)
		send(t, c, "GET / HTTP/1.1\r\nHost: a\r\n\r\n")
		<-h.begun
		_ = c.Close()
		if err := s.Shutdown(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

// TestPanic: a panic closes only its connection.
func TestPanic(t *testing.T) { eachTransport(t, testPanic) }

func testPanic(t *testing.T, tr transport) {
	var text bytes.Buffer
	server := limits(newEcho())
	server.ErrorLog = log.New(&text, "", 0)
	s := tr.serve(t, server, 100)
	c := s.dial(t)
	send(t, c, "GET /async/panic HTTP/1.1\r\nHost: a\r\n\r\n")
	if got := rest(t, c); got != "" {
		t.Errorf("got %q", got)
	}
	c = s.dial(t)
	send(t, c, "GET /async/close HTTP/1.1\r\nHost: a\r\n\r\n")
	if got := rest(t, c); !strings.HasPrefix(got, "HTTP/1.1 202") {
		t.Errorf("got %q", got)
	}
	if err := s.Shutdown(t.Context()); err != nil || !strings.Contains(text.String(), "on purpose") {
		t.Errorf("%v, log %q", err, text.String())
	}
}

// TestShutdown: requests in flight are completed, on loops and by net/http, and idle connections
// are closed.
func TestShutdown(t *testing.T) { eachTransport(t, testShutdown) }

func testShutdown(t *testing.T, tr transport) {
	e := newEcho()
	s := tr.serve(t, limits(e), 100)
	idle := s.dial(t)
	send(t, idle, "GET /async HTTP/1.1\r\nHost: a\r\n\r\n")
	answer := bufio.NewReader(idle)
	if r, err := http.ReadResponse(answer, nil); err != nil || r.StatusCode != http.StatusAccepted {
		t.Fatal(r, err)
	}
	var busy []net.Conn
	for _, path := range []string{"/async/wait", "/wait"} {
		c := s.dial(t)
		send(t, c, "GET "+path+" HTTP/1.1\r\nHost: a\r\n\r\n")
		<-e.begun
		busy = append(busy, c)
	}
	ended := make(chan error, 1)
	go func() { ended <- s.Shutdown(t.Context()) }()
	if err := <-s.ended; !errors.Is(err, http.ErrServerClosed) {
		t.Errorf("Serve ended with %v", err)
	}
	_, _ = io.Copy(io.Discard, answer) // until the idle connection is closed
	if len(ended) != 0 {
		t.Error("the shutdown did not wait")
	}
	close(e.onward)
	for _, c := range busy {
		if got := rest(t, c); !strings.HasPrefix(got, "HTTP/1.1 202") || !strings.Contains(got, "Connection: close") {
			t.Errorf("got %q", got)
		}
	}
	if err := <-ended; err != nil {
		t.Error(err)
	}
	if c, err := net.Dial("tcp", s.addr); err == nil {
		_ = c.Close()
		t.Error("it still listens")
	}
}

// TestShutdownThatTakesTooLong: Close then cuts off the rest, and cancels the requests.
func TestShutdownThatTakesTooLong(t *testing.T) { eachTransport(t, testShutdownThatTakesTooLong) }

func testShutdownThatTakesTooLong(t *testing.T, tr transport) {
	e := newEcho()
	s := tr.serve(t, limits(e), 100)
	for _, path := range []string{"/async/wait", "/wait"} {
		send(t, s.dial(t), "GET "+path+" HTTP/1.1\r\nHost: a\r\n\r\n")
		<-e.begun
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := s.Shutdown(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
	if err := s.Close(); err != nil {
		t.Error(err)
	}
	<-e.gone
	<-e.gone
}

// TestTimeouts: clients that send nothing or half a head are disconnected; a request with half a
// body goes to net/http.
func TestTimeouts(t *testing.T) { eachTransport(t, testTimeouts) }

func testTimeouts(t *testing.T, tr transport) {
	server := limits(newEcho())
	server.ReadHeaderTimeout, server.ReadTimeout, server.IdleTimeout = time.Millisecond, time.Second, time.Millisecond
	s := tr.serve(t, server, 100)
	const request = "POST /async HTTP/1.1\r\nHost: a\r\nContent-Length: 2\r\n\r\n"
	var all sync.WaitGroup
	for sent, want := range map[string]string{
		"":                 "",
		request[:20]:       "",
		request + "xy":     "HTTP/1.1 202",
		request + "x":      "HTTP/1.1 202",
		request + "xyPOST": "HTTP/1.1 202",
	} {
		all.Go(func() {
			c := s.dial(t)
			send(t, c, sent)
			if got := rest(t, c); !strings.HasPrefix(got, want) || want == "" && got != "" {
				t.Errorf("%q: got %q", sent, got)
			}
		})
	}
	all.Wait()
}

// TestNoTimeout: 0 means no timeout, as in net/http.
func TestNoTimeout(t *testing.T) {
	l := &loop{now: time.Now()}
	if none, some := l.after(0), l.after(time.Second); !none.IsZero() || some.Sub(l.now) != time.Second {
		t.Errorf("%v, %v", none, some)
	}
}

// TestConnectionLimit: further clients wait until another one leaves.
func TestConnectionLimit(t *testing.T) { eachTransport(t, testConnectionLimit) }

func testConnectionLimit(t *testing.T, tr transport) {
	s := tr.serve(t, limits(newEcho()), 1)
	first, second := s.dial(t), s.dial(t)
	go send(t, second, "GET /async/close HTTP/1.1\r\nHost: a\r\n\r\n") // With TLS, this waits for the handshake.
	send(t, first, "GET /async HTTP/1.1\r\nHost: a\r\n\r\n")
	if r, err := http.ReadResponse(bufio.NewReader(first), nil); err != nil || r.StatusCode != http.StatusAccepted {
		t.Fatal(r, err)
	}
	_ = first.Close()
	if got := rest(t, second); !strings.HasPrefix(got, "HTTP/1.1 202") {
		t.Errorf("got %q", got)
	}
}

// TestSlowReader: an answer larger than the client's buffers is sent in parts.
func TestSlowReader(t *testing.T) { eachTransport(t, testSlowReader) }

func testSlowReader(t *testing.T, tr transport) {
	s := tr.serve(t, limits(newEcho()), 100)
	c := s.dial(t)
	_ = c.tcp.SetReadBuffer(64 << 10)
	const n = 5000
	value := strings.Repeat("a", testHead/2)
	go func() {
		for range n {
			_, _ = io.WriteString(c, "GET /async/now HTTP/1.1\r\nHost: a\r\nA: "+value+"\r\n\r\n")
		}
	}()
	answers := bufio.NewReader(c)
	for i := range n {
		r, err := http.ReadResponse(answers, nil)
		if err != nil {
			t.Fatalf("answer %d: %v", i, err)
		}
		if body, err := io.ReadAll(r.Body); err != nil || !strings.Contains(string(body), value) {
			t.Fatalf("answer %d: %v, %q", i, err, body)
		}
	}
}
