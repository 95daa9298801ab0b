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

	"stockade/internal/testutil/rounds"
	"stockade/internal/testutil/simtime"
	"stockade/internal/testutil/suite"
)

// echoHandler responds with a description of the request. It serves paths below /async on the loop, and those
// below /async/go with Exchange.Go.
type echoHandler struct {
	pathClasses
	disconnected chan struct{} // It receives a value when the client of a /wait request disconnects.
	started      chan struct{} // It receives a value when a /wait request starts.
	release      chan struct{} // Closing it lets the /wait requests respond.
}

func newEchoHandler() *echoHandler {
	return &echoHandler{disconnected: make(chan struct{}, 1), started: make(chan struct{}, 1), release: make(chan struct{})}
}

func (e *echoHandler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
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

func (e *echoHandler) ServeAsync(x *Exchange) bool {
	if !strings.HasPrefix(x.Request.Path, "/async") {
		return false
	}
	e.serve(x, x.Response.AddHeader, nil)
	return true
}

func (e *echoHandler) serve(x *Exchange, addHeader func(name, value string), bodyErr error) {
	r, finish := &x.Request, x.Finish
	text := fmt.Sprintf("%s %s %s %d %.100q %v", r.Method, r.Path, r.Header.Get("A"), len(r.Body), r.Body, bodyErr)
	response := func() {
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
	wait := func() {
		if !strings.HasSuffix(r.Path, "/wait") {
			return
		}
		e.started <- struct{}{}
		select {
		case <-r.Context.Done():
			e.disconnected <- struct{}{}
		case <-e.release:
		}
	}
	switch {
	case strings.HasSuffix(r.Path, "/now"):
		finish(response)
	case strings.HasPrefix(r.Path, "/async/go/"):
		x.Go(func() {
			wait()
			response()
		})
	default:
		go func() {
			wait()
			finish(response)
		}()
	}
}

func newHTTPServer(h http.Handler) *http.Server {
	return &http.Server{
		Handler: h, MaxHeaderBytes: testMaxHeadBytes, ErrorLog: log.New(io.Discard, "", 0),
		ReadHeaderTimeout: simtime.LongTimeout, ReadTimeout: simtime.LongTimeout,
		WriteTimeout: simtime.LongTimeout, IdleTimeout: simtime.LongTimeout,
	}
}

// send writes each piece to the connection with a separate call.
func send(t testing.TB, c net.Conn, pieces ...string) {
	t.Helper()
	for _, piece := range pieces {
		if _, err := io.WriteString(c, piece); err != nil {
			t.Error(err)
		}
	}
}

// readUntilClosed returns everything that the server sends until it closes the connection.
func readUntilClosed(t *testing.T, c net.Conn) string {
	t.Helper()
	_ = c.SetReadDeadline(time.Now().Add(simtime.LongTimeout / 2)) // The server must not get to its own timeouts.
	b, err := io.ReadAll(c)
	if err != nil {
		t.Errorf("reading failed after %q with %v, want the server to close the connection", b, err)
	}
	return string(b)
}

var dateField = regexp.MustCompile(`Date: .*\r\n`)

// These header fields are the only ones that the two servers write at different positions.
var (
	closeField     = regexp.MustCompile(`(Connection: close\r\n)((?:.+\r\n)*)`)
	keepAliveField = regexp.MustCompile(`(Keep-Alive: .*\r\n)((?:.+\r\n)*)`)
)

// TestSameAsNetHTTP sends the same bytes to this server and to net/http, and expects the same responses. The last
// request of each case closes the connection.
func TestSameAsNetHTTP(t *testing.T) { eachTransport(t, testSameAsNetHTTP) }

func testSameAsNetHTTP(t *testing.T, tr transport) {
	const (
		host = " HTTP/1.1\r\nHost: a\r\n"
		last = "GET /async/close" + host + "\r\n"
		slow = "GET /slow" + host + "Connection: close\r\n\r\n"
	)
	large := strings.Repeat("x", maxLoopBodyBytes+1)
	ours, theirs := tr.serve(t, newHTTPServer(newEchoHandler()), 100), tr.serveNetHTTP(t, newHTTPServer(newEchoHandler()))
	for name, pieces := range map[string][]string{
		"one":               {last},
		"bytes":             strings.SplitAfter("POST /async"+host+"Content-Length: 2\r\nA: b\r\n\r\nxy"+last, ""),
		"head, then body":   {"POST /async" + host + "Content-Length: 2\r\n\r\n", "xy", last},
		"pipelined":         {"GET /async/1" + host + "\r\nGET /2" + host + "\r\nGET /async/3" + host + "\r\nPOST /4" + host + "Content-Length: 2\r\n\r\nab" + last},
		"pipelined at once": {strings.Repeat("GET /async/now"+host+"\r\n", 300) + last},
		"on goroutines":     {strings.Repeat("POST /async/go/a"+host+"Content-Length: 2\r\n\r\nab", 50) + "GET /async/go/close" + host + "\r\n"},
		"alternating":       {"GET /a" + host + "\r\n", "GET /async" + host + "\r\n", "GET /b" + host + "\r\n", last},
		"HEAD":              {"HEAD /async" + host + "\r\n" + last},
		"PUT, DELETE":       {"PUT /async" + host + "Content-Length: 1\r\n\r\nxDELETE /async" + host + "\r\n" + slow},
		"HTTP/1.0":          {"GET /async HTTP/1.0\r\n\r\n"},
		"HTTP/1.0 again":    {"GET /async HTTP/1.0\r\nConnection: keep-alive\r\n\r\nGET /async HTTP/1.0\r\n\r\n"},
		"close":             {"GET /async" + host + "Connection: Close\r\n\r\n" + "ignored"},
		"close, slow":       {slow},
		"large":             {"POST /async" + host + "Content-Length: " + fmt.Sprint(len(large)) + "\r\n\r\n" + large + last},
		"large, slow":       {"POST /b" + host + "Content-Length: " + fmt.Sprint(len(large)) + "\r\n\r\n", large[:10], large[10:], last},
		"chunked":           {"POST /async" + host + "Transfer-Encoding: chunked\r\n\r\n2\r\nab\r\n", "10;x=y\r\n0123456789abcdef\r\n0\r\nA: b\r\n\r\nGET /b" + host + "\r\n", last},
		"small chunks":      {chunkedHead + "2\r\nab\r\n1\r\nc\r\n0\r\n\r\n" + chunkedHead + "0\r\n\r\n" + last},
		"chunks as bytes":   strings.SplitAfter(chunkedHead+"2\r\nab\r\n1\r\nc\r\n0\r\n\r\n"+last, ""),
		"chunks, declined":  {"POST /b" + host + "Transfer-Encoding: chunked\r\n\r\n2\r\nab\r\n1\r\nc\r\n0\r\n\r\n" + last},
		"many chunks":       {chunkedHead, strings.Repeat("1\r\nx\r\n", maxInputBytes/5), "0\r\n\r\n" + last},
		"expect":            {"POST /async" + host + "Expect: 100-continue\r\nContent-Length: 2\r\n\r\n", "ab", last},
		"expect else":       {"POST /async" + host + "Expect: money\r\n\r\n"},
		"ends early":        {"POST /b" + host + "Content-Length: 9\r\nConnection: close\r\n\r\n"},
		"URLs":              {"GET http://b:80/async HTTP/1.1\r\nHost: a\r\n\r\nGET HTTPS://b?c HTTP/1.1\r\nHost: a\r\n\r\n" + last},
		"empty lines":       {"POST /async" + host + "Content-Length: 2\r\n\r\nab\r\n", "POST /b" + host + "Content-Length: 2\r\n\r\nab\r\n" + last},
		"options":           {"OPTIONS *" + host + "\r\n" + last},
	} {
		t.Run(name, func(t *testing.T) {
			var got [2]string
			for i, server := range []*testServer{ours, theirs} {
				c := server.dial(t)
				send(t, c, pieces...)
				if name == "ends early" {
					c.closeWrite()
				}
				got[i] = closeField.ReplaceAllString(dateField.ReplaceAllString(readUntilClosed(t, c), ""), "$2$1")
				got[i] = keepAliveField.ReplaceAllString(got[i], "$2$1")
			}
			if got[0] != got[1] {
				t.Errorf("got\n%.1000s\nwant, as from net/http,\n%.1000s\n(%d and %d responses)", got[0], got[1],
					strings.Count(got[0], "HTTP/1.1 "), strings.Count(got[1], "HTTP/1.1 "))
			}
		})
	}
}

// pathHandler is an echoHandler that marks the responses of a loop with the header X-Loop.
type pathHandler struct{ *echoHandler }

func (h pathHandler) ServeAsync(x *Exchange) bool {
	x.Response.AddHeader("X-Loop", "1")
	return h.echoHandler.ServeAsync(x)
}

// TestLoopServesSmallChunkedBodies checks which chunked requests a loop serves itself, and that the next request on the
// connection is found in every case.
func TestLoopServesSmallChunkedBodies(t *testing.T) {
	const (
		chunks = "1\r\na\r\n1\r\nb\r\n0\r\n\r\n"
		next   = "GET /async/close HTTP/1.1\r\nHost: a\r\n\r\n"
	)
	largest := strings.Repeat("x", maxLoopBodyBytes-len("1fff\r\n\r\n0\r\n\r\n"))
	oneChunk := func(body string) string { return fmt.Sprintf("%s%x\r\n%s\r\n0\r\n\r\n", chunkedHead, len(body), body) }
	s := transport{}.serve(t, newHTTPServer(pathHandler{newEchoHandler()}), 100)
	for _, row := range []struct {
		name, request, body string
		onLoop              bool
	}{
		{"one chunk", oneChunk("ab"), "ab", true},
		{"two chunks", chunkedHead + chunks, "ab", true},
		{"at the limit", oneChunk(largest), largest, true},
		{"over the limit", oneChunk(largest + "x"), largest + "x", false},
		{"extension", chunkedHead + "2;x=y\r\nab\r\n0\r\n\r\n", "ab", false},
		{"trailer", chunkedHead + "2\r\nab\r\n0\r\nB: c\r\n\r\n", "ab", false},
		{"announced trailer", strings.Replace(chunkedHead, "Host:", "Trailer: B\r\nHost:", 1) + chunks, "ab", false},
		{"GET", strings.Replace(chunkedHead, "POST", "GET", 1) + chunks, "ab", false},
	} {
		c := s.dial(t)
		send(t, c, row.request+next)
		first, second, _ := strings.Cut(readUntilClosed(t, c), "<nil>")
		if onLoop := strings.Contains(first, "X-Loop"); onLoop != row.onLoop {
			t.Errorf("%s: served on a loop is %t, want %t", row.name, onLoop, row.onLoop)
		}
		if want := fmt.Sprintf(" %d %.100q ", len(row.body), row.body); !strings.HasSuffix(first, want) {
			t.Errorf("%s: got the response %q, want it to end with %q", row.name, first, want)
		}
		if !strings.Contains(second, "GET /async/close") {
			t.Errorf("%s: the next request got %q, want the response to GET /async/close", row.name, second)
		}
	}
}

// TestMalformedRequests checks that a malformed request gets a 400 or 431 response, and that nothing after it is
// served.
func TestMalformedRequests(t *testing.T) { eachTransport(t, testMalformedRequests) }

func testMalformedRequests(t *testing.T, tr transport) {
	s := tr.serve(t, newHTTPServer(newEchoHandler()), 100)
	for request, status := range map[string]string{
		"GET / HTTP/1.1\n\n": "400",
		"POST /async HTTP/1.1\r\nHost: a\r\nContent-Length: 4\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\nGET / HTTP/1.1\r\nHost: a\r\n\r\n": "400",
		"GET / HTTP/1.1\r\nHost: a\r\nA: " + strings.Repeat("b", 2*testMaxHeadBytes):                                                           "431",
	} {
		c := s.dial(t)
		send(t, c, request)
		if got := readUntilClosed(t, c); !strings.HasPrefix(got, "HTTP/1.1 "+status) || strings.Count(got, "HTTP/1.1 ") != 1 || !strings.Contains(got, "Connection: close") || !strings.HasSuffix(got, "\n") {
			t.Errorf("%.100q got %q, want a single %s response that closes the connection", request, got, status)
		}
	}
}

// TestClientDisconnects checks that a handler learns of a disconnect immediately, on a loop and with net/http, even
// if the client has pipelined another request.
func TestClientDisconnects(t *testing.T) { eachTransport(t, testClientDisconnects) }

func testClientDisconnects(t *testing.T, tr transport) {
	e := newEchoHandler()
	s := tr.serve(t, newHTTPServer(e), 100)
	for _, request := range []string{
		"GET /async/wait HTTP/1.1\r\nHost: a\r\n\r\n",
		"GET /async/go/wait HTTP/1.1\r\nHost: a\r\n\r\n",
		"GET /wait HTTP/1.1\r\nHost: a\r\n\r\n",
		"GET /async/wait HTTP/1.1\r\nHost: a\r\n\r\nGET /async/wait HTTP/1.1\r\nHost: a\r\n\r\n",
	} {
		c := s.dial(t)
		send(t, c, request)
		<-e.started
		_ = c.Close()
		<-e.disconnected
	}
	if err := s.Shutdown(t.Context()); err != nil || len(e.started) != 0 {
		t.Errorf("Shutdown returned %v and %d requests started after their client disconnected, want nil and 0", err, len(e.started))
	}
}

// abandonableHandler is a handler whose requests end only when they are abandoned.
type abandonableHandler struct {
	pathClasses
	http.Handler
	begun chan struct{}
	once  sync.Once
	x     *Exchange
}

func (h *abandonableHandler) ServeAsync(x *Exchange) bool {
	h.x, x.Pending = x, h
	close(h.begun)
	return true
}

func (h *abandonableHandler) Abandon() {
	h.once.Do(func() { h.x.Finish(func() { h.x.Response.Status = http.StatusGatewayTimeout }) })
}

// TestAbandon checks that the pending operation of a disconnected client is abandoned. Otherwise, the shutdown
// would wait for it forever.
func TestAbandon(t *testing.T) {
	eachTransport(t, func(t *testing.T, tr transport) {
		h := &abandonableHandler{begun: make(chan struct{})}
		s := tr.serve(t, newHTTPServer(h), 1)
		c := s.dial(t)
		send(t, c, "GET / HTTP/1.1\r\nHost: a\r\n\r\n")
		<-h.begun
		_ = c.Close()
		if err := s.Shutdown(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

// TestPanic checks that a handler's panic closes only its own connection.
func TestPanic(t *testing.T) { eachTransport(t, testPanic) }

func testPanic(t *testing.T, tr transport) {
	var text bytes.Buffer
	server := newHTTPServer(newEchoHandler())
	server.ErrorLog = log.New(&text, "", 0)
	s := tr.serve(t, server, 100)
	for _, path := range []string{"/async/panic", "/async/go/panic"} {
		c := s.dial(t)
		send(t, c, "GET "+path+" HTTP/1.1\r\nHost: a\r\n\r\n")
		if got := readUntilClosed(t, c); got != "" {
			t.Errorf("%s got %q, want no response", path, got)
		}
	}
	c := s.dial(t)
	send(t, c, "GET /async/close HTTP/1.1\r\nHost: a\r\n\r\n")
	if got := readUntilClosed(t, c); !strings.HasPrefix(got, "HTTP/1.1 202") {
		t.Errorf("the next connection got %q, want status 202", got)
	}
	if err := s.Shutdown(t.Context()); err != nil || strings.Count(text.String(), "on purpose") != 2 {
		t.Errorf("Shutdown returned %v and the log is %q, want nil and both panics logged", err, text.String())
	}
	if !strings.Contains(text.String(), "created by stockade/router/eventloop.(*Exchange).Go") {
		t.Errorf("the log is %q, want the stack of the handler's goroutine", text.String())
	}
}

// TestShutdown checks that requests that outlast the drain complete, on loops and with net/http, and that idle
// connections are closed.
func TestShutdown(t *testing.T) { eachTransport(t, testShutdown) }

func testShutdown(t *testing.T, tr transport) {
	e := newEchoHandler()
	s := tr.serve(t, newHTTPServer(e), 100)
	s.Server.(*loopServer).drain.grace = time.Millisecond
	idle := s.dial(t)
	send(t, idle, "GET /async HTTP/1.1\r\nHost: a\r\n\r\n")
	response := bufio.NewReader(idle)
	if r, err := http.ReadResponse(response, nil); err != nil || r.StatusCode != http.StatusAccepted {
		t.Fatalf("the first request got %v, %v, want status 202", r, err)
	}
	var busy []net.Conn
	for _, path := range []string{"/async/wait", "/async/go/wait", "/wait"} {
		c := s.dial(t)
		send(t, c, "GET "+path+" HTTP/1.1\r\nHost: a\r\n\r\n")
		<-e.started
		busy = append(busy, c)
	}
	ended := make(chan error, 1)
	go func() { ended <- s.Shutdown(t.Context()) }()
	if err := <-s.serveErr; !errors.Is(err, http.ErrServerClosed) {
		t.Errorf("Serve returned %v, want ErrServerClosed", err)
	}
	_, _ = io.Copy(io.Discard, response) // This returns when the idle connection is closed.
	if len(ended) != 0 {
		t.Error("Shutdown returned while requests were in flight, want it to wait")
	}
	close(e.release)
	for _, c := range busy {
		if got := readUntilClosed(t, c); !strings.HasPrefix(got, "HTTP/1.1 202") || !strings.Contains(got, "Connection: close") {
			t.Errorf("a request in flight got %q, want status 202 with Connection: close", got)
		}
		_ = c.Close()
	}
	if err := <-ended; err != nil {
		t.Error(err)
	}
	if c, err := net.Dial("tcp", s.addr); err == nil {
		_ = c.Close()
		t.Error("the server accepted a connection after Shutdown, want an error")
	}
}

// TestCloseAfterShutdownTimeout checks that Close closes the remaining connections and cancels their requests.
func TestCloseAfterShutdownTimeout(t *testing.T) { eachTransport(t, testCloseAfterShutdownTimeout) }

func testCloseAfterShutdownTimeout(t *testing.T, tr transport) {
	e := newEchoHandler()
	s := tr.serve(t, newHTTPServer(e), 100)
	for _, path := range []string{"/async/wait", "/async/go/wait", "/wait"} {
		send(t, s.dial(t), "GET "+path+" HTTP/1.1\r\nHost: a\r\n\r\n")
		<-e.started
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := s.Shutdown(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("Shutdown returned %v, want context.Canceled", err)
	}
	if err := s.Close(); err != nil {
		t.Error(err)
	}
	for range 3 {
		<-e.disconnected
	}
}

// TestTimeouts checks that clients that send nothing or half a head are disconnected, and that a request with half
// a body goes to net/http.
func TestTimeouts(t *testing.T) { eachTransport(t, testTimeouts) }

func testTimeouts(t *testing.T, tr transport) {
	const timeout = 400 * time.Millisecond // After a stall, it can expire before the client has sent anything.
	server := newHTTPServer(newEchoHandler())
	server.ReadHeaderTimeout = timeout
	server.ReadTimeout = time.Second
	server.IdleTimeout = timeout
	s := tr.serve(t, server, 100)
	const request = "POST /async HTTP/1.1\r\nHost: a\r\nContent-Length: 2\r\n\r\n"
	var all sync.WaitGroup
	for sent, want := range map[string]string{
		"":                     "",
		request[:20]:           "",
		request + "xy":         "HTTP/1.1 202",
		request + "x":          "HTTP/1.1 202",
		request + "xyPOST":     "HTTP/1.1 202",
		chunkedHead + "2\r\nx": "HTTP/1.1 202",
	} {
		all.Go(func() {
			rounds.Run(t, timeout/4, func(round *rounds.Round) { s.expectResponseAndClose(t, round, sent, want) })
		})
	}
	all.Wait()
}

// expectResponseAndClose sends text on a new connection. The server must close the connection after a response that
// starts with want, or without a response if want is empty.
func (s *testServer) expectResponseAndClose(t *testing.T, round *rounds.Round, text, want string) {
	began := time.Now()
	c := s.dial(t)
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(simtime.LongTimeout))
	_, writeErr := io.WriteString(c, text)
	round.RecordDelay("the request", time.Since(began))
	got, readErr := io.ReadAll(c)
	err := errors.Join(writeErr, readErr)
	isExpected := strings.HasPrefix(string(got), want) && (want != "" || len(got) == 0)
	round.ExpectUnlessStalled(err == nil && isExpected, "sending %q returned the response %q and error %v, want %q", text, got, err, want)
}

// TestNoTimeout checks that a timeout of 0 means no timeout, as in net/http.
func TestNoTimeout(t *testing.T) {
	l := &loop{now: time.Now()}
	if none, some := l.deadlineAfter(0), l.deadlineAfter(time.Second); !none.IsZero() || some.Sub(l.now) != time.Second {
		t.Errorf("the deadlines for 0 and 1s are %v and %v, want the zero time and one second from now", none, some)
	}
}

// TestConnectionLimit checks that a client above the limit waits until another one disconnects.
func TestConnectionLimit(t *testing.T) { eachTransport(t, testConnectionLimit) }

func testConnectionLimit(t *testing.T, tr transport) {
	s := tr.serve(t, newHTTPServer(newEchoHandler()), 1)
	first, second := s.dial(t), s.dial(t)
	go send(t, second, "GET /async/close HTTP/1.1\r\nHost: a\r\n\r\n") // With TLS, this waits for the handshake.
	send(t, first, "GET /async HTTP/1.1\r\nHost: a\r\n\r\n")
	if r, err := http.ReadResponse(bufio.NewReader(first), nil); err != nil || r.StatusCode != http.StatusAccepted {
		t.Fatalf("the first client got %v, %v, want status 202", r, err)
	}
	_ = first.Close()
	if got := readUntilClosed(t, second); !strings.HasPrefix(got, "HTTP/1.1 202") {
		t.Errorf("the second client got %q, want status 202", got)
	}
}

// TestSlowReader checks that responses that exceed the client's buffers are sent in parts.
func TestSlowReader(t *testing.T) {
	suite.Require(t, suite.Slow)
	eachTransport(t, testSlowReader)
}

func testSlowReader(t *testing.T, tr transport) {
	s := tr.serve(t, newHTTPServer(newEchoHandler()), 100)
	c := s.dial(t)
	_ = c.tcp.SetReadBuffer(64 << 10)
	const n = 5000
	value := strings.Repeat("a", testMaxHeadBytes/2)
	go func() {
		for range n {
			_, _ = io.WriteString(c, "GET /async/now HTTP/1.1\r\nHost: a\r\nA: "+value+"\r\n\r\n")
		}
	}()
	responses := bufio.NewReader(c)
	for i := range n {
		r, err := http.ReadResponse(responses, nil)
		if err != nil {
			t.Fatalf("reading response %d failed with %v, want a valid response", i, err)
		}
		if body, err := io.ReadAll(r.Body); err != nil || !strings.Contains(string(body), value) {
			t.Fatalf("reading the body of response %d returned %v, %q, want the request's header value", i, err, body)
		}
	}
}

func TestLoopCount(t *testing.T) {
	for _, c := range []struct{ cores, node, router int }{{1, 1, 1}, {2, 1, 2}, {8, 4, 8}, {32, 4, 32}} {
		if node, router := loopCountFor(c.cores, true), loopCountFor(c.cores, false); node != c.node || router != c.router {
			t.Errorf("%d cores: a node has %d loops and a router %d, want %d and %d", c.cores, node, router, c.node, c.router)
		}
	}
}

// contextRecorder reports the context of each request on a loop.
type contextRecorder struct {
	*echoHandler
	contexts chan context.Context
}

func (r contextRecorder) ServeAsync(x *Exchange) bool {
	r.contexts <- x.Request.Context
	return r.echoHandler.ServeAsync(x)
}

// TestContextIsRenewedAfterGoroutine checks that a connection drops a context from which a handler may have derived others.
func TestContextIsRenewedAfterGoroutine(t *testing.T) {
	eachTransport(t, testContextIsRenewedAfterGoroutine)
}

func testContextIsRenewedAfterGoroutine(t *testing.T, tr transport) {
	recorder := contextRecorder{echoHandler: newEchoHandler(), contexts: make(chan context.Context, 3)}
	c := tr.serve(t, newHTTPServer(recorder), 100).dial(t)
	const head = " HTTP/1.1\r\nHost: a\r\n\r\n"
	send(t, c, "GET /async/now"+head+"GET /async/go/page"+head+"GET /async/close"+head)
	readUntilClosed(t, c)
	if first, second, third := <-recorder.contexts, <-recorder.contexts, <-recorder.contexts; first != second || second == third {
		t.Errorf("the requests had the contexts %p, %p and %p, want a new one only for the third", first, second, third)
	}
}
