//go:build !nethttp

package eventloop

import (
	"bufio"
	"context"
	"io"
	"math"
	"net/http"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/http2"

	"stockade/internal/testutil/simtime"
)

// hugeBody is more than the kernel buffers for one connection.
var hugeBody = make([]byte, 16<<20)

// claimingHandler responds once with hugeBody, on the loop for paths below /async. It is also the claim of that response.
type claimingHandler struct {
	pathClasses
	revoked  context.Context
	revoke   context.CancelFunc
	released chan struct{}
}

func newClaimingHandler() *claimingHandler {
	h := &claimingHandler{released: make(chan struct{})}
	h.revoked, h.revoke = context.WithCancel(context.Background())
	return h
}

func (h *claimingHandler) Context() context.Context { return h.revoked }

func (h *claimingHandler) Release() { close(h.released) }

func (h *claimingHandler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	_ = WriteClaimed(w, r, hugeBody, h)
}

func (h *claimingHandler) ServeAsync(x *Exchange) bool {
	if !strings.HasPrefix(x.Request.Path, "/async") {
		return false
	}
	x.Finish(func() {
		x.Response.Status = http.StatusOK
		x.Response.Body = hugeBody
		x.Response.Claim = h
	})
	return true
}

// expectReleaseAfter checks that the response has its claim until end is called, and not afterward.
func (h *claimingHandler) expectReleaseAfter(t *testing.T, end func()) {
	t.Helper()
	select {
	case <-h.released:
		t.Fatal("the claim of an unsent response was released, want it to last")
	default:
	}
	end()
	select {
	case <-h.released:
	case <-time.After(simtime.LongTimeout / 2): // The server must not get to its own timeouts.
		t.Fatal("the claim outlasted its response, want it to be released")
	}
}

func TestClaimLastsAsLongAsResponse(t *testing.T) {
	eachTransport(t, func(t *testing.T, tr transport) {
		for _, path := range []string{"/async", "/lent"} {
			for _, end := range []string{"read", "disconnect", "revoke"} {
				h := newClaimingHandler()
				c := tr.serve(t, newHTTPServer(h), 10).dial(t)
				send(t, c, "GET "+path+" HTTP/1.1\r\nHost: a\r\n\r\n")
				response, err := http.ReadResponse(bufio.NewReader(c), nil)
				if err != nil {
					t.Fatal(err)
				}
				switch end {
				case "read":
					h.expectReleaseAfter(t, func() { _, err = io.Copy(io.Discard, response.Body) })
				case "disconnect":
					h.expectReleaseAfter(t, func() { err = c.tcp.Close() })
				case "revoke":
					h.expectReleaseAfter(t, h.revoke)
					if _, err := io.Copy(io.Discard, response.Body); err == nil {
						t.Errorf("%s: an aborted response ended without an error, want it to be incomplete", path)
					}
				}
				if err != nil {
					t.Errorf("%s, %s: got %v, want no error", path, end, err)
				}
				_ = response.Body.Close()
			}
		}
	})
}

// TestRevokedClaimEndsHTTP2Response uses a client that withholds its window, and one that stops reading the socket.
func TestRevokedClaimEndsHTTP2Response(t *testing.T) {
	tr, _ := newTLSTransport(t, false)
	tr.client.NextProtos = []string{"h2"}
	for _, newServer := range []func(*http.Server, Config) Server{New, NewWithoutLoops} {
		for _, window := range []uint32{1, math.MaxInt32 / 2} {
			h := newClaimingHandler()
			c := tr.start(t, newServer(newHTTPServer(h), Config{MaxConns: 10, Secure: tr.secure}), nil).dial(t)
			client := newFrameClient(t, c, http2.Setting{ID: http2.SettingInitialWindowSize, Val: window})
			client.check(client.framer.WriteWindowUpdate(0, window))
			client.sendRequest()
			client.readUntil(http2.FrameData)
			h.expectReleaseAfter(t, h.revoke)
			if window == 1 {
				client.readUntil(http2.FrameRSTStream)
			}
		}
	}
}

func (c *frameClient) readUntil(want http2.FrameType) {
	for {
		frame, err := c.framer.ReadFrame()
		c.check(err)
		if frame.Header().Type == want {
			return
		}
	}
}
