//go:build !nethttp

package eventloop

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"math"
	"net/http"
	"net/http/httptrace"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"stockade/internal/testutil/simtime"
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

// TestRetireHTTP2 sends concurrent requests that the client cannot resend, until it has used several connections.
func TestRetireHTTP2(t *testing.T) {
	const callers, wantConnections = 8, 4
	tr, _ := newTLSTransport(t, false)
	url := "https://" + tr.serveWithoutLifetime(t, newEchoHandler()).addr + "/async"
	client := httpClient(tr.client, true)
	defer client.CloseIdleConnections()
	if _, err := get(client, url); err != nil { // The callers must share one connection.
		t.Fatal(err)
	}

	ctx, cancel := context.WithTimeout(t.Context(), simtime.LongTimeout)
	defer cancel()
	var running sync.WaitGroup
	for range callers {
		running.Go(func() {
			connections := make(map[string]bool)
			traced := httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
				GotConn: func(info httptrace.GotConnInfo) { connections[info.Conn.LocalAddr().String()] = true },
			})
			for len(connections) < wantConnections {
				if err := postWithoutResending(traced, client, url); err != nil {
					t.Errorf("a request failed with %v after %d connections, want a response", err, len(connections))
					return
				}
			}
		})
	}
	running.Wait()
}

// postWithoutResending lets the client change the connection only while the request is unsent. The client must do so if
// GOAWAY arrives just after it has selected the connection.
func postWithoutResending(ctx context.Context, client *http.Client, url string) error {
	var isSent atomic.Bool
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{WroteHeaders: func() { isSent.Store(true) }})
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, url, strings.NewReader("body"))
	if err != nil {
		return err
	}
	getBody := request.GetBody
	request.GetBody = func() (io.ReadCloser, error) {
		if isSent.Load() {
			return nil, errors.New("the server rejected a request that was already sent")
		}
		return getBody()
	}
	response, err := client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	_, err = io.Copy(io.Discard, response.Body)
	return err
}

// TestRequestThatCrossesGoAwayIsServed matters for proxies and for the fetch of Node.js, which resend no POST request.
func TestRequestThatCrossesGoAwayIsServed(t *testing.T) {
	tr, _ := newTLSTransport(t, false)
	tr.client.NextProtos = []string{"h2"}
	c := tr.serveWithoutLifetime(t, newEchoHandler()).dial(t)
	client := newFrameClient(t, c)
	for range busyRequests {
		if got := client.exchange(); len(got) > 0 {
			t.Fatalf("a new connection got the frames %v, want only responses", got)
		}
	}
	want := []http2.FrameType{http2.FramePing, http2.FramePing, http2.FrameGoAway}
	if got := client.exchange(); !slices.Equal(got, want) {
		t.Errorf("the frames %v preceded the last response, want %v", got, want)
	}
	if got := client.exchange(); len(got) > 0 {
		t.Errorf("the frames %v preceded the response to a request after GOAWAY, want none", got)
	}
}

// frameClient is an HTTP/2 client that keeps sending requests after GOAWAY.
type frameClient struct {
	t          *testing.T
	framer     *http2.Framer
	nextStream uint32
}

func newFrameClient(t *testing.T, c clientConn, settings ...http2.Setting) *frameClient {
	send(t, c, http2.ClientPreface)
	client := &frameClient{t: t, framer: http2.NewFramer(c, c), nextStream: 1}
	client.check(client.framer.WriteSettings(settings...))
	return client
}

func (c *frameClient) check(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatalf("the connection failed with %v, want it to stay open", err)
	}
}

func (c *frameClient) sendRequest() {
	var fields bytes.Buffer
	encoder := hpack.NewEncoder(&fields)
	for name, value := range map[string]string{":method": "GET", ":scheme": "https", ":authority": "a", ":path": "/async"} {
		c.check(encoder.WriteField(hpack.HeaderField{Name: name, Value: value}))
	}
	request := http2.HeadersFrameParam{StreamID: c.nextStream, BlockFragment: fields.Bytes(), EndStream: true, EndHeaders: true}
	c.check(c.framer.WriteHeaders(request))
	c.nextStream += 2
}

// exchange sends a request and waits for its response. It returns the PING and GOAWAY frames that arrive first.
func (c *frameClient) exchange() (received []http2.FrameType) {
	c.sendRequest()
	for {
		frame, err := c.framer.ReadFrame()
		c.check(err)
		switch frame := frame.(type) {
		case *http2.PingFrame:
			received = append(received, frame.Type)
			c.check(c.framer.WritePing(true, frame.Data))
		case *http2.GoAwayFrame:
			received = append(received, frame.Type)
			if frame.LastStreamID != math.MaxInt32 || frame.ErrCode != http2.ErrCodeNo {
				c.t.Fatalf("GOAWAY has the last stream %d and %v, want it to reject no stream", frame.LastStreamID, frame.ErrCode)
			}
		case *http2.DataFrame:
			if frame.StreamEnded() {
				return received
			}
		}
	}
}
