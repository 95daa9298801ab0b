package eventloop

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"
)

const (
	testMaxHeadBytes = 8 << 10
	// fuzzChunkedBytes limits the chunked bodies that FuzzParse decodes. It is small, so that inputs reach the limit.
	fuzzChunkedBytes = 128
	chunkedHead      = "POST /async HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n"
)

// parseNewRequest parses a head into a new Request.
func parseNewRequest(b []byte) (*Request, requestHead, error) {
	r := new(Request)
	h, err := parseHead(b, r, testMaxHeadBytes)
	return r, h, err
}

// headerMap returns a header as net/http passes it to a handler.
func headerMap(header Header) http.Header {
	fields := make(http.Header)
	for _, f := range header {
		fields.Add(f.Name, f.Value)
	}
	fields.Del("Host")
	fields.Del("Transfer-Encoding")
	return fields
}

// TestParseRejects checks the error for each request that other servers might interpret differently.
func TestParseRejects(t *testing.T) {
	const start, host = "GET / HTTP/1.1\r\n", "Host: a\r\n"
	for input, want := range map[string]error{
		"GET / HTTP/1.1\nHost: a\r\n\r\n":                                                 errLineEnding,
		"GET / HTTP/1.1\r\nHost: a\n\n":                                                   errLineEnding,
		start + host + "A: b\rC: d\r\n\r\n":                                               errLineEnding,
		start + host + "A: b\r\r\n\r\n":                                                   errLineEnding,
		"GET / HTTP/1.1\rH":                                                               errLineEnding,
		"\r\n" + start + host + "\r\n":                                                    errRequestLine,
		"GET  / HTTP/1.1\r\n" + host + "\r\n":                                             errRequestLine,
		"GET / HTTP/1.1 \r\n" + host + "\r\n":                                             errRequestLine,
		" GET / HTTP/1.1\r\n" + host + "\r\n":                                             errRequestLine,
		"GET\t/ HTTP/1.1\r\n" + host + "\r\n":                                             errRequestLine,
		"G(T / HTTP/1.1\r\n" + host + "\r\n":                                              errRequestLine,
		"GET /\r\n" + host + "\r\n":                                                       errRequestLine,
		"GET / HTTP/1.2\r\n" + host + "\r\n":                                              errRequestLine,
		"GET / HTTP/2.0\r\n" + host + "\r\n":                                              errRequestLine,
		"GET / http/1.1\r\n" + host + "\r\n":                                              errRequestLine,
		"GET a HTTP/1.1\r\n" + host + "\r\n":                                              errRequestLine,
		"GET ftp://a/ HTTP/1.1\r\n" + host + "\r\n":                                       errRequestLine,
		"GET http:/a HTTP/1.1\r\n" + host + "\r\n":                                        errRequestLine,
		"GET http:a HTTP/1.1\r\n" + host + "\r\n":                                         errRequestLine,
		"GET http://b@a/ HTTP/1.1\r\n" + host + "\r\n":                                    errRequestLine,
		"GET http://a/ HTTP/1.1\r\n\r\n":                                                  errHost,
		"GET * HTTP/1.1\r\n" + host + "\r\n":                                              errRequestLine,
		"CONNECT a:80 HTTP/1.1\r\n" + host + "\r\n":                                       errRequestLine,
		"GET /a?\tb HTTP/1.1\r\n" + host + "\r\n":                                         errRequestLine,
		"GET /%zz HTTP/1.1\r\n" + host + "\r\n":                                           errRequestLine,
		"GET /\x7f HTTP/1.1\r\n" + host + "\r\n":                                          errRequestLine,
		start + host + "A : b\r\n\r\n":                                                    errHeaderField,
		start + host + "A: b\r\n c\r\n\r\n":                                               errHeaderField,
		start + host + "A: b\r\n\tc: d\r\n\r\n":                                           errHeaderField,
		start + host + ": b\r\n\r\n":                                                      errHeaderField,
		start + host + "A\r\n\r\n":                                                        errHeaderField,
		start + host + "A: b\x00\r\n\r\n":                                                 errHeaderField,
		start + host + "A\x0b: b\r\n\r\n":                                                 errHeaderField,
		start + "\r\n":                                                                    errHost,
		start + host + host + "\r\n":                                                      errHost,
		start + "Host: a/b\r\n\r\n":                                                       errHost,
		start + "Host: a, b\r\n\r\n":                                                      errHost,
		start + host + "Content-Length: 1\r\nContent-Length: 1\r\n\r\n":                   errBodyLength,
		start + host + "Content-Length: 1, 1\r\n\r\n":                                     errBodyLength,
		start + host + "Content-Length: +1\r\n\r\n":                                       errBodyLength,
		start + host + "Content-Length: -1\r\n\r\n":                                       errBodyLength,
		start + host + "Content-Length: 0x1\r\n\r\n":                                      errBodyLength,
		start + host + "Content-Length:\r\n\r\n":                                          errBodyLength,
		start + host + "Content-Length: 9999999999999999999\r\n\r\n":                      errBodyLength,
		start + host + "Content-Length: 1\r\nTransfer-Encoding: chunked\r\n\r\n":          errBodyLength,
		start + host + "Transfer-Encoding: gzip, chunked\r\n\r\n":                         errBodyLength,
		start + host + "Transfer-Encoding: identity\r\n\r\n":                              errBodyLength,
		start + host + "Transfer-Encoding: chunked\r\nTransfer-Encoding: chunked\r\n\r\n": errBodyLength,
		"GET / HTTP/1.0\r\nTransfer-Encoding: chunked\r\n\r\n":                            errBodyLength,
		start + host + strings.Repeat("A: b\r\n", testMaxHeadBytes/6):                     errHeadTooLarge,
		start + host + "A: " + strings.Repeat("b", testMaxHeadBytes) + "\r\n\r\n":         errHeadTooLarge,
	} {
		if _, h, err := parseNewRequest([]byte(input)); h.length != 0 || !errors.Is(err, want) {
			t.Errorf("parsing %.80q returned %+v, %v, want %v", input, h, err, want)
		}
	}
}

// TestParseIncompleteHead checks that no prefix of a valid request is rejected.
func TestParseIncompleteHead(t *testing.T) {
	whole := []byte("POST /a/b?c=%20d HTTP/1.1\r\nHost: a:80\r\ncontent-length: 3\r\nA: \t b \r\nA: c\r\nEmpty:\r\n\r\nabc")
	for i := range len(whole) - 3 {
		if _, h, err := parseNewRequest(whole[:i]); h.length != 0 || err != nil {
			t.Fatalf("parsing the prefix %q returned %+v, %v, want an incomplete head and no error", whole[:i], h, err)
		}
	}
	r, h, err := parseNewRequest(whole)
	if err != nil || h != (requestHead{length: len(whole) - 3, contentLength: 3}) || r.Host != "a:80" || r.RawQuery != "c=%20d" {
		t.Errorf("parsing returned %+v, %+v, %v, want the host a:80, the query c=%%20d and a body of 3 bytes", r, h, err)
	}
	want := Header{{"Host", "a:80"}, {"content-length", "3"}, {"A", "b"}, {"A", "c"}, {"Empty", ""}}
	if !reflect.DeepEqual(r.Header, want) {
		t.Errorf("got the header %v, want %v", r.Header, want)
	}
}

// TestQueryCostsNoAllocation matters in a draw, in which each buyer's availability read has a query.
func TestQueryCostsNoAllocation(t *testing.T) {
	allocations := func(target string) float64 {
		var r Request
		head := []byte("GET " + target + " HTTP/1.1\r\nHost: a\r\n\r\n")
		return testing.AllocsPerRun(10, func() {
			if _, err := parseHead(head, &r, testMaxHeadBytes); err != nil {
				t.Fatal(err)
			}
		})
	}
	if got, want := allocations("/a?buyer_id=ann%40example.com"), allocations("/a"); got != want {
		t.Errorf("a request with a query needs %v allocations, want %v as without it", got, want)
	}
}

// TestParseDropsEarlierHeads checks that a reused header has no references to an earlier, longer request.
func TestParseDropsEarlierHeads(t *testing.T) {
	r, _, _ := parseNewRequest([]byte("GET / HTTP/1.1\r\nHost: a\r\nA: b\r\n\r\n"))
	if _, err := parseHead([]byte("GET / HTTP/1.1\r\nHost: a\r\n\r\n"), r, testMaxHeadBytes); err != nil {
		t.Fatal(err)
	}
	if left := r.Header[:2][1]; left != (Field{}) {
		t.Errorf("the header still refers to %v, want nothing of the earlier request", left)
	}
}

// FuzzParse compares the parser with net/http: for accepted input both must read the same
// request with the same body, and find the next one at the same byte.
func FuzzParse(f *testing.F) {
	for _, seed := range []string{
		"GET / HTTP/1.1\r\nHost: a\r\n\r\n",
		"POST /v1/reservations HTTP/1.1\r\nHost: a\r\nContent-Length: 2\r\nContent-Type: application/json\r\n\r\n{}",
		"POST /a%2Fb;c?d=e HTTP/1.1\r\nHost: [::1]:80\r\nTransfer-Encoding: Chunked\r\n\r\n1;a=b\r\nx\r\n0a\r\n0123456789\r\n0\r\n\r\n",
		"POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\nTrailer: B\r\n\r\n0\r\nB: c\r\n\r\n",
		"POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n0\r\n\r\n", // a trailer without a colon
		chunkedHead + "1A\r\n" + `{"sku":"hot","quantity":1}` + "\r\n0\r\n\r\n",
		chunkedHead + "1\r\nx\r\n005\r\n0\r\n\r\n\r\n00\r\n\r\nGET", // data that looks like the last chunk
		chunkedHead + "1\r\nxy\r\n0\r\n\r\n",
		chunkedHead + "1\nx\n0\n\n",
		chunkedHead + strings.Repeat("1\r\nx\r\n", fuzzChunkedBytes/6) + "0\r\n\r\n", // slightly too long for a loop
		"GET http://b:80/a%2Fb?c=d HTTP/1.1\r\nHost: a\r\n\r\n",
		"GET /a?b=%zz?c/ HTTP/1.1\r\nHost: a\r\n\r\n",
		"GET /TEE[XL]|\\#\xc3\xa9?a[]={b}#c HTTP/1.1\r\nHost: a\r\n\r\n",
		"GET //a? HTTP/1.1\r\nHost: a\r\n\r\n",
		"OPTIONS HTTPS://[::1] HTTP/1.0\r\n\r\n",
		"OPTIONS * HTTP/1.0\r\nConnection: keep-alive\r\n\r\n",
		"GET /(a)!//b:c/./../*'? HTTP/1.1\r\nhost: a\r\nCookie: a; b\r\nX_y: \xff\r\nPragma: no-cache\r\n\r\n",
		"PUT / HTTP/1.1\r\nHost:\r\nExpect: 100-continue\r\nContent-Length: 0\r\nConnection: close\r\n\r\n",
	} {
		f.Add([]byte(seed))
	}
	server := newReferenceServer()
	f.Fuzz(func(t *testing.T, input []byte) {
		r, head, err := parseNewRequest(input)
		if err != nil || head.length == 0 {
			return
		}
		end, whole := bodyEnd(input, head)
		var decoded []byte
		var isDecoded bool
		if head.contentLength < 0 {
			decoded, isDecoded = decodeAndCompareWithScanner(t, input[head.length:])
		}
		if !whole {
			return
		}
		const next = "GET /next HTTP/1.1\r\nHost: next\r\n\r\n"
		seen := server.read(append(bytes.Clone(input[:end]), next...))
		if r.Header.Has("Expect") || r.Header.Has("Trailer") {
			// Loops never serve such requests, and net/http has more rules for them.
			return
		}
		if len(seen) == 0 {
			t.Fatalf("net/http rejects %q, want it accepted as by parseHead", input[:end])
		}
		compareWithNetHTTP(t, r, head, seen[0])
		if isDecoded && (!bytes.Equal(decoded, seen[0].body) || len(seen[0].Trailer) > 0) {
			t.Errorf("net/http read the body %q and the trailers %v, want %q and no trailers",
				seen[0].body, seen[0].Trailer, decoded)
		}
		if !seen[0].Close && (len(seen) != 2 || seen[1].RequestURI != "/next" || seen[1].Host != "next") {
			t.Errorf("after %q, net/http reads %+v, want the request for /next", input[:end], seen[1:])
		}
	})
}

// decodeAndCompareWithScanner decodes a chunked body as a loop does, and reports whether the loop could serve it. It
// fails the test if the body would end elsewhere in a lent request, or if the result depends on how the input arrives.
func decodeAndCompareWithScanner(t *testing.T, input []byte) (body []byte, isComplete bool) {
	t.Helper()
	original := bytes.Clone(input)
	body, n, status := decodeChunks(make([]byte, fuzzChunkedBytes), input)
	if !bytes.Equal(input, original) {
		t.Fatalf("decodeChunks changed its input to %q, want %q", input, original)
	}
	var c chunkScanner
	scanned, err := c.scan(input)
	hasEnded := err == nil && c.state == chunksEnd
	if status == bodyComplete && (!hasEnded || n != scanned) {
		t.Fatalf("scanning %q returned %d, %v in state %d, want the end after %d bytes", input, scanned, err, c.state, n)
	}
	if status == bodyIncomplete && (hasEnded || err != nil || len(input) >= fuzzChunkedBytes) {
		t.Fatalf("decodeChunks waits for more input after %q, want a decision", input)
	}
	buf := make([]byte, fuzzChunkedBytes)
	for length := range min(len(input), fuzzChunkedBytes+1) {
		_, _, got := decodeChunks(buf, input[:length])
		isBeforeEnd := status == bodyComplete && length < n
		if got != bodyIncomplete && (got != status || isBeforeEnd) {
			t.Fatalf("the first %d bytes of %q have the status %d, want an incomplete body or the final status %d",
				length, input, got, status)
		}
	}
	return body, status == bodyComplete
}

// bodyEnd returns the offset at which a request ends. complete is false if the input ends earlier.
func bodyEnd(input []byte, h requestHead) (end int, complete bool) {
	if h.contentLength >= 0 {
		return h.length + int(h.contentLength), int64(len(input)-h.length) >= h.contentLength
	}
	var c chunkScanner
	n, err := c.scan(input[h.length:])
	return h.length + n, err == nil && c.state == chunksEnd
}

// compareWithNetHTTP fails the test if a parsed request differs from the one that net/http has read.
func compareWithNetHTTP(t *testing.T, got *Request, h requestHead, want *seenRequest) {
	t.Helper()
	if got.Method != want.Method || h.http10 != (want.Proto == "HTTP/1.0") || got.Host != want.Host ||
		h.contentLength != want.ContentLength {
		t.Errorf("got %+v, %+v\nwant %+v", got, h, want.Request)
	}
	if got.Path != want.URL.EscapedPath() || got.RawQuery != want.URL.RawQuery {
		t.Errorf("got the path %q and the query %q, want %#v", got.Path, got.RawQuery, want.URL)
	}
	if got.Header.Has("Pragma") && !got.Header.Has("Cache-Control") {
		delete(want.Header, "Cache-Control") // added by net/http
	}
	if !reflect.DeepEqual(headerMap(got.Header), want.Header) {
		t.Errorf("got %v\nwant %v", got.Header, want.Header)
	}
	for name, values := range want.Header {
		first, count := got.Header.Lookup(name)
		if first != values[0] || count != len(values) || !reflect.DeepEqual(got.Header.Values(name), values) {
			t.Errorf("looking up %s in %v: want %q", name, got.Header, values)
		}
	}
	if want.err != nil || want.ContentLength >= 0 && int64(len(want.body)) != want.ContentLength {
		t.Errorf("net/http read %d bytes of the body with the error %v, want the whole body", len(want.body), want.err)
	}
}

// referenceServer is a net/http server with in-memory connections.
type referenceServer struct{ conns chan net.Conn }

// seenRequest is a request as net/http passed it to its handler.
type seenRequest struct {
	*http.Request
	body []byte
	err  error
}

func newReferenceServer() *referenceServer {
	r := &referenceServer{conns: make(chan net.Conn)}
	type key struct{}
	server := &http.Server{
		MaxHeaderBytes: testMaxHeadBytes, DisableGeneralOptionsHandler: true,
		ConnContext: func(ctx context.Context, c net.Conn) context.Context { return context.WithValue(ctx, key{}, c) },
		Handler: http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			body, err := io.ReadAll(r.Body)
			c, _ := r.Context().Value(key{}).(*scriptedConn)
			c.seen = append(c.seen, &seenRequest{r, body, err})
		}),
	}
	go server.Serve(r) //nolint:errcheck // serves until the process ends
	return r
}

// read returns the requests that net/http reads from this input.
func (r *referenceServer) read(input []byte) []*seenRequest {
	c := &scriptedConn{input: bytes.NewReader(input), closed: make(chan struct{})}
	r.conns <- c
	<-c.closed
	return c.seen
}

func (r *referenceServer) Accept() (net.Conn, error) { return <-r.conns, nil }
func (r *referenceServer) Close() error              { return nil }
func (r *referenceServer) Addr() net.Addr            { return new(net.TCPAddr) }

// scriptedConn is a connection with fixed input that discards its output.
type scriptedConn struct {
	input  *bytes.Reader
	seen   []*seenRequest
	once   sync.Once
	closed chan struct{}
}

func (c *scriptedConn) Read(p []byte) (int, error)  { return c.input.Read(p) }
func (c *scriptedConn) Write(p []byte) (int, error) { return len(p), nil }
func (c *scriptedConn) Close() error {
	c.once.Do(func() { close(c.closed) })
	return nil
}
func (c *scriptedConn) LocalAddr() net.Addr              { return new(net.TCPAddr) }
func (c *scriptedConn) RemoteAddr() net.Addr             { return new(net.TCPAddr) }
func (c *scriptedConn) SetDeadline(time.Time) error      { return nil }
func (c *scriptedConn) SetReadDeadline(time.Time) error  { return nil }
func (c *scriptedConn) SetWriteDeadline(time.Time) error { return nil }
