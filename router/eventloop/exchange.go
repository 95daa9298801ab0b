package eventloop

import (
	"context"
	"crypto/tls"
	"net/http"
	"runtime/debug"
	"strconv"

	"stockade/internal/stack"
)

// Exchange is one request on an event loop, and its response. A connection reuses it for its next request.
type Exchange struct {
	Request  Request
	Response Response

	// Finish must be called exactly once, on any goroutine, with a function that fills in Response. That function runs
	// on the loop and must not block. The Exchange must not be used after it has returned.
	Finish func(respond func())

	// Pending may be set by ServeAsync. If the client disconnects before the response is filled in, the loop calls
	// Abandon, possibly more than once. That is cheaper than watching Request.Context for every request.
	Pending interface{ Abandon() }
}

// Go runs a handler that may block on a goroutine, while the connection stays on its loop. It replaces the call of
// Finish. The handler fills in Response, and must return soon after Request.Context has ended. If it panics, the loop
// closes the connection.
func (x *Exchange) Go(handler func()) {
	x.Response.dropsMemory = true
	go func() {
		stack.Grow()
		respond := func() {}
		defer func() { x.Finish(respond) }()
		defer func() {
			if value := recover(); value != nil {
				failure := goroutinePanic{value: value, stack: debug.Stack()}
				respond = func() { panic(failure) }
			}
		}()
		handler()
	}()
}

// goroutinePanic carries a panic from a handler's goroutine to the loop, whose own stack would not show the cause.
type goroutinePanic struct {
	value any
	stack []byte
}

// Request is an HTTP request. Unlike an http.Request, it needs no maps.
type Request struct {
	Method     string
	Path       string // It is escaped, as url.URL.EscapedPath returns it.
	RawQuery   string
	Host       string
	Header     Header
	Body       []byte          // It is valid only until ServeAsync returns.
	Context    context.Context // It is canceled when the client disconnects.
	RemoteAddr string
	TLS        *tls.ConnectionState // It is nil without TLS.
	Delay      Delay
}

// CopyFrom replaces r with a request of net/http, without its body. It reuses the memory of r's header.
func (r *Request) CopyFrom(from *http.Request) {
	header := r.Header[:0]
	for name, values := range from.Header {
		for _, value := range values {
			header = append(header, Field{Name: name, Value: value})
		}
	}
	*r = Request{
		Method: from.Method, Path: from.URL.EscapedPath(), RawQuery: from.URL.RawQuery, Host: from.Host,
		Header: header, Context: from.Context(), RemoteAddr: from.RemoteAddr, TLS: from.TLS,
	}
	r.Delay, _ = r.Context.Value(delayKey{}).(Delay)
}

// Clear drops all references to the request, and keeps the memory of the header.
func (r *Request) Clear() {
	clear(r.Header)
	*r = Request{Header: r.Header[:0]}
}

// Response is an HTTP response in memory.
type Response struct {
	Status int
	Body   []byte
	Close  bool // The connection is closed after the response.
	// Claim may be set for a large response. The loop releases it once the response is sent or the connection is closed.
	Claim ResponseClaim

	header []byte // It has the encoded fields, each preceded by a line break.
	// The response comes from a goroutine. Product pages and lists are large, and their connections are mostly idle.
	dropsMemory bool
}

// Reset empties the response. It keeps the memory of a small response that was filled in on the loop.
func (r *Response) Reset() {
	if r.dropsMemory {
		r.Body, r.header = nil, nil
	}
	if cap(r.Body) > maxReusedBodyBytes {
		r.Body = nil
	}
	*r = Response{Body: r.Body[:0], header: r.header[:0]}
}

// maxReusedBodyBytes is the largest response body whose memory is reused. Without this limit, every connection that
// has confirmed a large cart would keep a buffer of that size.
const maxReusedBodyBytes = 32 << 10

// AddHeader adds a header field. The fields Date, Content-Length, Connection and Keep-Alive are added automatically.
func (r *Response) AddHeader(name, value string) { r.header = appendField(r.header, name, value) }

// AddHeaderBytes is AddHeader for a value that is built in a buffer.
func (r *Response) AddHeaderBytes(name string, value []byte) {
	r.header = appendField(r.header, name, value)
}

// appendField appends a header field. It replaces control characters in the value, so that the value cannot end the
// line.
func appendField[T string | []byte](b []byte, name string, value T) []byte {
	b = append(b, "\r\n"...)
	b = append(b, name...)
	b = append(b, ": "...)
	start := len(b)
	b = append(b, value...)
	for i, char := range b[start:] {
		if charClasses[char]&headerValueChar == 0 {
			b[start+i] = ' '
		}
	}
	return b
}

// AppendTo appends the response as HTTP/1.1. date is the value of the Date header.
func (r *Response) AppendTo(b, date []byte) []byte {
	b = append(b, "HTTP/1.1 "...)
	b = strconv.AppendInt(b, int64(r.Status), 10)
	b = append(b, ' ')
	b = append(b, http.StatusText(r.Status)...)
	b = append(b, r.header...)
	b = append(b, "\r\nDate: "...)
	b = append(b, date...)
	b = append(b, "\r\nContent-Length: "...)
	b = strconv.AppendInt(b, int64(len(r.Body)), 10)
	if r.Close {
		b = append(b, "\r\nConnection: close"...)
	}
	b = append(b, "\r\n\r\n"...)
	return append(b, r.Body...)
}
