//go:build !nethttp

package eventloop

import (
	"bufio"
	"io"
	"net/http"
	"testing"
)

// instantHandler responds immediately, like a leader that rejects a request for a sold-out SKU.
type instantHandler struct {
	pathClasses
	body []byte
}

func (h *instantHandler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	_, _ = io.Copy(io.Discard, r.Body)
	w.Header()["Content-Type"] = []string{"application/json"}
	w.WriteHeader(http.StatusConflict)
	_, _ = w.Write(h.body)
}

func (h *instantHandler) ServeAsync(x *Exchange) bool {
	x.Response.AddHeader("Content-Type", "application/json")
	x.Response.Status = http.StatusConflict
	x.Response.Body = append(x.Response.Body, h.body...)
	x.Finish(func() {})
	return true
}

// BenchmarkRequest sends pipelined requests, so that the server does most of the
// work and all of the allocations.
func BenchmarkRequest(b *testing.B) {
	const request = "POST /v1/reservations HTTP/1.1\r\nHost: 127.0.0.1:8400\r\nContent-Type: application/json\r\n" +
		"Idempotency-Key: 0190a1b2-0000-7000-8000-000000000000\r\nContent-Length: 27\r\n\r\n" + `{"sku":"demo","quantity":1}`
	h := &instantHandler{body: make([]byte, 300)}
	secure, _ := newTLSTransport(b, false)
	servers := map[string]func(b *testing.B) *testServer{
		"loops":          func(b *testing.B) *testServer { return transport{}.serve(b, newHTTPServer(h), 1) },
		"loops with TLS": func(b *testing.B) *testServer { return secure.serve(b, newHTTPServer(h), 1) },
		"nethttp":        func(b *testing.B) *testServer { return transport{}.serveNetHTTP(b, newHTTPServer(h)) },
	}
	for name, server := range servers {
		b.Run(name, func(b *testing.B) {
			c := server(b).dial(b)
			send(b, c, request)
			response := make([]byte, 1<<10)
			n, err := c.Read(response) // All responses have the same length.
			if err != nil {
				b.Fatal(err)
			}
			b.ReportAllocs()
			b.ResetTimer()
			go func() {
				w := bufio.NewWriterSize(c, 16<<10)
				for range b.N {
					_, _ = w.WriteString(request)
				}
				_ = w.Flush()
			}()
			if _, err := io.CopyN(io.Discard, c, int64(n)*int64(b.N)); err != nil {
				b.Error(err)
			}
		})
	}
}
